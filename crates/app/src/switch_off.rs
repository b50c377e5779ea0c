//! The stops that nothing is known to enforce, from the ledger, the members' confirmations and the records.
//!
//! The status, the pages, the inventory, mail and the report all use this module, so that they agree.

use std::collections::{BTreeMap, BTreeSet};

use crate::situation::Situation;
use althing::records::RecordEvent;
use althing::rules::state::ProposalState;
use althing::{ProposalId, State, Subject, Timestamp};
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints};
use althing_views::model::facts::SYSTEM;
use althing_views::model::switch_off::StoppedUse;

/// Whether the group keeps an inventory, which means that some proposal has a `SYSTEM` parameter describing a system. A
/// review board's proposals have one.
fn keeps_inventory(state: &State) -> bool {
    state.proposals.with_parameter(SYSTEM).next().is_some()
}

impl Situation<'_> {
    /// The uses that the group has stopped, but that are not known to be switched off. Each is listed once, with the
    /// latest reason that still applies, such as a revocation or an expiry. `only` selects one subject.
    pub fn unenforced(&self, only: Option<&Subject>) -> Vec<StoppedUse> {
        self.keep_unenforced(StoppedUse::in_force(&self.state, &self.names, only))
    }

    /// The stops that need attention now, because nobody has recorded that the use is off.
    ///
    /// Only the web pages can record that. A group without an inventory may never serve the pages, so it gets no
    /// warnings, which it could never clear.
    pub fn not_switched_off(&self) -> Vec<StoppedUse> {
        if !keeps_inventory(&self.state) {
            return Vec::new();
        }
        let mut stopped = self.unenforced(self.subject.as_ref());
        stopped.retain(StoppedUse::needs_attention);
        stopped
    }

    /// The uses that these decisions have stopped, whether or not they are still in force.
    pub fn unenforced_by(
        &self,
        stops: &[&ProposalState],
        only: Option<&Subject>,
    ) -> Vec<StoppedUse> {
        let stopped = stops
            .iter()
            .flat_map(|stop| StoppedUse::all(&self.state, &self.names, stop, only));
        self.keep_unenforced(stopped.collect())
    }

    /// The unenforced endings other than freezes and revocations, such as expiries and rejections, whose time satisfies
    /// `is_wanted`.
    pub(crate) fn unenforced_without_stop(
        &self,
        is_wanted: impl Fn(Timestamp) -> bool,
    ) -> Vec<StoppedUse> {
        let mut ended = StoppedUse::expiries(&self.state, &self.names, None);
        ended.extend(StoppedUse::unapproved(&self.state, &self.names, None));
        ended.retain(|one| is_wanted(one.decided_at));
        self.keep_unenforced(ended)
    }

    /// Every switch-off that was recorded for a use that began with one of these votes.
    pub fn switch_offs<'v>(
        &self,
        votes: impl Iterator<Item = &'v ProposalState>,
    ) -> Vec<RecordEvent> {
        let Ok(records) = self.records() else {
            return Vec::new();
        };
        votes
            .flat_map(|vote| records.switch_offs(vote.id))
            .cloned()
            .collect()
    }

    /// The ids of those `stops` that apply to an unenforced use. Empty if the group keeps no inventory.
    pub fn unenforced_decisions(&self, stops: &[ConfirmedStop]) -> BTreeSet<ProposalId> {
        if !keeps_inventory(&self.state) {
            return BTreeSet::new();
        }
        let votes = stops
            .iter()
            .filter_map(|stop| self.state.proposals.get(stop.proposal));
        let stopped = self.unenforced_by(&Vec::from_iter(votes), None);
        stopped.iter().map(|one| one.decision).collect()
    }

    fn keep_unenforced(&self, stopped: Vec<StoppedUse>) -> Vec<StoppedUse> {
        // The confirmations that a copy lacks may show that software has enforced the stop.
        if stopped
            .first()
            .is_none_or(|one| self.lacks_confirmations() || self.may_run_unseen(one.decision))
        {
            return Vec::new();
        }
        let related = stopped
            .iter()
            .flat_map(|one| self.stops_of(&one.stopped.subject));
        let ids = BTreeSet::from_iter(stopped.iter().map(|one| one.decision).chain(related));
        let confirmed = match self
            .copies
            .as_ref()
            .and_then(|it| it.confirmations.as_ref())
        {
            Some(copied) => copied.stops_where(self.authorizer, |id, _| ids.contains(&id)),
            None => EnforcementPoints::of(self.node).known_stops(self.authorizer, &ids),
        };
        let outcomes =
            BTreeMap::from_iter(confirmed.iter().map(|stop| (stop.proposal, &stop.members)));

        let unenforced = stopped.into_iter().filter_map(|one| {
            // A revocation often follows a freeze, and then finds nothing left to stop.
            let related = self.stops_of(&one.stopped.subject);
            if related
                .filter_map(|id| outcomes.get(&id))
                .any(|outcome| one.has_run_enforced(outcome))
            {
                return None;
            }
            let outcome = outcomes.get(&one.decision).copied();
            // If the records can't be read, nothing is known to be off.
            one.unless_enforced(outcome, self.records().ok())
        });
        unenforced.collect()
    }

    /// Whether another member may be enforcing the stop with its own wrappers, because one of its installations has
    /// enrolled or reported. That would not show here, since members don't share their records. Always false for a
    /// group with an inventory, whose systems may be vendors' products that no wrapper controls.
    fn may_run_unseen(&self, stop: ProposalId) -> bool {
        if keeps_inventory(&self.state) {
            return false;
        }
        if let Some(copies) = &self.copies {
            let mut signers = copies.confirmations.iter().map(|it| it.signers(stop));
            return signers.any(|signers| !signers.is_subset(&copies.owners));
        }
        let state = self.authorizer.state();
        let own = self.node.own_member(state);
        let statements = EnforcementPoints::of(self.node).confirmations_of(stop, state);
        statements
            .iter()
            .any(|signed| Some(signed.content().member) != own)
    }

    /// The freezes and revocations that name a subject.
    fn stops_of(&self, subject: &Subject) -> impl Iterator<Item = ProposalId> {
        let votes = self.state.proposals.about(subject.as_str());
        votes
            .filter(|vote| vote.content.action.is_stop())
            .map(|vote| vote.id)
    }
}
