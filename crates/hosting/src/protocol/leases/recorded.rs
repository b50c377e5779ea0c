//! Calls that ran after a stop, and of which only their records tell.
//!
//! A model can run without a lease, as while its server restarts, or with quick calls at a member that is cut off. Each
//! such call counts as a lease that began and ended at the time of its record, so that the confirmation covers it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::count::Stop;
use super::lease::{Lease, Point, RECORDED};
use crate::protocol::clocks::shifted;
use althing::authorization::Authorizer;
use althing::records::{Assessment, Assessor, RecordKind, RecordMark, StoredRecord};
use althing::rules::grants::CheckReason;
use althing::{Digest, GrantKind, ProposalId, State, Timestamp};

/// A place in the records. Their times never decrease, and unlike their numbers, they are not reused after a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RecordPlace {
    pub(crate) recorded_at: Timestamp,
    pub(crate) record: u64,
}

impl RecordPlace {
    const fn before(recorded_at: Timestamp) -> Self {
        Self {
            recorded_at,
            record: 0,
        }
    }
}

/// How far the records have been searched, and for which stops.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Searched {
    /// Each with its date, which changes when it enters the ledger.
    stops: BTreeSet<(ProposalId, Timestamp)>,
    pub(crate) until: RecordPlace,
}

impl Searched {
    /// Where to go on with `stops`. A stop that is new here may be dated long ago, so the search returns to its date.
    pub(crate) fn resumed(&self, stops: &[Stop]) -> Self {
        let mut resumed = Self::up_to(self.until, stops);
        for (_, at) in resumed.stops.difference(&self.stops) {
            resumed.until = resumed.until.min(RecordPlace::before(*at));
        }
        resumed
    }

    /// The start for an installation that has never searched. The reports that an earlier release has made stand,
    /// because reading a month of records would hold up the next stop.
    pub(crate) fn first(stops: &[Stop], reported: &BTreeSet<ProposalId>, now: Timestamp) -> Self {
        let mut first = Self::up_to(RecordPlace::before(now), stops);
        first.stops.retain(|(stop, _)| reported.contains(stop));
        first
    }

    fn up_to(until: RecordPlace, stops: &[Stop]) -> Self {
        let stops = stops.iter().map(|stop| (stop.proposal, stop.at)).collect();
        Self { stops, until }
    }
}

/// Collects the latest call after each stop, for each subject and grant.
pub(crate) struct CallsAfterStops<'a> {
    stops: &'a [Stop],
    authorizer: &'a Authorizer,
    assessor: Assessor<'a>,
    latest: BTreeMap<Uuid, (&'a Stop, Lease)>,
}

impl<'a> CallsAfterStops<'a> {
    pub(crate) fn new(stops: &'a [Stop], authorizer: &'a Authorizer) -> Self {
        Self {
            stops,
            authorizer,
            // Retractions are for imports, which are left out anyway.
            assessor: Assessor::new(authorizer.state(), &[]),
            latest: BTreeMap::new(),
        }
    }

    pub(crate) fn add(&mut self, record: &StoredRecord<'_>) {
        if !self.was_disallowed(record) {
            return;
        }
        let Some(mut lease) = lease_of(record) else {
            return;
        };
        let state = self.authorizer.state();
        let stops = self.stops.iter();
        let causes = stops.filter(|stop| has_disallowed(stop, &lease, state));
        let Some(stop) = causes.max_by_key(|stop| stop.at) else {
            return;
        };

        // Contexts are left out of the id, because each call may have its own, and a backlog would fill the table.
        let reason = record.reason.map(|reason| reason.to_string());
        let key = serde_json::json!([stop.proposal, lease.subject, record.grant(), reason]);
        let hash = Digest::of(key.to_string().as_bytes());
        lease.id = Uuid::from_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default());

        let known = self.latest.get(&lease.id);
        if known.is_none_or(|(_, known)| known.started_at < lease.started_at) {
            self.latest.insert(lease.id, (stop, lease));
        }
    }

    /// The ended leases for the calls at which their stops were still in force.
    pub(crate) fn into_leases(self) -> Vec<Lease> {
        let mut leases = Vec::new();
        for (stop, lease) in self.latest.into_values() {
            if stop.applies_to(&lease, stop.start(Some(0)), self.authorizer) {
                leases.push(lease);
            }
        }
        leases
    }

    /// An imported log may be about any machine, and a verdict of the installation's own shows nothing about a stop.
    fn was_disallowed(&mut self, record: &StoredRecord<'_>) -> bool {
        let is_local = record.has(RecordMark::Unavailable) || record.has(RecordMark::Blocked);
        if !record.kind.is_judged() || is_local || record.mapping().is_some() {
            return false;
        }
        let assessment = self.assessor.assess(record).map(|found| found.assessment);
        matches!(
            assessment,
            Some(Assessment::AfterStop | Assessment::NotAllowed)
        )
    }
}

/// Returns whether the call came after the stop, and needs no other explanation than that stop or an earlier freeze.
fn has_disallowed(stop: &Stop, call: &Lease, state: &State) -> bool {
    if call.started_at < stop.at || !stop.covers(&call.subject, state) {
        return false;
    }
    let (_, before) = call.ask(|question| question.in_history(state, shifted(stop.at, -1)));
    matches!(before.reason, CheckReason::Granted | CheckReason::Frozen)
}

fn lease_of(record: &StoredRecord<'_>) -> Option<Lease> {
    // The caller's clock may be ahead.
    let at = record.happened_at.min(record.line.timestamp);
    let lease = Lease {
        id: Uuid::nil(),
        // Earlier releases could not read another kind of point, and none is shown once its lease has ended.
        point: Point::Python,
        kind: match record.kind {
            RecordKind::Action => GrantKind::Agent,
            _ => GrantKind::Model,
        },
        subject: record.subject()?,
        context: Lease::pairs(&record.context()),
        // The record itself is the evidence of that grant's use.
        grant: None,
        entry: 0,
        machine: "unknown".to_owned(),
        started_at: at,
        is_recorded: false,
        last_seen: None,
        renewed_with: None,
        term_ms: None,
        end: None,
    };
    Some(lease.ended(at, RECORDED, false))
}
