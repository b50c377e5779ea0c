//! How the assessments of the counted records differ from their stored verdicts.
//!
//! The counts by stored verdict never change, and earlier releases read them too. The corrections do change when a
//! decision arrives late or is dropped. They are kept by spans of records, so that only the spans which reach past that
//! decision's date are read again, and those of pruned records stay.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::violations::Violation;
use super::{MOST_NAMES, UsedName, day_before};
use crate::records::usage::assessment::Outcome;
use crate::records::usage::tally::{Group, Series, Tally};
use crate::records::{Assessor, ClockOffsets, RecordMark, Retraction, StoredRecord};
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::storage::{LedgerFiles, SegmentInfo};
use crate::values::id::ProposalId;
use crate::values::time::Timestamp;

/// The most records in a new span, and so the most that are read again needlessly after a recent decision.
const SPAN_RECORDS: u64 = 1_024;

/// The number of latest spans that stay short. The others are joined into one for each file.
const SHORT_SPANS: usize = 32;

/// The number of latest decisions that are remembered. If all of them were dropped, every record is read again.
const KNOWN_DECISIONS: usize = 16;

/// The number of distinct violations in a span from which no further context is kept, because callers choose them.
const MOST_CONTEXTS: usize = 100;

type Decisions = BTreeSet<(Timestamp, ProposalId)>;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Corrections {
    /// The latest decisions of the ledger that the records were assessed by.
    decisions: Decisions,
    /// Likewise. A measurement is recorded after the calls that it applies to.
    #[serde(default)]
    clock_offsets: ClockOffsets,
    spans: Vec<Span>,
}

/// Consecutive records in one file.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Span {
    /// The number of the file's first record.
    file: u64,
    first: u64,
    last: u64,
    /// The latest time of a call or of a recording. A decision after it changes no assessment.
    latest: Timestamp,
    #[serde(with = "as_pairs")]
    calls: BTreeMap<Correction, Series>,
    /// The calls that were not allowed. They need no correction, but give the time of the last one that remains.
    #[serde(with = "as_pairs")]
    violations: BTreeMap<Group, Series>,
    /// The same calls by what they asked for, and by day. Earlier releases drop this field, and need `violations`.
    #[serde(default, with = "as_pairs")]
    requests: BTreeMap<Violation, BTreeMap<Timestamp, Series>>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Correction {
    pub(super) group: Group,
    pub(super) day: Timestamp,
    /// `None` for a start.
    pub(super) stored: Option<CheckReason>,
    pub(super) is_late: bool,
}

impl Span {
    const fn empty(file: u64, first: u64) -> Self {
        Self {
            file,
            first,
            last: first,
            latest: Timestamp::EARLIEST,
            calls: BTreeMap::new(),
            violations: BTreeMap::new(),
            requests: BTreeMap::new(),
        }
    }

    fn add(&mut self, record: &StoredRecord<'_>, assessor: &mut Assessor<'_>) {
        self.last = record.line.seq;
        self.latest = (self.latest.max(record.happened_at)).max(record.line.timestamp);

        let Some(assessed) = assessor.assess(record) else {
            return;
        };
        let group = || Group::of(record, assessed.outcome);
        match assessed.outcome {
            Outcome::Allowed | Outcome::Retracted => {}
            Outcome::Unjudged if record.has(RecordMark::Unjudged) => {}
            Outcome::NotAllowed => {
                self.add_violations(group(), Series::of(record));
                if let Some(violation) = Violation::of(record, assessed.covering) {
                    let day = day_before(record.happened_at, 0);
                    self.add_request(violation, day, Series::of(record));
                }
            }
            _ => {
                let correction = Correction {
                    group: group(),
                    day: day_before(record.happened_at, 0),
                    stored: record.reason,
                    is_late: record.is_late(),
                };
                Series::of(record).add_to(&mut self.calls, correction);
            }
        }
    }

    fn add_violations(&mut self, group: Group, series: Series) {
        if self.violations.len() < MOST_NAMES || self.violations.contains_key(&group) {
            series.add_to(&mut self.violations, group);
        }
    }

