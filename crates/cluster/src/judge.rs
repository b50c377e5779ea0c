//! Validates a value. Every node does so before it votes.

use super::error::ClusterError;
use super::value::ClusterValue;
use althing::ledger::{Decisions, LedgerWriter};
use althing::storage::EntryStore;
use althing::values::time::{Seconds, Timestamp};
use althing::{Action, Command, State};

/// Checks that a command would bring in nobody who could halt the cluster for good by being offline.
pub fn check_newcomer(state: &State, command: &Command) -> Result<(), ClusterError> {
    let Command::Propose(proposal) = command else {
        return Ok(());
    };
    let Action::AddNode(newcomer) = &proposal.content().action else {
        return Ok(());
    };
    let weight = newcomer.weight.get();
    let total = state.members.total_weight().saturating_add(weight);
    if u128::from(weight) * 3 >= u128::from(total) {
        let problem = format!(
            "with weight {weight} of {total} a newcomer could halt the cluster by being offline; propose it with less \
             than a third, and change its weight once it takes part"
        );
        return Err(ClusterError::new("cluster.newcomer", problem));
    }
    Ok(())
}

/// The most that a value's time may lie ahead of a node's clock, and behind it.
pub const MAX_LEAD: Seconds = Seconds::MINUTE;
const MAX_LAG: Seconds = Seconds::FIVE_MINUTES;

/// The first round in which a value's time may lie any time behind a node's clock: a value on which others are locked
/// since long ago must be acceptable, or nothing is decided any more.
const PATIENT_ROUND: u32 = 2;

/// Checks the time of a value that is proposed in a round.
pub fn check_time(found: Timestamp, now: Timestamp, round: u32) -> Result<(), ClusterError> {
    let is_late = round < PATIENT_ROUND && found.saturating_add(MAX_LAG) < now;
    if is_late || found > now.saturating_add(MAX_LEAD) {
        let problem = format!("the value's time {found} is too far from this node's clock, {now}");
        return Err(ClusterError::new("cluster.clock", problem));
    }
    Ok(())
}

