//! Why a history is refused, and where.

use crate::chain::lines::ReadLineError;
use crate::chain::verify::VerifyError;
use crate::rules::Refusal;
use crate::rules::event::EventError;
use crate::values::time::Timestamp;

/// A history that can't be replayed: what is wrong, at which entry and byte (REPLAY-2).
#[derive(Debug, thiserror::Error)]
#[error("entry {seq} at byte {offset}: {problem}")]
pub struct ReplayError {
    /// The number of the entry, or the number that it should have.
    pub seq: u64,
    /// The start of its line, from the ledger's first byte.
    pub offset: u64,
    /// The problem with it.
    #[source]
    pub problem: Box<ReplayProblem>,
}

impl ReplayError {
    pub(crate) fn new(seq: u64, offset: u64, problem: ReplayProblem) -> Self {
        Self {
            seq,
            offset,
            problem: Box::new(problem),
        }
    }

    /// The stable code of the problem.
    #[must_use]
    pub fn code(&self) -> &'static str {
        self.problem.code()
    }
}

/// The problem with an entry.
#[derive(Debug, thiserror::Error)]
pub enum ReplayProblem {
    /// The ledger can't be read.
    #[error("the ledger can't be read: {0}")]
    Read(#[from] ReadLineError),
    /// The bytes are not the next line of the chain.
    #[error(transparent)]
    Chain(VerifyError),
    /// The line holds no event that this version knows.
    #[error(transparent)]
    Event(EventError),
    /// The event is not what the rules give.
    #[error(transparent)]
    Illegal(IllegalEvent),
    /// The ledger ends before the end of a batch.
    #[error("the ledger ends in the middle of a batch")]
    Incomplete,
}

/// The way an event differs from what the rules give.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IllegalEvent {
    /// The rules refuse the cause.
    #[error("this entry breaks the rules: {0}")]
    Refused(#[from] Refusal),
    /// The first entry is no founding, or a later one is.
    #[error("expected a founding as the first entry, and nowhere else")]
    Founding,
    /// Nobody can have caused the event, and nothing calls for it.
    #[error("{operation} does not follow from the earlier entries")]
    NoCause {
        /// The operation found.
        operation: &'static str,
    },
    /// A statement that is recorded already.
    #[error("this entry duplicates an earlier statement")]
    AlreadyRecorded,
    /// Another event, or another content, than state and time call for.
    #[error("the rules require {expected} at {at}, but this {found} entry differs")]
    Due {
        /// The operation that is due.
        expected: &'static str,
        /// When it was due.
        at: Timestamp,
        /// The operation found.
        found: &'static str,
    },
}

impl ReplayProblem {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Read(error) => error.code(),
            Self::Chain(error) => error.code(),
            Self::Event(error) => error.code(),
            Self::Illegal(illegal) => illegal.code(),
            Self::Incomplete => "replay.incomplete-batch",
        }
    }

    /// Returns whether a signature does not verify.
    #[must_use]
    pub const fn is_signature(&self) -> bool {
        matches!(
            self,
            Self::Illegal(IllegalEvent::Refused(Refusal::Signature { .. }))
        )
    }

    /// Returns whether it is only that this version does not know the operation: a newer one wrote it, and the
    /// chain is as sound as before (REPLAY-3).
    #[must_use]
    pub const fn is_of_a_newer_version(&self) -> bool {
        matches!(self, Self::Event(EventError::UnknownOperation { .. }))
    }

    /// Returns whether the bytes are intact, and it is the event that is wrong.
    #[must_use]
    pub const fn is_illegal(&self) -> bool {
        matches!(self, Self::Event(_) | Self::Illegal(_))
    }
}

impl IllegalEvent {
    /// The stable code; for a refusal the refusal's own.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Refused(rejection) => rejection.code(),
            Self::Founding => "replay.founding",
            Self::NoCause { .. } => "replay.no-cause",
            Self::AlreadyRecorded => "replay.already-recorded",
            Self::Due { .. } => "replay.due",
        }
    }
}
