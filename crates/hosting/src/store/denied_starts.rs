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
use althing::records::{EventKind, RecordEvent};
use althing::{Subject, Timestamp};

const INTERVAL_MICROS: u64 = 60_000_000;
const MAX_SUBJECTS: usize = 1_000;

/// This many denied starts in a row are each recorded at once. More are taken for a loop.
const BEFORE_LOOP: u32 = 20;

/// With [`WaitingWrapper::is_valid`], this keeps the file within the size that every release reads.
const MAX_WAITING: usize = 500;

#[derive(Default, Serialize, Deserialize)]
struct Tally {
    recorded_at: u64,
    unrecorded: u64,
    /// The time and cause of the last unrecorded start. Its context may name a person, so that is not kept here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last: Option<(Timestamp, String)>,
    /// The denied starts since the last quiet minute.
    #[serde(default)]
    in_a_row: u32,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    waiting: BTreeMap<Uuid, WaitingWrapper>,
}

impl Tally {
    /// Without a last start, the last record is the best date: it is at most a minute earlier.
    fn last_at(&self) -> Option<Timestamp> {
        let last = self.last.as_ref().map(|(at, _)| *at);
        last.or_else(|| Timestamp::from_micros(self.recorded_at))
    }

    fn is_quiet(&self, now: Timestamp) -> bool {
        let since = |at: Timestamp| now.as_micros().abs_diff(at.as_micros());
        self.last_at().is_none_or(|at| since(at) >= INTERVAL_MICROS)
    }

    /// Once a loop has ended, takes the starts that it has left unrecorded.
    fn take_rest(&mut self, subject: &Subject, now: Timestamp) -> Option<RecordEvent> {
        if self.unrecorded == 0 || !self.is_quiet(now) {
            return None;
        }
        let rest = RecordEvent::new(EventKind::Denied, self.last_at()?)
            .with_subject(subject.clone())
            .with_count(std::mem::take(&mut self.unrecorded));
        Some(match self.last.take() {
            Some((_, cause)) => rest.with_detail(cause),
            None => rest,
        })
    }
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

/// Counts one denied start, and returns the events to record. A loop gets one a minute.
pub(crate) fn count(
    dir: &Path,
    subject: &Subject,
    refusal: RecordEvent,
) -> io::Result<Vec<RecordEvent>> {
    let now = refusal.at();
    update(dir, subject, now, |tally, _| {
        let earlier = if tally.is_quiet(now) {
            0
        } else {
            tally.in_a_row
        };
        tally.in_a_row = earlier.saturating_add(1);
        let mut due = Vec::from_iter(tally.take_rest(subject, now));

        tally.unrecorded = tally.unrecorded.saturating_add(1);
        let has_waited = now.as_micros().abs_diff(tally.recorded_at) >= INTERVAL_MICROS;
        if tally.in_a_row <= BEFORE_LOOP || has_waited {
            (tally.recorded_at, tally.last) = (now.as_micros(), None);
            due.push(refusal.with_count(std::mem::take(&mut tally.unrecorded)));
        } else {
            tally.last = Some((now, refusal.detail().unwrap_or_default().to_owned()));
        }
        due
    })
}

/// Takes the starts that loops which have ended have left unrecorded.
pub(crate) fn take_rests(dir: &Path, now: Timestamp) -> io::Result<Vec<RecordEvent>> {
    let mut rests = Vec::new();
    for (subject, mut tally) in load(dir)? {
        // Usually there is none, so look before taking the lock.
        if tally.take_rest(&subject, now).is_some() {
            rests.extend(update(dir, &subject, now, |tally, _| {
                tally.take_rest(&subject, now)
            })?);
        }
    }
    Ok(rests)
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
