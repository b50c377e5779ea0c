//! Revocations and freezes that a failover dropped from the history.
//!
//! The new host may continue from before a stop that this installation had already verified. Allowing the subject again
//! would undo the group's decision, so the stop is kept as a marker and goes on denying here.

use serde::Serialize;

use super::LocalDenial;
use super::delegations::overtakes;
use super::installation::digest_of;
use super::markers::{Marker, Note};
use crate::rules::State;
use crate::rules::action::{Action, FreezeTarget};
use crate::rules::grants::{CheckReason, Grant};
use crate::rules::revoked_agents::RevokedAgents;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::digest::Digest;
use crate::values::id::{GrantId, ProposalId};
use crate::values::time::Timestamp;

/// A revocation or freeze that this installation verified and the ledger lacks, because a failover dropped it or it
/// is not recorded yet. It denies here until the ledger decides it, it ends, or the operator dismisses it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct DroppedDecision {
    /// The proposal that had passed.
    pub proposal: ProposalId,
    /// The subject, or `*`.
    pub target: FreezeTarget,
    /// `Revoked` or `Frozen`.
    pub reason: CheckReason,
    /// When the freeze ends or the revoked grant expires.
    pub until: Option<Timestamp>,
    #[serde(skip)]
    pub(super) since: Option<Timestamp>,
    /// When it began to deny here. A pending stop arrives after the date of its deciding ballot.
    #[serde(skip)]
    pub(super) denies_from: Option<Timestamp>,
    #[serde(skip)]
    pub(super) marker: Marker,
}

impl DroppedDecision {
    /// The dropped stop that a marker describes; `None` if `state` has decided it again, or has nothing for it to deny.
    pub(super) fn in_force(marker: Marker, note: &Note, state: &State) -> Option<Self> {
        let (proposal, target, reason, until) = match marker {
            Marker::DroppedRevocation { by, grant } => {
                let has_revoked_holder = || RevokedAgents::of(state).ending(grant, state).is_some();
                let (subject, until) = match state.grants.get(grant) {
                    Some(grant)
                        if grant.ended.is_some()
                            || grant.parent.is_some() && has_revoked_holder() =>
                    {
                        return None;
                    }
                    Some(grant) => (&grant.terms.subject, grant.expires_at),
                    // The grant was dropped too, but its vote can pass a second time.
                    None => {
                        let vote = state
                            .proposals
                            .get(grant)
                            .filter(|vote| vote.ended.is_none())?;
                        (&vote.content.action.grants()?.1.subject, None)
                    }
                };
                (
                    by,
                    FreezeTarget::Subject(subject.clone()),
                    CheckReason::Revoked,
                    until,
                )
            }
            Marker::DroppedFreeze {
                by,
                target,
                from,
                until,
            } => {
                let target = target_with(target, note, state)?;
                if state
                    .proposals
                    .about_target(&target)
                    .any(|vote| decides_freeze(vote, &target, from))
                {
                    return None;
                }
                (by, target, CheckReason::Frozen, Some(until))
            }
            _ => return None,
        };

        let is_voted_down = state.proposals.get(proposal).is_some_and(is_voted_down);
        (!is_voted_down).then_some(Self {
            proposal,
            target,
            reason,
            until,
            since: note.at,
            denies_from: note.at,
            marker,
        })
    }

    /// The date of the decision or of its deciding ballot, if that is known.
    #[doc(hidden)]
    #[must_use]
    pub const fn since(&self) -> Option<Timestamp> {
        self.since
    }

    pub(super) const fn denial(&self) -> LocalDenial {
        match self.marker {
            Marker::Pending(_) => LocalDenial::Pending,
            _ => LocalDenial::Dropped,
        }
    }

    pub(super) fn covers(&self, id: GrantId, grant: &Grant, state: &State) -> bool {
        let is_target = self.target.covers(&grant.terms.subject);
        match self.marker {
            Marker::DroppedRevocation { grant, .. } => grant == id,
            Marker::Pending(stop) => is_target && stop.reaches(id, grant.kind, state),
            _ => is_target,
        }
    }
}

/// Returns whether a majority rejected the proposal. A vote that only failed because its ballots were dropped in the
/// failover does not overturn the stop.
fn is_voted_down(vote: &ProposalState) -> bool {
    let count = vote.ended.as_ref().and_then(|end| end.decision.as_ref());
    vote.status == ProposalStatus::Rejected
        && count.is_some_and(|count| count.reject > count.total / 2)
}

