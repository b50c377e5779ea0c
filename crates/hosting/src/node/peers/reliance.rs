//! Whether this process, or another one of its directory, has recently reached the group.
//!
//! A process may skip its own requests only because another has recently succeeded with them. That the other is alive,
//! or holds a lock, is never enough.

use std::time::{Duration, Instant};

use super::Node;
use crate::protocol::reliance::{Fitness, RECENT};
use crate::store::place::{Lock, is_node_running};
use crate::time::age;
use althing::authorization::Role;
use althing::internal::side_files::{CHECKPOINT, PEERS_LOCK};

/// The age at which the poller's lock counts as abandoned. A process that polls the peers touches it every second.
const POLLER_SILENCE: Duration = Duration::from_secs(3);

/// The age at which a cluster's checkpoint shows that the node hangs or is cut off. A node that hears from a quorum
/// stores a new one every two seconds.
const NODE_SILENCE: Duration = Duration::from_secs(4);

impl Node {
    /// Notes that the host or a peer has just answered this process.
    pub(crate) fn note_success(&self) {
        *self.peers.succeeded_at.lock() = Some(Instant::now());
    }

    /// How well this process can do the directory's background work.
    pub(crate) fn fitness(&self) -> Fitness {
        Fitness {
            has_succeeded: self.has_recent_success(),
            has_key: self.has_member_key(),
        }
    }

    fn has_recent_success(&self) -> bool {
        let succeeded_at = *self.peers.succeeded_at.lock();
        if succeeded_at.is_some_and(|at| at.elapsed() < RECENT) {
            return true;
        }
        if self.ledger.database_age().is_some_and(|age| age < RECENT) {
            return true;
        }
        match self.role() {
            Role::Replica => false,
            Role::ClusterNode => self.has_attesting_node(),
            _ => !self.is_cache && self.peer_list(false).is_empty(),
        }
    }

    fn has_member_key(&self) -> bool {
        let view = self.ledger.last_view();
        view.is_some_and(|view| self.own_member(&view.state).is_some())
    }

    /// Returns whether a background process keeps this directory in touch with the servers that this process would ask.
    pub(crate) fn is_polled(&self) -> bool {
        if !Lock::is_active(self.dir(), PEERS_LOCK, POLLER_SILENCE) {
            return false;
        }
        // The poller marks the lock if it has a member's key. Without one, it hears only from the followed server.
        Lock::is_marked(self.dir(), PEERS_LOCK) || !self.has_member_key()
    }

    /// Returns whether this directory's cluster node is running, and has just heard from a quorum.
    pub(super) fn has_attesting_node(&self) -> bool {
        let attested = age(&CHECKPOINT.path(self.dir()));
        attested.is_some_and(|age| age < NODE_SILENCE) && is_node_running(self.dir())
    }
}
