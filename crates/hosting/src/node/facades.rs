//! Operations that only Althing's own programs need, as thin wrappers around a [`Node`]. Their messages and types still
//! change between releases, so they are not methods of `Node`, all of whose methods are stable.
//!
//! None of them is a second way into the ledger: what they sign goes through [`Node::submit`].

use std::path::Path;
use std::sync::Arc;

use crate::Follower;
use crate::history::RestoredEntries;
use crate::node::{Node, NodeError, SyncOptions, SyncReport};
use crate::store::installation::roster::ReplicaId;
use althing::State;
use althing::authorization::HeadError;

/// The ledger directory of `node`, for programs that keep side files of their own there.
#[must_use]
pub fn ledger_dir(node: &Node) -> &Path {
    node.directory.dir()
}

/// What a server answers to replicas and peers.
#[derive(Debug, Clone, Copy)]
pub struct Replication<'a> {
    pub(super) node: &'a Node,
}

impl<'a> Replication<'a> {
    /// Wraps `node` to answer replicas and peers.
    #[must_use]
    pub const fn of(node: &'a Node) -> Self {
        Self { node }
    }
}

impl<'a> Replication<'a> {
    /// The random id of this server process.
    #[must_use]
    pub fn instance(&self) -> Option<&'a str> {
        self.node.directory.instance()
    }

    /// As [`Node::pin`], for a command, which syncs the pins after it has answered.
    pub fn pin_unsynced(&self) -> Result<(), HeadError> {
        self.node.directory.pin_unsynced()
    }

    /// As [`Node::sync`], with options.
    pub fn sync_with(&self, options: SyncOptions) -> Result<SyncReport, NodeError> {
        self.node.syncer.sync_with(options)
    }

    /// As [`Node::follow`], for a command that has just synced and must not wait for a hung host twice.
    pub fn follow_after_sync(node: &Arc<Node>) -> Result<Follower, NodeError> {
        node.start_following(|_| {})
    }

    /// Makes one exchange with every peer, and with former hosts too if `asks_everyone`.
    pub fn gossip(&self, asks_everyone: bool) {
        self.node.peers.gossip(asks_everyone);
    }

    /// Accepts entries that this host signed and then lost. Returns how many entries it has now.
    pub fn restore(&self, offered: &RestoredEntries) -> Result<u64, NodeError> {
        self.node.writer.restore(offered)
    }

    /// Notes that a replica has synced, with its version if it reports one. `entries` is the size of its ledger, if
    /// known.
    pub fn note_replica(&self, replica: &ReplicaId, version: Option<&str>, entries: Option<u64>) {
        self.node.writer.note_replica(replica, version, entries);
    }
}

/// A member's part in a failover.
#[derive(Debug, Clone, Copy)]
pub struct Elections<'a> {
    pub(super) node: &'a Node,
}

impl<'a> Elections<'a> {
    /// Wraps `node` to take part in a failover.
    #[must_use]
    pub const fn of(node: &'a Node) -> Self {
        Self { node }
    }
}

/// What a cluster node's process and its server need.
#[derive(Debug, Clone, Copy)]
pub struct ClusterRole<'a> {
    pub(super) node: &'a Node,
}

impl<'a> ClusterRole<'a> {
    /// Wraps `node` to work with its cluster.
    #[must_use]
    pub const fn of(node: &'a Node) -> Self {
        Self { node }
    }
}

impl ClusterRole<'_> {
    /// Returns whether a cluster has attested the stored checkpoint in the current term.
    #[must_use]
    pub fn follows_cluster(&self, state: &State) -> bool {
        self.node.directory.follows_cluster(state)
    }
}

/// The leases of enforcement points, and the members' confirmations of stops.
#[derive(Debug, Clone, Copy)]
pub struct EnforcementPoints<'a> {
    pub(super) node: &'a Node,
}

impl<'a> EnforcementPoints<'a> {
    /// Wraps `node` to manage its leases and confirmations.
    #[must_use]
    pub const fn of(node: &'a Node) -> Self {
        Self { node }
    }
}

impl EnforcementPoints<'_> {
    /// Makes this installation confirm the stops that are decided from now on.
    pub fn begin_confirming(&self) {
        self.node.confirmations.begin_confirming();
    }
}
