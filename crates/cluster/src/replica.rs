//! A node's state without the engine: its ledger, its decisions and the candidate values.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use super::certificate::DecisionCertificate;
use super::config::first_height;
use super::engine::{Height, ValidatorSet, ValueId};
use super::error::ClusterError;
use super::judge::judge;
use super::mempool::{self, Mempool};
use super::opening::LedgerOpener;
use super::outcome::{CommandOutcome, RecordedEntry};
use super::store::{DecisionStore, HeightDecision, UndecidedValues, put};
use super::value::{ClusterValue, CommandBatch, MAX_COMMANDS, MAX_VALUE_BYTES, is_second};
use althing::authorization::Installation;
use althing::chain::line::Line;
use althing::internal::cluster::{
    Objection, RunningNodes, check_time, concerns_members, is_new, select,
};
use althing::internal::quorum::validators;
use althing::ledger::{Decisions, LedgerView, LedgerWriter};
use althing::rules::due;
use althing::storage::{EntryStore, FileStore, LedgerFiles, MemoryStore};
use althing::values::digest::Digest;
use althing::values::time::Timestamp;
use althing::{Command, Head, State};

/// The name of the file with the lines that the cluster begins with.
pub(crate) const GENESIS_FILE: &str = "genesis.jsonl";

/// The first segment of a ledger.
const FIRST_SEGMENT: &str = "00000000000000000001.jsonl";

/// The directory of the scratch ledger. Backups leave out names with this ending.
const SCRATCH_DIR: &str = "catching-up.tmp";

/// Room in a value for everything but its commands.
const HEADER_BYTES: usize = 1024;

/// A node of a cluster.
#[derive(Debug)]
pub(crate) struct ClusterReplica {
    writer: LedgerWriter<FileStore>,
    /// The directory's ledger, while it has entries whose decisions this node lacks. `writer` is then a scratch ledger.
    ahead: Option<LedgerWriter<FileStore>>,
    /// The last entry from before the first height.
    pub genesis: Head,
    /// The decisions of all heights.
    pub decisions: DecisionStore,
    /// The candidate values of the next height.
    pub undecided: UndecidedValues,
    /// A cache of the last valid value, and the events that it leads to.
    judged: Option<(ValueId, Decisions)>,
    /// The nodes that are heard from, and whether the cluster runs the second protocol.
    pub running: RunningNodes,
    /// The local facts of the directory, which are never replicated, such as whether it was restored.
    pub local: Installation,
    files: LedgerFiles,
}

impl ClusterReplica {
    /// Opens a node's directory. It creates the ledger if there is none, and applies any decisions that were stored
    /// before a crash but did not reach the ledger.
    ///
    /// A converted replica's ledger can be ahead of its decisions. The node then fetches them into a scratch ledger, and
    /// leaves the directory's ledger in use as it is.
    pub(crate) fn open(dir: &Path, opener: &LedgerOpener) -> Result<Self, ClusterError> {
        begin_ledger(dir)?;
        let mut writer = opener.open()?;
        let mut files = LedgerFiles::of_dir(dir);
        let decisions = DecisionStore::open(dir)?;
        let genesis = genesis_head(dir, writer.store())?;
        let last = decisions.get(decisions.height())?;

        let scratch = dir.join(SCRATCH_DIR);
        if scratch.exists() {
            fs::remove_dir_all(&scratch).map_err(ClusterError::file(&scratch))?;
        }
        let decided = last.as_ref().map_or(genesis, HeightDecision::last);
        let mut ahead = None;
        if decided.seq < writer.head().seq && has_entry(&files, decided) {
            put_genesis(dir, &scratch)?;
            files = LedgerFiles::of_dir(&scratch);
            ahead = Some(std::mem::replace(&mut writer, opener.open_other(&scratch)?));
        }

        let done = last_done(genesis, *writer.head(), &decisions)?;
        for decision in decisions.range(done + 1..=decisions.height()) {
            carry_out(&mut writer, &decision?)?;
        }

        let undecided = UndecidedValues::open(dir, decisions.height() + 1)?;
        let running = RunningNodes {
            uses_role: first_height(dir)?.is_some()
                || last.is_some_and(|last| is_second(last.value.get())),
            keys: BTreeSet::new(),
        };
        Ok(Self {
            running,
            local: Installation::at(dir),
            files,
            writer,
            ahead,
            genesis,
            decisions,
            undecided,
            judged: None,
        })
    }

