//! What a cluster node decides without its consensus engine: which commands it proposes, and which values it votes for.
//! `althing-cluster` and the simulator share this.
//!
//! The terms are Tendermint's: the validators decide one *value*, a batch of commands, at each *height*, in one or more
//! *rounds*.

mod running;
mod watch;

use std::slice;

use super::{Decisions, LedgerError, LedgerWriter};
use crate::chain::line::Head;
use crate::rules::action::Action;
use crate::rules::{Command, Refusal, State};
use crate::storage::EntryStore;
use crate::values::codes;
use crate::values::id::LedgerId;
use crate::values::time::{Seconds, Timestamp};

pub use running::{ClusterRisk, QuorumCount, RunningNodes, changes_members, concerns_members};
pub use watch::{ConsensusMessage, MessageWatch};

/// The maximum number of commands in a value.
pub const MAX_COMMANDS: usize = 1000;

/// The timeouts of a height's first round. They are short, because a dead proposer makes every node wait for the
/// proposal and precommit timeouts. Slower networks decide in a later round, whose timeouts are longer.
pub mod timeouts {
    use std::time::Duration;

    /// The wait for a proposal.
    pub const PROPOSE: Duration = Duration::from_millis(400);
    /// How much longer each further round waits for a proposal.
    pub const PROPOSE_DELTA: Duration = Duration::from_millis(750);
    /// The wait for the remaining prevotes.
    pub const PREVOTE: Duration = Duration::from_millis(200);
    /// The wait for the remaining precommits.
    pub const PRECOMMIT: Duration = Duration::from_millis(100);
}

/// How far a value's time may be ahead of a node's clock.
const MAX_LEAD: Seconds = Seconds::MINUTE;
/// How far a value's time may lag a node's clock.
const MAX_LAG: Seconds = Seconds::FIVE_MINUTES;

/// From this round on, a value may be arbitrarily old. Other nodes may have been locked on it for a long time, and
/// rejecting it would halt the cluster.
const ANY_AGE_ROUND: u32 = 2;

/// The content of a proposed value.
#[derive(Debug, Clone, Copy)]
pub struct Batch<'a> {
    /// The commands, in order.
    pub commands: &'a [Command],
    /// The height.
    pub height: u64,
    /// The ledger.
    pub ledger: LedgerId,
    /// The entry that the commands follow.
    pub previous: Head,
    /// The timestamp of their entries.
    pub time: Timestamp,
}

/// Why a node refuses a command or votes against a value.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe them")]
pub enum Objection {
    #[error(
        "with weight {weight} of {total} a newcomer could halt the cluster by being offline; propose it with less \
         than a third, and change its weight once it takes part"
    )]
    Newcomer { weight: u64, total: u64 },
    #[error("this would halt the cluster: afterwards, {0}. Start those nodes, and vote again")]
    WouldHalt(QuorumCount),
    #[error(
        "this would halt the cluster if the member's node lacks the new key: afterwards, {0}. Rotate the key on \
         that node's machine, or start the other nodes"
    )]
    RotatedElsewhere(QuorumCount),
    #[error("this needs a running node of version 0.1.1 or later at every validator; none is heard from {}", .0.missing.join(", "))]
    NotUpgraded(QuorumCount),
    #[error("the value's time {found} is too far from this node's clock, {now}")]
    Clock { found: Timestamp, now: Timestamp },
    #[error(
        "expected a value of height {} that follows entry {}, found one of height {} that follows entry {}",
        expected.0, expected.1, found.0, found.1
    )]
    Place {
        expected: (u64, Head),
        found: (u64, Head),
    },
    #[error("command {0}: it is in the ledger already")]
    NothingNew(usize),
    #[error("command {0}: {1}")]
    Command(usize, Refusal),
    #[error("only {0} of the commands fit into one write")]
    TooMuch(usize),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

impl Objection {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Newcomer { .. } => "cluster.newcomer",
            Self::RotatedElsewhere(_) | Self::WouldHalt(_) => codes::CLUSTER_WOULD_HALT,
            Self::NotUpgraded(_) => codes::CLUSTER_NOT_UPGRADED,
            Self::Clock { .. } => "cluster.clock",
            Self::Place { .. } => "cluster.place",
            Self::NothingNew(_) => "cluster.nothing-new",
            Self::Command(_, refusal) => refusal.code(),
            Self::TooMuch(_) => "cluster.too-much",
            Self::Ledger(error) => error.code(),
        }
    }
}

/// The index of a round's proposer among `count` validators in the order of their ids.
#[must_use]
pub fn proposer_index(height: u64, round: u32, count: usize) -> usize {
    let turn = height.saturating_add(round.into()) % (count.max(1) as u64);
    usize::try_from(turn).unwrap_or(0)
}

