//! What the records say about one supervised process.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::clock::WrongClock;
use super::event::{EventKind, RecordEvent};
use super::refusals::DeniedRequest;
use super::uses::{UNNAMED, UsedName};
use crate::rules::kind::GrantKind;
use crate::values::id::{GrantId, Subject};
use crate::values::time::Timestamp;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Process {
    pub(super) subject: Option<Subject>,
    pub(super) kind: GrantKind,
    /// `None` if only an end is known, which may as well be that of a stream.
    pub(super) started_at: Option<Timestamp>,
    pub(super) first_grant: Option<GrantId>,
    pub(super) latest_grant: Option<GrantId>,
    /// What its wrapper asks, with the keys that grants named as of `entry`, or else as of its grant.
    pub(super) request: Option<DeniedRequest>,
    pub(super) entry: Option<u64>,
    /// The last time at which it is known to have been running.
    pub(super) last_seen: Timestamp,
    /// The same without its start, which a slow clock dates forward to the decision that allowed it.
    #[serde(default)]
    sighted_at: Option<Timestamp>,
    /// Its recorded end. If nobody observed that, it may have ended at any time since `last_seen`.
    pub(super) end: Option<Timestamp>,
}

impl Process {
    /// What one event says. `None` unless it is a start, a sighting or an end.
    pub(super) fn of(event: &RecordEvent) -> Option<Self> {
        let (seen, end) = match event.kind() {
            EventKind::Started | EventKind::Running => (Some(event.at()), None),
            EventKind::Stopped => (event.known_until(), Some(event.at())),
            _ => return None,
        };
        let sighted_at = match event.kind() {
            EventKind::Started => None,
            _ => seen,
        };
        Some(Self {
            subject: event.subject().cloned(),
            kind: event.subject_kind(),
            started_at: event.started_at(),
            first_grant: event.grant(),
            latest_grant: event.grant(),
            request: event.request(),
            entry: event.entry(),
            last_seen: seen.max(event.started_at()).unwrap_or(Timestamp::EARLIEST),
            sighted_at,
            end,
        })
    }

    /// Adds what later records say.
    pub(super) fn add(&mut self, later: Self) {
        // A process that was taken for dead can turn up again, and report its own end.
        let is_alive = self.end.is_some_and(|end| end < later.last_seen);
        if later.end.is_some() || is_alive {
            self.end = later.end;
        }
        self.last_seen = self.last_seen.max(later.last_seen);
        self.sighted_at = self.sighted_at.max(later.sighted_at);
        self.started_at = self.started_at.or(later.started_at);
        self.subject = self.subject.take().or(later.subject);
        self.first_grant = self.first_grant.or(later.first_grant);
        self.latest_grant = later.latest_grant.or(self.latest_grant);
        if later.request.is_some() {
            self.kind = later.kind;
            self.request = later.request;
            self.entry = later.entry;
        }
    }

    /// The same process with its times on the host's clock. The start is never moved forward, because it may have been
    /// already.
    pub(super) fn by_host_clock(&self, clock: WrongClock) -> Self {
        let started_at = self.started_at.map(|at| at.min(clock.host_time(at)));
        let sighted_at = self.sighted_at.map(|at| clock.host_time(at));
        Self {
            started_at,
            sighted_at,
            last_seen: sighted_at.max(started_at).unwrap_or(Timestamp::EARLIEST),
            end: self.end.map(|at| clock.host_time(at)),
            ..self.clone()
        }
    }

    /// By when it had ended; the maximum if that is unknown.
    pub(super) fn ended_by(&self) -> Timestamp {
        self.end.unwrap_or(Timestamp::MAX).max(self.last_seen)
    }

    pub(super) fn name(&self) -> UsedName {
        UsedName {
            kind: self.kind,
            name: self
                .subject
                .as_ref()
                .map_or(UNNAMED, Subject::as_str)
                .to_owned(),
        }
    }

    /// One event that says the same as all of its records, if it has no end.
    pub(super) fn as_sighting(&self, run: Uuid) -> Option<RecordEvent> {
        if self.end.is_some() {
            return None;
        }
        let mut event = RecordEvent::new(EventKind::Running, self.last_seen)
            .with_run(run)
            .with_start(self.started_at?)
            .with_request(self.request.clone())
            .with_entry(self.entry);
        if let Some(subject) = &self.subject {
            event = event.with_subject(subject.clone());
        }
        if let Some(grant) = self.latest_grant {
            event = event.with_grant(grant);
        }
        Some(event)
    }
}
