//! What `stop` signs: which stops are left to decide, and which open votes it joins so that approvals are not split.

use std::cmp::Reverse;

use super::dormant::is_moot_stop;
use super::prospect::check_approval;
use super::stale::{
    AFTER_RELEASE, grants_since, has_grant_since, is_dated_ahead, is_stale, stop_target,
};
use crate::rules::State;
use crate::rules::action::{Action, FreezeTarget, RevocationTerms};
use crate::rules::kind::{Decision, GrantKind};
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::digest::Digest;
use crate::values::id::{NodeId, Subject};
use crate::values::time::{Seconds, Timestamp};

/// The actions that the group still has to decide for `subject` to be frozen or revoked. `kind` is the kind of grant
/// that the subject's name suggests.
#[must_use]
pub fn stops_to_sign(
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
#[must_use]
pub fn freeze_to_sign(wanted: FreezeTarget, state: &State, now: Timestamp) -> Option<Action> {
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

/// The open vote for `voter` to approve instead of proposing `action`, other than those in `except`.
#[must_use]
pub fn stop_to_join<'a>(
    state: &'a State,
    action: &Action,
    voter: NodeId,
    except: &[Digest],
    now: Timestamp,
) -> Option<&'a ProposalState> {
    let joinable = state.proposals.open().filter(|vote| {
        !except.contains(&vote.hash)
            && vote.electorate.contains_key(&voter)
            && can_join(state, vote, action, now)
    });
    joinable.max_by_key(|vote| rank(state, vote))
}

/// Returns whether approving `vote` serves in place of proposing `action`. The vote must achieve at least as much, or
/// any member could capture the approvals with a weaker stop.
pub(super) fn can_join(
    state: &State,
    vote: &ProposalState,
    action: &Action,
    now: Timestamp,
) -> bool {
    does_as_much(&vote.content.action, action)
        && !is_dated_ahead(vote, state, now)
        && !is_stale(state, &vote.content)
        && !has_grant_since(vote, state)
}

/// Every member prefers the vote of the highest rank, so that the approvals gather there: the one with the most
/// approvals, and then the oldest.
pub(super) fn rank(state: &State, vote: &ProposalState) -> impl Ord + use<> {
    // A newcomer can't vote on an earlier proposal, whose electors may be too few by now.
    let mut members = state.members.iter();
    let is_open_to_all = members.all(|(id, _)| vote.electorate.contains_key(&id));
    let age = Reverse((vote.content.created_at, vote.hash));
    (is_open_to_all, state.tally(vote).approve, age)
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

/// The votes that `member` still has to approve because it has approved a *twin*: an identical stop that was proposed
/// within a day. Of each set of twins, only one needs the approval: one that it would decide, or else the one of the
/// highest `rank`. None does once one has enough. The votes in `except` can't be recorded, so they are passed
/// over.
///
/// Revocations come first, because a freeze needs no approval once they are decided.
#[must_use]
pub fn unsigned_twins<'a>(
    state: &'a State,
    member: NodeId,
    except: &[Digest],
    now: Timestamp,
) -> Vec<&'a ProposalState> {
    let takes_approval = |vote: &&ProposalState| {
        vote.content.action.is_stop()
            && now < vote.deadline
            && !except.contains(&vote.hash)
            && !is_dated_ahead(vote, state, now)
            && !is_moot_stop(state, vote)
            && check_approval(state, vote).is_ok()
    };
    let mut votes = Vec::from_iter(state.proposals.open().filter(takes_approval));
    votes.sort_by_cached_key(|vote| {
        let further = (!state.has_approved(vote, member)).then_some(member);
        let decides = state.would_pass_with(vote, further.as_slice());
        Reverse((decides, rank(state, vote)))
    });

    let mut served = Vec::new();
    let mut unsigned = Vec::new();
    for vote in votes.iter().copied() {
        // Not every member may approve a revocation from before the latest grant, so those form a set of their own.
        let set = (&vote.content.action, has_grant_since(vote, state));
        if served.contains(&set) {
            continue;
        }
        let elector = vote.electorate.get(&member);
        let may_vote = elector.is_some_and(|elector| elector.vote.is_none());
        if state.has_approved(vote, member) {
            served.push(set);
        } else if may_vote && is_covered(vote, member, except, state) {
            served.push(set);
            unsigned.push(vote);
        }
    }

    unsigned.retain(|vote| !is_needless_freeze(&vote.content.action, &votes, state));
    unsigned.sort_by_key(|vote| vote.content.action.revokes().is_none());
    unsigned
}

/// Returns whether `stop` freezes a subject all of whose grants end by revocations among `votes` that have enough
/// approvals.
fn is_needless_freeze(stop: &Action, votes: &[&ProposalState], state: &State) -> bool {
    let Some(FreezeTarget::Subject(subject)) = stop_target(stop) else {
        return false;
    };
    if stop.revokes().is_some() {
        return false;
    }
    let is_decided = |action: &Action| {
        let mut twins = votes.iter().filter(|vote| vote.content.action == *action);
        twins.any(|vote| state.is_decided_early(vote))
    };
    let left = revocations(GrantKind::Model, &subject, state);
    !left.is_empty() && left.iter().all(is_decided)
}

/// Returns whether the member's latest ballot on a twin of `vote` is an approval that also covers `vote`.
fn is_covered(vote: &ProposalState, member: NodeId, except: &[Digest], state: &State) -> bool {
    let action = &vote.content.action;
    let is_twin = |other: &&ProposalState| {
        let earlier = vote.content.created_at.min(other.content.created_at);
        let later = vote.content.created_at.max(other.content.created_at);
        later <= earlier.saturating_add(Seconds::DAY) && !is_stale(state, &other.content)
    };
    let twins: Vec<_> = state.proposals.identical(action).filter(is_twin).collect();

    let has_passed = |twin: &&ProposalState| {
        twin.status == ProposalStatus::Passed
            || !except.contains(&twin.hash) && state.is_decided_early(twin)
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