/// Checks that a command admits no member whose absence would halt the cluster permanently.
fn check_newcomer(state: &State, command: &Command) -> Result<(), Objection> {
    let Command::Propose(proposal) = command else {
        return Ok(());
    };
    let Action::AddNode(newcomer) = &proposal.content().action else {
        return Ok(());
    };
    let weight = newcomer.weight.get();
    let total = state.members.total_weight().saturating_add(weight);
    if u128::from(weight) * 3 >= u128::from(total) {
        return Err(Objection::Newcomer { weight, total });
    }
    Ok(())
}

/// Checks the time of a value that is proposed in a round.
///
/// # Errors
/// [`Objection::Clock`] if it is too far from `now`.
pub fn check_time(found: Timestamp, now: Timestamp, round: u32) -> Result<(), Objection> {
    let is_late = round < ANY_AGE_ROUND && found.saturating_add(MAX_LAG) < now;
    if is_late || found > now.saturating_add(MAX_LEAD) {
        return Err(Objection::Clock { found, now });
    }
    Ok(())
}

/// Validates a value at `height`, and returns the decisions that it produces. Every command must produce an event. A
/// value may have no commands, if it only records deadlines that have passed.
///
/// # Errors
/// The first [`Objection`].
pub fn judge<L: EntryStore>(
    writer: &LedgerWriter<L>,
    height: u64,
    batch: Batch<'_>,
) -> Result<Decisions, Objection> {
    let (expected, found) = ((height, *writer.head()), (batch.height, batch.previous));
    if batch.ledger != writer.state().ledger || found != expected {
        return Err(Objection::Place { expected, found });
    }
    for command in batch.commands {
        check_newcomer(writer.state(), command)?;
    }

    let decisions = writer.decide(batch.commands, batch.time)?;
    for (index, outcome) in decisions.outcomes().enumerate() {
        match outcome {
            Ok(0) => return Err(Objection::NothingNew(index)),
            Ok(_) => {}
            Err(refusal) => return Err(Objection::Command(index, refusal.clone())),
        }
    }

    let decided = decisions.outcomes().count();
    if decided < batch.commands.len() {
        return Err(Objection::TooMuch(decided));
    }
    Ok(decisions)
}

/// Returns the time for a value with these commands. It is `now`, but not before the last entry, nor before a statement
/// that was dated by a slightly fast clock. Only half of [`MAX_LEAD`] is used, so that other nodes accept the time too.
fn time_of(state: &State, commands: &[Command], now: Timestamp) -> Timestamp {
    let soon = now.saturating_add(Seconds::new(MAX_LEAD.get() / 2).unwrap_or(Seconds::ZERO));
    let dated = commands.iter().filter_map(Command::dated);
    let latest = dated.filter(|at| *at <= soon).max();
    now.max(state.now).max(latest.unwrap_or(now))
}

/// Returns whether a command by itself would lead to a new entry now.
///
/// # Errors
/// Why it would be refused.
pub fn is_new<L: EntryStore>(
    writer: &LedgerWriter<L>,
    command: &Command,
    now: Timestamp,
) -> Result<bool, Objection> {
    check_newcomer(writer.state(), command)?;
    let commands = slice::from_ref(command);
    let decisions = writer.decide(commands, time_of(writer.state(), commands, now))?;
    let outcome = decisions.outcomes().next();
    match outcome {
        Some(Err(refusal)) => Err(LedgerError::Refused(refusal.clone()).into()),
        outcome => Ok(!matches!(outcome, Some(Ok(0)))),
    }
}

/// Selects the offered commands that produce an event when they are decided in order, and returns them with the time
/// for their value.
///
/// # Errors
/// [`LedgerError`] if an event can't be written.
pub fn select<L: EntryStore>(
    writer: &LedgerWriter<L>,
    offered: Vec<Command>,
    now: Timestamp,
) -> Result<(Vec<Command>, Timestamp), LedgerError> {
    let time = time_of(writer.state(), &offered, now);
    let decisions = writer.decide(&offered, time)?;
    let offered = offered.into_iter().zip(decisions.outcomes());
    let good = offered.filter(|(_, outcome)| matches!(outcome, Ok(1..)));
    Ok((good.map(|(command, _)| command).collect(), time))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::TestGroup;

    #[test]
    fn an_old_value_is_refused_only_in_early_rounds_and_a_future_one_always() {
        let start = TestGroup::of(&[1]).now;
        let at = |seconds| start.saturating_add(Seconds::new(seconds).unwrap());
        // The value's time, the node's clock, the round, and whether the time is accepted.
        for (found, now, round, is_good) in [
            (0, 0, 0, true),
            (60, 0, 0, true),
            (61, 0, 0, false),
            (61, 0, ANY_AGE_ROUND, false),
            (0, 300, 0, true),
            (0, 301, 1, false),
            (0, 301, ANY_AGE_ROUND, true),
        ] {
            let checked = check_time(at(found), at(now), round);
            assert_eq!(checked.is_ok(), is_good, "{found} {now} {round}");
        }
    }
}
