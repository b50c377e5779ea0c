//! The latest view of a ledger, updated with the writes of every process.
//!
//! Before each answer, two cheap file checks detect new entries. One thread then reads them for all waiting callers
//! without taking the write lock, so readers never block a writer. While this process holds the write lock, nobody else
//! can write and all earlier writes have been read.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "threads wait for each other here"
)]

use std::borrow::Cow;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use super::cache::Cache;
use super::threads::Threads;
use super::time_control::TimeControl;
use super::trouble::WriteTrouble;
use super::{LedgerError, LedgerOptions, LedgerView, LedgerWriter, reading_pages};
use crate::authorization::Monitor;
use crate::chain::line::Head;
use crate::rules::State;
use crate::storage::backend::Storage;
use crate::storage::stalls::{self, Receiving};
use crate::storage::{Bookmark, FileStore, LedgerFiles, LockTimeout, files};
use crate::values::time::Timestamp;
use crate::view::snapshot::measure;

/// An error that several waiting callers can receive.
type SharedError = Arc<LedgerError>;

/// The state that a ledger's handles, subscriptions and writer thread share.
pub(super) struct LiveView<S: Storage> {
    pub(super) files: LedgerFiles<S>,
    pub(super) options: LedgerOptions,
    pub(super) monitor: Monitor,
    pub(super) cache: Cache,
    pub(super) time: TimeControl,
    pub(super) threads: Arc<Threads>,
    /// The inode of the last segment directory that was replayed in search of a later term, without success.
    examined: Mutex<Option<u64>>,
    view: Mutex<Option<Arc<LedgerView>>>,
    /// The last result of [`settled`](Self::settled), with the head that it was computed from.
    settled: Mutex<Option<(Head, Arc<State>)>>,
    changed: Condvar,
    is_closed: AtomicBool,
    /// True while this process holds the write lock and has published all earlier writes, so the view must be current.
    holds_write_lock: AtomicBool,
    /// True from [`replace_state`](Self::replace_state) until the writer thread has noticed that.
    has_new_state: AtomicBool,
    /// When the view was last known to be current.
    as_of: Mutex<Instant>,
    /// Held by the thread that is reading new entries. It stores the last failed read's start time and error.
    reading: Mutex<Option<(Instant, SharedError)>>,
    trouble: Mutex<Option<WriteTrouble>>,
    /// Damage that a full replay has found in entries that were read earlier. While it is set, every read fails.
    damage: Mutex<Option<SharedError>>,
}

impl<S: Storage> LiveView<S> {
    pub(super) fn new(files: LedgerFiles<S>, options: LedgerOptions) -> Self {
        Self {
            monitor: Monitor::new(files.dir(), options.checked),
            time: TimeControl::default(),
            threads: Arc::default(),
            examined: Mutex::default(),
            cache: Cache::default(),
            files,
            options,
            view: Mutex::default(),
            settled: Mutex::default(),
            changed: Condvar::new(),
            is_closed: AtomicBool::new(false),
            holds_write_lock: AtomicBool::new(false),
            has_new_state: AtomicBool::new(false),
            as_of: Mutex::new(Instant::now()),
            reading: Mutex::default(),
            trouble: Mutex::default(),
            damage: Mutex::default(),
        }
    }

    /// Returns the view's state with the deadlines up to `now` applied, and caches the result.
    pub(super) fn settled(&self, view: &LedgerView, now: Timestamp) -> Arc<State> {
        let mut last = self.settled.lock();
        let known = last
            .as_ref()
            .filter(|(head, state)| *head == view.head && state.now <= now);
        let known = known.map_or(&view.state, |(_, state)| state);
        match known.settled(now) {
            Cow::Borrowed(_) => Arc::clone(known),
            Cow::Owned(state) => {
                let state = Arc::new(state);
                *last = Some((view.head, Arc::clone(&state)));
                state
            }
        }
    }

    /// The view as it was last published; `None` before the first.
    pub(super) fn last(&self) -> Option<Arc<LedgerView>> {
        self.view.lock().clone()
    }

