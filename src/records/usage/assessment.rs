//! Reads a record against today's ledger (REC-16). Every output shows this result.
//!
//! A stored verdict says what the writer knew. The writer may not have heard of a stop or an approval yet, so neither a
//! stored yes nor a stored no can be taken at its word.

mod call;
pub(crate) mod lifetime;
mod stops;

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::clock::{ClockOffsets, WrongClock};
use super::covering::CoveringGrant;
use super::judgement::{RecentAnswers, has_earlier_grant};
use crate::authorization::history::entry_of;
use crate::records::import::log_line::unquoted;
use crate::records::import::subjects::known_subject;
use crate::records::log::retraction::is_retracted;
use crate::records::{
    EventKind, RecordEvent, RecordKind, RecordMark, Retraction, StoredRecord, is_late,
};
use crate::rules::grants::CheckReason;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::id::GrantId;
use crate::values::text::named_enum;
use crate::values::time::Timestamp;
use call::{Call, Permission};

/// How long a stop may take to arrive before the calls after it need attention, in microseconds.
const NORMAL_DELAY: u64 = 1_000_000;

named_enum! {
    /// What today's ledger says about a recorded call.
    #[non_exhaustive]
    Assessment, "an assessment",
    {
        /// The group allowed it, even if the member had not heard of the approval yet.
        Allowed = "allowed",
        /// It was recorded as granted, but its grant was frozen, revoked or replaced by then. This is no violation,
        /// because the yes came before the decision had arrived.
        AfterStop = "after-stop",
        /// The group or the installation had not allowed it.
        NotAllowed = "not-allowed",
        /// The record does not have what it takes to tell.
        Unjudged = "unjudged",
        /// It belongs to an import that was marked as mistaken.
        Retracted = "retracted",
    }
}

/// An [`Assessment`], with the distinctions that are counted separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Outcome {
    NotAllowed,
    AfterStop,
    /// After a stop, but within the time that a stop normally takes to arrive.
    JustAfterStop,
    Unjudged,
    /// Allowed and dated before a stop, but recorded more than five minutes after that stop.
    RecordedAfterStop,
    Retracted,
    /// Allowed, although it was recorded as denied.
    Cleared,
    Allowed,
}

/// The result of [`Assessor::assess`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Assessed {
    /// The assessment.
    pub assessment: Assessment,
    /// The date of the stop, if the call came after one.
    pub stop_at: Option<Timestamp>,
    pub(crate) outcome: Outcome,
    /// For a call that was not allowed: the grant of its version.
    pub(crate) covering: Option<CoveringGrant>,
}

impl Assessed {
    /// Returns whether the call is allowed and dated before a stop, but was recorded more than five minutes after it.
    #[must_use]
    pub fn is_recorded_after_stop(self) -> bool {
        self.outcome == Outcome::RecordedAfterStop
    }
}

impl From<Outcome> for Assessed {
    fn from(outcome: Outcome) -> Self {
        let assessment = match outcome {
            Outcome::NotAllowed => Assessment::NotAllowed,
            Outcome::AfterStop | Outcome::JustAfterStop => Assessment::AfterStop,
            Outcome::Unjudged => Assessment::Unjudged,
            Outcome::Retracted => Assessment::Retracted,
            Outcome::RecordedAfterStop | Outcome::Cleared | Outcome::Allowed => Assessment::Allowed,
        };
        Self {
            assessment,
            stop_at: None,
            outcome,
            covering: None,
        }
    }
}

/// The part of an assessment that holds for all equal calls in a period.
#[derive(Clone, Copy)]
enum Reading {
    Certain(Outcome),
    NotAllowed(Option<CoveringGrant>),
    /// Allowed until a stop of this date.
    BeforeStop(Timestamp),
    AfterStop(Timestamp),
}

impl Reading {
    fn of_record(self, record: &StoredRecord<'_>, at: Timestamp) -> Assessed {
        match self {
            Self::Certain(outcome) => outcome.into(),
            Self::NotAllowed(covering) => Assessed {
                covering,
                ..Outcome::NotAllowed.into()
            },
            Self::BeforeStop(stop_at) if is_late(stop_at, record.line.timestamp) => {
                Outcome::RecordedAfterStop.into()
            }
            Self::BeforeStop(_) => Outcome::Allowed.into(),
            Self::AfterStop(stop_at) => {
                let normal_until = stop_at.as_micros().saturating_add(NORMAL_DELAY);
                let outcome = if at.as_micros() <= normal_until {
                    Outcome::JustAfterStop
                } else {
                    Outcome::AfterStop
                };
                Assessed {
                    stop_at: Some(stop_at),
                    ..outcome.into()
                }
            }
        }
    }
}

