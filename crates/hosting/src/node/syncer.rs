//! [`Syncer`]: keeps the installation up to date, in whichever role it has.

pub(super) mod cluster;
pub(super) mod cut_off;
pub(super) mod database;
pub(super) mod former_database;
pub(super) mod heartbeats;
pub(super) mod key_health;
pub(super) mod mesh;
pub(super) mod serving;
pub(super) mod sync;

use std::sync::Arc;

use parking_lot::Mutex;

use crate::node::confirmations::Confirmations;
use crate::node::directory::Directory;
use crate::node::host_writer::HostWriter;
use crate::node::peers::Peers;
use crate::node::sender::Sender;
use crate::replica::Replica;
use althing::Digest;
use cut_off::Attempts;

/// Runs a sync, and each step of the background work.
pub(crate) struct Syncer {
    directory: Arc<Directory>,
    confirmations: Arc<Confirmations>,
    writer: Arc<HostWriter>,
    peers: Arc<Peers>,
    sender: Arc<Sender>,
    /// Fetches entries from the host.
    follower: Mutex<Replica>,
    attempts: Attempts,
    /// The head, the tag of the pending stops and the period at the follower's last step.
    judged: Mutex<Option<(Digest, Digest, u64)>>,
}

impl Syncer {
    pub(super) fn new(
        directory: &Arc<Directory>,
        confirmations: &Arc<Confirmations>,
        writer: &Arc<HostWriter>,
        peers: &Arc<Peers>,
        sender: &Arc<Sender>,
        follower: Replica,
    ) -> Self {
        Self {
            directory: Arc::clone(directory),
            confirmations: Arc::clone(confirmations),
            writer: Arc::clone(writer),
            peers: Arc::clone(peers),
            sender: Arc::clone(sender),
            follower: Mutex::new(follower),
            attempts: Attempts::default(),
            judged: Mutex::default(),
        }
    }

    /// Frees the state that its replica has read.
    pub(super) fn renew_replica(&self) {
        self.directory.renew(&mut self.follower.lock());
    }
}
