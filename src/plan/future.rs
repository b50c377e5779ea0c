//! How the open votes end if nobody signs anything more, and which decision gets in the way of which vote.

use std::collections::BTreeMap;

use crate::rules::action::Matter;
use crate::rules::{Event, State, due};
use crate::values::id::ProposalId;
use crate::values::time::Timestamp;

/// A state with its open votes run to their ends. That takes time, so all the votes of a list share one.
#[derive(Debug, Clone)]
pub struct Future {
    state: State,
    /// For a vote that does not pass, the decision that superseded it, or since which its approvals are too few.
    obstacles: BTreeMap<ProposalId, ProposalId>,
}

#[allow(missing_docs, reason = "internal")]
impl Future {
    #[must_use]
    pub fn of(state: &State) -> Self {
        let mut future = Self {
            state: state.clone(),
            obstacles: BTreeMap::new(),
        };
        let mut last_decision = None;
        while let Some(next) = due(&future.state, Timestamp::MAX) {
            future.state.apply(next.at, &next.event);
            match (&next.event, last_decision) {
                (Event::ConsensusReached(count), _) => last_decision = Some(count.proposal_id),
                (Event::ProposalSuperseded { proposal_id }, Some(decision)) => {
                    future.obstacles.insert(*proposal_id, decision);
                }
                // Any other event carries out the last decision.
                (_, Some(decision)) => future.recount_after(decision),
                (_, None) => {}
            }
        }
        future
    }

    /// The state once every vote has ended.
    #[must_use]
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// The decision that keeps a vote from passing although it has enough approvals today.
    pub(super) fn obstacle(&self, vote: ProposalId) -> Option<ProposalId> {
        self.obstacles.get(&vote).copied()
    }

    fn recount_after(&mut self, decision: ProposalId) {
        let decided = self.state.proposals.get(decision);
        if decided.is_none_or(|it| it.content.action.matter() != Matter::Order) {
            return;
        }
        for vote in self.state.proposals.open() {
            if self.state.would_pass_with(vote, &[]) {
                self.obstacles.remove(&vote.id);
            } else {
                self.obstacles.entry(vote.id).or_insert(decision);
            }
        }
    }
}
