//! Calls around a stop, of which only their records tell.
//!
//! A model can run without a lease, as with quick calls, or while its server restarts. So a grant's calls after a stop
//! count as one ended lease that runs from the first to the last of them, and those of the minute before as another.
//! Each such lease names its stop, and counts for no other.
//!
//! A lease can only widen, because a server may get its versions in any order. So imported calls have leases of their
//! own, which a retraction voids. The calls that remain then get new ones.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::count::Stop;
use super::lease::{IMPORTED, Lease, Point, RECORDED, RECORDED_EARLIER, derived_id};
use althing::authorization::Authorizer;
use althing::records::{Assessment, Assessor, RecordKind, RecordMark, Retraction, StoredRecord};
use althing::rules::grants::CheckReason;
use althing::{GrantId, GrantKind, ProposalId, Subject, Timestamp};

/// For how long before a stop a call shows that its grant was in use, in microseconds.
const IN_USE: i64 = 60_000_000;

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
    /// The time of the last retraction that the search knew.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retracted_at: Option<Timestamp>,
    /// The leases for this installation's imported calls since then, each with its stop.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    imported: BTreeMap<Uuid, ProposalId>,
}

impl Searched {
    /// Where to go on with `stops`. A stop that is new here may be dated long ago, so the search returns to its date.
    pub(crate) fn resumed(&self, stops: &[Stop]) -> Self {
        let mut resumed = Self::up_to(self.until, stops);
        for (_, at) in resumed.stops.difference(&self.stops) {
            resumed.until = resumed.until.min(RecordPlace::before(search_start(*at)));
        }
        resumed.retracted_at = self.retracted_at;
        resumed.imported = self.imported.clone();
        let is_recent = |id| stops.iter().any(|stop| stop.proposal == id);
        resumed.imported.retain(|_, stop| is_recent(*stop));
        resumed
    }

    /// After a new retraction, returns the leases to void, and goes back to the dates of their stops.
    pub(crate) fn follow_retractions(&mut self, retractions: &[Retraction]) -> Vec<Uuid> {
        let latest = retractions.iter().map(Retraction::at).max();
        if latest <= self.retracted_at {
            return Vec::new();
        }
        self.retracted_at = latest;

        let voided = std::mem::take(&mut self.imported);
        for (stop, at) in &self.stops {
            if voided.values().any(|own| own == stop) {
                self.until = self.until.min(RecordPlace::before(search_start(*at)));
            }
        }
        voided.into_keys().collect()
    }

    /// Notes a lease that the search has found, in case it has to be voided.
    pub(crate) fn note(&mut self, lease: &Lease) {
        if lease.is_imported_call()
            && let Some(stop) = lease.end.as_ref().and_then(|end| end.decision)
        {
            self.imported.insert(lease.id, stop);
        }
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
        Self {
            stops,
            until,
            retracted_at: None,
            imported: BTreeMap::new(),
        }
    }
}

/// A recorded call.
struct Call {
    /// Its question and its time.
    lease: Lease,
    /// The grant and the verdict in its record.
    grant: Option<GrantId>,
    reason: Option<CheckReason>,
    is_imported: bool,
}

/// What decides whether a call can matter to a stop. It is much quicker to read than the call.
#[derive(Clone, Copy)]
struct Timing {
    at: Timestamp,
    /// The last entry that its answer rested on, if that is known.
    entry: Option<u64>,
    /// Whether today's ledger allows it.
    is_allowed: bool,
}

impl Timing {
    /// Returns whether the caller's installation had not heard of a recorded stop.
    fn is_unaware_of(self, stop: &Stop) -> bool {
        matches!((self.entry, stop.entry), (Some(known), Some(decided)) if known < decided)
    }

    /// The ledger does not deny a call after a pending stop's ballot, so that call ran before the stop had arrived.
    fn precedes(self, stop: &Stop) -> bool {
        self.at < stop.at || (self.is_allowed && stop.entry.is_none())
    }

