//! The uses of models and agents by day, counted from a member's records.

#![allow(clippy::disallowed_types, reason = "records are in files")]

mod assessed;
mod cache;
mod corrections;
mod lasting;
mod summing;
pub(crate) mod violations;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::{Range, RangeInclusive};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::clock::ClockOffsets;
use super::processes::ProcessTally;
use super::refusals::{DeniedAttempts, Refusals};
use crate::chain::line::{Line, MAX_LINE_BYTES};
use crate::records::import::log_line::unquoted;
use crate::records::log::book::records_dir;
use crate::records::log::completeness::Omissions;
use crate::records::log::deletion::despite_pruning;
use crate::records::{
    Enforcement, EventKind, Finding, RecordEvent, RecordKind, RecordMark, Retraction, StoredRecord,
};
use crate::rules::grants::CheckReason;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::storage::{LedgerFiles, SegmentInfo};
use crate::values::id::{GrantId, Subject};
use crate::values::time::{Seconds, Timestamp};
use crate::view::Cancellation;
use corrections::Corrections;

/// The number of days that are counted, today included.
pub const USED_DAYS: u32 = 90;

/// The most segment files whose calls are counted, newest first. At 16 MiB each, that is a gigabyte.
const MOST_FILES: usize = 64;

/// The most models and agents that are counted separately. All others are counted together.
pub(super) const MOST_NAMES: usize = 1_000;
pub(super) const OTHER_NAMES: &str = "others";
pub(super) const UNNAMED: &str = "without a name";

/// The counts are saved once this many records were added.
const SAVE_AFTER: u64 = 5_000;

type Reasons = BTreeMap<CheckReason, u64>;

/// A model or agent in the records.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct UsedName {
    /// The kind of grant that it needs: model or agent.
    pub kind: GrantKind,
    /// The subject or, if the call has none, its name in the imported log.
    pub name: String,
}

/// The stored form of a [`UsedName`], which has none in the public API.
#[derive(Serialize, Deserialize)]
#[serde(remote = "UsedName")]
pub(super) struct StoredName {
    kind: GrantKind,
    name: String,
}

impl UsedName {
    /// The name in the record of a call or a start.
    pub(super) fn of(record: &StoredRecord<'_>) -> Self {
        let kind = match record.kind {
            RecordKind::Prediction => GrantKind::Model,
            RecordKind::Action => GrantKind::Agent,
            _ => record
                .event()
                .map_or(GrantKind::Model, |start| start.subject_kind()),
        };
        let name = record.subject.or(record.model).unwrap_or(UNNAMED);
        Self {
            kind,
            name: unquoted(name).into_owned(),
        }
    }
}

/// The uses of one model or agent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DailyUses {
    /// The number of uses by day and verdict. A day is keyed by its first instant in UTC.
    pub days: BTreeMap<Timestamp, BTreeMap<CheckReason, u64>>,
    /// The time of the last use that was not allowed.
    pub last_denied: Option<Timestamp>,
    /// The time of the last use during a local block or while authorization was unavailable. `days` counts such uses
    /// as frozen.
    pub last_local_denial: Option<Timestamp>,
}

