//! Stores when this installation was last in touch with the group, and tries to get in touch before that makes an
//! answer unavailable. The `Authorizer` decides from those times.

use std::time::Duration;

use parking_lot::Mutex;

use crate::node::SyncOptions;
use crate::node::facades::Replication;
use crate::node::syncer::Syncer;
use crate::time::difference;
use althing::Timestamp;
use althing::authorization::{Authorizer, Unavailable};

/// The time between two attempts. Each makes its caller wait for a few seconds if the host hangs.
const PAUSE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(in crate::node) struct Attempts {
    /// Held during an attempt, so that concurrent checks wait for its result.
    running: Mutex<()>,
    /// When this process last asked the host and the peers. It is by the wall clock, which goes on during a suspend.
    ended_at: Mutex<Option<Timestamp>>,
}

impl Replication<'_> {
    /// As [`Node::authorizer`], but an installation that is cut off first tries to get in touch, so that a laptop or a
    /// monthly job is not refused. Call it without holding any of the node's locks.
    pub fn authorizer_in_touch(&self) -> Result<Authorizer, Unavailable> {
        self.node.syncer.authorizer_in_touch()
    }

    /// For how long this server has been out of touch. Its replicas are told, because they are no better informed.
    #[must_use]
    pub fn time_out_of_touch(&self) -> Option<Duration> {
        let authorizer = self.node.directory.ledger.authorizer_or_last().ok()?;
        let now = authorizer.now();
        let since = authorizer.in_touch_at().unwrap_or(now);
        Some(Duration::from_micros(difference(now, since).unsigned_abs()))
    }
}

impl Syncer {
    pub(in crate::node) fn authorizer_in_touch(&self) -> Result<Authorizer, Unavailable> {
        let authorizer = self.directory.authorizer()?;
        if !authorizer.is_cut_off() {
            return Ok(authorizer);
        }

        let _running = self.attempts.running.lock();
        if !self.has_just_attempted() {
            // The health reports a failure of either.
            let _ = self.directory.read_database();
            let _ = self.sync_with(SyncOptions {
                asks_everyone: true,
                ..SyncOptions::CHECK
            });
        }
        self.directory.authorizer()
    }

    /// Notes that this process has just asked the host and the peers, whether or not they answered.
    pub(super) fn note_attempt(&self) {
        *self.attempts.ended_at.lock() = Some(self.directory.now());
    }

    fn has_just_attempted(&self) -> bool {
        let Some(ended_at) = *self.attempts.ended_at.lock() else {
            return false;
        };
        Duration::from_micros(difference(self.directory.now(), ended_at).unsigned_abs()) < PAUSE
    }

    /// Notes that this installation had every entry of its cluster or database at `at`.
    pub(in crate::node) fn note_sync(&self, at: Timestamp) {
        let now = self.directory.now();
        self.writer
            .update_contacts(|contacts| contacts.exchanges.note_sync(at.min(now), now));
    }

    /// Stores the time of the last read of the database, if there is one, so that it survives a restart. On any
    /// installation, this also begins the count if that is due.
    pub(in crate::node) fn review_contacts(&self) {
        match self.directory.ledger.cache_complete_at() {
            Some(at) if self.directory.is_host() => self.note_sync(at),
            _ => self.writer.update_contacts(|_| {}),
        }
    }
}
