//! Records: what a member's models and agents did, in a hash chain that is separate from the ledger (REC-1).
//!
//! The ledger holds what the group decides. Each member keeps its records private, in `DIR/records`, and each record of
//! a call has the ledger's verdict on whether the call was allowed. From time to time the member signs an anchor of its
//! records into the ledger, so that no earlier record can be changed or removed unnoticed (SIGN-7).
//!
//! In the code, `import` and `predictions` turn calls into records, `usage` judges and counts them, `privacy`
//! pseudonymizes and encrypts them, and `log` keeps them on disk.
//!
//! # `Records` or `PredictionLog`?
//!
//! | You have | Use |
//! | --- | --- |
//! | a model's answer, as values | [`PredictionLog`] |
//! | lines of a log, an agent's actions, events, or many threads that can't batch | [`Records`] |
//!
//! They write one chain, and can be mixed. [`RecordLog`] searches and verifies it.

pub(crate) mod denials;
mod error;
pub(crate) mod import;
pub(crate) mod log;
mod predictions;
pub(crate) mod privacy;
pub(crate) mod usage;

use std::collections::BTreeMap;

use serde::Serialize;

use crate::rules::grants::CheckReason;
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};

pub use error::RecordsError;
pub use import::encoding::{LogEncoding, UnknownEncoding};
pub use import::mapping::{Mapping, MappingError};
pub use import::options::{LogMember, LogOptions};
pub use import::positions::{PositionLock, Positions};
pub use import::presets::Preset;
pub use import::report::{CallGroup, LogReport, LogWarning};
pub use log::completeness::Completeness;
pub use log::deletion::RecordDeletion;
pub(crate) use log::findings::{Finding, FoundCalls};
pub use log::marks::RecordMark;
pub use log::record_log::{RecordLog, VerifyLogError};
pub use log::restores::RecordRestore;
pub use log::retraction::{Retraction, RetractionError};
pub use log::search::RecordQuery;
pub use log::stored::StoredRecord;
pub use log::verifying::{RecordAudit, RecordCounts, VerifiedRecords, verify};
pub use log::writer::{RecordResult, Records};
pub use predictions::log::{PredictionLog, RecordedPrediction};
pub use predictions::{AnswerMismatch, Prediction};
pub use privacy::persons::pseudonym;
pub use privacy::sealing::{OpenedRecord, RecordKey};
pub use usage::assessment::{Assessed, Assessment, Assessor};
pub use usage::clock::ClockOffsets;
pub use usage::event::{Enforcement, EventKind, RecordEvent};
pub(crate) use usage::refusals::{DeniedRequest, named_context};
pub use usage::tally::CallCounts;
pub use usage::uses::{DailyUses, RefusedBatches, SetAside, UseCounts, UsedName};

/// The default name under which a member anchors its record log.
pub const LOG: &str = "records";

named_enum! {
    /// The kind of a record, which is stored as the `operation` of its line.
    RecordKind, "a kind of record",
    {
        /// A model answered.
        Prediction = "prediction",
        /// An agent used a tool.
        Action = "action",
        /// A note on an earlier record, such as an override, a correction or the true outcome.
        FollowUp = "follow_up",
        /// The hash of a log that another program kept earlier.
        OlderLog = "older_log",
        /// Old records were deleted.
        Deletion = "deletion",
    }
}

impl RecordKind {
    /// Returns whether records of this kind get a verdict from the ledger.
    #[must_use]
    pub const fn is_judged(self) -> bool {
        matches!(self, Self::Prediction | Self::Action)
    }
}

/// The counts for the lines of a log that were recorded.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(transform = describe_tag))]
#[serde(tag = "schema", rename = "althing.recorded/1")]
pub struct RecordedLog {
    /// The number of records that were written.
    pub recorded: u64,
    /// The number of calls that were not allowed, according to the ledger at the time of recording. [`Records::append`]
    /// also counts unjudged calls here.
    pub denied: u64,
    /// The number of denied calls for each reason.
    #[cfg_attr(feature = "schemars", schemars(with = "BTreeMap<String, u64>"))]
    pub reasons: BTreeMap<CheckReason, u64>,
    /// The number of records that were written more than five minutes after their call.
    pub late: u64,
    /// The number of records without a readable time, which are dated by their recording.
    pub undated: u64,
    /// The number of records in which no person was found.
    pub without_person: u64,
    /// The number of records in which no request id was found.
    pub without_request: u64,
    /// The number of records whose output was too long, so that only its hash is kept.
    pub cut: u64,
    /// The number of rows with bytes that could not be decoded, and were replaced by U+FFFD.
    pub latin1: u64,
}

/// Adds the field `schema` to the JSON Schema of [`RecordedLog`]. The derive macro overlooks the tag of a struct.
#[cfg(feature = "schemars")]
fn describe_tag(schema: &mut schemars::Schema) {
    if let Some(properties) = schema.get_mut("properties") {
        properties["schema"] = serde_json::json!({"type": "string", "const": "althing.recorded/1"});
    }
}

impl RecordedLog {
    /// Adds the counts for other lines to these.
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
        self.latin1 += others.latin1;
    }
}

fn is_late(happened_at: Timestamp, recorded_at: Timestamp) -> bool {
    happened_at.saturating_add(Seconds::FIVE_MINUTES) < recorded_at
}
