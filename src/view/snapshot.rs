//! The files of a snapshot: the verified state at one entry, which is only ever a cache.
//!
//! ```text
//! manifest   its SHA-256, then JSON: the version, the entry, the first page, and the segments' stamps
//! pages      the state; a later snapshot appends the pages that have changed
//! pages.tmp  the pages of a new snapshot, until they are complete
//! origin     the path of the ledger directory, to tell when that is gone
//! lock       held while any of them is written
//! ```
//!
//! The manifest is replaced after the pages are written, so a writer that is killed leaves either the previous snapshot
//! or none. Nothing is synced, because anything that a power loss damages fails its hash check.

mod background;
mod draft;
mod log;
pub(crate) mod lost;
mod pages;
mod rebuilt;

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::LedgerView;
use crate::chain::line::Head;
use crate::chain::place::{CheckedPrefix, FilePosition};
use crate::chain::verify::DatedHead;
use crate::replay::ReplayResult;
use crate::rules::paging::paged::PageRef;
use crate::storage::stalls::Receiving;
use crate::storage::stamps::Stamps;
use crate::storage::{LedgerFiles, files, ownership};
use crate::values::digest::Digest;
use crate::values::merkle::MerkleAccumulator;
use crate::values::time::Timestamp;
pub(super) use background::BackgroundWrite;
pub(super) use draft::Draft;
pub(super) use log::PageLog;
pub(crate) use lost::reading_pages;
pub(crate) use pages::measure;
pub(super) use pages::{PageFile, Rebuild};

/// Raise the number when anything in the state or its encoding changes between two releases.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "/3");

/// Enough for a ledger of some hundred million entries.
const MAX_MANIFEST_BYTES: u64 = 256 << 20;

const MANIFEST: &str = "manifest";
const PAGES: &str = "pages";
const DRAFT: &str = "pages.tmp";
const ORIGIN: &str = "origin";
const LOCK: &str = "lock";

/// Snapshots of earlier versions don't name their ledger, so they count as abandoned once they are this old.
const UNNAMED_LIFETIME: Duration = Duration::from_secs(30 * 24 * 3_600);

/// Describes a snapshot: the entry at which it was taken, the Merkle tree there, and the root page of the state.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Manifest {
    version: String,
    pub(super) head: Head,
    timestamp: Timestamp,
    place: FilePosition,
    peaks: Vec<(Digest, u64)>,
    blocks: Vec<Digest>,
    state: PageRef,
    /// The segments' stamps from when their lines up to `head` were last known to be intact.
    pub(super) stamps: Stamps,
}

impl Manifest {
    fn new(view: &LedgerView, place: FilePosition, state: PageRef, stamps: Stamps) -> Self {
        Self {
            version: VERSION.to_owned(),
            head: view.head,
            timestamp: view.state.now,
            place,
            peaks: view.merkle.peaks().collect(),
            blocks: view.merkle.blocks().to_vec(),
            state,
            stamps,
        }
    }

    /// The prefix of the ledger that the snapshot covers.
    pub(super) const fn prefix(&self) -> CheckedPrefix {
        CheckedPrefix {
            tip: DatedHead {
                head: self.head,
                timestamp: Some(self.timestamp),
            },
            place: self.place,
        }
    }

    /// Returns the result of replaying that prefix. Only the root page is read now, and the others on demand.
    pub(super) fn replayed(&self, pages: &Arc<PageFile>) -> Option<ReplayResult> {
        let state = pages.read_state(&self.state)?;
        let merkle = MerkleAccumulator::from_peaks(self.peaks.iter().copied());
        Some(ReplayResult {
            state: Arc::new(state),
            head: self.head,
            merkle: merkle.with_blocks(self.blocks.clone()),
        })
    }
}

/// The directory that holds the snapshot of one ledger directory.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotDir(pub(crate) PathBuf);

impl SnapshotDir {
    /// Reads the manifest. Returns `None` unless it is intact, was written by this version, and belongs to this user.
    /// The group may have write access, because Kubernetes grants that whenever it mounts a volume.
    pub(super) fn manifest(&self) -> Option<Manifest> {
        let file = files::open(&self.0.join(MANIFEST)).ok()?;
        let found = file.metadata().ok()?;
        let is_own = ownership::is_root() || ownership::is_own(found.uid(), &self.0);
        if !is_own || found.mode() & 0o002 != 0 || found.len() > MAX_MANIFEST_BYTES {
            return None;
        }
        let text = io::read_to_string(file).ok()?;
        let (hash, json) = text.split_once('\n')?;
        if hash.parse() != Ok(Digest::of(json.as_bytes())) {
            return None;
        }
        let manifest: Manifest = serde_json::from_str(json).ok()?;
        (manifest.version == VERSION).then_some(manifest)
    }

    pub(super) fn open_pages(&self, rebuild: Rebuild) -> io::Result<Arc<PageFile>> {
        PageFile::new(files::open(&self.0.join(PAGES))?, rebuild).map(Arc::new)
    }

    /// The size of the pages, including those of earlier snapshots.
    pub(super) fn bytes(&self) -> io::Result<u64> {
        files::len(&self.0.join(PAGES))
    }

