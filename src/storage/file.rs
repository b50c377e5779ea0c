//! The durable ledger: JSON Lines segments in a directory, one writer at a time.

use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use super::backend::{Disk, Storage, StorageFile as _, create_dirs};
use super::bookmark::Bookmark;
use super::contents::OpenSegments;
use super::diagnosis::{KnownBytes, LedgerDamage, SegmentDiagnosis, SegmentStart};
use super::entries::LedgerFiles;
use super::filling::MissingBatches;
use super::layout::{Layout, temporary};
use super::lock::{HeldLock, LockTimeout};
use super::open::{
    AcknowledgedLines, ExaminedSegments, OpenError, ScanPosition, check_found, examine,
};
use super::prefix::{last_line_differs, place_of_last_line};
use super::reader::SegmentReader;
use super::settling::{
    replace_by_copy, replace_by_longer_copy, settle_and_examine, settle_between,
};
use super::upstream::{Upstream, UpstreamError, catch_panic, unlock};
use super::writing::write;
use super::{AppendError, AppendedBytes, EntryStore, check_continues, full_or, tip_after};
use crate::chain::line::{EncodedBatch, Head};
use crate::chain::place::{CheckedPrefix, FilePosition};
use crate::chain::verify::DatedHead;

/// Options for opening a ledger for writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenOptions {
    /// How long to wait for another writer to release the lock.
    pub wait: LockTimeout,
    /// The last line that a checkpoint is known to cover. A tail that should contain it counts as damage.
    pub checkpoint: Option<u64>,
    /// The last line that this user has seen acknowledged. A torn tail that should contain it counts as damage.
    pub acknowledged: Option<u64>,
    /// The part of the ledger that is trusted without being read again.
    pub known: KnownPart,
    /// The maximum size of a segment in bytes, unless a single batch is longer.
    pub segment_bytes: u64,
}

/// The part of a ledger that the caller trusts without reading it again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KnownPart {
    /// Every line is read.
    Nothing,
    /// The lines up to this one, if the ledger contains it.
    Prefix(CheckedPrefix),
    /// All segments before the current one, which may have been deleted.
    OlderFiles,
}

impl OpenOptions {
    /// The usual length of a segment: 64 MiB.
    pub const SEGMENT_BYTES: u64 = 64 << 20;
}

impl Default for OpenOptions {
    fn default() -> Self {
        Self {
            wait: LockTimeout::default(),
            checkpoint: None,
            acknowledged: None,
            known: KnownPart::Nothing,
            segment_bytes: Self::SEGMENT_BYTES,
        }
    }
}

impl From<LockTimeout> for OpenOptions {
    fn from(wait: LockTimeout) -> Self {
        Self {
            wait,
            ..Self::default()
        }
    }
}

/// The ledger in a directory, open for writing.
///
/// ```text
/// DIR/LOCK                                held as long as the value lives or until it is released
/// DIR/ledger/00000000000000000001.jsonl   the segment whose first line is number 1
/// DIR/ledger/SHA256SUMS                   the hashes of all segments but the last
/// DIR/quarantine/                         torn tails, kept
/// ```
///
/// An append is acknowledged only after it is synced. The first failed write or sync poisons the store, because the end
/// of the file is then unknown, and a retry could report success although the bytes are lost.
#[derive(Debug)]
pub struct FileStore<S: Storage = Disk> {
    storage: S,
    layout: Layout,
    segment_bytes: u64,
    pub(super) contents: OpenSegments<S>,
    /// The prefix that was trusted without being read when the store was opened.
    prefix: Option<CheckedPrefix>,
    /// The shared store that has the real ledger, if these files are only its cache.
    pub(super) upstream: Option<Arc<dyn Upstream>>,
    poisoned: bool,
    /// The offset and last line that the caller has seen, if a failed `resume` has moved the store past them. The next
    /// `resume` returns everything from there on.
    known: Option<(u64, DatedHead)>,
    /// `None` while the store is released, so that other processes can write.
    lock: Option<S::Lock>,
}

impl FileStore {
    /// Makes an empty ledger in `dir`, directories included.
    ///
    /// Files from an interrupted attempt are reused.
    ///
    /// # Errors
    /// [`OpenError`], `Exists` if there is one already.
    pub fn create(dir: &Path) -> Result<Self, OpenError> {
        Self::create_on(Disk, dir, OpenOptions::default())
    }

