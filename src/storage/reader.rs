//! Reading a ledger without ever writing to it.

use std::io::{self, Read, Seek as _, SeekFrom};
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{iter, thread, vec};

use super::backend::{Disk, Storage};
use super::bookmark::{self, Bookmark};
use super::diagnosis::{LedgerDamage, SegmentDiagnosis, TornTail};
use super::file::KnownPart;
use super::layout::Layout;
use super::open::{
    AcknowledgedLines, OpenError, SegmentFile, check_found, examine_after, examine_skipping,
};
use super::seals::{SegmentHashes, digest, hash_of};
use crate::chain::line::LinePosition;
use crate::chain::place::CheckedPrefix;
use crate::chain::verify::DatedHead;

/// A ledger for readers: takes no lock, writes nothing, and works beside a writer.
///
/// A torn tail is not an error for a reader, because a writer may be in the middle of an append.
#[derive(Debug)]
pub struct LedgerReader<S: Storage = Disk> {
    storage: S,
    segments: Vec<SegmentFile>,
    diagnosis: SegmentDiagnosis,
}

impl LedgerReader {
    /// Opens the ledger in `dir`.
    ///
    /// # Errors
    /// [`OpenError`] if there is no ledger or it can't be read. Damage is reported by [`refusal`](Self::refusal)
    /// instead.
    pub fn open(dir: &Path) -> Result<Self, OpenError> {
        Self::open_on(Disk, dir)
    }

    /// Like [`open`](Self::open), but reads only the current segment.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub(crate) fn open_last_file(dir: &Path) -> Result<Self, OpenError> {
        Self::open_skipping(Disk, dir, KnownPart::OlderFiles)
    }

    /// Reads only what follows `prefix`, and the segments from the one that starts with line `changed` on. Returns
    /// `None` unless all of that is intact and includes the last line of `prefix`.
    pub(crate) fn open_after(
        dir: &Path,
        prefix: &CheckedPrefix,
        changed: Option<u64>,
    ) -> Option<Self> {
        let examined = examine_after(&Disk, &Layout::new(dir), prefix, changed).ok()??;
        let reader = Self {
            storage: Disk,
            segments: examined.segments,
            diagnosis: examined.diagnosis,
        };
        (reader.tip()?.head.seq >= prefix.tip.head.seq).then_some(reader)
    }
}

impl<S: Storage> LedgerReader<S> {
    /// Opens the ledger in `dir` on the given storage.
    ///
    /// # Errors
    /// As [`open`](LedgerReader::open).
    pub(crate) fn open_on(storage: S, dir: &Path) -> Result<Self, OpenError> {
        Self::open_skipping(storage, dir, KnownPart::Nothing)
    }

    fn open_skipping(storage: S, dir: &Path, known: KnownPart) -> Result<Self, OpenError> {
        let layout = Layout::new(dir);
        check_found(&storage, &layout)?;
        let examined = examine_skipping(&storage, &layout, AcknowledgedLines::default(), known)
            .map_err(OpenError::io(dir))?;
        match &examined.diagnosis {
            SegmentDiagnosis::Clean { tip, .. } | SegmentDiagnosis::Torn { tip, .. }
                if tip.head.seq == 0 =>
            {
                let path = dir.to_owned();
                Err(OpenError::NotInitialized { path })
            }
            _ => Ok(Self {
                storage,
                segments: examined.segments,
                diagnosis: examined.diagnosis,
            }),
        }
    }

    /// The state in which the ledger was found.
    #[must_use]
    #[cfg(test)]
    pub(crate) const fn diagnosis(&self) -> &SegmentDiagnosis {
        &self.diagnosis
    }

    /// The last line of the last complete batch; `None` if anything is damaged.
    #[must_use]
    pub const fn tip(&self) -> Option<&DatedHead> {
        match &self.diagnosis {
            SegmentDiagnosis::Clean { tip, .. } | SegmentDiagnosis::Torn { tip, .. } => Some(tip),
            SegmentDiagnosis::Refused(_) => None,
        }
    }

    /// Returns the bytes after the last complete batch, from a crash or from an append in progress (FILE-3).
    #[must_use]
    pub const fn tail(&self) -> Option<&TornTail> {
        match &self.diagnosis {
            SegmentDiagnosis::Torn { tail, .. } => Some(tail),
            _ => None,
        }
    }

    /// The damage, if there is any.
    #[must_use]
    pub const fn refusal(&self) -> Option<&LedgerDamage> {
        match &self.diagnosis {
            SegmentDiagnosis::Refused(refusal) => Some(refusal),
            _ => None,
        }
    }

