//! A node whose files are a cache of a database.

use std::path::Path;

use super::{Node, NodeError};
use crate::protocol::role::Reason;
use crate::replica::Replica;
use althing::ledger::Refresh;
use althing::storage::{EntryStore as _, FileStore, LockTimeout, OpenError, OpenOptions, Upstream};
use althing::{Ledger, LedgerError, Timestamp};

/// Opens the ledger in `dir` for writing, or begins an empty one.
pub fn open_copy(dir: &Path, options: OpenOptions) -> Result<FileStore, OpenError> {
    match FileStore::open_with(dir, options) {
        Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {
            FileStore::create(dir)
        }
        opened => opened,
    }
}

/// Brings the cache in `dir` up to date. Returns false if another process holds its lock; the cache is then used as it
/// is.
pub fn fetch_database(
    dir: &Path,
    database: &dyn Upstream,
    wait: LockTimeout,
) -> Result<bool, OpenError> {
    match open_copy(dir, OpenOptions::from(wait)) {
        Err(OpenError::InUse { .. }) => Ok(false),
        opened => {
            opened?.catch_up(database)?;
            Ok(true)
        }
    }
}

/// Fetches the ledger if the cache has no entries yet. Returns whether it did.
pub(super) fn fill_empty_cache(
    replica: &mut Replica,
    database: &dyn Upstream,
) -> Result<bool, NodeError> {
    let dir = replica.settings.dir.clone();
    if replica.copy.existing()?.is_some() {
        return Ok(false);
    }

    if let Err(error) = database.check() {
        let reason = Reason::Guarded {
            code: error.code(),
            hint: "the first start needs the database: check that it is reachable, and that `althing init` or `althing import` has put a ledger there",
        };
        return Err(reason.because(error));
    }
    let is_fetched =
        fetch_database(&dir, database, replica.settings.wait).map_err(LedgerError::from)?;

    if replica.copy.existing()?.is_some() {
        return Ok(is_fetched);
    }
    if !is_fetched {
        let in_use = OpenError::InUse {
            path: dir,
            pid: None,
        };
        return Err(LedgerError::from(in_use).into());
    }
    let reason = Reason::Guarded {
        code: "ledger.not-found",
        hint: "found a group there with `althing init`, or copy a ledger there with `althing import`",
    };
    Err(reason.because(format!("{} has no ledger yet", database.name())))
}

/// Until the database has been read, a cache is only known to be complete up to its last entry.
pub(super) fn date_cache_by_last_entry(ledger: &Ledger) {
    let complete_at = match ledger.last_view() {
        Some(view) if view.state.now <= ledger.now() => view.state.now,
        // A date in the future proves nothing.
        _ => Timestamp::EARLIEST,
    };
    ledger.record_refresh(complete_at, Refresh::Done);
}

fn outcome_of(fetched: &Result<bool, OpenError>) -> Refresh {
    match fetched {
        Ok(true) => Refresh::Done,
        Ok(false) | Err(OpenError::InUse { .. }) => Refresh::Busy,
        Err(error) => Refresh::Failed(error.to_string()),
    }
}

/// Catches up through `cache`, which stays open between calls because reopening would read all of it.
fn refresh(
    cache: &mut Option<FileStore>,
    dir: &Path,
    database: &dyn Upstream,
    wait: LockTimeout,
) -> Result<bool, OpenError> {
    cache.take_if(|store| store.resume(wait).is_err());
    let store = match cache {
        Some(store) => store,
        None => cache.insert(FileStore::open_with(dir, OpenOptions::from(wait))?),
    };

    let caught_up = store.catch_up(database);
    store.release();
    caught_up?;
    Ok(true)
}

impl Node {
    /// As [`fetch_database`], if there is anything to do. The outcome shows in the node's health. A server's writer does
    /// all that itself.
    pub(crate) fn fetch_database(&self) -> Result<(), LedgerError> {
        let Some(database) = &self.database else {
            return Ok(());
        };
        if self.server.is_some() || self.options.is_offline {
            return Ok(());
        }

        let begun = self.ledger.now();
        let fetched = fetch_database(self.dir(), database.as_ref(), self.settings.wait);
        self.ledger.record_refresh(begun, outcome_of(&fetched));
        fetched?;
        Ok(())
    }

    /// Keeps the cache of a database up to date for as long as the ledger is open. A server's writer does that itself.
    pub(crate) fn follow_database(&self) -> Result<(), NodeError> {
        let Some(database) = self.database.clone().filter(|_| self.server.is_none()) else {
            return Ok(());
        };
        let dir = self.dir().to_owned();
        let wait = self.settings.wait;
        let mut cache = None;
        Ok(self.ledger.refresh_in_background(move || {
            outcome_of(&refresh(&mut cache, &dir, database.as_ref(), wait))
        })?)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use std::time::Duration;

    use super::*;
    use althing::chain::line::EncodedBatch;
    use althing::storage::{AppendError, UpstreamBatch, UpstreamError};
    use althing::testing::{SignatureMode, TestGroup};
    use althing::{Head, KeyAlgorithm, Policy};

    /// A database that only counts how often it is read.
    #[derive(Debug, Default)]
    struct Counting(AtomicUsize);

    impl Upstream for Counting {
        fn rows_from(
            &self,
            _: &Head,
            _: &mut dyn FnMut(&UpstreamBatch<'_>) -> Result<(), UpstreamError>,
        ) -> Result<(), UpstreamError> {
            self.0.fetch_add(1, SeqCst);
            Ok(())
        }

        fn set_up(&self) -> Result<(), UpstreamError> {
            Ok(())
        }

        fn check(&self) -> Result<(), UpstreamError> {
            Ok(())
        }

        fn wait_for_more(&self, _: Duration) -> Result<(), UpstreamError> {
            Ok(())
        }

        fn take_turn(&self, _: LockTimeout) -> Result<(), UpstreamError> {
            Ok(())
        }

        fn end_turn(&self) {}

        fn append(&self, _: &EncodedBatch) -> Result<(), AppendError> {
            unreachable!("nothing is written")
        }

        fn name(&self) -> String {
            "database".to_owned()
        }
    }

    #[test]
    fn a_sync_leaves_a_cache_to_the_process_that_is_using_it() {
        let dir = tempfile::tempdir().unwrap();
        let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
        let group = TestGroup::signing(signatures, Policy::default(), &[1]);
        let other_process = group.writer_in(dir.path());
        let database = Arc::new(Counting::default());
        let node = Node::builder(dir.path())
            .database(Arc::clone(&database) as Arc<dyn Upstream>)
            .open()
            .unwrap();

        node.sync().unwrap();
        assert_eq!(database.0.load(SeqCst), 0);

        drop(other_process);
        // An empty database has lost the cache's entries.
        assert!(node.sync().is_err());
        assert_eq!(database.0.load(SeqCst), 1);
    }
}
