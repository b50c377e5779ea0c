//! What `stop` signs: which stops are left to decide, and which open votes it joins so that approvals are not split.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::protocol::statements::open_stops;
use althing::internal::plan::check_approval;
use althing::internal::stale::{
    AFTER_RELEASE, grants_since, has_grant_since, is_dated_ahead, is_stale,
};
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::rules::state::ProposalState;
use althing::{
    Action, Decision, Digest, GrantKind, NodeId, ProposalStatus, Seconds, State, Subject, Timestamp,
};

/// The actions that the group still has to decide for `subject` to be frozen or revoked. `kind` is the kind of grant
/// that the subject's name suggests.
pub(crate) fn stops_to_sign(
    kind: GrantKind,
    subject: &Subject,
    revokes: bool,
    state: &State,
    now: Timestamp,
) -> Vec<Action> {
    if revokes {
        return revocations(kind, subject, state);
    }
    let target = FreezeTarget::Subject(subject.clone());
    Vec::from_iter(freeze_to_sign(target, state, now))
}

/// The freeze that the group still has to decide for `wanted` to be frozen. A freeze that is about to end leaves the
/// members no time to decide, so it does not count as a stop.
pub(crate) fn freeze_to_sign(
    wanted: FreezeTarget,
    state: &State,
    now: Timestamp,
) -> Option<Action> {
    let now = now.max(state.now);
    let is_frozen_for_a_day = state.grants.freezes(now).any(|(target, freeze)| {
        let applies = *target == wanted || *target == FreezeTarget::Everything;
        applies && freeze.until > now.saturating_add(Seconds::DAY)
    });
    if is_frozen_for_a_day {
        return None;
    }
    Some(Action::EmergencyFreeze {
        target: wanted,
        duration_seconds: Seconds::days(3),
    })
}

fn revocations(named_kind: GrantKind, subject: &Subject, state: &State) -> Vec<Action> {
    // An open vote would undo the stop by passing later, unless a revocation of its own kind supersedes it.
    let is_proposed = |kind: GrantKind| {
        let open = state.proposals.open();
        let mut proposed = open.filter_map(|vote| vote.content.action.grants());
        proposed.any(|(proposed, terms)| proposed == kind && terms.subject == *subject)
    };

    // An unknown subject is still revoked once: this replica may have missed the grant, or the model may be granted
    // under another spelling, which the revocation also stops.
    let mut kinds = GrantKind::ALL.iter().copied();
    let is_unknown =
        kinds.all(|kind| state.grants.of(kind, subject).is_empty() && !is_proposed(kind));
    let has_passed = |action: &Action| {
        let mut votes = state.proposals.identical(action);
        votes.any(|vote| vote.status == ProposalStatus::Passed)
    };

    let terms = || RevocationTerms {
        grant_id: None,
        subject: subject.clone(),
    };
    let mut actions = Vec::new();
    for (kind, action) in [
        (GrantKind::Model, Action::RevokeModel(terms())),
        (GrantKind::Agent, Action::RevokeAgent(terms())),
        (GrantKind::Delegation, Action::RevokeDelegation(terms())),
    ] {
        let has_grant = state.grants.standing(kind, subject).next().is_some();
        let is_first_try = is_unknown && kind == named_kind && !has_passed(&action);
        if has_grant || is_proposed(kind) || is_first_try {
            actions.push(action);
        }
    }
    actions
}

/// The open vote that does at least what `action` does, and has the most approvals.
#[must_use]
pub fn open_stop<'a>(
    state: &'a State,
    action: &Action,
    voter: Option<NodeId>,
) -> Option<&'a ProposalState> {
    stop_to_join(state, action, voter, &[], Timestamp::MAX)
}

