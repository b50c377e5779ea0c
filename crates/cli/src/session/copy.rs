//! The place of the ledger's directory a copy of what is kept elsewhere.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::CliSession;
use super::ledger::ledger_of;
use crate::error::CliError;
use crate::output::CliOutput;
use crate::upstream;
use althing::chain::line::Head;
use althing::storage::upstream::compare;
use althing::storage::{EntryStore as _, FileStore, LedgerReader, OpenError, OpenOptions};
use althing_hosting::internal::{SyncOptions, fetch_database, open_copy};
use althing_views::layout::escaped;

impl CliSession {
    /// If the ledger is in a database, compares it with the cache byte by byte, and returns the name of the database.
    pub fn compare_with_upstream(&self) -> Result<Option<String>, CliError> {
        let Some(upstream) = &self.upstream else {
            return Ok(None);
        };
        let reader = LedgerReader::open(&self.ledger)?;
        compare(upstream.as_ref(), reader.reader())?;
        Ok(Some(upstream.name()))
    }

    /// Forgets the pinned head after a deliberate change, and sets a database's cache aside to be fetched again.
    pub fn forget_all(&self, output: &CliOutput) -> Result<(), CliError> {
        if let Some(upstream) = self.upstream.as_deref().filter(|_| !self.ledger.exists()) {
            // A database restored at a new URL shares its cache with the old one.
            upstream.check()?;
            upstream::local_data::attach(upstream, &self.ledger)?;
        }
        // What stands here may never have been seen in this place: a repaired copy, for one.
        let there = LedgerReader::open(&self.ledger).ok();
        let there = there.and_then(|reader| ledger_of(&reader).ok().flatten());
        let seen = self.memory().of_path(&self.ledger).ok().flatten();
        self.forget(there.or(seen.map(|seen| seen.ledger)))?;
        output.note("the pinned head was forgotten");
        if let Some(upstream) = self.upstream.as_deref().filter(|_| self.ledger.exists()) {
            let kept = upstream::local_data::discard_cache(upstream, &self.ledger)?;
            let kept = escaped(&kept.display().to_string());
            output.note(&format!("the old cache is kept as {kept}"));
        }
        Ok(())
    }

    /// Waits until somebody appends, or for so long.
    pub fn wait_for_more(&self, at_most: Duration) -> Result<(), CliError> {
        match &self.upstream {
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

    /// Fetches new entries once, for commands that read files which the rules may refuse.
    pub fn catch_up(&self) -> Result<(), CliError> {
        self.fetch_database_once()?;
        if self.followed()?.is_some() {
            // The caller reports a ledger that can't be opened, if that matters to it.
            let _ = self.sync_once(SyncOptions::default());
        }
        Ok(())
    }

    pub(super) fn fetch_database_once(&self) -> Result<(), CliError> {
        if !self.is_caught_up.get() {
            self.fetch_database()?;
            self.is_caught_up.set(true);
        }
        Ok(())
    }

    /// Updates the cache of a database, which need not exist yet.
    fn fetch_database(&self) -> Result<(), CliError> {
        let Some(upstream) = self.upstream.as_ref().filter(|_| !self.is_offline()) else {
            return Ok(());
        };
        upstream.check()?;
        if !self.is_caught_up.get() {
            for warning in upstream::local_data::attach(upstream.as_ref(), &self.ledger)? {
                self.warn(&escaped(&warning));
            }
        }
        upstream::make_place(&self.ledger)?;
        fetch_database(&self.ledger, upstream.as_ref(), self.wait())?;
        Ok(())
    }

    /// Refuses a place with a ledger, before anybody signs the founding of another one there.
    pub fn check_vacant(&self) -> Result<(), CliError> {
        if self.upstream.is_none() && LedgerReader::open(&self.ledger).is_ok() {
            let path = self.ledger.clone();
            return Err(OpenError::Exists { path }.into());
        }
        Ok(())
    }

    /// Makes an empty ledger to found one on. Where one was seen before and is gone, this is refused, unless
    /// that one is to be forgotten.
    pub fn create_ledger(&self, forget: bool) -> Result<FileStore, CliError> {
        let take_the_place = || {
            if forget {
                return self.forget(None);
            }
            self.refuse_gone()
        };
        if self.upstream.is_none() {
            use OpenError::{NotFound, NotInitialized};
            let there = LedgerReader::open(&self.ledger);
            if let Err(NotFound { .. } | NotInitialized { .. }) = there {
                take_the_place()?;
            }
            return Ok(FileStore::create(&self.ledger)?);
        }
        let ledger = self.open_or_create_ledger()?;
        if *ledger.head() != Head::GENESIS {
            let path = PathBuf::from(self.ledger_name());
            return Err(OpenError::Exists { path }.into());
        }
        take_the_place()?;
        Ok(ledger)
    }

    /// Opens the ledger for writing, or makes an empty one.
    pub fn open_or_create_ledger(&self) -> Result<FileStore, CliError> {
        let options = OpenOptions::from(self.wait());
        let Some(upstream) = &self.upstream else {
            return Ok(open_copy(&self.ledger, options)?);
        };
        upstream.set_up()?;
        upstream::make_place(&self.ledger)?;
        let mut ledger = open_copy(&self.ledger, options)?;
        ledger.follow(Arc::clone(upstream));
        ledger.resume(self.wait())?;
        Ok(ledger)
    }

    /// Returns what the user calls the ledger's place.
    pub fn ledger_name(&self) -> String {
        match &self.upstream {
            Some(upstream) => upstream.name(),
            None => self.ledger.display().to_string(),
        }
    }
}
