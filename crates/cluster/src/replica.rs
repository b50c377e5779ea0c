//! A node's state without the engine: its ledger, its decisions and the candidate values.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use super::certificate::DecisionCertificate;
use super::engine::{Height, ValidatorSet, ValueId};
use super::error::ClusterError;
use super::judge::judge;
use super::mempool::{self, Mempool};
use super::outcome::{CommandOutcome, RecordedEntry};
use super::store::{DecisionStore, HeightDecision, UndecidedValues, put};
use super::value::{ClusterValue, CommandBatch, MAX_COMMANDS, MAX_VALUE_BYTES};
use althing::keys::MlDsaVerifier;
use althing::ledger::cluster::{check_time, is_new, select};
use althing::ledger::{Decisions, LedgerWriter};
use althing::rules::due;
use althing::storage::{EntryStore, FileStore, LockTimeout, MemoryStore};
use althing::values::digest::Digest;
use althing::values::time::Timestamp;
use althing::{Command, Head, State};

/// The name of the file with the lines that the cluster begins with.
pub const GENESIS_FILE: &str = "genesis.jsonl";

/// The first segment of a ledger.
const FIRST_SEGMENT: &str = "00000000000000000001.jsonl";

/// Room in a value for everything but its commands.
const HEADER_BYTES: usize = 1024;

/// A node of a cluster.
#[derive(Debug)]
pub struct ClusterReplica {
    writer: LedgerWriter<FileStore>,
    /// The decisions of all heights.
    pub decisions: DecisionStore,
    /// The values of the next height that are kept.
    pub undecided: UndecidedValues,
    /// The value that was judged last, and what follows from it.
    judged: Option<(ValueId, Decisions)>,
}

impl ClusterReplica {
    /// Opens a node's directory: begins its ledger where there is none, recovers it from a crash, and carries out what
    /// was decided before the crash and is not in the ledger.
    pub fn open(dir: &Path) -> Result<Self, ClusterError> {
        begin_ledger(dir)?;
        let store = FileStore::open(dir, LockTimeout::default())?;
        let mut writer = LedgerWriter::open(store, Arc::new(MlDsaVerifier))?;
        let decisions = DecisionStore::open(dir)?;
        let done = last_done(dir, *writer.head(), &decisions)?;
        for decision in decisions.range(done + 1..=decisions.height()) {
            carry_out(&mut writer, &decision?)?;
        }
        let undecided = UndecidedValues::open(dir, decisions.height() + 1)?;
        Ok(Self {
            writer,
            decisions,
            undecided,
            judged: None,
        })
    }

    /// The height that is decided next.
    pub fn next_height(&self) -> Height {
        Height(self.decisions.height() + 1)
    }

    /// The nodes that decide it.
    pub fn deciders(&self) -> ValidatorSet {
        ValidatorSet::of(self.state())
    }

    /// The state after the last decided height.
    pub fn state(&self) -> &State {
        self.writer.state()
    }

    /// The last entry.
    pub fn head(&self) -> Head {
        *self.writer.head()
    }

    /// Checks that a value may be decided next, as far as this node's clock goes, too.
    pub fn judge(
        &mut self,
        value: &ClusterValue,
        now: Timestamp,
        round: u32,
    ) -> Result<(), ClusterError> {
        check_time(value.batch.time, now, round)?;
        self.judge_decided(value)
    }

    /// Checks that a value that others have decided can be carried out next. They have seen its time.
    pub fn judge_decided(&mut self, value: &ClusterValue) -> Result<(), ClusterError> {
        let id = value.id();
        if self.judged.as_ref().is_none_or(|(judged, _)| *judged != id) {
            let decisions = judge(&self.writer, self.next_height().0, value)?;
            self.judged = Some((id, decisions));
        }
        Ok(())
    }

    /// Returns whether a value that is proposed in a round is good, and something follows from it.
    pub fn is_worthwhile(&mut self, value: &ClusterValue, now: Timestamp, round: u32) -> bool {
        let is_good = self.judge(value, now, round).is_ok();
        let judged = self.judged.as_ref().filter(|_| is_good);
        judged.is_some_and(|(_, decisions)| decisions.head().is_some())
    }

    /// Returns whether time alone calls for an entry by `now`: a vote is over.
    pub fn is_due(&self, now: Timestamp) -> bool {
        due(self.state(), now).is_some()
    }

    /// The outcome of a command by itself now, where that is no new entry.
    pub fn foresee(&self, command: &Command, now: Timestamp) -> Option<CommandOutcome> {
        let height = self.decisions.height();
        match is_new(&self.writer, command, now).map_err(ClusterError::from) {
            Ok(true) => None,
            Ok(false) => Some(CommandOutcome::Unchanged { height }),
            Err(ClusterError { code, message }) => Some(CommandOutcome::Refused {
                height,
                code: code.into_owned(),
                message,
            }),
        }
    }