/// Everything in a record that its reading depends on, besides its time.
struct ReadingKey {
    kind: RecordKind,
    reason: Option<CheckReason>,
    is_late: bool,
    fields: [Option<String>; 5],
}

fn key_fields<'a>(record: &StoredRecord<'a>) -> [Option<&'a str>; 5] {
    [
        record.context,
        record.subject,
        record.model,
        record.entry,
        record.grant,
    ]
}

/// Assesses records by one state of the ledger. It never decrypts them.
///
/// ```no_run
/// use althing::Ledger;
/// use althing::records::{Assessor, RecordLog, RecordQuery, RecordsError};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let ledger = Ledger::open("governance")?;
/// let state = ledger.state()?;
/// let log = RecordLog::at("governance");
/// let retractions = log.retractions()?;
/// let mut assessor = Assessor::new(&state, &retractions).with_clock_offsets(&log.clock_offsets()?);
/// RecordQuery::default().search("governance".as_ref(), |record| {
///     if let Some(found) = assessor.assess(record) {
///         println!("{}: {}", record.line.seq, found.assessment);
///     }
///     Ok::<_, RecordsError>(())
/// })?;
/// # Ok(())
/// # }
/// ```
pub struct Assessor<'a> {
    state: &'a State,
    retractions: &'a [Retraction],
    wrong_clocks: Vec<WrongClock>,
    recent: RecentAnswers<ReadingKey, Reading>,
}

impl std::fmt::Debug for Assessor<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Assessor").finish_non_exhaustive()
    }
}

impl<'a> Assessor<'a> {
    /// `state` should have its [deadlines applied](State::settled), and `retractions` are those of the records' log.
    #[must_use]
    pub const fn new(state: &'a State, retractions: &'a [Retraction]) -> Self {
        Self {
            state,
            retractions,
            wrong_clocks: Vec::new(),
            recent: RecentAnswers::new(),
        }
    }

    /// Reads the calls and starts around a stop by the host's clock, where the log's own is known to have differed.
    #[must_use]
    pub fn with_clock_offsets(mut self, offsets: &ClockOffsets) -> Self {
        self.wrong_clocks = offsets.around_stops(self.state);
        self
    }

    /// Assesses a prediction, an action or the start of a supervised process. Returns `None` for any other record.
    pub fn assess(&mut self, record: &StoredRecord<'_>) -> Option<Assessed> {
        let at = self.time_of(record);
        let reading = if record.kind.is_judged() {
            self.read_call(record, at)
        } else {
            let event = record.event()?;
            if event.kind() != EventKind::Started {
                return None;
            }
            read_start(&event, at, self.state)
        };

        if is_retracted(record, self.retractions) {
            return Some(Outcome::Retracted.into());
        }
        Some(reading.of_record(record, at))
    }

    /// The time as of which a record is read.
    fn time_of(&self, record: &StoredRecord<'_>) -> Timestamp {
        // A denial has to be compared with the ledger as its writer saw it.
        let is_denied = record.reason.is_some_and(|it| it != CheckReason::Granted);
        if self.wrong_clocks.is_empty() || is_denied {
            return record.happened_at;
        }
        let mut clocks = self.wrong_clocks.iter();
        let converted = clocks.find_map(|clock| clock.time_of(record));
        converted.unwrap_or(record.happened_at)
    }

    fn read_call(&mut self, record: &StoredRecord<'_>, at: Timestamp) -> Reading {
        let fields = key_fields(record);
        let is_same = |known: &ReadingKey| {
            known.kind == record.kind
                && known.reason == record.reason
                && known.is_late == record.is_late()
                && known.fields.each_ref().map(Option::as_deref) == fields
        };
        let read = || {
            let key = ReadingKey {
                kind: record.kind,
                reason: record.reason,
                is_late: record.is_late(),
                fields: fields.map(|field| field.map(str::to_owned)),
            };
            (key, read_call(record, at, self.state))
        };
        *self.recent.answer(is_same, at, read)
    }
}

