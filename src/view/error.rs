//! Why an operation on a ledger failed.

use super::dating::ClockError;
use crate::chain::line::{EncodeError, Head};
use crate::replay::ReplayError;
use crate::rules::Refusal;
use crate::storage::{AppendError, OpenError, io_code};

/// Why an operation on a ledger failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LedgerError {
    /// The rules refuse the command. Nothing was recorded.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The ledger can't be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The ledger's history is refused.
    #[error("the ledger's history is invalid")]
    Replay(#[from] ReplayError),
    /// The ledger did not acknowledge the events.
    #[error(transparent)]
    Append(#[from] AppendError),
    /// The events can't be written as lines.
    #[error("the events can't be written: {0}")]
    Encode(#[from] EncodeError),
    /// An event has no canonical form.
    #[error("the event can't be written: {0}")]
    Event(String),
    /// The ledger can't be read.
    #[error("the ledger can't be read: {0}")]
    Io(#[from] std::io::Error),
    /// The ledger has entries that can't be replayed, so nothing can be appended after them.
    #[error("the ledger has entries that can't be replayed, so nothing can be appended")]
    OutOfStep,
    /// The machine's clock is not trusted. Nothing was recorded.
    #[error(transparent)]
    Clock(#[from] ClockError),
    /// The ledger is still being opened.
    #[error("the ledger is still being opened")]
    Starting,
    /// The ledger may lack entries. [`Ledger::authorize`](crate::Ledger::authorize) gives the cause.
    #[error("this ledger is not known to be up to date")]
    Behind,
    /// The ledger was closed.
    #[error("the ledger is closed")]
    Closed,
    /// The writer panicked, so it is unknown whether the submission was recorded.
    #[error("the writer panicked; check whether the submission is in the ledger")]
    Abandoned,
    /// An entry that was seen before is not in the ledger.
    #[error("the ledger does not contain the pinned entry {0}")]
    OtherHistory(Head),
}

impl LedgerError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Refused(rejection) => rejection.code(),
            Self::Open(error) => error.code(),
            Self::Replay(error) => error.code(),
            Self::Append(error) => error.code(),
            Self::Encode(error) => error.code(),
            Self::Event(_) => "event.unwritable",
            Self::Io(error) => io_code(error),
            Self::OutOfStep => "ledger.out-of-step",
            Self::Clock(error) => error.code(),
            Self::Starting => "ledger.starting",
            Self::Behind => "ledger.behind",
            Self::Closed => "ledger.closed",
            Self::Abandoned => "ledger.abandoned",
            Self::OtherHistory(_) => "ledger.other-history",
        }
    }

    /// Returns whether another writer appended first. Nothing was recorded, so the command can be decided again on the
    /// new state.
    #[must_use]
    pub const fn is_overtaken(&self) -> bool {
        matches!(self, Self::Append(AppendError::HeadMoved { .. }))
    }
}
