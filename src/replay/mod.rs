//! Rebuilds the state from a ledger's history, and verifies every entry.
//!
//! Replay does not trust an event just because it is in the log. Before each entry it computes the events that are due,
//! and requires the log to contain exactly those, in order. Every other event is decided again from its command,
//! including the signature checks (REPLAY-1).

pub mod analysis;
mod error;
mod source;
mod state_records;

use std::io::Read;
use std::sync::Arc;

use crate::chain::entry::Entry;
use crate::chain::line::{Head, Line};
use crate::chain::lines::{LineEnding, LineReader};
use crate::chain::verify::{ChainVerifier, DatedHead};
use crate::rules::record::StateRecord;
use crate::rules::{Command, Constitution, Event, Refusal, State, decide, due};
use crate::values::key::{PublicKey, Signature, SignatureVerifier};
use crate::values::merkle::MerkleAccumulator;
use state_records::RecordCache;

pub use error::{IllegalEvent, ReplayError, ReplayProblem};
pub(crate) use source::PageOut;
pub use source::ReplaySource;

/// An incremental replay, fed one line at a time.
pub struct Replay<'v> {
    verifier: &'v dyn SignatureVerifier,
    chain: ChainVerifier,
    merkle: MerkleAccumulator,
    /// `None` before the first entry.
    state: Option<Arc<State>>,
    offset: u64,
    /// `None` before the first state record.
    records: Option<RecordCache>,
    trusts_records: bool,
    pager: Option<Box<dyn PageOut + 'v>>,
}

/// The result of replaying a complete history.
#[derive(Debug, Clone)]
pub struct ReplayResult {
    /// The state as of the last entry.
    pub state: Arc<State>,
    /// The last entry.
    pub head: Head,
    /// The Merkle tree over all entry hashes.
    pub merkle: MerkleAccumulator,
}

/// A line that passed every check that needs no other line. Any thread can prepare one.
pub(crate) struct DecodedLine {
    line: Line<'static>,
    entry: Entry,
    bytes: u64,
}

impl DecodedLine {
    /// Returns `None` if the line is invalid. Pass the bytes to [`Replay::entry`] to get the error.
    pub(crate) fn of(raw: &[u8]) -> Option<Self> {
        let line = Line::decode(raw).ok().filter(Line::hash_matches)?;
        Some(Self {
            entry: Entry::read(&line).ok()?,
            line: line.without_text(),
            bytes: raw.len() as u64 + 1,
        })
    }

    pub(crate) const fn is_evidence(&self) -> bool {
        matches!(self.entry.event, Event::ByzantineDetected(_))
    }
}

impl std::fmt::Debug for Replay<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replay")
            .field("offset", &self.offset)
            .finish_non_exhaustive()
    }
}

impl<'v> Replay<'v> {
    /// Starts a replay at the first line of a ledger.
    #[must_use]
    pub fn new(verifier: &'v dyn SignatureVerifier) -> Self {
        Self {
            verifier,
            chain: ChainVerifier::new(),
            merkle: MerkleAccumulator::new().with_blocks(Vec::new()),
            state: None,
            offset: 0,
            records: None,
            trusts_records: false,
            pager: None,
        }
    }

    /// Resumes a replay after a verified prefix of the ledger. `tip` is the prefix's last line, which must end a batch,
    /// and `offset` is its length in bytes.
    #[must_use]
    pub const fn after(
        verifier: &'v dyn SignatureVerifier,
        state: Arc<State>,
        merkle: MerkleAccumulator,
        tip: DatedHead,
        offset: u64,
    ) -> Self {
        Self {
            verifier,
            chain: ChainVerifier::resume(tip),
            merkle,
            state: Some(state),
            offset,
            records: None,
            trusts_records: false,
            pager: None,
        }
    }

    /// Accepts state records without computing them, for entries that this machine has verified before.
    pub(crate) const fn trust_records(&mut self, trusts: bool) {
        self.trusts_records = trusts;
    }

    pub(crate) fn with_pager(mut self, pager: Box<dyn PageOut + 'v>) -> Self {
        self.pager = Some(pager);
        self
    }

    /// Lets the pager replace the state with one that takes less memory.
    fn page_out(&mut self) {
        let (Some(pager), Some(state)) = (&mut self.pager, &mut self.state) else {
            return;
        };
        let Some(paged) = pager.after_entry(state) else {
            return;
        };
        *state = Arc::new(paged);
        if let Some(records) = &mut self.records {
            records.shrink();
        }
    }

    /// Replays the remaining lines, then finishes.
    ///
    /// # Errors
    /// The same as [`replay`].
    pub fn finish_with(mut self, rest: impl Read) -> Result<ReplayResult, ReplayError> {
        let mut lines = LineReader::new(rest).starting_at(self.offset);
        loop {
            let (seq, offset) = (self.head().seq + 1, self.offset);
            let line = lines.next_line();
            let line = line.map_err(|error| ReplayError::new(seq, offset, error.into()))?;
            match line {
                None => return self.finish(),
                Some(line) if line.ending == LineEnding::LineFeed => {
                    self.entry(line.bytes)?;
                }
                Some(_) => return Err(ReplayError::new(seq, offset, ReplayProblem::Incomplete)),
            }
        }
    }