/// Returns the reading of a call, and the period in which an equal call has the same.
fn read_call(
    record: &StoredRecord<'_>,
    at: Timestamp,
    state: &State,
) -> (Reading, Range<Timestamp>) {
    let always = |outcome| {
        (
            Reading::Certain(outcome),
            Timestamp::EARLIEST..Timestamp::MAX,
        )
    };
    let is_granted = record.reason == Some(CheckReason::Granted);
    if record.has(RecordMark::Unjudged) {
        return always(Outcome::Unjudged);
    }
    if record.has(RecordMark::Unavailable) {
        return always(Outcome::NotAllowed);
    }
    if is_granted && has_earlier_grant(record) {
        return always(Outcome::Allowed);
    }

    // A name that the group did not know yet was stored without a subject.
    let by_name = || known_subject(state, record.kind, &unquoted(record.model?));
    let subject = record.subject().or_else(by_name);
    let (Some(subject), Some(context), Some(entry)) =
        (subject, record.readable_context(), record.entry())
    else {
        if is_granted {
            return always(Outcome::Unjudged);
        }
        return always(Outcome::NotAllowed);
    };

    let call = Call {
        state,
        kind: record.kind,
        subject: &subject,
        context: &context,
        at,
        entry,
        // An import doubts a missing value only if a grant in force needs it.
        has_named_keys: is_granted || record.mapping().is_none(),
    };
    if is_granted {
        (
            read_yes(&call, record.grant(), record.is_late()),
            call.period(),
        )
    } else {
        read_denial(&call, record)
    }
}

fn read_yes(call: &Call<'_>, grant: Option<GrantId>, is_late: bool) -> Reading {
    match call.permission() {
        // Looking ahead is slow, and only a late record can have been written five minutes after a later stop.
        Permission::Allowed(grant) if is_late => {
            stops::next(call, grant).map_or(Reading::Certain(Outcome::Allowed), Reading::BeforeStop)
        }
        Permission::Allowed(_) => Reading::Certain(Outcome::Allowed),
        Permission::Open => Reading::Certain(Outcome::Unjudged),
        Permission::Denied => grant
            .and_then(|grant| stops::in_force(call.state, grant, Some(call.context), call.at))
            .map_or(Reading::Certain(Outcome::Unjudged), Reading::AfterStop),
    }
}

fn read_denial(call: &Call<'_>, record: &StoredRecord<'_>) -> (Reading, Range<Timestamp>) {
    let not_allowed = || Reading::NotAllowed(call.covering_grant());
    let permission = call.permission();
    if permission == Permission::Denied || record.has(RecordMark::Blocked) {
        return (not_allowed(), call.period());
    }

    let (reason_then, period) = call.reason_as_of_entry();
    if Some(reason_then) != record.reason {
        // The ledger did not deny it, so the installation did, as during a pending stop.
        return (not_allowed(), period);
    }
    let outcome = if permission == Permission::Open || record.marks.have_doubt() {
        Outcome::Unjudged
    } else {
        Outcome::Cleared
    };
    (Reading::Certain(outcome), period)
}

/// A wrapper starts its process only after a yes.
fn read_start(event: &RecordEvent, at: Timestamp, state: &State) -> Reading {
    let grant = event.grant().filter(|id| state.grants.get(*id).is_some());
    let entry = grant.and_then(|grant| entry_of(state, grant));
    let (Some(grant), Some(entry), Some(subject)) = (grant, entry, event.subject()) else {
        return Reading::Certain(Outcome::Unjudged);
    };

    // Earlier releases stored no context, so it is unknown whether a replacement covers the process.
    let Some(request) = event.request() else {
        return stops::in_force(state, grant, None, at)
            .map_or(Reading::Certain(Outcome::Allowed), Reading::AfterStop);
    };
    let call = Call {
        state,
        kind: record_kind(request.kind),
        subject,
        context: &request.context,
        at,
        entry,
        has_named_keys: true,
    };
    read_yes(&call, Some(grant), false)
}

/// The kind of call that a process would make.
const fn record_kind(kind: GrantKind) -> RecordKind {
    match kind {
        GrantKind::Model => RecordKind::Prediction,
        GrantKind::Agent | GrantKind::Delegation => RecordKind::Action,
    }
}
