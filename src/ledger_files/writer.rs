//! The one writer of a ledger: decide → append → apply.
//!
//! Nobody ever sees a state that the ledger has not acknowledged: decisions are taken on a copy, which takes the state's
//! place once they are durable.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::LedgerError;
use super::dating::{ClockError, FirstBelieved, time_behind};
use super::history::replay_on_all_cores;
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

/// Number of bytes of events that one durable write takes before it is closed: 4 MiB. The command that
/// reaches it is still part of it.
pub const MAX_GROUP_BYTES: usize = 4 << 20;

/// A verifier that any thread can ask.
pub type SharedVerifier = Arc<dyn SignatureVerifier + Send + Sync>;

/// A ledger, the state that its history gives, and the rules between them.
pub struct LedgerWriter<L> {
    store: L,
    state: Arc<State>,
    merkle: MerkleAccumulator,
    verifier: SharedVerifier,
    clock: FirstBelieved,
    /// True if the ledger holds entries that could not be replayed.
    is_behind: bool,
}

/// Decisions that are not recorded yet: what follows from commands, and from the time that has passed.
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
    /// The head once they are recorded; none where nothing follows.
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

    /// The number of events that follow from each command, or why there are none.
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

    /// Adds everything that is due by `at`.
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

/// The time of new entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteTime {
    /// Exactly then; the rules refuse what lies before the head.
    At(Timestamp),
    /// Then by the machine's clock; never before the head (see [`LedgerWriter::timestamp`]).
    Clock(Timestamp),
}

/// The entries that followed from one of several commands.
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
    /// Opens the ledger in a directory for writing, recovers it from a crash if need be, and
    /// replays it.
    ///
    /// # Errors
    /// [`LedgerError`] where the ledger can't be opened or its history is refused.
    pub fn open_dir(dir: &Path, wait: LockTimeout) -> Result<Self, LedgerError> {
        Self::open(FileStore::open(dir, wait)?, Arc::new(MlDsaVerifier))
    }

    /// Makes the ledger a copy of `upstream` from now on, and takes what is missing.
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

    /// Begins a copy of a ledger that somebody else writes, with its first lines.
    ///
    /// # Errors
    /// [`LedgerError`] where they are not what the rules give; then the store stays empty.
    pub fn begin_copy(
        mut store: FileStore<S>,
        lines: &[u8],
        verifier: SharedVerifier,
    ) -> Result<Self, LedgerError> {
        let replayed = replay_on_all_cores(|| Ok(lines), verifier.as_ref(), None)?;
        store.copy_lines(lines)?;
        Ok(Self::of(store, replayed, verifier))
    }

    /// Takes the next lines of a ledger that somebody else writes, each batch whole.
    ///
    /// # Errors
    /// [`LedgerError`] where they are not what the rules give; then none is taken.
    pub fn copy_on(&mut self, lines: &[u8]) -> Result<(), LedgerError> {
        let (tip, offset) = (*self.store.tip(), self.store.bytes());
        let (state, merkle) = (Arc::clone(&self.state), self.merkle.clone());
        let replay = Replay::behind(self.verifier.as_ref(), state, merkle, tip, offset);
        let replayed = replay.finish_with(lines)?;
        self.store.copy_lines(lines)?;
        self.take(replayed);
        Ok(())
    }
}

