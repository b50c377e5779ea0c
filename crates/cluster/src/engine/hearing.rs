//! Detects connected peers that don't receive this node's messages.
//!
//! A peer sends its subscriptions only on the first connection between two nodes. (That is how `libp2p-scatter` 0.3
//! works, and the engine repeats them only for sync.) If this node loses a connection without the peer noticing, as
//! after a power loss or a short network fault, the peer treats the next connection as an additional one and sends no
//! subscriptions. This node then receives the peer's messages, but never sends it any. So it disconnects peers whose
//! subscriptions are incomplete, and both sides treat the next connection as the first.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::{Duration, Instant};

use arc_malachitebft_app_channel::app::engine::network::{
    Msg, NetworkEvent, NetworkRef, Subscriber,
};
use arc_malachitebft_app_channel::app::engine::util::output_port::{
    OutputPort, OutputPortSubscriberTrait,
};
use arc_malachitebft_app_channel::app::types::PeerId;
use arc_malachitebft_network::Channel;
use arc_malachitebft_network::validator_proof::ProofVerificationResult;
use tokio::sync::oneshot;
use tracing::warn;

use super::types::AlthingContext;

/// How often to check the peers' subscriptions.
const EVERY: Duration = Duration::from_secs(2);

/// How long a peer may take to send its subscriptions.
const SUBSCRIPTION_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait for the network actor's answer.
const ANSWER: Duration = Duration::from_secs(5);

/// Periodically disconnects peers that don't receive this node's messages.
pub(super) async fn keep_heard(network: NetworkRef<AlthingContext>) {
    let mut deaf = Deaf::default();
    let mut ticks = tokio::time::interval(EVERY);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        // If the network actor does not answer in time, try again at the next tick.
        let Ok(Some(found)) = tokio::time::timeout(ANSWER, deaf_peers(&network)).await else {
            continue;
        };
        for peer in deaf.look(&found, Instant::now()) {
            warn!(%peer, "a connected peer is not receiving this node's messages: reconnecting");
            hang_up(&network, peer);
        }
    }
}

/// Closes all connections to a peer. Both sides open a new one within seconds.
fn hang_up(network: &NetworkRef<AlthingContext>, peer: PeerId) {
    // The engine has no message that only disconnects a peer. It does disconnect a peer whose validator proof is
    // invalid, and that verdict has no other effect. No node sends such proofs.
    let verdict = Msg::ValidatorProofVerified {
        peer_id: peer,
        result: ProofVerificationResult::Invalid,
        public_key: None,
    };
    // Sending fails only if the engine is shutting down.
    let _ = network.cast(verdict);
}

/// The connected peers that have not subscribed to all consensus [channels](Channel::consensus).
async fn deaf_peers(network: &NetworkRef<AlthingContext>) -> Option<BTreeSet<PeerId>> {
    let (done, told) = oneshot::channel();
    let told_so_far = ToldSoFar {
        told: RefCell::default(),
        done: RefCell::new(Some(done)),
    };
    network.cast(Msg::Subscribe(Box::new(told_so_far))).ok()?;
    Some(told.await.ok()?.deaf())
}

/// Takes a snapshot of the peers and their subscriptions. The network actor first sends its current state to a new
/// subscriber, as events. This subscriber collects those, and declines the later events.
struct ToldSoFar {
    told: RefCell<Told>,
    done: RefCell<Option<oneshot::Sender<Told>>>,
}

impl Subscriber<NetworkEvent<AlthingContext>> for ToldSoFar {
    fn send(&self, event: NetworkEvent<AlthingContext>) {
        self.told.borrow_mut().take(&event);
    }
}

impl OutputPortSubscriberTrait<NetworkEvent<AlthingContext>> for ToldSoFar {
    fn subscribe_to_port(&self, _: &OutputPort<NetworkEvent<AlthingContext>>) {
        if let Some(done) = self.done.take() {
            let _ = done.send(self.told.take());
        }
    }
}

/// Connected peers, and the channels to which each has subscribed.
#[derive(Debug, Default)]
struct Told {
    peers: BTreeSet<PeerId>,
    wanted: HashSet<(PeerId, Channel)>,
}

