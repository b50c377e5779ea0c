//! Errors that replay reports, with their position in the ledger.

use crate::chain::lines::ReadLineError;
use crate::chain::verify::VerifyError;
use crate::rules::Refusal;
use crate::rules::event::EventError;
use crate::values::time::Timestamp;

/// The reason why a history can't be replayed, with the entry and byte offset (REPLAY-2).
#[derive(Debug, thiserror::Error)]
#[error("entry {seq} at byte {offset}: {problem}")]
pub struct ReplayError {
    /// The entry's sequence number, or the one that was expected.
    pub seq: u64,
    /// The byte offset of its line from the start of the ledger.
    pub offset: u64,
    /// What is wrong with it.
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

/// What is wrong with an entry.
#[derive(Debug, thiserror::Error)]
pub enum ReplayProblem {
    /// The ledger can't be read.
    #[error("the ledger can't be read: {0}")]
    Read(#[from] ReadLineError),
    /// The bytes are not the next line of the chain.
    #[error(transparent)]
    Chain(VerifyError),
    /// The line holds no event that this version can parse.
    #[error(transparent)]
    Event(EventError),
    /// The event differs from the one that the rules produce.
    #[error(transparent)]
    Illegal(IllegalEvent),
    /// The ledger ends before the end of a batch.
    #[error("the ledger ends in the middle of a batch")]
    Incomplete,
}

/// How an event differs from the one that the rules produce.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IllegalEvent {
    /// The rules refuse the command that caused it.
    #[error("this entry breaks the rules: {0}")]
    Refused(#[from] Refusal),
    /// The first entry is not a founding, or a later one is.
    #[error("expected a founding as the first entry, and nowhere else")]
    Founding,
    /// No command can cause the event, and it was not due.
    #[error("{operation} does not follow from the earlier entries")]
    NoCause {
        /// The operation found.
        operation: &'static str,
    },
    /// The statement was already recorded.
    #[error("this entry duplicates an earlier statement")]
    AlreadyRecorded,
    /// A different event was due, or the same event with different content.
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

    /// Returns whether the problem is an invalid signature.
    #[must_use]
    pub const fn is_signature(&self) -> bool {
        matches!(
            self,
            Self::Illegal(IllegalEvent::Refused(Refusal::Signature { .. }))
        )
    }

    /// Returns whether the only problem is an operation that this version does not know. A newer version wrote it, and
    /// the chain itself is intact (REPLAY-3).
    #[must_use]
    pub const fn is_of_a_newer_version(&self) -> bool {
        matches!(self, Self::Event(EventError::UnknownOperation { .. }))
    }

    /// Returns whether the bytes are intact but the event breaks the rules.
    #[must_use]
    pub const fn is_illegal(&self) -> bool {
        matches!(self, Self::Event(_) | Self::Illegal(_))
    }
}

impl IllegalEvent {
    /// The stable code. For a refusal, this is the refusal's code.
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