    fn may_concern(self, stop: &Stop) -> bool {
        self.at >= search_start(stop.at)
            && (self.precedes(stop) || !self.is_allowed || self.is_unaware_of(stop))
    }
}

/// What sets the ids of leases for imported calls apart from voided ones, and from those of other machines.
#[derive(Clone, Copy)]
struct Imports {
    installation: Uuid,
    retracted_at: Option<Timestamp>,
}

/// A stop, with the calls that it concerns.
struct StopCalls<'a> {
    stop: &'a Stop,
    possible_ends: OnceCell<Vec<Timestamp>>,
    /// By subject, grant and verdict. Contexts are left out, because each call may have its own, and a backlog would
    /// fill the table of leases.
    series: BTreeMap<(Subject, Option<GrantId>, &'static str), Lease>,
}

impl StopCalls<'_> {
    fn add(&mut self, call: &Call, timing: Timing, authorizer: &Authorizer) {
        let cause = match self.cause_of(&call.lease, timing, authorizer) {
            Some(RECORDED) if call.is_imported => IMPORTED,
            Some(cause) if !call.is_imported => cause,
            // An imported log may be about any machine, so it does not show that something was running here.
            _ => return,
        };
        let mut lease = call.lease.clone().ended(timing.at, cause, false);
        if let Some(end) = &mut lease.end {
            end.decision = Some(self.stop.proposal);
        }

        // A spooled call gets the verdict that its record is going to have, so that the two count as one.
        let verdict = match cause {
            RECORDED => call.reason.unwrap_or(self.stop.reason).name(),
            _ => cause,
        };
        let grant = call
            .grant
            .filter(|_| call.reason == Some(CheckReason::Granted));
        self.series
            .entry((lease.subject.clone(), grant, verdict))
            .and_modify(|known| known.add_calls(&lease))
            .or_insert(lease);
    }

    /// Whether the call counts before the stop, after it, or not at all.
    fn cause_of(
        &self,
        call: &Lease,
        timing: Timing,
        authorizer: &Authorizer,
    ) -> Option<&'static str> {
        let stop = self.stop;
        let state = authorizer.state();
        if !timing.may_concern(stop)
            || !stop.covers(&call.subject, state)
            || !stop.is_denied(call, authorizer, stop.at)
        {
            return None;
        }

        let (_, before) = call.ask(|question| question.in_history(state, stop.at.shifted(-1)));
        if timing.precedes(stop) {
            return before.is_allowed().then_some(RECORDED_EARLIER);
        }
        // A call that needs another explanation than this stop or an earlier freeze is no matter of the stop.
        if !matches!(before.reason, CheckReason::Granted | CheckReason::Frozen) {
            return None;
        }
        // A service that has not heard of a freeze runs on past the lift, and so has outlasted it.
        if timing.is_unaware_of(stop) {
            return Some(RECORDED);
        }
        let ends = self.possible_ends.get_or_init(|| stop.possible_ends(state));
        (!stop.allows_at_any(ends, call, authorizer, timing.at)).then_some(RECORDED)
    }

    fn into_leases(self, imports: Imports) -> impl Iterator<Item = Lease> {
        let proposal = self.stop.proposal;
        self.series
            .into_iter()
            .map(move |((subject, grant, verdict), mut lease)| {
                let mut key = serde_json::json!([proposal, subject, grant, verdict]);
                if lease.is_imported_call() {
                    key = serde_json::json!([key, imports.installation, imports.retracted_at]);
                }
                lease.id = derived_id(&key);
                lease
            })
    }
}

/// Collects the calls around each stop.
pub(crate) struct CallsAroundStops<'a> {
    stops: Vec<StopCalls<'a>>,
    authorizer: &'a Authorizer,
    assessor: Assessor<'a>,
}

