//! What every exchange needs several times, worked out once for each change of its file.

use std::collections::BTreeSet;
use std::fs::{File, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use super::{Book, id_of, tag_of};
use crate::stops::Pool;
use althing::ledger::LedgerView;
use althing::side_files::{PEERS, PENDING_STOPS};
use althing::storage::files;
use althing::{Command, Digest, Head};

/// The version of a file that was last read. It is kept open, so that no later version can get the same inode.
#[derive(Default)]
struct LastRead(Option<(File, Metadata)>);

impl LastRead {
    /// Call this before reading the file, so that a replacement in between is noticed next time.
    fn has_changed(&mut self, path: &Path) -> bool {
        let stamp =
            |found: &Metadata| (found.ino(), found.len(), found.ctime(), found.ctime_nsec());
        let current = path.metadata().ok().map(|found| stamp(&found));
        let has_changed = current != self.0.as_ref().map(|(_, found)| stamp(found));
        if has_changed {
            let opened = files::open(path);
            self.0 = opened
                .and_then(|file| file.metadata().map(|found| (file, found)))
                .ok();
        }
        has_changed
    }
}

#[derive(Default)]
pub(crate) struct CachedBook {
    file: LastRead,
    book: Arc<Book>,
}

impl CachedBook {
    pub(crate) fn load(&mut self, dir: &Path) -> Arc<Book> {
        if self.file.has_changed(&PEERS.path(dir)) {
            self.book = Arc::new(Book::load(dir));
        }
        Arc::clone(&self.book)
    }
}

/// What the pool has for others, judged against one head of the ledger.
pub(crate) struct SharedStops {
    /// For peers, the most urgent first.
    pub(crate) statements: Vec<Command>,
    pub(crate) ids: BTreeSet<String>,
    pub(crate) tag: Digest,
    /// For fleets: the hash and the unrecorded statements of each complete stop.
    pub(crate) complete: Vec<(Digest, Vec<Command>)>,
    pub(crate) complete_tag: Digest,
}

#[derive(Default)]
pub(crate) struct CachedStops {
    file: LastRead,
    stops: Option<(Head, Arc<SharedStops>)>,
}

impl CachedStops {
    pub(crate) fn load(&mut self, dir: &Path, view: &LedgerView) -> Arc<SharedStops> {
        let has_changed = self.file.has_changed(&PENDING_STOPS.path(dir));
        self.stops
            .take_if(|(head, _)| has_changed || *head != view.head);
        let (_, stops) = self.stops.get_or_insert_with(|| {
            let (pool, state) = (Pool::load(dir).unwrap_or_default(), &view.state);
            let statements = pool.to_share(state);
            let complete = pool.complete(state).into_iter();
            let complete =
                Vec::from_iter(complete.map(|hash| (hash, pool.statements(&hash, state))));
            let stops = SharedStops {
                ids: statements.iter().map(id_of).collect(),
                tag: tag_of(&statements),
                statements,
                complete_tag: tag_of(complete.iter().flat_map(|(_, statements)| statements)),
                complete,
            };
            (view.head, Arc::new(stops))
        });
        Arc::clone(stops)
    }
}