/// All uses of the last 90 days, as far as the newest gigabyte of records goes back.
///
/// [`update`](Self::update) counts by the stored verdicts, which say only what each record's writer knew. To learn what
/// the group had allowed, use [`assessed`](Self::assessed).
///
/// [`switch_offs`](Self::switch_offs) and [`is_connected`](Self::is_connected) cover the whole log, because a
/// revocation lasts longer. Pruning changes none of the counts.
#[derive(Debug, Clone, Default)]
pub struct UseCounts {
    /// The uses of each model and agent.
    pub names: BTreeMap<UsedName, DailyUses>,
    /// The number of the first record that is yet to be counted.
    next: u64,
    /// The value of `next` when the counts were last saved.
    saved: u64,
    /// True once the files before the counted ones have been searched for lasting events.
    has_older_events: bool,
    /// Violations that were recorded late, by the day on which they happened. That may be before the counted days.
    backfills: BTreeMap<UsedName, BTreeMap<Timestamp, Backfill>>,
    enforcement: BTreeMap<Subject, Enforcement>,
    set_aside: BTreeMap<UsedName, BTreeMap<Timestamp, SetAside>>,
    retractions: Vec<Retraction>,
    /// By use, the oldest first.
    switch_offs: BTreeMap<GrantId, Vec<RecordEvent>>,
    connected: BTreeSet<Subject>,
    /// By day.
    refused_batches: BTreeMap<Timestamp, RefusedBatches>,
    omissions: Omissions,
    refusals: Refusals,
    first_uses: BTreeMap<GrantId, Timestamp>,
    last_uses: BTreeMap<GrantId, Timestamp>,
    corrections: Corrections,
    processes: ProcessTally,
    clock_offsets: ClockOffsets,
    /// Only [assessed](Self::assessed) counts have any.
    overruns: Vec<Finding>,
}

/// Batches of spans that the server refused, and that their exporters have therefore dropped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RefusedBatches {
    /// The number of batches.
    pub count: u64,
    /// When the last batch was refused.
    pub last_at: Timestamp,
    /// The error code of the last refusal.
    pub last_code: String,
}

/// The calls of one day that count neither as granted nor as violations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SetAside {
    /// The number of calls that could not be judged.
    pub unjudged: u64,
    /// The number of calls in imports that were marked as mistaken.
    pub retracted: u64,
    /// The number of calls after a stop that had not arrived. Only [assessed](UseCounts::assessed) counts have any.
    #[serde(default)]
    pub after_stop: u64,
    /// When the last unjudged call was recorded.
    pub last_recorded: Option<Timestamp>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Backfill {
    last_recorded: Option<Timestamp>,
    last_happened: Option<Timestamp>,
    reasons: Reasons,
}

impl UseCounts {
    /// Counts the records in a ledger directory that were added since the last call. A directory without records is not
    /// an error.
    ///
    /// # Errors
    /// If the records can't be read.
    pub fn update(&mut self, ledger: &Path, now: Timestamp) -> io::Result<()> {
        self.update_and_save(ledger, None, now, false)
    }

    /// As [`update`](Self::update), and assesses the records if there is a `state`. With `must_save`, it saves the
    /// counts however few records are new.
    pub(crate) fn update_and_save(
        &mut self,
        ledger: &Path,
        state: Option<&State>,
        now: Timestamp,
        must_save: bool,
    ) -> io::Result<()> {
        despite_pruning(ledger, || self.update_once(ledger, state, now, must_save))
    }

    fn update_once(
        &mut self,
        ledger: &Path,
        state: Option<&State>,
        now: Timestamp,
        must_save: bool,
    ) -> io::Result<()> {
        let files = LedgerFiles::of_dir(&records_dir(ledger));
        let segments = match files.segments() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            segments => segments?,
        };

        let first_day = day_before(now, USED_DAYS - 1);
        let first = segments.first().map_or(1, |it| it.first_seq);
        // Only the saved counts know the records that were pruned before this process had read them.
        if self.next < first
            && let Some(saved) = cache::load(&files, first_day)
        {
            *self = saved;
        }

        let (older, newest) = segments.split_at(segments.len().saturating_sub(MOST_FILES));
        let days = first_day..Timestamp::MAX;
        self.count_from(
            &files,
            newest,
            Timestamp::EARLIEST,
            &days,
            &Cancellation::default(),
        )?;
        let mut assessed = 0;
        if let Some(state) = state {
            let first = newest.first().map_or(1, |segment| segment.first_seq);
            assessed = self.assess_from(first, &files, state)?;
        }
        self.drop_days_before(first_day);
        self.corrections.drop_contexts_before(first);
        self.processes
            .keep_recent(first_day, state, &self.clock_offsets);

