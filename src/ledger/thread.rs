//! The writer thread.
//!
//! A durable write costs one fsync whatever its size, so the thread uses group commit: it decides all queued commands
//! in order, writes their entries together, and then answers. Other processes may write in between.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a writer has a thread and a clock"
)]

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use super::live::LiveView;
use super::trouble::Failures;
use super::{LedgerError, LedgerView, LedgerWriter, SubmitResult, WriteTime};
use crate::chain::entry::Entry;
use crate::rules::{Command, due};
use crate::storage::backend::Storage;
use crate::storage::stalls::Receiving;
use crate::storage::{EntryStore as _, FileStore, LockTimeout, OpenError};
use crate::values::time::Timestamp;

/// How often an idle writer polls for new entries, passed deadlines and retries.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The minimum interval between tests for free disk space while writes succeed.
const FREE_SPACE_INTERVAL: Duration = Duration::from_secs(5);

/// The number of commands at which a group accepts no more jobs. A job is never split between groups.
const MAX_GROUP_COMMANDS: usize = 4_096;

/// The entries that a command produced, shareable between threads.
pub(crate) type SharedResult = Result<Vec<Entry>, Arc<LedgerError>>;

/// Commands that are answered together.
pub(super) struct Job {
    /// Empty for a job that only records passed deadlines and tests whether the ledger is writable.
    pub(super) commands: Vec<Command>,
    /// The date of the entries, if it is not to come from the clock.
    pub(super) at: Option<Timestamp>,
    pub(super) answer: Box<dyn FnOnce(Vec<SharedResult>) + Send>,
}

/// Starts the writer thread. It exits once every sender is dropped and all jobs are answered.
pub(super) fn start<S: Storage + Clone + Send + Sync + 'static>(
    writer: LedgerWriter<FileStore<S>>,
    live: Arc<LiveView<S>>,
    jobs: Receiver<Job>,
) -> io::Result<()> {
    let threads = Arc::clone(&live.threads);
    let run = move || {
        let mut thread = WriterThread::new(writer, live);
        // The writer decides on a copy of its state, so a lost page abandons only the jobs in hand.
        while super::reading_pages(|| thread.run(&jobs)).is_err() {
            thread.release();
        }
    };
    threads.spawn("writer", run)
}

struct WriterThread<S: Storage> {
    writer: LedgerWriter<FileStore<S>>,
    live: Arc<LiveView<S>>,
    failures: Failures,
    /// When free disk space was last tested.
    tried: Option<Instant>,
}

impl<S: Storage + Clone> WriterThread<S> {
    fn new(writer: LedgerWriter<FileStore<S>>, live: Arc<LiveView<S>>) -> Self {
        let mut thread = Self {
            writer,
            live,
            failures: Failures::default(),
            tried: None,
        };
        if let Err(error) = thread.check_clock() {
            thread.note(&error, Instant::now());
        }
        thread.publish_and_release();
        thread
    }

