//! The chain of a member's records, open for writing.

#![allow(clippy::disallowed_types, reason = "records are in files")]

use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::persons::Persons;
use super::{Record, RecordKind};
use crate::chain::line::{EncodeError, NewEntry, encode_batch};
use crate::chain::lines::ReadLineError;
use crate::chain::verify::VerifyError;
use crate::keys::secret::SecretError;
use crate::storage::backend::Disk;
use crate::storage::{
    AppendError, EntryStore as _, FileStore, KnownPart, LockTimeout, OpenError, OpenOptions,
};
use crate::values::time::Timestamp;

/// The directory of the records that are judged by the ledger in `ledger`.
pub(super) fn records_dir(ledger: &Path) -> PathBuf {
    ledger.join("records")
}

fn persons_dir(ledger: &Path) -> PathBuf {
    records_dir(ledger).join("persons")
}

/// The persons that the records beside a ledger are about.
///
/// # Errors
/// [`RecordsError`] where their keys are missing or can't be used.
pub fn persons(ledger: &Path) -> Result<Persons, RecordsError> {
    let dir = persons_dir(ledger);
    if !Persons::exist(&dir) {
        return Err(RecordsError::NoPersons(dir));
    }
    Ok(Persons::open(&dir)?)
}

/// Why records can't be written, found or verified.
#[derive(Debug, thiserror::Error)]
pub enum RecordsError {
    /// There are no records yet.
    #[error("{} holds no records yet", .0.display())]
    None(PathBuf),
    /// Everybody would get another pseudonym.
    #[error("the keys of persons are missing in {}: everybody would get a second pseudonym", .0.display())]
    NoPersons(PathBuf),
    /// The chain can't be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The records were not acknowledged.
    #[error(transparent)]
    Append(#[from] AppendError),
    /// A record can't be written as a line.
    #[error("a record can't be written: {0}")]
    Encode(#[from] EncodeError),
    /// A record is not what records are.
    #[error("line {seq} is no record")]
    Malformed {
        /// Its number.
        seq: u64,
    },
    /// The key of a person can't be used.
    #[error(transparent)]
    Person(#[from] SecretError),
    /// The records can't be read.
    #[error(transparent)]
    Read(#[from] ReadLineError),
    /// A line was changed, removed or put in.
    #[error(transparent)]
    Chain(#[from] VerifyError),
    /// Records are missing.
    #[error("record {seq} is missing, and no other one says that it was deleted")]
    Missing {
        /// Its number.
        seq: u64,
    },
}

impl RecordsError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::None(_) => "records.none",
            Self::NoPersons(_) => "records.no-persons",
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

/// A record as text, but for its place on the chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewRecord {
    operation: &'static str,
    data: String,
}

impl NewRecord {
    /// Writes a record of a kind.
    #[must_use]
    pub fn new(kind: RecordKind, record: &Record) -> Self {
        Self {
            operation: kind.name(),
            // Nothing in a record can fail here, and an empty text would be refused.
            data: serde_json::to_string(record).unwrap_or_default(),
        }
    }
}

/// The records of one member, for any number of programs that write.
pub struct RecordBook {
    store: FileStore,
    wait: LockTimeout,
    /// The persons that they are about.
    pub persons: Arc<Persons>,
}

impl RecordBook {
    /// Opens the records beside a ledger; the first ones begin the chain.
    ///
    /// # Errors
    /// [`RecordsError`].
    pub fn open(ledger: &Path, wait: LockTimeout) -> Result<Self, RecordsError> {
        let (dir, persons) = (records_dir(ledger), persons_dir(ledger));
        let mut store = match FileStore::open_with(&dir, options(wait)) {
            Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {
                match FileStore::create_on(Disk, &dir, options(wait)) {
                    // Somebody else was faster.
                    Err(OpenError::Exists { .. }) => FileStore::open_with(&dir, options(wait))?,
                    created => created?,
                }
            }
            store => store?,
        };
        if store.head().seq > 0 && !Persons::exist(&persons) {
            return Err(RecordsError::NoPersons(persons));
        }
        let persons = Arc::new(Persons::open(&persons)?);
        store.release();
        Ok(Self {
            store,
            wait,
            persons,
        })
    }

    /// Records all of these durably, in as few writes as they take. Then it stays this program's turn, until
    /// [`release`](Self::release).
    ///
    /// # Errors
    /// [`RecordsError`]. What was written before is there, and the rest is not.
    pub fn append(&mut self, records: Vec<NewRecord>, now: Timestamp) -> Result<(), RecordsError> {
        if records.is_empty() {
            return Ok(());
        }
        self.take_turn()?;
        self.begin_file(now)?;
        // The clock may be behind the last record. Its own time stands in each record.
        let last = self.store.tip().timestamp;
        let timestamp = last.map_or(now, |last| last.max(now));
        let entry = |NewRecord { operation, data }| NewEntry {
            timestamp,
            operation: Cow::Borrowed(operation),
            data,
        };
        let entries: Vec<NewEntry> = records.into_iter().map(entry).collect();
        self.write_entries(&entries)
    }

    /// Begins a file for each month, so that old months can be deleted.
    fn begin_file(&mut self, now: Timestamp) -> Result<(), RecordsError> {
        let month = |time: Timestamp| time.to_string().split_at(7).0.to_owned();
        let last = self.store.tip().timestamp;
        if last.is_some_and(|last| last < now && month(last) != month(now)) {
            self.store.begin_segment()?;
        }
        Ok(())
    }

    /// Lets other programs write.
    pub fn release(&mut self) {
        self.store.release();
    }

    fn take_turn(&mut self) -> Result<(), RecordsError> {
        if self.store.is_poisoned() {
            self.store.recover().map_err(AppendError::Io)?;
        }
        drop(self.store.resume(self.wait)?);
        Ok(())
    }

    /// As if something was recorded now, so that nothing more comes to the last month.
    pub(super) fn begin_month(&mut self, now: Timestamp) -> Result<(), RecordsError> {
        self.take_turn()?;
        self.begin_file(now)?;
        // Somebody may be asked now, and nobody waits for the answer.
        self.release();
        Ok(())
    }

    /// Deletes the files whose records all come before one.
    pub(super) fn delete_files_before(&mut self, seq: u64) -> Result<(), RecordsError> {
        self.take_turn()?;
        let deleted = self.store.delete_files_before(seq);
        Ok(deleted.map_err(AppendError::Io)?)
    }

    fn write_entries(&mut self, entries: &[NewEntry]) -> Result<(), RecordsError> {
        let head = *self.store.head();
        match encode_batch(&head, entries) {
            Err(EncodeError::BatchTooLong) if entries.len() > 1 => {
                let (some, others) = entries.split_at(entries.len() / 2);
                self.write_entries(some)?;
                self.write_entries(others)
            }
            batch => Ok(self.store.append(&head, &batch?)?),
        }
    }
}

/// Opens the chain for writing. Only the file that is written to is read, so it is short.
fn options(wait: LockTimeout) -> OpenOptions {
    OpenOptions {
        wait,
        known: KnownPart::OlderFiles,
        segment_bytes: 16 << 20,
        ..OpenOptions::default()
    }
}
