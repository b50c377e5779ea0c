//! [`Directory`]: the open ledger, and what every other part of a node needs to know about the installation.

pub(super) mod caches;
pub(super) mod cluster;
pub(super) mod host_clock;
pub(super) mod pending_stops;
pub(super) mod pins;
pub(super) mod reading;
pub(super) mod servers;
pub(super) mod snapshot;
pub(super) mod stop_watcher;

use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;

use crate::error::CopyError;
use crate::node::StopWatcher;
use crate::protocol::situation::Situation;
use crate::replica::{Replica, Settings};
use crate::store::installation::pins::Pins;
use crate::store::place::followed_host;
use crate::transport::breaker::Breaker;
use althing::authorization::{Installation, PinnedHeads, Role};
use althing::internal::side_files::CLUSTER;
use althing::ledger::LedgerView;
use althing::{Ledger, Timestamp};

use crate::node::builder::{Options, Server};
use crate::peers::{CachedBook, CachedStops};
use caches::MachineKeys;
use host_clock::ClockReading;
use snapshot::LastUpdate;

/// A ledger directory with its keys and settings.
pub(crate) struct Directory {
    pub(crate) settings: Settings,
    pub(super) options: Options,
    pub(super) ledger: Ledger,
    pub(super) local: Installation,
    /// True if the files are a cache of a database, and so must not be written directly.
    pub(super) is_cache: bool,
    /// Only a server has this, and only a server hosts in the background.
    pub(super) server: OnceLock<Server>,
    /// Held while an election, a restore or a peer changes the ledger.
    pub(super) changing: Mutex<()>,
    /// The directory of `pins`, for work that must not hold their mutex.
    pub(crate) pinned_heads: Option<PinnedHeads>,
    pins: Option<Mutex<Pins>>,
    snapshot: Mutex<LastUpdate>,
    /// For a thread that may hang on the disk, and so outlive its caller's handle.
    this: Weak<Self>,
    host_clock: Mutex<Option<ClockReading>>,
    watcher: Mutex<Weak<StopWatcher>>,
    keys: Mutex<Option<MachineKeys>>,
    book: Mutex<CachedBook>,
    stops: Mutex<CachedStops>,
    /// True once the peers have an address at which to poll this process.
    pub(super) has_announced: AtomicBool,
}

impl Directory {
    pub(super) fn new(
        settings: Settings,
        options: Options,
        ledger: Ledger,
        pinned_heads: Option<PinnedHeads>,
        pins: Option<Pins>,
    ) -> Arc<Self> {
        let opened_at = ledger.last_view().map(|view| view.head);
        Arc::new_cyclic(|this| Self {
            local: Installation::at(&settings.dir),
            is_cache: ledger.is_cache(),
            server: OnceLock::new(),
            changing: Mutex::default(),
            pins: pins.map(Mutex::new),
            snapshot: Mutex::new(LastUpdate::now(opened_at)),
            this: Weak::clone(this),
            host_clock: Mutex::default(),
            watcher: Mutex::default(),
            keys: Mutex::default(),
            book: Mutex::default(),
            stops: Mutex::default(),
            has_announced: AtomicBool::new(false),
            settings,
            options,
            ledger,
            pinned_heads,
        })
    }

    /// Hands the ledger's current state to a replica, which then frees the one that it had.
    pub(super) fn renew(&self, replica: &mut Replica) {
        // If this fails, the next sync reports it.
        let _ = self.with(replica, |replica| {
            replica.copy.close_writer();
            Ok(())
        });
    }

    pub(super) const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    pub(super) fn role(&self) -> Role {
        self.local().role()
    }

    pub(super) fn close(&self) {
        self.ledger.close();
    }

    /// The random id of this server process.
    pub(crate) fn instance(&self) -> Option<&str> {
        Some(&self.server.get()?.instance)
    }

    pub(super) fn is_host(&self) -> bool {
        matches!(followed_host(self.dir()), Ok(None)) && !CLUSTER.exists(self.dir())
    }

    pub(super) fn situation(&self) -> Situation {
        Situation::of(self.role(), self.server.get().is_some(), self.is_cache)
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.settings.dir
    }

    pub(crate) fn breaker(&self) -> Option<&Breaker> {
        self.settings.breaker.as_deref()
    }

    pub(crate) const fn is_cache(&self) -> bool {
        self.is_cache
    }

    pub(crate) const fn is_offline(&self) -> bool {
        self.options.is_offline
    }

    pub(super) const fn local(&self) -> &Installation {
        &self.local
    }

    /// The time for replication. A time that the caller has given (`--now`) dates entries, but never a checkpoint or a
    /// login.
    pub(crate) fn now(&self) -> Timestamp {
        match self.options.given_time {
            Some(_) => althing::ledger::clock::system_time(),
            None => self.ledger.now(),
        }
    }

    /// Runs `work` on a replica, starting from this node's view of the ledger, and then makes the changes visible to
    /// the node's readers.
    pub(super) fn with<T>(
        &self,
        replica: &mut Replica,
        work: impl FnOnce(&mut Replica) -> Result<T, CopyError>,
    ) -> Result<T, CopyError> {
        if let Ok(view) = self.ledger.view() {
            replica.copy.view = Some(LedgerView::clone(&view));
        }

        let result = work(replica);
        self.catch_up_with(replica)?;
        result
    }

    /// Makes the ledger's handle show what `replica` has stored or switched to.
    fn catch_up_with(&self, replica: &mut Replica) -> Result<(), CopyError> {
        if std::mem::take(&mut replica.copy.has_switched) {
            self.ledger.begin_anew(self.dir())?;
            if let (Some(pins), Some(view)) = (&self.pins, self.ledger.last_view()) {
                pins.lock().reset(self.dir(), view.state.ledger)?;
            }
        }

        // Reading the view wakes the subscribers. If it fails, they get the error on their own next read.
        let _ = self.ledger.view();
        Ok(())
    }

    pub(super) fn replica(&self) -> Replica {
        Replica::new(self.settings.clone())
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        self.ledger.join_threads();
        // Nobody is left to tell of a failure, and the pin stands unless the power fails.
        let _ = self.pinned_heads.iter().try_for_each(PinnedHeads::sync);
        self.update_snapshot();
    }
}
