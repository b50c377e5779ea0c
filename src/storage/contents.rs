//! A writer's segments, and the rollover from a full segment to the next.

use std::io;

use super::backend::{Storage, StorageFile as _};
use super::diagnosis::SegmentDiagnosis;
use super::layout::Layout;
use super::open::{ExaminedSegments, OpenError, SegmentFile};
use super::recovery;
use super::seals::{RunningHash, SegmentHashes, digest, hash_of};
use crate::chain::verify::DatedHead;
use crate::values::digest::Digest;

/// The segments of a ledger that is open for writing.
#[derive(Debug)]
pub(super) struct OpenSegments<S: Storage> {
    /// The segments that are never written to again.
    pub(super) sealed: Vec<SegmentFile>,
    seals: SegmentHashes,
    pub(super) active: SegmentFile,
    /// The active segment, open at its end.
    pub(super) file: S::File,
    /// The hash of the active segment so far; `None` if its beginning was not read.
    pub(super) hash: Option<RunningHash>,
    pub(super) tip: DatedHead,
    /// True if a rollover was started and has not finished.
    pub(super) is_rolling: bool,
}

impl<S: Storage> OpenSegments<S> {
    /// Prepares the examined segments for appending: quarantines a torn tail, and finishes an interrupted rollover.
    /// `sealed` lists the segments before those in `found`.
    pub(super) fn adopt(
        storage: &S,
        layout: &Layout,
        mut sealed: Vec<SegmentFile>,
        mut found: ExaminedSegments,
    ) -> Result<Self, OpenError> {
        let path = &layout.dir;
        if let SegmentDiagnosis::Refused(refusal) = found.diagnosis {
            let path = path.clone();
            return Err(OpenError::Refused { path, refusal });
        }
        let Some(active) = found.segments.pop() else {
            return Err(OpenError::NotInitialized { path: path.clone() });
        };

        let mut file = storage
            .open_append(&active.path)
            .map_err(OpenError::io(path))?;
        if let SegmentDiagnosis::Torn {
            keep_bytes, tail, ..
        } = found.diagnosis
        {
            recovery::set_aside(storage, layout, &mut file, keep_bytes, &tail)
                .map_err(OpenError::io(path))?;
        }

        sealed.append(&mut found.segments);
        let mut contents = Self {
            sealed,
            seals: found.seals,
            active,
            file,
            hash: found.end.known.hash,
            tip: found.end.start.tip,
            is_rolling: false,
        };
        contents
            .complete_seals(storage, layout, &found.hashes)
            .map_err(OpenError::io(path))?;
        Ok(contents)
    }

    /// Adds the seals that are missing, and finishes a rollover that a crash interrupted (FILE-2). A segment is read
    /// only if it has no seal and its hash is not in `known`.
    fn complete_seals(
        &mut self,
        storage: &S,
        layout: &Layout,
        known: &[(u64, Digest)],
    ) -> io::Result<()> {
        let mut is_missing = false;
        for segment in &self.sealed {
            if self.seals.of(segment.first_seq).is_some() {
                continue;
            }
            let known_at = known.binary_search_by_key(&segment.first_seq, |hash| hash.0);
            let hash = match known_at.ok().and_then(|at| known.get(at)) {
                Some((_, hash)) => *hash,
                None => digest(&hash_of(storage, &segment.path, segment.bytes)?),
            };
            is_missing |= self.seals.add(segment.first_seq, hash);
        }
        if is_missing {
            self.seals.write(storage, layout)?;
            storage.sync_dir(&layout.ledger)?;
        }

        // A sealed segment must never grow, so its successor has to be created first.
        if self.seals.of(self.active.first_seq).is_some() {
            self.roll(storage, layout)?;
        }
        Ok(())
    }

    /// Seals the active segment and starts the next. A crash may follow any step, so every step is idempotent (FILE-2).
    pub(super) fn roll(&mut self, storage: &S, layout: &Layout) -> io::Result<()> {
        self.is_rolling = true;
        self.file.sync()?;

        let mut seals = self.seals.clone();
        let hash = match self.hash.take() {
            Some(hash) => hash,
            None => hash_of(storage, &self.active.path, self.active.bytes)?,
        };
        let is_new = seals.add(self.active.first_seq, digest(&hash));
        self.hash = Some(hash);
        if is_new {
            seals.write(storage, layout)?;
        }

        let first_seq = self.tip.head.seq.saturating_add(1);
        let path = layout.segment(first_seq);
        if storage.exists(&path)? {
            // An earlier attempt made it. Nothing was ever written to it.
            storage.remove(&path)?;
        }
        let file = storage.create_new(&path)?;
        storage.sync_dir(&layout.ledger)?;

        let next = SegmentFile {
            first_seq,
            path,
            bytes: 0,
        };
        self.sealed.push(std::mem::replace(&mut self.active, next));
        self.seals = seals;
        self.file = file;
        self.hash = Some(RunningHash::new());
        self.is_rolling = false;
        Ok(())
    }

    pub(super) fn segments(&self) -> Vec<&SegmentFile> {
        self.sealed.iter().chain([&self.active]).collect()
    }

    /// Returns the total length of the segments before the active one.
    pub(super) fn offset_of_active(&self) -> u64 {
        self.sealed.iter().map(|segment| segment.bytes).sum()
    }
}