    fn run(&mut self, jobs: &Receiver<Job>) {
        let _receiving = Receiving::begin();
        loop {
            match jobs.recv_timeout(POLL_INTERVAL) {
                Ok(first) => {
                    let mut group = gather(first, jobs).into_iter().peekable();
                    while let Some(job) = group.next() {
                        let at = job.at;
                        let same = std::iter::from_fn(|| group.next_if(|next| next.at == at));
                        self.record(std::iter::once(job).chain(same).collect(), at);
                    }
                }
                Err(RecvTimeoutError::Timeout) => self.poll(),
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// Does the idle work: catches up with other processes, records passed deadlines, and retries after a failure.
    fn poll(&mut self) {
        let is_clock_wrong = self.check_clock().is_err();
        let ledger = self.writer.store();
        // A database's write lock is shared with other machines, so a cache's writer catches up only when it writes.
        let may_have_grown = || !ledger.is_copy() && ledger.may_have_grown();
        // The writer has to catch up before it can share a new state, and let go of its own.
        let has_new_state = self.live.take_new_state();
        let is_due = (self.failures.is_due(Instant::now())).unwrap_or_else(|| {
            may_have_grown() || self.is_something_due() || is_clock_wrong || has_new_state
        });

        if is_due {
            match self.reacquire(LockTimeout::No, None) {
                Ok(()) => {
                    if self.failures.is_due(Instant::now()).is_some() {
                        self.test_free_space();
                    }
                    if self.is_something_due() {
                        self.settle(None);
                    }
                    return self.publish_and_release();
                }
                // `reacquire` has recorded the failure, so it is retried later.
                Err(_) => self.release(),
            }
        }

        // Streams report other processes' entries even without the write lock. The next request reports any error.
        let _ = self.live.read_on();
    }

    /// Returns whether a deadline has passed that this writer may record.
    fn is_something_due(&self) -> bool {
        // The view, because the writer's own state may lack other processes' entries until it has the lock.
        let is_due =
            |view: Arc<LedgerView>| due(&view.state, (self.live.options.clock)()).is_some();
        !self.live.time.is_paused()
            && self.live.last().is_some_and(is_due)
            && self.live.check_writable().is_ok()
    }

    /// Records what is due (CON-13).
    fn settle(&mut self, at: Option<Timestamp>) {
        let now = self.write_time(at);
        match self.writer.submit_each(&[], now) {
            Ok(_) => self.clear_failures(),
            Err(error) => self.note(&error, Instant::now()),
        }
    }

    /// Takes the write lock and catches up, or records the failure. Success does not prove that a write would succeed,
    /// so it does not clear an earlier failure.
    fn reacquire(&mut self, wait: LockTimeout, at: Option<Timestamp>) -> Result<(), LedgerError> {
        let begun = Instant::now();
        let taken = self.resume(wait, at);
        match &taken {
            Ok(()) => {
                self.live.lock_acquired(&self.writer);
                if let Some(view) = self.live.last() {
                    self.writer.share_state(view.head, &view.state);
                }
                self.failures.lock_acquired();
            }
            Err(error) => self.note(error, begun),
        }
        taken
    }

    fn note(&mut self, error: &LedgerError, since: Instant) {
        let wait = self.live.options.wait;
        if let Some(trouble) = self.failures.add(error, wait, since, Instant::now()) {
            self.live.set_trouble(Some(trouble));
        }
    }

    /// Clears any failure, after a successful write or test for free space.
    fn clear_failures(&mut self) {
        if self.failures.end() {
            self.live.set_trouble(None);
        }
    }

    /// Tests for free disk space. The clock needs no test, because `reacquire` has just checked it.
    fn test_free_space(&mut self) {
        let begun = Instant::now();
        self.tried = Some(begun);
        match self.writer.store().try_to_write() {
            Ok(()) => self.clear_failures(),
            Err(error) => self.note(&error.into(), begun),
        }
    }

    fn resume(&mut self, wait: LockTimeout, at: Option<Timestamp>) -> Result<(), LedgerError> {
        let begun = (self.live.options.clock)();
        match self.writer.resume(wait) {
            Err(LedgerError::Open(OpenError::Refused { .. } | OpenError::Io { .. }))
                if self.has_missed_election() =>
            {
                self.writer = self.live.open_writer(wait)?;
            }
            resumed => resumed?,
        }
        self.writer.recover()?;
        if self.writer.store().is_copy() {
            self.live.cache.freshness().record(begun, Ok(()));
        }
        at.map_or_else(|| self.check_clock(), |_| Ok(()))
    }

    /// Returns whether the files now hold a verified history of a later term. An election that another process records
    /// can drop entries that this writer has. Any other change to those entries is damage.
    fn has_missed_election(&self) -> bool {
        let is_later = |view: Arc<LedgerView>| view.state.term > self.writer.state().term;
        self.live.read_on().is_ok() && self.live.last().is_some_and(is_later)
    }

    /// Fails if the clock can't be trusted to date new entries.
    fn check_clock(&mut self) -> Result<(), LedgerError> {
        let now = self.now();
        self.writer.timestamp(now)?;
        Ok(())
    }

    fn write_time(&mut self, at: Option<Timestamp>) -> WriteTime {
        at.map_or_else(|| WriteTime::Clock(self.now()), WriteTime::At)
    }

    fn now(&mut self) -> Timestamp {
        let now = (self.live.options.clock)();
        if let Some(confirmed) = self.live.time.take_confirmation(now) {
            self.writer.reset_clock(confirmed);
        }
        now
    }

    /// Publishes the acknowledged entries, and releases the write lock.
    fn publish_and_release(&mut self) {
        self.live.publish_writer(&self.writer);
        self.release();
    }

    fn release(&mut self) {
        self.live.releasing_lock(&self.writer);
        self.writer.release();
    }

    /// Commits a group of jobs under the write lock, and then answers each of them.
    fn record(&mut self, group: Vec<Job>, at: Option<Timestamp>) {
        let begun = Instant::now();
        let commands: Vec<Command> = group.iter().flat_map(|job| job.commands.clone()).collect();

        let results = match self.reacquire(self.live.options.wait, at) {
            Ok(()) => {
                let results = self.submit(&commands, at);
                if commands.is_empty() && (at.is_some() || self.is_something_due()) {
                    self.settle(at);
                }
                if commands.is_empty()
                    && self
                        .tried
                        .is_none_or(|tried| tried.elapsed() > FREE_SPACE_INTERVAL)
                {
                    self.test_free_space();
                }
                self.publish_and_release();
                results
            }
            Err(error) => {
                self.release();
                all_failed(commands.len(), error)
            }
        };

        if !commands.is_empty() {
            (self.live.options.observer).wrote(commands.len(), begun.elapsed());
        }

        let mut results = results.into_iter();
        for job in group {
            (job.answer)(results.by_ref().take(job.commands.len()).collect());
        }
    }

    /// Decides and writes commands, in as few writes as their size allows.
    fn submit(&mut self, commands: &[Command], at: Option<Timestamp>) -> Vec<SharedResult> {
        let mut results = Vec::with_capacity(commands.len());
        while let Some(rest) = commands.get(results.len()..).filter(|it| !it.is_empty()) {
            let now = self.write_time(at);
            match self.writer.submit_each(rest, now) {
                Ok(answers) => {
                    self.clear_failures();
                    results.extend(answers.into_iter().map(share));
                }
                // Another writer appended first. Catch up, and decide the remaining commands on the new state.
                Err(error) if error.is_overtaken() => {
                    self.release();
                    if let Err(error) = self.reacquire(self.live.options.wait, at) {
                        results.extend(all_failed(rest.len(), error));
                    }
                }
                Err(error) => {
                    self.note(&error, Instant::now());
                    results.extend(all_failed(rest.len(), error));
                }
            }
        }
        results
    }
}

fn share(result: SubmitResult) -> SharedResult {
    result.map_err(Arc::new)
}

fn all_failed(count: usize, error: LedgerError) -> Vec<SharedResult> {
    vec![Err(Arc::new(error)); count]
}

/// Returns `first` and the jobs that are queued after it, until they have [`MAX_GROUP_COMMANDS`] commands.
fn gather(first: Job, jobs: &Receiver<Job>) -> Vec<Job> {
    let mut commands = first.commands.len();
    let mut group = vec![first];
    while commands < MAX_GROUP_COMMANDS
        && let Ok(job) = jobs.try_recv()
    {
        commands += job.commands.len();
        group.push(job);
    }
    group
}
