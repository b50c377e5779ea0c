//! Requests to the cluster node's process, through its socket, and what is stored about the cluster.

use std::time::Duration;

use crate::error::CopyError;
use crate::node::NodeError;
use crate::node::SubmitResult;
use crate::node::directory::Directory;
use crate::protocol::facts::Facts;
use crate::protocol::statements::{StatementProspect, prospect};
use crate::store::place;
use crate::store::place::{is_node_running, known_checkpoint};
use crate::store::queue;
use crate::time::age;
use crate::transport::cluster::{self, ClusterStatus, Ordered};
use crate::transport::connection::HostError;
use crate::{history, threads};
use althing::authorization::Role;
use althing::internal::quorum::is_attested;
use althing::internal::side_files::CHECKPOINT;
use althing::{Command, Seconds, State};

/// How long after an entry its attestations may still arrive.
const ATTESTING: Duration = Duration::from_millis(1_200);

/// The age at which a cluster's checkpoint shows that the node hangs or is cut off. A node that hears from a quorum
/// stores a new one every two seconds.
const NODE_SILENCE: Duration = Duration::from_secs(4);

/// How old a statement in the outbox has to be before the node resends it. Until then, the command that signed it is
/// still submitting it.
pub(in crate::node) const RESEND_AFTER: Seconds = Seconds::new(8).unwrap();

impl Directory {
    /// Waits for the attestations of a head that was decided a moment ago, so that a replica gets them with its entries.
    pub(in crate::node) fn await_attestations(&self) -> Result<(), NodeError> {
        let view = self.ledger.view()?;
        let is_covered = || {
            known_checkpoint(self.dir())
                .is_some_and(|known| known.head().tree.size >= view.head.seq)
        };
        let is_recent = self.now() < view.state.now.saturating_add(RESEND_AFTER);
        if is_recent {
            threads::retry(ATTESTING, Duration::from_millis(10), || {
                is_covered().then_some(())
            });
        }
        Ok(())
    }

    /// Submits `commands` to the cluster. They stay in the outbox until the cluster has decided them.
    pub(in crate::node) fn order(
        &self,
        commands: &[Command],
    ) -> Result<Vec<SubmitResult>, NodeError> {
        let (before, now) = (self.ledger.view()?, self.now());
        let mut signed = commands.to_vec();
        signed.retain(|command| *command != Command::RecordState);
        if !signed.is_empty() {
            queue::change(self.dir(), |queue| {
                queue.accept(&signed, before.state.term, now)
            })?;
        }

        let submit = |command: &Command| {
            cluster::submit(self.dir(), command).map_err(|error| match signed.is_empty() {
                true => CopyError::Local(error),
                false => CopyError::kept(error),
            })
        };

        let facts = Facts::new(&before.state, self.ledger.now());
        for command in queue::load(self.dir()).prerequisites(commands, facts) {
            submit(&command)?;
        }

        let mut outcomes = Vec::new();
        for command in commands {
            let (ordered, view) = (submit(command)?, self.ledger.view()?);
            let entry = |seq| history::entry(&self.files(), seq);
            let earlier = history::entries_of(&self.files(), command, before.head.seq);
            outcomes.push(match ordered {
                Ordered::Recorded { entries } => Ok(entries
                    .iter()
                    .filter_map(|found| entry(found.seq))
                    .collect()),
                Ordered::Refused { code, message } if earlier.is_empty() => {
                    let refusal = HostError::Refused {
                        url: "the cluster".to_owned(),
                        code,
                        detail: message,
                        hint: None,
                    };
                    if prospect(command, now, &[], Facts::new(&view.state, now))
                        == StatementProspect::Deferred
                    {
                        outcomes.push(Err(CopyError::kept(refusal).into()));
                        continue;
                    }
                    Err(refusal.into())
                }
                // Another node had the statement among its pending stops, and submitted it first.
                Ordered::Unchanged {} | Ordered::Refused { .. } => Ok(earlier),
            });

            if signed.contains(command) {
                queue::change(self.dir(), |queue| queue.answered(command))?;
            }
        }
        Ok(outcomes)
    }

    pub(in crate::node) fn cluster_status(&self) -> Option<Result<ClusterStatus, NodeError>> {
        let is_asked = self.role() == Role::ClusterNode && !self.options.is_offline;
        is_asked.then(|| Ok(cluster::status(self.dir())?))
    }

    /// Returns whether this directory's cluster node is running, and has just heard from a quorum.
    pub(in crate::node) fn has_attesting_node(&self) -> bool {
        let attested = age(&CHECKPOINT.path(self.dir()));
        attested.is_some_and(|age| age < NODE_SILENCE) && is_node_running(self.dir())
    }

    /// Returns whether a cluster has attested the stored checkpoint in the current term.
    pub(in crate::node) fn follows_cluster(&self, state: &State) -> bool {
        place::known_checkpoint(self.dir()).is_some_and(|known| {
            known.head().origin.term == state.term && is_attested(&known, state)
        })
    }
}
