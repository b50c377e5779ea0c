//! Keeps a node's votes from its peers until it has caught up.
//!
//! The engine begins to vote as soon as it starts, at the height that its files show. If those were restored together
//! with the journal, the node has voted there before, and a second vote would be evidence against its own member. The
//! engine can't be told to wait, and stalls if its signer refuses. So it talks to the network through a relay.

use std::sync::Arc;

use arc_malachitebft_app_channel::app::consensus::LivenessMsg;
use arc_malachitebft_app_channel::app::engine::network::{Msg, NetworkRef};
use async_trait::async_trait;
use parking_lot::Mutex;
use ractor::{Actor, ActorProcessingErr, ActorRef, SpawnErr};

use super::types::{AlthingContext, Height};

type Message = Msg<AlthingContext>;

/// Decides which of a node's consensus messages are sent.
#[derive(Clone)]
pub(crate) struct Voice {
    network: NetworkRef<AlthingContext>,
    state: Arc<Mutex<VoiceState>>,
}

#[derive(Default)]
struct VoiceState {
    /// The first height at which the node takes part, once that is known.
    from: Option<Height>,
    /// Until then, the messages of the latest height.
    held: Vec<(Height, Message)>,
}

/// The maximum number of held messages. A few rounds' worth is enough, because the engine repeats its votes every few
/// seconds.
const MAX_HELD: usize = 16;

impl Voice {
    /// Creates a voice that holds messages back until [`join_at`](Self::join_at) is called.
    pub(super) fn new(network: NetworkRef<AlthingContext>) -> Self {
        let state = Arc::default();
        Self { network, state }
    }

    /// Starts the relay actor, which the engine uses in place of the network.
    pub(super) async fn relay(&self) -> Result<NetworkRef<AlthingContext>, SpawnErr> {
        let (relay, _) = Actor::spawn(None, self.clone(), ()).await?;
        // If the network fails, so do the relay and the engine.
        self.network.link(relay.get_cell());
        Ok(relay)
    }

    /// Sends messages from this height on, including those that were held back.
    pub(crate) fn join_at(&self, height: Height) {
        let mut state = self.state.lock();
        state.from = Some(height);
        for (_, message) in state.held.drain(..).filter(|(at, _)| *at >= height) {
            // Sending fails only if the engine is shutting down.
            let _ = self.network.cast(message);
        }
    }

    /// Returns the message if it may be sent now.
    fn admit(&self, message: Message) -> Option<Message> {
        let Some(height) = signed_height(&message) else {
            return Some(message);
        };
        let mut state = self.state.lock();
        if let Some(from) = state.from {
            return (height >= from).then_some(message);
        }
        state.held.retain(|(at, _)| *at >= height);
        if state.held.len() == MAX_HELD {
            state.held.remove(0);
        }
        state.held.push((height, message));
        None
    }
}

/// The height of a message that may carry this node's signature.
fn signed_height(message: &Message) -> Option<Height> {
    match message {
        Msg::PublishConsensusMsg(signed) => Some(signed.height()),
        Msg::PublishLivenessMsg(LivenessMsg::Vote(vote)) => Some(vote.height),
        Msg::PublishLivenessMsg(LivenessMsg::PolkaCertificate(votes)) => Some(votes.height),
        Msg::PublishLivenessMsg(LivenessMsg::SkipRoundCertificate(votes)) => Some(votes.height),
        _ => None,
    }
}

impl std::fmt::Debug for Voice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Voice").finish_non_exhaustive()
    }
}

#[async_trait]
impl Actor for Voice {
    type Msg = Message;
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<Message>, (): ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }

    async fn handle(
        &self,
        _: ActorRef<Message>,
        message: Message,
        (): &mut (),
    ) -> Result<(), ActorProcessingErr> {
        if let Some(message) = self.admit(message) {
            let sent = self.network.cast(message);
            sent.map_err(|_| "the network has stopped")?;
        }
        Ok(())
    }
}
