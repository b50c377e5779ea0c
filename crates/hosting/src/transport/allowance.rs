//! A limit on the total time that a series of requests waits for one server. Timeouts don't give that, because a slow
//! server meets each of them.

use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use super::connection::HostError;
use crate::lock;

/// How long requests have waited, and how long they may. Time spent verifying and storing the replies does not count.
#[derive(Debug)]
pub(crate) struct Allowance {
    pub(crate) url: String,
    spent: Mutex<Duration>,
    limit: OnceLock<Duration>,
}

impl Allowance {
    pub(crate) fn unlimited(url: String) -> Self {
        Self {
            url,
            spent: Mutex::default(),
            limit: OnceLock::new(),
        }
    }

    /// Sets the limit, which also covers the requests so far.
    pub(crate) fn limit_to(&self, limit: Duration) {
        self.limit.get_or_init(|| limit);
    }

    pub(super) fn spend(&self, waited: Duration) {
        *lock(&self.spent) += waited;
    }

    /// Fails as a timeout does if no time is left for another request.
    pub(super) fn check(&self) -> Result<(), HostError> {
        match self.limit.get() {
            Some(limit) if *lock(&self.spent) >= *limit => Err(HostError::Unreachable {
                url: self.url.clone(),
                problem: "it responds too slowly".to_owned(),
            }),
            _ => Ok(()),
        }
    }
}
