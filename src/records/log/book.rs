//! The chain of a member's records, open for writing.

use std::path::{Path, PathBuf};

use super::disk::PrivateDisk;
use super::draft::{RecordDraft, RecordDrafts, SharedFields};
use super::naming;
use crate::chain::line::EncodedBatch;
use crate::chain::verify::DatedHead;
use crate::records::privacy::persons::PersonKeys;
use crate::records::{RecordKind, RecordsError};
use crate::storage::{
    AppendError, EntryStore as _, FileStore, KnownPart, LedgerFiles, LockTimeout, OpenError,
    OpenOptions,
};
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The directory of the records that are judged by the ledger in `ledger`.
pub(crate) fn records_dir(ledger: &Path) -> PathBuf {
    ledger.join("records")
}

/// Refuses a directory that has neither a ledger nor records. In a mistyped directory, an erasure or a search would
/// otherwise succeed, and find nobody.
pub(crate) fn check_directory(ledger: &Path) -> Result<(), RecordsError> {
    let has_chain = |dir: &Path| {
        LedgerFiles::of_dir(dir)
            .segments()
            .is_ok_and(|it| !it.is_empty())
    };
    // Only the keys tell the folder `records` itself from a ledger's directory.
    let has_keys = |dir: &Path| dir.join("persons").exists();

    let records = records_dir(ledger);
    let has_records = has_chain(&records) || has_keys(&records);
    let has_ledger = has_chain(ledger) && !has_keys(ledger);
    if !has_records && !has_ledger {
        let path = ledger.to_owned();
        return Err(OpenError::NotFound { path }.into());
    }
    Ok(())
}

/// One member's record files, open for writing. A write lock lets only one process append at a time.
pub(crate) struct RecordBook {
    pub(crate) dir: PathBuf,
    store: FileStore<PrivateDisk>,
    wait: LockTimeout,
}

impl RecordBook {
    /// Opens or creates the records in a ledger directory, and takes the write lock.
    pub(crate) fn open(ledger: &Path, wait: LockTimeout) -> Result<Self, RecordsError> {
        let dir = records_dir(ledger);
        let store = match FileStore::open_on(PrivateDisk, &dir, options(wait)) {
            Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {
                match FileStore::create_on(PrivateDisk, &dir, options(wait)) {
                    // Another process created them first.
                    Err(OpenError::Exists { .. }) => {
                        FileStore::open_on(PrivateDisk, &dir, options(wait))?
                    }
                    created => created?,
                }
            }
            store => store?,
        };

        if store.head().seq == 0 {
            PersonKeys::create(ledger)?;
            naming::copy_to_settings(ledger)?;
        }
        Ok(Self { dir, store, wait })
    }

    /// Takes the write lock, and catches up with the records that other processes have written meanwhile.
    pub(crate) fn lock(&mut self) -> Result<(), RecordsError> {
        self.store.recover().map_err(AppendError::Io)?;
        let Err(error) = self.store.resume(self.wait).map(drop) else {
            return Ok(());
        };

        // Resuming fails if our last segment has been pruned since. In that case only, reopen the store.
        let files = self.store.files().segments().map_err(AppendError::Io)?;
        if files
            .first()
            .is_none_or(|it| it.first_seq <= self.store.head().seq)
        {
            return Err(error.into());
        }
        self.store = FileStore::open_on(PrivateDisk, &self.dir, options(self.wait))?;
        Ok(())
    }

    /// Releases the write lock.
    pub(crate) fn release(&mut self) {
        // Roll back a failed write first. If that fails too, it is retried when the lock is next taken.
        let _ = self.store.recover();
        self.store.release();
    }

    /// The last record.
    pub(crate) const fn tip(&self) -> DatedHead {
        *self.store.tip()
    }

    /// Writes lines durably, all or none.
    pub(crate) fn write(&mut self, lines: &EncodedBatch) -> Result<(), RecordsError> {
        self.begin_month(lines.first_timestamp())?;
        Ok(self.store.append(lines.previous(), lines)?)
    }

    /// Writes one record that is not a row of a log. It may refer to a file, by the file's name and hash.
    pub(crate) fn write_note(
        &mut self,
        kind: RecordKind,
        file: Option<(&str, Digest)>,
        output: &impl serde::Serialize,
        now: Timestamp,
    ) -> Result<(), RecordsError> {
        let (mut drafts, (request, input)) = (RecordDrafts::default(), file.unzip());
        drafts.push(&RecordDraft {
            kind,
            happened_at: now,
            output: &serde_json::json!(output).to_string(),
            about: None,
            input,
            person: None,
            request,
            shared: &SharedFields::default(),
        });

        let lines = drafts.chain(&mut self.tip(), now)?;
        lines.map_or(Ok(()), |lines| self.write(&lines))
    }

    /// Starts a new segment if a new month has begun since the last record, so that whole months can be deleted.
    pub(crate) fn begin_month(&mut self, now: Timestamp) -> Result<(), RecordsError> {
        let month = |time: Timestamp| time.to_string().split_at(7).0.to_owned();
        let last = self.store.tip().timestamp;
        if last.is_some_and(|last| month(last) < month(now)) {
            self.store.begin_segment()?;
        }
        Ok(())
    }

    /// Deletes the segments whose records all come before the record `seq`.
    pub(crate) fn delete_files_before(&mut self, seq: u64) -> Result<(), RecordsError> {
        let deleted = self.store.delete_files_before(seq);
        Ok(deleted.map_err(AppendError::Io)?)
    }
}

/// The options for opening the chain. Opening reads only the last segment, so segments are kept small.
fn options(wait: LockTimeout) -> OpenOptions {
    OpenOptions {
        wait,
        known: KnownPart::OlderFiles,
        segment_bytes: 16 << 20,
        ..OpenOptions::default()
    }
}
