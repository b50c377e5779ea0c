//! Whether an open vote is alive.
//!
//! The rules end a vote early only if it passes, so a dead one stays open until its deadline. Each of these questions
//! has one answer, and all that Althing says of a vote comes from there:
//!
//! | Question | Answer | Used for |
//! | --- | --- | --- |
//! | What does it need? | [`Prospect`] | plans and wording |
//! | Can it no longer take effect? | [`is_lost`] | outcomes, forecasts and repeated proposals |
//! | Is nobody asked to vote? | [`is_dormant`]: lost, [abandoned](is_abandoned) or [moot](is_moot_stop) | status, mail and pages |
//! | Has the group decided on a stop since? | [`is_stale`], [`is_lifted`](super::stale::is_lifted) | joining and offering stops |
//! | May nobody approve it, for that reason? | [`is_overtaken`](super::stale::is_overtaken) | signing, and every list |
//! | Would a stop do what its signers mean? | `is_worth_approving`, [`is_dated_ahead`](super::stale::is_dated_ahead), [`has_grant_since`](super::stale::has_grant_since) | joining and offering stops |
//! | May another vote replace it? | [`gives_way`](crate::plan::guards::gives_way), [`is_defeated`](crate::plan::guards::is_defeated), [`is_outgrown`](super::outgrown::is_outgrown), [`is_leftover`](crate::plan::guards::is_leftover) | the guards, which hosts of every release apply |

use super::Prospect;
use super::stale::{is_redundant_freeze, is_stale};
use super::wider::is_disowned;
use crate::rules::State;
use crate::rules::state::ProposalState;
use crate::values::time::Timestamp;

/// Whether an open vote can't take effect as things stand: it can't get the approvals that it needs, or the rules could
/// not carry it out. Members can still vote on it, and that may revive it.
#[must_use]
pub fn is_lost(state: &State, vote: &ProposalState, now: Timestamp) -> bool {
    let lacks_approvals = matches!(
        Prospect::of(state, vote),
        Prospect::CannotPass { .. } | Prospect::Refused { .. }
    );
    lacks_approvals || state.failure_of(vote, now).is_some()
}

/// Whether an open vote waits for nobody.
#[must_use]
pub fn is_dormant(state: &State, vote: &ProposalState, now: Timestamp) -> bool {
    if vote.ended.is_some() {
        return false;
    }
    if is_moot_stop(state, vote) {
        return true;
    }

    // An equivocation only counts as a rejection. Its member still has to say what it means.
    let mut ballots = vote.electorate.values().flat_map(|elector| &elector.vote);
    let has_equivocation = ballots.any(|cast| cast.is_contradicted);
    // A stop stays in view for as long as any member wants it, and changed votes could pass it.
    let is_wanted_stop = vote.content.action.is_stop() && state.tally(vote).approve > 0;
    if has_equivocation || is_wanted_stop {
        return matches!(
            Prospect::of(state, vote),
            Prospect::CannotPass { is_opposed: false } | Prospect::Refused { .. }
        );
    }
    is_abandoned(state, vote) || is_lost(state, vote, now)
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
