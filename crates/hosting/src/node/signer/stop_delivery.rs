//! Gets a stop's statements off this machine, and then into the ledger.

use super::commit::Log;
use super::stop_wording::Headline;
use super::{Committed, Plans};
use crate::error::CopyError;
use crate::history;
use crate::local_error::LocalError;
use crate::node::{Node, NodeError};
use crate::protocol::delivery::{Selection, StopDelivery, UnrecordedStop};
use crate::protocol::facts::Facts;
use crate::protocol::statements::{is_recorded, proposal_of};
use crate::protocol::stops::StopState;
use crate::store::queue;
use althing::ledger::signing::JournaledKey;
use althing::plan::Plan;
use althing::rules::action::FreezeTarget;
use althing::rules::statements::id_of;
use althing::{Command, Digest, NodeId, State};

/// A stop of which the ledger lacks statements that were submitted here.
#[derive(Debug)]
pub struct KeptStop {
    /// How far it has come.
    pub progress: String,
    /// True if no server has the statements, and nothing here will send them.
    pub is_stranded: bool,
}

impl Plans<'_> {
    /// Describes the stop that one of `commands` is about, for a report that they are only kept.
    #[must_use]
    pub fn describe_kept_stop(self, commands: &[Command]) -> Option<KeptStop> {
        let node = self.node;
        let stop = node.stop_progress_of(commands)?;
        // A recorded stop may have been lifted since.
        if stop.state == StopState::Recorded {
            return None;
        }
        let delivery = node.delivery_of(&node.submitted_stops(commands));
        Some(KeptStop {
            progress: Headline::Progress(&stop).with(delivery).to_string(),
            is_stranded: delivery == StopDelivery::Stranded,
        })
    }

    /// Brings the result of a vote up to date after its stop was [pursued](Self::pursue_stops). The ledger had `known`
    /// entries before the vote.
    ///
    /// # Errors
    /// If the host has refused the statements meanwhile.
    pub fn update_kept(self, known: u64, committed: &mut Committed) -> Result<(), NodeError> {
        let node = self.node;
        let state = &node.latest_view()?.state;
        if committed.statements.iter().all(|it| is_recorded(it, state)) {
            committed.kept = None;
            node.note_recorded(known, committed);
        } else if !node.has_in_outbox(&committed.statements, state) {
            // A refusal empties the outbox too, and only another attempt tells its cause.
            committed.entries = node.submit(&committed.statements)?;
            committed.kept = None;
        }
        Ok(())
    }

    /// Has the ledger record the stops that were sent before a [watcher](Self::watch) was asked about the offers.
    pub fn record_stops(self, key: &mut JournaledKey) {
        // The stop's summary says how far the ballots have got.
        let mut committed = Committed::default();
        self.node
            .record_stops(key, &mut |_| Ok(()), false, &mut committed);
    }

    /// Tries once more to get the member's stops to a server and into the ledger, and approves any twins that have turned
    /// up. It signs nothing else.
    ///
    /// # Errors
    /// `stop.undelivered` while a database or a full disk keeps the stops on this machine.
    pub fn pursue_stops(self, key: &mut JournaledKey) -> Result<(), NodeError> {
        let node = self.node;
        let member = self.member_of(key)?;
        node.catch_up_with_database();
        let all = Selection::About(&FreezeTarget::Everything);
        let stops = node.unrecorded_stops(all, Some(member))?;
        let votes = Vec::from_iter(stops.iter().map(|stop| stop.hash));

        let mut committed = Committed::default();
        node.record_directly(&votes, &mut committed)?;
        // Even if a server has them already, because its reply brings the other members' votes.
        node.send_stops(&node.unrecorded_stops(all, Some(member))?);
        node.submit_twins(key, true, &mut |_| Ok(()), &mut committed.also_signed);
        node.record_stops(key, &mut |_| Ok(()), true, &mut committed);
        node.check_delivery(&votes, member, &committed)
    }
}

