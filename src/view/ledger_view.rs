//! A read-only view of a ledger, which can be advanced as other processes append.

use std::path::Path;
use std::sync::Arc;

use super::history::{Start, replay_if_good, replay_with_pager};
use super::pager::Pager;
use super::progress::{Watched, Watcher};
use super::{LedgerError, LedgerWriter, SharedVerifier};
use crate::chain::line::Head;
use crate::chain::verify::DatedHead;
use crate::replay::{Replay, ReplayResult};
use crate::rules::State;
use crate::rules::tree_head::{LedgerOrigin, TreeHead};
use crate::storage::backend::Storage;
use crate::storage::{
    Bookmark, FileStore, KnownPart, LedgerFiles, LedgerReader, LockTimeout, OpenOptions,
    UnreadLedger,
};
use crate::values::key::SignatureVerifier;
use crate::values::merkle::MerkleAccumulator;
use crate::values::time::Timestamp;
use crate::view::clock::system_time;

/// A ledger at one point in time. Clones share the state, so they are cheap.
#[derive(Debug, Clone)]
pub struct LedgerView {
    /// The state as of the head.
    pub state: Arc<State>,
    /// The last entry.
    pub head: Head,
    /// The Merkle tree over all entry hashes.
    pub merkle: MerkleAccumulator,
    bookmark: Bookmark,
}

impl LedgerView {
    /// Prefer `Node::builder`, or [`replay`](crate::replay::replay) to verify a ledger. Replays the ledger in `dir`
    /// without writing to it.
    ///
    /// # Errors
    /// [`LedgerError`] if the ledger can't be read, is damaged, or its history breaks the rules.
    pub fn open(
        dir: &Path,
        verifier: &(dyn SignatureVerifier + Sync),
    ) -> Result<Self, LedgerError> {
        Self::open_checked(dir, verifier, None)
    }

    /// As [`open`](Self::open), but skips the signatures up to `checked`, an entry up to which this machine has already
    /// verified them.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn open_checked(
        dir: &Path,
        verifier: &(dyn SignatureVerifier + Sync),
        checked: Option<Head>,
    ) -> Result<Self, LedgerError> {
        Self::open_watched(dir, verifier, checked, &|_| Ok(()), &mut Pager::temporary())
    }

    pub(super) fn open_watched(
        dir: &Path,
        verifier: &(dyn SignatureVerifier + Sync),
        checked: Option<Head>,
        watcher: Watcher<'_>,
        pager: &mut Pager<'_>,
    ) -> Result<Self, LedgerError> {
        if let Some(view) = Self::read_once(dir, verifier, checked, watcher, pager) {
            return Ok(view);
        }

        // The fast path gives no reason for a failure, so diagnose the files before replaying them again.
        let reader = LedgerReader::open(dir)?;
        let bookmark = reader.bookmark(dir)?;
        let open = || Ok(Watched::new(reader.reader(), reader.bytes(), watcher));
        let replayed = replay_with_pager(open, verifier, checked, pager)?;
        Ok(Self::new(replayed, bookmark))
    }

    /// The fast path, which replays the files without diagnosing them first. Returns `None` if anything is wrong.
    fn read_once(
        dir: &Path,
        verifier: &(dyn SignatureVerifier + Sync),
        checked: Option<Head>,
        watcher: Watcher<'_>,
        pager: &mut Pager<'_>,
    ) -> Option<Self> {
        let files = UnreadLedger::list(dir)?;
        let source = Watched::new(files.reader(), files.bytes(), watcher);
        let replayed = replay_if_good(Start::Founding, source, verifier, checked, pager)?;
        let tip = DatedHead {
            head: replayed.head,
            timestamp: Some(replayed.state.now),
        };
        let is_whole = files.fits(replayed.head.seq) && files.seals_hold();
        let bookmark = files.bookmark(tip).filter(|_| is_whole)?;
        Some(Self::new(replayed, bookmark))
    }

    pub(super) fn new(replayed: ReplayResult, bookmark: Bookmark) -> Self {
        Self {
            state: replayed.state,
            head: replayed.head,
            merkle: replayed.merkle,
            bookmark,
        }
    }

    /// Returns a view of everything that `writer` has acknowledged.
    #[must_use]
    pub fn of<S: Storage>(writer: &LedgerWriter<FileStore<S>>) -> Self {
        Self {
            state: Arc::clone(writer.state()),
            head: *writer.head(),
            merkle: writer.merkle().clone(),
            bookmark: writer.store().bookmark(),
        }
    }

    /// The machine's time, but never before the last entry.
    #[must_use]
    pub fn time(&self) -> Timestamp {
        system_time().max(self.state.now)
    }

    /// The ledger's origin and Merkle root, which a checkpoint signs.
    #[must_use]
    pub fn tree_head(&self) -> TreeHead {
        TreeHead {
            origin: LedgerOrigin {
                ledger: self.state.ledger,
                term: self.state.term,
            },
            tree: self.merkle.tree_root(),
        }
    }

    /// The position in the files up to which this view has read.
    #[must_use]
    pub const fn bookmark(&self) -> &Bookmark {
        &self.bookmark
    }

    /// Returns a new view that includes what was appended since this one, or `None` if nothing was. It takes no lock,
    /// so it neither blocks a writer nor waits for one.
    ///
    /// # Errors
    /// As [`open`](Self::open), or if the ledger was replaced with a different one.
    pub fn read_on<S: Storage>(
        &self,
        entries: &LedgerFiles<S>,
        verifier: &dyn SignatureVerifier,
    ) -> Result<Option<Self>, LedgerError> {
        if entries.end_at(&self.bookmark)? {
            return Ok(None);
        }
        let Some(news) = entries.after(&self.bookmark)? else {
            return Ok(None);
        };
        let appended = news.appended();
        let (state, merkle) = (self.state.clone(), self.merkle.clone());
        let replay = Replay::after(verifier, state, merkle, appended.tip, appended.offset);
        let replayed = replay.finish_with(appended.bytes)?;
        Ok(Some(Self::new(replayed, news.end.clone())))
    }
}

impl<S: Storage + Clone> LedgerWriter<FileStore<S>> {
    /// Opens the ledger for writing, and replays only the entries after `view`.
    #[doc(hidden)]
    pub fn open_after(
        view: &LedgerView,
        files: &LedgerFiles<S>,
        wait: LockTimeout,
        verifier: SharedVerifier,
    ) -> Result<Self, LedgerError> {
        let prefix = files.prefix_of(view.bookmark())?;
        let store = files.open_store(OpenOptions {
            acknowledged: Some(view.head.seq),
            known: prefix.map_or(KnownPart::Nothing, KnownPart::Prefix),
            ..OpenOptions::from(wait)
        })?;
        let Some(known) = prefix.filter(|known| store.prefix() == Some(known)) else {
            return Self::open(store, verifier);
        };

        let offset = known.place.offset();
        let (state, merkle) = (Arc::clone(&view.state), view.merkle.clone());
        let replay = Replay::after(verifier.as_ref(), state, merkle, known.tip, offset);
        let replayed = replay.finish_with(store.reader_after(offset))?;
        Ok(Self::of(store, replayed, verifier))
    }
}
