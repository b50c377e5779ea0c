//! Whose votes count, and whom a proposal still waits for.

use super::vote_state::VoteState;
use crate::SettledState;
use althing::rules::state::{CastVote, Elector, ProposalState};
use althing::rules::tally::{OtherVotes, Tally};
use althing::{Decision, NodeId, State};

/// Whether a ballot counts as cast. It doesn't if the voter equivocated, or if the tally leaves out its approval.
pub(crate) fn counts(tally: &Tally, node: NodeId, vote: &CastVote) -> bool {
    let approves = vote.ballot.content().decision == Decision::Approve;
    !vote.is_contradicted && (!approves || tally.approving.contains(&node))
}

/// The side on which a ballot counts. Two contradictory ballots count as a rejection.
pub fn side(vote: &CastVote) -> Decision {
    if vote.is_contradicted {
        return Decision::Reject;
    }
    vote.ballot.content().decision
}

/// The weights of a vote, as lists and reports show them.
pub(crate) struct Count {
    pub(crate) approve: u64,
    pub(crate) reject: u64,
    pub(crate) total: u64,
}

impl Count {
    /// Counts a vote. A vote that has ended keeps its historical count, regardless of the current members.
    pub(crate) fn of(state: &State, proposal: &ProposalState) -> Self {
        let Some(end) = &proposal.ended else {
            let tally = state.tally(proposal);
            return Self {
                approve: tally.approve,
                reject: tally.reject,
                total: tally.total,
            };
        };

        match &end.decision {
            Some(decision) => Self {
                approve: decision.approve,
                reject: decision.reject,
                total: decision.total,
            },
            None => Self::at_opening_weights(proposal),
        }
    }

    /// Counts a withdrawn or superseded vote with the weights at its opening, because the ledger has no count for it.
    fn at_opening_weights(proposal: &ProposalState) -> Self {
        let mut count = Self {
            approve: 0,
            reject: 0,
            total: 0,
        };
        for elector in proposal.electorate.values() {
            let weight = elector.weight.get();
            count.total += weight;
            let Some(cast) = &elector.vote else { continue };
            match side(cast) {
                Decision::Approve => count.approve += weight,
                Decision::Reject => count.reject += weight,
                Decision::Abstain => {}
            }
        }
        count
    }
}

/// Whether an open vote would pass if it closed now.
pub fn would_pass(state: &State, vote: &ProposalState) -> bool {
    vote.ended.is_none() && state.shortfalls(vote, OtherVotes::AsCast).is_empty()
}

/// The members whose votes an open proposal waits for.
pub fn awaited(state: &SettledState<'_>, proposal: &ProposalState) -> Vec<NodeId> {
    if !VoteState::of(state, proposal).is_waiting() {
        return Vec::new();
    }

    let tally = state.tally(proposal);
    let electorate = proposal.electorate.iter();
    let awaited = electorate.filter(|(node, elector)| has_to_vote(state, &tally, **node, elector));
    awaited.map(|(node, _)| *node).collect()
}

/// Whether a member has yet to vote, or to vote again.
fn has_to_vote(state: &State, tally: &Tally, node: NodeId, elector: &Elector) -> bool {
    let Some(member) = state.members.present(node) else {
        return false;
    };
    let is_void = |vote: &CastVote| {
        let has_other_keys = member.replacements != vote.replacements;
        vote.is_contradicted || has_other_keys && !counts(tally, node, vote)
    };
    elector.vote.as_ref().is_none_or(is_void)
}
