//! Aggregates denied starts across processes, because service managers restart a stopped command in a loop.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use althing::storage::files;
use althing::{Subject, Timestamp};

const INTERVAL_MICROS: u64 = 60_000_000;
const MAX_SUBJECTS: usize = 1_000;

#[derive(Default, Serialize, Deserialize)]
struct Tally {
    recorded_at: u64,
    unrecorded: u64,
}

/// Counts one denied start. At most once a minute for each subject, returns the number to record.
pub fn count(ledger: &Path, subject: &Subject, now: Timestamp) -> io::Result<Option<u64>> {
    let path = althing::side_files::DENIED_STARTS.path(ledger);
    let lock = files::open_lock(&path.with_extension("lock"), 0o600)?;
    lock.lock()?;
    let stored = files::read_if_there(&path, 1 << 20)?.unwrap_or_default();
    let mut tallies: BTreeMap<Subject, Tally> = serde_json::from_str(&stored).unwrap_or_default();
    if tallies.len() >= MAX_SUBJECTS && !tallies.contains_key(subject) {
        tallies.pop_first();
    }
    let tally = tallies.entry(subject.clone()).or_default();
    tally.unrecorded = tally.unrecorded.saturating_add(1);
    let due = (now.as_micros().abs_diff(tally.recorded_at) >= INTERVAL_MICROS).then(|| {
        tally.recorded_at = now.as_micros();
        std::mem::take(&mut tally.unrecorded)
    });
    files::replace(&path, 0o600, &serde_json::to_vec(&tallies)?)?;
    Ok(due)
}
