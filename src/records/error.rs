//! Failures of writing, finding and verifying records.

use std::path::PathBuf;
use std::sync::Arc;

use crate::chain::line::EncodeError;
use crate::chain::lines::ReadLineError;
use crate::chain::verify::VerifyError;
use crate::keys::secret::SecretError;
use crate::ledger::LedgerError;
use crate::storage::{AppendError, OpenError};
use crate::values::codes;

/// Why records can't be written, found or verified.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecordsError {
    /// There are no records yet.
    #[error("{} holds no records yet", .0.display())]
    None(PathBuf),
    /// The person keys are missing or truncated. Going on without them would give everyone a second pseudonym.
    #[error("the person keys in {} are missing or truncated; without them, everyone would get a second pseudonym", .0.display())]
    NoPersons(PathBuf),
    /// The ledger can't be read, so calls can't be judged.
    #[error(transparent)]
    Ledger(Arc<LedgerError>),
    /// The lines of one submission don't fit into one write.
    #[error(
        "expected at most 56 MiB of records at a time, found more in the first {0} lines: submit fewer lines"
    )]
    TooMany(u64),
    /// The writer was closed, or its thread is not running.
    #[error("the record writer has stopped")]
    Closed,
    /// The chain can't be opened.
    #[error("{}", match .0 {
        OpenError::Refused { path, refusal } => format!("the records in {} are {refusal}", path.display()),
        other => other.to_string(),
    })]
    Open(#[from] OpenError),
    /// The write failed, so the records were not acknowledged.
    #[error(transparent)]
    Append(#[from] AppendError),
    /// A record can't be written as a line.
    #[error("a record can't be written: {0}")]
    Encode(#[from] EncodeError),
    /// A line is intact, but is not a valid record.
    #[error("line {seq} is not a valid record")]
    Malformed {
        /// The line's number.
        seq: u64,
    },
    /// The key of a person can't be used.
    #[error(transparent)]
    Person(#[from] SecretError),
    /// The records can't be read.
    #[error(transparent)]
    Read(#[from] ReadLineError),
    /// A line was changed, removed or inserted.
    #[error("record {}: {}", .0.seq(), .0)]
    Chain(VerifyError),
    /// Records are missing.
    #[error("record {seq} is missing or was replaced, and no deletion record accounts for it")]
    Missing {
        /// The number of a missing record.
        seq: u64,
    },
}

impl From<VerifyError> for RecordsError {
    fn from(error: VerifyError) -> Self {
        Self::Chain(error)
    }
}

impl RecordsError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::None(_) => "records.none",
            Self::NoPersons(_) => codes::RECORDS_NO_PERSONS,
            Self::Ledger(error) => error.code(),
            Self::TooMany(_) => "records.too-many",
            Self::Closed => "records.closed",
            Self::Open(error) => error.code(),
            Self::Append(error) => error.code(),
            Self::Encode(error) => error.code(),
            Self::Malformed { .. } => "records.malformed",
            Self::Person(error) => error.code(),
            Self::Read(error) => error.code(),
            Self::Chain(error) => error.code(),
            Self::Missing { .. } => "records.missing",
        }
    }
}
