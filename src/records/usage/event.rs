//! Evidence of enforcement and of operators' actions, kept apart from uses (REC-7).

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::refusals::DeniedRequest;
use crate::records::log::book::RecordBook;
use crate::records::log::draft::{RecordDraft, RecordDrafts, SharedFields};
use crate::records::log::marks::Marks;
use crate::records::{RecordKind, RecordMark, RecordsError};
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::storage::LockTimeout;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::scope::Context;
use crate::values::text::named_enum;
use crate::values::time::Timestamp;

pub(crate) const MAX_DETAIL_CHARS: usize = 1_024;

/// The number of stops, of running processes and of denial reports that a summary keeps for each subject.
const MAX_TIMES: usize = 256;

named_enum! {
    /// What a [`RecordEvent`] reports.
    #[non_exhaustive]
    EventKind, "an event kind",
    {
        /// A supervised process started.
        Started = "started",
        /// A supervised process or a stream stopped.
        Stopped = "stopped",
        /// Attempts were denied and did not run.
        Denied = "denied",
        /// An operator blocked the subject.
        Blocked = "blocked",
        /// An operator lifted a block.
        Unblocked = "unblocked",
        /// An operator overrode an unavailable state.
        OverrideStarted = "override-started",
        /// An operator ended an override.
        OverrideEnded = "override-ended",
        /// A person's key was destroyed.
        Erased = "erased",
        /// This installation signed a confirmation of a stop.
        Confirmed = "confirmed",
        /// An operator marked an import as mistaken. See [`Retraction`](crate::records::Retraction).
        Retracted = "retracted",
        /// The records were restored from a backup. See [`RecordRestore`](crate::records::RecordRestore).
        Restored = "restored",
        /// The server refused a batch of spans, so its calls may be missing. The detail is the error code.
        BatchRefused = "batch-refused",
        /// A person says that a stopped use was switched off by hand. It is never a confirmation.
        SwitchedOff = "switched-off",
        /// An import skipped rows that it could not read. The count says how many.
        RowsSkipped = "rows-skipped",
        /// A supervised process was still running.
        Running = "running",
    }
}

/// An event at this installation. It has no verdict and never counts as a use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordEvent {
    event: EventKind,
    at: Timestamp,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<Subject>,
    #[serde(skip_serializing_if = "Option::is_none")]
    count: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    run: Option<Uuid>,
    #[serde(skip_serializing_if = "Option::is_none")]
    grant: Option<GrantId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    decision: Option<ProposalId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<DeniedRequest>,
    /// The grant that would have allowed a denied request, had it not ended. A receipt would take `grant` as its basis.
    #[serde(skip_serializing_if = "Option::is_none")]
    ended_grant: Option<GrantId>,
    /// If an end was not observed: when the work was last known to be running.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_seen: Option<Timestamp>,
    /// In the later events of a process, so that they don't depend on the record of its start, which may be pruned.
    #[serde(skip_serializing_if = "Option::is_none")]
    started_at: Option<Timestamp>,
    /// In the same events: the last entry of the ledger whose grants decided which keys `request` has kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    entry: Option<u64>,
    /// In a confirmation: how far this installation's clock was ahead of the host's. It is negative for a slow clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    clock_ahead_ms: Option<i64>,
}

impl RecordEvent {
    /// The detail of a [`Stopped`](EventKind::Stopped) event that an operator declared, because no wrapper saw the
    /// process end.
    pub const CLEARED: &'static str = "cleared";

    /// Creates an event that happened once.
    #[must_use]
    pub const fn new(kind: EventKind, at: Timestamp) -> Self {
        Self {
            event: kind,
            at,
            subject: None,
            count: None,
            detail: None,
            run: None,
            grant: None,
            decision: None,
            request: None,
            ended_grant: None,
            last_seen: None,
            started_at: None,
            entry: None,
            clock_ahead_ms: None,
        }
    }

