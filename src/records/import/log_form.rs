//! Logs as people have them: what their lines are about, and which members mean what.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::ledger::clock::system_time;
use crate::records::{LogOptions, RecordKind};
use crate::values::digest::Digest;
use crate::values::id::Subject;
use crate::values::scope::Context;

/// The members of a log's line that become members of the record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogMember {
    /// The request that a follow-up is about.
    About,
    /// The input, of which the hash is kept.
    Input,
    /// The model or agent, as its own log calls it.
    Model,
    /// The person, of whom a pseudonym is kept.
    Person,
    /// The request.
    Request,
    /// The time at which it happened.
    Time,
    /// The tool that an agent used.
    Tool,
    /// The version of the model or agent.
    Version,
}

/// The way to read a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogForm {
    /// The kind of its records.
    pub kind: RecordKind,
    /// The model or agent, as the group calls it.
    pub subject: Option<Subject>,
    /// The subjects of names in the log, where it is about several.
    pub subjects: BTreeMap<String, Subject>,
    /// The circumstances of all of it.
    pub context: Context,
    /// The names of members that are not called as usual. `patient.id` is the member `id` of the object `patient`.
    pub members: BTreeMap<LogMember, String>,
}

impl LogForm {
    /// A log about one model or agent, whose members are called as usual.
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

    /// Shows how the first line of a text would be read: each thing that is taken out by its name, then the `output`.
    #[must_use]
    pub fn preview(&self, text: &[u8]) -> Vec<(&'static str, Option<String>)> {
        LogOptions::new(self.clone()).preview(text, system_time())
    }
}

/// A name or id. A long one is named by its hash.
pub(crate) fn short(text: Cow<'_, str>) -> Cow<'_, str> {
    if text.len() <= 1_024 {
        return text;
    }
    format!("sha256:{}", Digest::of(text.as_bytes())).into()
}