    fn add_request(&mut self, mut violation: Violation, day: Timestamp, series: Series) {
        if self.requests.len() >= MOST_CONTEXTS && !self.requests.contains_key(&violation) {
            violation.context = None;
        }
        if self.requests.len() < MOST_NAMES || self.requests.contains_key(&violation) {
            series.add_to(self.requests.entry(violation).or_default(), day);
        }
    }

    fn is_from_earlier_release(&self) -> bool {
        self.requests.is_empty() && !self.violations.is_empty()
    }

    fn join(&mut self, next: Self) {
        self.last = next.last;
        self.latest = self.latest.max(next.latest);
        for (correction, series) in next.calls {
            series.add_to(&mut self.calls, correction);
        }
        for (group, series) in next.violations {
            self.add_violations(group, series);
        }
        for (violation, days) in next.requests {
            for (day, series) in days {
                self.add_request(violation.clone(), day, series);
            }
        }
    }
}

/// The counted records that are on disk, and what they are assessed by.
pub(super) struct Source<'a> {
    pub(super) files: &'a LedgerFiles,
    pub(super) segments: &'a [SegmentInfo],
    pub(super) records: RangeInclusive<u64>,
    pub(super) state: &'a State,
    pub(super) retractions: &'a [Retraction],
    pub(super) clock_offsets: &'a ClockOffsets,
}

impl Source<'_> {
    /// Returns the spans of some records.
    fn read(&self, records: RangeInclusive<u64>) -> io::Result<Vec<Span>> {
        let mut spans = Vec::<Span>::new();
        if records.is_empty() {
            return Ok(spans);
        }

        let mut assessor =
            Assessor::new(self.state, self.retractions).with_clock_offsets(self.clock_offsets);
        for line in self.files.range(*records.start(), *records.end())? {
            let line = line?;
            let record = StoredRecord::unhashed(&line).ok_or(io::ErrorKind::InvalidData)?;
            let seq = record.line.seq;
            let file = self.file_of(seq);
            let has_room = |span: &Span| span.file == file && seq < span.first + SPAN_RECORDS;
            if !spans.last().is_some_and(has_room) {
                spans.push(Span::empty(file, seq));
            }
            if let Some(span) = spans.last_mut() {
                span.add(&record, &mut assessor);
            }
        }
        Ok(spans)
    }

    fn file_of(&self, record: u64) -> u64 {
        let mut firsts = self.segments.iter().map(|segment| segment.first_seq);
        firsts.rfind(|first| *first <= record).unwrap_or_default()
    }
}

impl Corrections {
    /// Assesses the new records, and those that a change of the ledger can affect. Returns how many it has read.
    pub(super) fn update(&mut self, source: &Source<'_>) -> io::Result<u64> {
        let changes = [
            self.first_change(source.state),
            self.first_new_offset(source),
        ];
        let changed_at = changes.into_iter().flatten().min();
        let assessed = self.spans.last().map_or(0, |span| span.last);
        let new = (assessed + 1).max(*source.records.start())..=*source.records.end();

        // Read everything before changing anything, so that an error leaves the corrections as they were.
        let is_outdated = |span: &Span| {
            let has_changed = changed_at.is_some_and(|at| at <= span.latest);
            (has_changed || span.is_from_earlier_release()) && source.records.contains(&span.first)
        };
        let mut fresh = Vec::new();
        for span in self.spans.iter().filter(|span| is_outdated(span)) {
            fresh.extend(source.read(span.first..=span.last)?);
        }
        fresh.extend(source.read(new)?);
        let read = fresh.iter().map(|span| span.last + 1 - span.first).sum();

        self.spans.retain(|span| !is_outdated(span));
        self.spans.extend(fresh);
        self.spans.sort_by_key(|span| span.first);
        self.join_spans();
        self.decisions = latest_decisions(source.state);
        self.clock_offsets.clone_from(source.clock_offsets);
        Ok(read)
    }

    /// The date of the first decision that `state` has gained or lost since the last update.
    fn first_change(&self, state: &State) -> Option<Timestamp> {
        let Some(oldest) = self.decisions.first() else {
            let has_any = state.proposals.decisions_on_use().next().is_some();
            return has_any.then_some(Timestamp::EARLIEST);
        };
        let current = decisions_since(state, oldest.0);
        if !current.contains(oldest) {
            return Some(Timestamp::EARLIEST);
        }
        let mut changes = current.symmetric_difference(&self.decisions);
        changes.next().map(|(at, _)| *at)
    }

