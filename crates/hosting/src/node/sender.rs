//! [`Sender`]: gets signed statements into the ledger, wherever that is written.

pub(super) mod admissions;
pub(super) mod delivery;
pub(super) mod kept;
pub(super) mod report;
pub(super) mod sending;
pub(super) mod stop_delivery;
pub(super) mod submit;

use std::sync::Arc;

use parking_lot::Mutex;

use crate::node::confirmations::Confirmations;
use crate::node::directory::Directory;
use crate::node::host_writer::HostWriter;
use crate::node::peers::Peers;
use crate::replica::Replica;

/// Sends statements to this ledger, the host or the cluster, and a stop's ballots to the peers too.
pub(crate) struct Sender {
    directory: Arc<Directory>,
    confirmations: Arc<Confirmations>,
    writer: Arc<HostWriter>,
    peers: Arc<Peers>,
    /// Sends statements to the host. It is separate from the replica of `Syncer`, so that a slow submission delays no
    /// revocation.
    outgoing: Mutex<Replica>,
    /// Each running follower holds a clone.
    followers: Arc<()>,
}

impl Sender {
    pub(super) fn new(
        directory: &Arc<Directory>,
        confirmations: &Arc<Confirmations>,
        writer: &Arc<HostWriter>,
        peers: &Arc<Peers>,
    ) -> Self {
        Self {
            directory: Arc::clone(directory),
            confirmations: Arc::clone(confirmations),
            writer: Arc::clone(writer),
            peers: Arc::clone(peers),
            outgoing: Mutex::new(directory.replica()),
            followers: Arc::default(),
        }
    }

    /// Frees the state that its replica has read.
    pub(super) fn renew_replica(&self) {
        self.directory.renew(&mut self.outgoing.lock());
    }
}
