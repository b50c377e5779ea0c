//! Reads the ledger, also while its disk stalls or its database is down.

use std::sync::Arc;
use std::sync::Weak;
use std::sync::mpsc::{RecvTimeoutError, channel};

use crate::node::NodeError;
use crate::node::directory::Directory;
use crate::store::place::followed_host;
use althing::LedgerError;
use althing::authorization::{Authorizer, Unavailable};
use althing::internal::stalls;
use althing::ledger::LedgerView;
use althing::storage::LedgerFiles;

impl Directory {
    pub(in crate::node) fn authorizer(&self) -> Result<Authorizer, Unavailable> {
        if let Some(authorizer) = self.ledger().try_authorizer() {
            return Ok(authorizer);
        }
        // Reading new entries syncs them. If it fails, the next read says why.
        self.run_unless_stalled(|directory| drop(directory.ledger.view()));
        self.ledger().authorizer_or_last()
    }

    pub(in crate::node) fn files(&self) -> LedgerFiles {
        LedgerFiles::of_dir(self.dir())
    }

    /// Fetches the database's new entries, if there is a database. The outcome shows in the node's health.
    pub(crate) fn read_database(&self) -> Result<(), NodeError> {
        if !self.is_cache || self.options.is_offline {
            return Ok(());
        }
        match self.ledger.read_database() {
            // After a failover to another member, this directory follows the new host, and the database falls behind.
            Err(_) if !self.is_host() => Ok(()),
            read => Ok(read?),
        }
    }

    /// Fetches what other machines have written since the last poll, unless that would only wait for a database that is
    /// known to be down.
    pub(in crate::node) fn catch_up_with_database(&self) {
        if self.ledger.database_outage().is_none() {
            // The caller goes on with the cache, and the health reports the failure.
            let _ = self.read_database();
        }
    }

    pub(in crate::node) fn followed_url(&self) -> Option<String> {
        followed_host(self.dir()).ok()?
    }

    /// The current view of the ledger or, if the ledger can't be read, the last view that could.
    pub(in crate::node) fn latest_view(&self) -> Result<Arc<LedgerView>, NodeError> {
        let view = self.ledger.view();
        Ok(view.or_else(|error| self.ledger.last_view().ok_or(error))?)
    }

    /// The view for exchanges with peers. A server that can't read its database still passes stops on.
    pub(in crate::node) fn view_for_peers(&self) -> Result<Arc<LedgerView>, NodeError> {
        match self.ledger.view() {
            Err(error) if matches!(*error, LedgerError::Behind) => self.latest_view(),
            view => Ok(view?),
        }
    }

    /// Runs `work` on another thread, so that the caller can still answer if the disk stalls. It then returns false.
    pub(in crate::node) fn run_unless_stalled(&self, work: fn(&Self)) -> bool {
        if stalls::is_stalled() {
            return false;
        }
        let directory = Weak::clone(&self.this);
        let (running, ended) = channel::<()>();
        let run = move || {
            if let Some(directory) = directory.upgrade() {
                work(&directory);
            }
            drop(running);
        };
        if crate::threads::detach("disk", run).is_err() {
            work(self);
        }
        while ended.recv_timeout(std::time::Duration::from_secs(1))
            == Err(RecvTimeoutError::Timeout)
        {
            if stalls::is_stalled() {
                return false;
            }
        }
        true
    }
}
