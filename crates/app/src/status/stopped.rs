//! What a vote would stop at this installation. Ballots, lists of votes and plans all ask here.

use std::collections::{BTreeMap, BTreeSet};

use super::forecast::Need;
use super::work::Evidence;
use crate::Access;
use crate::situation::Situation;
use althing::plan::Consequences;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, ProposalKind};
use althing_hosting::internal::{OpenLease, Seen, Sighting, Usage, Work};
use althing_views::model::stopped_work::{LostGrant, Miss, StoppedWork};
use althing_views::wording::stopped_work;
use althing_views::wording::versions::revoked_grant;
use althing_views::wording::warnings::Warnings;

#[derive(Default)]
pub struct Stopped {
    pub work: StoppedWork,
    /// The whole ids of the open leases that passing would deny.
    leases: BTreeSet<String>,
}

impl Stopped {
    pub fn includes(&self, lease: &OpenLease) -> bool {
        // An open lease has only the start of its id.
        let next = self.leases.range(lease.id.clone()..).next();
        next.is_some_and(|id| id.starts_with(&lease.id))
    }

    fn add(&mut self, lost: LostGrant) {
        match self.work.grants.iter_mut().find(|it| it.id == lost.id) {
            Some(known) => {
                known.is_running |= lost.is_running;
                known.last_seen = known.last_seen.max(lost.last_seen);
            }
            None => self.work.grants.push(lost),
        }
    }
}

impl Situation<'_> {
    /// The work here that would be denied if an open vote passed, including that of delegates.
    pub fn stopped_by(&self, vote: &ProposalState, access: Access) -> Stopped {
        let action = &vote.content.action;
        if access != Access::Own
            || vote.ended.is_some()
            || !can_stop_work(action)
            || self.work().evidence.is_empty()
        {
            return Stopped::default();
        }
        let found = Consequences::direct(&self.state, vote, None, self.state.at);
        self.stopped_with(action, &found)
    }

    /// The warnings about [that work](Self::stopped_by), to add to the vote's own.
    pub fn work_warnings(&self, vote: &ProposalState, access: Access) -> Warnings {
        let stopped = self.stopped_by(vote, access);
        stopped_work::warnings(&self.names, &vote.content.action, &stopped.work)
    }

    /// As [`stopped_by`](Self::stopped_by), for a plan, whose proposal the ledger may not have yet.
    pub fn stopped_with(&self, action: &Action, found: &Consequences) -> Stopped {
        let mut stopped = Stopped::default();
        if !can_stop_work(action) {
            return stopped;
        }
        stopped.work.decided_at = found.waits.then_some(found.decided_at);

        let local = self.work();
        let changed = BTreeSet::from_iter(found.changes.iter().map(|it| &it.terms.subject));
        // Thousands of leases can share a few contexts.
        let mut by_context = BTreeMap::new();
        for evidence in &local.evidence {
            let work = local.lease_of(&evidence.source);
            let is_open = work.is_some_and(|it| it.lease.end.is_none());
            // A freeze plainly stops all later work, so only what runs now is news.
            let is_expected =
                evidence.usage == Usage::InUse && action.kind() != ProposalKind::EmergencyFreeze;
            if !(is_open || is_expected) || !changed.contains(&evidence.sighting.subject) {
                continue;
            }

            let lost = match work {
                Some(Work { lease, .. }) => *by_context
                    .entry((lease.kind, &lease.subject, &lease.context))
                    .or_insert_with(|| self.lost_grant(evidence, found)),
                None => self.lost_grant(evidence, found),
            };
            let Some(id) = lost else {
                continue;
            };
            if let (Some(work), true) = (work, is_open) {
                stopped.leases.insert(work.lease.id.to_string());
            }
            if evidence.usage == Usage::InUse {
                stopped.add(LostGrant {
                    id,
                    is_running: work.is_some_and(Work::is_running),
                    last_seen: evidence.sighting.until,
                });
            }
        }

        stopped.work.grants.sort_by_key(|lost| !lost.is_running);
        if stopped.leases.is_empty() {
            stopped.work.miss = self.miss(action);
        }
        stopped
    }

    fn lost_grant(&self, evidence: &Evidence, found: &Consequences) -> Option<GrantId> {
        let lost = |need: Need<'_>| need.lost_by(found, &self.state, self.state.at);
        match self.work().lease_of(&evidence.source) {
            Some(work) => work.lease.ask(|question| lost(Need::Context(question))),
            None => lost(Need::Scope(self.state.grants.get(evidence.sighting.grant)?)),
        }
    }

    /// Why a revocation that stops no process here leaves some running. Work with other limits, such as another
    /// environment, says nothing about the revoked grant.
    fn miss(&self, action: &Action) -> Option<Miss> {
        let (id, grant) = revoked_grant(&self.state, action)?;
        let revoked = Sighting::new(&self.state, id, self.state.at, Seen::Running)?;

        let mut miss = None;
        for work in self.work().leases.iter().filter(|work| work.is_running()) {
            let sighting = work.sighting.as_ref();
            if !sighting.is_some_and(|run| revoked.has_limits_of(run)) {
                continue;
            }
            if !work.lease.ask(|it| grant.terms.scope.admits(it.context)) {
                miss = Some(Miss::OtherVersion);
            } else if work.lease.is_allowed(self.authorizer) {
                return Some(Miss::OtherGrant);
            } else {
                // The revoked version runs although it is denied already.
                return None;
            }
        }
        miss
    }
}

fn can_stop_work(action: &Action) -> bool {
    match action.grants() {
        Some((_, terms)) => !terms.replaces.is_empty(),
        None => action.is_stop(),
    }
}