/// The open vote to approve instead of proposing `action`, other than those in `except`. The vote must achieve at least
/// as much as `action`, or any member could capture the approvals with a weaker stop.
pub(crate) fn stop_to_join<'a>(
    state: &'a State,
    action: &Action,
    voter: Option<NodeId>,
    except: &[Digest],
    now: Timestamp,
) -> Option<&'a ProposalState> {
    let joinable = state.proposals.open().filter(|vote| {
        does_as_much(&vote.content.action, action)
            && !except.contains(&vote.hash)
            && voter.is_none_or(|voter| vote.electorate.contains_key(&voter))
            && !is_dated_ahead(vote, state, now)
            && !has_grant_since(vote, state)
            && !is_stale(state, &vote.content)
    });

    joinable.max_by_key(|vote| {
        let age = Reverse((vote.content.created_at, vote.hash));
        // A newcomer can't vote on an earlier proposal, whose electors may be too few by now.
        let mut members = state.members.iter();
        let is_open_to_all = members.all(|(id, _)| vote.electorate.contains_key(&id));
        (is_open_to_all, state.tally(vote).approve, age)
    })
}

fn does_as_much(open: &Action, wanted: &Action) -> bool {
    match (open, wanted) {
        (
            Action::EmergencyFreeze {
                target,
                duration_seconds,
            },
            Action::EmergencyFreeze {
                target: wanted_target,
                duration_seconds: wanted_seconds,
            },
        ) => target == wanted_target && duration_seconds >= wanted_seconds,
        _ => open == wanted,
    }
}

/// The open stops that `member` has not voted on, although it approved a twin: an identical stop that was proposed
/// within a day. Returns none of them once one of the twins has enough approvals.
pub(crate) fn unsigned_twins(state: &State, member: NodeId, now: Timestamp) -> Vec<&ProposalState> {
    let is_awaited = |vote: &ProposalState| {
        let elector = vote.electorate.get(&member);
        vote.content.action.is_stop()
            && now < vote.deadline
            && !is_dated_ahead(vote, state, now)
            && elector.is_some_and(|elector| elector.vote.is_none())
            && !is_stale(state, &vote.content)
            && check_approval(state, vote).is_ok()
    };
    let open = state.proposals.open();
    open.filter(|vote| is_awaited(vote) && is_covered(vote, member, state))
        .collect()
}

/// The members who have to repeat a stop, because their approvals are split between its twins.
pub(crate) fn split_approvers(state: &State, now: Timestamp) -> BTreeSet<NodeId> {
    let electors = open_stops(state).flat_map(|vote| &vote.electorate);
    let voters = electors.filter(|(_, elector)| elector.vote.is_some());
    let mut members: BTreeSet<NodeId> = voters.map(|(id, _)| *id).collect();
    members.retain(|member| !unsigned_twins(state, *member, now).is_empty());
    members
}

/// Returns whether the member's latest ballot on a twin of `vote` is an approval that also covers `vote`.
fn is_covered(vote: &ProposalState, member: NodeId, state: &State) -> bool {
    let action = &vote.content.action;
    let is_twin = |other: &&ProposalState| {
        let earlier = vote.content.created_at.min(other.content.created_at);
        let later = vote.content.created_at.max(other.content.created_at);
        later <= earlier.saturating_add(Seconds::DAY) && !is_stale(state, &other.content)
    };
    let twins: Vec<_> = state.proposals.identical(action).filter(is_twin).collect();

    let has_passed = |twin: &&ProposalState| {
        twin.status == ProposalStatus::Passed || state.is_decided_early(twin)
    };
    if twins.iter().any(has_passed) {
        return false;
    }

    let starts_anew = |twin: &&ProposalState| {
        twin.content.parameters.contains_key(AFTER_RELEASE) && state.has_approved(twin, member)
    };
    if twins.iter().any(starts_anew) && has_grant_since(vote, state) {
        return false;
    }

    let ballots = twins
        .iter()
        .filter(|twin| twin.status != ProposalStatus::Withdrawn)
        .filter_map(|twin| Some(twin.electorate.get(&member)?.last_vote()?.ballot.content()));
    let Some(latest) = ballots.max_by_key(|ballot| ballot.cast_at) else {
        return false;
    };

    // The member has not agreed to revoke what was proposed after it signed.
    let reaches_further = grants_since(action, latest.cast_at, state).next().is_some();
    latest.decision == Decision::Approve && !reaches_further
}
