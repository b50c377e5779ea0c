//! Judges each stored stop against the current ledger and time: whether it denies, and whether it can still be
//! recorded.

use std::collections::{BTreeMap, BTreeSet};

use super::count::{Count, Membership, MinorityFreezes};
use super::stored::{
    Keys, StopVerdict, StoredStop, deadline, fingerprint, is_closed, minority_freezes,
};
use crate::protocol::facts::Facts;
use althing::internal::authorization::PendingDenial;
use althing::internal::guards::{Hazard, is_leftover};
use althing::internal::stale::grants_since;
use althing::replay::UncheckedSignatures;
use althing::rules::decide;
use althing::rules::state::ProposalState;
use althing::rules::statements::id_of;
use althing::{Command, Digest, Proposal, ProposalStatus, Refusal, State, Timestamp};

/// Why a stop is not sent to the host. No further ballot changes that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    Closed,
    Orphaned,
    Renewed,
    LaterGrant,
    Lapsed,
    RanOut,
}

impl Obstacle {
    pub(crate) const fn reason(self) -> &'static str {
        match self {
            Self::Closed => "the vote has closed",
            Self::Orphaned => "its proposer has left or changed keys",
            Self::Renewed => "a renewal replaced that grant first",
            Self::LaterGrant => "it would end a grant that was proposed later",
            Self::Lapsed => "its voting day ended before the host could add it to the ledger",
            Self::RanOut => "the freeze ended before the host could add it to the ledger",
        }
    }
}

pub(crate) struct JudgedStop<'a> {
    pub(crate) hash: Digest,
    pub(crate) proposal: &'a Proposal,
    /// The vote, if the ledger has opened it.
    pub(crate) recorded: Option<&'a ProposalState>,
    /// Its unrecorded statements, in the order in which the ledger should get them.
    pub(crate) statements: Vec<Command>,
    /// The denial of a complete stop, even if it has already ended.
    pub(crate) denial: Option<PendingDenial>,
    /// True if that denial has not ended. The operator may still have dismissed it here.
    pub(crate) is_in_force: bool,
    pub(crate) obstacle: Option<Obstacle>,
    /// True if its approvals are part of a sum.
    pub(crate) is_summed: bool,
    pub(super) deadline: Timestamp,
    pub(super) stored: &'a StoredStop,
    /// The minority freezes that the ledger should record before this one.
    pub(super) rivals: MinorityFreezes,
}

impl JudgedStop<'_> {
    pub(crate) const fn is_complete(&self) -> bool {
        self.stored.verdict.is_some()
    }

    /// Returns whether it is complete, or carries the verdict of a sum.
    pub(super) const fn is_decided(&self) -> bool {
        self.is_complete() || self.stored.sum.is_some()
    }

    /// Returns whether another approval would not help: it can't be recorded, or is complete and no longer denies here.
    pub(super) fn is_useless(&self, facts: Facts<'_>) -> bool {
        let is_over_budget = self.statements.first().is_some_and(|first| {
            let at = facts.now.max(facts.state.now).max(self.proposal.created_at);
            // The signature was verified when the statement arrived.
            let decided = decide(facts.state, first, at, &UncheckedSignatures);
            self.recorded.is_none() && matches!(decided, Err(Refusal::BudgetSpent { .. }))
        });
        self.obstacle.is_some() || is_over_budget || self.is_complete() && !self.denies()
    }

    /// Returns whether this installation enforces the stop.
    pub(crate) const fn denies(&self) -> bool {
        self.is_in_force && !self.stored.is_dismissed
    }

    /// Returns whether a member's approval would still count.
    pub(crate) fn takes_ballots(&self, now: Timestamp) -> bool {
        self.obstacle.is_none() && now < self.deadline
    }

    /// The count that the ledger would use for this stop now.
    pub(super) fn ledger_count<'m>(&self, membership: &'m Membership<'m>) -> Count<'m> {
        Count::as_now(self.proposal, self.recorded, membership, &self.rivals)
    }

    /// Why the host may be refusing a complete revocation that is still unrecorded after its voting day. A signer may
    /// have given the host an earlier ballot than the one that decided here, and this installation has no way to find
    /// out.
    pub(super) fn doubt(&self, facts: Facts<'_>) -> Option<&'static str> {
        let is_doubtful = facts.now >= self.deadline
            && has_later_grant(self.proposal, self.proposal.created_at, facts.state);
        is_doubtful.then_some(
            "the host may count it as complete before the group approved its subject again",
        )
    }

    /// Why the ledger would not pass a complete stop with the ballots that are here.
    pub(super) fn shortfall(
        &self,
        membership: &Membership<'_>,
        state: &State,
    ) -> Option<&'static str> {
        let verdict = self.stored.verdict.as_ref()?;
        let approvals = self.stored.approvals(self.recorded, Keys::Current, state);
        let count = self.ledger_count(membership);
        if count.decide(&approvals).is_some() {
            return None;
        }
        if count.ignoring_rivals().decide(&approvals).is_some() {
            return Some(
                "its signers' one minority freeze went to another vote, so more than half have to approve",
            );
        }

        let mut signers = verdict.signers.keys().copied();
        let lost = signers.find(|signer| {
            state.members.present(*signer).is_some()
                && approvals.iter().all(|approval| approval.voter != *signer)
        });
        let Some(lost) = lost else {
            return Some("the group's members have changed");
        };
        let was_stored = self.stored.ballots.contains_key(&lost);
        if was_stored && self.stored.ballot_of(lost, Keys::Current, state).is_none() {
            return Some("a voter has changed keys");
        }
        Some("a signer has changed its vote")
    }
}

