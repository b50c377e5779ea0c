//! The writer of a ledger: decide → append → apply.
//!
//! Commands are decided on a copy of the state, which replaces the real state only once their entries are durable. So
//! no reader ever sees a state that the store has not acknowledged.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::LedgerError;
use super::dating::{ClockBaseline, ClockError, time_after};
use super::history::replay_on_all_cores;
use super::snapshot::PageLog;
use crate::chain::entry::Entry;
use crate::chain::line::{EncodedBatch, Head, NewEntry, encode_batch};
use crate::keys::MlDsaVerifier;
use crate::replay::{Replay, ReplayResult};
use crate::rules::statements::Genesis;
use crate::rules::{Command, Constitution, DatedEvent, Event, Refusal, State, decide, due};
use crate::storage::backend::Storage;
use crate::storage::{AppendedBytes, EntryStore, FileStore, LockTimeout, Upstream};
use crate::values::key::SignatureVerifier;
use crate::values::merkle::MerkleAccumulator;
use crate::values::time::Timestamp;

/// The size of events, 4 MiB, at which a durable write accepts no more commands. The command that reaches the limit is
/// still included.
pub const MAX_GROUP_BYTES: usize = 4 << 20;

/// A signature verifier that can be shared between threads.
pub type SharedVerifier = Arc<dyn SignatureVerifier + Send + Sync>;

/// Applies the rules to commands, and appends the resulting events to a store. Use it for a store of your own; otherwise
/// use [`Group`](crate::Group) in memory, or `Node` in a service.
pub struct LedgerWriter<L> {
    store: L,
    state: Arc<State>,
    merkle: MerkleAccumulator,
    verifier: SharedVerifier,
    clock: ClockBaseline,
    /// True if the store has entries that could not be replayed, so that `state` lags it and nothing may be appended.
    is_out_of_step: bool,
    /// The temporary file of [`page_out`](Self::page_out).
    pages: Option<PageLog>,
}

/// Events that have been decided but not recorded yet. They result from commands, and from deadlines that have passed.
#[derive(Debug, Clone)]
pub struct Decisions {
    state: Arc<State>,
    events: Vec<DatedEvent>,
    entries: Vec<NewEntry>,
    bytes: usize,
    answers: Vec<Result<Range<usize>, Refusal>>,
    batch: Option<EncodedBatch>,
}

impl Decisions {
    /// The head after they are recorded; `None` if there are no events.
    #[must_use]
    pub fn head(&self) -> Option<&Head> {
        self.batch.as_ref().map(EncodedBatch::head)
    }

    /// The state once they are recorded.
    #[doc(hidden)]
    #[must_use]
    pub fn state(&self) -> &State {
        &self.state
    }

    /// For each command, the number of events that it produced, or why it was refused.
    pub fn outcomes(&self) -> impl Iterator<Item = Result<usize, &Refusal>> {
        self.answers.iter().map(|it| it.as_ref().map(Range::len))
    }

    fn add(&mut self, at: Timestamp, event: Event) -> Result<(), LedgerError> {
        let event = DatedEvent { at, event };
        let entry = event.to_entry().map_err(LedgerError::Event)?;
        self.bytes += entry.data.len();
        self.entries.push(entry);
        Arc::make_mut(&mut self.state).apply(at, &event.event);
        self.events.push(event);
        Ok(())
    }

    /// Adds every event that is due by `at`.
    fn settle(&mut self, at: Timestamp) -> Result<(), LedgerError> {
        while let Some(next) = due(&self.state, at) {
            self.add(next.at, next.event)?;
        }
        Ok(())
    }

    fn decide(
        &mut self,
        command: &Command,
        at: Timestamp,
        verifier: &dyn SignatureVerifier,
    ) -> Result<(), LedgerError> {
        let start = self.events.len();
        let decided = decide(&self.state, command, at, verifier);
        if let Ok(Some(event)) = &decided {
            self.add(at, event.clone())?;
            self.settle(at)?;
        }
        self.answers.push(decided.map(|_| start..self.events.len()));
        Ok(())
    }
}

/// How to date new entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteTime {
    /// Uses exactly this time. A time before the last entry is refused.
    At(Timestamp),
    /// Uses this reading of the machine's clock, but never a time before the last entry. The reading must be plausible
    /// (see [`LedgerWriter::timestamp`]).
    Clock(Timestamp),
}

