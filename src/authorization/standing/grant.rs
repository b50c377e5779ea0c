//! The standing of one grant: whether it allows, and every reason why not.

use serde::Serialize;

use crate::authorization::LocalDenial;
use crate::rules::grants::CheckReason;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::time::Timestamp;

/// The three outcomes of a check, ordered so that a subject's outcome is the maximum over its grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Permission {
    /// The subject may not act.
    Denied,
    /// This installation can't tell. Treat that as a denial.
    Unavailable,
    /// The subject may act.
    Allowed,
}

/// What a check answers within one grant's scope, with every reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GrantStanding {
    /// The grant.
    pub id: GrantId,
    /// The outcome at this installation.
    pub permission: Permission,
    /// The group's decision alone: `Granted`, or the reason that a check gives.
    pub decision: CheckReason,
    /// Every cause in the ledger that denies the grant.
    pub group_denials: Vec<DenialCause>,
    /// This installation's own denials, starting with the one that a check gives.
    pub local_denials: Vec<DenialCause>,
    /// The error code, if the answer is unavailable.
    pub unavailable: Option<&'static str>,
    /// The decision that revoked or replaced it, or that revoked the agent who holds it.
    pub ended_by: Option<ProposalId>,
}

impl GrantStanding {
    /// The local fact that denies a grant which the group allows.
    #[must_use]
    pub fn local_denial(&self) -> Option<&DenialCause> {
        if self.decision != CheckReason::Granted {
            return None;
        }
        self.local_denials.first()
    }

    /// The reason that a check gives. A block appears as a freeze.
    #[must_use]
    pub fn reason(&self) -> CheckReason {
        self.local_denial()
            .map_or(self.decision, |cause| cause.reason)
    }

    /// Returns whether this grant itself has been revoked or replaced, or has expired.
    ///
    /// A delegation also ends with its parent, which only [`is_over`](Self::is_over) takes into account.
    #[must_use]
    pub const fn has_ended(&self) -> bool {
        matches!(self.decision, CheckReason::Revoked | CheckReason::Expired)
    }

    /// Returns whether it can never allow again, because it has ended or a grant that it was delegated from has.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.has_ended() || self.group_denials.iter().any(DenialCause::is_final)
    }

    /// The group's denials, and then this installation's.
    pub fn denials(&self) -> impl Iterator<Item = &DenialCause> {
        self.group_denials.iter().chain(&self.local_denials)
    }
}

/// One reason for which a grant allows nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct DenialCause {
    /// Its reason code.
    pub reason: CheckReason,
    /// The local fact that causes it; `None` for a decision in the ledger.
    #[cfg_attr(feature = "schemars", schemars(with = "Option<String>", extend("examples" = LocalDenial::ALL)))]
    pub local: Option<LocalDenial>,
    /// The grant's own subject, or an agent that delegated to it.
    pub subject: Subject,
    /// When it began, if that is known.
    pub since: Option<Timestamp>,
    /// When it ends by itself, if it does.
    pub until: Option<Timestamp>,
}

impl DenialCause {
    /// Returns whether it is a revocation or an expiry, which no later decision undoes.
    #[must_use]
    pub const fn is_final(&self) -> bool {
        matches!(self.reason, CheckReason::Revoked | CheckReason::Expired)
    }

    pub(in crate::authorization) fn new(reason: CheckReason, subject: &Subject) -> Self {
        Self {
            reason,
            local: None,
            subject: subject.clone(),
            since: None,
            until: None,
        }
    }
}

/// A time during which a grant allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Period {
    /// Its start.
    pub from: Timestamp,
    /// Its end (exclusive), if it has one.
    pub until: Option<Timestamp>,
}

impl Period {
    /// Returns whether it includes an instant.
    #[must_use]
    pub fn contains(self, at: Timestamp) -> bool {
        self.from <= at && self.until.is_none_or(|until| at < until)
    }
}
