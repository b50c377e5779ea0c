//! What the server keeps from one check of the present to the next, for the clients that record their calls.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::http::HeaderMap;
use parking_lot::Mutex;

use crate::blocking::blocking;
use crate::service::Asker;
use althing::Timestamp;
use althing::authorization::Unavailable;
use althing_hosting::internal::EnforcementPoints;

/// The least time between two notes of a yes to the Python package.
const NOTE_INTERVAL: Duration = Duration::from_secs(5);

/// How far an answer's time may run ahead. If the clock is set back further, the times follow it, to stay true.
const MAX_LEAD_MICROS: u64 = 1_000_000;

#[derive(Default)]
pub(crate) struct Checks {
    last_at: Mutex<Option<Timestamp>>,
    python_noted_at: Mutex<Option<Instant>>,
}

impl Checks {
    /// Dates an answer after the previous one. Clients date their records by it, and equal calls at one time would
    /// count as duplicates. Times repeat above all while the clock is behind the last entry.
    pub(crate) fn distinct_time(&self, at: Timestamp) -> Timestamp {
        let mut last_at = self.last_at.lock();
        let distinct = after(*last_at, at);
        *last_at = Some(distinct);
        distinct
    }

    fn is_note_due(&self) -> bool {
        let noted_at = self.python_noted_at.lock();
        let mut noted_at = noted_at;
        if noted_at.is_some_and(|at| at.elapsed() < NOTE_INTERVAL) {
            return false;
        }
        *noted_at = Some(Instant::now());
        true
    }
}

fn after(last: Option<Timestamp>, at: Timestamp) -> Timestamp {
    let Some(last) = last else {
        return at;
    };
    match last.as_micros().checked_sub(at.as_micros()) {
        Some(lead) if lead < MAX_LEAD_MICROS => last.next(),
        _ => at,
    }
}

/// Tells whichever process confirms stops if a yes went to the Python package, whose lease may follow a moment later.
pub(crate) fn note_yes(asker: &Asker, headers: &HeaderMap) {
    let point = headers.get("x-althing-point");
    // Only the member's own clients can hold leases.
    if !asker.client.is_own || point.is_none_or(|point| point != "python") {
        return;
    }
    // On a stalled disk, each note would use up another thread.
    if !asker.service.checks.is_note_due() || Unavailable::of_stalled_disk().is_some() {
        return;
    }

    let node = Arc::clone(&asker.service.node);
    // The answer does not wait for the disk. Without the note, a late lease still corrects the confirmation.
    drop(blocking(move || {
        if let Err(error) = EnforcementPoints::of(&node).note_python_yes() {
            tracing::debug!(%error, "a yes to the Python package was not noted");
        }
    }));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_get_later_times_unless_the_clock_was_set_far_back() {
        let checks = Checks::default();
        let time = |micros: u64| Timestamp::from_micros(1_800_000_000_000_000 + micros).unwrap();
        for (clock, expected) in [
            (5_000_000, 5_000_000),
            (5_000_000, 5_000_001),
            (5_000_000, 5_000_002),
            (4_500_000, 5_000_003),
            (6_000_000, 6_000_000),
            (1_000_000, 1_000_000),
            (1_000_000, 1_000_001),
        ] {
            assert_eq!(checks.distinct_time(time(clock)), time(expected));
        }
    }
}
