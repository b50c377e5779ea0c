//! Incremental reading, for processes that follow a ledger without writing to it.
//!
//! Readers take no lock, so they never block a writer. Data is synced before it is returned, because a writer may not
//! have acknowledged it yet, and a reader must not report what a power loss could still undo.

use std::io;
use std::path::PathBuf;

use super::backend::{Storage, StorageFile as _};
use super::diagnosis::{KnownBytes, LedgerDamage, SegmentDiagnosis, SegmentStart};
use super::file::{FileStore, OpenOptions};
use super::layout::Layout;
use super::open::{AcknowledgedLines, OpenError, ScanPosition, SegmentFile, examine};
use super::prefix::{last_line_differs, place_of_last_line};
use super::reader::SegmentReader;
use super::{AppendedBytes, LedgerFiles};
use crate::chain::line::Head;
use crate::chain::place::{CheckedPrefix, FilePosition};
use crate::chain::verify::DatedHead;

/// The position after a complete batch at which a reader stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bookmark {
    tip: DatedHead,
    /// The last segment that was read. Its `bytes` is the length that was read.
    segment: SegmentFile,
    /// The total length of the earlier segments.
    before: u64,
    /// The path that the next segment would have if it started here; `None` if the current segment is still empty.
    next: Option<PathBuf>,
}

impl Bookmark {
    pub(super) fn new(tip: DatedHead, segment: SegmentFile, before: u64) -> Self {
        let next = tip.head.seq.saturating_add(1);
        let path = segment.path.with_file_name(Layout::segment_name(next));
        Self {
            tip,
            next: (next != segment.first_seq).then_some(path),
            segment,
            before,
        }
    }

    /// The last entry that was read.
    #[must_use]
    pub const fn head(&self) -> &Head {
        &self.tip.head
    }

    /// Returns whether the ledger ends at this bookmark. A new entry either lengthens the segment or starts the next
    /// one, so two lookups are enough.
    pub(super) fn is_at_end<S: Storage>(&self, storage: &S) -> io::Result<bool> {
        if storage.len(&self.segment.path)? != self.segment.bytes {
            return Ok(false);
        }
        match &self.next {
            Some(next) => Ok(!storage.exists(next)?),
            None => Ok(true),
        }
    }

    /// Returns whether this bookmark is further along than `other`.
    #[must_use]
    pub fn is_after(&self, other: &Self) -> bool {
        let reached = |it: &Self| (it.tip.head.seq, it.segment.first_seq, it.segment.bytes);
        reached(self) > reached(other)
    }

    /// The bookmark's offset from the ledger's first byte.
    pub(crate) const fn offset(&self) -> u64 {
        self.before.saturating_add(self.segment.bytes)
    }

    const fn position(&self) -> ScanPosition {
        ScanPosition {
            first_seq: self.segment.first_seq,
            known: KnownBytes {
                bytes: self.segment.bytes,
                hash: None,
            },
            start: SegmentStart {
                tip: self.tip,
                offset: self.before,
            },
        }
    }
}

/// Complete batches that were appended after a bookmark.
#[derive(Debug)]
pub struct AppendedBatches<'a, S: Storage> {
    storage: &'a S,
    from: &'a Bookmark,
    segments: Vec<SegmentFile>,
    /// The bookmark after the last of these batches.
    pub end: Bookmark,
}

impl<S: Storage> AppendedBatches<'_, S> {
    /// Returns the appended bytes. They are empty if only a new segment was started.
    #[must_use]
    pub fn appended(&self) -> AppendedBytes<'_> {
        let segments = self.segments.iter().collect();
        AppendedBytes {
            offset: self.from.offset(),
            tip: self.from.tip,
            bytes: Box::new(SegmentReader::skipping(
                self.storage,
                segments,
                self.from.segment.bytes,
            )),
        }
    }
}

impl<S: Storage> LedgerFiles<S> {
    /// Returns whether the ledger ends exactly at a bookmark. This takes at most two metadata lookups and opens no
    /// file.
    ///
    /// # Errors
    /// If the files can't be examined.
    pub fn end_at(&self, bookmark: &Bookmark) -> io::Result<bool> {
        bookmark.is_at_end(&self.storage)
    }

    /// Describes the ledger up to a bookmark as a verified prefix, which a writer can then skip when it opens the
    /// ledger. Returns `None` if the bookmark's segment is still empty.
    ///
    /// # Errors
    /// If its last line can't be read.
    pub(crate) fn prefix_of(&self, bookmark: &Bookmark) -> io::Result<Option<CheckedPrefix>> {
        let place = place_of_last_line(&self.storage, [&bookmark.segment])?;
        Ok(place.map(|place| CheckedPrefix {
            tip: bookmark.tip,
            place: FilePosition {
                before: bookmark.before,
                ..place
            },
        }))
    }

    /// Opens the ledger for writing.
    ///
    /// # Errors
    /// As [`FileStore::open`].
    pub(crate) fn open_store(&self, options: OpenOptions) -> Result<FileStore<S>, OpenError>
    where
        S: Clone,
    {
        FileStore::open_on(self.storage.clone(), &self.layout.dir, options)
    }

    /// Syncs and returns what was appended after a bookmark, or `None` if that is not a complete batch yet.
    ///
    /// # Errors
    /// [`OpenError`] if the ledger is damaged, or is not the one that was read before.
    pub fn after<'a>(
        &'a self,
        from: &'a Bookmark,
    ) -> Result<Option<AppendedBatches<'a, S>>, OpenError> {
        let (storage, dir) = (&self.storage, &self.layout.dir);
        let refused = |refusal| OpenError::Refused {
            path: dir.clone(),
            refusal,
        };

        let Bookmark { segment, tip, .. } = from;
        let is_replaced = last_line_differs(storage, &segment.path, segment.bytes, &tip.head);
        if is_replaced.map_err(OpenError::io(dir))? {
            return Err(refused(LedgerDamage::replaced(tip, from.offset())));
        }

        let found = examine(
            storage,
            &self.layout,
            AcknowledgedLines::default(),
            from.position(),
        );
        let found = found.map_err(OpenError::io(dir))?;
        if let SegmentDiagnosis::Refused(refusal) = found.diagnosis {
            return Err(refused(refusal));
        }

        let Some(last) = found.segments.last() else {
            return Ok(None);
        };
        let end = Bookmark::new(found.end.start.tip, last.clone(), found.end.start.offset);
        if end == *from {
            return Ok(None);
        }

        sync(storage, last).map_err(OpenError::io(dir))?;
        Ok(Some(AppendedBatches {
            storage,
            from,
            segments: found.segments,
            end,
        }))
    }
}

/// Syncs a segment. The earlier segments were already synced when they were sealed.
pub(super) fn sync<S: Storage>(storage: &S, segment: &SegmentFile) -> io::Result<()> {
    storage.open(&segment.path)?.sync()
}
