//! Open votes on stops whose approvals should not be added to, because of when they were proposed.
//!
//! Members who stop a model in different words leave some votes open for a day. The group may decide the matter
//! meanwhile, and one more approval of such a vote would then overturn that decision.
//!
//! The rules keep such a vote open, but Althing signs no approval of it: it is [overtaken](is_overtaken). The exception
//! is the revocation of one grant, which may be a faulty version that the group has rolled back. Nobody is asked to
//! approve that, but a member who names its id still can.

use crate::authorization::overtakes;
use crate::plan::guards::is_leftover;
use crate::rules::State;
use crate::rules::action::{Action, FreezeTarget};
use crate::rules::kind::{GrantKind, ProposalKind};
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::rules::statements::Proposal;
use crate::values::id::Subject;
use crate::values::time::{Seconds, Timestamp};

/// How far ahead of this clock a vote may be dated and still be joined. The host records nothing before its date.
const CLOCK_TOLERANCE: Seconds = Seconds::MINUTE;

/// The parameter of a revocation that restarts the count after a release. Approving it does not extend to the
/// identical revocations [from before that release](has_grant_since), because a freeze stops the subject meanwhile.
pub const AFTER_RELEASE: &str = "after_release";

/// What an action freezes or revokes; `None` if it is not a stop.
#[must_use]
pub fn stop_target(action: &Action) -> Option<FreezeTarget> {
    if let Action::EmergencyFreeze { target, .. } = action {
        return Some(target.clone());
    }
    let (_, terms) = action.revokes()?;
    Some(FreezeTarget::Subject(terms.subject.clone()))
}

/// Returns whether a [lift](is_lifted), or a revocation of a stop's whole target, has passed since it was proposed.
#[must_use]
pub fn is_stale(state: &State, stop: &Proposal) -> bool {
    stop_target(&stop.action).is_some_and(|target| is_stale_for(state, stop, &target))
}

/// Returns whether an open vote is a [stale](is_stale) stop that nobody may approve any more.
#[must_use]
pub fn is_overtaken(state: &State, vote: &ProposalState) -> bool {
    let stop = &vote.content;
    vote.ended.is_none() && !is_for_one_grant(&stop.action) && is_stale(state, stop)
}

/// Returns whether an open vote revokes one grant, and is [lifted](is_lifted).
#[must_use]
pub fn is_left_by_lift(state: &State, vote: &ProposalState) -> bool {
    let stop = &vote.content;
    vote.ended.is_none()
        && is_for_one_grant(&stop.action)
        && stop_target(&stop.action).is_some_and(|target| is_lifted(state, stop, &target))
}

/// As [`is_stale`], for a part of the stop's target.
pub(super) fn is_stale_for(state: &State, stop: &Proposal, target: &FreezeTarget) -> bool {
    is_lifted(state, stop, target)
        || matches!(target, FreezeTarget::Subject(subject) if is_revoked_since(state, subject, stop.created_at))
}

/// Returns whether passing a stop would undo a later lift for `target`.
///
/// A lift answers every overlapping vote that was open when its freeze passed. A vote from during the freeze outlasts
/// the lift if it has another extent, as when members single out the faulty model or grant in order to free the rest.
#[must_use]
pub fn is_lifted(state: &State, stop: &Proposal, target: &FreezeTarget) -> bool {
    let mut lifts = lifts_since(state, stop.created_at);
    lifts.any(|(_, frozen)| is_answered_by_lift(state, stop, target, frozen))
}

/// Returns whether a stop is [lifted](is_lifted) for `target` once the freeze on `frozen` is.
pub(super) fn is_answered_by_lift(
    state: &State,
    stop: &Proposal,
    target: &FreezeTarget,
    frozen: &FreezeTarget,
) -> bool {
    let has_same_extent = frozen == target && !is_for_one_grant(&stop.action);
    let mut later_freezes = freezes_since(state, frozen, stop.created_at);
    has_same_extent || overlap(frozen, target) && later_freezes.next().is_some()
}

/// The latest lift that has passed since an open stop was proposed, and has freed something that the stop would deny.
#[must_use]
pub fn lift_since<'a>(state: &'a State, stop: &ProposalState) -> Option<&'a ProposalState> {
    if stop.ended.is_some() {
        return None;
    }
    let target = stop_target(&stop.content.action)?;
    let lifts = lifts_since(state, stop.content.created_at);
    let overlapping = lifts.filter(|(_, frozen)| overlap(frozen, &target));
    overlapping.map(|(lift, _)| lift).last()
}

/// The latest decision that speaks against an open revocation of a whole subject. Since it was proposed, the group has
/// chosen to keep some of the subject: it has passed a grant, or has revoked only one. An open vote never counts, or any
/// member could cast doubt on a stop.
#[must_use]
pub fn opposing_vote<'a>(state: &'a State, stop: &ProposalState) -> Option<&'a ProposalState> {
    let (_, terms) = stop.content.action.revokes()?;
    if stop.ended.is_some() || terms.grant_id.is_some() {
        return None;
    }

    // A subject's history can be long, and each of its votes would have to be decoded before the stop is signed.
    let ended = state.proposals.last_ended();
    let ended_since = ended.take_while(|(_, end)| end.at > stop.content.created_at);
    let opposing = ended_since.map(|(vote, _)| vote).filter(|vote| {
        let action = &vote.content.action;
        vote.status == ProposalStatus::Passed
            && action.subject().as_deref() == Some(terms.subject.as_str())
            && (state.grants.stands(vote.id) || is_for_one_grant(action))
    });
    opposing.max_by_key(|vote| vote.entry)
}

