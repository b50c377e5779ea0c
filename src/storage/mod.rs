//! Storage for a ledger's lines, in memory or in files.
//!
//! A store appends only complete batches, and only at the head that the caller expects, so a moved head is a conflict
//! and never a fork. Whatever [`FileStore`] acknowledges is on disk. After a crash it either recovers without loss or
//! refuses to open. A store checks the hash chain, and leaves signatures and rules to replay.
//!
//! On disk, a ledger is a series of files called *segments*. Only the last, *active* segment grows. When it is full, it
//! is *sealed*: its hash, the *seal*, is added to `SHA256SUMS`. A crash can leave an incomplete batch at the end, a
//! *torn tail*, which the next writer moves to a quarantine directory. Any other defect is *damage*, and is refused.
//!
//! - [`FileStore`] writes, and holds the write lock while it does.
//! - `LedgerReader` reads and diagnoses a whole ledger without the lock.
//! - [`LedgerFiles`] finds lines by number, and reads what was appended after a [`Bookmark`].
//! - An [`Upstream`] keeps the ledger in a database, with the files as a cache.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a ledger is a shell around files and locks"
)]

pub mod backend;
pub(crate) mod bookmark;
mod cache;
pub(crate) mod closing;
mod contents;
pub(crate) mod copying;
pub(crate) mod diagnosis;
pub(crate) mod entries;
pub(crate) mod file;
pub(crate) mod files;
pub(crate) mod filling;
pub(crate) mod hard_links;
mod layout;
pub mod lock;
pub(crate) mod log_writer;
pub(crate) mod memory;
pub(crate) mod open;
pub(crate) mod ownership;
mod prefix;
pub(crate) mod program;
pub(crate) mod reader;
pub(crate) mod recovery;
mod seals;
mod settling;
pub(crate) mod shared_volume;
pub(crate) mod side_files;
pub(crate) mod stalls;
pub(crate) mod stamps;
mod tail;
pub mod upstream;
mod writing;

#[cfg(test)]
pub(crate) mod faulty;
#[cfg(test)]
mod images;
#[cfg(test)]
mod simulated;
#[cfg(test)]
mod tests;

use std::io::{self, Read};

use crate::chain::line::{EncodedBatch, Head};
use crate::chain::verify::DatedHead;
use crate::values::codes;
use crate::values::time::Timestamp;

pub use bookmark::{AppendedBatches, Bookmark};
pub use diagnosis::LedgerDamage;
pub use entries::{LedgerFiles, SegmentInfo};
pub use file::{FileStore, KnownPart, OpenOptions};
pub use lock::LockTimeout;
pub use memory::MemoryStore;
pub use open::OpenError;
pub(crate) use reader::{LedgerReader, UnreadLedger};
pub use upstream::{Upstream, UpstreamBatch, UpstreamError};

/// A chain of batches that can be appended to and read from its first line.
///
/// An implementation must meet these requirements, which `testing::stores::suite` checks under the same numbers:
///
/// 1. A new store has the head [`Head::GENESIS`] and no bytes.
/// 2. After an append, the head is the batch's head, and the reader returns the bytes of all batches, unchanged and in
///    order.
/// 3. If `expected` is not the head, the append fails with [`AppendError::HeadMoved`] and stores nothing.
/// 4. The same holds if the batch's [`previous`](EncodedBatch::previous) is not the head.
/// 5. If the batch starts before the time of the last entry, the append fails with [`AppendError::Time`] and stores
///    nothing.
/// 6. After [`release`](Self::release) and [`resume`](Self::resume), appends work again.
///
/// The suite can't check that an append is atomic, and durable before it returns. It must be both.
///
/// A store gives you a [`LedgerWriter`](crate::ledger::LedgerWriter). To run a `Node` on your own storage, implement
/// [`Upstream`] instead.
pub trait EntryStore {
    /// The last acknowledged line.
    fn head(&self) -> &Head;

    /// Appends `batch` if the head is still `expected`. All of the batch is kept, or none of it (LINE-4).
    ///
    /// # Errors
    /// [`AppendError`]; its documentation says for each case what became of the batch.
    fn append(&mut self, expected: &Head, batch: &EncodedBatch) -> Result<(), AppendError>;

    /// The raw bytes of all acknowledged batches, from the first line.
    ///
    /// # Errors
    /// If the bytes can't be read.
    fn reader(&self) -> io::Result<Box<dyn Read + '_>>;

    /// Returns whether an append has failed. If so, all appends are refused until [`recover`](Self::recover) succeeds.
    fn is_poisoned(&self) -> bool {
        false
    }

