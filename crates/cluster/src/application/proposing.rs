//! Proposes values and broadcasts them.

use arc_malachitebft_app_channel::app::streaming::{StreamContent, StreamId, StreamMessage};
use arc_malachitebft_app_channel::app::types::LocallyProposedValue;
use arc_malachitebft_app_channel::app::types::core::Round;
use arc_malachitebft_app_channel::{Channels, NetworkMsg, Reply};
use tracing::{error, info, warn};

use super::ClusterApplication;
use crate::engine::{
    AlthingContext, ConsensusProposal, Height, SharedSigner, SignedValue, ValueId, ValuePart,
};
use crate::error::ClusterError;
use crate::value::ClusterValue;
use althing::keys::JournalError;
use althing::ledger::clock::system_time;

impl ClusterApplication {
    /// Proposes a value. If this node has already proposed one at this height and round, it repeats that value.
    pub(super) async fn propose(
        &mut self,
        height: Height,
        round: Round,
        reply: Reply<LocallyProposedValue<AlthingContext>>,
        channels: &Channels<AlthingContext>,
    ) -> Result<(), ClusterError> {
        let (Some(signer), true) = (self.proposer(), height == self.replica.next_height()) else {
            return Ok(());
        };

        let before = signer.with(|signer| signer.proposed(height.0, round));
        let value = match before.and_then(|id| self.replica.undecided.get(&id).cloned()) {
            Some(value) => value,
            None => self.replica.build(&self.mempool, system_time())?,
        };
        self.replica.undecided.keep(value.clone())?;

        match self.signed(&signer, (height, round), Round::Nil, &value) {
            Ok(part) => {
                info!(%height, %round, commands = value.batch.commands.len(), "proposing a value");
                let _ = reply.send(LocallyProposedValue::new(height, round, value.id()));
                self.publish(part, channels).await;
            }
            // The journal may hold another proposal for this round, whose value is lost. The next proposer takes over.
            Err(problem) => error!(%height, %round, "not proposing: {problem}"),
        }
        Ok(())
    }

    /// Broadcasts a value from an earlier round again, because other nodes may be locked on it.
    pub(super) async fn restream(
        &mut self,
        place: (Height, Round),
        valid_round: Round,
        id: ValueId,
        channels: &Channels<AlthingContext>,
    ) {
        let (Some(signer), Some(value)) = (&self.proposer(), self.replica.undecided.get(&id))
        else {
            return;
        };
        match self.signed(signer, place, valid_round, value) {
            Ok(part) => self.publish(part, channels).await,
            Err(problem) => warn!("not sending a value again: {problem}"),
        }
    }

    /// Signs a proposal of a value at a height and round.
    fn signed(
        &self,
        signer: &SharedSigner,
        (height, round): (Height, Round),
        pol_round: Round,
        value: &ClusterValue,
    ) -> Result<ValuePart, JournalError> {
        let proposal = ConsensusProposal {
            height,
            round,
            value: value.id(),
            pol_round,
            proposer: self.me,
        };
        Ok(ValuePart::Value(SignedValue {
            proposal: signer.with(|signer| signer.proposal(proposal))?,
            text: value.text.get().to_owned(),
        }))
    }

    pub(super) async fn publish(&mut self, part: ValuePart, channels: &Channels<AlthingContext>) {
        self.streams += 1;
        let stream = [
            self.me.0.digest().as_bytes().as_slice(),
            &self.streams.to_be_bytes(),
        ];
        let stream = StreamId::new(stream.concat().into());
        let message = StreamMessage::new(stream, 0, StreamContent::Data(part));
        // Sending fails only if the engine is shutting down.
        let _ = channels
            .network
            .send(NetworkMsg::PublishProposalPart(message))
            .await;
    }
}