    /// Opens a writer that continues from the last view. It holds the write lock.
    pub(super) fn open_writer(
        &self,
        wait: LockTimeout,
    ) -> Result<LedgerWriter<FileStore<S>>, LedgerError>
    where
        S: Clone,
    {
        let view = self.last().ok_or(LedgerError::Starting)?;
        let verifier = Arc::clone(&self.options.verifier);
        let mut writer = LedgerWriter::open_after(&view, &self.files, wait, verifier)?;
        if let Some(database) = self.cache.database.get() {
            writer.attach(Arc::clone(database), wait)?;
        }
        Ok(writer)
    }

    /// Publishes the writer's view after it has taken the write lock. Until
    /// [`releasing_lock`](Self::releasing_lock), readers need not check the files.
    pub(super) fn lock_acquired(&self, writer: &LedgerWriter<FileStore<S>>) {
        self.publish_writer(writer);
        self.holds_write_lock.store(true, SeqCst);
    }

    /// Makes readers check the files again. Call it before releasing the write lock. A poisoned store keeps the lock,
    /// and readers must not see the remains of its failed write, so they keep the current view.
    pub(super) fn releasing_lock(&self, writer: &LedgerWriter<FileStore<S>>) {
        let is_kept = writer.store().is_poisoned();
        self.holds_write_lock.store(is_kept, SeqCst);
    }

    /// Publishes what the writer has acknowledged.
    pub(super) fn publish_writer(&self, writer: &LedgerWriter<FileStore<S>>) {
        self.publish(LedgerView::of(writer), |next, last| next != last);
        self.mark_current_at(Instant::now());
    }

    /// Replaces the view and wakes subscribers, unless `is_news` returns false for the new and the current bookmark.
    pub(super) fn publish(
        &self,
        next: LedgerView,
        is_news: impl FnOnce(&Bookmark, &Bookmark) -> bool,
    ) {
        let mut view = self.view.lock();
        if (view.as_ref()).is_some_and(|last| !is_news(next.bookmark(), last.bookmark())) {
            return;
        }
        let next = Arc::new(next);
        *view = Some(Arc::clone(&next));
        // Called under the lock, so that observers see the views in order.
        self.options.observer.view_changed(&next);
        self.changed.notify_all();
    }

    /// Replaces the view's state with `state`, if the two are equal.
    pub(super) fn replace_state(&self, state: Arc<State>) {
        // Hashing and freeing a large state take time, so neither happens under a lock that readers wait for.
        let Some(last) = self.last() else {
            return;
        };
        if measure(&last.state).0 != measure(&state).0 {
            return;
        }
        let mut next = LedgerView::clone(&last);
        next.state = state;

        let mut view = self.view.lock();
        if view.as_ref().is_some_and(|view| Arc::ptr_eq(view, &last)) {
            *view = Some(Arc::new(next));
        }
        drop(view);
        *self.settled.lock() = None;
        self.has_new_state.store(true, SeqCst);
    }

    /// Returns whether the state was replaced since the last call.
    pub(super) fn take_new_state(&self) -> bool {
        self.has_new_state.swap(false, SeqCst)
    }

    /// Reads and publishes the entries that other processes have appended.
    ///
    /// # Errors
    /// [`LedgerError`] if they can't be read, or break the rules.
    pub(super) fn read_on(&self) -> Result<(), LedgerError> {
        let _receiving = Receiving::begin();
        let now = Instant::now();
        if let Some(last) = self.last().filter(|_| !self.holds_write_lock.load(SeqCst)) {
            match reading_pages(|| last.read_on(&self.files, self.options.verifier.as_ref()))
                .flatten()
            {
                // The writer may have published more meanwhile.
                Ok(Some(next)) => self.publish(next, Bookmark::is_after),
                Ok(None) => {}
                Err(error) => self.adopt_later_term(&last).ok_or(error)?,
            }
        }
        self.mark_current_at(now);
        Ok(())
    }

