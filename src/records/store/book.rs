//! The chain of a member's records, open for writing.

use std::path::{Path, PathBuf};

use super::disk::PrivateDisk;
use super::draft::{RecordDraft, RecordDrafts, SharedMembers};
use crate::chain::line::EncodedBatch;
use crate::chain::verify::DatedHead;
use crate::records::privacy::persons::PersonKeys;
use crate::records::{RecordKind, RecordsError};
use crate::storage::{
    AppendError, EntryStore as _, FileStore, KnownPart, LockTimeout, OpenError, OpenOptions,
};
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The directory of the records that are judged by the ledger in `ledger`.
pub(crate) fn records_dir(ledger: &Path) -> PathBuf {
    ledger.join("records")
}

/// The files of one member's records. Programs that write to them take turns.
pub(crate) struct RecordBook {
    dir: PathBuf,
    store: FileStore<PrivateDisk>,
    wait: LockTimeout,
}

impl RecordBook {
    /// Opens the records beside a ledger, or begins them, and takes the turn.
    pub(crate) fn open(ledger: &Path, wait: LockTimeout) -> Result<Self, RecordsError> {
        let dir = records_dir(ledger);
        let store = match FileStore::open_on(PrivateDisk, &dir, options(wait)) {
            Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {
                match FileStore::create_on(PrivateDisk, &dir, options(wait)) {
                    // Somebody else was faster.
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
        }
        Ok(Self { dir, store, wait })
    }

    /// Waits for the turn, and goes on behind what others wrote meanwhile.
    pub(crate) fn take_turn(&mut self) -> Result<(), RecordsError> {
        self.store.recover().map_err(AppendError::Io)?;
        let Err(error) = self.store.resume(self.wait).map(drop) else {
            return Ok(());
        };
        // The file that was written to last may have been deleted with its month.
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

    /// Lets other programs write.
    pub(crate) fn release(&mut self) {
        // A write that failed is taken back first. Where that fails, too, the next turn tries again.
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

    /// Writes one record that comes from no log. It may be about a file, by its name and hash.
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
            shared: &SharedMembers::default(),
        });
        let lines = drafts.chain(&mut self.tip(), now)?;
        lines.map_or(Ok(()), |lines| self.write(&lines))
    }

    /// Begins a file if a month has begun since the last record, so that old months can be deleted.
    pub(crate) fn begin_month(&mut self, now: Timestamp) -> Result<(), RecordsError> {
        let month = |time: Timestamp| time.to_string().split_at(7).0.to_owned();
        let last = self.store.tip().timestamp;
        if last.is_some_and(|last| month(last) < month(now)) {
            self.store.begin_segment()?;
        }
        Ok(())
    }

    /// Deletes the files whose records all come before one.
    pub(crate) fn delete_files_before(&mut self, seq: u64) -> Result<(), RecordsError> {
        let deleted = self.store.delete_files_before(seq);
        Ok(deleted.map_err(AppendError::Io)?)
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
