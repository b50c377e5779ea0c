//! How current a cache of a database is, as far as this process knows.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a hung read shows only in the time that passes"
)]

use std::time::{Duration, Instant};

use crate::authorization::Unavailable;
use crate::values::time::Timestamp;

/// A database client may retry for a minute before it reports a failure, so a read this slow counts as one.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The outcome of one attempt to read the database.
#[doc(hidden)]
#[derive(Debug)]
pub enum Refresh {
    /// The cache has everything that the database had when the attempt began.
    Done,
    /// Another process holds the cache's lock, so the database was not asked.
    Busy,
    /// The attempt failed, for this reason.
    Failed(String),
}

/// The default is for a ledger that is not a cache.
#[derive(Debug, Default)]
pub(super) struct CacheFreshness {
    /// When the cache was last known to be complete. Freshness limits run from here.
    pub(super) complete_at: Option<Timestamp>,
    failure: Option<String>,
    /// Since when the background thread has been trying without an outcome.
    waiting_since: Option<Instant>,
}

impl CacheFreshness {
    pub(super) fn begin_waiting(&mut self) {
        self.waiting_since.get_or_insert_with(Instant::now);
    }

    pub(super) fn record(&mut self, begun: Timestamp, outcome: Refresh) {
        match outcome {
            Refresh::Done => {
                self.complete_at = Some(begun);
                self.failure = None;
            }
            Refresh::Failed(reason) => self.failure = Some(reason),
            Refresh::Busy => return,
        }
        self.waiting_since = None;
    }

    pub(super) fn outage(&self) -> Option<Unavailable> {
        if let Some(reason) = &self.failure {
            return Some(Unavailable::database_outage(reason));
        }
        if self.waiting_since?.elapsed() <= TIMEOUT {
            return None;
        }
        let reason = format!("no answer within {} s", TIMEOUT.as_secs());
        Some(Unavailable::database_outage(&reason))
    }
}
