//! The threads beside the engine. One signs heartbeats and shares pending stops, one resends kept statements, and one
//! keeps a checkpoint after each change of members. All wait for the disk, which must not hold up consensus.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use tokio::sync::{mpsc, watch};
use tracing::debug;

use crate::error::ClusterError;
use althing::{Digest, NodeId};
use althing_hosting::Node;
use althing_hosting::internal::{CheckpointKeeper, ClusterRole, FindVotingKey, Mesh};

/// How often to check the directory for changes by other processes.
const POLL: Duration = Duration::from_millis(40);

const RESEND: Duration = Duration::from_millis(500);

/// How often to check whether the last change of members needs a checkpoint.
const KEEP: Duration = Duration::from_millis(200);

/// How long to wait after a failure to record the state or to store its checkpoint.
const KEEP_RETRY: Duration = Duration::from_secs(2);

/// The capacity of the queue in each direction. Dropping a message is safe, because messages are repeated.
const QUEUE: usize = 256;

/// The application's end of the mesh.
#[derive(Debug)]
pub(crate) struct MeshLink {
    incoming: SyncSender<Option<String>>,
    /// The messages to broadcast.
    pub outgoing: mpsc::Receiver<String>,
    heard: watch::Receiver<BTreeMap<Digest, Instant>>,
}

impl MeshLink {
    /// Starts the threads, which end after the link is dropped.
    pub(crate) fn start(
        node: Arc<Node>,
        member: NodeId,
        find_key: FindVotingKey,
    ) -> Result<Self, ClusterError> {
        let (incoming, received) = sync_channel(QUEUE);
        let (send, outgoing) = mpsc::channel(QUEUE);
        let (tell, heard) = watch::channel(BTreeMap::new());

        let sender = Arc::downgrade(&node);
        let resend = move || {
            while let Some(node) = sender.upgrade() {
                if let Err(error) = ClusterRole::of(&node).resend_to_cluster() {
                    debug!("kept statements did not enter the ledger: {error}");
                }
                thread::sleep(RESEND);
            }
        };

        let keeper = CheckpointKeeper::for_cluster_node(&node);
        let kept_for = Arc::downgrade(&node);
        let keep = move || keep_checkpoints(keeper, &kept_for);

        let mesh = Mesh::new(node, member, find_key);
        let named = |name: &str| thread::Builder::new().name(name.into());
        (named("mesh").spawn(move || run(mesh, &received, &send, &tell)))
            .and_then(|_| named("resend").spawn(resend))
            .and_then(|_| named("checkpoints").spawn(keep))
            .map_err(|error| ClusterError::new("cluster.runtime", error))?;

        Ok(Self {
            incoming,
            outgoing,
            heard,
        })
    }

    /// Passes a message to the mesh thread. `None` only wakes it, because the ledger has changed.
    pub(crate) fn deliver(&self, message: Option<String>) {
        let _ = self.incoming.try_send(message);
    }

    /// The voting keys that were heard from within `period`.
    pub(crate) fn heard_within(&self, period: Duration) -> BTreeSet<Digest> {
        let heard = self.heard.borrow();
        let recent = heard.iter().filter(|(_, at)| at.elapsed() < period);
        recent.map(|(key, _)| *key).collect()
    }
}

/// Runs in its own thread, because it waits for a decision, which needs the mesh thread's heartbeats.
fn keep_checkpoints(mut keeper: CheckpointKeeper, node: &Weak<Node>) {
    while let Some(stepped) = node.upgrade().map(|node| keeper.step(&node)) {
        match stepped {
            Ok(()) => thread::sleep(KEEP),
            Err(error) => {
                debug!("no checkpoint was kept for the last change of members: {error}");
                thread::sleep(KEEP_RETRY);
            }
        }
    }
}

fn run(
    mut mesh: Mesh,
    received: &Receiver<Option<String>>,
    send: &mpsc::Sender<String>,
    tell: &watch::Sender<BTreeMap<Digest, Instant>>,
) {
    loop {
        let reply = match received.recv_timeout(POLL) {
            Ok(Some(message)) => mesh.receive(&message),
            Ok(None) | Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return,
        };
        for message in reply.into_iter().chain(mesh.poll()) {
            let _ = send.try_send(message);
        }
        tell.send_replace(mesh.heard());
    }
}