/// When the group lifted a freeze that has passed. `None` if it has not, or the freeze ran out first.
#[must_use]
pub fn lifted_at(state: &State, freeze: &ProposalState) -> Option<Timestamp> {
    let Action::EmergencyFreeze {
        target,
        duration_seconds,
    } = &freeze.content.action
    else {
        return None;
    };
    let start = freeze.ended.as_ref()?.at;
    let lifts = lifts_since(state, start).filter(|(_, frozen)| *frozen == target);
    let first = lifts.filter_map(|(lift, _)| Some(lift.ended.as_ref()?.at));
    first
        .min()
        .filter(|at| *at < start.saturating_add(*duration_seconds))
}

/// The subject's own freeze that was in force when a revocation passed.
#[must_use]
pub fn freeze_during<'a>(
    state: &'a State,
    revocation: &ProposalState,
) -> Option<&'a ProposalState> {
    let (_, terms) = revocation.content.action.revokes()?;
    let revoked = revocation.ended.as_ref()?;
    let target = FreezeTarget::Subject(terms.subject.clone());

    for vote in state.proposals.about_target(&target) {
        if let Action::EmergencyFreeze {
            duration_seconds, ..
        } = vote.content.action
            && vote.status == ProposalStatus::Passed
            && let Some(frozen) = &vote.ended
            && frozen.entry < revoked.entry
        {
            let end = lifted_at(state, vote).unwrap_or(frozen.at.saturating_add(duration_seconds));
            if revoked.at < end {
                return Some(vote);
            }
        }
    }
    None
}

/// The lifts that have passed since `at`, each with its target.
fn lifts_since(
    state: &State,
    at: Timestamp,
) -> impl Iterator<Item = (&ProposalState, &FreezeTarget)> {
    let lifts = state.proposals.of_kinds(&[ProposalKind::LiftFreeze]);
    lifts
        .into_iter()
        .filter_map(move |lift| match &lift.content.action {
            Action::LiftFreeze { target } if has_passed_since(lift, at) => Some((lift, target)),
            _ => None,
        })
}

/// Returns whether the two targets have a subject in common.
#[must_use]
pub fn overlap(one: &FreezeTarget, other: &FreezeTarget) -> bool {
    one == other || [one, other].contains(&&FreezeTarget::Everything)
}

/// Returns whether another freeze has passed since this one was proposed, and does as much.
pub(super) fn is_redundant_freeze(state: &State, stop: &Proposal) -> bool {
    let Action::EmergencyFreeze {
        target,
        duration_seconds,
    } = &stop.action
    else {
        return false;
    };
    let own = freezes_since(state, target, stop.created_at);
    let general = freezes_since(state, &FreezeTarget::Everything, stop.created_at);
    own.chain(general).any(|passed| passed >= *duration_seconds)
}

/// Returns whether an action revokes a single grant.
#[must_use]
pub fn is_for_one_grant(action: &Action) -> bool {
    action
        .revokes()
        .is_some_and(|(_, terms)| terms.grant_id.is_some())
}

/// The durations of the freezes of exactly this target that have passed since `at`.
fn freezes_since(
    state: &State,
    target: &FreezeTarget,
    at: Timestamp,
) -> impl Iterator<Item = Seconds> {
    let votes = state.proposals.about_target(target);
    votes.filter_map(move |vote| match vote.content.action {
        Action::EmergencyFreeze {
            duration_seconds, ..
        } if has_passed_since(vote, at) => Some(duration_seconds),
        _ => None,
    })
}

fn is_revoked_since(state: &State, subject: &Subject, at: Timestamp) -> bool {
    let mut revocations = state.proposals.revocations_of(subject.as_str());
    let passed = revocations
        .find(|vote| !is_for_one_grant(&vote.content.action) && has_passed_since(vote, at));
    let Some(revocation) = passed else {
        return false;
    };

    // A revocation ends one kind of grant, and a subject can have several kinds.
    let standing = GrantKind::ALL
        .iter()
        .flat_map(|kind| state.grants.standing(*kind, subject));
    let mut grants = standing.filter_map(|id| state.proposals.get(id));
    grants.all(|grant| grant.entry > revocation.entry)
}

fn has_passed_since(vote: &ProposalState, at: Timestamp) -> bool {
    vote.status == ProposalStatus::Passed && vote.ended.as_ref().is_some_and(|end| end.at > at)
}

/// Returns whether a vote is dated too far ahead to be joined.
#[must_use]
pub fn is_dated_ahead(vote: &ProposalState, state: &State, now: Timestamp) -> bool {
    vote.content.created_at > now.max(state.now).saturating_add(CLOCK_TOLERANCE)
}

/// Returns whether a grant that was proposed after the revocation is now in force. The revocation's earlier approvers
/// did not mean that grant. A grant that is only proposed does not count, or any member could split the approvals by
/// proposing grants.
#[must_use]
pub fn has_grant_since(revocation: &ProposalState, state: &State) -> bool {
    let revocation = &revocation.content;
    if revocation.action.revokes().is_none() {
        return false;
    }
    is_leftover(state, revocation)
        || grants_since(&revocation.action, revocation.created_at, state)
            .any(|grant| state.grants.stands(grant.id))
}

/// The votes on grants that were proposed after `at`, and that `revocation` would end.
pub fn grants_since<'a>(
    revocation: &'a Action,
    at: Timestamp,
    state: &'a State,
) -> impl Iterator<Item = &'a ProposalState> {
    state.proposals.opened_after(at).filter(move |grant| {
        grant.content.created_at > at && overtakes(revocation, &grant.content.action)
    })
}