fn decides_freeze(vote: &ProposalState, frozen: &FreezeTarget, since: Timestamp) -> bool {
    let (Action::EmergencyFreeze { target, .. } | Action::LiftFreeze { target }) =
        &vote.content.action
    else {
        return false;
    };
    let is_later = vote.ended.as_ref().is_some_and(|end| end.at >= since);
    target == frozen && vote.status == ProposalStatus::Passed && is_later
}

pub(super) fn digest_of_target(target: &FreezeTarget) -> Digest {
    Digest::of(target.to_string().as_bytes())
}

/// The target with this digest: from the note or, if that was lost, from the subjects that the group has voted on.
pub(super) fn target_with(digest: Digest, note: &Note, state: &State) -> Option<FreezeTarget> {
    let mut named = note
        .target
        .iter()
        .cloned()
        .chain([FreezeTarget::Everything]);
    named
        .find(|target| digest_of_target(target) == digest)
        .or_else(|| {
            let mut proposed = state
                .proposals
                .iter()
                .filter_map(|vote| vote.content.action.grants());
            let (_, terms) = proposed.find(|(_, terms)| digest_of(&terms.subject) == digest)?;
            Some(FreezeTarget::Subject(terms.subject.clone()))
        })
}

/// Markers for the revocations and freezes that `old` has and `new` lacks.
pub(super) fn between(old: &State, new: &State) -> impl Iterator<Item = (Marker, Note)> {
    dropped_revocations(old, new)
        .chain(superseded_proposals(old, new))
        .chain(dropped_freezes(old, new))
}

fn dropped_revocations(old: &State, new: &State) -> impl Iterator<Item = (Marker, Note)> {
    let (agents_before, agents_after) = (RevokedAgents::of(old), RevokedAgents::of(new));
    old.grants.iter().filter_map(move |(id, grant)| {
        let holder_revoked = || {
            agents_before
                .ending(id, old)
                .filter(|_| agents_after.ending(id, new).is_none())
        };
        let (by, at) = grant.ended.or_else(holder_revoked)?;
        // A renewal also ends a grant, but nobody voted to stop the subject.
        old.proposals.get(by)?.content.action.revokes()?;

        let is_dropped = new.grants.get(id).is_none_or(|kept| kept.ended.is_none());
        let target = FreezeTarget::Subject(grant.terms.subject.clone());
        is_dropped.then(|| {
            (
                Marker::DroppedRevocation { by, grant: id },
                note(target, at),
            )
        })
    })
}

/// A revocation also supersedes the grant proposals that were open, which the new history could still pass.
fn superseded_proposals(old: &State, new: &State) -> impl Iterator<Item = (Marker, Note)> {
    let is_passed = |vote: &&ProposalState| vote.status == ProposalStatus::Passed;
    let lost = old.proposals.iter().filter(is_passed);
    let lost = lost.filter(move |vote| new.proposals.get(vote.id).filter(is_passed).is_none());

    lost.flat_map(move |revocation| {
        new.proposals.iter().filter_map(move |vote| {
            let (at, (_, terms)) = (revocation.ended.as_ref()?.at, vote.content.action.grants()?);
            let is_covered = vote.content.created_at <= at
                && overtakes(&revocation.content.action, &vote.content.action);
            let may_allow = vote.ended.is_none() || new.grants.stands(vote.id);
            let marker = Marker::DroppedRevocation {
                by: revocation.id,
                grant: vote.id,
            };
            (is_covered && may_allow).then(|| {
                (
                    marker,
                    note(FreezeTarget::Subject(terms.subject.clone()), at),
                )
            })
        })
    })
}

fn dropped_freezes(old: &State, new: &State) -> impl Iterator<Item = (Marker, Note)> {
    // The old host's clock may have been fast, so keep every freeze that is in force at the last entry of either
    // history.
    let freezes = old
        .grants
        .freezes(old.now)
        .chain(old.grants.freezes(new.now));

    freezes.filter_map(move |(target, freeze)| {
        let kept = new.proposals.get(freeze.by);
        let marker = Marker::DroppedFreeze {
            by: freeze.by,
            target: digest_of_target(target),
            from: freeze.from,
            until: freeze.until,
        };
        let is_dropped = kept.is_none_or(|vote| vote.status != ProposalStatus::Passed);
        is_dropped.then(|| (marker, note(target.clone(), freeze.from)))
    })
}

fn note(target: FreezeTarget, at: Timestamp) -> Note {
    Note {
        target: Some(target),
        at: Some(at),
        ..Note::default()
    }
}
