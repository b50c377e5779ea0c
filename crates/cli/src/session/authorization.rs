//! The ledger that answers authorization questions.

use std::path::Path;
use std::sync::Arc;

use super::CliSession;
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::authorization::{Authorizer, Installation, Unavailable};
use althing::ledger::LedgerOptions;
use althing::values::time::Seconds;
use althing::{Ledger, State, Timestamp};

impl CliSession {
    /// The ledger after one attempt to catch up, verified against its pinned head.
    pub fn ledger(&self) -> Result<Ledger, CliError> {
        self.ledger_with(self.clock())
    }

    /// As [`ledger`](Self::ledger), but after a rollback its answers are unavailable instead: uses are still recorded.
    pub fn ledger_for_records(&self) -> Result<Ledger, CliError> {
        let (mismatch, heads) = match (self.ledger(), self.memory.heads()) {
            (Err(error), Some(heads)) if is_rollback(&error) => (error, heads),
            (opened, _) => return self.follow_database(opened?),
        };
        let Ok(ledger) = Ledger::open_with(&self.ledger, self.options(self.clock())) else {
            return Err(mismatch);
        };
        ledger.set_max_staleness(self.max_staleness());
        match ledger.pin(&heads) {
            Err(error) if error.is_mismatch() => self.warn(&error.to_string()),
            pinned => pinned?,
        }
        Ok(ledger)
    }

    fn options(&self, clock: Arc<dyn Fn() -> Timestamp + Send + Sync>) -> LedgerOptions {
        LedgerOptions {
            wait: self.wait(),
            clock,
            ..LedgerOptions::default()
        }
    }

    /// An authorizer that can answer for `at`, even if that is in the future.
    pub fn authorizer_for(&self, at: Timestamp) -> Result<Authorizer, CliError> {
        let clock = self.clock();
        Ok(self
            .ledger_with(Arc::new(move || clock().max(at)))?
            .authorizer()?)
    }

    fn ledger_with(
        &self,
        clock: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    ) -> Result<Ledger, CliError> {
        let ledger = Ledger::from_view(&self.ledger, self.view()?, self.options(clock));
        ledger.set_max_staleness(self.max_staleness());
        Ok(ledger)
    }

    /// The operator's limit on the age of the host's last signature.
    pub const fn max_staleness(&self) -> Option<Seconds> {
        self.global.max_staleness
    }

    /// Returns whether this user has the host's key. If so, the ledger in `dir` stops counting as a copy.
    pub fn claim_host(&self, dir: &Path, state: &State) -> Result<bool, CliError> {
        for keys in std::iter::once(self.keys.clone()).chain(super::default_keys()) {
            if Installation::at(dir).claim_host(state, &keys)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Marks the ledger in `dir` as a copy unless this user has the host's key, and returns whether it did. `state` is
    /// `None` if this version can't replay the ledger.
    pub fn mark_copy(&self, dir: &Path, state: Option<&State>) -> Result<bool, CliError> {
        // The cache of a database is as current as the database.
        let is_cache = self.upstream.is_some() && dir == self.ledger;
        if is_cache || state.is_some_and(|state| self.claim_host(dir, state).unwrap_or(false)) {
            return Ok(false);
        }
        Installation::at(dir)
            .mark_copy()
            .map_err(|error| CliError::file(dir, &error))?;
        Ok(true)
    }
}

fn is_rollback(error: &CliError) -> bool {
    matches!(
        error.code.as_str(),
        "checkpoint.truncated" | "checkpoint.inconsistent"
    )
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
