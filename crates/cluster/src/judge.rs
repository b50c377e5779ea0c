//! Validates a value. Every node does so before it votes.

use super::error::ClusterError;
use super::value::ClusterValue;
use althing::internal::cluster::{self, Batch};
use althing::ledger::{Decisions, LedgerWriter};
use althing::storage::EntryStore;

/// Validates a value at `height`, and returns the events that it leads to.
pub(crate) fn judge<L: EntryStore>(
    writer: &LedgerWriter<L>,
    height: u64,
    value: &ClusterValue,
) -> Result<Decisions, ClusterError> {
    let (batch, commands) = (&value.batch, value.commands());
    let batch = Batch {
        commands: &commands,
        height: batch.height,
        ledger: batch.ledger,
        previous: batch.previous(),
        time: batch.time,
    };
    Ok(cluster::judge(writer, height, batch)?)
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use super::*;
    use crate::value::CommandBatch;
    use althing::Command;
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
        // A member's later ballot, followed by its earlier one.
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
