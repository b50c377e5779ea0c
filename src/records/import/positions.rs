//! Read positions in outside sources that advance atomically with the records (REC-9).
//!
//! A new position is saved before its records are written, with the head that they will produce.
//! It counts only if the chain has that head, so a crash at any point neither loses nor repeats rows.

use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::chain::line::Head;
use crate::records::log::book::{RecordBook, records_dir};
use crate::records::log::disk::{self, PrivateDisk, failed};
use crate::records::{RecordsError, StoredRecord};
use crate::storage::backend::Storage as _;
use crate::storage::{LedgerFiles, LockTimeout, files};
use crate::values::digest::Digest;

#[derive(Serialize, Deserialize)]
struct Saved {
    committed: Option<String>,
    /// The next value, with the number and hash of the record that commits it.
    pending: Option<(String, u64, Digest)>,
}

/// The saved read positions of a record log. Names and values are the caller's own.
#[derive(Debug, Clone)]
pub struct Positions {
    dir: PathBuf,
}

/// The exclusive right to advance one position, until it is dropped.
#[derive(Debug)]
pub struct PositionLock {
    path: PathBuf,
    _lock: File,
}

impl Positions {
    pub(crate) fn open(ledger: &Path, wait: LockTimeout) -> Result<Self, RecordsError> {
        // Opening finishes crash recovery, which decides whether the last write counts.
        let _book = RecordBook::open(ledger, wait)?;
        let records = files::resolve(&records_dir(ledger));
        let dir = records.join("positions");
        match PrivateDisk.create_dir(&dir) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
            _ => files::sync_dir(&records),
        }
        .map_err(failed(&dir))?;
        Ok(Self { dir })
    }

    /// Returns the value of a position.
    ///
    /// # Errors
    /// [`RecordsError`] if it cannot be read.
    pub fn get(&self, name: &str) -> Result<Option<String>, RecordsError> {
        read(&self.path(name))
    }

    /// Locks a position. Returns `None` if another reader holds it.
    ///
    /// # Errors
    /// [`RecordsError`] if the lock file cannot be opened.
    pub fn lock(&self, name: &str) -> Result<Option<PositionLock>, RecordsError> {
        let path = self.path(name);
        let lock = files::open_lock(&path.with_extension("lock"), disk::FILE_MODE)
            .map_err(failed(&path))?;
        match lock.try_lock() {
            Ok(()) => Ok(Some(PositionLock { path, _lock: lock })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(failed(&path)(error)),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir
            .join(format!("{}.json", Digest::of(name.as_bytes())))
    }
}

impl PositionLock {
    /// Sets the value without recording anything. No write for this position may be in progress.
    ///
    /// # Errors
    /// [`RecordsError`] if it cannot be saved.
    pub fn set(&self, value: String) -> Result<(), RecordsError> {
        disk::save(
            &self.path,
            &Saved {
                committed: Some(value),
                pending: None,
            },
        )
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.path.clone()
    }
}

/// Saves a value that takes effect once the chain has `head`.
pub(crate) fn prepare(path: &Path, value: String, head: &Head) -> Result<(), RecordsError> {
    disk::save(
        path,
        &Saved {
            committed: read(path)?,
            pending: Some((value, head.seq, head.hash)),
        },
    )
}

fn read(path: &Path) -> Result<Option<String>, RecordsError> {
    let advice = "restore it from a backup. Without this file, its log would be imported again";
    let Some(Saved { committed, pending }) = disk::load(path, advice)? else {
        return Ok(None);
    };
    let Some((value, seq, hash)) = pending else {
        return Ok(committed);
    };
    let log = LedgerFiles::of_dir(files::parent_of(files::parent_of(path)));
    let is_written = match log.find(seq).map_err(failed(path))? {
        Some((_, line)) => StoredRecord::read(&line)?.line.entry_hash == hash,
        // A missing record that was pruned did commit the value. Its rows must not be imported again.
        None => log
            .segments()
            .map_err(failed(path))?
            .first()
            .is_some_and(|oldest| oldest.first_seq > seq),
    };
    Ok(if is_written { Some(value) } else { committed })
}