impl<L: EntryStore> LedgerWriter<L> {
    /// Founds a ledger on an empty store.
    ///
    /// # Errors
    /// [`LedgerError::Refused`] where the founding breaks a rule, [`LedgerError::Append`] where the
    /// store is not empty or does not acknowledge.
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
            clock: FirstBelieved::default(),
            is_behind: false,
        })
    }

    /// Replays a ledger.
    ///
    /// # Errors
    /// [`LedgerError::Replay`] where its history is refused.
    pub fn open(store: L, verifier: SharedVerifier) -> Result<Self, LedgerError> {
        Self::open_checked(store, verifier, None)
    }

    /// As [`open`](Self::open), without a second look at signatures up to an entry up to which this machine has checked
    /// them.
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
            clock: FirstBelieved::default(),
            is_behind: false,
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

    /// The store of its lines.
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
        let at = time_behind(self.state.now, now, self.clock.expected())?;
        self.clock.note(now);
        Ok(at)
    }

    /// Accepts a person's confirmation that it is `now`, however old the last entry is. The machine's clock is then
    /// trusted while it stays within a day of `now` plus the elapsed time. Has no effect if it is already trusted.
    pub fn confirm_time(&self, now: Timestamp) {
        self.clock.note(now);
    }

    /// As [`confirm_time`](Self::confirm_time), whatever the clock said before.
    pub(crate) fn reset_clock(&mut self, now: Timestamp) {
        self.clock = FirstBelieved::default();
        self.clock.note(now);
    }

    /// Decides commands one after the other, each on the state that those before it lead to, without recording anything.
    /// What is due by then comes first. One that is refused does not affect the others.
    ///
    /// There are fewer answers than commands where the write is full before the last ([`MAX_GROUP_BYTES`]): the rest was
    /// not looked at.
    ///
    /// # Errors
    /// [`LedgerError`] where an event can't be written.
    pub fn decide(&self, commands: &[Command], at: Timestamp) -> Result<Decisions, LedgerError> {
        let mut decisions = Decisions {
            state: Arc::clone(&self.state),
            events: Vec::new(),
            entries: Vec::new(),
            bytes: 0,
            answers: Vec::new(),
            batch: None,
        };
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
    /// [`LedgerError`] where nothing was acknowledged of any of them.
    pub fn record(&mut self, decisions: Decisions) -> Result<Vec<SubmitResult>, LedgerError> {
        if self.is_behind {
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
    /// [`LedgerError`] where nothing was acknowledged of any of them, refusals included: they were
    /// decided on a state that did not come to be.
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

    /// Records what follows from one command. Empty where it asks for what is recorded already.
    ///
    /// # Errors
    /// [`LedgerError`]; the state is as before, and so is the ledger unless the error says otherwise.
    pub fn submit(&mut self, command: &Command, at: Timestamp) -> SubmitResult {
        let answers = self.submit_each(std::slice::from_ref(command), WriteTime::At(at))?;
        let answer = answers.into_iter().next();
        answer.unwrap_or_else(|| Ok(Vec::new()))
    }

    /// Lets other processes append until [`resume`](Self::resume).
    pub fn release(&mut self) {
        self.store.release();
    }

    /// Takes the ledger up again after [`release`](Self::release), and replays what others
    /// appended meanwhile, and nothing else.
    ///
    /// # Errors
    /// [`LedgerError::Open`] where somebody else keeps writing or the ledger is damaged,
    /// [`LedgerError::Replay`] where what was appended is not what the rules give.
    pub fn resume(&mut self, wait: LockTimeout) -> Result<(), LedgerError> {
        let was_behind = self.is_behind;
        let Some(AppendedBytes { offset, tip, bytes }) = self.store.resume(wait)? else {
            return self.catch_up();
        };
        self.is_behind = true;
        if was_behind {
            drop(bytes);
            return self.catch_up();
        }
        let (state, merkle) = (Arc::clone(&self.state), self.merkle.clone());
        let verifier = self.verifier.as_ref();
        let replayed = Replay::behind(verifier, state, merkle, tip, offset).finish_with(bytes)?;
        self.take(replayed);
        Ok(())
    }

    fn take(&mut self, replayed: ReplayResult) {
        self.state = replayed.state;
        self.merkle = replayed.merkle;
        self.is_behind = false;
    }

    /// Replays all of the ledger where it holds entries that could not be replayed before.
    fn catch_up(&mut self) -> Result<(), LedgerError> {
        if self.is_behind {
            let replayed =
                replay_on_all_cores(|| self.store.reader(), self.verifier.as_ref(), None)?;
            self.take(replayed);
        }
        Ok(())
    }

    /// Returns to exactly what is acknowledged after a failed append, if there was one.
    ///
    /// # Errors
    /// [`LedgerError`] where the ledger can't be made durable or read; nothing is taken then, and
    /// this can be tried again.
    pub fn recover(&mut self) -> Result<(), LedgerError> {
        self.store.recover()?;
        self.catch_up()
    }
}

#[cfg(test)]
#[path = "writer_tests.rs"]
mod tests;