    /// The height that is decided next.
    pub(crate) fn next_height(&self) -> Height {
        Height(self.decisions.height() + 1)
    }

    /// The validators of the next height.
    pub(crate) fn deciders(&self) -> ValidatorSet {
        ValidatorSet::under(self.state(), self.running.uses_role)
    }

    /// The state after the last decided height.
    pub(crate) fn state(&self) -> &State {
        self.writer.state()
    }

    /// The directory's ledger, which is never the scratch ledger.
    pub(crate) fn view(&self) -> LedgerView {
        LedgerView::of(self.ahead.as_ref().unwrap_or(&self.writer))
    }

    /// While this node works on a scratch ledger: the number of entries that the scratch ledger has to reach.
    pub(crate) fn entries_to_reach(&self) -> Option<u64> {
        Some(self.ahead.as_ref()?.head().seq)
    }

    /// The last entry.
    pub(crate) fn head(&self) -> Head {
        *self.writer.head()
    }

    /// Checks that a value may be decided next, including the checks against this node's clock and the running nodes.
    pub(crate) fn judge(
        &mut self,
        value: &ClusterValue,
        now: Timestamp,
        round: u32,
    ) -> Result<(), ClusterError> {
        check_time(value.batch.time, now, round)?;
        self.judge_decided(value)?;
        match &self.judged {
            // Others may be locked on a value that this node has accepted, so it must not change its mind.
            Some((id, decisions)) if self.undecided.get(id).is_none() => {
                Ok(self.check_running(value, decisions.state(), &self.running.keys)?)
            }
            _ => Ok(()),
        }
    }

    /// Checks that the nodes with these keys could go on deciding after `value`, which leads to `after`.
    fn check_running(
        &self,
        value: &ClusterValue,
        after: &State,
        keys: &BTreeSet<Digest>,
    ) -> Result<(), Objection> {
        let running = RunningNodes {
            keys: keys.clone(),
            uses_role: value.is_second(),
        };
        if value.is_second() && !self.running.uses_role {
            running.check_upgrade(after)?;
        }
        running.check(&value.batch.commands, value.batch.time, self.state(), after)
    }

    /// As [`check_running`](Self::check_running), for a value that has not been judged.
    fn check_own(&self, value: &ClusterValue, keys: &BTreeSet<Digest>) -> Result<(), ClusterError> {
        let decisions = judge(&self.writer, self.next_height().0, value)?;
        Ok(self.check_running(value, decisions.state(), keys)?)
    }

    /// Returns whether a command's validity depends on which nodes are running.
    fn needs_nodes(&self, command: &Command) -> bool {
        *command == Command::RecordState || concerns_members(command, self.state())
    }

    /// Returns whether the group has named validators, which needs the second protocol, and the nodes are ready for it.
    fn awaits_upgrade(&self) -> bool {
        let state = self.state();
        !self.running.uses_role
            && validators(state).len() < state.members.iter().count()
            && self.running.check_upgrade(state).is_ok()
    }

    /// Checks that a value that other nodes have decided can be applied next. They have already checked its timestamp.
    pub(crate) fn judge_decided(&mut self, value: &ClusterValue) -> Result<(), ClusterError> {
        let id = value.id();
        if self.judged.as_ref().is_none_or(|(judged, _)| *judged != id) {
            let decisions = judge(&self.writer, self.next_height().0, value)?;
            if self.running.uses_role && !value.is_second() {
                let problem = "expected a value of the second protocol, found one of the first";
                return Err(ClusterError::new("cluster.value", problem));
            }
            self.judged = Some((id, decisions));
        }
        Ok(())
    }

    /// Returns whether a proposed value is valid, and adds entries or upgrades the protocol.
    pub(crate) fn is_worthwhile(
        &mut self,
        value: &ClusterValue,
        now: Timestamp,
        round: u32,
    ) -> bool {
        let is_good = self.judge(value, now, round).is_ok();
        let judged = self.judged.as_ref().filter(|_| is_good);
        let upgrades = value.is_second() && self.awaits_upgrade();
        judged.is_some_and(|(_, decisions)| decisions.head().is_some() || upgrades)
    }

