//! Adds up assessments.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::assessment::Outcome;
use super::uses::{MOST_NAMES, OTHER_NAMES, UsedName};
use crate::records::StoredRecord;
use crate::values::time::Timestamp;

/// How many calls have each [assessment](crate::records::Assessment).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CallCounts {
    /// The group allowed these.
    pub allowed: u64,
    /// The allowed calls that were recorded as denied, because the member had not heard of the approval.
    pub cleared: u64,
    /// The allowed calls that are dated before a stop, but were recorded more than five minutes after it.
    pub recorded_after_stop: u64,
    /// These came after a stop that had not arrived.
    pub after_stop: u64,
    /// The group or the installation had not allowed these.
    pub not_allowed: u64,
    /// These can't be judged.
    pub unjudged: u64,
    /// These belong to imports that were marked as mistaken.
    pub retracted: u64,
}

impl CallCounts {
    pub(super) const fn add(&mut self, outcome: Outcome, count: u64) {
        match outcome {
            Outcome::NotAllowed => self.not_allowed += count,
            Outcome::AfterStop | Outcome::JustAfterStop => self.after_stop += count,
            Outcome::Unjudged => self.unjudged += count,
            Outcome::Retracted => self.retracted += count,
            Outcome::Allowed => self.allowed += count,
            Outcome::Cleared => {
                self.allowed += count;
                self.cleared += count;
            }
            Outcome::RecordedAfterStop => {
                self.allowed += count;
                self.recorded_after_stop += count;
            }
        }
    }
}

/// A number of calls, with their times.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Series {
    pub(crate) count: u64,
    pub(crate) first_at: Timestamp,
    pub(crate) last_at: Timestamp,
    pub(crate) last_recorded: Timestamp,
}

impl Series {
    pub(crate) const fn of(record: &StoredRecord<'_>) -> Self {
        Self {
            count: 1,
            first_at: record.happened_at,
            last_at: record.happened_at,
            last_recorded: record.line.timestamp,
        }
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.count = self.count.saturating_add(other.count);
        self.first_at = self.first_at.min(other.first_at);
        self.last_at = self.last_at.max(other.last_at);
        self.last_recorded = self.last_recorded.max(other.last_recorded);
    }

    pub(crate) fn add_to<K: Ord>(self, all: &mut BTreeMap<K, Self>, key: K) {
        all.entry(key)
            .and_modify(|known| known.add(self))
            .or_insert(self);
    }
}

/// The calls, or the starts, of one model or agent that have the same outcome.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Group {
    pub(crate) outcome: Outcome,
    pub(crate) is_start: bool,
    #[serde(with = "super::uses::StoredName")]
    pub(crate) name: UsedName,
}

impl Group {
    pub(crate) fn of(record: &StoredRecord<'_>, outcome: Outcome) -> Self {
        Self {
            outcome,
            is_start: !record.kind.is_judged(),
            name: UsedName::of(record),
        }
    }
}

/// The assessments of some records. Those that are plainly allowed are only counted.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tally {
    allowed_calls: u64,
    allowed_starts: u64,
    pub(crate) groups: BTreeMap<Group, Series>,
}

impl Tally {
    pub(crate) fn count(&mut self, record: &StoredRecord<'_>, outcome: Outcome) {
        match outcome {
            Outcome::Allowed if record.kind.is_judged() => self.allowed_calls += 1,
            Outcome::Allowed => self.allowed_starts += 1,
            _ => self.add_series(Group::of(record, outcome), Series::of(record)),
        }
    }

    pub(crate) fn add_series(&mut self, mut group: Group, series: Series) {
        // Callers choose the names of denied calls.
        if self.groups.len() >= MOST_NAMES && !self.groups.contains_key(&group) {
            group.name.name = OTHER_NAMES.to_owned();
        }
        series.add_to(&mut self.groups, group);
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.allowed_calls += other.allowed_calls;
        self.allowed_starts += other.allowed_starts;
        for (group, series) in other.groups {
            self.add_series(group, series);
        }
    }

    pub(crate) fn calls(&self) -> CallCounts {
        self.counts(self.allowed_calls, |group| !group.is_start)
    }

    pub(crate) fn starts(&self) -> CallCounts {
        self.counts(self.allowed_starts, |group| group.is_start)
    }

    fn counts(&self, allowed: u64, is_meant: impl Fn(&Group) -> bool) -> CallCounts {
        let mut counts = CallCounts {
            allowed,
            ..CallCounts::default()
        };
        for (group, series) in self.groups.iter().filter(|(group, _)| is_meant(group)) {
            counts.add(group.outcome, series.count);
        }
        counts
    }
}
