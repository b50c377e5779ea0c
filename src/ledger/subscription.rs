//! Subscriptions, which stream a ledger's entries as they are recorded.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a subscriber waits"
)]

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use super::live::LiveView;
use super::{Ledger, LedgerError, reading_pages};
use crate::authorization::{Authorizer, Role, was_dropped};
use crate::chain::entry::Entry;
use crate::chain::line::{Head, Line};
use crate::storage::backend::{Disk, Storage};
use crate::values::time::Timestamp;

/// Number of entries that are read at a time.
const CHUNK: u64 = 1_000;

/// How often to poll for entries that other processes have written.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A stream of the entries after a known head: first those already recorded, then new ones.
///
/// Iterating blocks until the next entry, and ends at the first error or when the ledger is
/// [closed](Ledger::close). Store the [head](Entry::head) of the last entry
/// that you processed: a subscription from it resumes there, and fails on a different history. A replica that has yet
/// to receive that entry waits for it.
///
/// On the host, a subscription that has caught up records any deadlines that have passed, so that a
/// read model agrees with [`Ledger::check`]. That can wait for the write lock. See [`read_only`](Self::read_only).
pub struct Subscription<S: Storage = Disk> {
    live: Arc<LiveView<S>>,
    after: Head,
    /// When the subscription began. It becomes `None` once the ledger is known to have reached `after`.
    waiting_since: Option<Timestamp>,
    /// The last term whose failover is known not to have dropped `after`.
    searched_term: u64,
    read: VecDeque<Entry>,
    has_failed: bool,
    deadlines: Option<Deadlines>,
}

/// How long to wait before asking the writer again, after it failed to record a deadline.
const RETRY: Duration = Duration::from_secs(30);

/// Tries to record the deadlines that have passed. Returns `None` if there are none, or this process must not record
/// them.
type RecordDeadlines = Box<dyn Fn() -> Option<()> + Send + Sync>;

struct Deadlines {
    record: RecordDeadlines,
    /// The head at the last attempt, and when that ended.
    attempt: Option<(Head, Instant)>,
}

impl Deadlines {
    /// Tries to record passed deadlines, unless that has just failed at `head`. Returns whether there may be new
    /// entries.
    fn catch_up(&mut self, head: Head) -> bool {
        let has_just_failed = self
            .attempt
            .is_some_and(|(last, at)| last == head && at.elapsed() < RETRY);
        if has_just_failed || !matches!(reading_pages(&self.record), Ok(Some(()))) {
            return false;
        }
        self.attempt = Some((head, Instant::now()));
        true
    }
}

/// On the host, asks the writer to record any passed deadlines, and waits for it. Returns `None` if it was not asked.
fn record_deadlines<S: Storage + Clone + Send + Sync + 'static>(ledger: &Ledger<S>) -> Option<()> {
    let authorizer = ledger.authorizer().ok()?;
    if authorizer.state().entries == authorizer.view().head.seq
        || authorizer.health().role() != Role::Host
    {
        return None;
    }
    ledger.live().check_writable().ok()?;
    let (done, wait) = channel::<()>();
    // A subscriber without write access must keep reading what other processes record.
    let _ = ledger.submit_then(Vec::new(), move |_| drop(done));
    let _ = wait.recv();
    Some(())
}

impl<S: Storage> std::fmt::Debug for Subscription<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Subscription")
            .field("after", &self.after)
            .finish_non_exhaustive()
    }
}

impl<S: Storage> Subscription<S> {
    pub(super) fn new(ledger: Ledger<S>, live: Arc<LiveView<S>>, after: Head) -> Self
    where
        S: Clone + Send + Sync + 'static,
    {
        Self {
            live,
            after,
            waiting_since: Some(ledger.now()),
            searched_term: 0,
            read: VecDeque::new(),
            has_failed: false,
            deadlines: Some(Deadlines {
                record: Box::new(move || record_deadlines(&ledger)),
                attempt: None,
            }),
        }
    }

    /// Never writes. Decisions at deadlines then arrive once another handle or process records them.
    #[must_use]
    pub fn read_only(mut self) -> Self {
        self.deadlines = None;
        self
    }

    /// Records deadlines by calling `record` instead of the ledger's writer. `record` returns `None` if it made no
    /// attempt.
    #[doc(hidden)]
    #[must_use]
    pub fn recording_with(
        mut self,
        record: impl Fn() -> Option<()> + Send + Sync + 'static,
    ) -> Self {
        self.deadlines = Some(Deadlines {
            record: Box::new(record),
            attempt: None,
        });
        self
    }