/// The entries that one command produced, or why it failed.
pub type SubmitResult = Result<Vec<Entry>, LedgerError>;

impl<L> std::fmt::Debug for LedgerWriter<L> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LedgerWriter")
            .field("ledger", &self.state.ledger)
            .field("entries", &self.state.entries)
            .finish_non_exhaustive()
    }
}

impl LedgerWriter<FileStore> {
    /// Prefer `Node::builder`. Opens the ledger in a directory for writing, recovers it from a crash if needed, and
    /// replays it.
    ///
    /// # Errors
    /// [`LedgerError`] if the ledger can't be opened, or its history breaks the rules.
    pub fn open_dir(dir: &Path, wait: LockTimeout) -> Result<Self, LedgerError> {
        Self::open(FileStore::open(dir, wait)?, Arc::new(MlDsaVerifier))
    }

    /// Makes the files a cache of `upstream` from now on, and fetches the entries that they lack.
    ///
    /// # Errors
    /// As [`resume`](Self::resume).
    pub fn follow(
        &mut self,
        upstream: Arc<dyn Upstream>,
        wait: LockTimeout,
    ) -> Result<(), LedgerError> {
        self.attach(upstream, wait)
    }
}

impl<S: Storage> LedgerWriter<FileStore<S>> {
    pub(crate) fn attach(
        &mut self,
        upstream: Arc<dyn Upstream>,
        wait: LockTimeout,
    ) -> Result<(), LedgerError> {
        self.store.follow(upstream);
        self.resume(wait)
    }

    /// Starts a replica in an empty store, from the first lines of a ledger that is written elsewhere.
    ///
    /// # Errors
    /// [`LedgerError`] if the lines break the rules, in which case the store stays empty, or if they can't be written.
    pub fn begin_copy(
        mut store: FileStore<S>,
        lines: &[u8],
        verifier: SharedVerifier,
    ) -> Result<Self, LedgerError> {
        let replayed = replay_on_all_cores(|| Ok(lines), verifier.as_ref(), None)?;
        store.copy_lines(lines)?;
        Ok(Self::of(store, replayed, verifier))
    }

    /// Verifies and appends the next lines of a ledger that is written elsewhere. They must be complete batches.
    ///
    /// # Errors
    /// [`LedgerError`] if the lines break the rules, in which case none is appended, or if they can't be written.
    pub fn copy_on(&mut self, lines: &[u8]) -> Result<(), LedgerError> {
        let (tip, offset) = (*self.store.tip(), self.store.bytes());
        let (state, merkle) = (Arc::clone(&self.state), self.merkle.clone());
        let replay = Replay::after(self.verifier.as_ref(), state, merkle, tip, offset);
        let replayed = replay.finish_with(lines)?;
        self.store.copy_lines(lines)?;
        self.take(replayed);
        Ok(())
    }

    /// Moves the state into a temporary file, so that a long download takes constant memory. If that fails, the state
    /// stays in memory.
    #[doc(hidden)]
    pub fn page_out(&mut self) {
        if self.pages.is_none() {
            self.pages = PageLog::temporary().ok();
        }
        if let Some(pages) = &mut self.pages
            && let Ok(state) = pages.page_out(&self.state)
        {
            self.state = Arc::new(state);
        }
    }
}

impl<L: EntryStore> LedgerWriter<L> {
    /// Founds a ledger on an empty store.
    ///
    /// # Errors
    /// [`LedgerError::Refused`] if the founding breaks a rule; [`LedgerError::Append`] if the store is not empty or the
    /// write fails.
    pub fn found(
        mut store: L,
        genesis: &Genesis,
        at: Timestamp,
        verifier: SharedVerifier,
    ) -> Result<Self, LedgerError> {
        genesis.validate(verifier.as_ref())?;

        let created = DatedEvent {
            at,
            event: Event::LedgerCreated(Box::new(genesis.clone())),
        };
        let entry = created.to_entry().map_err(LedgerError::Event)?;
        let batch = encode_batch(&Head::GENESIS, &[entry])?;
        store.append(&Head::GENESIS, &batch)?;

        let mut merkle = MerkleAccumulator::new().with_blocks(Vec::new());
        merkle.push(&batch.head().hash);
        let state = State::founded(&genesis.statement, at, Constitution::default());
        Ok(Self {
            store,
            state: Arc::new(state),
            merkle,
            verifier,
            clock: ClockBaseline::default(),
            is_out_of_step: false,
            pages: None,
        })
    }