    /// Opens the ledger in `dir` for writing and recovers it from a crash.
    ///
    /// # Errors
    /// [`OpenError`].
    pub fn open(dir: &Path, wait: LockTimeout) -> Result<Self, OpenError> {
        let options = OpenOptions {
            wait,
            ..OpenOptions::default()
        };
        Self::open_with(dir, options)
    }

    /// As [`open`](Self::open), with all options.
    ///
    /// # Errors
    /// [`OpenError`].
    pub fn open_with(dir: &Path, options: OpenOptions) -> Result<Self, OpenError> {
        Self::open_on(Disk, dir, options)
    }
}

impl<S: Storage> FileStore<S> {
    /// Creates an empty ledger in `dir` on the given storage (FILE-1).
    ///
    /// # Errors
    /// As [`create`](FileStore::create).
    pub fn create_on(storage: S, dir: &Path, options: OpenOptions) -> Result<Self, OpenError> {
        let layout = Layout::new(dir);
        for made in [&layout.dir, &layout.ledger] {
            create_dirs(&storage, made).map_err(OpenError::io(dir))?;
        }

        let lock = acquire(&storage, &layout, options.wait)?;
        create_first_segment(&storage, &layout).map_err(OpenError::io(dir))?;

        let found = settle_and_examine(&storage, &layout, &lock, &OpenOptions::default())
            .map_err(OpenError::io(dir))?;
        match &found.diagnosis {
            SegmentDiagnosis::Clean { tip, .. } | SegmentDiagnosis::Torn { tip, .. }
                if tip.head.seq == 0 =>
            {
                Self::start(storage, layout, lock, options, found)
            }
            _ => {
                leave_as_found(lock);
                Err(OpenError::Exists {
                    path: dir.to_owned(),
                })
            }
        }
    }

    /// Opens the ledger in `dir` on the given storage for writing.
    ///
    /// # Errors
    /// As [`open`](FileStore::open).
    pub fn open_on(storage: S, dir: &Path, options: OpenOptions) -> Result<Self, OpenError> {
        let layout = Layout::new(dir);
        check_found(&storage, &layout)?;
        let lock = acquire(&storage, &layout, options.wait)?;

        let found =
            settle_and_examine(&storage, &layout, &lock, &options).map_err(OpenError::io(dir))?;
        match &found.diagnosis {
            SegmentDiagnosis::Clean { tip, .. } | SegmentDiagnosis::Torn { tip, .. }
                if tip.head.seq == 0 =>
            {
                lock.leave_in_order();
                let path = dir.to_owned();
                Err(OpenError::NotInitialized { path })
            }
            _ => Self::start(storage, layout, lock, options, found),
        }
    }

    fn start(
        storage: S,
        layout: Layout,
        lock: S::Lock,
        options: OpenOptions,
        found: ExaminedSegments,
    ) -> Result<Self, OpenError> {
        let prefix = found.prefix;
        let contents = match OpenSegments::adopt(&storage, &layout, Vec::new(), found) {
            Ok(contents) => contents,
            Err(error) => {
                if matches!(error, OpenError::Refused { .. }) {
                    leave_as_found(lock);
                }
                return Err(error);
            }
        };

        Ok(Self {
            storage,
            layout,
            segment_bytes: options.segment_bytes,
            contents,
            prefix,
            upstream: None,
            poisoned: false,
            known: None,
            lock: Some(lock),
        })
    }

    /// The last acknowledged line, with its time.
    #[must_use]
    pub const fn tip(&self) -> &DatedHead {
        &self.contents.tip
    }

