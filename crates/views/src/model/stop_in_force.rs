//! The decision that has stopped a system already. Members who stop it at the same time open several votes, of which
//! only one has to pass.

use crate::SettledState;
use althing::internal::stale::stop_target;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, GrantKind, Subject};

/// The passed revocation or freeze that denies all that `action` would stop.
pub fn stop_in_force<'a>(
    state: &'a SettledState<'_>,
    action: &Action,
) -> Option<&'a ProposalState> {
    if let Some((_, terms)) = action.revokes()
        && let Some(revocation) = terms.grant_id.and_then(|id| state.grants.revoked_by(id))
    {
        return state.proposals.get(revocation);
    }

    let target = stop_target(action)?;
    if let FreezeTarget::Subject(subject) = &target
        && let Some(revocation) = revocation_in_force(state, subject)
    {
        return Some(revocation);
    }
    freeze_in_force(state, &target)
}

/// The revocation that has left a subject without any approval.
pub fn revocation_in_force<'a>(
    state: &'a SettledState<'_>,
    subject: &Subject,
) -> Option<&'a ProposalState> {
    let mut revocations = Vec::new();
    for kind in GrantKind::ALL.iter().copied() {
        if state.grants.standing(kind, subject).next().is_some() {
            return None;
        }
        let newest = state.grants.of(kind, subject).last();
        let revocation = newest.and_then(|id| state.grants.revoked_by(*id));
        revocations.extend(revocation.and_then(|id| state.proposals.get(id)));
    }
    revocations.into_iter().max_by_key(|vote| vote.entry)
}

/// The longest of the freezes that cover a target.
pub fn freeze_in_force<'a>(
    state: &'a SettledState<'_>,
    target: &FreezeTarget,
) -> Option<&'a ProposalState> {
    let freezes = state.grants.freezes(state.at);
    let covering =
        freezes.filter(|(frozen, _)| *frozen == target || **frozen == FreezeTarget::Everything);
    let (_, longest) = covering.max_by_key(|(_, freeze)| freeze.until)?;
    state.proposals.get(longest.by)
}
