//! Whether this process, or another one of its directory, has recently reached the group.
//!
//! A process may skip its own requests only because another has recently succeeded with them. That the other is alive,
//! or holds a lock, is never enough.

use std::time::{Duration, Instant};

use crate::node::peers::Peers;
use crate::protocol::reliance::{Fitness, RECENT};
use crate::store::place::Lock;
use althing::authorization::Role;
use althing::internal::side_files::PEERS_LOCK;

/// The age at which the poller's lock counts as abandoned. A process that polls the peers touches it every second.
const POLLER_SILENCE: Duration = Duration::from_secs(3);

impl Peers {
    /// Notes that the host or a peer has just answered this process.
    pub(crate) fn note_success(&self) {
        *self.succeeded_at.lock() = Some(Instant::now());
    }

    /// How well this process can do the directory's background work.
    pub(crate) fn fitness(&self) -> Fitness {
        Fitness {
            has_succeeded: self.has_recent_success(),
            has_key: self.directory.has_member_key(),
        }
    }

    fn has_recent_success(&self) -> bool {
        let succeeded_at = *self.succeeded_at.lock();
        if succeeded_at.is_some_and(|at| at.elapsed() < RECENT) {
            return true;
        }
        if self
            .directory
            .ledger
            .database_age()
            .is_some_and(|age| age < RECENT)
        {
            return true;
        }
        match self.directory.role() {
            Role::Replica => false,
            Role::ClusterNode => self.directory.has_attesting_node(),
            _ => !self.directory.is_cache && self.peer_list(false).is_empty(),
        }
    }

    /// Returns whether a background process keeps this directory in touch with the servers that this process would ask.
    pub(crate) fn is_polled(&self) -> bool {
        if !Lock::is_active(self.directory.dir(), PEERS_LOCK, POLLER_SILENCE) {
            return false;
        }
        // The poller marks the lock if it has a member's key. Without one, it hears only from the followed server.
        Lock::is_marked(self.directory.dir(), PEERS_LOCK) || !self.directory.has_member_key()
    }
}