    /// Publishes the history that another process put in place of `last`, if it comes from a verified failover.
    fn adopt_later_term(&self, last: &LedgerView) -> Option<()> {
        let dir = self.files.dir();
        let mut examined = self.examined.lock();
        if self.last()?.state.term > last.state.term {
            return Some(());
        }
        // A damaged ledger must not be replayed again for every question.
        let inode = files::examine_dir(&dir.join("ledger")).ok()?.ino();
        if examined.replace(inode) == Some(inode) {
            return None;
        }
        let next = LedgerView::open(dir, self.options.verifier.as_ref()).ok()?;
        (next.state.ledger == last.state.ledger && next.state.term > last.state.term).then(|| {
            *examined = None;
            self.publish(next, |_, _| true);
        })
    }

    /// Returns whether the view has every acknowledged entry. This takes at most two metadata lookups.
    pub(super) fn is_current(&self) -> bool {
        if self.damage.lock().is_some() || self.cache.is_behind() {
            return false;
        }
        let now = Instant::now();
        let is_all = |view: &LedgerView| self.files.end_at(view.bookmark()).unwrap_or(false);
        let is_current =
            self.holds_write_lock.load(SeqCst) || self.last().is_none_or(|view| is_all(&view));
        if is_current {
            self.mark_current_at(now);
        }
        is_current
    }

    /// The view with everything that was acknowledged before this call.
    ///
    /// # Errors
    /// [`LedgerError`] if new entries can't be read, the ledger is damaged, or a database's cache is stale.
    pub(super) fn current(&self) -> Result<Arc<LedgerView>, SharedError> {
        if !self.is_current() {
            if let Some(damage) = &*self.damage.lock() {
                return Err(Arc::clone(damage));
            }
            // A reader syncs an unacknowledged batch, so it would hang with the writer.
            if self.cache.is_behind() || stalls::is_stalled() {
                return Err(LedgerError::Behind.into());
            }
            self.read_for_all()?;
        }
        self.last().ok_or_else(|| LedgerError::Starting.into())
    }

    /// Reads new entries on behalf of all waiting callers. If another thread's read began after this call, its result
    /// is used instead.
    fn read_for_all(&self) -> Result<(), SharedError> {
        let asked = Instant::now();
        let mut failure = self.reading.lock();
        if *self.as_of.lock() >= asked {
            return Ok(());
        }
        match &*failure {
            Some((begun, error)) if *begun >= asked => return Err(Arc::clone(error)),
            _ => {}
        }
        let begun = Instant::now();
        self.read_on().map_err(|error| {
            let error = Arc::new(error);
            *failure = Some((begun, Arc::clone(&error)));
            error
        })
    }

    pub(super) fn set_damage(&self, damage: Option<SharedError>) {
        *self.damage.lock() = damage;
    }

    /// Why the ledger can't be written to.
    pub(super) fn trouble(&self) -> Option<WriteTrouble> {
        self.trouble.lock().clone()
    }

    pub(super) fn set_trouble(&self, trouble: Option<WriteTrouble>) {
        let mut known = self.trouble.lock();
        let code = |trouble: &Option<WriteTrouble>| trouble.as_ref().map(|it| it.code);
        if code(&known) != code(&trouble) {
            self.options.observer.trouble_changed(trouble.as_ref());
        }
        *known = trouble;
    }

    fn mark_current_at(&self, now: Instant) {
        let mut as_of = self.as_of.lock();
        *as_of = now.max(*as_of);
    }

    /// Returns the time since the view was last known to be current.
    pub(super) fn age(&self) -> Duration {
        let of_files = self.as_of.lock().elapsed();
        of_files.max(self.cache.freshness().age().unwrap_or_default())
    }

    /// Ends the subscriptions.
    pub(super) fn close(&self) {
        // Set under the lock, so that no subscriber can miss the notification between its check and its wait.
        let _view = self.view.lock();
        self.is_closed.store(true, SeqCst);
        self.changed.notify_all();
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(SeqCst)
    }

    /// Waits until the view has an entry after `seq`, the ledger is closed, or the timeout expires.
    pub(super) fn wait_beyond(&self, seq: u64, timeout: Duration) {
        let mut view = self.view.lock();
        let must_wait = |view: &mut Option<Arc<LedgerView>>| {
            !self.is_closed() && view.as_ref().is_none_or(|view| view.head.seq <= seq)
        };
        self.changed.wait_while_for(&mut view, must_wait, timeout);
    }
}
