//! The threads beside the engine. One signs heartbeats and shares pending stops, and one resends kept statements.
//! Both wait for the disk, which must not hold up consensus.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use tokio::sync::{mpsc, watch};
use tracing::debug;

use crate::error::ClusterError;
use althing::{Digest, NodeId};
use althing_hosting::Node;
use althing_hosting::internal::{ClusterRole, FindVotingKey, Mesh};

/// How often the directory is examined for what other processes have stored.
const POLL: Duration = Duration::from_millis(40);

const RESEND: Duration = Duration::from_millis(500);

/// The most messages that wait in either direction. What is dropped is repeated.
const QUEUE: usize = 256;

/// The application's end of the mesh.
#[derive(Debug)]
pub struct MeshLink {
    incoming: SyncSender<Option<String>>,
    /// The messages to broadcast.
    pub outgoing: mpsc::Receiver<String>,
    heard: watch::Receiver<BTreeMap<Digest, Instant>>,
}

impl MeshLink {
    /// Starts the threads, which end after the link is dropped.
    pub fn start(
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
                    debug!("kept statements were not recorded: {error}");
                }
                thread::sleep(RESEND);
            }
        };
        let mesh = Mesh::new(node, member, find_key);
        let named = |name: &str| thread::Builder::new().name(name.into());
        (named("mesh").spawn(move || run(mesh, &received, &send, &tell)))
            .and_then(|_| named("resend").spawn(resend))
            .map_err(|error| ClusterError::new("cluster.runtime", error))?;
        Ok(Self {
            incoming,
            outgoing,
            heard,
        })
    }

    /// Passes a message on; with `None`, only says that the ledger has changed.
    pub fn deliver(&self, message: Option<String>) {
        let _ = self.incoming.try_send(message);
    }

    /// The voting keys that were heard from within `period`.
    pub fn heard_within(&self, period: Duration) -> BTreeSet<Digest> {
        let heard = self.heard.borrow();
        let recent = heard.iter().filter(|(_, at)| at.elapsed() < period);
        recent.map(|(key, _)| *key).collect()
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