    /// Opens a store for writing, and replays it.
    ///
    /// # Errors
    /// [`LedgerError::Replay`] if its history breaks the rules.
    pub fn open(store: L, verifier: SharedVerifier) -> Result<Self, LedgerError> {
        Self::open_checked(store, verifier, None)
    }

    /// As [`open`](Self::open), but skips the signatures up to `checked`, an entry that this machine has already verified.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn open_checked(
        store: L,
        verifier: SharedVerifier,
        checked: Option<Head>,
    ) -> Result<Self, LedgerError> {
        let replayed = replay_on_all_cores(|| store.reader(), verifier.as_ref(), checked)?;
        Ok(Self::of(store, replayed, verifier))
    }

    pub(crate) fn of(store: L, replayed: ReplayResult, verifier: SharedVerifier) -> Self {
        Self {
            store,
            state: replayed.state,
            merkle: replayed.merkle,
            verifier,
            clock: ClockBaseline::default(),
            is_out_of_step: false,
            pages: None,
        }
    }

    /// The state as of the last acknowledged entry.
    #[must_use]
    pub const fn state(&self) -> &Arc<State> {
        &self.state
    }

    /// The last acknowledged entry.
    #[must_use]
    pub fn head(&self) -> &Head {
        self.store.head()
    }

    /// The Merkle tree over all entry hashes.
    #[must_use]
    pub const fn merkle(&self) -> &MerkleAccumulator {
        &self.merkle
    }

    /// The store that holds the ledger's lines.
    #[must_use]
    pub const fn store(&self) -> &L {
        &self.store
    }

    /// The time for the next entries, given the machine's clock: never before the last entry. After the
    /// first call, the clock must agree with the elapsed time.
    ///
    /// # Errors
    /// [`ClockError`] if the clock is not trusted.
    pub fn timestamp(&self, now: Timestamp) -> Result<Timestamp, ClockError> {
        let at = time_after(self.state.now, now, self.clock.expected())?;
        self.clock.note(now);
        Ok(at)
    }

    /// Accepts a person's confirmation that it is `now`, however old the last entry is. The machine's clock is then
    /// trusted while it stays within a day of `now` plus the elapsed time. Has no effect if it is already trusted.
    pub fn confirm_time(&self, now: Timestamp) {
        self.clock.note(now);
    }

    /// As [`confirm_time`](Self::confirm_time), but also replaces a reading that was trusted before.
    pub(crate) fn reset_clock(&mut self, now: Timestamp) {
        self.clock = ClockBaseline::default();
        self.clock.note(now);
    }

    /// Decides commands one after the other, each on the state that those before it lead to, without recording anything.
    /// What is due by then comes first. One that is refused does not affect the others.
    ///
    /// If the events reach [`MAX_GROUP_BYTES`], the remaining commands are not decided, so there can be fewer outcomes
    /// than commands.
    ///
    /// # Errors
    /// [`LedgerError`] if an event can't be encoded.
    pub fn decide(&self, commands: &[Command], at: Timestamp) -> Result<Decisions, LedgerError> {
        let mut decisions = Decisions {
            state: Arc::clone(&self.state),
            events: Vec::new(),
            entries: Vec::new(),
            bytes: 0,
            answers: Vec::new(),
            batch: None,
        };
        // A failover skips due events, so that votes stay open if their deadline passed while there was no host
        // (CON-28).
        if commands.iter().all(Command::follows_time) {
            decisions.settle(at)?;
        }

        for command in commands {
            if decisions.bytes >= MAX_GROUP_BYTES {
                break;
            }
            if let Command::ChangeHost(election) = command
                && (commands.len() > 1 || !election.continues(self.merkle.tree_root()))
            {
                decisions.answers.push(Err(Refusal::OtherHistory));
                continue;
            }
            decisions.decide(command, at, self.verifier.as_ref())?;
        }

        if !decisions.entries.is_empty() {
            decisions.batch = Some(encode_batch(self.head(), &decisions.entries)?);
        }
        Ok(decisions)
    }

    /// Records decisions in one durable write, and returns what followed from each command.
    ///
    /// # Errors
    /// [`LedgerError`] if the write fails, in which case none of the decisions is acknowledged.
    pub fn record(&mut self, decisions: Decisions) -> Result<Vec<SubmitResult>, LedgerError> {
        if self.is_out_of_step {
            return Err(LedgerError::OutOfStep);
        }

        let mut recorded = Vec::new();
        if let Some(batch) = &decisions.batch {
            self.store.append(batch.previous(), batch)?;
            let places = batch.entries().iter().zip(decisions.events);
            recorded.extend(places.map(|(place, DatedEvent { at, event })| Entry {
                seq: place.seq,
                timestamp: at,
                hash: place.hash,
                event,
            }));
            for entry in &recorded {
                self.merkle.push(&entry.hash);
            }
            self.state = decisions.state;
        }

        let entries = |range: Range<usize>| recorded.get(range).unwrap_or_default().to_vec();
        let answers = decisions.answers.into_iter();
        Ok(answers
            .map(|answer| answer.map(entries).map_err(LedgerError::Refused))
            .collect())
    }

    /// Decides and records commands as [`decide`](Self::decide) and [`record`](Self::record) do. Without a command it
    /// records what is due.
    ///
    /// # Errors
    /// [`LedgerError`] if the write fails. No outcome is returned then, not even a refusal, because the commands were
    /// decided on a state that was never recorded.
    pub fn submit_each(
        &mut self,
        commands: &[Command],
        when: WriteTime,
    ) -> Result<Vec<SubmitResult>, LedgerError> {
        let at = match when {
            WriteTime::At(at) => at,
            WriteTime::Clock(now) => self.timestamp(now)?,
        };
        let decisions = self.decide(commands, at)?;
        self.record(decisions)
    }

    /// Unless the store is your own, prefer `Node::submit`. Records a command, and returns the entries that it
    /// produced: none if it was already recorded.
    ///
    /// # Errors
    /// [`LedgerError`]. The state is unchanged, and so is the ledger unless the error says otherwise.
    pub fn submit(&mut self, command: &Command, at: Timestamp) -> SubmitResult {
        let answers = self.submit_each(std::slice::from_ref(command), WriteTime::At(at))?;
        let answer = answers.into_iter().next();
        answer.unwrap_or_else(|| Ok(Vec::new()))
    }

    /// Lets other processes append until [`resume`](Self::resume).
    pub fn release(&mut self) {
        self.store.release();
    }

    /// Reacquires the write lock after [`release`](Self::release), and replays only what other processes appended
    /// meanwhile.
    ///
    /// # Errors
    /// [`LedgerError::Open`] if another process keeps the lock or the ledger is damaged; [`LedgerError::Replay`] if the
    /// new entries break the rules.
    pub fn resume(&mut self, wait: LockTimeout) -> Result<(), LedgerError> {
        let was_out_of_step = self.is_out_of_step;
        let Some(AppendedBytes { offset, tip, bytes }) = self.store.resume(wait)? else {
            return self.catch_up();
        };
        // Set in advance, so that it stays set if the replay fails.
        self.is_out_of_step = true;
        if was_out_of_step {
            drop(bytes);
            return self.catch_up();
        }
        let (state, merkle) = (Arc::clone(&self.state), self.merkle.clone());
        let verifier = self.verifier.as_ref();
        let replayed = Replay::after(verifier, state, merkle, tip, offset).finish_with(bytes)?;
        self.take(replayed);
        Ok(())
    }

    /// Continues from `state` if that is the state at this writer's head, so that memory holds only one of the two.
    pub(crate) fn share_state(&mut self, head: Head, state: &Arc<State>) {
        if head == *self.head() {
            self.state = Arc::clone(state);
        }
    }

    fn take(&mut self, replayed: ReplayResult) {
        self.state = replayed.state;
        self.merkle = replayed.merkle;
        self.is_out_of_step = false;
    }

    /// Replays the whole ledger if an earlier replay of new entries failed.
    fn catch_up(&mut self) -> Result<(), LedgerError> {
        if self.is_out_of_step {
            let replayed =
                replay_on_all_cores(|| self.store.reader(), self.verifier.as_ref(), None)?;
            self.take(replayed);
        }
        Ok(())
    }

    /// Rolls back to the last acknowledged entry after a failed append. Does nothing if there was none.
    ///
    /// # Errors
    /// [`LedgerError`] if the ledger can't be synced or read. Submissions still fail then, and the call can be retried.
    pub fn recover(&mut self) -> Result<(), LedgerError> {
        self.store.recover()?;
        self.catch_up()
    }
}

#[cfg(test)]
#[path = "writer_tests.rs"]
mod tests;
