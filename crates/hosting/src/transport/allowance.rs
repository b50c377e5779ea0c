//! A limit on the total time that a series of requests waits for one server. Timeouts don't give that, because a slow
//! server meets each of them.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

use parking_lot::Mutex;

use super::connection::HostError;

/// How long requests have waited, and how long they may. Time spent verifying and storing the replies does not count.
#[derive(Debug)]
pub(crate) struct Allowance {
    pub(crate) url: String,
    spent: Mutex<Duration>,
    limit: OnceLock<Duration>,
    /// The limit applies only once this is true, because a missing entry may be the very grant that is to be stopped.
    has_all_entries: AtomicBool,
}

impl Allowance {
    pub(crate) fn unlimited(url: String) -> Self {
        Self {
            url,
            spent: Mutex::default(),
            limit: OnceLock::new(),
            has_all_entries: AtomicBool::new(false),
        }
    }

    /// Sets the limit, which also covers the requests so far.
    pub(crate) fn limit_to(&self, limit: Duration) {
        self.limit.get_or_init(|| limit);
    }

    /// Notes that the server has no entry that the replica lacks.
    pub(crate) fn note_all_entries(&self) {
        self.has_all_entries.store(true, SeqCst);
    }

    pub(super) fn spend(&self, waited: Duration) {
        *self.spent.lock() += waited;
    }

    /// Fails as a timeout does if no time is left for another request.
    pub(crate) fn check(&self) -> Result<(), HostError> {
        if !self.has_all_entries.load(SeqCst) {
            return Ok(());
        }
        match self.limit.get() {
            Some(limit) if *self.spent.lock() >= *limit => Err(HostError::Unreachable {
                url: self.url.clone(),
                problem: "it is slow, and a stop does not wait for it".to_owned(),
                cause: None,
            }),
            _ => Ok(()),
        }
    }
}
