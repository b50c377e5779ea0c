//! A ledger whose files are a cache of a database.
//!
//! Two things have to hold for its view to be current. The view must have all that is in the files, as for any ledger
//! (`live`). And the files must have all that is in the database, which only a successful read of the database shows.
//! Readers and servers make the same read, without the database's write lock.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a thread polls the database"
)]

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};

use super::freshness::CacheFreshness;
use super::live::LiveView;
use super::{Ledger, LedgerError};
use crate::authorization::{DatabaseProblem, Fault, Installation, Role, Unavailable};
use crate::storage::Upstream;
use crate::storage::backend::Storage;
use crate::storage::stalls::Receiving;
use crate::values::time::Timestamp;

/// The interval between two reads in the background.
const REFRESH: Duration = Duration::from_millis(200);

type ReadResult = Result<(), Arc<LedgerError>>;

/// The default is for a ledger that is not a cache.
#[derive(Default)]
pub(super) struct Cache {
    pub(super) database: OnceLock<Arc<dyn Upstream>>,
    freshness: Mutex<CacheFreshness>,
    /// True if the ledger can be read only while the database can.
    is_required: AtomicBool,
    /// Held during a read of the database. It stores when the last one began, and its result.
    reading: Mutex<Option<(Instant, ReadResult)>>,
    /// Dropping these ends the threads that refresh the files.
    refreshers: Mutex<Vec<Sender<()>>>,
    /// True while one of those threads reads `database`.
    is_followed: AtomicBool,
}

impl Cache {
    pub(super) fn freshness(&self) -> MutexGuard<'_, CacheFreshness> {
        self.freshness.lock()
    }

    /// Returns whether the ledger requires its database, and has not read it lately.
    pub(super) fn is_behind(&self) -> bool {
        self.is_required.load(SeqCst) && !self.freshness().is_recent()
    }

    pub(super) fn stop_refreshing(&self) {
        self.refreshers.lock().clear();
        self.is_followed.store(false, SeqCst);
    }
}

impl<S: Storage + Clone + Send + Sync + 'static> LiveView<S> {
    /// Fetches the database's new entries on behalf of all waiting callers. If another thread's read began after this
    /// call, its result is used instead.
    fn read_database(&self) -> ReadResult {
        let _receiving = Receiving::begin();
        let Some(database) = self.cache.database.get() else {
            return Ok(());
        };
        let asked = Instant::now();
        let mut last = self.cache.reading.lock();
        if let Some((begun, result)) = &*last
            && *begun >= asked
        {
            return result.clone();
        }

        let begun = Instant::now();
        let begun_at = (self.options.clock)();
        // Another process may have fetched the new entries already. If the files can't be read, every view says so.
        let _ = self.read_on();
        let head = self.last().map(|view| view.head);
        let fetched = (self.files).refresh_from(database.as_ref(), head, self.options.wait);
        let result = fetched.map_err(|error| Arc::new(LedgerError::from(error)));
        // This wakes the subscribers.
        let _ = self.read_on();

        let outcome = result.clone().map_err(|error| DatabaseProblem::of(&error));
        self.cache.freshness().record(begun_at, outcome);
        *last = Some((begun, result.clone()));
        result
    }

    /// Returns whether the directory follows a host, and its database is closed. Any other directory goes on polling,
    /// so that it notices if the database is opened again.
    fn has_left_database(&self) -> bool {
        let problem = self.cache.freshness().problem();
        problem.is_some_and(|it| it.is_closed)
            && Installation::at(self.files.dir()).role() == Role::Replica
    }

    /// Calls `refresh` on a thread of its own until this view is dropped.
    fn refresh_with(
        self: &Arc<Self>,
        mut refresh: impl FnMut(&Self) + Send + 'static,
    ) -> std::io::Result<()> {
        let now = (self.options.clock)();
        self.cache.freshness().complete_at.get_or_insert(now);

        let live = Arc::downgrade(self);
        let (stop, stopped) = channel();
        self.cache.refreshers.lock().push(stop);

        let repeat = move || {
            while stopped.recv_timeout(REFRESH) == Err(RecvTimeoutError::Timeout) {
                let Some(live) = live.upgrade() else { return };
                live.cache.freshness().begin_waiting();
                refresh(&live);
            }
        };
        self.threads.spawn("refresh", repeat)
    }
}