    /// Sets the model or agent.
    #[must_use]
    pub fn with_subject(mut self, subject: Subject) -> Self {
        self.subject = Some(subject);
        self
    }

    /// Sets the number of occurrences that this event aggregates.
    #[must_use]
    pub const fn with_count(mut self, count: u64) -> Self {
        self.count = Some(count);
        self
    }

    /// Sets a reason or note. Its first 1,024 characters are recorded, unencrypted.
    #[must_use]
    pub fn with_detail(mut self, detail: impl Into<String>) -> Self {
        self.detail = Some(detail.into());
        self
    }

    /// Sets the id that pairs the start of a process with its stop.
    #[must_use]
    pub const fn with_run(mut self, run: Uuid) -> Self {
        self.run = Some(run);
        self
    }

    /// Sets the grant that the process or stream ran under.
    #[must_use]
    pub const fn with_grant(mut self, grant: GrantId) -> Self {
        self.grant = Some(grant);
        self
    }

    /// Sets the freeze or revocation that the event follows from.
    #[must_use]
    pub const fn with_decision(mut self, decision: ProposalId) -> Self {
        self.decision = Some(decision);
        self
    }

    pub(super) const fn with_entry(mut self, entry: Option<u64>) -> Self {
        self.entry = entry;
        self
    }

    pub(super) const fn entry(&self) -> Option<u64> {
        self.entry
    }

    /// When the event's process started, if it says so.
    pub(super) const fn started_at(&self) -> Option<Timestamp> {
        match self.event {
            EventKind::Started => Some(self.at),
            _ => self.started_at,
        }
    }

    /// For an end: until when the work is known to have run. Earlier releases did not note that for an inferred end.
    pub(super) fn known_until(&self) -> Option<Timestamp> {
        match self.detail().is_some_and(Self::is_inferred_end) {
            true => self.last_seen,
            false => Some(self.at),
        }
    }

    pub(super) const fn clock_ahead_ms(&self) -> Option<i64> {
        self.clock_ahead_ms
    }

    pub(super) const fn run(&self) -> Option<Uuid> {
        self.run
    }

    pub(super) const fn ended_grant(&self) -> Option<GrantId> {
        self.ended_grant
    }

    /// Whether the subject is a model or an agent. Without a request, only its name can tell.
    pub(super) fn subject_kind(&self) -> GrantKind {
        let is_agent = match (&self.request, &self.subject) {
            (Some(request), _) => request.kind != GrantKind::Model,
            (None, subject) => subject
                .iter()
                .any(|it| it.as_str().starts_with("urn:agent:")),
        };
        if is_agent {
            GrantKind::Agent
        } else {
            GrantKind::Model
        }
    }

    /// Keeps only the context values that grants name, as the record of a call does. The others may name a person, and
    /// no erasure would reach them. `is_erasable` is the log's setting, under which only a process keeps any.
    pub(crate) fn without_private_context(
        mut self,
        state: Option<&State>,
        is_erasable: bool,
    ) -> Self {
        if is_erasable && self.started_at().is_none() {
            self.request = None;
        }
        self.entry = self.started_at.and(state).map(|state| state.entries);
        let named = |request: DeniedRequest| Some(request.named_by(state?, self.subject.as_ref()?));
        self.request = self.request.take().and_then(named);
        self
    }

    /// What was denied or started. An event that a client has posted may hold more than the limit.
    pub(super) fn request(&self) -> Option<DeniedRequest> {
        let request = self.request.as_ref()?;
        DeniedRequest::new(request.kind, &request.context)
    }

    /// Returns the grant that the process or stream ran under.
    #[must_use]
    pub const fn grant(&self) -> Option<GrantId> {
        self.grant
    }

    /// Returns the freeze or revocation that the event follows from.
    #[must_use]
    pub const fn decision(&self) -> Option<ProposalId> {
        self.decision
    }

    /// Returns what happened.
    #[must_use]
    pub const fn kind(&self) -> EventKind {
        self.event
    }

