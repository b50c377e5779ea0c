//! Stops that enough members have signed, and that the ledger does not show.

use std::fmt;
use std::str::FromStr;

use super::DroppedDecision;
use super::dropped::{digest_of_target, target_with};
use super::markers::{Marker, Note};
use crate::rules::State;
use crate::rules::action::{Action, FreezeTarget};
use crate::rules::grants::CheckReason;
use crate::rules::kind::GrantKind;
use crate::rules::state::ProposalStatus;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, ProposalId};
use crate::values::time::Timestamp;

/// What a pending stop denies. Replication verifies and counts its ballots.
#[doc(hidden)]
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
                Scope::Freeze,
                from.saturating_add(*duration_seconds),
            ),
            (_, Some((kind, terms))) => (
                FreezeTarget::Subject(terms.subject.clone()),
                terms.grant_id.map_or(Scope::Kind(kind), Scope::Grant),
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
    pub(super) scope: Scope,
    /// The date of the deciding ballot.
    pub(super) from: Timestamp,
    pub(super) until: Timestamp,
}

/// Which of the target's grants a stop is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    Freeze,
    Kind(GrantKind),
    Grant(GrantId),
}

impl PendingMarker {
    /// `None` once the ledger has recorded the stop, has lifted it, or holds nothing for it to deny.
    pub(super) fn in_force(self, note: &Note, state: &State) -> Option<DroppedDecision> {
        let own = state.proposals.get(self.by);
        if own.is_some_and(|vote| vote.status == ProposalStatus::Passed) {
            return None;
        }
        let target = target_with(self.target, note, state)?;
        let (reason, applies) = match self.scope {
            Scope::Freeze => (CheckReason::Frozen, !self.is_lifted(&target, state)),
            _ => (CheckReason::Revoked, self.revokes_any(&target, state)),
        };
        applies.then(|| DroppedDecision {
            proposal: self.by,
            target,
            reason,
            until: Some(self.until).filter(|until| *until != Timestamp::MAX),
            since: Some(self.from),
            marker: Marker::Pending(self),
        })
    }

    fn is_lifted(self, frozen: &FreezeTarget, state: &State) -> bool {
        state.proposals.iter().any(|vote| {
            matches!(&vote.content.action, Action::LiftFreeze { target } if target == frozen)
                && vote.status == ProposalStatus::Passed
                && vote.ended.as_ref().is_some_and(|end| end.at >= self.from)
        })
    }

    /// A grant whose vote is still open counts too, because it may pass at any moment.
    fn revokes_any(self, target: &FreezeTarget, state: &State) -> bool {
        state.proposals.iter().any(|vote| {
            vote.content.action.grants().is_some_and(|(kind, terms)| {
                target.covers(&terms.subject)
                    && (vote.ended.is_none() || state.grants.stands(vote.id))
                    && self.reaches(vote.id, kind, true, state)
            })
        })
    }

    /// Returns whether it denies this grant of its target. `is_shared` is for a question without a kind.
    pub(super) fn reaches(
        self,
        id: GrantId,
        kind: GrantKind,
        is_shared: bool,
        state: &State,
    ) -> bool {
        match self.scope {
            Scope::Freeze => true,
            Scope::Grant(revoked) => revoked == id,
            Scope::Kind(revoked) => {
                let is_delegate =
                    is_shared && (revoked, kind) == (GrantKind::Agent, GrantKind::Delegation);
                // An old revocation must not end a grant that the group gave knowing of it.
                let is_older = state
                    .proposals
                    .get(id)
                    .is_some_and(|vote| vote.content.created_at <= self.from);
                (revoked == kind || is_delegate) && is_older
            }
        }
    }
}

impl fmt::Display for PendingMarker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.", self.by, self.target)?;
        match self.scope {
            Scope::Freeze => f.write_str("freeze"),
            Scope::Kind(kind) => write!(f, "{kind}"),
            Scope::Grant(grant) => write!(f, "{grant}"),
        }?;
        write!(f, ".{}.{}", self.from.as_micros(), self.until.as_micros())
    }
}

impl FromStr for Scope {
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