    /// The earliest time to which an offset applies that was measured since the last update.
    fn first_new_offset(&self, source: &Source<'_>) -> Option<Timestamp> {
        let known = self.clock_offsets.around_stops(source.state);
        let mut new = source.clock_offsets.around_stops(source.state);
        new.retain(|clock| !known.contains(clock));
        new.into_iter().map(|clock| clock.since()).min()
    }

    fn join_spans(&mut self) {
        let old = self.spans.len().saturating_sub(SHORT_SPANS);
        let mut joined = Vec::<Span>::new();
        for (index, span) in std::mem::take(&mut self.spans).into_iter().enumerate() {
            match joined.last_mut() {
                Some(last)
                    if last.file == span.file
                        && (index < old || span.last < last.first + SPAN_RECORDS) =>
                {
                    last.join(span);
                }
                _ => joined.push(span),
            }
        }
        self.spans = joined;
    }

    /// The last span stays, because it says how far the records were assessed.
    pub(super) fn drop_days_before(&mut self, first_day: Timestamp) {
        let last = self.spans.pop();
        self.spans.retain(|span| span.latest >= first_day);
        self.spans.extend(last);
    }

    /// A context may name a person, so it must not outlast its record.
    pub(super) fn drop_contexts_before(&mut self, record: u64) {
        for span in self.spans.iter_mut().filter(|span| span.last < record) {
            for (mut violation, days) in std::mem::take(&mut span.requests) {
                violation.context = None;
                for (day, series) in days {
                    span.add_request(violation.clone(), day, series);
                }
            }
        }
    }

    /// Adds another log's corrections. The result can be read, but not updated.
    pub(super) fn append(&mut self, other: &Self) {
        self.spans.extend_from_slice(&other.spans);
    }

    pub(super) fn calls(&self) -> impl Iterator<Item = (&Correction, &Series)> {
        self.spans.iter().flat_map(|span| &span.calls)
    }

    /// The calls that were not allowed, each series with its day.
    pub(super) fn denied_calls(&self) -> impl Iterator<Item = (&Violation, Timestamp, &Series)> {
        let requests = self.spans.iter().flat_map(|span| &span.requests);
        requests.flat_map(|(violation, days)| {
            days.iter()
                .map(move |(day, calls)| (violation, *day, calls))
        })
    }

    pub(super) fn last_violation(&self, name: &UsedName) -> Option<Timestamp> {
        let violations = self.spans.iter().flat_map(|span| &span.violations);
        let own = violations.filter(|(group, _)| group.name == *name);
        own.map(|(_, series)| series.last_at).max()
    }

    /// The corrected calls and starts that happened or were recorded at `since` or later.
    pub(super) fn tally(&self, since: Timestamp) -> Tally {
        let mut tally = Tally::default();
        for (correction, series) in self.calls() {
            if series.last_at.max(series.last_recorded) >= since {
                tally.add_series(correction.group.clone(), *series);
            }
        }
        tally
    }
}

fn decisions_since(state: &State, since: Timestamp) -> Decisions {
    let all = state.proposals.decisions_on_use();
    let recent = all.take_while(|(_, end)| end.at >= since);
    recent.map(|(id, end)| (end.at, id)).collect()
}

/// Decisions of the same instant stay together, so that the set can be compared by date.
fn latest_decisions(state: &State) -> Decisions {
    let oldest = state
        .proposals
        .decisions_on_use()
        .take(KNOWN_DECISIONS)
        .last();
    oldest.map_or_else(Decisions::new, |(_, end)| decisions_since(state, end.at))
}

/// Stores a map as a list of pairs, because the keys of a JSON object can only be text.
mod as_pairs {
    use std::collections::BTreeMap;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<K: Serialize, V: Serialize, S: Serializer>(
        map: &BTreeMap<K, V>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub(super) fn deserialize<'de, K, V, D>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
    where
        K: Deserialize<'de> + Ord,
        V: Deserialize<'de>,
        D: Deserializer<'de>,
    {
        Ok(Vec::deserialize(deserializer)?.into_iter().collect())
    }
}
