//! Deletes old records, and records the deletion so that the remaining chain still verifies (REC-5).

#![allow(clippy::disallowed_types, reason = "records are in files")]

use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::book::{RecordBook, records_dir};
use super::retraction::is_retracted;
use super::search::{has_any, reader, scan};
use crate::chain::line::{Head, Line};
use crate::chain::lines::{LineReader, ReadLineError};
use crate::chain::verify::{ChainVerifier, DatedHead};
use crate::keys::MlDsaVerifier;
use crate::ledger::{LedgerError, LedgerView};
use crate::records::usage::processes::ProcessTally;
use crate::records::{RecordKind, RecordLog, RecordsError, StoredRecord, UseCounts};
use crate::rules::state::State;
use crate::storage::{LedgerFiles, LedgerReader, LockTimeout, OpenError, files};
use crate::values::digest::Digest;
use crate::values::merkle::{MerkleAccumulator, peak_sizes};
use crate::values::time::Timestamp;

/// The state of the chain at the end of a deleted segment, from which verification can resume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct FileEnd {
    /// The hash of its last record.
    hash: Digest,
    /// The number of its last record.
    last: u64,
    /// The root and leaf count of each perfect Merkle subtree over the records up to `last`, the largest first.
    tree: Vec<(Digest, u64)>,
}

impl FileEnd {
    /// Returns whether the subtrees have the sizes that a Merkle tree of `last` records must have.
    fn is_well_formed(&self) -> bool {
        let leaves = self.tree.iter().map(|(_, leaves)| *leaves);
        leaves.eq(peak_sizes(self.last))
    }
}

/// A planned deletion of old records. Only whole files are deleted, and each month has at least one file.
pub struct RecordDeletion {
    ledger: PathBuf,
    book: RecordBook,
    /// `None` if the directory holds only records.
    state: Option<Arc<State>>,
    files: Vec<FileEnd>,
    /// The processes in those files.
    processes: ProcessTally,
    /// The number of records that would be deleted.
    pub records: u64,
    /// When the last of those records was written.
    pub until: Option<Timestamp>,
}

impl std::fmt::Debug for RecordDeletion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RecordDeletion")
            .field("records", &self.records)
            .field("until", &self.until)
            .finish_non_exhaustive()
    }
}

impl RecordDeletion {
    /// Finds the files in which every record was recorded before a time, and verifies the log as
    /// [`verify`](crate::records::verify) does. Deleting can hide that a chain was replaced, so in a group of
    /// several members, call `Node::verify_records` first.
    ///
    /// # Errors
    /// [`RecordsError`].
    pub fn find(
        ledger: &Path,
        before: Timestamp,
        now: Timestamp,
        wait: LockTimeout,
    ) -> Result<Self, RecordsError> {
        reader(ledger)?;
        // Pruning past an anchor would hide that the records no longer match it.
        let state = match LedgerView::open(ledger, &MlDsaVerifier) {
            Ok(view) => Some(view.state),
            Err(LedgerError::Open(
                OpenError::NotFound { .. } | OpenError::NotInitialized { .. },
            )) => None,
            Err(error) => return Err(RecordsError::Ledger(error.into())),
        };
        if let Some(state) = &state {
            crate::records::verify(ledger, state)?;
        }

        let mut book = RecordBook::open(ledger, wait)?;
        book.begin_month(now)?;
        // The caller may now ask the user to confirm, and writers must not wait for that.
        book.release();

        let files = reader(ledger)?;
        let (tip, mut tree) = start_of_rest(&files)?;
        let mut found = Self {
            ledger: ledger.to_owned(),
            book,
            state,
            files: Vec::new(),
            processes: ProcessTally::default(),
            records: 0,
            until: None,
        };

        let retractions = RecordLog::at(ledger).retractions()?;
        let mut chain = ChainVerifier::resume(tip);
        let mut lines = LineReader::new(files.reader());
        for (last, time) in ends_before(ledger, before)? {
            while chain.head().seq < last
                && let Some(raw) = lines.next_line()?
            {
                tree.push(&chain.read(raw.bytes)?.entry_hash);
                if let Some(record) = StoredRecord::unhashed(raw.bytes)
                    && let Some(event) = record.event()
                    && !is_retracted(&record, &retractions)
                {
                    found.processes.count(&record, &event);
                }
            }
            found.files.push(FileEnd {
                hash: chain.head().hash,
                last,
                tree: tree.peaks().collect(),
            });
            found.records = last - tip.head.seq;
            found.until = Some(time);
        }
        Ok(found)
    }

