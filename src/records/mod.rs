//! Records: what a member's models and agents did, on a chain of its own (REC-1).
//!
//! The ledger holds what the group decides. Each member keeps its records to itself, in `DIR/records`, and judges each
//! by the ledger: may the model run, was the agent allowed to? Now and then it signs the head of its records into the
//! ledger, so that nothing can be changed or left out afterwards (SIGN-7).

mod error;
mod import;
mod privacy;
mod store;
mod usage;

use std::collections::BTreeMap;

use serde::Serialize;

use crate::rules::grants::CheckReason;
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};

pub use error::RecordsError;
pub use import::log_form::{LogForm, LogMember};
pub use import::log_line::{flat, wrong_form};
pub use import::mapping::{Mapping, MappingError};
pub use import::older_log::{OlderLog, OlderLogError};
pub use import::options::LogOptions;
pub use import::positions::{PositionLock, Positions};
pub use import::presets::Preset;
#[doc(hidden)]
pub use import::preview::{MappingDraft, RecordSurvey, Survey};
#[doc(hidden)]
pub use import::repeats::Route;
pub use import::report::{CallGroup, LogReport, LogWarning};
pub use import::reported::{Prediction, PredictionLog, RecordedPrediction};
#[doc(hidden)]
pub use import::times::Offsets;
pub use privacy::persons::{forget, pseudonym};
pub use privacy::sealing::{OpenedRecord, RecordKey};
pub use store::deletion::RecordDeletion;
pub use store::log::{RecordLog, VerifyLogError};
pub use store::marks::RecordMark;
pub use store::proof::prove;
pub use store::restores::RecordRestore;
#[doc(hidden)]
pub use store::retraction::Retracted;
pub use store::retraction::{Retraction, RetractionError};
pub use store::search::RecordQuery;
pub use store::stored::StoredRecord;
pub use store::verifying::{RecordAudit, RecordCounts, VerifiedRecords, verify};
pub use store::writer::{RecordResult, Records};
pub use usage::event::{Enforcement, EventKind, RecordEvent};
pub use usage::uses::{
    DailyUses, RefusedBatches, SetAside, USED_DAYS, UseCounts, UsedName, day_before,
};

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
    /// Those with bytes that were not UTF-8, and were read as Latin-1.
    pub latin1: u64,
}

impl RecordedLog {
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
        self.latin1 += others.latin1;
    }
}

fn is_late(happened_at: Timestamp, recorded_at: Timestamp) -> bool {
    happened_at.saturating_add(Seconds::FIVE_MINUTES) < recorded_at
}
