//! A new snapshot while it is being written. No other process reads it until it replaces the current one.

use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::sync::Arc;

use super::pages::{self, PageFile, Rebuild};
use super::{DRAFT, Manifest, ORIGIN, PAGES, SnapshotDir, place_of};
use crate::ledger_files::LedgerView;
use crate::rules::State;
use crate::rules::paging::paged::PageRef;
use crate::storage::stalls::Receiving;
use crate::storage::stamps::Stamps;
use crate::storage::{LedgerFiles, files};

/// The pages of a new snapshot, and the lock on its directory. Dropping a draft removes its file.
pub(crate) struct Draft {
    dir: SnapshotDir,
    ledger: LedgerFiles,
    file: File,
    _lock: File,
}

impl Draft {
    /// Begins a snapshot of a ledger that has `ledger_bytes` bytes. Fails if another process is writing a snapshot, or
    /// if the disk is read-only or lacks room.
    pub(crate) fn begin(
        dir: &SnapshotDir,
        ledger: LedgerFiles,
        ledger_bytes: u64,
    ) -> io::Result<Self> {
        let _untimed = Receiving::suspend();
        let lock = dir.lock()?;
        let path = dir.0.join(DRAFT);
        // The draft of a killed process may be what takes up the room.
        files::remove_if_there(&path)?;
        dir.check_room(ledger_bytes)?;

        let origin = std::path::absolute(files::resolve(ledger.dir()))?;
        dir.replace(ORIGIN, origin.as_os_str().as_bytes())?;
        Ok(Self {
            dir: dir.clone(),
            ledger,
            file: files::create_new(&path, 0o600)?,
            _lock: lock,
        })
    }

    /// The size of the pages so far.
    pub(crate) fn bytes(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Appends the pages of `state` that are in memory, and returns an equal state that reads them from this draft.
    /// All other pages of `state` must be in this draft already.
    pub(crate) fn page_out(&mut self, state: &State) -> io::Result<State> {
        let root = pages::write_changed(&mut self.file, state)?;
        // A lost page is not rebuilt here, because the caller then repeats the whole replay in memory.
        let pages = self.open_pages(Box::new(|| None))?;
        let state = pages.read_state(&root);
        state.ok_or_else(|| io::Error::other("a new page can't be read back"))
    }

    /// Opens the pages that have been written so far. They stay readable after the draft is published or removed.
    pub(crate) fn open_pages(&self, rebuild: Rebuild) -> io::Result<Arc<PageFile>> {
        PageFile::new(self.file.try_clone()?, rebuild).map(Arc::new)
    }

    /// Makes this the snapshot of `view`, whose state was [paged out](Self::page_out) to this draft.
    pub(crate) fn publish_paged(
        &mut self,
        view: &LedgerView,
        stamps: Stamps,
    ) -> io::Result<Manifest> {
        let root = pages::write_changed(&mut self.file, &view.state)?;
        self.publish(view, root, stamps)
    }

    /// Makes this the snapshot of `view`, and writes all pages of its state.
    pub(super) fn publish_whole(
        &mut self,
        view: &LedgerView,
        stamps: Stamps,
    ) -> io::Result<Manifest> {
        let root = pages::write_all(&mut self.file, &view.state)?;
        self.publish(view, root, stamps)
    }

    fn publish(&self, view: &LedgerView, root: PageRef, stamps: Stamps) -> io::Result<Manifest> {
        let _untimed = Receiving::suspend();
        let manifest = Manifest::new(view, place_of(view, &self.ledger)?, root, stamps);
        files::rename(&self.dir.0.join(DRAFT), &self.dir.0.join(PAGES))?;
        self.dir.write_manifest(&manifest)?;
        Ok(manifest)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _untimed = Receiving::suspend();
        // If this fails, the next node that is opened removes the file.
        let _ = files::remove_if_there(&self.dir.0.join(DRAFT));
    }
}
