//! Gets a stop's ballots to a server, and then into the ledger.

use crate::error::CopyError;
use crate::history;
use crate::local_error::LocalError;
use crate::node::Committed;
use crate::node::NodeError;
use crate::node::sender::Sender;
use crate::protocol::delivery::{Selection, UnrecordedStop};
use crate::protocol::facts::Facts;
use crate::protocol::statements::{is_recorded, proposal_of};
use crate::store::queue;
use althing::rules::statements::id_of;
use althing::{Command, Digest, NodeId, State};

impl Sender {
    /// On the host's machine or a database, records what the ledger lacks of `votes`, unless a write has just failed.
    pub(in crate::node) fn record_directly(
        &self,
        votes: &[Digest],
        committed: &mut Committed,
    ) -> Result<(), NodeError> {
        if !self.directory.situation().writes_directly() || committed.kept.is_some() {
            return Ok(());
        }
        let view = self.directory.latest_view()?;
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        let mut missing = queue::load(self.directory.dir()).recordable_stops(facts);
        missing.retain(|command| proposal_of(command).is_some_and(|hash| votes.contains(&hash)));

        if !missing.is_empty() {
            match self.submit(&missing) {
                Ok(entries) => committed.entries.extend(entries),
                Err(error) => committed.kept = Some(error),
            }
        }
        Ok(())
    }

    /// Fails if no server has the statements on `votes`, and the database or this machine's disk has not taken them.
    pub(in crate::node) fn check_delivery(
        &self,
        votes: &[Digest],
        member: NodeId,
        committed: &Committed,
    ) -> Result<(), NodeError> {
        let stops = self.unrecorded_votes(votes, member)?;
        if self.is_at_a_server(&stops) {
            return Ok(());
        }
        if self.is_only_in_memory(&stops) {
            return Err(LocalError::StopOnlyInMemory.into());
        }
        match &committed.kept {
            Some(failure) if self.directory.situation().is_database_client() => {
                Err(self.not_in_database(failure))
            }
            _ => Ok(()),
        }
    }

    /// Gets the statements on `votes` into this installation's ledger or to a server. A repeated command has nothing left
    /// to sign, but still has to deliver what was signed before.
    pub(in crate::node) fn deliver_stops(
        &self,
        votes: &[Digest],
        member: NodeId,
        committed: &mut Committed,
    ) -> Result<(), NodeError> {
        self.record_directly(votes, committed)?;
        self.send_votes(votes, member, &committed.statements)
    }

    fn not_in_database(&self, failure: &NodeError) -> NodeError {
        let cause = match failure {
            NodeError::Copy(CopyError::Kept(cause)) => cause.to_string(),
            other => other.to_string(),
        };
        let doubts_clock = self.doubts_clock();
        LocalError::StopNotInDatabase {
            cause,
            doubts_clock,
        }
        .into()
    }

    /// Sends the statements on `votes`, unless submitting them has done that. `new` are those that have just been signed.
    pub(in crate::node) fn send_votes(
        &self,
        votes: &[Digest],
        member: NodeId,
        new: &[Command],
    ) -> Result<(), NodeError> {
        let mut stops = self.unrecorded_votes(votes, member)?;
        if self.sends_stops_first() {
            let mut own = new.to_vec();
            own.retain(|it| stops.iter().any(|stop| stop.statements.contains(it)));
            // No ballot waits for this write. If it fails, a sync still sends them from the pending stops.
            let keep = || drop(self.add_to_outbox(&own));
            self.directory
                .settings
                .executor
                .join(|| self.send_stops(&stops), keep);
            return Ok(());
        }

        stops.retain(|stop| !new.iter().any(|it| stop.statements.contains(it)));
        if !self.is_at_a_server(&stops) {
            self.send_stops(&stops);
        }
        Ok(())
    }

    /// Fills in what the host has made of the statements that were sent first, since entry `known`.
    pub(in crate::node) fn note_recorded(&self, known: u64, committed: &mut Committed) {
        let Some(view) = self.directory.ledger.last_view() else {
            return;
        };
        let statements = committed.statements.iter();
        let entries =
            statements.flat_map(|it| history::entries_of(&self.directory.files(), it, known));
        committed.entries = entries.collect();

        if !self.has_in_outbox(&committed.statements, &view.state) {
            committed.kept = None;
        }
    }

    fn unrecorded_votes(
        &self,
        votes: &[Digest],
        member: NodeId,
    ) -> Result<Vec<UnrecordedStop>, NodeError> {
        let ids = Vec::from_iter(votes.iter().map(id_of));
        self.unrecorded_stops(Selection::Votes(&ids), Some(member))
    }

    pub(in crate::node) fn has_in_outbox(&self, statements: &[Command], state: &State) -> bool {
        let outbox = queue::load(self.directory.dir()).waiting_commands();
        let mut waiting = outbox.iter().filter(|it| !is_recorded(it, state));
        waiting.any(|it| statements.contains(it))
    }
}
