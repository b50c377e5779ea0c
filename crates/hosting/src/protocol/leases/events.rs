//! What goes into the records about a lease: the start, the sightings and the end of a process, and a denied end.

use super::lease::{Lease, LeaseEnd, Point, Stored};
use althing::internal::confirmation::TIME_TO_STOP;
use althing::internal::records::{DeniedRequest, day_before};
use althing::records::{EventKind, RecordEvent};
use althing::{State, Timestamp};

impl Lease {
    /// The record of its start. Only processes get one, because calls and streams are recorded as uses.
    pub(crate) fn start_event(&self, state: &State) -> Option<RecordEvent> {
        if self.point != Point::Run {
            return None;
        }
        let event = self.event(EventKind::Started, self.recorded_start(state));
        Some(event.with_detail("run").with_request(self.request()))
    }

    /// Its end, if that goes into the records: it is a process, or was denied.
    pub(crate) fn notable_end(&self) -> Option<&LeaseEnd> {
        self.end
            .as_ref()
            .filter(|end| end.denied || self.point == Point::Run)
    }

    pub(crate) fn stop_event(&self, state: &State) -> Option<RecordEvent> {
        let end = self.notable_end()?;
        let mut event = self
            .later_event(EventKind::Stopped, end.at, state)
            .with_detail(&end.cause)
            .with_last_seen(end.is_inferred().then(|| self.known_until()));
        if let Some(decision) = end.decision {
            event = event.with_decision(decision);
        }
        Some(event)
    }

    /// By a slow clock, a process that resumes at once would seem to start before the lift that allowed it.
    fn recorded_start(&self, state: &State) -> Timestamp {
        self.started_at
            .max(state.proposals.last_decision_by(self.entry))
    }

    fn request(&self) -> Option<DeniedRequest> {
        DeniedRequest::new(self.kind, &Self::context_from(&self.context))
    }

    /// An event that repeats the start of a process, because that record may be pruned, and grants may have named more
    /// keys of its context since.
    fn later_event(&self, kind: EventKind, at: Timestamp, state: &State) -> RecordEvent {
        let event = self.event(kind, at);
        if self.point != Point::Run {
            return event;
        }
        event
            .with_start(self.recorded_start(state))
            .with_request(self.request())
    }

    fn event(&self, kind: EventKind, at: Timestamp) -> RecordEvent {
        let event = RecordEvent::new(kind, at)
            .with_run(self.id)
            .with_subject(self.subject.clone());
        self.grant.into_iter().fold(event, RecordEvent::with_grant)
    }

    fn was_denied_at(&self, at: Timestamp, state: &State) -> bool {
        let (_, verdict) = self.ask(|question| question.in_history(state, at));
        !verdict.is_allowed()
    }
}

impl Stored {
    /// The record that its process is still running, if that tells an auditor more than the one of `last_recorded`.
    pub(crate) fn sighting(&self, last_recorded: Timestamp, state: &State) -> Option<RecordEvent> {
        let sighting = self.latest_sighting(last_recorded, state)?;
        let lease = &self.lease;
        let seen = lease.known_until();

        // A report covers whole days.
        let is_new_day = day_before(seen, 0) > last_recorded;
        // Such a lease gets no end until an operator clears it.
        let is_last = self.is_lost && lease.expires_at().is_none();
        let earlier = seen.shifted(-(TIME_TO_STOP.get() as i64) * 1_000_000);
        let is_overrun = earlier >= last_recorded
            && lease.was_denied_at(earlier, state)
            && lease.was_denied_at(seen, state);
        (is_new_day || is_last || is_overrun).then_some(sighting)
    }

    /// The record that its process is still running, if it was seen after `last_recorded`.
    pub(crate) fn latest_sighting(
        &self,
        last_recorded: Timestamp,
        state: &State,
    ) -> Option<RecordEvent> {
        let lease = &self.lease;
        let seen = lease.known_until();
        let is_news = lease.point == Point::Run && lease.end.is_none() && seen > last_recorded;
        is_news.then(|| lease.later_event(EventKind::Running, seen, state))
    }
}