    /// Writes the deletion records, and then deletes the files.
    ///
    /// # Errors
    /// [`RecordsError`]. After a crash, run the deletion again to finish it.
    pub fn carry_out(mut self, now: Timestamp) -> Result<(), RecordsError> {
        let Some(last) = self.files.last().map(|it| it.last) else {
            return Ok(());
        };
        // The saved counts outlast the records. Pruning has to work without them, as on a full disk, so failures are
        // ignored. The first update may take long, and so comes before the lock.
        let mut counts = UseCounts::default();
        let state = self.state.as_deref();
        let _ = counts.update_and_save(&self.ledger, state, now, false);

        self.book.lock()?;
        // A process that has outlived these files belongs in the reports of later periods.
        for sighting in self.processes.sightings() {
            sighting.write(&mut self.book, now)?;
        }
        // Write small chunks, so that a deletion record is never too long to be stored whole.
        for some in self.files.chunks(32) {
            self.book
                .write_note(RecordKind::Deletion, None, &some, now)?;
        }
        // The counts must end at a record that stays, or they would match no log.
        let _ = counts.update_and_save(&self.ledger, state, now, true);
        self.book.delete_files_before(last + 1)?;
        // This drops the contexts of the deleted calls.
        let _ = counts.update_and_save(&self.ledger, state, now, true);
        Ok(())
    }
}

/// Runs `read`, and runs it again if it fails while old records are deleted. Readers take no lock, so a file that they
/// have listed can be gone when they come to it.
///
/// # Errors
/// Those of `read`.
pub fn despite_pruning<T, E>(
    ledger: &Path,
    mut read: impl FnMut() -> Result<T, E>,
) -> Result<T, E> {
    let oldest_file = || {
        let names = files::list(&files::resolve(&records_dir(ledger)).join("ledger")).ok()?;
        names
            .into_iter()
            .filter(|name| name.ends_with(".jsonl"))
            .min()
    };
    loop {
        let oldest = oldest_file();
        let result = read();
        if result.is_ok() || oldest_file() == oldest {
            return result;
        }
    }
}

/// The number and time of the last record in each segment that ended before `before`.
fn ends_before(ledger: &Path, before: Timestamp) -> Result<Vec<(u64, Timestamp)>, RecordsError> {
    let files = LedgerFiles::of_dir(&records_dir(ledger));
    let mut ends = Vec::new();
    for next in files.segments().map_err(ReadLineError::Io)?.iter().skip(1) {
        let last = next.first_seq.saturating_sub(1);
        let found = files.find(last).map_err(ReadLineError::Io)?;
        let Some((_, line)) = found else {
            return Err(RecordsError::Missing { seq: last });
        };
        let time = StoredRecord::read(&line)?.line.timestamp;
        if time >= before {
            break;
        }
        ends.push((last, time));
    }
    Ok(ends)
}

/// Returns the head and Merkle state from which the remaining records continue. Both are empty if nothing was deleted,
/// and otherwise come from a deletion record.
pub(crate) fn start_of_rest(
    files: &LedgerReader,
) -> Result<(DatedHead, MerkleAccumulator), RecordsError> {
    let mut lines = LineReader::new(files.reader());
    let first = lines.next_line()?.map(|raw| Line::decode(raw.bytes));
    let Some(Ok(Line { seq, prev_hash, .. })) =
        first.filter(|it| !matches!(it, Ok(it) if it.seq == 1))
    else {
        return Ok(Default::default());
    };

    let mut end = None;
    let is_it = |it: &FileEnd| (it.last, it.hash) == (seq - 1, prev_hash) && it.is_well_formed();
    scan::<RecordsError>(files, has_any(&[RecordKind::Deletion.name()]), |record| {
        if record.kind == RecordKind::Deletion && end.is_none() {
            let ends: Vec<FileEnd> = serde_json::from_str(&record.output()).unwrap_or_default();
            end = ends.into_iter().find(is_it);
        }
        Ok(())
    })?;

    let FileEnd { hash, last, tree } = end.ok_or(RecordsError::Missing { seq: seq - 1 })?;
    let tip = DatedHead {
        head: Head { seq: last, hash },
        timestamp: None,
    };
    Ok((tip, MerkleAccumulator::from_peaks(tree)))
}
