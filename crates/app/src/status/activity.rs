//! Adds what this installation has seen to the list of a system's versions.

use std::collections::{BTreeMap, BTreeSet};

use super::work::Source;
use super::{Cause, Credentials, Interruption};
use crate::Access;
use crate::situation::Situation;
use althing::{GrantKind, Subject};
use althing_hosting::internal::{EnforcementPoints, Lease, OpenLease, Seen, Sighting, Usage};
use althing_views::model::inventory::System;
use althing_views::model::subjects::system_kind;
use althing_views::model::timeline::Timeline;
use althing_views::model::versions::{Activity, Versions};

impl<'a> Situation<'a> {
    /// A system's versions as they stand now, with their activity if the reader may know it.
    pub fn versions(&self, kind: GrantKind, subject: &Subject, access: Access) -> Versions<'a> {
        let mut versions = self.rows(kind, subject);
        if access == Access::Own {
            self.add_activity(&mut versions, subject, &self.open_leases());
        }
        add_outages(&mut versions, &self.outages(access));
        versions
    }

    /// The versions of each system that was seen at this installation.
    pub fn active_versions(&self) -> Vec<Versions<'a>> {
        let grants = self
            .work()
            .evidence
            .iter()
            .filter_map(|it| self.state.grants.get(it.sighting.grant));
        let systems =
            BTreeSet::from_iter(grants.map(|it| (system_kind(it.kind), &it.terms.subject)));
        let leases = self.open_leases();
        let outages = self.outages(Access::Own);

        let mut all = Vec::new();
        for (kind, subject) in systems {
            let mut versions = self.rows(kind, subject);
            self.add_activity(&mut versions, subject, &leases);
            add_outages(&mut versions, &outages);
            all.push(versions);
        }
        all
    }

    /// Tells each row of the inventory whether it is down, and when its work here has stopped or is about to.
    pub fn mark_activity(&self, inventory: &mut [System<'_>], access: Access) {
        let outages = self.outages(access);
        let mut endings = self.endings(access, None, &Credentials::default());
        endings.retain(|work| !work.has_successor);
        let use_of = |grant| Some(self.names.use_of_grant(grant)?.id);

        let mut down = BTreeSet::new();
        let mut ends = BTreeMap::new();
        for outage in &outages {
            down.extend(use_of(outage.grant));
        }
        for work in outages.iter().chain(&endings) {
            if let (Cause::Grant(ended), Some(own), false) =
                (&work.cause, use_of(work.grant), work.may_start)
            {
                ends.entry(own).or_insert((ended.at, work.grant));
            }
        }

        // Deriving the uses of every system would slow down a long inventory.
        let affected =
            BTreeSet::from_iter(outages.iter().chain(&endings).map(|it| it.subject.as_str()));
        for system in inventory.iter_mut().filter(|it| affected.contains(it.id)) {
            if let Some(own) = system.decision.and_then(|vote| use_of(vote.id)) {
                system.is_down = down.contains(&own);
                system.ends_here = ends.get(&own).copied();
            }
        }
    }

    /// The work that is down although nobody has stopped it.
    pub fn outages(&self, access: Access) -> Vec<Interruption> {
        match access {
            Access::Own | Access::Member => self.work().outages(self),
            Access::Foreign => Vec::new(),
        }
    }

    /// The agenda's work in use that will stop unless somebody acts, the first to stop first.
    pub fn endings(
        &self,
        access: Access,
        only: Option<&Subject>,
        credentials: &Credentials,
    ) -> Vec<Interruption> {
        if access != Access::Own || self.work().evidence.is_empty() {
            return Vec::new();
        }
        let timeline = match only {
            Some(subject) => Timeline::for_system(&self.state, subject),
            None => Timeline::for_notices(&self.state),
        };
        let notices = timeline.notices_for(&self.names, None);
        let mut endings = self.work().endings(&timeline, &notices, credentials);
        endings.retain(|it| only.is_none_or(|subject| it.subject == *subject));
        endings
    }

    fn rows(&self, kind: GrantKind, subject: &Subject) -> Versions<'a> {
        self.names.versions(
            &self.authorizer.standings(),
            system_kind(kind),
            subject,
            self.state.at,
        )
    }

    /// If they can't be read, [`work`](Self::work) is incomplete too, so no row is called unseen.
    fn open_leases(&self) -> Vec<OpenLease> {
        EnforcementPoints::of(self.node)
            .leases()
            .unwrap_or_default()
    }

    fn add_activity(&self, versions: &mut Versions<'_>, subject: &Subject, leases: &[OpenLease]) {
        let work = self.work();
        let by_grant = versions.by_grant();
        let mut seen = vec![Activity::default(); versions.rows.len()];
        // Thousands of leases can share a few contexts.
        let mut by_context = BTreeMap::new();
        let mut rows_for = |stated| {
            by_context
                .entry(stated)
                .or_insert_with(|| versions.rows_for(&Lease::context_from(stated)))
                .clone()
        };

        for lease in leases.iter().filter(|lease| lease.subject == *subject) {
            for index in rows_for(&lease.context) {
                if lease.lost {
                    seen[index].lost += 1;
                } else {
                    seen[index].running += 1;
                }
            }
        }

        for evidence in work
            .evidence
            .iter()
            .filter(|it| it.sighting.subject == *subject)
        {
            let indexes = match (work.lease_of(&evidence.source), &evidence.source) {
                (Some(found), _) => rows_for(&found.lease.context),
                (None, Source::Calls) => {
                    Vec::from_iter(by_grant.get(&evidence.sighting.grant).copied())
                }
                (None, _) => continue,
            };
            for index in indexes {
                seen[index].last_seen = seen[index].last_seen.max(Some(evidence.sighting.until));
                seen[index].is_in_use |= evidence.usage == Usage::InUse;
            }
        }

        let sightings = work.evidence.iter().map(|it| &it.sighting);
        let sightings = Vec::from_iter(sightings.filter(|it| it.subject == *subject));
        for (row, activity) in versions.rows.iter_mut().zip(seen) {
            // "Not seen here" would be a guess if some evidence can't be read, and would mislead if this installation
            // runs only other environments.
            let own = Sighting::new(&self.state, row.id, self.state.at, Seen::Running);
            let would_be_seen = || {
                work.is_complete
                    && own.is_some_and(|own| sightings.iter().any(|it| own.has_limits_of(it)))
            };
            if activity != Activity::default() || would_be_seen() {
                row.activity = Some(activity);
            }
        }
    }
}

fn add_outages(versions: &mut Versions<'_>, outages: &[Interruption]) {
    let by_grant = versions.by_grant();
    for outage in outages {
        if let Some(index) = by_grant.get(&outage.grant) {
            let activity = versions.rows[*index].activity.get_or_insert_default();
            activity.down_since = Some(outage.at);
        }
    }
}