impl Node {
    /// Gets the statements on `votes` into this installation's ledger or to a server. A repeated command has nothing left
    /// to sign, but still has to deliver what was signed before.
    pub(super) fn deliver_stops(
        &self,
        votes: &[Digest],
        member: NodeId,
        committed: &mut Committed,
    ) -> Result<(), NodeError> {
        self.record_directly(votes, committed)?;
        self.send_votes(votes, member, &committed.statements)
    }

    /// Sends the statements on `votes`, unless submitting them has done that. `new` are those that have just been signed.
    pub(super) fn send_votes(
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
            self.settings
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

    /// On the host's machine or a database, records what the ledger lacks of `votes`, unless a write has just failed.
    fn record_directly(
        &self,
        votes: &[Digest],
        committed: &mut Committed,
    ) -> Result<(), NodeError> {
        if !self.situation().writes_directly() || committed.kept.is_some() {
            return Ok(());
        }
        let view = self.latest_view()?;
        let facts = Facts::new(&view.state, self.ledger.now());
        let mut missing = queue::load(self.dir()).recordable_stops(facts);
        missing.retain(|command| proposal_of(command).is_some_and(|hash| votes.contains(&hash)));

        if !missing.is_empty() {
            match self.submit(&missing) {
                Ok(entries) => committed.entries.extend(entries),
                Err(error) => committed.kept = Some(error),
            }
        }
        Ok(())
    }

    /// Does what is left once the ballots of `plan` have been sent. The ledger had `known` entries before them.
    pub(super) fn finish_stop(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        known: u64,
        log: Log<'_>,
        committed: &mut Committed,
    ) {
        let is_repeat = committed.statements.is_empty();
        // An offer may stop the subject, so its question does not wait for the ledger.
        let will_ask = self.watcher().is_some() && {
            let offers = Plans::of(self).other_stops(plan.member, &plan.wanted_stops());
            offers.is_ok_and(|offers| !offers.is_empty())
        };
        if !will_ask {
            // Only a command has a breaker, and a user who is waiting.
            let may_take_long = is_repeat || self.breaker().is_none();
            self.record_stops(key, log, may_take_long, committed);
        }

        if self.sends_stops_first() {
            self.note_recorded(known, committed);
        }
        if is_repeat {
            // Without a write, only a read shows whether the database still has the subject stopped, or is down.
            self.catch_up_with_database();
        }
    }

    /// Has the ledger record the stops that have been sent. Only a ledger with the member's ballots shows all earlier
    /// votes, so this then approves the twins among those, and records that too.
    fn record_stops(
        &self,
        key: &mut JournaledKey,
        log: Log<'_>,
        may_take_long: bool,
        committed: &mut Committed,
    ) {
        if self.situation().writes_directly() && committed.kept.is_none() {
            // The status reports any other statement that is still kept.
            let _ = self.deliver_kept();
        }
        if !self.sends_stops_first() {
            return;
        }
        loop {
            committed.kept = self.record_at_host(may_take_long).err();
            let tried = committed.also_signed.len();
            self.submit_twins(key, true, log, &mut committed.also_signed);
            if committed.also_signed.len() == tried {
                return;
            }
        }
    }

    /// Fills in what the host has made of the statements that were sent first, since entry `known`.
    fn note_recorded(&self, known: u64, committed: &mut Committed) {
        let Some(view) = self.ledger.last_view() else {
            return;
        };
        let statements = committed.statements.iter();
        let entries = statements.flat_map(|it| history::entries_of(&self.files(), it, known));
        committed.entries = entries.collect();

        if !self.has_in_outbox(&committed.statements, &view.state) {
            committed.kept = None;
        }
    }

    fn has_in_outbox(&self, statements: &[Command], state: &State) -> bool {
        let outbox = queue::load(self.dir()).waiting_commands();
        let mut waiting = outbox.iter().filter(|it| !is_recorded(it, state));
        waiting.any(|it| statements.contains(it))
    }

    /// Fails if no server has the statements on `votes`, and the database or this machine's disk has not taken them.
    pub(super) fn check_delivery(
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
            Some(failure) if self.situation().is_database_client() => {
                Err(self.not_in_database(failure))
            }
            _ => Ok(()),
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
}
