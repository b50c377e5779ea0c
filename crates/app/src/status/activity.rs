//! Adds what this installation has seen, and what the members report, to the list of a system's versions.

use std::collections::{BTreeMap, BTreeSet};

use super::work::Source;
use super::{Cause, Credentials, Interruption};
use crate::Access;
use crate::situation::Situation;
use althing::{GrantId, GrantKind, Subject};
use althing_hosting::internal::{EnforcementPoints, Lease, OpenLease, Usage};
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
        self.add_reports(&mut versions, &self.outages_elsewhere(), access);
        versions.coverage = self.coverage(access);
        versions
    }

    /// The versions of each system that was seen at this installation, or that a member reports.
    pub fn active_versions(&self) -> Vec<Versions<'a>> {
        let mut all = self.versions_seen_here(&self.open_leases());
        let mut reported = BTreeSet::<GrantId>::new();
        for list in self.lists_for(Access::Own) {
            reported.extend(list.in_use.iter().chain(&list.down));
        }

        let mut others = self.systems_of(reported);
        for row in all.iter().filter_map(|versions| versions.rows.first()) {
            others.remove(&(system_kind(row.grant.kind), &row.grant.terms.subject));
        }
        all.extend(others.into_iter().map(|(kind, it)| self.rows(kind, it)));

        let outages = self.outages_elsewhere();
        for versions in &mut all {
            self.add_reports(versions, &outages, Access::Own);
        }
        all
    }

    fn systems_of(
        &self,
        grants: impl IntoIterator<Item = GrantId>,
    ) -> BTreeSet<(GrantKind, &Subject)> {
        let grants = grants
            .into_iter()
            .filter_map(|id| self.state.grants.get(id));
        grants
            .map(|it| (system_kind(it.kind), &it.terms.subject))
            .collect()
    }

    /// The versions of each system that was seen at this installation. The `leases` are counted as their processes.
    pub(super) fn versions_seen_here(&self, leases: &[OpenLease]) -> Vec<Versions<'a>> {
        let systems = self.systems_of(self.work().evidence.iter().map(|it| it.sighting.grant));
        let outages = self.outages(Access::Own);

        let mut all = Vec::new();
        for (kind, subject) in systems {
            let mut versions = self.rows(kind, subject);
            self.add_activity(&mut versions, subject, leases);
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
        let elsewhere = self.outages_elsewhere();
        let mut down_at = BTreeMap::<_, BTreeSet<String>>::new();
        for outage in &elsewhere {
            if let Some(own) = use_of(outage.grant) {
                let members = outage.members.iter().map(|it| self.names.person(*it));
                down_at.entry(own).or_default().extend(members);
            }
        }
        for work in outages.iter().chain(&endings) {
            if let (Cause::Grant(ended), Some(own), false) =
                (&work.cause, use_of(work.grant), work.may_start)
            {
                ends.entry(own).or_insert((ended.at, work.grant));
            }
        }

        // Deriving the uses of every system would slow down a long inventory.
        let affected = outages.iter().chain(&endings).chain(&elsewhere);
        let affected = BTreeSet::from_iter(affected.map(|it| it.subject.as_str()));
        for system in inventory.iter_mut().filter(|it| affected.contains(it.id)) {
            if let Some(own) = system.decision.and_then(|vote| use_of(vote.id)) {
                system.is_down = down.contains(&own);
                system.down_at = down_at.remove(&own).unwrap_or_default();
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

    /// `althing leases` and the server's log report an error.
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
                seen[index].was_called |= work.was_called_lately(evidence, self.state.at);
            }
        }

        for (row, activity) in versions.rows.iter_mut().zip(seen) {
            row.activity = activity;
        }
    }

    /// `outages` are those at other installations.
    fn add_reports(&self, versions: &mut Versions<'_>, outages: &[Interruption], access: Access) {
        if self.lists().is_none() {
            return;
        }
        for row in &mut versions.rows {
            let grants = Vec::from_iter(row.grants());
            if row.is_live() {
                row.activity.in_use_at = self.claims_on(&grants, access);
                row.activity.called_at = self.callers_of(&grants, access);
            } else if let Some(outage) = outages.iter().find(|it| grants.contains(&it.grant)) {
                row.activity.down_at.clone_from(&outage.members);
            }
        }
    }
}

fn add_outages(versions: &mut Versions<'_>, outages: &[Interruption]) {
    let by_grant = versions.by_grant();
    for outage in outages {
        if let Some(index) = by_grant.get(&outage.grant) {
            versions.rows[*index].activity.down_since = Some(outage.at);
        }
    }
}