    /// Writes a snapshot of `view` in place of any other.
    pub(super) fn create(
        &self,
        view: &LedgerView,
        ledger: LedgerFiles,
        stamps: Stamps,
    ) -> io::Result<()> {
        let mut draft = Draft::begin(self, ledger, view.bookmark().offset())?;
        draft.publish(view, stamps)?;
        Ok(())
    }

    /// Opens the file of `pages` for appending. Fails if another process is writing a snapshot.
    pub(super) fn extend(&self, pages: &PageFile) -> io::Result<PageLog> {
        let _untimed = Receiving::suspend();
        let lock = self.lock()?;
        self.check_current(pages)?;
        let file = files::open_append(&self.0.join(PAGES))?;
        Ok(PageLog::of_snapshot(file, lock))
    }

    /// Advances the snapshot to `view`, whose state continues the one in `earlier`.
    pub(super) fn advance(
        &self,
        view: &LedgerView,
        ledger: &LedgerFiles,
        earlier: &PageFile,
        stamps: Stamps,
    ) -> io::Result<Manifest> {
        let _untimed = Receiving::suspend();
        let place = place_of(view, ledger)?;
        let mut log = self.extend(earlier)?;
        let manifest = Manifest::new(view, place, log.append(&view.state)?, stamps);
        self.write_manifest(&manifest)?;
        Ok(manifest)
    }

    /// Replaces the stamps of the snapshot in `pages`.
    pub(super) fn restamp(
        &self,
        manifest: Manifest,
        pages: &PageFile,
        stamps: Stamps,
    ) -> io::Result<()> {
        let _untimed = Receiving::suspend();
        let _lock = self.lock()?;
        self.check_current(pages)?;
        self.write_manifest(&Manifest { stamps, ..manifest })
    }

    /// Removes the snapshot. Processes that have it open can still read their pages.
    pub(crate) fn discard(&self) -> io::Result<()> {
        files::remove_if_there(&self.0.join(MANIFEST))?;
        files::remove_if_there(&self.0.join(PAGES))
    }

    /// Removes the draft of a process that was killed. A draft that is still being written is protected by the lock.
    pub(crate) fn remove_abandoned_draft(&self) -> io::Result<()> {
        let draft = self.0.join(DRAFT);
        if !files::exists(&draft)? {
            return Ok(());
        }
        let _lock = self.lock()?;
        files::remove_if_there(&draft)
    }

    /// Removes this directory if its ledger is gone.
    pub(crate) fn remove_if_abandoned(&self) -> io::Result<()> {
        let is_abandoned = match files::read_if_there(&self.0.join(ORIGIN), 4_096)? {
            Some(origin) => !Path::new(&origin).try_exists()?,
            None => {
                let changed = files::examine_dir(&self.0)?.modified()?;
                changed.elapsed().is_ok_and(|age| age > UNNAMED_LIFETIME)
            }
        };
        if !is_abandoned {
            return Ok(());
        }

        let _lock = self.lock()?;
        for name in files::list(&self.0)? {
            files::remove(&self.0.join(name))?;
        }
        Ok(rustix::fs::rmdir(&self.0)?)
    }

    /// Locks the directory for writing. It fails at once if another process is writing, since that snapshot is as good.
    fn lock(&self) -> io::Result<File> {
        files::create_state_dirs(&self.0)?;
        let lock = files::open_lock(&self.0.join(LOCK), 0o600)?;
        lock.try_lock()?;
        Ok(lock)
    }

    fn check_current(&self, pages: &PageFile) -> io::Result<()> {
        if pages.is_intact_at(&self.0.join(PAGES))? {
            return Ok(());
        }
        Err(io::Error::other("the snapshot was replaced or is damaged"))
    }

    /// Fails unless the free space is at least twice the ledger's size. A cache must not use up space that the ledger
    /// needs.
    fn check_room(&self, ledger_bytes: u64) -> io::Result<()> {
        let disk = rustix::fs::statvfs(&self.0)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) / 2 < ledger_bytes {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok(())
    }

    fn write_manifest(&self, manifest: &Manifest) -> io::Result<()> {
        let json = serde_json::to_string(manifest)?;
        let text = format!("{}\n{json}", Digest::of(json.as_bytes()));
        manifest.stamps.wait_for_tick();
        self.replace(MANIFEST, text.as_bytes())
    }

    fn replace(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let path = self.0.join(name);
        let temporary = path.with_extension("tmp");
        files::remove_if_there(&temporary)?;
        let written = write_new(&temporary, &path, content);
        if written.is_err() {
            files::remove_if_there(&temporary)?;
        }
        written
    }
}

fn write_new(temporary: &Path, path: &Path, content: &[u8]) -> io::Result<()> {
    files::create_new(temporary, 0o600)?.write_all(content)?;
    files::rename(temporary, path)
}

fn place_of(view: &LedgerView, ledger: &LedgerFiles) -> io::Result<FilePosition> {
    let prefix = ledger.prefix_of(view.bookmark())?;
    let prefix = prefix.ok_or_else(|| io::Error::other("the last segment is still empty"))?;
    Ok(prefix.place)
}
