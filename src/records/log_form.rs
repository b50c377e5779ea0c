//! Logs as people have them: what their lines are about, and which members mean what.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use serde::Serialize;

use super::draft::{RecordDraft, RecordDrafts, SharedMembers};
use super::judgement::{Judgement, RecentAnswers};
use super::log_line::{LogLine, lines_of, time, unquoted};
use super::persons::PersonKeys;
use super::{RecordKind, RecordedLog, RecordsError, is_late};
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::values::digest::Digest;
use crate::values::id::Subject;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// The most bytes of the records of one submission. With a batch that is nearly full they still fit into one write.
const MAX_SUBMISSION_BYTES: usize = 56 << 20;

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
    /// The names under which it is found, unless somebody gives another. Of several in one line the first of this list counts.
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

    /// Takes a member out of a line, if `read` can make something of its value.
    #[inline(always)]
    fn take<'a, T>(
        &self,
        member: LogMember,
        line: &mut LogLine<'a>,
        read: fn(&'a str) -> Option<T>,
    ) -> Option<T> {
        match self.members.get(&member) {
            Some(path) => line.take_nested(path, read),
            None => member
                .usual_names()
                .iter()
                .find_map(|name| line.take(name, read)),
        }
    }

    /// Asks the ledger about a line's model, version and tool.
    fn judge(
        &self,
        actor: LoggedActor<'_>,
        state: &State,
        at: Timestamp,
    ) -> (JudgedActor, Range<Timestamp>) {
        let [model, version, tool] = actor.map(|it| it.map(name));
        // A log may name subjects as the group does.
        let named = |name: &str| {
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
        let (judgement, period) = Judgement::of(state, self.kind, subject.as_ref(), &context, at);
        let judgement = self.kind.is_judged().then_some(judgement);
        let members = SharedMembers {
            context: json(Some(context).filter(|it| !it.is_empty())),
            judgement: json(judgement),
            model: json(model),
            subject: json(subject),
            tool: json(tool),
            version: json(version),
        };
        let denial = judgement
            .map(|it| it.reason)
            .filter(|it| *it != CheckReason::Granted);
        (JudgedActor { members, denial }, period)
    }
}

/// The model, version and tool as they stand in a line.
type LoggedActor<'a> = [Option<&'a str>; 3];

struct JudgedActor {
    members: SharedMembers,
    denial: Option<CheckReason>,
}

/// Makes records of the lines of one submission.
pub(super) struct LogReader<'a> {
    form: &'a LogForm,
    state: &'a State,
    now: Timestamp,
    report: RecordedLog,
    output: String,
}

impl<'a> LogReader<'a> {
    /// A reader that judges by a [settled](State::settled) state.
    pub(super) fn new(form: &'a LogForm, state: &'a State, now: Timestamp) -> Self {
        Self {
            form,
            state,
            now,
            report: RecordedLog::default(),
            output: String::new(),
        }
    }

    /// Adds a record for each line that is not empty.
    pub(super) fn read(
        mut self,
        log: &[u8],
        persons: &mut PersonKeys,
        drafts: &mut RecordDrafts,
    ) -> Result<RecordedLog, RecordsError> {
        let lines: Vec<_> = lines_of(log).collect();
        let (mut answers, before) = (RecentAnswers::new(), drafts.bytes());
        for line in &lines {
            self.report.latin1 += u64::from(matches!(line, Cow::Owned(_)));
            self.add(LogLine::new(line), &mut answers, persons, drafts)?;
            if drafts.bytes() - before > MAX_SUBMISSION_BYTES {
                return Err(RecordsError::TooMany(self.report.recorded));
            }
        }
        Ok(self.report)
    }

    fn add<'l>(
        &mut self,
        mut line: LogLine<'l>,
        answers: &mut RecentAnswers<LoggedActor<'l>, JudgedActor>,
        persons: &mut PersonKeys,
        drafts: &mut RecordDrafts,
    ) -> Result<(), RecordsError> {
        use LogMember::{About, Input, Model, Person, Request, Time, Tool, Version};
        let (form, report) = (self.form, &mut self.report);
        let logged_at = form.take(Time, &mut line, time);
        let at = logged_at.unwrap_or(self.now);
        let mut take = |member| form.take(member, &mut line, Some);
        let actor = [take(Model), take(Version), take(Tool)];
        let judged = answers.answer(actor, at, || form.judge(actor, self.state, at));
        let (about, request) = (take(About).map(name), take(Request).map(name));
        let person = take(Person)
            .map(|it| persons.pseudonym(&unquoted(it)))
            .transpose()?;
        let is_kept = drafts.push(&RecordDraft {
            kind: form.kind,
            happened_at: at,
            about: about.as_deref(),
            input: take(Input).map(|it| Digest::of(it.as_bytes())),
            person,
            request: request.as_deref(),
            shared: &judged.members,
            output: line.rest(&mut self.output),
        });
        if let Some(reason) = judged.denial {
            report.denied += 1;
            *report.reasons.entry(reason).or_default() += 1;
        }
        report.recorded += 1;
        report.late += u64::from(is_late(at, self.now));
        report.undated += u64::from(logged_at.is_none());
        report.without_person += u64::from(person.is_none());
        report.without_request += u64::from(request.or(about).is_none());
        report.cut += u64::from(!is_kept);
        Ok(())
    }
}

fn json(value: Option<impl Serialize>) -> Option<String> {
    serde_json::to_string(&value?).ok()
}

fn name(value: &str) -> Cow<'_, str> {
    short(unquoted(value))
}

/// A name or id. A long one is named by its hash.
pub(super) fn short(text: Cow<'_, str>) -> Cow<'_, str> {
    if text.len() <= 1_024 {
        return text;
    }
    format!("sha256:{}", Digest::of(text.as_bytes())).into()
}