    /// The length of all acknowledged batches in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.contents.offset_of_active() + self.contents.active.bytes
    }

    /// Reads the raw bytes of the acknowledged batches, skipping the first `bytes` bytes.
    #[must_use]
    pub fn reader_after(&self, bytes: u64) -> SegmentReader<'_, S> {
        SegmentReader::skipping(&self.storage, self.contents.segments(), bytes)
    }

    /// Its files, for reading lines by number.
    #[must_use]
    pub fn files(&self) -> LedgerFiles<S>
    where
        S: Clone,
    {
        LedgerFiles {
            storage: self.storage.clone(),
            layout: self.layout.clone(),
        }
    }

    /// Returns a bookmark at its end.
    #[must_use]
    pub fn bookmark(&self) -> Bookmark {
        let OpenSegments { active, tip, .. } = &self.contents;
        Bookmark::new(*tip, active.clone(), self.contents.offset_of_active())
    }

    /// Returns the prefix that was trusted without being read when the store was opened.
    #[must_use]
    pub const fn prefix(&self) -> Option<&CheckedPrefix> {
        self.prefix.as_ref()
    }

    /// Returns the position of the last acknowledged line.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn place(&self) -> io::Result<Option<FilePosition>> {
        place_of_last_line(&self.storage, self.contents.segments())
    }

    /// Returns whether an append has failed. If so, all appends fail until
    /// [`recover_after_failure`](Self::recover_after_failure) succeeds.
    #[must_use]
    pub const fn is_poisoned(&self) -> bool {
        self.poisoned
    }

    /// Fails if the last known line has changed, which means that the ledger was replaced.
    fn check_last_line(&self) -> Result<(), OpenError> {
        let OpenSegments { active, tip, .. } = &self.contents;
        let dir = &self.layout.dir;
        let is_replaced = last_line_differs(&self.storage, &active.path, active.bytes, &tip.head);
        if is_replaced.map_err(OpenError::io(dir))? {
            let offset = self.contents.offset_of_active() + active.bytes;
            return Err(OpenError::Refused {
                path: dir.clone(),
                refusal: LedgerDamage::replaced(tip, offset),
            });
        }
        Ok(())
    }

    /// Examines what other processes have appended since the store was released, after making it durable.
    fn examine_the_rest(&self, lock: &S::Lock) -> io::Result<ExaminedSegments> {
        let active = &self.contents.active;
        let position = ScanPosition {
            first_seq: active.first_seq,
            known: KnownBytes {
                bytes: active.bytes,
                hash: self.contents.hash.clone(),
            },
            start: SegmentStart {
                tip: self.contents.tip,
                offset: self.contents.offset_of_active(),
            },
        };

        let is_as_left = lock.was_left_in_order()
            && self.layout.segments(&self.storage)?.last() == Some(&active.first_seq)
            && self.storage.len(&active.path)? == active.bytes;
        let examine = || {
            let position = position.clone();
            examine(
                &self.storage,
                &self.layout,
                AcknowledgedLines::default(),
                position,
            )
        };

        if is_as_left {
            return examine();
        }
        settle_between(&self.storage, &self.layout, lock, examine)
    }

    /// Tests whether there is room for an append. It writes 1 MiB to a temporary file, at an offset equal to the
    /// segment's length, and removes the file. The offset makes the test hit a limit on file sizes too.
    ///
    /// # Errors
    /// The error that an append would probably get.
    pub fn try_to_write(&self) -> io::Result<()> {
        let active = &self.contents.active;
        let path = temporary(&active.path);
        if self.storage.exists(&path)? {
            self.storage.remove(&path)?;
        }
        let mut file = self.storage.create_new(&path)?;
        let tried = file
            .truncate(active.bytes)
            .and_then(|()| file.append(&vec![0; 1 << 20]))
            .and_then(|()| file.sync());
        tried.and(self.storage.remove(&path))
    }

    /// After a failed append, replaces the segment with a new file that has all acknowledged batches (WRITE-2).
    ///
    /// The batch that failed is gone afterwards. After a failed sync the page cache may show bytes
    /// that the disk does not have, so the old file is never written to again.
    ///
    /// # Errors
    /// If the new file can't be made durable. The store stays poisoned, and the call can be retried.
    pub fn recover_after_failure(&mut self) -> io::Result<()> {
        if !self.poisoned {
            return Ok(());
        }
        let active = &self.contents.active;
        let file = replace_by_copy(&self.storage, &active.path, active.bytes)?;
        self.storage.sync_dir(&self.layout.ledger)?;
        self.contents.file = file;
        if self.contents.is_rolling {
            // The seal may already be on disk, so nothing more may be appended to this segment.
            self.contents.roll(&self.storage, &self.layout)?;
        }
        self.poisoned = false;
        Ok(())
    }

    /// Fails if the active segment's length differs from what this writer left (WRITE-1).
    fn check_length(&self) -> Result<(), AppendError> {
        let expected = self.contents.active.bytes;
        let open = self.contents.file.file_len().map_err(AppendError::Io)?;
        // The path may name a different file by now, so its length is checked as well.
        let named = (self.storage.len(&self.contents.active.path)).map_err(AppendError::Io)?;
        for found in [open, named] {
            if found != expected {
                return Err(AppendError::ForeignWriter { expected, found });
            }
        }
        Ok(())
    }

    /// Seals the active segment and starts a new one, unless the active segment is empty.
    ///
    /// # Errors
    /// [`AppendError`]. After an I/O error, the store is poisoned and has to be recovered.
    pub fn begin_segment(&mut self) -> Result<(), AppendError> {
        if self.poisoned {
            return Err(AppendError::Poisoned);
        }
        if self.lock.is_none() {
            return Err(AppendError::Released);
        }
        if self.contents.active.bytes > 0 {
            self.poisoned = true;
            let begun = self.contents.roll(&self.storage, &self.layout);
            begun.map_err(|error| full_or(error, AppendError::Io))?;
            self.poisoned = false;
        }
        Ok(())
    }

    /// Deletes the segments whose lines all come before line `seq`, oldest first. The active segment is never deleted.
    ///
    /// # Errors
    /// If a segment can't be deleted. The older ones are already gone by then.
    pub fn delete_files_before(&mut self, seq: u64) -> io::Result<()> {
        let OpenSegments { sealed, active, .. } = &mut self.contents;
        while let [first, rest @ ..] = sealed.as_slice() {
            let next = rest.first().unwrap_or(active);
            if next.first_seq > seq {
                break;
            }
            self.storage.remove(&first.path)?;
            sealed.remove(0);
        }
        self.storage.sync_dir(&self.layout.ledger)
    }

    /// Prepares for an append, and rolls over to a new segment if the batch would make the active one too long
    /// (FILE-2).
    pub(super) fn make_room(&mut self, batch_bytes: u64) -> io::Result<()> {
        if self.contents.file.has_hard_link()? {
            // A hard-link backup was made since the file was opened. Reopening replaces it with a private copy.
            self.contents.file = self.storage.open_append(&self.contents.active.path)?;
        }
        let bytes = self.contents.active.bytes;
        if bytes == 0 || bytes.saturating_add(batch_bytes) <= self.segment_bytes {
            return Ok(());
        }
        self.contents.roll(&self.storage, &self.layout)
    }

    /// Appends all batches or none, by replacing the active segment with a longer copy (FILE-2). They must continue the
    /// head, and be about `bytes` long. `before_commit` runs once they are on disk, and before any reader sees one.
    #[doc(hidden)]
    pub fn append_at_once(
        mut self,
        mut batches: MissingBatches<'_>,
        bytes: u64,
        before_commit: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        // After a failure, this makes the next writer settle the files.
        self.poisoned = true;
        self.make_room(bytes)?;
        let active = &self.contents.active;
        replace_by_longer_copy(&self.storage, &active.path, active.bytes, |file| {
            while let Some(batch) = batches.next_batch()? {
                file.append(batch.bytes())?;
            }
            file.sync()?;
            before_commit()
        })?;
        self.storage.sync_dir(&self.layout.ledger)?;
        self.poisoned = false;
        Ok(())
    }

    /// Appends a batch to the files and syncs it.
    fn write(&mut self, batch: &EncodedBatch) -> Result<(), AppendError> {
        let bytes = batch.bytes();
        self.make_room(bytes.len() as u64)
            .map_err(|error| full_or(error, AppendError::Io))?;
        let contents = &mut self.contents;
        contents.hash = write(&mut contents.file, bytes, contents.hash.take())?;
        contents.active.bytes += bytes.len() as u64;
        contents.tip = tip_after(batch);
        Ok(())
    }
}

