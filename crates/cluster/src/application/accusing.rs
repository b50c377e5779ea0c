//! Reports equivocation in consensus. Every node that detects it submits the evidence.

use arc_malachitebft_app_channel::Channels;
use tracing::warn;

use super::ClusterApplication;
use crate::engine::{AlthingContext, EngineMessage, ValuePart, message};
use althing::Command;
use althing::keys::MlDsaVerifier;
use althing::ledger::clock::system_time;
use althing::rules::consensus::ConsensusEquivocation;
use althing::rules::evidence::Evidence;

impl ClusterApplication {
    /// Compares a message with its signer's earlier ones, and queues any evidence of equivocation.
    pub(super) fn hear(&mut self, heard: &EngineMessage) {
        let (state, next) = (self.replica.state(), self.replica.next_height().0);
        let heard = message::signed_choice(state.ledger, heard);
        let found = self.watch.hear(&heard, state, next, &MlDsaVerifier);
        self.to_accuse.extend(found);
    }

    /// Checks a message that the engine has received. A new one that conflicts with a decision is also queued for
    /// relaying, because other nodes may need it to detect equivocation.
    pub(super) fn overhear(&mut self, heard: EngineMessage) {
        let choice = message::signed_choice(self.replica.state().ledger, &heard);
        let was_news = self.watch.is_news(&choice);
        self.hear(&heard);
        if !was_news && self.watch.is_news(&choice) {
            self.to_pass_on.push(heard);
        }
    }

    /// Submits the queued evidence, and relays the queued messages.
    pub(super) async fn report_equivocation(&mut self, channels: &Channels<AlthingContext>) {
        for found in std::mem::take(&mut self.to_accuse) {
            self.accuse(found, channels).await;
        }
        for heard in std::mem::take(&mut self.to_pass_on) {
            self.publish(ValuePart::Heard(heard), channels).await;
        }
    }

    /// Submits evidence as a client would. Other nodes do the same, and the first submission to be decided counts.
    async fn accuse(&mut self, found: ConsensusEquivocation, channels: &Channels<AlthingContext>) {
        let (node, height, round, step) = (found.node, found.height, found.round, found.step);
        let accusation = Command::Accuse(Box::new(Evidence::Consensus(found)));
        // A node does not accuse itself, and skips evidence that would add no entry, such as a duplicate.
        if node == self.me.0 || self.replica.foresee(&accusation, system_time()).is_some() {
            return;
        }
        warn!(%node, height, round, step = step.name(), "a node equivocated");
        self.order(accusation, None, channels).await;
    }
}
