//! Opening a ledger from a snapshot and the entries after it.
//!
//! A snapshot is used only if the ledger has the snapshot's last entry at the same position, and each earlier segment
//! is either untouched or still a hash chain up to that entry. This ensures that the snapshot is the result of
//! replaying exactly those bytes. In case of any doubt, the ledger is replayed in full, and that replay gives the
//! result or the error.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::history::{Start, replay_if_good, replay_with_pager};
use super::pager::{Pager, Pages, REPLAY_WINDOW};
use super::progress::{OnProgress, Progress, Watched, Watcher};
use super::snapshot::{
    BackgroundWrite, Draft, Manifest, PageFile, Rebuild, SnapshotDir, measure, reading_pages,
};
use super::{LedgerError, LedgerView, SharedVerifier};
use crate::chain::line::Head;
use crate::replay::ReplayResult;
use crate::storage::stamps::Stamps;
use crate::storage::{LedgerFiles, LedgerReader, UnreadLedger};

/// Fewer entries than this are quicker to replay than to save.
const INTERVAL: u64 = 32;

/// Up to this ledger size, writing a whole snapshot causes no noticeable delay.
const SMALL_LEDGER_BYTES: u64 = 4 << 20;

/// Opens one ledger directory, and keeps its snapshot.
///
/// Failing to write a snapshot is never an error: the next opening only takes longer.
#[derive(Clone)]
pub struct ViewLoader {
    dir: PathBuf,
    verifier: SharedVerifier,
    snapshot: Option<SnapshotDir>,
    /// Shared by the clones, so the last one to be dropped waits for it.
    background: Arc<BackgroundWrite>,
    is_read_only: bool,
    on_progress: Option<OnProgress>,
    /// How many entries a full replay keeps in memory. Only tests change it.
    pub(super) window: u64,
}

impl ViewLoader {
    /// A loader without a snapshot.
    #[must_use]
    pub fn new(dir: &Path, verifier: SharedVerifier) -> Self {
        Self {
            dir: dir.to_owned(),
            verifier,
            snapshot: None,
            background: Arc::default(),
            is_read_only: false,
            on_progress: None,
            window: REPLAY_WINDOW,
        }
    }

    /// Returns the verifier for the signatures in entries.
    #[must_use]
    pub fn verifier(&self) -> SharedVerifier {
        SharedVerifier::clone(&self.verifier)
    }

    /// Replaces the verifier.
    pub fn set_verifier(&mut self, verifier: SharedVerifier) {
        self.verifier = verifier;
    }

    /// Keeps the snapshot in `dir`. The snapshot is trusted, so no other user may have write access there.
    pub fn set_snapshot_dir(&mut self, dir: Option<PathBuf>) {
        self.snapshot = dir.map(SnapshotDir);
    }

    /// With `true`, an existing snapshot is still used, but is never written or removed.
    pub const fn set_read_only(&mut self, is_read_only: bool) {
        self.is_read_only = is_read_only;
    }

    /// Sets the callback that receives a replay's progress.
    pub fn set_on_progress(&mut self, on_progress: Option<OnProgress>) {
        self.on_progress = on_progress;
    }

    /// Calls the progress callback, if there is one.
    pub fn report(&self, progress: Progress) {
        if let Some(on_progress) = &self.on_progress {
            on_progress(progress);
        }
    }

    /// Gives the same result as [`LedgerView::open_checked`].
    pub fn open(&self, checked: Option<Head>) -> Result<LedgerView, LedgerError> {
        match self.resume(checked) {
            Some(view) => Ok(view),
            None => self.replay(checked),
        }
    }

    /// Replays every entry, and replaces the snapshot.
    pub fn replay(&self, checked: Option<Head>) -> Result<LedgerView, LedgerError> {
        let view = self.replay_into_snapshot(checked);
        if let Err(LedgerError::Replay(_) | LedgerError::Open(_)) = view {
            // Bit rot changes no stamp, so the snapshot would hide it from other commands.
            self.discard();
        }
        view
    }

