//! Calls that ran after a stop, and of which only their records tell.
//!
//! A model can run without a lease, as while its server restarts, or with quick calls at a member that is cut off. Each
//! such call counts as a lease that began and ended at the time of its record, so that the confirmation covers it.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::count::Stop;
use super::lease::{Lease, Point, RECORDED};
use crate::protocol::clocks::shifted;
use althing::authorization::Authorizer;
use althing::records::{Assessment, Assessor, RecordKind, RecordMark, StoredRecord};
use althing::rules::grants::CheckReason;
use althing::{Digest, GrantId, GrantKind, ProposalId, State, Subject, Timestamp};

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
        let (Some(subject), Some(kind)) = (record.subject(), grant_kind(record.kind)) else {
            return;
        };
        // The caller's clock may be ahead.
        let at = record.happened_at.min(record.line.timestamp);
        let lease = lease_of(kind, subject, Lease::pairs(&record.context()), at);
        self.add_call(lease, record.grant(), record.reason);
    }

    /// Adds a call whose record has been waiting in the Python package's spool since `at`, just after its end. Its
    /// service may never run again to deliver it. `target` is the path and query to which it would be posted.
    pub(crate) fn add_spooled(&mut self, at: Timestamp, target: &str) {
        let Some(lease) = spooled_call(at, target) else {
            return;
        };
        let (_, verdict) = lease.ask(|it| it.in_history(self.authorizer.state(), at));
        if !verdict.is_allowed() {
            self.add_call(lease, None, None);
        }
    }

    /// Without a `reason`, the call gets the one that its record is going to have, so that the two count as one.
    fn add_call(&mut self, mut lease: Lease, grant: Option<GrantId>, reason: Option<CheckReason>) {
        let state = self.authorizer.state();
        let stops = self.stops.iter();
        let causes = stops.filter(|stop| has_disallowed(stop, &lease, state));
        let Some(stop) = causes.max_by_key(|stop| stop.at) else {
            return;
        };

        // Contexts are left out of the id, because each call may have its own, and a backlog would fill the table.
        let grant = grant.filter(|_| reason == Some(CheckReason::Granted));
        let reason = reason.unwrap_or(stop.reason).to_string();
        let key = serde_json::json!([stop.proposal, lease.subject, grant, reason]);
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

const fn grant_kind(kind: RecordKind) -> Option<GrantKind> {
    match kind {
        RecordKind::Prediction => Some(GrantKind::Model),
        RecordKind::Action => Some(GrantKind::Agent),
        _ => None,
    }
}

/// Reads a target such as `/v1/records/prediction?subject=urn%3Amodel%3Ax&context=env%3Dprod`.
fn spooled_call(at: Timestamp, target: &str) -> Option<Lease> {
    let (kind, query) = target.strip_prefix("/v1/records/")?.split_once('?')?;
    let (mut subject, mut context) = (None, BTreeMap::new());
    for (name, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
        let value = value.replace('+', " ");
        let value = percent_decode_str(&value).decode_utf8_lossy();
        match (name, value.split_once('=')) {
            ("subject", _) => subject = value.parse().ok(),
            ("context", Some((key, value))) => {
                context.insert(key.to_owned(), value.to_owned());
            }
            _ => {}
        }
    }
    Some(lease_of(
        grant_kind(kind.parse().ok()?)?,
        subject?,
        context,
        at,
    ))
}

fn lease_of(
    kind: GrantKind,
    subject: Subject,
    context: BTreeMap<String, String>,
    at: Timestamp,
) -> Lease {
    let lease = Lease {
        id: Uuid::nil(),
        // Earlier releases could not read another kind of point, and none is shown once its lease has ended.
        point: Point::Python,
        kind,
        subject,
        context,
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
    lease.ended(at, RECORDED, false)
}
