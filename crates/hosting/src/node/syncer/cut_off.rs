//! Stores when this installation was last in touch with the group, and tries to get in touch before that makes an
//! answer unavailable. The `Authorizer` decides from those times.

use std::time::Duration;

use parking_lot::Mutex;

use super::parts::Replication;
use super::{Node, SyncOptions};
use crate::store::contacts;
use crate::time::difference;
use althing::Timestamp;
use althing::authorization::{Authorizer, Role, Unavailable};
use althing::internal::authorization::Contacts;

/// The time between two attempts. Each makes its caller wait for a few seconds if the host hangs.
const PAUSE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Attempts {
    /// Held during an attempt, so that concurrent checks wait for its result.
    running: Mutex<()>,
    /// When this process last asked the host and the peers. It is by the wall clock, which goes on during a suspend.
    ended_at: Mutex<Option<Timestamp>>,
}

impl Replication<'_> {
    /// As [`Node::authorizer`], but an installation that is cut off first tries to get in touch, so that a laptop or a
    /// monthly job is not refused. Call it without holding any of the node's locks.
    pub fn authorizer_in_touch(&self) -> Result<Authorizer, Unavailable> {
        self.node.authorizer_in_touch()
    }

    /// For how long this server has been out of touch. Its replicas are told, because they are no better informed.
    #[must_use]
    pub fn time_out_of_touch(&self) -> Option<Duration> {
        let authorizer = self.node.ledger.authorizer_or_last().ok()?;
        let now = authorizer.now();
        let since = authorizer.in_touch_at().unwrap_or(now);
        Some(Duration::from_micros(difference(now, since).unsigned_abs()))
    }
}

impl Node {
    pub(crate) fn authorizer_in_touch(&self) -> Result<Authorizer, Unavailable> {
        let authorizer = self.authorizer()?;
        if !authorizer.is_cut_off() {
            return Ok(authorizer);
        }

        let _running = self.attempts.running.lock();
        if !self.has_just_attempted() {
            // The health reports a failure of either.
            let _ = self.read_database();
            let _ = self.sync_with(SyncOptions {
                asks_everyone: true,
                ..SyncOptions::CHECK
            });
        }
        self.authorizer()
    }

    /// Notes that this process has just asked the host and the peers, whether or not they answered.
    pub(super) fn note_attempt(&self) {
        *self.attempts.ended_at.lock() = Some(self.now());
    }

    fn has_just_attempted(&self) -> bool {
        let Some(ended_at) = *self.attempts.ended_at.lock() else {
            return false;
        };
        Duration::from_micros(difference(self.now(), ended_at).unsigned_abs()) < PAUSE
    }

    /// Notes that this installation had every entry of its cluster or database at `at`.
    pub(super) fn note_sync(&self, at: Timestamp) {
        self.update_contacts(|contacts| contacts.exchanges.note_sync(at.min(self.now())));
    }

    /// Stores the time of the last read of the database, if there is one, so that it survives a restart. On any
    /// installation, this also begins the count if that is due.
    pub(super) fn review_contacts(&self) {
        match self.ledger.cache_complete_at() {
            Some(at) if self.is_host() => self.note_sync(at),
            _ => self.update_contacts(|_| {}),
        }
    }

    /// Changes the stored contacts. The count of the days out of touch begins now if no time is stored yet, or if the
    /// clock has been set back.
    pub(super) fn update_contacts(&self, change: impl FnOnce(&mut Contacts)) {
        if self.options.is_offline {
            return;
        }
        let has_source = self.is_cache || matches!(self.role(), Role::Replica | Role::ClusterNode);
        // If the write fails, the earlier times stay, so the installation only looks more isolated than it is.
        let _ = contacts::update(self.dir(), |contacts| {
            contacts.drop_future_times(self.now());
            let exchanges = &mut contacts.exchanges;
            if has_source {
                exchanges.synced_at.get_or_insert(self.now());
            } else {
                // A host that becomes a replica again must not count from the time before it hosted.
                exchanges.synced_at = None;
                exchanges.peers.clear();
            }
            change(contacts);
        });
    }
}