/// Judges all stops: the complete ones in the order of their deciding ballots, and then the others.
pub(super) fn judge<'a>(
    stops: &'a BTreeMap<Digest, StoredStop>,
    facts: Facts<'a>,
) -> Vec<JudgedStop<'a>> {
    let mut sorted = Vec::from_iter(stops);
    sorted.sort_by_key(|(hash, stored)| {
        let decided_at = stored.verdict.as_ref().map(|verdict| verdict.at);
        (decided_at.unwrap_or(Timestamp::MAX), **hash)
    });

    let sums = stops.values().filter_map(|stored| stored.sum.as_ref());
    let summed = BTreeSet::from_iter(sums.flat_map(|sum| &sum.twins));

    let mut judged = Vec::new();
    for (index, (hash, stored)) in sorted.iter().copied().enumerate() {
        let recorded = facts.state.proposals.named(hash);
        let Some(proposal) = stored.content(recorded) else {
            continue;
        };
        let earlier = sorted.iter().take(index).map(|(_, earlier)| *earlier);
        let mut stop = JudgedStop {
            hash: *hash,
            proposal,
            recorded,
            statements: stored.statements(facts.state),
            denial: None,
            is_in_force: false,
            obstacle: None,
            is_summed: summed.contains(hash),
            deadline: deadline(proposal, recorded, facts.state),
            stored,
            rivals: minority_freezes(earlier),
        };

        let verdict = stored.verdicts().next();
        let decided_at = verdict.map(|verdict| first_decision(verdict, stops, facts.state));
        let is_leftover = is_leftover(facts.state, proposal);
        if let Some(at) = decided_at
            && !is_leftover
        {
            let end = stored.denial_ends_by();
            let denial = PendingDenial::new(id_of(hash), &proposal.action, at);
            stop.denial = denial.map(|denial| denial.ending_by(end));
        }
        let denial = stop.denial.as_ref();
        stop.is_in_force = denial.is_some_and(|denial| denial.applies(facts.state, facts.now));

        let ends_later_grant =
            decided_at.is_some_and(|at| has_later_grant(proposal, at, facts.state));
        stop.obstacle = obstacle(&stop, is_leftover || ends_later_grant, facts);
        judged.push(stop);
    }
    judged
}

/// When the group first made the decision in `verdict`. If an identical revocation was completed while this one was
/// open, the two are one decision, and the later deciding ballot must not extend it to newer grants.
fn first_decision(
    verdict: &StopVerdict,
    stops: &BTreeMap<Digest, StoredStop>,
    state: &State,
) -> Timestamp {
    let proposal = &verdict.proposal;
    if proposal.action.revokes().is_none() {
        return verdict.at;
    }

    let pending = stops.values().flat_map(StoredStop::verdicts);
    let pending = pending
        .filter(|twin| twin.proposal.action == proposal.action)
        .map(|twin| twin.at);
    let recorded = state
        .proposals
        .identical(&proposal.action)
        .filter_map(|twin| {
            let is_twin = twin.status == ProposalStatus::Passed;
            twin.ended.as_ref().filter(|_| is_twin).map(|end| end.at)
        });

    let meanwhile = pending
        .chain(recorded)
        .filter(|at| *at > proposal.created_at);
    meanwhile.fold(verdict.at, Timestamp::min)
}

/// Returns whether recording a revocation would end a grant that was proposed after it was complete. A grant that is
/// only proposed does not count, or any member could hold a revocation back.
fn has_later_grant(revocation: &Proposal, decided_at: Timestamp, state: &State) -> bool {
    let revoked = revocation.action.revokes();
    if revoked.is_none_or(|(_, terms)| terms.grant_id.is_some()) {
        return false;
    }
    grants_since(&revocation.action, decided_at, state).any(|grant| state.grants.stands(grant.id))
}

fn obstacle(stop: &JudgedStop<'_>, ends_later_grant: bool, facts: Facts<'_>) -> Option<Obstacle> {
    let state = facts.state;
    match stop.recorded {
        Some(vote) if is_closed(vote) => return Some(Obstacle::Closed),
        Some(vote) if vote.status == ProposalStatus::Passed => return Some(Obstacle::Renewed),
        _ => {}
    }

    if ends_later_grant {
        return Some(Obstacle::LaterGrant);
    }
    // The only guard that can still object to a revocation is the one for a grant that has been replaced.
    let mut statements = stop.statements.iter();
    if statements.any(|statement| Hazard::check(state, statement).is_err()) {
        return Some(Obstacle::Renewed);
    }
    let is_freeze = stop.proposal.action.revokes().is_none();
    if is_freeze && stop.is_complete() && !stop.is_in_force {
        return Some(Obstacle::RanOut);
    }

    if stop.recorded.is_some() {
        return None;
    }
    // Skip this check if the signed proposal is not stored here. A failover has then dropped it, and the replica that
    // had it resends it.
    if stop.stored.proposal.is_some()
        && stop.stored.proposer_key != fingerprint(stop.proposal.proposer, state)
    {
        return Some(Obstacle::Orphaned);
    }

    let has_lapsed = facts.now >= stop.deadline && !(stop.is_complete() && stop.is_in_force);
    if has_lapsed || stop.stored.revived_at.is_some() {
        return Some(Obstacle::Lapsed);
    }
    None
}
