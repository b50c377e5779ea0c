//! Turns the counts by stored verdict into counts by assessment.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::Path;

use super::corrections::{Correction, Source};
use super::violations::Violation;
use super::{OTHER_NAMES, USED_DAYS, UseCounts, UsedName, bounded_entry, day_before};
use crate::records::Finding;
use crate::records::log::deletion::despite_pruning;
use crate::records::usage::assessment::Outcome;
use crate::records::usage::tally::Series;
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::storage::LedgerFiles;
use crate::values::time::Timestamp;
use crate::view::Cancellation;

impl UseCounts {
    /// Updates these counts, and returns a copy in which each call counts by its
    /// [assessment](crate::records::Assessment). Keep `self` for the next call, which reads only the new records, and
    /// those that a late or dropped decision can affect.
    ///
    /// # Errors
    /// If the records can't be read.
    pub fn assessed(&mut self, ledger: &Path, state: &State, now: Timestamp) -> io::Result<Self> {
        self.update_and_save(ledger, Some(state), now, false)?;
        let first_day = day_before(now, USED_DAYS - 1);
        let mut assessed = self.clone().corrected(&(first_day..Timestamp::MAX));
        assessed.drop_set_aside_before(first_day);
        assessed.overruns =
            self.processes
                .findings(&(first_day..=Timestamp::MAX), state, &self.clock_offsets);
        Ok(assessed)
    }

    /// Counts the uses on every UTC day that overlaps `since..until`, however long ago, by their
    /// [assessments](crate::records::Assessment). This reads all records written since the start of the range.
    ///
    /// # Errors
    /// If the records cannot be read.
    pub fn assessed_between(
        ledger: &Path,
        state: &State,
        since: Timestamp,
        until: Timestamp,
        cancellation: &Cancellation,
    ) -> io::Result<Self> {
        despite_pruning(ledger, || {
            Self::in_range(ledger, state, since, until, cancellation)
        })
    }

    /// Brings the corrections of the counted records from `first` on up to date. Returns how many records it has read.
    pub(super) fn assess_from(
        &mut self,
        first: u64,
        files: &LedgerFiles,
        state: &State,
    ) -> io::Result<u64> {
        // Files may have been added or deleted while the records were counted.
        let segments = files.segments()?;
        let oldest = segments.first().map_or(1, |segment| segment.first_seq);
        self.corrections.update(&Source {
            files,
            segments: &segments,
            records: first.max(oldest)..=self.next.saturating_sub(1),
            state,
            retractions: &self.retractions,
            clock_offsets: &self.clock_offsets,
        })
    }

    /// Returns the findings about calls and processes around a stop that happened or were recorded at `since` or later.
    #[doc(hidden)]
    #[must_use]
    pub fn around_stops(&self, since: Timestamp) -> Vec<Finding> {
        let mut findings = Finding::of_calls(&self.corrections.tally(since));
        findings.retain(Finding::is_about_stop);
        let is_recent = |overrun: &&Finding| overrun.calls().is_some_and(|it| it.last_at >= since);
        findings.extend(self.overruns.iter().filter(is_recent).cloned());
        Finding::sort(&mut findings);
        findings
    }

    /// Turns these counts by stored verdict into counts by assessment. `days` are the days that they cover.
    pub(super) fn corrected(mut self, days: &Range<Timestamp>) -> Self {
        let corrections = std::mem::take(&mut self.corrections);
        let mut excused = BTreeSet::new();
        for (correction, series) in corrections.calls() {
            if let Some(stored) = correction.stored
                && correction.group.outcome != Outcome::RecordedAfterStop
            {
                self.correct(correction, stored, series, days);
                if stored != CheckReason::Granted {
                    excused.insert(&correction.group.name);
                }
            }
        }

        for (violation, day, calls) in corrections.denied_calls() {
            if violation.reason() != violation.stored {
                self.restate(violation, day, calls.count);
            }
        }
        for name in excused {
            self.redate_denials(name, corrections.last_violation(name));
        }
        self.corrections = corrections;
        self
    }

    fn correct(
        &mut self,
        correction: &Correction,
        stored: CheckReason,
        series: &Series,
        days: &Range<Timestamp>,
    ) {
        let Correction { group, day, .. } = correction;
        if days.contains(day)
            && let Some(uses) = counted_under(&mut self.names, &group.name)
            && let Some(reasons) = uses.days.get_mut(day)
        {
            subtract(reasons, stored, series.count);
            if group.outcome == Outcome::Cleared {
                *reasons.entry(CheckReason::Granted).or_default() += series.count;
            }
        }
        if correction.is_late
            && let Some(backfills) = counted_under(&mut self.backfills, &group.name)
            && let Some(backfill) = backfills.get_mut(day)
        {
            subtract(&mut backfill.reasons, stored, series.count);
            backfills.retain(|_, day| !day.reasons.is_empty());
        }

        if group.outcome != Outcome::Cleared {
            let by_day = bounded_entry(&mut self.set_aside, group.name.clone());
            let calls = by_day.entry(*day).or_default();
            if group.outcome == Outcome::Unjudged {
                calls.unjudged += series.count;
                calls.last_recorded = calls.last_recorded.max(Some(series.last_recorded));
            } else {
                calls.after_stop += series.count;
            }
        }
    }

    /// Counts some violations under the reason of their own version, instead of the stored one.
    fn restate(&mut self, violation: &Violation, day: Timestamp, count: u64) {
        let restate = |reasons: &mut BTreeMap<CheckReason, u64>| {
            subtract(reasons, violation.stored, count);
            *reasons.entry(violation.reason()).or_default() += count;
        };
        if let Some(uses) = counted_under(&mut self.names, &violation.name)
            && let Some(reasons) = uses.days.get_mut(&day)
        {
            restate(reasons);
        }
        if violation.is_late
            && let Some(backfills) = counted_under(&mut self.backfills, &violation.name)
            && let Some(backfill) = backfills.get_mut(&day)
        {
            restate(&mut backfill.reasons);
        }
    }

    /// Sets the time of a name's last violation, after some of its denials have turned out to be none.
    fn redate_denials(&mut self, name: &UsedName, last_violation: Option<Timestamp>) {
        // Of records that were pruned before they were assessed, only the day is known.
        if let Some(uses) = self.names.get_mut(name) {
            let mut days = uses.days.iter();
            let is_denied = |reason: &CheckReason| *reason != CheckReason::Granted;
            let last_day = days.rfind(|(_, reasons)| reasons.keys().any(is_denied));
            uses.last_denied =
                last_day.map(|(day, _)| last_violation.map_or(*day, |at| at.max(*day)));
        }
        if let Some(backfills) = self.backfills.get_mut(name) {
            for (day, backfill) in backfills {
                backfill.last_happened = backfill.last_happened.min(last_violation).or(Some(*day));
            }
        }
    }
}

/// The entry in which a name's calls were counted.
fn counted_under<'a, T>(map: &'a mut BTreeMap<UsedName, T>, name: &UsedName) -> Option<&'a mut T> {
    if map.contains_key(name) {
        return map.get_mut(name);
    }
    map.get_mut(&UsedName {
        kind: name.kind,
        name: OTHER_NAMES.to_owned(),
    })
}

pub(super) fn subtract(reasons: &mut BTreeMap<CheckReason, u64>, reason: CheckReason, count: u64) {
    if let Some(known) = reasons.get_mut(&reason) {
        *known = known.saturating_sub(count);
    }
    reasons.retain(|_, count| *count > 0);
}