/// Decides what follows from a value at `height`. All of its commands must lead to something; it may have none, where
/// only time calls for something.
pub fn judge<L: EntryStore>(
    writer: &LedgerWriter<L>,
    height: u64,
    value: &ClusterValue,
) -> Result<Decisions, ClusterError> {
    let (batch, state, head) = (&value.batch, writer.state(), *writer.head());
    if (batch.ledger, batch.height, batch.previous()) != (state.ledger, height, head) {
        let found = format!(
            "one of height {} that follows entry {}",
            batch.height,
            batch.previous()
        );
        let problem =
            format!("expected a value of height {height} that follows entry {head}, found {found}");
        return Err(ClusterError::new("cluster.place", problem));
    }
    for command in &batch.commands {
        check_newcomer(state, command)?;
    }
    let decisions = writer.decide(&batch.commands, batch.time)?;
    for (index, outcome) in decisions.outcomes().enumerate() {
        let checked = match outcome {
            Ok(0) => Err(ClusterError::new(
                "cluster.nothing-new",
                "it is recorded already",
            )),
            Ok(_) => Ok(()),
            Err(refusal) => Err(refusal.clone().into()),
        };
        checked.map_err(|error| error.about(format!("command {index}")))?;
    }
    let decided = decisions.outcomes().count();
    if decided < batch.commands.len() {
        let problem = format!("only {decided} of the commands fit into one write");
        return Err(ClusterError::new("cluster.too-much", problem));
    }
    Ok(decisions)
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use super::*;
    use crate::value::CommandBatch;
    use althing::Decision::{Approve, Reject};
    use althing::testing::{TestGroup, actions};
    use althing::values::digest::Digest;
    use althing::values::id::LedgerId;

    fn batch(group: &TestGroup, commands: &[Command]) -> CommandBatch {
        let head = *group.writer().head();
        CommandBatch {
            commands: commands.to_vec(),
            head: head.hash,
            height: 7,
            ledger: group.state.ledger,
            seq: head.seq,
            time: group.now,
        }
    }

    fn code(group: &TestGroup, batch: CommandBatch) -> Cow<'static, str> {
        let value = ClusterValue::new(batch).unwrap();
        let judged = judge(&group.writer(), 7, &value);
        judged.map_or_else(|error| error.code, |_| "good".into())
    }

    #[test]
    fn a_lying_proposer_is_voted_down() {
        let mut group = TestGroup::of(&[1, 1, 1, 1]);
        let proposal = group.propose(0, actions::authorize("triage"));
        let votes: Vec<Command> = (0..4)
            .map(|voter| Command::Vote(group.ballot(voter, proposal, Approve)))
            .collect();
        let good = batch(&group, &votes);
        let other = CommandBatch {
            ledger: LedgerId::from_digest(Digest::ZERO),
            ..good.clone()
        };
        let Command::Vote(ballot) = votes[0].clone() else {
            unreachable!();
        };
        let rejection = group.ballot(0, proposal, Reject);
        let forged = rejection.statement.clone().with_signature(ballot.signature);
        // Somebody's later word, and then the earlier one.
        let changed = [Command::Vote(rejection), votes[0].clone()];
        for (batch, expected) in [
            (good.clone(), "good"),
            (batch(&group, &[]), "good"),
            (other, "cluster.place"),
            (
                CommandBatch {
                    height: 6,
                    ..good.clone()
                },
                "cluster.place",
            ),
            (
                CommandBatch {
                    seq: 1,
                    ..good.clone()
                },
                "cluster.place",
            ),
            (
                CommandBatch {
                    head: Digest::ZERO,
                    ..good.clone()
                },
                "cluster.place",
            ),
            (
                batch(&group, &[Command::Vote(forged)]),
                "statement.signature",
            ),
            (
                batch(&group, &[votes[0].clone(), votes[0].clone()]),
                "cluster.nothing-new",
            ),
            (batch(&group, &changed), "vote.older"),
            (batch(&group, &changed[..1]), "good"),
            (
                CommandBatch {
                    time: good.time,
                    ..batch(&group, &changed[..1])
                },
                "statement.future",
            ),
        ] {
            assert_eq!(code(&group, batch.clone()), expected, "{batch:?}");
        }
    }

    #[test]
    fn a_value_is_late_only_where_lateness_counts() {
        let start = TestGroup::of(&[1]).now;
        let at = |seconds| start.saturating_add(Seconds::new(seconds).unwrap());
        // The value's time, the node's, the round.
        for (found, now, round, is_good) in [
            (0, 0, 0, true),
            (60, 0, 0, true),
            (61, 0, 0, false),
            (61, 0, PATIENT_ROUND, false),
            (0, 300, 0, true),
            (0, 301, 1, false),
            (0, 301, PATIENT_ROUND, true),
        ] {
            let checked = check_time(at(found), at(now), round);
            assert_eq!(checked.is_ok(), is_good, "{found} {now} {round}");
        }
    }

    #[test]
    fn a_newcomer_never_has_a_third() {
        for (weights, weight, expected) in [
            (&[1, 1, 1][..], 1, "good"),
            (&[1, 1], 1, "cluster.newcomer"),
            (&[1, 1, 1, 1], 1, "good"),
            (&[1, 1, 1, 1], 2, "cluster.newcomer"),
            (&[10, 10], 9, "good"),
            (&[10, 10], 10, "cluster.newcomer"),
        ] {
            let mut group = TestGroup::of(weights);
            let action = group.add(weight);
            let draft = group.draft(0, action);
            let command = Command::Propose(group.signers[0].sign(draft));
            let found = code(&group, batch(&group, &[command]));
            assert_eq!(found, expected, "{weights:?} {weight}");
        }
    }
}