impl Told {
    fn take(&mut self, event: &NetworkEvent<AlthingContext>) {
        match event {
            NetworkEvent::PeerConnected(peer) => drop(self.peers.insert(*peer)),
            NetworkEvent::PeerSubscribed(peer, channel) => {
                self.wanted.insert((*peer, *channel));
            }
            _ => {}
        }
    }

    fn deaf(self) -> BTreeSet<PeerId> {
        let Self { mut peers, wanted } = self;
        let wants_all =
            |peer: &PeerId| (Channel::consensus().iter()).all(|it| wanted.contains(&(*peer, *it)));
        peers.retain(|peer| !wants_all(peer));
        peers
    }
}

/// Peers that don't hear this node, and since when.
#[derive(Debug, Default)]
struct Deaf(BTreeMap<PeerId, Instant>);

impl Deaf {
    /// Takes the peers that lack subscriptions now, and returns those that have lacked them for the whole timeout.
    /// Their timers are reset, so that the next connection gets the full timeout too.
    fn look(&mut self, found: &BTreeSet<PeerId>, now: Instant) -> Vec<PeerId> {
        self.0.retain(|peer, _| found.contains(peer));
        for peer in found {
            self.0.entry(*peer).or_insert(now);
        }
        let is_over = |since: &Instant| now.duration_since(*since) >= SUBSCRIPTION_TIMEOUT;
        let over = self.0.iter().filter(|(_, since)| is_over(since));
        let over: Vec<PeerId> = over.map(|(peer, _)| *peer).collect();
        self.0.retain(|peer, _| !over.contains(peer));
        over
    }
}

#[cfg(test)]
mod tests {
    use arc_malachitebft_network::PeerIdExt as _;

    use super::*;

    fn peer(number: u8) -> PeerId {
        let mut seed = [number; 32];
        let keypair = arc_malachitebft_network::Keypair::ed25519_from_bytes(&mut seed).unwrap();
        PeerId::from_libp2p(&keypair.public().to_peer_id())
    }

    fn found(numbers: &[u8]) -> BTreeSet<PeerId> {
        numbers.iter().map(|it| peer(*it)).collect()
    }

    #[test]
    fn a_peer_is_deaf_until_it_subscribes_to_every_channel() {
        let mut told = Told::default();
        told.take(&NetworkEvent::PeerConnected(peer(1)));
        told.take(&NetworkEvent::PeerConnected(peer(2)));
        told.take(&NetworkEvent::PeerConnected(peer(3)));
        for channel in Channel::all() {
            told.take(&NetworkEvent::PeerSubscribed(peer(1), *channel));
        }
        // The engine repeats the sync subscription on every connection.
        told.take(&NetworkEvent::PeerSubscribed(peer(2), Channel::Sync));
        told.take(&NetworkEvent::PeerSubscribed(peer(3), Channel::Consensus));
        // A peer that has disconnected.
        told.take(&NetworkEvent::PeerSubscribed(peer(4), Channel::Sync));
        assert_eq!(told.deaf(), found(&[2, 3]));
    }

    #[test]
    fn a_deaf_peer_is_disconnected_after_the_timeout_and_its_timer_restarts() {
        let start = Instant::now();
        let mut deaf = Deaf::default();
        // The time in seconds, the peers that lack subscriptions, and the peers to disconnect.
        let cases: [(u64, &[u8], &[u8]); 7] = [
            (0, &[1, 2], &[]),
            (8, &[1, 3], &[]),
            (10, &[1, 2, 3], &[1]),
            (12, &[1, 2, 3], &[]),
            (18, &[1, 2, 3], &[3]),
            (20, &[1, 2], &[2]),
            (22, &[1], &[1]),
        ];
        for (seconds, who, expected) in cases {
            let now = start + Duration::from_secs(seconds);
            let hung_up: BTreeSet<PeerId> = deaf.look(&found(who), now).into_iter().collect();
            assert_eq!(hung_up, found(expected), "after {seconds} s");
        }
    }
}
