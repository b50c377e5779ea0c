//! The input that all of the protocol's decisions share: the ledger's state and the current time.

use althing::{MlDsaVerifier, SignatureVerifier, State, Timestamp};

/// How far a stop may advance a ledger whose last entry is in the future, in microseconds. Each statement needs one.
const MAX_ADVANCE: i64 = 100;

/// An installation's ledger and clock at one instant.
#[derive(Clone, Copy)]
pub(crate) struct Facts<'a> {
    /// The ledger as it is recorded here.
    pub(crate) state: &'a State,
    pub(crate) now: Timestamp,
    pub(crate) verifier: &'a dyn SignatureVerifier,
}

impl<'a> Facts<'a> {
    pub(crate) fn new(state: &'a State, now: Timestamp) -> Self {
        Self {
            state,
            now,
            verifier: &MlDsaVerifier,
        }
    }

    /// The same ledger at another time.
    pub(crate) const fn at(self, now: Timestamp) -> Self {
        Self { now, ..self }
    }

    /// The latest date of a stop that can be recorded now.
    pub(crate) fn latest_stop_date(self) -> Timestamp {
        if self.state.now > self.now {
            return self.state.now.shifted(MAX_ADVANCE);
        }
        self.now
    }

    /// The earlier of the clock's time and the ledger's. Old data expires by this time, so that a clock that jumps
    /// ahead deletes nothing.
    pub(crate) fn certain_time(self) -> Timestamp {
        self.now.min(self.state.now)
    }
}
