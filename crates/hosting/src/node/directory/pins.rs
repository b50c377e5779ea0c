//! Pins the head of the ledger, so that a rollback is noticed.

use crate::node::directory::Directory;
use crate::store::installation::restored;
use althing::authorization::{HeadError, PinnedHeads};
use althing::internal::stalls;

impl Directory {
    pub(in crate::node) fn pin(&self) -> Result<(), HeadError> {
        self.pin_unsynced()?;
        self.pinned_heads.iter().try_for_each(PinnedHeads::sync)
    }

    /// As [`pin`](Self::pin), for a caller that syncs the pins after it has answered.
    pub(in crate::node) fn pin_unsynced(&self) -> Result<(), HeadError> {
        let Some(pins) = &self.pins else {
            return Ok(());
        };
        let pinned = if self.options.is_offline {
            pins.lock().verify(&self.ledger, self.dir())
        } else {
            let advanced = pins.lock().advance(&self.ledger, self.dir());
            advanced.inspect(|()| self.update_snapshot_if_due())
        };
        match pinned {
            // A restored installation knows that it lacks entries. It allows nothing, but must be able to stop things.
            Err(error) if error.is_rollback() && restored::is_waiting(self.dir()) => Ok(()),
            pinned => pinned,
        }
    }

    /// Pins the last known head. Unlike [`pin`](Self::pin), this never waits for the snapshot to be updated.
    pub(in crate::node) fn pin_if_new(&self) {
        let (Some(pins), Some(view)) = (&self.pins, self.ledger.last_view()) else {
            return;
        };
        if self.options.is_offline || stalls::is_stalled() {
            return;
        }
        pins.lock()
            .advance_once(view.head, &self.ledger, self.dir());
    }

    pub(in crate::node) fn has_head_to_pin(&self) -> bool {
        let (Some(pins), Some(view)) = (&self.pins, self.ledger.last_view()) else {
            return false;
        };
        // A thread that has the mutex is pinning already, and may hang on the disk.
        !self.options.is_offline && pins.try_lock().is_some_and(|pins| pins.is_new(view.head))
    }
}
