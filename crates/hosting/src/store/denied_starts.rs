//! The starts that were denied here, and the wrappers that wait to try again.
//!
//! Denied starts are aggregated across processes, because service managers restart a stopped command in a loop.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::protocol::leases::WaitingWrapper;
use althing::internal::files;
use althing::internal::side_files::DENIED_STARTS;
use althing::{Subject, Timestamp};

const INTERVAL_MICROS: u64 = 60_000_000;
const MAX_SUBJECTS: usize = 1_000;

/// With [`WaitingWrapper::is_valid`], this keeps the file within the size that every release reads.
const MAX_WAITING: usize = 500;

#[derive(Default, Serialize, Deserialize)]
struct Tally {
    recorded_at: u64,
    unrecorded: u64,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    waiting: BTreeMap<Uuid, WaitingWrapper>,
}

type Tallies = BTreeMap<Subject, Tally>;

fn load(dir: &Path) -> io::Result<Tallies> {
    let stored = DENIED_STARTS.read(dir)?.unwrap_or_default();
    Ok(serde_json::from_str(&stored).unwrap_or_default())
}

/// Changes one subject's tally. `change` also gets the number of wrappers that wait for any subject.
fn update<T>(
    dir: &Path,
    subject: &Subject,
    now: Timestamp,
    change: impl FnOnce(&mut Tally, usize) -> T,
) -> io::Result<T> {
    let path = DENIED_STARTS.path(dir);
    let lock = files::open_lock(&path.with_extension("lock"), 0o600)?;
    lock.lock()?;

    let mut tallies = load(dir)?;
    if tallies.len() >= MAX_SUBJECTS && !tallies.contains_key(subject) {
        tallies.pop_first();
    }
    for tally in tallies.values_mut() {
        tally.waiting.retain(|_, wrapper| wrapper.is_current(now));
    }
    let waiting = tallies.values().map(|tally| tally.waiting.len()).sum();

    let result = change(tallies.entry(subject.clone()).or_default(), waiting);
    DENIED_STARTS.store(dir, &tallies)?;
    Ok(result)
}

/// Counts one denied start. At most once a minute for each subject, returns the number to record.
pub(crate) fn count(dir: &Path, subject: &Subject, now: Timestamp) -> io::Result<Option<u64>> {
    update(dir, subject, now, |tally, _| {
        tally.unrecorded = tally.unrecorded.saturating_add(1);
        (now.as_micros().abs_diff(tally.recorded_at) >= INTERVAL_MICROS).then(|| {
            tally.recorded_at = now.as_micros();
            std::mem::take(&mut tally.unrecorded)
        })
    })
}

/// Stores the start, a renewal or the end of a wait. Its times are replaced with this installation's.
pub(crate) fn note(
    dir: &Path,
    id: Uuid,
    mut wrapper: WaitingWrapper,
    now: Timestamp,
) -> io::Result<()> {
    update(dir, &wrapper.subject.clone(), now, |tally, waiting| {
        let known = tally.waiting.remove(&id);
        if wrapper.has_ended || known.is_none() && waiting >= MAX_WAITING {
            return;
        }
        wrapper.since = known.map_or(now, |known| known.since);
        wrapper.renewed_at = now;
        tally.waiting.insert(id, wrapper);
    })
}

pub(crate) fn waiting(dir: &Path, now: Timestamp) -> io::Result<Vec<WaitingWrapper>> {
    let all = load(dir)?.into_values();
    let all = all.flat_map(|tally| tally.waiting.into_values());
    Ok(all.filter(|wrapper| wrapper.is_current(now)).collect())
}
