//! Why a node could not do what it was asked to.

use std::io;
use std::sync::Arc;

use crate::error::{CopyError, KeptCause};
use crate::local_error::LocalError;
use crate::protocol::queue::GuardRefusal;
use crate::protocol::role::Reason;
use crate::transport::connection::HostError;
use althing::authorization::{HeadError, Unavailable};
use althing::internal::guards::Hazard;
use althing::ledger::past::NoSuchPoint;
use althing::ledger::signing::SignError;
use althing::records::{RecordsError, VerifyLogError};
use althing::rules::names::NameError;
use althing::{LedgerError, StatementFailure, Timestamp};

/// Why a [`Node`](crate::Node) could not do what it was asked to.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// This installation doesn't do that in its role, or not now.
    #[error(transparent)]
    Declined(#[from] Declined),
    /// The rules refuse a statement, or the ledger failed.
    #[error(transparent)]
    Ledger(#[from] Arc<LedgerError>),
    /// Replication failed, or the host refuses a statement. See also [`is_kept`](Self::is_kept).
    #[error(transparent)]
    Copy(#[from] CopyError),
    /// The ledger contradicts a pinned head, or the pinned head can't be read.
    #[error(transparent)]
    Pinned(#[from] HeadError),
    /// This installation can't tell whether a subject may act.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// A name is ambiguous.
    #[error(transparent)]
    Name(#[from] NameError),
    /// The history has no such point.
    #[error(transparent)]
    NoSuchPoint(#[from] NoSuchPoint),
    /// A proposal could not be built.
    #[error(transparent)]
    Statement(#[from] StatementFailure),
    /// The records can't be read, or were changed.
    #[error(transparent)]
    Records(#[from] VerifyLogError),
}

/// A request that an installation turns down.
#[derive(Debug, thiserror::Error)]
#[error("{detail}")]
pub struct Declined {
    reason: Reason,
    detail: String,
    server_time: Option<Timestamp>,
}

impl Reason {
    pub(crate) fn because(self, detail: impl ToString) -> NodeError {
        NodeError::Declined(Declined {
            reason: self,
            detail: detail.to_string(),
            server_time: None,
        })
    }
}

impl NodeError {
    /// Refuses a login that is dated `at`, which is too far from `now`.
    pub(super) fn misdated_login(at: Timestamp, now: Timestamp) -> Self {
        Self::Declined(Declined {
            reason: Reason::RequestClock,
            detail: format!("the login is dated {at}, but here it is {now}: one clock is wrong"),
            server_time: Some(now),
        })
    }

    /// This node's time, if it refused a login for its date.
    #[doc(hidden)]
    #[must_use]
    pub const fn server_time(&self) -> Option<Timestamp> {
        match self {
            Self::Declined(declined) => declined.server_time,
            _ => None,
        }
    }

    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Declined(declined) => declined.reason.code(),
            Self::Ledger(error) => error.code(),
            Self::Copy(error) => error.code(),
            Self::Pinned(error) => error.code(),
            Self::Unavailable(error) => error.code(),
            Self::Name(error) => error.code(),
            Self::NoSuchPoint(error) => error.code(),
            Self::Statement(error) => error.code(),
            Self::Records(error) => error.code(),
        }
    }

    /// What the operator can do about it, if the message doesn't say.
    #[must_use]
    pub fn hint(&self) -> Option<&str> {
        match self {
            Self::Declined(declined) => declined.reason.hint(),
            Self::Unavailable(error) => Some(error.hint()),
            Self::Copy(error) => error.hint(),
            _ => None,
        }
    }

    /// Returns whether the statements are stored, and will be recorded without being submitted again.
    #[must_use]
    pub const fn is_kept(&self) -> bool {
        matches!(self, Self::Copy(CopyError::Kept(_)))
    }

    /// Why the request was declined, if it was.
    #[doc(hidden)]
    #[must_use]
    pub const fn reason(&self) -> Option<Reason> {
        match self {
            Self::Declined(declined) => Some(declined.reason),
            _ => None,
        }
    }

    /// Wraps this error as the reason why the statements were kept instead of recorded.
    pub(super) fn kept(&self) -> Self {
        CopyError::Kept(KeptCause::new(self.code(), self, self.hint())).into()
    }
}

impl From<GuardRefusal> for NodeError {
    fn from(objection: GuardRefusal) -> Self {
        let GuardRefusal {
            code,
            message,
            hint,
        } = objection;
        Reason::Guarded { code, hint }.because(message)
    }
}

impl From<Hazard> for NodeError {
    fn from(hazard: Hazard) -> Self {
        GuardRefusal::from(hazard).into()
    }
}

impl From<io::Error> for NodeError {
    fn from(error: io::Error) -> Self {
        Self::Copy(error.into())
    }
}

impl From<LedgerError> for NodeError {
    fn from(error: LedgerError) -> Self {
        Self::Ledger(error.into())
    }
}

impl From<RecordsError> for NodeError {
    fn from(error: RecordsError) -> Self {
        Self::Records(error.into())
    }
}

impl From<LocalError> for NodeError {
    fn from(error: LocalError) -> Self {
        Self::Copy(error.into())
    }
}

impl From<HostError> for NodeError {
    fn from(error: HostError) -> Self {
        Self::Copy(error.into())
    }
}

impl From<SignError> for NodeError {
    fn from(error: SignError) -> Self {
        Self::Copy(error.into())
    }
}
