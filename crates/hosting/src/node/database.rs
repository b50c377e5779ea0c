//! A node whose files are a cache of a database.

use super::{Node, NodeError};
use althing::storage::{EntryStore as _, FileStore, OpenError, OpenOptions};
use althing::{LedgerError, Timestamp};

impl Node {
    /// Brings the cache up to date once. A server's writer does that itself.
    pub(crate) fn fetch_database(&self) -> Result<(), LedgerError> {
        let Some(database) = &self.database else {
            return Ok(());
        };
        if self.server.is_some() || self.options.is_offline {
            return Ok(());
        }
        let mut cache = FileStore::open_with(self.dir(), OpenOptions::from(self.settings.wait))?;
        Ok(cache.catch_up(database.as_ref()).map_err(OpenError::from)?)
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