impl<'a> CallsAroundStops<'a> {
    pub(crate) fn new(
        stops: &'a [Stop],
        authorizer: &'a Authorizer,
        retractions: &'a [Retraction],
    ) -> Self {
        let without_calls = |stop| StopCalls {
            stop,
            possible_ends: OnceCell::new(),
            series: BTreeMap::new(),
        };
        Self {
            stops: stops.iter().map(without_calls).collect(),
            authorizer,
            assessor: Assessor::new(authorizer.state(), retractions),
        }
    }

    pub(crate) fn add(&mut self, record: &StoredRecord<'_>) {
        let Some(timing) = self.timing_of(record) else {
            return;
        };
        if !self.stops.iter().any(|it| timing.may_concern(it.stop)) {
            return;
        }
        let (Some(subject), Some(kind)) = (record.subject(), grant_kind(record.kind)) else {
            return;
        };
        let mut call = Call {
            lease: lease_of(kind, subject, Lease::pairs(&record.context()), timing.at),
            grant: record.grant(),
            reason: record.reason,
            is_imported: record.mapping().is_some(),
        };
        // A row without a time may be from long before its recording, so it does not show that anything still runs.
        let is_dated = !record.has(RecordMark::Undated) && !record.has(RecordMark::DoubtfulTime);
        if call.is_imported && is_dated {
            call.lease.last_seen = Some(timing.at);
        }
        self.add_call(&call, timing);
    }

    /// Adds a call whose record has been waiting in the Python package's spool since `at`, just after its end. Its
    /// service may never run again to deliver it. `target` is the path and query to which it would be posted.
    pub(crate) fn add_spooled(&mut self, at: Timestamp, target: &str) {
        let Some(lease) = spooled_call(at, target) else {
            return;
        };
        let (_, verdict) = lease.ask(|it| it.in_history(self.authorizer.state(), at));
        if verdict.is_allowed() {
            return;
        }
        let call = Call {
            lease,
            grant: None,
            reason: None,
            is_imported: false,
        };
        let timing = Timing {
            at,
            entry: None,
            is_allowed: false,
        };
        self.add_call(&call, timing);
    }

    fn add_call(&mut self, call: &Call, timing: Timing) {
        for stop in &mut self.stops {
            stop.add(call, timing, self.authorizer);
        }
    }

    /// `installation` is any id that only this installation has.
    pub(crate) fn into_leases(self, installation: Uuid, searched: &Searched) -> Vec<Lease> {
        let imports = Imports {
            installation,
            retracted_at: searched.retracted_at,
        };
        let stops = self.stops.into_iter();
        stops.flat_map(|it| it.into_leases(imports)).collect()
    }

    /// A verdict of the installation's own shows nothing about a stop.
    fn timing_of(&mut self, record: &StoredRecord<'_>) -> Option<Timing> {
        let is_local = record.has(RecordMark::Unavailable) || record.has(RecordMark::Blocked);
        if !record.kind.is_judged() || is_local {
            return None;
        }
        let is_allowed = match self.assessor.assess(record)?.assessment {
            Assessment::Allowed => true,
            Assessment::AfterStop | Assessment::NotAllowed => false,
            _ => return None,
        };
        Some(Timing {
            // The caller's clock may be ahead.
            at: record.happened_at.min(record.line.timestamp),
            entry: record.entry(),
            is_allowed,
        })
    }
}

fn search_start(stop_at: Timestamp) -> Timestamp {
    stop_at.shifted(-IN_USE)
}

const fn grant_kind(kind: RecordKind) -> Option<GrantKind> {
    match kind {
        RecordKind::Prediction => Some(GrantKind::Model),
        RecordKind::Action => Some(GrantKind::Agent),
        _ => None,
    }
}

/// Reads a target such as `/v1/records/prediction?subject=urn%3Amodel%3Ax&context=env%3Dprod`.
pub(crate) fn spooled_call(at: Timestamp, target: &str) -> Option<Lease> {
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
    Lease {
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
    }
}
