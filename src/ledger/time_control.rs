//! Lets a ledger's owner tell the writer thread to trust its clock, or to stop recording deadlines.

#![allow(clippy::disallowed_types, reason = "the writer's thread reads this")]

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use parking_lot::Mutex;

use super::Ledger;
use crate::storage::backend::Storage;
use crate::values::time::Timestamp;
use crate::view::dating::ClockBaseline;

#[derive(Debug, Default)]
pub(super) struct TimeControl {
    is_trusted: AtomicBool,
    confirmed: Mutex<ClockBaseline>,
    is_paused: AtomicBool,
}

impl TimeControl {
    /// Returns the reading that the writer should trust from now on: `now` if the clock is always trusted, or else the
    /// time by a confirmation since the last call. A confirmation does not cover a jump that came after it.
    pub(super) fn take_confirmation(&self, now: Timestamp) -> Option<Timestamp> {
        let confirmed = std::mem::take(&mut *self.confirmed.lock()).expected();
        self.is_trusted.load(SeqCst).then_some(now).or(confirmed)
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

    /// Returns whether [`trust_clock`](Self::trust_clock) has been called.
    #[doc(hidden)]
    #[must_use]
    pub fn trusts_clock(&self) -> bool {
        self.live().time.is_trusted.load(SeqCst)
    }

    /// Confirms that the clock is right, after a jump or a long silence. Later jumps are detected again.
    pub fn confirm_time(&self) {
        let confirmed = ClockBaseline::default();
        confirmed.note(self.now());
        *self.live().time.confirmed.lock() = confirmed;
    }

    /// Stops or resumes recording deadlines in the background. A submission still records what is due before it.
    pub fn pause_deadlines(&self, is_paused: bool) {
        self.live().time.is_paused.store(is_paused, SeqCst);
    }
}
