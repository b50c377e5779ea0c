//! The description of a log: which model or agent its lines are about, and what their fields mean.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::ledger::clock::system_time;
use crate::records::{LogOptions, RecordKind};
use crate::values::digest::Digest;
use crate::values::id::Subject;
use crate::values::scope::Context;

/// A role that a field of a log's line can have in the record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogMember {
    /// The request that a follow-up is about.
    About,
    /// The input, which is stored only as a hash.
    Input,
    /// The model or agent, by its name in the log.
    Model,
    /// The person, who is stored only as a pseudonym.
    Person,
    /// The request id.
    Request,
    /// The time of the call.
    Time,
    /// The tool that an agent used.
    Tool,
    /// The version of the model or agent.
    Version,
}

/// How to read the lines of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogForm {
    /// The kind of its records.
    pub kind: RecordKind,
    /// The model or agent, by its subject in the ledger.
    pub subject: Option<Subject>,
    /// The subject for each name in the log, if the log is about several.
    pub subjects: BTreeMap<String, Subject>,
    /// The context of every call in the log.
    pub context: Context,
    /// The paths of the fields that don't have their default names. `patient.id` is the field `id` of the object
    /// `patient`.
    pub members: BTreeMap<LogMember, String>,
}

impl LogForm {
    /// A log about one model or agent, whose fields have the default names.
    #[must_use]
    pub fn new(kind: RecordKind, subject: Option<Subject>) -> Self {
        Self {
            kind,
            subject,
            subjects: BTreeMap::new(),
            context: Context::default(),
            members: BTreeMap::new(),
        }
    }

    /// Shows how the first line of a text would be read: each extracted field by name, then the `output`.
    #[must_use]
    pub fn preview(&self, text: &[u8]) -> Vec<(&'static str, Option<String>)> {
        LogOptions::new(self.clone()).preview(text, system_time())
    }
}

/// Returns a name or id unchanged, or its hash if it is longer than 1 KiB.
pub(crate) fn short(text: Cow<'_, str>) -> Cow<'_, str> {
    if text.len() <= 1_024 {
        return text;
    }
    format!("sha256:{}", Digest::of(text.as_bytes())).into()
}