    /// Returns whether there is something to decide without a command: a vote is over, or the protocol has to change.
    pub(crate) fn is_due(&self, now: Timestamp) -> bool {
        due(self.state(), now).is_some() || self.awaits_upgrade()
    }

    /// Predicts the outcome of a command: refused or unchanged, or `None` if it would add entries.
    pub(crate) fn foresee(&self, command: &Command, now: Timestamp) -> Option<CommandOutcome> {
        self.foresee_with(&self.running.keys, command, now)
    }

    /// As [`foresee`](Self::foresee), if only the nodes with these keys run.
    pub(crate) fn foresee_with(
        &self,
        keys: &BTreeSet<Digest>,
        command: &Command,
        now: Timestamp,
    ) -> Option<CommandOutcome> {
        let height = self.decisions.height();
        match self.is_new(keys, command, now) {
            Ok(true) => None,
            Ok(false) => Some(CommandOutcome::Unchanged { height }),
            Err(ClusterError { code, message }) => Some(CommandOutcome::Refused {
                height,
                code: code.into_owned(),
                message,
            }),
        }
    }

    fn is_new(
        &self,
        keys: &BTreeSet<Digest>,
        command: &Command,
        now: Timestamp,
    ) -> Result<bool, ClusterError> {
        // Anyone can ask for it, so it is recorded at most once per entry.
        let is_repeated = *command == Command::RecordState && self.ends_with_state();
        if is_repeated || !is_new(&self.writer, command, now)? {
            return Ok(false);
        }
        if self.needs_nodes(command) {
            self.check_own(&self.value_of(vec![command.clone()], now)?, keys)?;
        }
        Ok(true)
    }

    fn ends_with_state(&self) -> bool {
        let last = self.files.find(self.head().seq).ok().flatten();
        last.is_some_and(|(_, raw)| {
            Line::decode(&raw).is_ok_and(|line| line.operation == "state_recorded")
        })
    }

    /// Builds a value for the next height from the pending commands. It may have no commands, for example if only a
    /// deadline has passed.
    pub(crate) fn build(
        &self,
        waiting: &Mempool,
        now: Timestamp,
    ) -> Result<ClusterValue, ClusterError> {
        let mut room = MAX_VALUE_BYTES - HEADER_BYTES;
        let mut offered = Vec::new();
        for waiting in waiting.ready().take(MAX_COMMANDS) {
            if let Some(rest) = room.checked_sub(waiting.line.len() + 1) {
                room = rest;
                offered.push(waiting.command.clone());
            }
        }

        // Changes that are harmless one by one may halt the cluster together.
        while offered.iter().any(|command| self.needs_nodes(command)) {
            let value = self.value_of(offered.clone(), now)?;
            if self.check_own(&value, &self.running.keys).is_ok() {
                return Ok(value);
            }
            offered.truncate(offered.len() / 2);
        }
        self.value_of(offered, now)
    }

    fn value_of(
        &self,
        offered: Vec<Command>,
        now: Timestamp,
    ) -> Result<ClusterValue, ClusterError> {
        let (mut commands, time) = select(&self.writer, offered, now)?;
        let records_state = commands.contains(&Command::RecordState);
        commands.retain(|command| *command != Command::RecordState);

        let head = self.head();
        let batch = CommandBatch {
            commands,
            head: head.hash,
            height: self.next_height().0,
            ledger: self.state().ledger,
            seq: head.seq,
            time,
        };

        // Keep the first protocol until the second is needed, so that an upgrade of the program can be undone.
        if self.running.uses_role || records_state || self.awaits_upgrade() {
            return ClusterValue::second(batch, records_state);
        }
        ClusterValue::new(batch)
    }

    /// Stores a decision, appends its entries to the ledger, and returns each command's hash and outcome. Everything is
    /// on disk when this returns.
    pub(crate) fn decide(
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
        self.running.uses_role |= value.is_second();

        let commands = value.commands();
        let outcomes = commands.iter().zip(recorded).map(|(command, entries)| {
            let entries = entries?.iter().map(RecordedEntry::from).collect();
            let outcome = CommandOutcome::Recorded { height, entries };
            Ok((mempool::name_of(command), outcome))
        });
        outcomes.collect()
    }
}