    /// Syncs the ledger and returns a bookmark after its last complete batch.
    ///
    /// # Errors
    /// [`OpenError`] if the ledger in `dir` is damaged, or can't be synced.
    pub fn bookmark(&self, dir: &Path) -> Result<Bookmark, OpenError> {
        let refused = |refusal: &LedgerDamage| OpenError::Refused {
            path: dir.to_owned(),
            refusal: refusal.clone(),
        };
        let tip = match &self.diagnosis {
            SegmentDiagnosis::Clean { tip, .. } | SegmentDiagnosis::Torn { tip, .. } => *tip,
            SegmentDiagnosis::Refused(refusal) => return Err(refused(refusal)),
        };
        let not_found = || OpenError::NotFound {
            path: dir.to_owned(),
        };
        let last = self.segments.last().ok_or_else(not_found)?;
        bookmark::sync(&self.storage, last).map_err(OpenError::io(dir))?;
        let before = self.bytes() - last.bytes;
        Ok(Bookmark::new(tip, last.clone(), before))
    }

    /// Reads the raw bytes from the first line. It yields only complete batches, unless the ledger is damaged. Then it
    /// yields every byte, so that a verifier runs into the damage itself.
    #[must_use]
    pub fn reader(&self) -> SegmentReader<'_, S> {
        self.reader_after(0)
    }

    /// As [`reader`](Self::reader), without the first `bytes` bytes.
    #[must_use]
    pub fn reader_after(&self, bytes: u64) -> SegmentReader<'_, S> {
        SegmentReader::skipping(&self.storage, self.segments.iter().collect(), bytes)
    }

    /// Returns how many bytes [`reader`](Self::reader) yields.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.bytes).sum()
    }

    /// Returns the segment that would contain a line, and the number of that segment's first line.
    #[must_use]
    pub fn segment_of(&self, seq: u64) -> Option<(&Path, u64)> {
        let segment = self.segments.iter().rfind(|it| it.first_seq <= seq)?;
        Some((&segment.path, segment.first_seq))
    }

    /// Returns the offset of each segment in the bytes that [`reader`](Self::reader) yields.
    #[must_use]
    pub(crate) fn segment_starts(&self) -> Vec<u64> {
        let starts = self.segments.iter().scan(0, |start, segment| {
            let this = *start;
            *start += segment.bytes;
            Some(this)
        });
        starts.collect()
    }
}

/// A ledger's segments, listed but not read.
///
/// This is for replay, which verifies every line itself, so that nothing is read and hashed twice. Call
/// [`fits`](Self::fits) afterwards to check the file structure. If anything is wrong or the tail is torn, use
/// [`LedgerReader`] for a diagnosis.
#[derive(Debug)]
pub(crate) struct UnreadLedger<S: Storage = Disk> {
    storage: S,
    segments: Vec<SegmentFile>,
    seals: SegmentHashes,
}

impl UnreadLedger {
    /// Lists the segments in `dir`; `None` if they or their seals can't be listed.
    #[must_use]
    pub(crate) fn list(dir: &Path) -> Option<Self> {
        Self::list_on(Disk, dir).ok()?
    }
}

impl<S: Storage> UnreadLedger<S> {
    /// As [`list`](UnreadLedger::list), on the given storage.
    pub(crate) fn list_on(storage: S, dir: &Path) -> io::Result<Option<Self>> {
        let layout = Layout::new(dir);
        // The seals are read first. A writer may be sealing meanwhile, but a segment that has a seal never changes
        // again.
        let Ok(seals) = SegmentHashes::read(&storage, &layout)? else {
            return Ok(None);
        };

        let segment = |first_seq| {
            let path = layout.segment(first_seq);
            let bytes = storage.len(&path)?;
            Ok(SegmentFile {
                first_seq,
                path,
                bytes,
            })
        };
        let numbers = layout.segments(&storage)?.into_iter();
        let segments = numbers.map(segment).collect::<io::Result<_>>()?;

        Ok(Some(Self {
            seals,
            segments,
            storage,
        }))
    }