    /// Returns the time of the last occurrence.
    #[must_use]
    pub const fn at(&self) -> Timestamp {
        self.at
    }

    /// Returns the model or agent.
    #[must_use]
    pub const fn subject(&self) -> Option<&Subject> {
        self.subject.as_ref()
    }

    /// Returns the number of occurrences.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.count.unwrap_or(1)
    }

    /// Returns the reason or note.
    #[must_use]
    pub fn detail(&self) -> Option<&str> {
        self.detail.as_deref()
    }

    /// Records this event durably without opening the ledger. For frequent events, use
    /// [`Records::append_events`](crate::records::Records::append_events).
    ///
    /// # Errors
    /// [`RecordsError`] if the records cannot be written.
    pub fn record(
        &self,
        ledger: &Path,
        wait: LockTimeout,
        now: Timestamp,
    ) -> Result<(), RecordsError> {
        self.write(&mut RecordBook::open(ledger, wait)?, now)
    }

    pub(crate) fn write(&self, book: &mut RecordBook, now: Timestamp) -> Result<(), RecordsError> {
        let mut drafts = RecordDrafts::default();
        self.draft(&mut drafts);
        let lines = drafts.chain(&mut book.tip(), now)?;
        lines.map_or(Ok(()), |lines| book.write(&lines))
    }

    pub(crate) fn draft(&self, drafts: &mut RecordDrafts) {
        let detail = self
            .detail()
            .map(|text| text.chars().take(MAX_DETAIL_CHARS).collect());
        let shortened = Self {
            detail,
            request: self.request(),
            ..self.clone()
        };
        self.draft_as(&serde_json::json!(shortened).to_string(), drafts);
    }

    pub(crate) fn draft_as(&self, output: &str, drafts: &mut RecordDrafts) {
        let marks = Marks::default().with(RecordMark::Event, true);
        drafts.push(&RecordDraft {
            // Released readers accept this kind and do not count it as a use.
            kind: RecordKind::FollowUp,
            happened_at: self.at,
            output,
            about: None,
            input: None,
            person: None,
            request: None,
            shared: &SharedFields {
                context: marks.encode(&Context::default()),
                subject: self
                    .subject()
                    .map(|subject| serde_json::json!(subject).to_string()),
                ..SharedFields::default()
            },
        });
    }
}

#[doc(hidden)]
impl RecordEvent {
    /// The detail of an end that follows from a lease's expiry. Earlier releases know this name, and would take any
    /// other for an end that was observed.
    pub const KILLED: &'static str = "killed";

    /// The detail with which the Python package ends the lease of a process that has died. Merged leases have it too.
    pub const PROCESS_ENDED: &'static str = "process ended";

    /// Returns whether an end with this detail was not observed, so that the work may have ended earlier.
    #[must_use]
    pub fn is_inferred_end(detail: &str) -> bool {
        [Self::CLEARED, Self::KILLED, Self::PROCESS_ENDED].contains(&detail)
    }

    /// Sets what was denied, or what a process was started with. The keys that grants name are recorded unencrypted.
    #[must_use]
    pub fn with_request(mut self, request: Option<DeniedRequest>) -> Self {
        self.request = request;
        self
    }

    /// Adds the grant that would have allowed a denied request, had it not ended.
    #[must_use]
    pub const fn with_ended_grant(mut self, grant: Option<GrantId>) -> Self {
        self.ended_grant = grant;
        self
    }

    /// Adds to an end that was not observed the time at which the work was last known to be running.
    #[must_use]
    pub const fn with_last_seen(mut self, at: Option<Timestamp>) -> Self {
        self.last_seen = at;
        self
    }

    /// Adds to a confirmation how far this installation's clock is ahead of the host's.
    #[must_use]
    pub const fn with_clock_ahead_ms(mut self, millis: Option<i64>) -> Self {
        self.clock_ahead_ms = millis;
        self
    }

