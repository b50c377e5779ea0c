//! What a plan needs to know about stops.

use super::count::{Approval, Count, Membership};
use super::joining::{freeze_to_sign, stop_to_join, stops_to_sign, unsigned_twins};
use super::pool::Pool;
use super::stored::minority_freezes;
use crate::protocol::facts::Facts;
use althing::internal::offers::OpenStops;
use althing::internal::plan::StopCounter;
use althing::plan::Prospect;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, GrantKind, NodeId, ProposalId, State, Subject};

/// The pending stops, and the recorded ledger that they are judged against.
pub(crate) struct KnownStops<'a> {
    pub(crate) pool: &'a Pool,
    pub(crate) facts: Facts<'a>,
}

impl KnownStops<'_> {
    /// The open stops in `state`, which includes the pending ones.
    pub(crate) fn open_in<'s>(&self, state: &'s State) -> OpenStops<'s> {
        let useless = self.pool.not_worth_joining(self.facts);
        OpenStops::new(state, self.facts.now, |vote| {
            if useless.contains(&vote.hash) {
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
        let useless = self.pool.not_worth_joining(self.facts);
        let vote = stop_to_join(state, action, Some(member), &useless, self.facts.now)?;
        Some(vote.id)
    }

    /// Prefers the twin with the most approvals, because once it has passed, the others need none.
    fn unsigned_twin(&self, state: &State, member: NodeId) -> Option<ProposalId> {
        let twins = unsigned_twins(state, member, self.facts.now).into_iter();
        Some(twins.max_by_key(|vote| state.tally(vote).approve)?.id)
    }

    fn prospect(&self, state: &State, vote: &ProposalState) -> Prospect {
        let stops = self.pool.judge(self.facts);
        if stops
            .iter()
            .any(|stop| stop.hash == vote.hash && stop.is_complete())
        {
            return Prospect::DecidesNow;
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
