//! Receives proposed values, buffers them until their height, and validates them.

use std::time::Instant;

use arc_malachitebft_app_channel::app::engine::host::SyncedValueOutcome;
use arc_malachitebft_app_channel::app::types::ProposedValue;
use arc_malachitebft_app_channel::app::types::core::{
    Height as _, Round, Validator as _, Validity,
};
use tracing::warn;

use super::ClusterApplication;
use crate::engine::{AlthingContext, Height, SignedValue, ValidatorAddress, ValuePart, is_signed};
use crate::error::ClusterError;
use crate::value::ClusterValue;
use althing::ledger::clock::system_time;
use althing_hosting::internal::Mesh;

/// For how many heights ahead values are buffered, and how many values of each proposer.
const MAX_AHEAD: u64 = 8;
const MAX_PER_PROPOSER: usize = 4;

/// The maximum number of values to accept from one proposer in one round. Two prove equivocation, and the engine keeps
/// no more.
const MAX_PER_ROUND: usize = 2;

impl ClusterApplication {
    /// Validates and returns the values that arrived before their height began.
    ///
    /// Each is returned only once. The engine remembers the values of a height, also in its log, and accepts at most
    /// two per round, so a repeated value would displace the one that is proposed in a later round.
    pub(super) fn early_values(
        &mut self,
        height: Height,
    ) -> Result<Vec<ProposedValue<AlthingContext>>, ClusterError> {
        let is_later = |value: &SignedValue| value.proposal.height > height;
        let early = std::mem::take(&mut self.early).into_iter();
        let (later, ours): (Vec<_>, Vec<_>) = early.partition(is_later);
        self.early = later;
        let values = ours.into_iter().map(|value| self.take_value(value));
        Ok(values
            .collect::<Result<Vec<_>, _>>()?
            .into_iter()
            .flatten()
            .collect())
    }

    /// Handles gossip from another node. Returns a proposed value with its validity, if it can be validated now.
    pub(super) fn receive(
        &mut self,
        part: ValuePart,
    ) -> Result<Option<ProposedValue<AlthingContext>>, ClusterError> {
        match part {
            // Nodes of earlier releases drop these as commands that they can't parse.
            ValuePart::Command(line) if Mesh::is_message(&line) => {
                self.mesh.deliver(Some(line));
                Ok(None)
            }
            ValuePart::Command(line) => {
                let replica = &self.replica;
                let is_ready = |command: &_| replica.foresee(command, system_time()).is_none();
                self.mempool.add_foreign(line, is_ready, Instant::now());
                Ok(None)
            }
            ValuePart::Heard(heard) => {
                self.hear(&heard);
                Ok(None)
            }
            ValuePart::Value(value) => self.take_value(value),
        }
    }

    fn take_value(
        &mut self,
        value: SignedValue,
    ) -> Result<Option<ProposedValue<AlthingContext>>, ClusterError> {
        let (next, height) = (self.replica.next_height(), value.proposal.height);
        // The proposer can be checked only for the next height, because later validator sets are not known yet.
        if height < next || (height == next && !self.is_from_proposer(&value)) {
            return Ok(None);
        }
        if height > next || self.idle.is_some() {
            self.keep_early(value);
            return Ok(None);
        }
        self.judge(&value)
    }

    /// Returns whether a value is signed by the proposer of its height and round.
    fn is_from_proposer(&self, value: &SignedValue) -> bool {
        let proposal = &value.proposal;
        let deciders = self.replica.deciders();
        let turn = deciders.proposer(proposal.height, proposal.round);
        let choice = proposal.choice(self.replica.state().ledger);
        turn.address() == &proposal.proposer
            && is_signed(&choice, &proposal.signature.0, turn.public_key())
    }

    fn keep_early(&mut self, value: SignedValue) {
        let proposer = value.proposal.proposer;
        let of_proposer = |known: &&SignedValue| known.proposal.proposer == proposer;
        let next = self.replica.next_height();
        let is_near = value.proposal.height <= next.increment_by(MAX_AHEAD);
        let has_room = self.early.iter().filter(of_proposer).count() < MAX_PER_PROPOSER;
        let takes_part = self.replica.deciders().key_of(&proposer).is_some();
        if takes_part && is_near && has_room && !self.early.contains(&value) {
            self.has_useful_proposal |= self.is_useful_proposal(&value);
            self.early.push(value);
        }
    }

    /// Returns whether a value is for the next height, is valid and has an effect, so that the height should start.
    pub(super) fn is_useful_proposal(&mut self, signed: &SignedValue) -> bool {
        let (next, now) = (self.replica.next_height(), system_time());
        let round = signed.proposal.round.as_u32().unwrap_or(0);
        signed.proposal.height == next
            && ClusterValue::parse(&signed.text)
                .is_ok_and(|value| self.replica.is_worthwhile(&value, now, round))
    }

    /// Validates a value whose proposer's signature has been verified.
    fn judge(
        &mut self,
        signed: &SignedValue,
    ) -> Result<Option<ProposedValue<AlthingContext>>, ClusterError> {
        let proposal = &signed.proposal.message;
        let proposer = proposal.proposer.0.short();
        let value = match ClusterValue::parse(&signed.text) {
            Ok(value) if value.id() == proposal.value => value,
            Ok(_) => return Ok(None),
            Err(problem) => {
                warn!(%proposer, code = %problem.code, "a proposer sent no value: {problem}");
                return Ok(None);
            }
        };

        let place = (proposal.proposer, proposal.round, proposal.value);
        if !self.proposed.contains(&place) {
            let of_round = |it: &&(ValidatorAddress, Round, _)| (it.0, it.1) == (place.0, place.1);
            if self.proposed.iter().filter(of_round).count() >= MAX_PER_ROUND {
                return Ok(None);
            }
            self.proposed.push(place);
        }

        let current = self.round.as_u32().unwrap_or(0);
        let validity = match self.replica.judge(&value, system_time(), current) {
            Ok(()) => {
                self.replica.undecided.keep(value)?;
                Validity::Valid
            }
            Err(objection) => {
                let (height, code) = (proposal.height, &objection.code);
                warn!(%height, %proposer, %code, "voting against a value: {objection}");
                Validity::Invalid
            }
        };

        Ok(Some(ProposedValue {
            height: proposal.height,
            round: proposal.round,
            valid_round: proposal.pol_round,
            proposer: proposal.proposer,
            value: proposal.value,
            validity,
        }))
    }

    /// Validates a decided value that a peer has sent during sync.
    pub(super) fn take_decided(
        &mut self,
        height: Height,
        round: Round,
        proposer: ValidatorAddress,
        text: &[u8],
    ) -> Result<SyncedValueOutcome<AlthingContext>, ClusterError> {
        if height != self.replica.next_height() {
            return Ok(SyncedValueOutcome::LocalTransientError);
        }
        let Ok(value) = ClusterValue::parse(&String::from_utf8_lossy(text)) else {
            return Ok(SyncedValueOutcome::PeerFault);
        };
        if let Err(objection) = self.replica.judge_decided(&value) {
            warn!(%height, code = %objection.code, "a peer sent a bad decision: {objection}");
            return Ok(SyncedValueOutcome::PeerFault);
        }

        let judged = ProposedValue {
            height,
            round,
            valid_round: Round::Nil,
            proposer,
            value: value.id(),
            validity: Validity::Valid,
        };
        self.replica.undecided.keep(value)?;
        self.is_syncing = true;
        Ok(SyncedValueOutcome::Verdict(judged))
    }
}
