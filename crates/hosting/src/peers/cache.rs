//! Caches of the address book and the pending stops. Every exchange needs them several times, so they are reloaded only
//! when they change.

use std::fs::{File, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use super::AddressBook;
use crate::protocol::exchange::SharedStops;
use crate::protocol::facts::Facts;
use crate::store::queue;
use althing::internal::files;
use althing::internal::side_files::{PEERS, PENDING_STOPS};
use althing::ledger::LedgerView;
use althing::{Head, Timestamp};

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
    book: Arc<AddressBook>,
}

impl CachedBook {
    pub(crate) fn load(&mut self, dir: &Path) -> Arc<AddressBook> {
        if self.file.has_changed(&PEERS.path(dir)) {
            self.book = Arc::new(AddressBook::load(dir));
        }
        Arc::clone(&self.book)
    }
}

#[derive(Default)]
pub(crate) struct CachedStops {
    file: LastRead,
    /// The stops, with the head and the count of unsaved changes for which they were computed.
    stops: Option<((Head, u64), Arc<SharedStops>)>,
}

impl CachedStops {
    pub(crate) fn load(
        &mut self,
        dir: &Path,
        view: &LedgerView,
        now: Timestamp,
    ) -> Arc<SharedStops> {
        let has_changed = self.file.has_changed(&PENDING_STOPS.path(dir));
        let version = (view.head, queue::unsaved_changes());
        self.stops
            .take_if(|(known, _)| has_changed || *known != version);
        let (_, stops) = self.stops.get_or_insert_with(|| {
            let facts = Facts::new(&view.state, now);
            (
                version,
                Arc::new(SharedStops::of(&queue::stops(dir), facts)),
            )
        });
        Arc::clone(stops)
    }
}
