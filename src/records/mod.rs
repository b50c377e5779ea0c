//! Records: what a member's models and agents did, on a chain of its own (REC-1).
//!
//! The ledger holds what the group decides. Each member keeps its records to itself, in `DIR/records`, and judges each
//! by the ledger: may the model run, was the agent allowed to? Now and then it signs the head of its records into the
//! ledger, so that nothing can be changed or left out afterwards (SIGN-7).

mod book;
mod deletion;
mod judgement;
mod log_form;
mod log_line;
mod older_log;
mod persons;
mod proof;
mod search;
mod stored;
mod uses;
mod verifying;

use std::collections::BTreeMap;

use serde::Serialize;

use crate::rules::grants::CheckReason;
use crate::values::digest::Digest;
use crate::values::id::Subject;
use crate::values::scope::Context;
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};

pub use book::{NewRecord, RecordBook, RecordsError, persons};
pub use deletion::RecordDeletion;
pub use judgement::Judgement;
pub use log_form::{LogForm, LogMember};
pub use log_line::flat;
pub use older_log::{BrokenChain, OlderLog};
pub use persons::Persons;
pub use proof::prove;
pub use search::RecordQuery;
pub use stored::StoredRecord;
pub use uses::{DailyUses, USED_DAYS, UseCounts, UsedName, day_before};
pub use verifying::{RecordCounts, VerifiedRecords, verify};

/// The name that a member gives to its records where it keeps only one log.
pub const LOG: &str = "records";

named_enum! {
    /// The kinds of records, by the names that their lines have as operations.
    RecordKind, "a kind of record",
    {
        /// A model answered.
        Prediction = "prediction",
        /// An agent used a tool.
        Action = "action",
        /// Somebody says something about an earlier record: overridden, corrected, the true outcome.
        FollowUp = "follow_up",
        /// A log that was kept before.
        OlderLog = "older_log",
        /// Old records were deleted.
        Deletion = "deletion",
    }
}

impl RecordKind {
    /// Returns whether the ledger is asked about records of this kind.
    #[must_use]
    pub const fn is_judged(self) -> bool {
        matches!(self, Self::Prediction | Self::Action)
    }
}

/// The longest output that is kept as it is, in bytes. Of a longer one the hash is kept.
const MAX_OUTPUT_BYTES: usize = 128 << 10;

/// A record before it has its place on the chain (REC-2).
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Record {
    /// The request that a follow-up is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub about: Option<String>,
    /// The circumstances that it was judged in.
    #[serde(skip_serializing_if = "Context::is_empty")]
    pub context: Context,
    /// The SHA-256 of the output, where it is too long to be kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cut: Option<Digest>,
    /// The time that the log names; that of the record where it names none.
    pub happened_at: Timestamp,
    /// The SHA-256 of the input, as it stood in the log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input: Option<Digest>,
    /// The answer of the ledger; none for a follow-up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub judgement: Option<Judgement>,
    /// The model or agent, as its own log calls it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
    /// The rest of the line, as it stood in the log.
    pub output: String,
    /// The pseudonym of the person that it is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub person: Option<Digest>,
    /// The request, by which later records name this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// The model or agent, as the group calls it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<Subject>,
    /// The tool that an agent used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tool: Option<String>,
    /// The version, as the log has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

impl Record {
    /// A record of what a log says, without anything that was taken out of it.
    #[must_use]
    pub fn new(happened_at: Timestamp, output: String) -> Self {
        let is_short = output.len() <= MAX_OUTPUT_BYTES;
        Self {
            about: None,
            context: Context::default(),
            cut: (!is_short).then(|| Digest::of(output.as_bytes())),
            happened_at,
            input: None,
            judgement: None,
            model: None,
            output: if is_short { output } else { String::new() },
            person: None,
            request: None,
            subject: None,
            tool: None,
            version: None,
        }
    }
}

/// The outcome of the lines of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(tag = "schema", rename = "althing.recorded/1")]
pub struct RecordedLog {
    /// The number of lines.
    pub recorded: u64,
    /// Those of what was not allowed, as far as the ledger knew.
    pub denied: u64,
    /// Why not: the number of lines for each reason.
    pub reasons: BTreeMap<CheckReason, u64>,
    /// Those that came more than five minutes after what they are about.
    pub late: u64,
    /// Those without a time that could be read: that of the record counts.
    pub undated: u64,
    /// Those in which no person was found.
    pub without_person: u64,
    /// Those in which no request was found.
    pub without_request: u64,
    /// Those that were too long to be kept: the hash is.
    pub cut: u64,
}

impl RecordedLog {
    /// Counts a record.
    pub fn count(&mut self, record: &Record, now: Timestamp) {
        self.recorded += 1;
        let reason = record.judgement.map(|it| it.reason);
        if let Some(reason) = reason.filter(|it| *it != CheckReason::Granted) {
            self.denied += 1;
            *self.reasons.entry(reason).or_default() += 1;
        }
        self.late += u64::from(is_late(record.happened_at, now));
        // Exactly now is what a line without a time gets.
        self.undated += u64::from(record.happened_at == now);
        self.without_person += u64::from(record.person.is_none());
        self.without_request += u64::from(record.request.is_none());
        self.cut += u64::from(record.cut.is_some());
    }

    /// Adds what became of others.
    pub fn add(&mut self, others: &Self) {
        self.recorded += others.recorded;
        self.denied += others.denied;
        for (reason, count) in &others.reasons {
            *self.reasons.entry(*reason).or_default() += count;
        }
        self.late += others.late;
        self.undated += others.undated;
        self.without_person += others.without_person;
        self.without_request += others.without_request;
        self.cut += others.cut;
    }
}

fn is_late(happened_at: Timestamp, recorded_at: Timestamp) -> bool {
    happened_at.saturating_add(Seconds::FIVE_MINUTES) < recorded_at
}