    /// Replays the next line, given without its line feed, and returns its entry.
    ///
    /// # Errors
    /// [`ReplayError`] with the line's number and byte offset. The replay can't continue after an error.
    pub fn entry(&mut self, raw: &[u8]) -> Result<Entry, ReplayError> {
        let offset = self.offset;
        let entry = self.take(raw);
        let entry = entry.map_err(|(seq, problem)| ReplayError::new(seq, offset, problem))?;
        self.offset += raw.len() as u64 + 1;
        self.page_out();
        Ok(entry)
    }

    /// Like [`entry`](Self::entry) for a line that is already decoded, but returns `None` instead of an error.
    pub(crate) fn decoded(&mut self, next: &DecodedLine) -> Option<()> {
        self.chain.link(&next.line).ok()?;
        self.enter(&next.entry).ok()?;
        self.merkle.push(&next.entry.hash);
        self.offset += next.bytes;
        self.page_out();
        Some(())
    }

    fn take(&mut self, raw: &[u8]) -> Result<Entry, (u64, ReplayProblem)> {
        let line = self.chain.read(raw);
        let line = line.map_err(|error| (error.seq(), ReplayProblem::Chain(error)))?;
        let entry = Entry::read(&line);
        let entry = entry.map_err(|error| (line.seq, ReplayProblem::Event(error)))?;
        let checked = self.enter(&entry);
        checked.map_err(|illegal| (line.seq, ReplayProblem::Illegal(illegal)))?;
        self.merkle.push(&entry.hash);
        Ok(entry)
    }

    /// Checks an entry against the rules, and applies it to the state.
    fn enter(&mut self, entry: &Entry) -> Result<(), IllegalEvent> {
        let Entry {
            timestamp, event, ..
        } = entry;
        match (&mut self.state, event) {
            (None, Event::LedgerCreated(genesis)) => {
                genesis.validate(self.verifier)?;
                let rules = Constitution::default();
                let state = State::founded(&genesis.statement, *timestamp, rules);
                self.state = Some(Arc::new(state));
                Ok(())
            }
            (None, _) | (Some(_), Event::LedgerCreated(_)) => Err(IllegalEvent::Founding),
            (Some(state), event) => {
                if let Event::HostChanged(election) = event
                    && !election.continues(self.merkle.tree_root())
                {
                    return Err(Refusal::OtherHistory.into());
                }

                let record = || match event {
                    Event::StateRecorded(found) if self.trusts_records => *found,
                    _ => self.records.get_or_insert_default().record(state),
                };
                check(state, entry, self.verifier, record)?;
                Arc::make_mut(state).apply(*timestamp, event);
                Ok(())
            }
        }
    }

    /// The last entry.
    #[must_use]
    pub const fn head(&self) -> Head {
        self.chain.head()
    }

    /// The state so far; `None` before the first entry.
    #[must_use]
    pub const fn state(&self) -> Option<&Arc<State>> {
        self.state.as_ref()
    }

    /// Finishes the replay, which must be at the end of a batch.
    ///
    /// # Errors
    /// [`ReplayError`] if the last batch is incomplete, or there were no lines.
    pub fn finish(self) -> Result<ReplayResult, ReplayError> {
        let head = self.chain.head();
        match self.state {
            Some(state) if self.chain.batch_complete() => Ok(ReplayResult {
                state,
                head,
                merkle: self.merkle,
            }),
            _ => {
                let problem = ReplayProblem::Incomplete;
                Err(ReplayError::new(head.seq + 1, self.offset, problem))
            }
        }
    }
}

/// Checks that `entry` is the event that is due by its time or, if none is due, the event that its command causes
/// (CON-13). `record` returns the state record, which is cheaper than having `decide` compute it.
fn check(
    state: &State,
    entry: &Entry,
    verifier: &dyn SignatureVerifier,
    record: impl FnOnce() -> StateRecord,
) -> Result<(), IllegalEvent> {
    let (at, event) = (entry.timestamp, &entry.event);
    let found = event.operation();
    let require = |expected: &Event, due_at| {
        if (expected, due_at) == (event, at) {
            return Ok(());
        }
        Err(IllegalEvent::Due {
            expected: expected.operation(),
            at: due_at,
            found,
        })
    };

    let command = Command::that_causes(event);
    if command.as_ref().is_none_or(Command::follows_time)
        && let Some(due) = due(state, at)
    {
        return require(&due.event, due.at);
    }

    let command = command.ok_or(IllegalEvent::NoCause { operation: found })?;
    if matches!(command, Command::RecordState) && at >= state.now {
        return require(&Event::StateRecorded(record()), at);
    }
    let decided = decide(state, &command, at, verifier)?;
    require(&decided.ok_or(IllegalEvent::AlreadyRecorded)?, at)
}

/// Replays everything that `source` yields.
///
/// # Errors
/// [`ReplayError`] for the first line that is damaged or breaks the rules.
pub fn replay(
    source: impl Read,
    verifier: &dyn SignatureVerifier,
) -> Result<ReplayResult, ReplayError> {
    Replay::new(verifier).finish_with(source)
}

/// A verifier that accepts every signature. Use it only to read a ledger that was verified before, and never to make a
/// decision.
#[derive(Debug, Clone, Copy, Default)]
pub struct UncheckedSignatures;

impl SignatureVerifier for UncheckedSignatures {
    fn verify(&self, _key: &PublicKey, _message: &[u8], _signature: &Signature) -> bool {
        true
    }
}
