//! Signed values that have been used up before their expiry: answered challenges, and logins that were ended.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use althing::Timestamp;

/// The values by their expiry and id. Memory is enough, because a restart changes the key that signed them.
#[derive(Default)]
pub(super) struct SpentValues(Mutex<BTreeSet<(Timestamp, String)>>);

impl SpentValues {
    /// Returns whether the value had not been spent before. Values that have expired by `now` are forgotten.
    pub(super) fn spend(&self, id: String, end: Timestamp, now: Timestamp) -> bool {
        let mut spent = self.lock();
        *spent = spent.split_off(&(now, String::new()));
        spent.insert((end, id))
    }

    pub(super) fn contains(&self, id: &str, end: Timestamp) -> bool {
        self.lock().contains(&(end, id.to_owned()))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<(Timestamp, String)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
