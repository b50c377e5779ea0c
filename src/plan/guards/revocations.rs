//! Guards that make a revocation end what its signers meant, and nothing else.

use super::Hazard;
use crate::rules::State;
use crate::rules::action::Action;
use crate::rules::kind::Decision;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::rules::statements::Proposal;
use crate::values::id::GrantId;
use crate::values::time::Timestamp;

/// Refuses to approve the revocation of a grant that has been replaced, because it would pass without effect. An
/// approval that was signed before the replacement is still recorded, so that every installation sees that the
/// revocation was [overtaken](overtaken_revocations).
pub(super) fn end_something(
    state: &State,
    action: &Action,
    signed_at: Timestamp,
) -> Result<(), Hazard> {
    match replacement(state, action) {
        Some((by, replaced_at)) if replaced_at < signed_at => Err(Hazard::contested(
            format!(
                "this would stop nothing, because decision {} has replaced that approval",
                by.short()
            ),
            "propose to revoke the model or agent as a whole, or its current approval",
        )),
        _ => Ok(()),
    }
}

/// Refuses a [leftover](is_leftover) revocation.
pub(super) fn spare_new_grant(state: &State, revocation: &Proposal) -> Result<(), Hazard> {
    if !is_leftover(state, revocation) {
        return Ok(());
    }
    Err(Hazard::contested(
        "an identical revocation has passed since this one was proposed, and the group has approved its subject again"
            .to_owned(),
        "to revoke the new approval, run `althing stop SUBJECT --revoke`, which starts a new vote",
    ))
}

/// Returns whether an identical revocation has passed since this one was proposed, and the group has granted its
/// subject again after that. The approvals on it were meant for the earlier grants.
#[must_use]
pub fn is_leftover(state: &State, revocation: &Proposal) -> bool {
    let Some((kind, terms)) = revocation.action.revokes() else {
        return false;
    };
    if terms.grant_id.is_some() {
        return false;
    }

    let standing = state.grants.standing(kind, &terms.subject);
    let votes = standing.filter_map(|id| state.proposals.get(id));
    let Some(newest) = votes.max_by_key(|grant| grant.entry) else {
        return false;
    };
    if newest.opened_at < revocation.created_at {
        return false;
    }

    state.proposals.identical(&revocation.action).any(|twin| {
        twin.status == ProposalStatus::Passed
            && twin
                .ended
                .as_ref()
                .is_some_and(|end| revocation.created_at < end.at && end.entry < newest.entry)
    })
}

/// The revocations that had enough approvals before their grant was replaced, but were recorded only afterwards. Each
/// comes with the date of its deciding ballot.
pub fn overtaken_revocations(state: &State) -> impl Iterator<Item = (&ProposalState, Timestamp)> {
    state.grants.idle_revocations().filter_map(|id| {
        let vote = state.proposals.get(id)?;
        let (_, replaced_at) = replacement(state, &vote.content.action)?;
        let cast = vote.electorate.values();
        let ballots = cast.filter_map(|elector| Some(elector.vote.as_ref()?.ballot.content()));
        let approvals = ballots.filter(|ballot| ballot.decision == Decision::Approve);
        let decided_at = approvals.map(|ballot| ballot.cast_at).max()?;
        let decided_at = decided_at.max(vote.content.created_at);
        (decided_at <= replaced_at).then_some((vote, decided_at))
    })
}

/// Whether a revocation would stop nothing, because its grant has been replaced.
pub(crate) fn revokes_replaced_grant(state: &State, action: &Action) -> bool {
    replacement(state, action).is_some()
}

/// The grant that has replaced the one which `action` revokes, and when.
fn replacement(state: &State, action: &Action) -> Option<(GrantId, Timestamp)> {
    let revoked = action.revokes()?.1.grant_id?;
    let (by, at) = state.grants.get(revoked)?.ended?;
    state.grants.get(by).map(|_| (by, at))
}