    /// Waits up to `patience` for the next entry; `None` on a timeout.
    ///
    /// # Errors
    /// [`LedgerError`] if the ledger can't be read, or no longer contains the last entry seen.
    /// [`LedgerError::Closed`] after the last entry of a closed ledger, or if it was closed while it was behind.
    /// After [`LedgerError::Behind`], pause and call this again: no entry is lost.
    pub fn next_within(&mut self, patience: Duration) -> Result<Option<Entry>, Arc<LedgerError>> {
        let start = Instant::now();
        while self.read.is_empty() {
            // Read first, so that no entry from before the closing is missed.
            let is_closed = self.live.is_closed();
            match self.read_on() {
                Ok(true) => break,
                Ok(false) => {}
                // A closed ledger never catches up, so a caller that waits for that would wait for ever.
                Err(error) if is_closed && matches!(*error, LedgerError::Behind) => {}
                Err(error) => return Err(error),
            }
            if is_closed {
                return Err(LedgerError::Closed.into());
            }

            if self
                .deadlines
                .as_mut()
                .is_some_and(|deadlines| deadlines.catch_up(self.after))
            {
                continue;
            }
            let left = patience.saturating_sub(start.elapsed());
            if left.is_zero() {
                return Ok(None);
            }
            self.live
                .wait_beyond(self.after.seq, left.min(POLL_INTERVAL));
        }
        Ok(self.read.pop_front())
    }

    /// Buffers the next chunk of entries. Returns `false` if there are none yet.
    fn read_on(&mut self) -> Result<bool, Arc<LedgerError>> {
        let mut head = self.live.current()?.head;
        if head.seq < self.after.seq {
            let authorizer = self.live.authorizer(LiveView::current)?;
            head = authorizer.view().head;
            if head.seq < self.after.seq && self.may_yet_arrive(&authorizer) {
                return Ok(false);
            }
        }

        self.waiting_since = None;
        if head.seq <= self.after.seq {
            return if head == self.after {
                Ok(false)
            } else {
                Err(LedgerError::OtherHistory(self.after).into())
            };
        }

        let last = head.seq.min(self.after.seq.saturating_add(CHUNK));
        let lines = self.live.files.range(self.after.seq + 1, last);
        for line in lines.map_err(LedgerError::from)? {
            let entry = next_entry(&line.map_err(LedgerError::from)?, self.after)?;
            self.after = entry.head();
            self.read.push_back(entry);
        }
        Ok(true)
    }

    /// Returns whether a ledger that ends before `after` may merely be lagging. That is ruled out if a failover dropped
    /// that entry, or if the host has confirmed the shorter history since this subscription began.
    fn may_yet_arrive(&mut self, authorizer: &Authorizer) -> bool {
        let term = authorizer.view().state.term;
        if term > self.searched_term && was_dropped(self.after, self.live.files.dir(), term) {
            return false;
        }
        self.searched_term = term;
        (self.waiting_since).is_some_and(|since| authorizer.may_lack_entries_of(since))
    }
}

/// Decodes the entry that follows `after`. Only its hash and link are checked, because replay has already verified it.
fn next_entry(line: &[u8], after: Head) -> Result<Entry, LedgerError> {
    let damaged = |error: &dyn ToString| {
        LedgerError::Io(io::Error::new(
            io::ErrorKind::InvalidData,
            error.to_string(),
        ))
    };
    let line = Line::decode(line).map_err(|error| damaged(&error))?;
    if line.prev_hash != after.hash {
        return Err(LedgerError::OtherHistory(after));
    }
    if !line.hash_matches() {
        return Err(damaged(&format!("entry {} was changed", line.seq)));
    }
    Entry::read(&line).map_err(|error| damaged(&error))
}

impl<S: Storage> Iterator for Subscription<S> {
    type Item = Result<Entry, Arc<LedgerError>>;

    fn next(&mut self) -> Option<Self::Item> {
        while !self.has_failed {
            match self.next_within(Duration::from_secs(3_600)) {
                Ok(None) => {}
                Ok(Some(entry)) => return Some(Ok(entry)),
                Err(error) if matches!(*error, LedgerError::Closed) => return None,
                Err(error) => {
                    self.has_failed = true;
                    return Some(Err(error));
                }
            }
        }
        None
    }
}
