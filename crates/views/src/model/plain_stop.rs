//! A plain stop opens a freeze and a revocation. A member who joins it by approving only one of them either lets the
//! model run until a majority agrees, or lets it run again after three days.

use althing::internal::dormant::is_dormant;
use althing::internal::stale::{is_for_one_grant, stop_target};
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{State, Subject, Timestamp};

/// The subject of the plain stop that `vote` belongs to, as long as both its freeze and its revocation are open.
pub fn subject_of(state: &State, vote: &ProposalState, now: Timestamp) -> Option<Subject> {
    let subject = whole_subject(state, vote, now)?;
    let is_revocation = |vote: &ProposalState| vote.content.action.revokes().is_some();

    for other in state.proposals.open() {
        if is_revocation(other) == is_revocation(vote)
            || whole_subject(state, other, now).as_ref() != Some(&subject)
        {
            continue;
        }
        // Otherwise some members want only a freeze and others only a revocation, and the reader has to choose.
        let mut members = vote.electorate.keys();
        if members.any(|it| state.has_approved(vote, *it) && state.has_approved(other, *it)) {
            return Some(subject);
        }
    }
    None
}

/// The subject that an open vote would freeze, or revoke as a whole.
fn whole_subject(state: &State, vote: &ProposalState, now: Timestamp) -> Option<Subject> {
    let action = &vote.content.action;
    let FreezeTarget::Subject(subject) = stop_target(action)? else {
        return None;
    };
    if vote.ended.is_some() || is_for_one_grant(action) || is_dormant(state, vote, now) {
        return None;
    }
    Some(subject)
}