    /// After a failed append, rolls the store back to the last acknowledged batch.
    ///
    /// # Errors
    /// If the rollback can't be made durable. Appends are still refused, and the call can be retried.
    fn recover(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// Releases the write lock, so that other writers can append until [`resume`](Self::resume). By default this does
    /// nothing, which suits a store with a single writer.
    fn release(&mut self) {}

    /// Reacquires the write lock after [`release`](Self::release), and returns what other writers appended meanwhile,
    /// or `None` if they appended nothing.
    ///
    /// # Errors
    /// [`OpenError`], in which case the store stays released.
    fn resume(&mut self, _wait: LockTimeout) -> Result<Option<AppendedBytes<'_>>, OpenError> {
        Ok(None)
    }

    /// Returns whether other writers may have appended since [`release`](Self::release). This is polled often, so it
    /// must be cheap.
    fn may_have_grown(&self) -> bool {
        false
    }
}

/// Raw bytes that other writers appended.
pub struct AppendedBytes<'a> {
    /// The offset at which they start, counted from the ledger's first byte.
    pub offset: u64,
    /// The last line before them.
    pub tip: DatedHead,
    /// The bytes.
    pub bytes: Box<dyn Read + 'a>,
}

impl std::fmt::Debug for AppendedBytes<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Appended")
            .field("offset", &self.offset)
            .finish_non_exhaustive()
    }
}

/// Why a batch was not acknowledged.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// Another writer appended first. Nothing was written.
    #[error("the head moved: expected {expected}, found {found}")]
    HeadMoved {
        /// The head that the batch continues.
        expected: Head,
        /// The head of the ledger.
        found: Head,
    },
    /// The batch is dated before the head. Nothing was written.
    #[error("the batch starts at {found}, before the time {head} of the head")]
    Time {
        /// The time of the head.
        head: Timestamp,
        /// The time of the batch's first line.
        found: Timestamp,
    },
    /// A process without the lock wrote to the file. Nothing was written.
    #[error("another program changed the file: expected {expected} bytes, found {found}")]
    ForeignWriter {
        /// The length that the writer expected.
        expected: u64,
        /// The length of the file.
        found: u64,
    },
    /// An earlier append failed and nothing has been repaired since. Nothing was written.
    #[error("an earlier append failed; the ledger must be recovered before the next one")]
    Poisoned,
    /// The write lock was released and has not been reacquired. Nothing was written.
    #[error("the ledger was released and has not been resumed")]
    Released,
    /// There is no room. The batch is incomplete on disk and will not survive recovery.
    #[error("no space left to append: {0}")]
    Full(#[source] io::Error),
    /// Writing or syncing failed: whether the batch survives a crash is unknown.
    #[error("the append failed and may or may not have reached the disk: {0}")]
    DurabilityUnknown(#[source] io::Error),
    /// The file could not be examined, or the next segment could not be created. Nothing was written.
    #[error("a file can't be read or written: {0}")]
    Io(#[source] io::Error),
}

impl AppendError {
    /// The stable error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::HeadMoved { .. } => "ledger.head-moved",
            Self::Time { .. } => "ledger.time",
            Self::ForeignWriter { .. } => "ledger.foreign-writer",
            Self::Poisoned => "ledger.poisoned",
            Self::Released => "ledger.released",
            Self::Full(_) => codes::LEDGER_FULL,
            Self::DurabilityUnknown(_) => codes::LEDGER_DURABILITY_UNKNOWN,
            Self::Io(error) => io_code(error),
        }
    }
}

/// Returns the stable error code for an I/O error (WRITE-2).
pub(crate) fn io_code(error: &io::Error) -> &'static str {
    match error.kind() {
        _ if is_full(error) => codes::LEDGER_FULL,
        io::ErrorKind::ReadOnlyFilesystem => codes::LEDGER_READ_ONLY,
        io::ErrorKind::PermissionDenied => codes::LEDGER_PERMISSION,
        _ => files::code_or("ledger.io", error),
    }
}

fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge)
}

/// Returns [`AppendError::Full`] if `error` means that space ran out, and otherwise wraps it with `or`.
fn full_or(error: io::Error, or: impl FnOnce(io::Error) -> AppendError) -> AppendError {
    if is_full(&error) {
        return AppendError::Full(error);
    }
    or(error)
}

/// Checks that `batch` continues `tip`, and that `tip` is what the caller expects (WRITE-1).
fn check_continues(
    tip: &DatedHead,
    expected: &Head,
    batch: &EncodedBatch,
) -> Result<(), AppendError> {
    for continued in [expected, batch.previous()] {
        if *continued != tip.head {
            return Err(AppendError::HeadMoved {
                expected: *continued,
                found: tip.head,
            });
        }
    }

    match tip.timestamp {
        Some(head) if batch.first_timestamp() < head => Err(AppendError::Time {
            head,
            found: batch.first_timestamp(),
        }),
        _ => Ok(()),
    }
}

/// The tip once `batch` is appended.
const fn tip_after(batch: &EncodedBatch) -> DatedHead {
    DatedHead {
        head: *batch.head(),
        timestamp: Some(batch.last_timestamp()),
    }
}
