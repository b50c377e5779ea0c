//! Stops that enough members have signed, and that the ledger does not show.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use super::dropped::{digest_of_target, target_with};
use super::installation::digest_of;
use super::markers::{Marker, Note};
use super::{DroppedDecision, elapsed};
use crate::rules::State;
use crate::rules::action::{Action, FreezeTarget, GrantTerms};
use crate::rules::grants::CheckReason;
use crate::rules::kind::GrantKind;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::digest::Digest;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::time::Timestamp;

/// What a pending stop denies. Replication verifies and counts its ballots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingDenial {
    marker: PendingMarker,
    target: FreezeTarget,
}

impl PendingDenial {
    /// The denial by `action`, whose deciding ballot is dated `from`; `None` if the action stops nothing.
    #[must_use]
    pub fn new(by: ProposalId, action: &Action, from: Timestamp) -> Option<Self> {
        let (target, scope, until) = match (action, action.revokes()) {
            (
                Action::EmergencyFreeze {
                    target,
                    duration_seconds,
                },
                _,
            ) => (
                target.clone(),
                StopScope::Freeze,
                from.saturating_add(*duration_seconds),
            ),
            (_, Some((kind, terms))) => (
                FreezeTarget::Subject(terms.subject.clone()),
                terms
                    .grant_id
                    .map_or(StopScope::Kind(kind), StopScope::Grant),
                Timestamp::MAX,
            ),
            _ => return None,
        };

        let marker = PendingMarker {
            by,
            target: digest_of_target(&target),
            scope,
            from,
            until,
        };
        Some(Self { marker, target })
    }

    /// The same denial, ending at `end` at the latest.
    #[must_use]
    pub fn ending_by(mut self, end: Timestamp) -> Self {
        self.marker.until = self.marker.until.min(end);
        self
    }

    /// The proposal of the stop.
    #[cfg(feature = "testing")]
    #[must_use]
    pub const fn proposal(&self) -> ProposalId {
        self.marker.by
    }

    /// When the denial ends; [`Timestamp::MAX`] if it has no end of its own.
    #[must_use]
    pub const fn until(&self) -> Timestamp {
        self.marker.until
    }

    /// Returns whether it denies this grant at `now`, as the authorizer would find from its marker.
    #[cfg(feature = "testing")]
    #[must_use]
    pub fn denies(&self, id: GrantId, state: &State, now: Timestamp) -> bool {
        let in_force = self.marker.in_force(&self.marker().1, state);
        match (in_force, state.grants.get(id)) {
            (Some(stop), Some(grant)) => now < self.until() && stop.covers(id, grant, state),
            _ => false,
        }
    }

    /// Returns whether it still has something to deny at `now`.
    #[must_use]
    pub fn applies(&self, state: &State, now: Timestamp) -> bool {
        now < self.marker.until && self.marker.in_force(&self.marker().1, state).is_some()
    }

    pub(super) fn marker(&self) -> (Marker, Note) {
        let note = Note {
            target: Some(self.target.clone()),
            ..Note::default()
        };
        (Marker::Pending(self.marker), note)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PendingMarker {
    pub(super) by: ProposalId,
    pub(super) target: Digest,
    pub(super) scope: StopScope,
    /// The date of the deciding ballot.
    pub(super) from: Timestamp,
    pub(super) until: Timestamp,
}

/// Which of the target's grants a stop is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StopScope {
    Freeze,
    Kind(GrantKind),
    Grant(GrantId),
}

impl PendingMarker {
    /// The stop that this marker enforces; `None` once the ledger has recorded or lifted it, or has nothing for it to
    /// deny.
    pub(super) fn in_force(self, note: &Note, state: &State) -> Option<DroppedDecision> {
        if self.has_taken_effect(state) {
            return None;
        }
        let target = target_with(self.target, note, state)?;
        let applies = match self.scope {
            StopScope::Freeze => !self.is_lifted(&target, state),
            _ => self.revokes_any(&target, state),
        };
        applies.then(|| DroppedDecision {
            proposal: self.by,
            target,
            reason: self.reason(),
            until: Some(self.until).filter(|until| *until != Timestamp::MAX),
            since: Some(self.from),
            denies_from: Some(self.start_here(note)),
            marker: Marker::Pending(self),
        })
    }

    /// When the stop began to deny here, which is its arrival unless the ballot is dated ahead.
    fn start_here(self, note: &Note) -> Timestamp {
        note.at.map_or(self.from, |arrival| arrival.max(self.from))
    }

    /// The stop with the period in which it has denied here. Most stops are recorded at once, and are not worth a file.
    pub(super) fn ended_at(self, end: Timestamp, note: &Note) -> Option<Self> {
        let from = self.start_here(note);
        let until = self.until.min(end);
        (elapsed(from, until).get() > 0).then_some(Self {
            from,
            until,
            ..self
        })
    }