impl<S: Storage + Clone + Send + Sync + 'static> Ledger<S> {
    /// For a reader whose files are an up-to-date cache of a database: calls `refresh` several times a second until the
    /// ledger is dropped. Both freshness limits then run from the last call that returned `true`, and the health is
    /// `unreachable` after a call that returned `false`.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn refresh_with(
        &self,
        mut refresh: impl FnMut() -> bool + Send + 'static,
    ) -> Result<(), LedgerError> {
        Ok(self.live().refresh_with(move |live| {
            let begun = (live.options.clock)();
            let outcome = match refresh() {
                true => Ok(()),
                false => Err(DatabaseProblem::outage("the last refresh failed")),
            };
            live.cache.freshness().record(begun, outcome);
        })?)
    }
}

#[doc(hidden)]
impl<S: Storage + Clone + Send + Sync + 'static> Ledger<S> {
    /// Makes the files a cache of `database`, which takes the writes. Call it before the first submission.
    pub fn write_through(&self, database: Arc<dyn Upstream>) {
        self.live().cache.database.get_or_init(|| database);
    }

    /// The database of which the files are a cache.
    #[must_use]
    pub fn database(&self) -> Option<Arc<dyn Upstream>> {
        self.live().cache.database.get().cloned()
    }

    /// Returns whether the files are a cache of a database.
    #[must_use]
    pub fn is_cache(&self) -> bool {
        self.live().cache.database.get().is_some()
    }

    /// Sets the time from which freshness limits run until the database is read.
    pub fn date_cache(&self, complete_at: Timestamp) {
        self.live().cache.freshness().complete_at = Some(complete_at);
    }

    /// When the cache was last known to be complete; `None` if the files are no cache.
    #[must_use]
    pub fn cache_complete_at(&self) -> Option<Timestamp> {
        self.live().cache.freshness().complete_at
    }

    /// Fetches what the database had when this was called, if there is a database. The outcome shows in the health.
    pub fn read_database(&self) -> Result<(), Arc<LedgerError>> {
        self.live().read_database()
    }

    /// Reads the database several times a second, if there is one, for as long as the ledger is open.
    pub fn follow_database(&self) -> Result<(), LedgerError> {
        let live = self.live();
        if !self.is_cache() || live.cache.is_followed.swap(true, SeqCst) {
            return Ok(());
        }
        let started = live.refresh_with(|live| {
            if !live.has_left_database() {
                // A failure shows in the health.
                let _ = live.read_database();
            }
        });
        Ok(started.inspect_err(|_| live.cache.is_followed.store(false, SeqCst))?)
    }

    /// With `true`, follows the database if there is one, and makes every view fail with [`LedgerError::Behind`] while
    /// it has not been read for two seconds.
    pub fn require_database(&self, is_required: bool) -> Result<(), LedgerError> {
        let is_required = is_required && self.is_cache();
        self.live().cache.is_required.store(is_required, SeqCst);
        if is_required {
            self.follow_database()?;
        }
        Ok(())
    }

    /// The time since this process last reached the database and had all of its entries.
    #[must_use]
    pub fn database_age(&self) -> Option<Duration> {
        self.live().cache.freshness().age()
    }

    /// Returns whether the database, when it last answered, lacked entries that the cache has.
    #[must_use]
    pub fn contradicts_database(&self) -> bool {
        let problem = self.live().cache.freshness().problem();
        problem.is_some_and(|it| it.fault == Fault::Fork)
    }

    /// Why the cache is not being refreshed from its database, if it isn't.
    #[must_use]
    pub fn database_outage(&self) -> Option<Unavailable> {
        Some(self.live().cache.freshness().problem()?.error)
    }
}