/// The error for a decided value that this node's rules refuse. Either more than a third of the weight is Byzantine, or
/// the nodes run different rules.
fn illegal(height: u64) -> impl FnOnce(ClusterError) -> ClusterError {
    move |error| {
        let problem =
            format!("height {height} is decided, and this node's rules refuse it: {error}");
        ClusterError::new("cluster.illegal-decision", problem)
    }
}

/// Re-executes a stored decision, and checks that it leads to the same head as before.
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

/// The last height whose entries are in the ledger that ends at `head`, or the height before the first if none are.
fn last_done(genesis: Head, head: Head, decisions: &DecisionStore) -> Result<u64, ClusterError> {
    for height in (decisions.first()..=decisions.height()).rev() {
        match decisions.get(height)?.map(|decision| decision.last()) {
            Some(last) if last == head => return Ok(height),
            Some(last) if last.seq > head.seq => {}
            // The ledger continues after this decision, but no decision ends at its head.
            _ => return Err(out_of_step(head)),
        }
    }
    if head != genesis {
        return Err(out_of_step(head));
    }
    Ok(decisions.first() - 1)
}

fn has_entry(files: &LedgerFiles, head: Head) -> bool {
    let found = files.find(head.seq).ok().flatten();
    found.is_some_and(|(_, raw)| Line::decode(&raw).is_ok_and(|line| line.entry_hash == head.hash))
}

fn out_of_step(head: Head) -> ClusterError {
    let problem = format!(
        "the ledger ends at {head}, where no decision ends; remove the directory `ledger`, and it is rebuilt"
    );
    ClusterError::new("cluster.out-of-step", problem)
}

/// The lines that a cluster begins with: the founding entry, or the group's whole ledger before the cluster.
pub(super) fn genesis(dir: &Path) -> Result<MemoryStore, ClusterError> {
    let path = dir.join(GENESIS_FILE);
    let lines = fs::read(&path).map_err(ClusterError::file(&path))?;
    MemoryStore::from_bytes(lines).map_err(|damage| ClusterError::malformed(&path, damage))
}

/// The last entry of the genesis. A group's history before its cluster can be long, so the lines are checked one by one
/// only if they are not the start of the verified `ledger`.
fn genesis_head(dir: &Path, ledger: &FileStore) -> Result<Head, ClusterError> {
    let path = dir.join(GENESIS_FILE);
    let lines = fs::read(&path).map_err(ClusterError::file(&path))?;
    match end_of_last_batch(&lines) {
        Some(head) if starts_with(ledger.reader_after(0), &lines) => Ok(head),
        _ => Ok(*genesis(dir)?.head()),
    }
}

/// The last of `lines`, if it is complete and ends a batch.
fn end_of_last_batch(lines: &[u8]) -> Option<Head> {
    let lines = lines.strip_suffix(b"\n")?;
    let last = Line::decode(lines.rsplit(|byte| *byte == b'\n').next()?).ok()?;
    last.batch.is_last().then_some(Head {
        seq: last.seq,
        hash: last.entry_hash,
    })
}

fn starts_with(mut source: impl Read, prefix: &[u8]) -> bool {
    let mut buffer = vec![0; 1 << 16];
    prefix.chunks(buffer.len()).all(|expected| {
        let found = &mut buffer[..expected.len()];
        source.read_exact(found).is_ok() && found == expected
    })
}

/// Creates the ledger from the genesis lines, unless the directory already has one.
pub(super) fn begin_ledger(dir: &Path) -> Result<(), ClusterError> {
    let first = dir.join("ledger").join(FIRST_SEGMENT);
    if fs::metadata(first).is_ok_and(|metadata| metadata.len() > 0) {
        return Ok(());
    }
    put_genesis(dir, dir)
}

/// Creates a ledger in `target` from the genesis lines of the node in `dir`.
fn put_genesis(dir: &Path, target: &Path) -> Result<(), ClusterError> {
    let lines = genesis(dir)?;
    let ledger = target.join("ledger");
    fs::create_dir_all(&ledger)
        .and_then(|()| fs::File::open(target)?.sync_all())
        .map_err(ClusterError::file(&ledger))?;
    put(&ledger, FIRST_SEGMENT, lines.bytes())
}

#[cfg(test)]
mod tests;