    /// When the ledger took over from this marker, if it has.
    pub(super) fn recorded_at(self, state: &State) -> Option<Timestamp> {
        if !self.has_taken_effect(state) {
            return None;
        }
        Some(state.proposals.get(self.by)?.ended.as_ref()?.at)
    }

    pub(super) fn is_about(self, subject: &Subject) -> bool {
        [
            digest_of(subject),
            digest_of_target(&FreezeTarget::Everything),
        ]
        .contains(&self.target)
    }

    pub(super) const fn reason(self) -> CheckReason {
        match self.scope {
            StopScope::Freeze => CheckReason::Frozen,
            _ => CheckReason::Revoked,
        }
    }

    /// Returns whether the stop is in the ledger and has worked. A revocation of a single grant passes without effect
    /// if a renewal has replaced that grant first.
    fn has_taken_effect(self, state: &State) -> bool {
        let vote = state.proposals.get(self.by);
        if vote.is_none_or(|vote| vote.status != ProposalStatus::Passed) {
            return false;
        }
        let StopScope::Grant(revoked) = self.scope else {
            return true;
        };
        let ended = state.grants.get(revoked).and_then(|grant| grant.ended);
        ended.is_none() || state.grants.revoked_by(revoked).is_some()
    }

    fn is_lifted(self, frozen: &FreezeTarget, state: &State) -> bool {
        state.proposals.about_target(frozen).any(|vote| {
            matches!(&vote.content.action, Action::LiftFreeze { target } if target == frozen)
                && vote.status == ProposalStatus::Passed
                && vote.ended.as_ref().is_some_and(|end| end.at >= self.from)
        })
    }

    /// Returns whether the stop covers any grant of `target`. A grant whose vote is still open counts too, because it
    /// may pass at any moment.
    fn revokes_any(self, target: &FreezeTarget, state: &State) -> bool {
        let is_revoked = |vote: &ProposalState| {
            vote.content.action.grants().is_some_and(|(kind, _)| {
                (vote.ended.is_none() || state.grants.stands(vote.id))
                    && self.reaches(vote.id, kind, state)
            })
        };
        match target {
            FreezeTarget::Everything => state.proposals.iter().any(is_revoked),
            FreezeTarget::Subject(_) => state.proposals.about_target(target).any(is_revoked),
        }
    }

    /// Returns whether the stop denies this grant of its target.
    pub(super) fn reaches(self, id: GrantId, kind: GrantKind, state: &State) -> bool {
        match self.scope {
            StopScope::Freeze => true,
            StopScope::Grant(revoked) => {
                revoked == id || self.reaches_successor(id, revoked, state)
            }
            StopScope::Kind(revoked) => {
                let is_delegate = (revoked, kind) == (GrantKind::Agent, GrantKind::Delegation);
                (revoked == kind || is_delegate) && self.earlier_grant(id, state).is_some()
            }
        }
    }

    /// Returns whether `id` replaces `revoked`, directly or through other renewals, and was proposed before this stop
    /// was complete.
    fn reaches_successor(self, id: GrantId, revoked: GrantId, state: &State) -> bool {
        let mut seen = BTreeSet::new();
        let mut unvisited = vec![id];
        while let Some(id) = unvisited.pop() {
            if id == revoked {
                return true;
            }
            if seen.insert(id)
                && let Some(terms) = self.earlier_grant(id, state)
            {
                unvisited.extend(&terms.replaces);
            }
        }
        false
    }

    /// The terms of the grant, if it was proposed before this stop was complete. An old revocation must not end a grant
    /// that the group approved afterwards.
    fn earlier_grant(self, id: GrantId, state: &State) -> Option<&GrantTerms> {
        let proposal = &state.proposals.get(id)?.content;
        if proposal.created_at > self.from {
            return None;
        }
        Some(proposal.action.grants()?.1)
    }
}

impl fmt::Display for PendingMarker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.", self.by, self.target)?;
        match self.scope {
            StopScope::Freeze => f.write_str("freeze"),
            StopScope::Kind(kind) => write!(f, "{kind}"),
            StopScope::Grant(grant) => write!(f, "{grant}"),
        }?;
        write!(f, ".{}.{}", self.from.as_micros(), self.until.as_micros())
    }
}

impl FromStr for StopScope {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let freeze = (text == "freeze").then_some(Self::Freeze);
        let kind = || text.parse().ok().map(Self::Kind);
        freeze
            .or_else(kind)
            .or_else(|| text.parse().ok().map(Self::Grant))
            .ok_or(())
    }
}