    /// The raw bytes from the first line to the last byte.
    #[must_use]
    pub(crate) fn reader(&self) -> SegmentReader<'_, S> {
        SegmentReader::skipping(&self.storage, self.segments.iter().collect(), 0)
    }

    /// Returns how many bytes [`reader`](Self::reader) yields.
    #[must_use]
    pub(crate) fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.bytes).sum()
    }

    /// Returns whether the segments match a verified history that ends with line `last`: each starts with the batch in
    /// its name, and no sealed segment is missing. [`seals_hold`](Self::seals_hold) checks the seals' hashes.
    #[must_use]
    pub(crate) fn fits(&self, last: u64) -> bool {
        let all_start = self.segments.iter().enumerate().all(|(index, segment)| {
            if index == 0 {
                segment.first_seq == 1
            } else if segment.bytes == 0 {
                index + 1 == self.segments.len() && segment.first_seq == last.saturating_add(1)
            } else {
                self.starts_batch(segment).unwrap_or(false)
            }
        });

        let is_there = |first_seq| {
            let at = (self.segments).binary_search_by_key(&first_seq, |segment| segment.first_seq);
            at.is_ok_and(|at| self.segments.get(at).is_some_and(|it| it.bytes > 0))
        };
        all_start && self.seals.first_seqs().all(is_there)
    }

    /// Syncs the ledger and returns a bookmark at its end. `tip` is its last line.
    #[must_use]
    pub(crate) fn bookmark(&self, tip: DatedHead) -> Option<Bookmark> {
        let last = self.segments.last()?;
        bookmark::sync(&self.storage, last).ok()?;
        Some(Bookmark::new(tip, last.clone(), self.bytes() - last.bytes))
    }

    fn seal_holds(&self, segment: &SegmentFile) -> bool {
        self.seals.of(segment.first_seq).is_none_or(|seal| {
            let hash = hash_of(&self.storage, &segment.path, segment.bytes);
            hash.is_ok_and(|hash| digest(&hash) == *seal)
        })
    }

    /// Returns whether a segment's first line starts a batch and has the number in the segment's name. If so, no batch
    /// spans two segments there.
    fn starts_batch(&self, segment: &SegmentFile) -> io::Result<bool> {
        let mut head = Vec::new();
        let file = self.storage.open(&segment.path)?;
        file.take(128).read_to_end(&mut head)?;
        let position = LinePosition::parse(&head);
        Ok(position.is_ok_and(|it| it.seq == segment.first_seq && it.batch.index == 1))
    }
}

impl UnreadLedger {
    /// Returns whether every seal is the hash of its segment. This reads all sealed segments, on all cores.
    #[must_use]
    pub(crate) fn seals_hold(&self) -> bool {
        let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let next = AtomicUsize::new(0);
        let hold_from_next = || {
            let mut left =
                iter::from_fn(|| self.segments.get(next.fetch_add(1, Ordering::Relaxed)));
            left.all(|segment| self.seal_holds(segment))
        };

        thread::scope(|scope| {
            let helpers: Vec<_> = (1..threads.min(self.segments.len()))
                .map(|_| scope.spawn(hold_from_next))
                .collect();
            let mine = hold_from_next();
            helpers
                .into_iter()
                .all(|helper| helper.join().unwrap_or(false))
                && mine
        })
    }
}

/// Reads segments one after the other, each up to a known length.
#[derive(Debug)]
pub struct SegmentReader<'a, S: Storage> {
    storage: &'a S,
    segments: vec::IntoIter<&'a SegmentFile>,
    current: Option<S::File>,
    /// How many bytes of the current segment are still to be read.
    left: u64,
    /// How many bytes are still to be skipped before the first one is read.
    skip: u64,
}

impl<'a, S: Storage> SegmentReader<'a, S> {
    /// Creates a reader that skips the first `bytes` bytes.
    pub(super) fn skipping(storage: &'a S, segments: Vec<&'a SegmentFile>, bytes: u64) -> Self {
        Self {
            storage,
            segments: segments.into_iter(),
            current: None,
            left: 0,
            skip: bytes,
        }
    }

    /// Moves to the next segment that has bytes to read, if the current one has none. Returns `false` after the last.
    fn advance(&mut self) -> io::Result<bool> {
        while self.left == 0 {
            let Some(segment) = self.segments.next() else {
                return Ok(false);
            };
            let skipped = self.skip.min(segment.bytes);
            self.skip -= skipped;
            self.left = segment.bytes - skipped;
            if self.left > 0 {
                let mut file = self.storage.open(&segment.path)?;
                file.seek(SeekFrom::Start(skipped))?;
                self.current = Some(file);
            }
        }
        Ok(true)
    }
}

impl<S: Storage> Read for SegmentReader<'_, S> {
    /// Fails if a segment has shrunk, so that truncation never looks like the end of the ledger.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() || !self.advance()? {
            return Ok(0);
        }
        let Some(file) = &mut self.current else {
            return Ok(0);
        };
        let read = file.take(self.left).read(buffer)?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.left -= read as u64;
        Ok(read)
    }
}
