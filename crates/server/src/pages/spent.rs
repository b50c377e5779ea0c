//! Signed values that have been used up before their expiry: answered challenges, and logins that were ended.

use std::collections::BTreeSet;

use althing::Timestamp;
use parking_lot::Mutex;

/// The values by their expiry and id. Memory is enough, because a restart changes the key that signed them.
#[derive(Default)]
pub(super) struct SpentValues(Mutex<BTreeSet<(Timestamp, String)>>);

impl SpentValues {
    /// Returns whether the value had not been spent before. Values that have expired by `now` are forgotten.
    pub(super) fn spend(&self, id: String, end: Timestamp, now: Timestamp) -> bool {
        let mut spent = self.0.lock();
        *spent = spent.split_off(&(now, String::new()));
        spent.insert((end, id))
    }

    pub(super) fn contains(&self, id: &str, end: Timestamp) -> bool {
        self.0.lock().contains(&(end, id.to_owned()))
    }
}
