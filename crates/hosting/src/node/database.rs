//! A node whose files are a cache of a database.

use std::path::Path;

use super::{Node, NodeError};
use althing::storage::{EntryStore as _, FileStore, LockTimeout, OpenError, OpenOptions, Upstream};
use althing::{LedgerError, Timestamp};

/// Opens the ledger in `dir` for writing, or begins an empty one.
pub fn open_copy(dir: &Path, options: OpenOptions) -> Result<FileStore, OpenError> {
    match FileStore::open_with(dir, options) {
        Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {
            FileStore::create(dir)
        }
        opened => opened,
    }
}

/// Brings the cache in `dir` up to date. Returns false if another process keeps its lock, whose entries then have to do.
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

impl Node {
    /// As [`fetch_database`], if there is anything to do. A server's writer does that itself.
    pub(crate) fn fetch_database(&self) -> Result<bool, LedgerError> {
        let Some(database) = &self.database else {
            return Ok(true);
        };
        if self.server.is_some() || self.options.is_offline {
            return Ok(true);
        }
        Ok(fetch_database(
            self.dir(),
            database.as_ref(),
            self.settings.wait,
        )?)
    }

    /// Keeps the cache of a database up to date for as long as the ledger is open. A server's writer does that itself.
    pub(crate) fn follow_database(&self, as_of: Timestamp) -> Result<(), NodeError> {
        let Some(database) = self.database.clone().filter(|_| self.server.is_none()) else {
            return Ok(());
        };
        let (dir, wait, mut cache) = (self.dir().to_owned(), self.settings.wait, None);
        Ok(self.ledger.refresh_since(as_of, move || {
            // Reopening would read the whole cache each time.
            let mut store = cache.take();
            store.take_if(|store: &mut FileStore| store.resume(wait).is_err());
            cache = store.or_else(|| FileStore::open_with(&dir, OpenOptions::from(wait)).ok());
            cache.as_mut().is_some_and(|store| {
                let caught_up = store.catch_up(database.as_ref());
                store.release();
                caught_up.is_ok()
            })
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