        let must_search = !self.has_older_events && !older.is_empty();
        if must_search {
            self.add_older_events(&files, &segments[..=older.len()])?;
        }
        self.has_older_events = true;

        if must_save || must_search || assessed.max(self.next - self.saved) > SAVE_AFTER {
            self.saved = self.next;
            cache::save(self, &files, first, first_day);
        }
        Ok(())
    }

    fn in_range(
        ledger: &Path,
        state: &State,
        since: Timestamp,
        until: Timestamp,
        cancellation: &Cancellation,
    ) -> io::Result<Self> {
        let (mut counts, files) = (Self::default(), LedgerFiles::of_dir(&records_dir(ledger)));
        let segments = match files.segments() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(counts),
            segments => segments?,
        };
        // The clock of the program that wrote the log may be ahead of ours.
        let recorded_since = day_before(since, 1);
        let days = day_before(since, 0)..until;
        counts.count_from(&files, &segments, recorded_since, &days, cancellation)?;
        let first = first_of(&files, &segments, recorded_since)?;
        counts.assess_from(first, &files, state)?;
        counts = counts.corrected(&days);

        counts.set_aside.retain(|_, counted| {
            counted.retain(|day, _| days.contains(day));
            !counted.is_empty()
        });
        Ok(counts)
    }

    /// Returns the calls that are unjudged, retracted or after a stop, by name and by the day on which they happened.
    /// [`names`](Self::names) does not count them.
    pub fn set_aside(&self) -> impl Iterator<Item = (&UsedName, &BTreeMap<Timestamp, SetAside>)> {
        self.set_aside.iter()
    }

    /// Returns the batches of spans that were refused in the 30 days up to a time, if there are any.
    #[must_use]
    pub fn refused_batches(&self, at: Timestamp) -> Option<RefusedBatches> {
        let days = self.refused_batches.range(day_before(at, 29)..=at);
        let (_, last) = days.clone().next_back()?;
        Some(RefusedBatches {
            count: days.map(|(_, day)| day.count).sum(),
            ..last.clone()
        })
    }

    /// Returns the requests that were denied most often lately.
    #[doc(hidden)]
    #[must_use]
    pub fn denied_attempts(&self) -> &[DeniedAttempts] {
        &self.refusals.0
    }

    /// Returns the first and the last use of each grant, however long ago.
    #[doc(hidden)]
    pub fn periods_of_use(&self) -> impl Iterator<Item = (GrantId, RangeInclusive<Timestamp>)> {
        self.last_uses.iter().map(|(grant, last)| {
            let first = self.first_uses.get(grant).unwrap_or(last);
            (*grant, *first..=*last)
        })
    }

    pub(crate) const fn omissions(&self) -> Omissions {
        self.omissions
    }

    /// Returns the records in which people say that a use is switched off. A use is named by its first grant.
    #[must_use]
    pub fn switch_offs(&self, grant: GrantId) -> &[RecordEvent] {
        self.switch_offs.get(&grant).map_or(&[], Vec::as_slice)
    }

    /// Returns whether the records show that Althing has started, stopped or denied a subject.
    #[must_use]
    pub fn is_connected(&self, subject: &Subject) -> bool {
        self.connected.contains(subject)
    }

    /// Returns the retractions among the records that were read.
    #[must_use]
    pub fn retractions(&self) -> &[Retraction] {
        &self.retractions
    }

    /// Returns a summary of a subject's starts, stops and denied attempts.
    #[must_use]
    pub fn enforcement(&self, subject: &Subject) -> Option<&Enforcement> {
        self.enforcement.get(subject)
    }

    /// Returns the summary of every subject that has events.
    pub fn enforcements(&self) -> impl Iterator<Item = (&Subject, &Enforcement)> {
        self.enforcement.iter()
    }

    /// Returns violations of any age that were recorded late, at or after `since`, with the
    /// time of the latest such recording.
    pub fn backfilled(
        &self,
        since: Timestamp,
    ) -> impl Iterator<Item = (&UsedName, DailyUses, Timestamp)> {
        self.backfills.iter().filter_map(move |(name, backfills)| {
            let (mut uses, mut recorded) = (DailyUses::default(), None);
            for (day, backfill) in backfills {
                if backfill.last_recorded >= Some(since) {
                    uses.days.insert(*day, backfill.reasons.clone());
                    uses.last_denied = backfill.last_happened;
                    recorded = recorded.max(backfill.last_recorded);
                }
            }
            Some((name, uses, recorded?))
        })
    }

    fn drop_set_aside_before(&mut self, first_day: Timestamp) {
        self.set_aside.retain(|_, days| {
            days.retain(|day, calls| *day >= first_day || calls.last_recorded >= Some(first_day));
            !days.is_empty()
        });
    }

    fn drop_days_before(&mut self, first_day: Timestamp) {
        self.drop_set_aside_before(first_day);
        self.corrections.drop_days_before(first_day);
        self.refused_batches = self.refused_batches.split_off(&first_day);

        for uses in self.names.values_mut() {
            uses.days = uses.days.split_off(&first_day);
        }
        self.names.retain(|_, uses| !uses.days.is_empty());
        self.backfills.retain(|_, days| {
            days.retain(|_, day| day.last_recorded >= Some(first_day));
            !days.is_empty()
        });
    }

    /// Counts the new records, or on the first call those written since `day`. A retraction comes after the records
    /// that it covers, so finding a new retraction restarts the count.
    fn count_from(
        &mut self,
        files: &LedgerFiles,
        segments: &[SegmentInfo],
        day: Timestamp,
        days: &Range<Timestamp>,
        cancellation: &Cancellation,
    ) -> io::Result<()> {
        loop {
            if self.next == 0 {
                self.next = first_of(files, segments, day)?;
            }
            // Older files may have been deleted meanwhile.
            let oldest = files
                .segments()?
                .first()
                .map_or(1, |segment| segment.first_seq);
            self.next = self.next.max(oldest);

            let known = self.retractions.len();
            self.count(files, segments, days, cancellation)?;
            if self.retractions.len() == known {
                return Ok(());
            }

            *self = Self {
                retractions: std::mem::take(&mut self.retractions),
                // They can't be retracted, and their records may have been pruned.
                switch_offs: std::mem::take(&mut self.switch_offs),
                ..Self::default()
            };
        }
    }

    /// Counts only complete batches, because crash recovery may remove an incomplete one.
    fn count(
        &mut self,
        files: &LedgerFiles,
        segments: &[SegmentInfo],
        days: &Range<Timestamp>,
        cancellation: &Cancellation,
    ) -> io::Result<()> {
        let (mut batch, mut events) = (Vec::new(), Vec::new());
        let mut last = self.next.saturating_sub(1);
        // A read error means either the end of the log or damage. The check after the loop tells them apart.
        for line in files.range(self.next, u64::MAX)?.map_while(Result::ok) {
            cancellation.check()?;
            let Some(record) = StoredRecord::unhashed(&line) else {
                break;
            };
            last = record.line.seq;
            let is_retracted = self
                .retractions
                .iter()
                .any(|retraction| retraction.covers(&record));
            batch.extend(CountedUse::of(&record, is_retracted));
            events.extend(record.event().filter(|_| !is_retracted));
            let retraction = Retraction::of(&record).filter(|new| !self.retractions.contains(new));
            self.retractions.extend(retraction);

            if record.line.batch.is_last() {
                batch.drain(..).for_each(|used| self.add(used, days));
                events
                    .drain(..)
                    .for_each(|event| self.add_event(&event, days));
                self.next = last + 1;
            }
        }

        if let Some(file) = segments.last()
            && has_stray_line_after(files, file, last)?
        {
            let message = format!("record {} is not where it should be", last + 1);
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        Ok(())
    }

    fn add(&mut self, used: CountedUse, days: &Range<Timestamp>) {
        let (day, is_denied) = (day_before(used.at, 0), used.reason != CheckReason::Granted);
        if used.is_retracted || used.is_unjudged {
            let calls = bounded_entry(&mut self.set_aside, used.name)
                .entry(day)
                .or_default();
            if used.is_retracted {
                calls.retracted += 1;
            } else {
                calls.unjudged += 1;
                calls.last_recorded = Some(used.recorded_at);
            }
            return;
        }

        if !is_denied {
            self.note_use(used.grant, used.at);
        }
        if is_denied && used.backfilled_at.is_some() {
            let backfills = bounded_entry(&mut self.backfills, used.name.clone());
            let backfill = backfills.entry(day).or_default();
            backfill.last_recorded = used.backfilled_at;
            backfill.last_happened = backfill.last_happened.max(Some(used.at));
            *backfill.reasons.entry(used.reason).or_default() += 1;
        }

        if days.contains(&day) {
            let uses = bounded_entry(&mut self.names, used.name);
            *uses
                .days
                .entry(day)
                .or_default()
                .entry(used.reason)
                .or_default() += 1;
            uses.last_denied = uses.last_denied.max(is_denied.then_some(used.at));
            if used.is_local_denial {
                uses.last_local_denial = uses.last_local_denial.max(Some(used.at));
            }
        }
    }

    fn note_use(&mut self, grant: Option<GrantId>, at: Timestamp) {
        if let Some(grant) = grant {
            let first = self.first_uses.entry(grant).or_insert(at);
            *first = at.min(*first);
            let last = self.last_uses.entry(grant).or_insert(at);
            *last = at.max(*last);
        }
    }

    fn add_event(&mut self, event: &RecordEvent, days: &Range<Timestamp>) {
        self.omissions.count(event);
        self.clock_offsets.count(event);
        self.add_lasting_event(event);
        // A person's statement is kept apart from the evidence of enforcement.
        if event.kind() == EventKind::SwitchedOff {
            return;
        }

        if let Some(run) = event.run() {
            self.processes.count_as(run, event);
        }
        if event.kind() == EventKind::Denied {
            self.refusals.add(event);
        }
        if event.kind() == EventKind::BatchRefused {
            let day = day_before(event.at(), 0);
            let refused = RefusedBatches {
                count: self
                    .refused_batches
                    .get(&day)
                    .map_or(0, |earlier| earlier.count)
                    + 1,
                last_at: event.at(),
                last_code: event.detail().unwrap_or_default().to_owned(),
            };
            self.refused_batches.insert(day, refused);
        }
        if let Some(subject) = event.subject()
            && days.contains(&day_before(event.at(), 0))
            && (self.enforcement.len() < MOST_NAMES || self.enforcement.contains_key(subject))
        {
            self.enforcement
                .entry(subject.clone())
                .or_default()
                .add(event);
        }
    }
}