    /// Adds to a sighting or an end when its process started.
    #[must_use]
    pub const fn with_start(mut self, at: Timestamp) -> Self {
        self.started_at = Some(at);
        self
    }
}

/// A summary of one subject's events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enforcement {
    last: BTreeMap<EventKind, Timestamp>,
    stops: BTreeSet<Timestamp>,
    denied: BTreeMap<Timestamp, u64>,
    /// The start times of the processes that have no stop.
    running: BTreeMap<Uuid, Timestamp>,
    /// When an operator declared each silent process stopped.
    #[serde(default)]
    declared: BTreeMap<Uuid, Timestamp>,
}

impl Enforcement {
    /// Returns the time of the latest event of a kind. A stop that was only [declared](Self::last_declared) does not
    /// count.
    #[must_use]
    pub fn last(&self, kind: EventKind) -> Option<Timestamp> {
        self.last.get(&kind).copied()
    }

    /// Returns when an operator last declared that a silent process had stopped.
    #[must_use]
    pub fn last_declared(&self) -> Option<Timestamp> {
        self.declared.values().copied().max()
    }

    /// Returns the first stop at or after `time`, among the latest 256.
    #[must_use]
    pub fn first_stop_since(&self, time: Timestamp) -> Option<Timestamp> {
        self.stops.range(time..).next().copied()
    }

    /// Returns the start times of up to 256 processes whose stop was not recorded. They are still
    /// running, or their wrapper was killed.
    pub fn unstopped(&self) -> impl Iterator<Item = Timestamp> {
        self.running.values().copied()
    }

    /// Returns the number of attempts denied at or after `time`. Beyond 256 reports, the closest
    /// ones are merged, so the count can be too low if `time` falls within a run of denials.
    #[must_use]
    pub fn denied_since(&self, time: Timestamp) -> u64 {
        let counts = self.denied.range(time..).map(|(_, count)| *count);
        counts.fold(0, u64::saturating_add)
    }

    pub(crate) fn add(&mut self, event: &RecordEvent) {
        // Earlier releases could not read a summary that names this kind.
        if event.event == EventKind::Running {
            return;
        }
        if event.event == EventKind::Stopped && event.detail() == Some(RecordEvent::CLEARED) {
            let run = event.run.unwrap_or_default();
            self.running.remove(&run);
            return add_run(&mut self.declared, run, event.at);
        }

        let last = self.last.entry(event.event).or_insert(event.at);
        *last = event.at.max(*last);
        if event.event == EventKind::Stopped
            && self.stops.insert(event.at)
            && self.stops.len() > MAX_TIMES
        {
            self.stops.pop_first();
        }
        match (event.event, event.run) {
            (EventKind::Denied, _) => self.add_denied(event.at, event.count()),
            (EventKind::Started, Some(run)) => add_run(&mut self.running, run, event.at),
            (EventKind::Stopped, Some(run)) => {
                self.running.remove(&run);
                // The process had only lost contact, and has now reported its end itself.
                self.declared.remove(&run);
            }
            _ => {}
        }
    }

    fn add_denied(&mut self, at: Timestamp, count: u64) {
        let total = self.denied.entry(at).or_default();
        *total = total.saturating_add(count);
        let times = self.denied.keys().copied();
        let neighbors = times.clone().zip(times.skip(1));
        if self.denied.len() > MAX_TIMES
            && let Some((early, late)) =
                neighbors.min_by_key(|(early, late)| late.as_micros() - early.as_micros())
            && let Some(count) = self.denied.remove(&late)
        {
            self.add_denied(early, count);
        }
    }
}

fn add_run(runs: &mut BTreeMap<Uuid, Timestamp>, run: Uuid, at: Timestamp) {
    runs.insert(run, at);
    if runs.len() > MAX_TIMES
        && let Some((&oldest, _)) = runs.iter().min_by_key(|(_, at)| **at)
    {
        runs.remove(&oldest);
    }
}
