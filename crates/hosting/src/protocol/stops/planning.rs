//! What a plan needs to know about stops.

use super::count::{Approval, Count, Membership};
use super::judged::JudgedStop;
use super::pool::Pool;
use super::stored::minority_freezes;
use crate::protocol::facts::Facts;
use althing::internal::joining::{freeze_to_sign, stop_to_join, stops_to_sign, unsigned_twins};
use althing::internal::offers::OpenStops;
use althing::internal::plan::StopCounter;
use althing::internal::stale::is_overtaken;
use althing::plan::Prospect;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, Digest, GrantKind, NodeId, ProposalId, State, Subject};

/// The pending stops, and the recorded ledger that they are judged against.
pub(crate) struct KnownStops<'a> {
    pool: &'a Pool,
    facts: Facts<'a>,
    judged: Vec<JudgedStop<'a>>,
    /// The stops that another approval would not help.
    useless: Vec<Digest>,
}

impl<'a> KnownStops<'a> {
    pub(crate) fn new(pool: &'a Pool, facts: Facts<'a>) -> Self {
        let judged = pool.judge(facts);
        let useless = judged.iter().filter(|stop| stop.is_useless(facts));
        Self {
            pool,
            facts,
            useless: useless.map(|stop| stop.hash).collect(),
            judged,
        }
    }

    /// The votes in `state` that a member's approval of identical ones covers, and that it has yet to sign.
    pub(crate) fn unsigned_twins<'s>(
        &self,
        state: &'s State,
        member: NodeId,
    ) -> Vec<&'s ProposalState> {
        unsigned_twins(state, member, &self.useless, self.facts.now)
    }

    /// The open stops in `state`, which includes the pending ones.
    pub(crate) fn open_in<'s>(&self, state: &'s State) -> OpenStops<'s> {
        OpenStops::new(state, self.facts.now, |vote| {
            if self.useless.contains(&vote.hash) {
                return Prospect::CannotPass { is_opposed: false };
            }
            self.prospect(state, vote)
        })
    }
}

impl StopCounter for KnownStops<'_> {
    fn left_to_decide(&self, kind: GrantKind, subject: &Subject, revokes: bool) -> Vec<Action> {
        stops_to_sign(kind, subject, revokes, self.facts.state, self.facts.now)
    }

    fn freeze_of_everything(&self) -> Option<Action> {
        freeze_to_sign(FreezeTarget::Everything, self.facts.state, self.facts.now)
    }

    fn vote_to_join(&self, state: &State, action: &Action, member: NodeId) -> Option<ProposalId> {
        let vote = stop_to_join(state, action, member, &self.useless, self.facts.now)?;
        Some(vote.id)
    }

    fn unsigned_twin(&self, state: &State, member: NodeId) -> Option<ProposalId> {
        Some(self.unsigned_twins(state, member).first()?.id)
    }

    fn room_for(&self, member: NodeId) -> usize {
        self.pool.room_for(member, self.facts)
    }

    fn prospect(&self, state: &State, vote: &ProposalState) -> Prospect {
        let stops = &self.judged;
        if stops
            .iter()
            .any(|stop| stop.hash == vote.hash && stop.is_complete())
        {
            return Prospect::DecidesNow;
        }

        if is_overtaken(state, vote) {
            return Prospect::of(state, vote);
        }

        let membership = Membership::of(state);
        let rivals = minority_freezes(stops.iter().map(|stop| stop.stored));
        let count = Count::as_now(&vote.content, Some(vote), &membership, &rivals);
        let approving = vote
            .electorate
            .keys()
            .filter(|voter| state.has_approved(vote, **voter));
        let approvals = Vec::from_iter(approving.map(|voter| Approval {
            voter: *voter,
            at: vote.opened_at,
        }));
        if count.decide(&approvals).is_some() {
            return Prospect::DecidesNow;
        }

        // `missing` is exact only if one approval is needed. For more, the ledger's rules know whether the number
        // depends on who approves.
        match (count.missing(&approvals), Prospect::of(state, vote)) {
            (_, lost @ (Prospect::CannotPass { .. } | Prospect::Refused { .. })) => lost,
            ((from, 1), _) => Prospect::NeedsMore {
                approvals: Some(1),
                from,
            },
            (_, more @ Prospect::NeedsMore { .. }) if rivals.is_empty() => more,
            ((from, _), _) => Prospect::NeedsMore {
                approvals: None,
                from,
            },
        }
    }
}