/// Returns the entry for a name or, once the map is full, the shared entry `others`.
fn bounded_entry<T: Default>(map: &mut BTreeMap<UsedName, T>, mut name: UsedName) -> &mut T {
    if map.len() >= MOST_NAMES && !map.contains_key(&name) {
        name.name = OTHER_NAMES.to_owned();
    }
    map.entry(name).or_default()
}

/// One prediction or action.
struct CountedUse {
    name: UsedName,
    at: Timestamp,
    reason: CheckReason,
    grant: Option<GrantId>,
    backfilled_at: Option<Timestamp>,
    recorded_at: Timestamp,
    is_local_denial: bool,
    is_unjudged: bool,
    is_retracted: bool,
}

impl CountedUse {
    /// The use that a record describes; `None` unless it is a prediction or an action.
    fn of(record: &StoredRecord<'_>, is_retracted: bool) -> Option<Self> {
        let reason = record.reason?;
        Some(Self {
            name: UsedName::of(record),
            at: record.happened_at,
            reason,
            grant: record.grant(),
            backfilled_at: record.is_late().then_some(record.line.timestamp),
            recorded_at: record.line.timestamp,
            is_unjudged: record.has(RecordMark::Unjudged),
            is_retracted,
            is_local_denial: record.has(RecordMark::Blocked) || record.has(RecordMark::Unavailable),
        })
    }
}

