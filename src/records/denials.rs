//! Denied attempts, aggregated so that a retry loop cannot fill the disk.

#![allow(
    clippy::disallowed_methods,
    reason = "counts are written in the background"
)]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::Mutex;

use crate::records::{DeniedRequest, EventKind, RecordEvent, Records, RecordsError};
use crate::rules::grants::CheckReason;
use crate::values::id::{GrantId, Subject};
use crate::values::time::Timestamp;

const MAX_INTERVAL_SECONDS: u32 = 60;

/// Callers can invent any number of names. Once there are this many counters, further names without a grant share one.
const MAX_UNKNOWN: usize = 16;

/// Callers choose the contexts too. Once there are this many counters, further contexts are left out.
const MAX_REQUESTS: usize = 48;

/// Counts denied attempts and records the totals: within a second at first, and once a minute while denials continue.
///
/// Dropping it records the rest. A crash loses the counts of the current interval.
#[derive(Debug)]
pub struct DenialLog {
    shared: Arc<Shared>,
    timer: Option<(Sender<()>, JoinHandle<()>)>,
}

/// By subject and reason.
type Tallies = BTreeMap<(Option<Subject>, String), Vec<Tally>>;

#[derive(Debug)]
struct Tally {
    ended_grant: Option<GrantId>,
    request: Option<DeniedRequest>,
    count: u64,
    last_at: Timestamp,
}

#[derive(Debug)]
struct Shared {
    records: Mutex<Records>,
    tallies: Mutex<Tallies>,
}

impl DenialLog {
    /// Starts the thread that records the totals.
    ///
    /// # Errors
    /// [`RecordsError::Closed`] if it cannot be started.
    pub fn start(records: Records) -> Result<Self, RecordsError> {
        let shared = Arc::new(Shared {
            records: Mutex::new(records),
            tallies: Mutex::default(),
        });

        let ((stop, stopped), log) = (channel(), Arc::clone(&shared));
        let timer = thread::Builder::new()
            .name("denials".into())
            .spawn(move || {
                let mut backoff = Backoff::default();
                while stopped.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout)
                {
                    let has_denials = !log.tallies.lock().is_empty();
                    if backoff.tick(has_denials) {
                        log.flush();
                    }
                }
                log.flush();
            });

        let timer = Some((stop, timer.map_err(|_| RecordsError::Closed)?));
        Ok(Self { shared, timer })
    }

    /// Counts one attempt, without waiting for the disk. `reason` is that of the answer, such as `revoked`.
    pub fn count(&self, subject: &Subject, reason: &str, at: Timestamp) {
        self.count_request(subject, None, None, reason, at);
    }

    /// As [`count`](Self::count), and also records what was asked for, and the grant that would have allowed it.
    #[doc(hidden)]
    pub fn count_request(
        &self,
        subject: &Subject,
        request: Option<DeniedRequest>,
        ended_grant: Option<GrantId>,
        reason: &str,
        at: Timestamp,
    ) {
        let tally = Tally {
            request,
            ended_grant,
            count: 1,
            last_at: at,
        };
        self.shared
            .add((Some(subject.clone()), reason.to_owned()), tally);
    }

    /// Records the counts now. If the write fails, they are kept for the next write.
    pub fn flush(&self) {
        self.shared.flush();
    }
}

impl Drop for DenialLog {
    fn drop(&mut self) {
        if let Some((stop, timer)) = self.timer.take() {
            drop(stop);
            let _ = timer.join();
        }
    }
}

impl Shared {
    fn add(&self, mut key: (Option<Subject>, String), mut new: Tally) {
        let mut tallies = self.tallies.lock();
        if key.1 == CheckReason::NoGrant.name()
            && tallies.len() >= MAX_UNKNOWN
            && !tallies.contains_key(&key)
        {
            key.0 = None;
            new.request = None;
        }

        let is_full = tallies.values().flatten().nth(MAX_REQUESTS - 1).is_some();
        let same_key = tallies.entry(key).or_default();
        if is_full && !same_key.iter().any(|it| it.request == new.request) {
            new.request = None;
        }
        match same_key
            .iter_mut()
            .find(|it| it.request == new.request && it.ended_grant == new.ended_grant)
        {
            Some(tally) => {
                tally.count = tally.count.saturating_add(new.count);
                tally.last_at = tally.last_at.max(new.last_at);
            }
            None => same_key.push(new),
        }
    }

    fn flush(&self) {
        // Hold this lock throughout, so that the flush before exit waits for a flush that is already under way.
        let records = self.records.lock();
        let tallies = std::mem::take(&mut *self.tallies.lock());

        let mut events = Vec::new();
        for ((subject, reason), same_key) in &tallies {
            for tally in same_key {
                let event = RecordEvent::new(EventKind::Denied, tally.last_at)
                    .with_count(tally.count)
                    .with_detail(reason)
                    .with_request(tally.request.clone())
                    .with_ended_grant(tally.ended_grant);
                events.push(match subject {
                    Some(subject) => event.with_subject(subject.clone()),
                    None => event,
                });
            }
        }

        if !events.is_empty() && records.append_events(events).is_err() {
            for (key, same_key) in tallies {
                for tally in same_key {
                    self.add(key.clone(), tally);
                }
            }
        }
    }
}

/// Doubles the time between writes, and starts over after a quiet period.
#[derive(Default)]
struct Backoff {
    interval: u32,
    elapsed: u32,
}

impl Backoff {
    /// Advances by a second, and returns whether to write.
    fn tick(&mut self, has_denials: bool) -> bool {
        self.elapsed += 1;
        if self.elapsed > 5 * MAX_INTERVAL_SECONDS {
            *self = Self::default();
        }
        let is_due = has_denials && self.elapsed >= self.interval;
        if is_due {
            self.interval = (2 * self.interval).clamp(1, MAX_INTERVAL_SECONDS);
            self.elapsed = 0;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_loop_is_written_once_a_minute() {
        let mut backoff = Backoff::default();
        let writes: Vec<u32> = (1..200).filter(|_| backoff.tick(true)).collect();
        assert_eq!(writes, [1, 2, 4, 8, 16, 32, 64, 124, 184]);
        assert!(!(0..600).any(|_| backoff.tick(false)));
        assert!(backoff.tick(true) && backoff.tick(true));
    }
}
