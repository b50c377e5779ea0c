//! A new snapshot while it is being written. No other process reads it until it replaces the current one.

use std::io;
use std::os::unix::ffi::OsStrExt as _;

use super::{DRAFT, Manifest, ORIGIN, PAGES, PageLog, SnapshotDir, place_of};
use crate::storage::stalls::Receiving;
use crate::storage::stamps::Stamps;
use crate::storage::{LedgerFiles, files};
use crate::view::LedgerView;

/// The pages of a new snapshot, and the lock on its directory. Dropping a draft removes its file.
pub(crate) struct Draft {
    dir: SnapshotDir,
    ledger: LedgerFiles,
    pub(crate) log: PageLog,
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
            log: PageLog::of_snapshot(files::create_new(&path, 0o600)?, lock),
        })
    }

    /// Appends the pages that are missing, and makes this the snapshot of `view`.
    pub(crate) fn publish(&mut self, view: &LedgerView, stamps: Stamps) -> io::Result<Manifest> {
        let root = self.log.append(&view.state)?;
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