/// Returns whether record `last` is followed by a complete line that is not the next record, which means damage. The
/// next record itself is fine, because it may have been appended just now.
fn has_stray_line_after(files: &LedgerFiles, file: &SegmentInfo, last: u64) -> io::Result<bool> {
    let offset = files.bytes_of(file, last)?;
    let line = files.read_segment(file, offset, MAX_LINE_BYTES as u64 + 1)?;
    let is_next = |line| StoredRecord::unhashed(line).is_some_and(|it| it.line.seq == last + 1);
    let whole = memchr::memchr(b'\n', &line).and_then(|end| line.get(..end));
    Ok(whole.is_some_and(|line| !is_next(line)))
}

/// The first instant of the UTC day that is `days` days before `at`.
#[must_use]
pub fn day_before(at: Timestamp, days: u32) -> Timestamp {
    let length = Seconds::DAY.get() * 1_000_000;
    let day = (at.as_micros() / length).saturating_sub(days.into());
    Timestamp::from_micros(day * length).unwrap_or(at)
}

/// The number of the first record in the last segment that began before `day`, or else in the oldest of `segments`.
fn first_of(files: &LedgerFiles, segments: &[SegmentInfo], day: Timestamp) -> io::Result<u64> {
    let mut first = 1;
    for segment in segments.iter().rev() {
        first = segment.first_seq;
        let Some(line) = files.range(first, first)?.next() else {
            break;
        };
        let line = line.ok();
        let line = line.as_deref().map(Line::decode);
        if line.is_some_and(|it| it.is_ok_and(|it| it.timestamp < day)) {
            break;
        }
    }
    Ok(first)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a test damages files")]
mod tests {
    use super::*;
    use crate::records::log::book::RecordBook;
    use crate::records::log::draft::{RecordDraft, RecordDrafts, SharedFields};
    use crate::storage::LockTimeout;

    fn at(text: &str) -> Timestamp {
        Timestamp::parse_rfc3339(text).unwrap()
    }

    /// Records uses on a day, each by a name and an answer.
    fn record(book: &mut RecordBook, day: &str, uses: &[(&str, CheckReason)]) {
        let mut drafts = RecordDrafts::default();
        for (name, reason) in uses {
            let shared = SharedFields {
                context: Some(r#"{"happened_at":"then","subject":"another"}"#.into()),
                judgement: Some(format!(r#"{{"entry":1,"reason":"{reason}"}}"#)),
                model: Some(format!("{:?}", name.trim_start_matches("urn:"))),
                subject: name.starts_with("urn:").then(|| format!("{name:?}")),
                ..SharedFields::default()
            };
            drafts.push(&RecordDraft {
                kind: RecordKind::Prediction,
                happened_at: at(day),
                output: r#"{"model":"no","subject":"no"}"#,
                about: None,
                input: None,
                person: None,
                request: None,
                shared: &shared,
            });
        }

        let lines = drafts.chain(&mut book.tip(), at(day)).unwrap();
        book.write(&lines.unwrap()).unwrap();
    }

    fn shown(uses: &UseCounts) -> Vec<String> {
        let days = uses.names.iter().flat_map(|(name, uses)| {
            let days = uses.days.iter();
            days.map(move |(day, reasons)| {
                let day = &day.to_string()[..10];
                format!("{} {day} {reasons:?}", name.name)
            })
        });
        days.collect()
    }

    #[test]
    fn uses_are_counted_once_each_by_day_and_answer() {
        use CheckReason::{Granted, NoGrant};
        let dir = tempfile::tempdir().unwrap();
        let mut uses = UseCounts::default();
        uses.update(dir.path(), at("2026-06-01")).unwrap();
        assert_eq!(shown(&uses), [""; 0], "nobody has recorded anything");

        let mut book = RecordBook::open(dir.path(), LockTimeout::No).unwrap();
        let triage = "urn:model:triage";
        record(&mut book, "2026-01-05", &[(triage, NoGrant)]);
        record(
            &mut book,
            "2026-05-30",
            &[(triage, Granted), (triage, NoGrant)],
        );
        uses.update(dir.path(), at("2026-06-01")).unwrap();

        record(
            &mut book,
            "2026-06-01",
            &[("a shadow", NoGrant), (triage, Granted)],
        );
        let expected = [
            "a shadow 2026-06-01 {NoGrant: 1}",
            "urn:model:triage 2026-05-30 {NoGrant: 1, Granted: 1}",
            "urn:model:triage 2026-06-01 {Granted: 1}",
        ];
        for _ in 0..2 {
            uses.update(dir.path(), at("2026-06-01")).unwrap();
            assert_eq!(shown(&uses), expected);
        }

        // A day drops out once it is too old.
        uses.update(dir.path(), at("2026-08-28")).unwrap();
        assert_eq!(shown(&uses), [expected[0], expected[2]]);
    }

    /// Skipping damaged records would make it look as if nothing had been used.
    #[test]
    fn damaged_records_are_reported_and_not_skipped() {
        use CheckReason::NoGrant;
        let dir = tempfile::tempdir().unwrap();
        let mut book = RecordBook::open(dir.path(), LockTimeout::No).unwrap();
        for day in ["2026-05-30", "2026-05-31", "2026-06-01"] {
            record(&mut book, day, &[("a shadow", NoGrant)]);
        }

        let files = records_dir(dir.path()).join("ledger");
        let file = |number: u64| files.join(format!("{number:020}.jsonl"));
        let [may, june] = [1, 3].map(|number| std::fs::read_to_string(file(number)).unwrap());
        let second = may.find("\"seq\":2,").unwrap();
        let changed = |at: usize| format!("{}x{}", &may[..at], &may[at + 1..]);

        for (first, last, is_whole) in [
            (may.clone(), june.clone(), true),
            (may.clone(), june[..june.len() - 9].to_owned(), true),
            (changed(3), june.clone(), false),
            (changed(second), june.clone(), false),
            (may[..second - 7].to_owned(), june.clone(), false),
            (may.clone(), june.replace("\"seq\":3", "\"seq\":4"), false),
        ] {
            std::fs::write(file(1), first).unwrap();
            std::fs::write(file(3), last).unwrap();
            let counted = UseCounts::default().update(dir.path(), at("2026-06-01"));
            assert_eq!(counted.is_ok(), is_whole, "{counted:?}");
        }
    }

    #[test]
    fn names_beyond_the_limit_are_counted_together() {
        let dir = tempfile::tempdir().unwrap();
        let mut book = RecordBook::open(dir.path(), LockTimeout::No).unwrap();
        let names: Vec<String> = (0..MOST_NAMES + 5)
            .map(|it| format!("model {it}"))
            .collect();
        let named: Vec<_> = names
            .iter()
            .map(|it| (it.as_str(), CheckReason::NoGrant))
            .collect();
        record(&mut book, "2026-06-01", &named);
        let mut uses = UseCounts::default();
        uses.update(dir.path(), at("2026-06-01")).unwrap();
        let others = uses.names.iter().find(|(name, _)| name.name == "others");
        let count = others.unwrap().1.days.values().next().unwrap()[&CheckReason::NoGrant];
        assert_eq!((uses.names.len(), count), (MOST_NAMES + 1, 5));
    }
}
