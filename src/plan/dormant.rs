//! Open votes that nobody needs to vote on.
//!
//! The rules end a vote early only if it passes, so a lost or abandoned one stays open until its deadline.

use super::stale::{is_redundant_freeze, is_stale};
use super::wider::is_disowned;
use crate::guards::is_defeated;
use crate::rules::State;
use crate::rules::state::ProposalState;

/// Whether an open vote is not going to pass, and its proposer rejects it or the remaining members can't outvote its
/// rejections. Members can still vote on it, and that may revive it. A [moot](is_moot_stop) stop is dormant too.
#[must_use]
pub fn is_dormant(state: &State, vote: &ProposalState) -> bool {
    if is_moot_stop(state, vote) {
        return true;
    }
    let mut electors = vote.electorate.values();
    if vote.ended.is_some() || !electors.any(|elector| elector.rejects()) {
        return false;
    }
    // An equivocation only counts as a rejection. Its member still has to say what it means.
    let mut ballots = vote.electorate.values().flat_map(|elector| &elector.vote);
    if ballots.any(|cast| cast.is_contradicted) {
        return false;
    }
    // A stop stays in view for as long as any member wants it.
    if vote.content.action.is_stop() && state.tally(vote).approve > 0 {
        return false;
    }
    is_abandoned(state, vote) || is_defeated(state, vote)
}

/// Whether an open stop has been answered by another decision since it was proposed.
#[must_use]
pub fn is_moot_stop(state: &State, vote: &ProposalState) -> bool {
    vote.ended.is_none()
        && (is_stale(state, &vote.content) || is_redundant_freeze(state, &vote.content))
}

/// Whether a vote's own proposer rejects it, and it is not going to pass.
#[must_use]
pub fn is_abandoned(state: &State, vote: &ProposalState) -> bool {
    is_disowned(vote) && !state.would_pass_with(vote, &[])
}