    fn replay_into_snapshot(&self, checked: Option<Head>) -> Result<LedgerView, LedgerError> {
        let verifier = self.verifier.as_ref();
        let open = |pager: &mut Pager<'_>| {
            self.watching(|watcher| {
                LedgerView::open_watched(&self.dir, verifier, checked, watcher, pager)
            })
        };
        // Without stamps, the next opening checks the hashes of all segments.
        let stamps = Stamps::of(&self.files()).unwrap_or_default();

        let (view, pages) = self.paging_out(open)?;
        let published = match pages {
            Pages::InMemory if is_small(&view) || self.writable().is_none() => {
                self.create(&view, stamps);
                return Ok(view);
            }
            Pages::InMemory => {
                self.create_in_background(&view, stamps);
                return Ok(view);
            }
            Pages::InDraft(draft) => self.publish(draft, &view, stamps),
            Pages::InLog(_) => return Ok(view),
            Pages::Orphaned => None,
        };
        if let Some(published) = published {
            return Ok(published);
        }

        // The disk has failed. This view would keep a useless file open, whose space the ledger may need.
        drop(view);
        open(&mut Pager::in_memory())
    }

    /// Runs a full replay that pages out. If a page can't be read back, it runs the replay again in memory.
    fn paging_out<T>(
        &self,
        replay: impl Fn(&mut Pager<'_>) -> Result<T, LedgerError>,
    ) -> Result<(T, Pages), LedgerError> {
        let begin_draft = || {
            let ledger_bytes = UnreadLedger::list(&self.dir)?.bytes();
            Draft::begin(self.writable()?, self.files(), ledger_bytes).ok()
        };
        let begin = || begin_draft().map_or_else(Pages::temporary, Pages::InDraft);
        let mut pager = Pager::new(self.window, &begin);
        if let Ok(outcome) = reading_pages(|| replay(&mut pager)) {
            return Ok((outcome?, pager.into_pages()));
        }
        drop(pager);
        Ok((replay(&mut Pager::in_memory())?, Pages::InMemory))
    }

    /// Makes `draft` the snapshot, and returns a view that equals `view` and can rebuild a damaged page.
    fn publish(&self, mut draft: Draft, view: &LedgerView, stamps: Stamps) -> Option<LedgerView> {
        let manifest = draft.publish(view, stamps).ok()?;
        let pages = draft.log.open_pages(self.rebuild(&manifest)).ok()?;
        let replayed = manifest.replayed(&pages)?;
        Some(LedgerView::new(replayed, view.bookmark().clone()))
    }

    /// Replays only the entries after the snapshot; `None` if that can't be done.
    #[must_use]
    pub fn resume(&self, checked: Option<Head>) -> Option<LedgerView> {
        self.watching(|watcher| self.resume_watched(checked, watcher))
    }

    fn resume_watched(&self, checked: Option<Head>, watcher: Watcher<'_>) -> Option<LedgerView> {
        let snapshot = self.snapshot()?;
        let manifest = snapshot.manifest()?;
        let pages = snapshot.open_pages(self.rebuild(&manifest)).ok()?;
        let mut replayed = manifest.replayed(&pages)?;

        let files = self.files();
        let prefix = manifest.prefix();
        let stamps = Stamps::of(&files).ok()?;
        let changed = stamps.first_changed(&manifest.stamps);
        let reader = LedgerReader::open_after(&self.dir, &prefix, changed)?;

        let offset = prefix.place.offset();
        let tail_bytes = reader.bytes().checked_sub(offset)?;
        if tail_bytes > 0 {
            let tail = Watched::new(reader.reader_after(offset), tail_bytes, watcher);
            let checked = checked.filter(|checked| checked.seq > manifest.head.seq);
            let start = Start::After(replayed, offset);
            let verifier = self.verifier.as_ref();
            let begin = || self.pages_for_tail(&pages);
            let mut pager = Pager::new(self.window, &begin);
            let replay = || replay_if_good(start, tail, verifier, checked, &mut pager);
            replayed = reading_pages(replay).ok()??;
        }
        let bookmark = reader.bookmark(&self.dir).ok()?;
        if *bookmark.head() != replayed.head {
            return None;
        }
        let view = LedgerView::new(replayed, bookmark);

        let tail_entries = view.head.seq - manifest.head.seq;
        if !self.is_read_only && tail_entries >= INTERVAL.min(self.window) {
            let advanced = reading_pages(|| snapshot.advance(&view, &files, &pages, stamps));
            if let Ok(Ok(advanced)) = advanced
                && tail_entries >= self.window
            {
                // A state that was paged out can't rebuild a damaged page, so it is opened like any other snapshot.
                let pages = snapshot.open_pages(self.rebuild(&advanced)).ok()?;
                let replayed = advanced.replayed(&pages)?;
                return Some(LedgerView::new(replayed, view.bookmark().clone()));
            }
        } else if !self.is_read_only && !stamps.equals(&manifest.stamps) {
            let _ = snapshot.restamp(manifest, &pages, stamps);
        }
        Some(view)
    }

    /// A long tail is paged out to the snapshot's own file, which has all earlier pages already.
    fn pages_for_tail(&self, pages: &PageFile) -> Pages {
        match self.writable().map(|snapshot| snapshot.extend(pages)) {
            Some(Ok(log)) => Pages::InLog(log),
            _ => Pages::temporary(),
        }
    }

    /// Updates the snapshot after this process has reached `view`. To stay quick, it writes a whole new snapshot only
    /// for a small ledger.
    pub fn refresh(&self, view: &LedgerView) {
        if is_small(view) {
            self.save(view);
        } else {
            self.try_advance_to(view);
        }
    }

    /// As [`refresh`](Self::refresh), but writes a whole snapshot of any size if there is none.
    pub fn save(&self, view: &LedgerView) {
        if view.head.seq >= INTERVAL && !self.try_advance_to(view) {
            // The files may have changed since `view` was read, so the snapshot starts without stamps. The second call
            // verifies the files and stamps them.
            self.create(view, Stamps::default());
            self.try_advance_to(view);
        }
    }

    /// Tries to advance the existing snapshot to the end of the ledger. Returns whether there is a usable snapshot.
    fn try_advance_to(&self, view: &LedgerView) -> bool {
        self.writable().is_some() && self.resume_watched(Some(view.head), &|_| Ok(())).is_some()
    }

    /// Replays every entry of `view` with its signatures, and checks that this gives the same state.
    ///
    /// # Errors
    /// If it doesn't, or `is_cancelled` returns true.
    pub fn verify(
        &self,
        view: &LedgerView,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<(), LedgerError> {
        let stamps = Stamps::of(&self.files())?;
        let watcher = |_| match is_cancelled() {
            true => Err(io::Error::other("cancelled")),
            false => Ok(()),
        };
        let offset = view.bookmark().offset();
        let ((files, replayed), pages) =
            self.paging_out(|pager| self.replay_up_to(view.head, offset, None, &watcher, pager))?;
        if !files.seals_hold() {
            return Err(io::Error::other("a segment does not match its seal").into());
        }

        let (hash, bytes_in_memory) = measure(&replayed.state);
        if hash != measure(&view.state).0 || replayed.merkle != view.merkle {
            let problem =
                "the snapshot that this process started from is not the state of its entries";
            return Err(io::Error::other(problem).into());
        }

        let replayed = LedgerView::new(replayed, view.bookmark().clone());
        // As everywhere, a snapshot that can't be written is no error.
        match pages {
            Pages::InMemory => {
                if self.needs_rewrite(view, bytes_in_memory) {
                    self.create(&replayed, stamps);
                }
            }
            Pages::InDraft(mut draft) => {
                let bytes = draft.log.bytes().map(|bytes| bytes + bytes_in_memory);
                if bytes.is_ok_and(|bytes| self.needs_rewrite(view, bytes)) {
                    let _ = draft.publish(&replayed, stamps);
                }
            }
            Pages::InLog(_) | Pages::Orphaned => {}
        }
        Ok(())
    }

    /// Returns whether the snapshot is unusable, or more than twice as large as a new one, which has `new_bytes`. The
    /// file of pages only grows until it is rewritten.
    fn needs_rewrite(&self, view: &LedgerView, new_bytes: u64) -> bool {
        let stored = self.snapshot().and_then(|it| it.bytes().ok());
        if stored.is_some_and(|stored| stored / 2 > new_bytes) {
            return true;
        }
        !self.try_advance_to(view)
    }

    /// Removes the snapshot, so that the next opening replays every entry.
    pub fn discard(&self) {
        if let Some(snapshot) = self.writable() {
            let _ = snapshot.discard();
        }
    }

    fn create(&self, view: &LedgerView, stamps: Stamps) {
        if view.head.seq < INTERVAL {
            self.discard();
        } else if let Some(snapshot) = self.writable() {
            let _ = reading_pages(|| snapshot.create(view, self.files(), stamps));
        }
    }

    fn create_in_background(&self, view: &LedgerView, stamps: Stamps) {
        // This clone must not wait for the thread that it runs on.
        let loader = Self {
            background: Arc::default(),
            ..self.clone()
        };
        let view = view.clone();
        self.background.start(move || loader.create(&view, stamps));
    }

    /// Returns a function that recomputes the snapshot's state by replay, for when one of its pages is damaged.
    fn rebuild(&self, manifest: &Manifest) -> Rebuild {
        let loader = self.clone();
        let head = manifest.head;
        let bytes = manifest.prefix().place.offset();
        Box::new(move || {
            loader.discard();
            let replayed = loader.watching(|watcher| {
                let mut pager = Pager::new(loader.window, &Pages::temporary);
                loader.replay_up_to(head, bytes, Some(head), watcher, &mut pager)
            });
            Some(replayed.ok()?.1.state)
        })
    }

    /// Replays the first `bytes` bytes, which must end with `head`.
    fn replay_up_to(
        &self,
        head: Head,
        bytes: u64,
        checked: Option<Head>,
        watcher: Watcher<'_>,
        pager: &mut Pager<'_>,
    ) -> Result<(UnreadLedger, ReplayResult), LedgerError> {
        let files = UnreadLedger::list(&self.dir);
        let files = files.ok_or_else(|| io::Error::other("its segments can't be listed"))?;
        let open = || Ok(Watched::new(files.reader(), bytes, watcher));
        let replayed = replay_with_pager(open, self.verifier.as_ref(), checked, pager)?;
        if replayed.head != head {
            return Err(LedgerError::OtherHistory(head));
        }
        Ok((files, replayed))
    }

    fn watching<T>(&self, work: impl FnOnce(Watcher<'_>) -> T) -> T {
        let outcome = work(&|progress| {
            self.report(progress);
            Ok(())
        });
        self.report(Progress::Ended);
        outcome
    }

    /// The snapshot, once this loader has finished writing it.
    fn snapshot(&self) -> Option<&SnapshotDir> {
        self.background.wait();
        self.snapshot.as_ref()
    }

    fn writable(&self) -> Option<&SnapshotDir> {
        self.snapshot().filter(|_| !self.is_read_only)
    }

    fn files(&self) -> LedgerFiles {
        LedgerFiles::of_dir(&self.dir)
    }
}

fn is_small(view: &LedgerView) -> bool {
    view.bookmark().offset() <= SMALL_LEDGER_BYTES
}

impl fmt::Debug for ViewLoader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ViewLoader")
            .field("dir", &self.dir)
            .field("snapshot", &self.snapshot)
            .finish_non_exhaustive()
    }
}
