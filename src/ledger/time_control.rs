//! Telling the writer how far to trust its clock.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use super::Ledger;
use crate::storage::backend::Storage;

#[derive(Debug, Default)]
pub(super) struct TimeControl {
    is_trusted: AtomicBool,
    is_confirmed: AtomicBool,
    is_paused: AtomicBool,
}

impl TimeControl {
    /// Returns whether the clock's next reading is right, however far it has moved.
    pub(super) fn take_confirmation(&self) -> bool {
        self.is_confirmed.swap(false, SeqCst) || self.is_trusted.load(SeqCst)
    }

    pub(super) fn is_paused(&self) -> bool {
        self.is_paused.load(SeqCst)
    }
}

impl<S: Storage + Clone + Send + Sync + 'static> Ledger<S> {
    /// Accepts every advance of [the clock](super::LedgerOptions::clock) from now on, so that a test or a simulation
    /// can move it past a deadline. Otherwise a step of more than a day counts as a clock jump and stops all writes.
    pub fn trust_clock(&self) {
        self.live().time.is_trusted.store(true, SeqCst);
    }

    /// Confirms that the clock is right, after a jump or a long silence. Later jumps are detected again.
    pub fn confirm_time(&self) {
        self.live().time.is_confirmed.store(true, SeqCst);
    }

    /// Stops or resumes recording deadlines in the background. A submission still records what is due before it.
    pub fn pause_deadlines(&self, is_paused: bool) {
        self.live().time.is_paused.store(is_paused, SeqCst);
    }
}
