//! Opens a node's ledger as `althing` opens any ledger in files: from the snapshot in the state directory, or else by a
//! replay that skips the signatures up to the pinned head.
//!
//! To a node, the state directory is only a cache. The node neither enforces pinned heads nor advances them, because it
//! has to start after a rollback in order to fetch the missing decisions. Commands and servers report the rollback.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use tracing::warn;

use crate::error::ClusterError;
use althing::Head;
use althing::authorization::PinnedHeads;
use althing::internal::ledger::ViewLoader;
use althing::internal::storage::LedgerReader;
use althing::ledger::{LedgerView, LedgerWriter, SharedVerifier};
use althing::storage::{FileStore, LedgerFiles, LockTimeout};
use althing_hosting::Node;

/// How often a running node advances the snapshot.
const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(1);

/// Opens the ledger of one node, and keeps its snapshot.
#[derive(Debug)]
pub(crate) struct LedgerOpener {
    dir: PathBuf,
    heads: Option<PinnedHeads>,
    loader: ViewLoader,
}

impl LedgerOpener {
    /// Without a state directory, every signature is verified. The node's own directory is no place for a record of
    /// verified entries, because anyone who could forge the ledger could forge that record too.
    pub(crate) fn new(dir: &Path, state: Option<&Path>, verifier: SharedVerifier) -> Self {
        let heads = state.map(PinnedHeads::new);
        let mut loader = ViewLoader::new(dir, verifier);
        loader.set_snapshot_dir(heads.as_ref().map(|heads| heads.snapshot_dir(dir)));
        Self {
            dir: dir.to_owned(),
            heads,
            loader,
        }
    }

    /// Verifies the ledger, recovers it from a crash, and takes its write lock.
    pub(crate) fn open(&self) -> Result<LedgerWriter<FileStore>, ClusterError> {
        let view = self.load()?;
        let files = LedgerFiles::of_dir(&self.dir);
        let verifier = self.loader.verifier();
        let writer = LedgerWriter::open_after(&view, &files, LockTimeout::default(), verifier)?;
        Ok(writer)
    }

    /// As [`open`](Self::open), for a ledger that has no snapshot or pinned head.
    pub(crate) fn open_other(&self, dir: &Path) -> Result<LedgerWriter<FileStore>, ClusterError> {
        Self::new(dir, None, self.loader.verifier()).open()
    }

    fn load(&self) -> Result<LedgerView, ClusterError> {
        let checked = self.checked();
        match self.loader.resume(checked) {
            // The snapshot hides bit rot, and a node without a server has no replay in the background that finds it.
            Some(view) if self.is_chain_intact() => Ok(view),
            _ => Ok(self.loader.replay(checked)?),
        }
    }

    /// The entry up to which this machine has verified the signatures.
    fn checked(&self) -> Option<Head> {
        match self.heads.as_ref()?.of_path(&self.dir) {
            Ok(pinned) => pinned?.checked(),
            Err(error) => {
                warn!("ignoring the pinned head: {error}");
                None
            }
        }
    }

    /// Checks every line's hash and every segment's seal.
    fn is_chain_intact(&self) -> bool {
        LedgerReader::open(&self.dir).is_ok_and(|reader| reader.refusal().is_none())
    }

    /// Starts a thread that advances the snapshot until `node` is dropped, so that the next start does not verify again
    /// what is decided from now on.
    pub(crate) fn keep_snapshot(&self, node: &Arc<Node>) -> Result<(), ClusterError> {
        if self.heads.is_none() {
            return Ok(());
        }
        let loader = self.loader.clone();
        let node = Arc::downgrade(node);
        let thread = thread::Builder::new().name("snapshot".into());
        let started = thread.spawn(move || advance_snapshot(&loader, &node));
        started.map_err(|error| ClusterError::new("cluster.runtime", error))?;
        Ok(())
    }
}

fn advance_snapshot(loader: &ViewLoader, node: &Weak<Node>) {
    let mut saved = None;
    while let Some(view) = node.upgrade().map(|node| node.ledger().last_view()) {
        if let Some(view) = view
            && saved != Some(view.head)
        {
            loader.refresh(&view);
            saved = Some(view.head);
        }
        thread::sleep(SNAPSHOT_INTERVAL);
    }
}
