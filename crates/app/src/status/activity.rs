//! Adds what this installation has seen to the list of a system's versions.

use std::collections::{BTreeMap, BTreeSet};

use super::Interruption;
use super::work::Source;
use crate::Access;
use crate::situation::Situation;
use althing::{Context, GrantKind, Subject};
use althing_hosting::internal::{EnforcementPoints, OpenLease, Usage};
use althing_views::model::inventory::System;
use althing_views::model::subjects::system_kind;
use althing_views::model::versions::{Activity, Versions};

/// The context in which a lease's work was checked.
pub fn context_of(stated: &BTreeMap<String, String>) -> Context {
    let mut context = Context::default();
    for (key, value) in stated {
        // An invalid pair can't have affected the decision, so it is left out.
        let _ = context.set(&key.to_ascii_lowercase(), value);
    }
    context
}

impl<'a> Situation<'a> {
    /// A system's versions as they stand now, with their activity if the reader may know it.
    pub fn versions(&self, kind: GrantKind, subject: &Subject, access: Access) -> Versions<'a> {
        let mut versions = self.rows(kind, subject);
        if access == Access::Own {
            self.add_activity(
                &mut versions,
                subject,
                &self.open_leases(),
                &self.outages(access),
            );
        }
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
            self.add_activity(&mut versions, subject, &leases, &outages);
            all.push(versions);
        }
        all
    }

    /// Tells each row of the inventory whether it is down, and which of its approvals are in use.
    pub fn mark_activity(&self, inventory: &mut [System<'_>], access: Access) {
        if access != Access::Own {
            return;
        }
        let all = self.active_versions();
        let by_subject = BTreeMap::from_iter(all.iter().filter_map(|versions| {
            let grant = versions.rows.first()?.grant;
            Some((
                (system_kind(grant.kind), grant.terms.subject.as_str()),
                versions,
            ))
        }));

        for system in inventory {
            if let Some(versions) = by_subject.get(&(system_kind(system.kind), system.id))
                && let Some(own) = system
                    .decision
                    .and_then(|vote| self.names.use_of_grant(vote.id))
            {
                for row in versions
                    .rows
                    .iter()
                    .filter(|row| row.use_id == Some(own.id))
                {
                    system.is_down |= row.is_down();
                    if row.is_in_use() || (row.is_down() && self.state.grants.stands(row.id)) {
                        system.in_use.push(row.id);
                    }
                }
            }
        }
    }

    /// The work that is down although nobody has stopped it.
    pub fn outages(&self, access: Access) -> Vec<Interruption> {
        match access {
            Access::Own => self.work().outages(self),
            Access::Foreign => Vec::new(),
        }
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

    fn add_activity(
        &self,
        versions: &mut Versions<'_>,
        subject: &Subject,
        leases: &[OpenLease],
        outages: &[Interruption],
    ) {
        let work = self.work();
        let by_grant = versions.by_grant();
        let mut seen = vec![Activity::default(); versions.rows.len()];
        // Thousands of leases can share a few contexts.
        let mut by_context = BTreeMap::new();
        let mut rows_for = |stated| {
            by_context
                .entry(stated)
                .or_insert_with(|| versions.rows_for(&context_of(stated)))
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

        for outage in outages {
            if let Some(index) = by_grant.get(&outage.grant) {
                seen[*index].down_since = Some(outage.at);
            }
        }

        let has_evidence = seen.iter().any(|it| *it != Activity::default());
        for (row, activity) in versions.rows.iter_mut().zip(seen) {
            // "Not seen here" would be a guess if some of the evidence can't be read.
            if activity != Activity::default() || (has_evidence && work.is_complete) {
                row.activity = Some(activity);
            }
        }
    }
}
