//! Creating the ledger directory, and keeping it current when it is a replica or the cache of a database.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::CliSession;
use crate::error::CliError;
use crate::upstream;
use althing::authorization::Installation;
use althing::chain::line::Head;
use althing::internal::side_files::HOST;
use althing::internal::storage::LedgerReader;
use althing::storage::upstream::compare;
use althing::storage::{EntryStore as _, FileStore, OpenError, OpenOptions, Upstream};
use althing_hosting::internal::SyncOptions;
use althing_hosting::internal::codes;
use althing_views::layout::escaped;

/// Whether this command has refreshed the local cache of the database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CacheState {
    Unread,
    Current,
    /// The database could not be read, and the command goes on without it.
    Stale,
}

/// Opens the ledger in `dir` for writing, or creates an empty one.
pub fn open_copy(dir: &Path, options: OpenOptions) -> Result<FileStore, OpenError> {
    match FileStore::open_with(dir, options) {
        Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {
            FileStore::create(dir)
        }
        opened => opened,
    }
}

impl CliSession {
    /// The database that has the latest entries. A replica gets those from the host, even if it once used a database.
    pub fn source_database(&self) -> Option<&dyn Upstream> {
        self.upstream().filter(|_| !HOST.exists(&self.ledger))
    }

    /// If the ledger is in a database, compares it with the cache byte by byte, and returns the name of the database.
    pub fn compare_with_upstream(&self) -> Result<Option<String>, CliError> {
        let Some(upstream) = self.source_database() else {
            return Ok(None);
        };
        let reader = LedgerReader::open(&self.ledger)?;
        compare(upstream, reader.reader())?;
        Ok(Some(upstream.name()))
    }

    /// Waits for up to `at_most`, then fetches new entries. Only a database can end the wait early.
    pub fn wait_for_more(&self, at_most: Duration) -> Result<(), CliError> {
        match self.source_database() {
            Some(upstream) => {
                upstream.wait_for_more(at_most)?;
                self.fetch_database()
            }
            None => {
                std::thread::sleep(at_most);
                if let Some(node) = self.node.get().filter(|node| !node.is_host()) {
                    self.sync(node, SyncOptions::default());
                }
                Ok(())
            }
        }
    }

    /// Fetches new entries once, for commands that read the ledger's files even if the rules reject them.
    pub fn catch_up(&self) -> Result<(), CliError> {
        self.fetch_database_once()?;
        if self.followed()?.is_some() {
            // The caller reports a ledger that can't be opened, if that matters to it.
            let _ = self.sync_once(SyncOptions::default());
        }
        Ok(())
    }

    /// Updates the cache of a database, unless this command has already done that.
    pub fn fetch_database_once(&self) -> Result<(), CliError> {
        if self.cache.get() == CacheState::Unread {
            self.fetch_database()?;
            self.cache.set(CacheState::Current);
        }
        Ok(())
    }

    /// Updates the cache of a database if it can, and otherwise lets the command go on with what is cached. A stop can
    /// be signed, passed to the peers and watched without the database. Returns why the cache is not current.
    pub fn fetch_database_if_reachable(&self) -> Result<Option<String>, CliError> {
        let Err(error) = self.fetch_database_once() else {
            return Ok(None);
        };
        let is_outage =
            [codes::UPSTREAM_FAILED, codes::LEDGER_IN_USE].contains(&error.code.as_str());
        if !is_outage || upstream::local_data::id_in(&self.ledger).is_none() {
            return Err(error);
        }
        self.cache.set(CacheState::Stale);
        Ok(Some(error.message.clone()))
    }

    /// Updates the cache of a database, which need not exist yet.
    pub fn fetch_database(&self) -> Result<(), CliError> {
        let Some(upstream) = self.upstream.as_deref().filter(|_| !self.is_offline()) else {
            return Ok(());
        };

        if self.cache.get() == CacheState::Unread {
            match upstream.check() {
                Err(_) if self.followed()?.is_some() => return Ok(()),
                checked => checked?,
            }
            for warning in upstream::local_data::attach(upstream, &self.ledger)? {
                self.warn(&escaped(&warning));
            }
            upstream::make_place(&self.ledger)?;
        }

        match Installation::at(&self.ledger).fill_cache(upstream, self.wait()) {
            // After a failover to another member, this directory follows the new host, and the database falls behind.
            Err(OpenError::Upstream(_)) if self.followed()?.is_some() => Ok(()),
            fetched => Ok(fetched?),
        }
    }

    /// Fails if the directory already has a ledger, so that nobody signs a founding that can't be stored.
    pub fn check_vacant(&self) -> Result<(), CliError> {
        if self.upstream.is_none() && LedgerReader::open(&self.ledger).is_ok() {
            let path = self.ledger.clone();
            return Err(OpenError::Exists { path }.into());
        }
        Ok(())
    }

    /// Creates an empty ledger for a founding. Fails if a head is still pinned for a ledger that used to be here,
    /// unless `forget` is set.
    pub fn create_ledger(&self, forget: bool) -> Result<FileStore, CliError> {
        let take_the_place = || {
            if forget {
                return self.forget(None);
            }
            self.refuse_gone()
        };

        let Some(upstream) = &self.upstream else {
            use OpenError::{NotFound, NotInitialized};
            let there = LedgerReader::open(&self.ledger);
            if let Err(NotFound { .. } | NotInitialized { .. }) = there {
                take_the_place()?;
            }
            let ledger = FileStore::create(&self.ledger)?;
            // A join or an import may have failed here before its first entry.
            Installation::at(&self.ledger).mark_finished();
            return Ok(ledger);
        };

        upstream.set_up()?;
        upstream::make_place(&self.ledger)?;
        let mut ledger = open_copy(&self.ledger, self.wait().into())?;
        ledger.follow(Arc::clone(upstream));
        ledger.resume(self.wait())?;
        if *ledger.head() != Head::GENESIS {
            let path = PathBuf::from(self.ledger_name());
            return Err(OpenError::Exists { path }.into());
        }

        take_the_place()?;
        Ok(ledger)
    }

    /// The ledger's location for messages: the database's name or the directory's path.
    pub fn ledger_name(&self) -> String {
        match &self.upstream {
            Some(upstream) => upstream.name(),
            None => self.ledger.display().to_string(),
        }
    }
}