    /// A value of the next height, of what waits. It has no commands where only time calls for something, or nothing
    /// does.
    pub fn build(&self, waiting: &Mempool, now: Timestamp) -> Result<ClusterValue, ClusterError> {
        let mut room = MAX_VALUE_BYTES - HEADER_BYTES;
        let mut offered = Vec::new();
        for waiting in waiting.ready().take(MAX_COMMANDS) {
            if let Some(rest) = room.checked_sub(waiting.line.len() + 1) {
                room = rest;
                offered.push(waiting.command.clone());
            }
        }
        let (commands, time) = select(&self.writer, offered, now)?;
        let head = self.head();
        ClusterValue::new(CommandBatch {
            commands,
            head: head.hash,
            height: self.next_height().0,
            ledger: self.state().ledger,
            seq: head.seq,
            time,
        })
    }

    /// Carries out a decision: keeps it, records what follows, and says what became of each command, by its name. All
    /// of it is on disk when this returns.
    pub fn decide(
        &mut self,
        certificate: DecisionCertificate,
    ) -> Result<Vec<(Digest, CommandOutcome)>, ClusterError> {
        let (height, id) = (certificate.height, ValueId(certificate.value));
        let value = self.undecided.get(&id).cloned().ok_or_else(|| {
            let problem = format!("height {height} decided {id}, which this node does not have");
            ClusterError::new("cluster.missing-value", problem)
        })?;
        let decisions = match self.judged.take().filter(|(judged, _)| *judged == id) {
            Some((_, decisions)) => decisions,
            None => judge(&self.writer, height, &value).map_err(illegal(height))?,
        };
        let last = decisions.head().copied().unwrap_or(self.head());
        self.decisions.append(&HeightDecision {
            certificate,
            head: last.hash,
            seq: last.seq,
            value: Arc::clone(&value.text),
        })?;
        let recorded = self.writer.record(decisions)?;
        self.undecided.clear();
        let commands = value.batch.commands.iter().zip(recorded);
        let outcomes = commands.map(|(command, entries)| {
            let entries = entries?.iter().map(RecordedEntry::from).collect();
            let outcome = CommandOutcome::Recorded { height, entries };
            Ok((mempool::name_of(command), outcome))
        });
        outcomes.collect()
    }
}

/// More than a third of the weight lies then, or nodes run different rules.
fn illegal(height: u64) -> impl FnOnce(ClusterError) -> ClusterError {
    move |error| {
        let problem =
            format!("height {height} is decided, and this node's rules refuse it: {error}");
        ClusterError::new("cluster.illegal-decision", problem)
    }
}

/// Carries out a decision once more, which must lead where it led.
pub(super) fn carry_out<L: EntryStore>(
    writer: &mut LedgerWriter<L>,
    decision: &HeightDecision,
) -> Result<(), ClusterError> {
    let height = decision.certificate.height;
    let value = ClusterValue::parse(decision.value.get())?;
    let follows = judge(writer, height, &value).map_err(illegal(height))?;
    let found = follows.head().copied().unwrap_or(*writer.head());
    if found != decision.last() {
        let problem = format!(
            "height {height} led to entry {}, and leads to {found} now",
            decision.last()
        );
        return Err(ClusterError::new("cluster.diverged", problem));
    }
    writer.record(follows)?;
    Ok(())
}

/// The last height that the ledger, which ends at `head`, has carried out; 0 where it is as it began.
fn last_done(dir: &Path, head: Head, decisions: &DecisionStore) -> Result<u64, ClusterError> {
    for height in (1..=decisions.height()).rev() {
        match decisions.get(height)?.map(|decision| decision.last()) {
            Some(last) if last == head => return Ok(height),
            Some(last) if last.seq > head.seq => {}
            // The ledger goes on behind this one, but no decision ends where it does.
            _ => return Err(out_of_step(head)),
        }
    }
    if head != *genesis(dir)?.head() {
        return Err(out_of_step(head));
    }
    Ok(0)
}

fn out_of_step(head: Head) -> ClusterError {
    let problem = format!(
        "the ledger ends at {head}, where no decision ends; remove the directory `ledger`, and it is rebuilt"
    );
    ClusterError::new("cluster.out-of-step", problem)
}

/// The lines that a cluster begins with: the founding, or all that a group has decided before.
pub(super) fn genesis(dir: &Path) -> Result<MemoryStore, ClusterError> {
    let path = dir.join(GENESIS_FILE);
    let lines = fs::read(&path).map_err(ClusterError::file(&path))?;
    MemoryStore::from_bytes(lines).map_err(|damage| ClusterError::malformed(&path, damage))
}

/// Begins the ledger in a directory that has none.
fn begin_ledger(dir: &Path) -> Result<(), ClusterError> {
    let ledger = dir.join("ledger");
    if fs::metadata(ledger.join(FIRST_SEGMENT)).is_ok_and(|metadata| metadata.len() > 0) {
        return Ok(());
    }
    let lines = genesis(dir)?;
    fs::create_dir_all(&ledger)
        .and_then(|()| fs::File::open(dir)?.sync_all())
        .map_err(ClusterError::file(&ledger))?;
    put(&ledger, FIRST_SEGMENT, lines.bytes())
}

#[cfg(test)]
mod tests;
