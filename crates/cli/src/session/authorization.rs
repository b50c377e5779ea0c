//! Tells the host's ledger from a replica, and reports checks that can't be answered.

use std::io;
use std::path::Path;

use super::CliSession;
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::State;
use althing::authorization::{Installation, Unavailable};
use althing::values::time::Seconds;

impl CliSession {
    /// The operator's freshness limit.
    pub const fn max_staleness(&self) -> Option<Seconds> {
        self.global.max_staleness
    }

    /// Returns whether this user has the host's key. If so, the ledger in `dir` stops counting as a replica.
    pub fn claim_host(&self, dir: &Path, state: &State) -> Result<bool, CliError> {
        for keys in std::iter::once(self.keys.clone()).chain(super::default_keys()) {
            if Installation::at(dir).claim_host(state, &keys)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Marks the ledger in `dir` as a replica unless this user has the host's key, and returns whether it did. `state`
    /// is `None` if this version can't replay the ledger.
    pub fn mark_copy(&self, dir: &Path, state: Option<&State>) -> io::Result<bool> {
        if state.is_some_and(|state| self.claim_host(dir, state).unwrap_or(false)) {
            return Ok(false);
        }

        Installation::at(dir).mark_copy()?;
        Ok(true)
    }
}

impl From<Unavailable> for CliError {
    fn from(unavailable: Unavailable) -> Self {
        Self::new(
            ExitReason::Failure,
            unavailable.code(),
            unavailable.to_string(),
        )
        .hint(unavailable.hint())
        .detail("as_of_seq", unavailable.entry())
        .detail("host_age_seconds", unavailable.host_age().map(Seconds::get))
    }
}
