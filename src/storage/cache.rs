//! Bringing the files up to date with the [`Upstream`] that they cache.
//!
//! Most reads find nothing new. They take no lock, so a paused process can't hold them up, and they look only at the
//! end of the files, so their cost does not grow with the ledger.

use std::io::{self, Read as _, Seek as _, SeekFrom};

use super::backend::Storage;
use super::open::SegmentFile;
use super::prefix::place_of_last_line;
use super::upstream::has_rows_after;
use super::{FileStore, KnownPart, LedgerFiles, LockTimeout, OpenError, OpenOptions, Upstream};
use crate::chain::line::{Head, Line};
use crate::chain::place::CheckedPrefix;
use crate::chain::verify::DatedHead;

impl<S: Storage + Clone> LedgerFiles<S> {
    /// Fetches the rows that the files lack, and creates the files if there are none. On success, they have everything
    /// that `upstream` had when this was called. `head` is their last entry, if the caller knows it.
    ///
    /// # Errors
    /// [`OpenError::InUse`] if there are new rows, and another process keeps the files locked for longer than `wait`.
    #[doc(hidden)]
    pub fn refresh_from(
        &self,
        upstream: &dyn Upstream,
        head: Option<Head>,
        wait: LockTimeout,
    ) -> Result<(), OpenError> {
        let stored_head = || Some(self.stored_prefix()?.tip.head);
        let is_current = |head: Option<Head>| match head {
            Some(head) => has_rows_after(upstream, &head).map(|has_more| !has_more),
            None => Ok(false),
        };
        if is_current(head.or_else(stored_head))? {
            return Ok(());
        }

        match self.open_cache(wait) {
            Ok(mut cache) => Ok(cache.catch_up(upstream)?),
            // The lock's holder may have fetched the rows meanwhile.
            Err(OpenError::InUse { .. }) if is_current(stored_head())? => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Returns whether nothing has been fetched yet.
    pub(crate) fn has_no_entries(&self) -> bool {
        match self.segment_files() {
            Ok(segments) => segments.iter().all(|segment| segment.bytes == 0),
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        }
    }

    /// Opens the files without reading them. Whoever replays them notices any damage.
    fn open_cache(&self, wait: LockTimeout) -> Result<FileStore<S>, OpenError> {
        let prefix = self.stored_prefix();
        let options = OpenOptions {
            known: prefix.map_or(KnownPart::Nothing, KnownPart::Prefix),
            ..OpenOptions::from(wait)
        };
        match self.open_store(options) {
            Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {}
            opened => return opened,
        }
        match FileStore::create_on(self.storage.clone(), self.dir(), options) {
            // Another process has started at the same time, and was quicker.
            Err(OpenError::Exists { .. }) => self.open_store(options),
            created => created,
        }
    }

    /// All of the files as a prefix. `None` unless they end with a complete batch; opening them then finds out why.
    fn stored_prefix(&self) -> Option<CheckedPrefix> {
        let place = place_of_last_line(&self.storage, &self.segment_files().ok()?).ok()??;
        let mut file = self
            .storage
            .open(&self.layout.segment(place.segment))
            .ok()?;
        file.seek(SeekFrom::Start(place.end - place.line)).ok()?;
        let mut bytes = Vec::new();
        file.take(place.line).read_to_end(&mut bytes).ok()?;

        let line = Line::decode(bytes.strip_suffix(b"\n")?).ok()?;
        if !line.hash_matches() || !line.batch.is_last() {
            return None;
        }
        let tip = DatedHead {
            head: Head {
                seq: line.seq,
                hash: line.entry_hash,
            },
            timestamp: Some(line.timestamp),
        };
        Some(CheckedPrefix { tip, place })
    }

    fn segment_files(&self) -> io::Result<Vec<SegmentFile>> {
        let mut segments = Vec::new();
        for first_seq in self.layout.segments(&self.storage)? {
            let path = self.layout.segment(first_seq);
            segments.push(SegmentFile {
                first_seq,
                bytes: self.storage.len(&path)?,
                path,
            });
        }
        Ok(segments)
    }
}
