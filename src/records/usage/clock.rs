//! What the records say about their own clock (REC-20).
//!
//! A member dates its records, and the host dates the stops. When a member confirms a stop, it compares the two clocks.
//! Clocks get corrected, so each measurement is applied only around its own stop.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::event::{EventKind, RecordEvent};
use crate::records::StoredRecord;
use crate::rules::state::State;
use crate::values::id::ProposalId;
use crate::values::time::Timestamp;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Measurement {
    at: Timestamp,
    ahead_ms: i64,
}

/// The stops at which an installation found that its clock differed from the host's. See
/// [`RecordLog::clock_offsets`](crate::records::RecordLog::clock_offsets).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockOffsets(BTreeMap<ProposalId, Measurement>);

impl ClockOffsets {
    /// A stop's later confirmations only repeat the measurement, so the first one counts.
    pub(crate) fn count(&mut self, event: &RecordEvent) {
        if event.kind() == EventKind::Confirmed
            && let (Some(stop), Some(ahead_ms)) = (event.decision(), event.clock_ahead_ms())
        {
            let at = event.at();
            self.0.entry(stop).or_insert(Measurement { at, ahead_ms });
        }
    }

    /// Adds those of the records that follow.
    pub(crate) fn add(&mut self, later: Self) {
        for (stop, measurement) in later.0 {
            self.0.entry(stop).or_insert(measurement);
        }
    }

    /// Those whose stops the ledger has.
    pub(crate) fn around_stops(&self, state: &State) -> Vec<WrongClock> {
        let dated = self.0.iter().filter_map(|(stop, measurement)| {
            Some(WrongClock {
                stop_at: state.proposals.get(*stop)?.ended.as_ref()?.at,
                measured_at: measurement.at,
                ahead: measurement.ahead_ms.saturating_mul(1_000),
            })
        });
        dated.collect()
    }
}

/// A clock that was wrong from a stop until its confirmation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WrongClock {
    /// By the host's clock.
    pub(crate) stop_at: Timestamp,
    /// By the wrong clock.
    pub(crate) measured_at: Timestamp,
    /// In microseconds, and negative for a slow clock.
    ahead: i64,
}

impl WrongClock {
    /// What the host's clock showed when this one showed `local`.
    pub(crate) fn host_time(self, local: Timestamp) -> Timestamp {
        local.shifted(self.ahead.saturating_neg())
    }

    /// The earliest time on this clock that may be after the stop, by either clock.
    pub(crate) fn since(self) -> Timestamp {
        self.stop_at.min(self.stop_at.shifted(self.ahead))
    }

    /// When a record's call or start happened by the host's clock, if this measurement covers it.
    pub(crate) fn time_of(self, record: &StoredRecord<'_>) -> Option<Timestamp> {
        let covered = self.since()..=self.measured_at;
        let recorded_at = record.line.timestamp;
        if record.mapping().is_some() {
            // An imported log may have a clock of its own, but no call came after its recording.
            let latest = self.host_time(recorded_at);
            return covered
                .contains(&recorded_at)
                .then(|| record.happened_at.min(latest));
        }
        // On a slow clock, a yes is dated forward to the entry that it rests on, and must not be moved twice.
        let local = record.happened_at.min(recorded_at);
        let is_covered = covered.contains(&local);
        is_covered.then(|| self.host_time(local))
    }
}
