//! Logs as people have them: what their lines are about, and which members mean what.

use std::collections::BTreeMap;

use super::log_line::LogLine;
use super::persons::Persons;
use super::{Judgement, Record, RecordKind};
use crate::keys::secret::SecretError;
use crate::rules::state::State;
use crate::values::digest::Digest;
use crate::values::id::Subject;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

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

impl LogMember {
    /// The names under which it is found, unless somebody gives another.
    const fn usual_names(self) -> &'static [&'static str] {
        match self {
            Self::About => &["about"],
            Self::Input => &[],
            Self::Model => &["model", "model_name", "agent"],
            Self::Person => &["person", "patient", "patient_id", "user", "user_id"],
            Self::Request => &["request", "request_id"],
            Self::Time => &["timestamp", "@timestamp", "time", "ts", "at", "when"],
            Self::Tool => &["tool"],
            Self::Version => &["model_version"],
        }
    }
}

/// The way to read a log.
#[derive(Debug, Clone)]
pub struct LogForm {
    /// The kind of its records.
    pub kind: RecordKind,
    /// The model or agent, as the group calls it.
    pub subject: Option<Subject>,
    /// The subjects of names in the log, where it is about several.
    pub subjects: BTreeMap<String, Subject>,
    /// The circumstances of all of it.
    pub context: Context,
    /// The names of members that are not called as usual.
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

    /// Makes a record of a line, judged by what the ledger knows now: `state` is [settled](State::settled).
    ///
    /// # Errors
    /// [`SecretError`] where the person's pseudonym can't be had.
    pub fn record(
        &self,
        line: &str,
        state: &State,
        persons: &Persons,
        now: Timestamp,
    ) -> Result<Record, SecretError> {
        let mut line = LogLine::new(line);
        let names = |member: LogMember| match self.members.get(&member) {
            Some(name) => vec![name.as_str()],
            None => member.usual_names().to_vec(),
        };
        let happened_at = line.take_time(&names(LogMember::Time)).unwrap_or(now);
        let mut text = |member| line.take_text(&names(member));
        let model = text(LogMember::Model).map(short);
        let version = text(LogMember::Version).map(short);
        let request = text(LogMember::Request).map(short);
        let about = text(LogMember::About).map(short);
        let tool = text(LogMember::Tool).map(short);
        let person = text(LogMember::Person);
        let input = line.take(&names(LogMember::Input));
        // A log may name subjects as the group does.
        let named = |name: &String| {
            self.subjects
                .get(name)
                .cloned()
                .or_else(|| name.parse().ok())
        };
        let subject = self.subject.clone().or_else(|| named(model.as_ref()?));
        let mut context = self.context.clone();
        for (key, value) in [("version", &version), ("tool", &tool)] {
            // What is said of all lines counts, and what can be no circumstance is none.
            let _ = value.as_ref().map(|value| context.set(key, value));
        }
        Ok(Record {
            about,
            input: input.map(|it| Digest::of(it.as_bytes())),
            judgement: self.judge(subject.as_ref(), &context, state, happened_at),
            context,
            model,
            person: person.map(|it| persons.pseudonym(&it)).transpose()?,
            request,
            subject,
            tool,
            version,
            ..Record::new(happened_at, line.rest())
        })
    }

    fn judge(
        &self,
        subject: Option<&Subject>,
        context: &Context,
        state: &State,
        at: Timestamp,
    ) -> Option<Judgement> {
        let judge = || Judgement::of(state, self.kind, subject, context, at).0;
        self.kind.is_judged().then(judge)
    }
}

/// A name or id. A long one is named by its hash.
pub(super) fn short(text: String) -> String {
    if text.len() <= 1_024 {
        return text;
    }
    format!("sha256:{}", Digest::of(text.as_bytes()))
}
