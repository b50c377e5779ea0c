//! Gets a stop's statements off this machine, and then into the ledger.

use crate::node::Committed;
use crate::node::NodeError;
use crate::node::StopWatcher;
use crate::node::signer::Plans;
use crate::node::signer::Signer;
use crate::node::signer::commit::Log;
use crate::node::signer::stop_wording::Headline;
use crate::protocol::delivery::{Selection, StopDelivery};
use crate::protocol::statements::is_recorded;
use crate::protocol::stops::StopState;
use althing::Command;
use althing::ledger::signing::JournaledKey;
use althing::plan::Plan;
use althing::rules::action::FreezeTarget;
use std::sync::Arc;

/// A stop of which the ledger lacks statements that were submitted here.
#[derive(Debug)]
pub struct KeptStop {
    /// How far it has come.
    pub progress: String,
    /// True if no server has the statements, and nothing here will send them.
    pub is_stranded: bool,
}

impl Plans<'_> {
    /// Tells the node that a person is waiting. If a stop then has offers for that person, it returns before its ballots
    /// are in the ledger, so call [`record_stops`](Self::record_stops) after asking.
    #[must_use]
    pub fn watch(self) -> Arc<StopWatcher> {
        self.signer.directory.new_watcher()
    }

    /// Describes the stop that one of `commands` is about, for a report that they are only kept.
    #[must_use]
    pub fn describe_kept_stop(self, commands: &[Command]) -> Option<KeptStop> {
        let signer = self.signer;
        let stop = signer.sender.stop_progress_of(commands)?;
        // A recorded stop may have been lifted since.
        if stop.state == StopState::Recorded {
            return None;
        }
        let delivery = signer
            .sender
            .delivery_of(&signer.sender.submitted_stops(commands));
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
        let signer = self.signer;
        let state = &signer.directory.latest_view()?.state;
        if committed.statements.iter().all(|it| is_recorded(it, state)) {
            committed.kept = None;
            signer.sender.note_recorded(known, committed);
        } else if !signer.sender.has_in_outbox(&committed.statements, state) {
            // A refusal empties the outbox too, and only another attempt tells its cause.
            committed.entries = signer.sender.submit(&committed.statements)?;
            committed.kept = None;
        }
        Ok(())
    }

    /// Has the ledger record the stops that were sent before a [watcher](Self::watch) was asked about the offers.
    pub fn record_stops(self, key: &mut JournaledKey) {
        // The stop's summary says how far the ballots have got.
        let mut committed = Committed::default();
        self.signer
            .record_stops(key, &mut |_| Ok(()), false, &mut committed);
    }

    /// Tries once more to get the member's stops to a server and into the ledger, and approves any twins that have turned
    /// up. It signs nothing else.
    ///
    /// # Errors
    /// `stop.undelivered` while a database or a full disk keeps the stops on this machine.
    pub fn pursue_stops(self, key: &mut JournaledKey) -> Result<(), NodeError> {
        let signer = self.signer;
        let member = self.member_of(key)?;
        signer.directory.catch_up_with_database();
        let all = Selection::About(&FreezeTarget::Everything);
        let stops = signer.sender.unrecorded_stops(all, Some(member))?;
        let votes = Vec::from_iter(stops.iter().map(|stop| stop.hash));

        let mut committed = Committed::default();
        signer.sender.record_directly(&votes, &mut committed)?;
        // Even if a server has them already, because its reply brings the other members' votes.
        signer
            .sender
            .send_stops(&signer.sender.unrecorded_stops(all, Some(member))?);
        signer.submit_twins(key, true, &mut |_| Ok(()), &mut committed.also_signed);
        signer.record_stops(key, &mut |_| Ok(()), true, &mut committed);
        signer.sender.check_delivery(&votes, member, &committed)
    }
}

impl Signer {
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
        let will_ask = self.directory.watcher().is_some() && {
            let offers = self.plans().other_stops(plan.member, &plan.wanted_stops());
            offers.is_ok_and(|offers| !offers.is_empty())
        };
        if !will_ask {
            // Only a command has a breaker, and a user who is waiting.
            let may_take_long = is_repeat || self.directory.breaker().is_none();
            self.record_stops(key, log, may_take_long, committed);
        }

        if self.sender.sends_stops_first() {
            self.sender.note_recorded(known, committed);
        }
        if is_repeat {
            // Without a write, only a read shows whether the database still has the subject stopped, or is down.
            self.directory.catch_up_with_database();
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
        if self.directory.situation().writes_directly() && committed.kept.is_none() {
            // The status reports any other statement that is still kept.
            let _ = self.sender.deliver_kept();
        }
        if !self.sender.sends_stops_first() {
            return;
        }
        loop {
            committed.kept = self.sender.record_at_host(may_take_long).err();
            let tried = committed.also_signed.len();
            self.submit_twins(key, true, log, &mut committed.also_signed);
            if committed.also_signed.len() == tried {
                return;
            }
        }
    }
}