impl<S: Storage> EntryStore for FileStore<S> {
    fn head(&self) -> &Head {
        &self.contents.tip.head
    }

    fn append(&mut self, expected: &Head, batch: &EncodedBatch) -> Result<(), AppendError> {
        if self.poisoned {
            return Err(AppendError::Poisoned);
        }
        if self.lock.is_none() {
            return Err(AppendError::Released);
        }
        check_continues(&self.contents.tip, expected, batch)?;
        self.check_length()?;

        // Poisoned in advance, so that any failure to write the files leaves the store poisoned.
        self.poisoned = true;
        let outcome = match &self.upstream {
            None => {
                self.write(batch)?;
                Ok(())
            }
            Some(upstream) => catch_panic(|| upstream.append(batch))
                .unwrap_or_else(|panic| Err(AppendError::DurabilityUnknown(panic))),
        };
        if self.upstream.is_some() && outcome.is_ok() {
            // The batch is durable in the upstream, even if writing it to the cache fails.
            self.append_unsynced(batch)
                .map_err(AppendError::DurabilityUnknown)?;
        }

        self.poisoned = false;
        outcome
    }

    fn reader(&self) -> io::Result<Box<dyn Read + '_>> {
        Ok(Box::new(self.reader_after(0)))
    }

    fn is_poisoned(&self) -> bool {
        self.poisoned
    }

    fn recover(&mut self) -> io::Result<()> {
        self.recover_after_failure()
    }

    /// Releases the write lock, unless the store is poisoned. Other processes could otherwise build on bytes of the
    /// failed write that never reached the disk.
    fn release(&mut self) {
        if self.poisoned {
            return;
        }
        if let Some(lock) = self.lock.take() {
            if let Some(upstream) = &self.upstream {
                unlock(upstream.as_ref());
            }
            lock.leave_in_order();
        }
    }

    /// Reacquires the write lock, and reads only what other processes have appended since (FILE-3).
    fn resume(&mut self, wait: LockTimeout) -> Result<Option<AppendedBytes<'_>>, OpenError> {
        if self.lock.is_some() {
            return Ok(None);
        }
        let lock = acquire(&self.storage, &self.layout, wait)?;
        let dir = self.layout.dir.clone();
        let (offset, tip) = self.known.unwrap_or((self.bytes(), self.contents.tip));

        self.check_last_line()?;
        let found = self.examine_the_rest(&lock).map_err(OpenError::io(&dir))?;
        // The segment is always reopened, because its path may name a different file now, even one of the same length.
        let sealed = self.contents.sealed.clone();
        self.contents = OpenSegments::adopt(&self.storage, &self.layout, sealed, found)?;

        if let Some(upstream) = self.upstream.clone()
            && let Err(error) = self.lock_upstream(upstream.as_ref(), wait)
        {
            if !matches!(error, UpstreamError::Copy { .. }) {
                lock.leave_in_order();
            }
            self.known = Some((offset, tip));
            return Err(error.into());
        }

        self.known = None;
        self.lock = Some(lock);
        Ok((self.bytes() > offset).then(|| AppendedBytes {
            offset,
            tip,
            bytes: Box::new(self.reader_after(offset)),
        }))
    }

    /// Always true for a released cache, because its files don't show what was appended to the upstream.
    fn may_have_grown(&self) -> bool {
        let is_at_end = || self.bookmark().is_at_end(&self.storage).unwrap_or(false);
        self.lock.is_none() && (self.is_copy() || !is_at_end())
    }
}

impl<S: Storage> Drop for FileStore<S> {
    fn drop(&mut self) {
        self.release();
    }
}

fn acquire<S: Storage>(
    storage: &S,
    layout: &Layout,
    wait: LockTimeout,
) -> Result<S::Lock, OpenError> {
    (storage.lock(&layout.lock, wait)).map_err(|error| OpenError::lock(&layout.dir, error))
}

/// Releases the lock of a ledger that was not modified, and preserves whether its last writer finished cleanly.
fn leave_as_found(lock: impl HeldLock) {
    if lock.was_left_in_order() {
        lock.leave_in_order();
    }
}

fn create_first_segment<S: Storage>(storage: &S, layout: &Layout) -> io::Result<()> {
    if layout.segments(storage)?.is_empty() {
        storage.create_new(&layout.segment(1))?;
    }
    Ok(())
}
