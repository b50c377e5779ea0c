//! How current a cache of a database is, as far as this process knows.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a hung read shows only in the time that passes"
)]

use std::time::{Duration, Instant};

use crate::authorization::DatabaseProblem;
use crate::values::time::Timestamp;

/// A database client may retry for a minute before it reports a failure, so a read this slow counts as one.
const TIMEOUT: Duration = Duration::from_secs(5);

/// How long after the last read a handle that requires its database goes on answering.
const MAX_CACHE_AGE: Duration = Duration::from_secs(2);

/// The default is for a ledger that is not a cache.
#[derive(Debug, Default)]
pub(super) struct CacheFreshness {
    /// When the cache was last known to be complete. Freshness limits run from here.
    pub(super) complete_at: Option<Timestamp>,
    /// When this process last reached the database, and had all of its entries.
    read_at: Option<Instant>,
    failure: Option<DatabaseProblem>,
    /// Since when the background thread has been trying without an outcome.
    waiting_since: Option<Instant>,
}

impl CacheFreshness {
    pub(super) fn begin_waiting(&mut self) {
        self.waiting_since.get_or_insert_with(Instant::now);
    }

    /// Records the outcome of a read that began at `begun`.
    pub(super) fn record(&mut self, begun: Timestamp, outcome: Result<(), DatabaseProblem>) {
        self.waiting_since = None;
        let Err(problem) = outcome else {
            self.complete_at = Some(begun);
            self.read_at = Some(Instant::now());
            self.failure = None;
            return;
        };

        // Only a success ends a refusal. Otherwise grants would return as soon as the database went down too.
        let is_unavailable = self.failure.as_ref().is_some_and(|it| it.makes_unavailable);
        if problem.makes_unavailable || !is_unavailable {
            self.failure = Some(problem);
        }
    }

    /// The time since the last successful read.
    pub(super) fn age(&self) -> Option<Duration> {
        Some(self.read_at?.elapsed())
    }

    pub(super) fn is_recent(&self) -> bool {
        self.age().is_some_and(|age| age < MAX_CACHE_AGE)
    }

    pub(super) fn problem(&self) -> Option<DatabaseProblem> {
        if self.failure.is_some() {
            return self.failure.clone();
        }
        if self.waiting_since?.elapsed() <= TIMEOUT {
            return None;
        }
        let reason = format!("no answer within {} s", TIMEOUT.as_secs());
        Some(DatabaseProblem::outage(&reason))
    }
}
