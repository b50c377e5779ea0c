//! Whose votes count, and whom a proposal still waits for.

use althing::rules::state::{CastVote, Elector, ProposalState};
use althing::rules::tally::Tally;
use althing::{Decision, NodeId, State};

/// Whether a vote counts as it was cast.
pub(crate) fn counts(tally: &Tally, node: NodeId, vote: &CastVote) -> bool {
    let approves = vote.ballot.content().decision == Decision::Approve;
    !vote.is_contradicted && (!approves || tally.approving.contains(&node))
}

/// Whether an open proposal is waiting for a member to vote, or to vote again.
pub(crate) fn is_awaited(
    state: &State,
    proposal: &ProposalState,
    tally: &Tally,
    node: NodeId,
    elector: &Elector,
) -> bool {
    let Some(member) = state.members.present(node) else {
        return false;
    };
    let is_void = |vote: &CastVote| {
        let has_other_keys = member.replacements != vote.replacements;
        vote.is_contradicted || has_other_keys && !counts(tally, node, vote)
    };
    proposal.ended.is_none() && elector.vote.as_ref().is_none_or(is_void)
}
