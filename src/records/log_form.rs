//! Logs as people have them: what their lines are about, and which members mean what.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Weak};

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
        let text = lines_of(text).next().unwrap_or_default();
        let mut line = LogLine::new(&text);
        let it = self.take_all(&mut line);
        let [model, version, tool] = it.actor;
        let texts = [
            ("model", model),
            ("version", version),
            ("tool", tool),
            ("request", it.request),
            ("about", it.about),
            ("person", it.person),
            ("input", it.input),
        ];
        let mut shown = vec![("time", it.logged_at.map(|at| at.to_string()))];
        shown.extend(texts.map(|(name, value)| (name, value.map(|it| unquoted(it).into()))));
        shown.push(("output", Some(line.rest(&mut String::new()).to_owned())));
        shown
    }

    fn take_all<'a>(&self, line: &mut LogLine<'a>) -> TakenMembers<'a> {
        use LogMember::{About, Input, Model, Person, Request, Time, Tool, Version};
        TakenMembers {
            logged_at: self.take(Time, line, time),
            actor: [
                self.take(Model, line, Some),
                self.take(Version, line, Some),
                self.take(Tool, line, Some),
            ],
            about: self.take(About, line, Some),
            request: self.take(Request, line, Some),
            person: self.take(Person, line, |it| (it != r#""""#).then_some(it)),
            input: self.take(Input, line, Some),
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
            context: super::marks::Marks::default().encode(&context),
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

/// The members that were taken out of a line, as they stood in it.
struct TakenMembers<'a> {
    logged_at: Option<Timestamp>,
    actor: LoggedActor<'a>,
    about: Option<&'a str>,
    request: Option<&'a str>,
    person: Option<&'a str>,
    input: Option<&'a str>,
}

struct JudgedActor {
    members: SharedMembers,
    denial: Option<CheckReason>,
}

/// A form, and an actor in a line of it.
type ActorQuestion = (Arc<LogForm>, [Option<String>; 3]);

/// Makes records of the lines of logs.
pub(super) struct LogReader {
    pub(super) persons: PersonKeys,
    pub(super) drafts: RecordDrafts,
    /// The state that `answers` come from.
    state: Weak<State>,
    answers: RecentAnswers<ActorQuestion, JudgedActor>,
    output: String,
}

impl LogReader {
    pub(super) fn new(persons: PersonKeys) -> Self {
        Self {
            persons,
            drafts: RecordDrafts::default(),
            state: Weak::new(),
            answers: RecentAnswers::new(),
            output: String::new(),
        }
    }

    /// Adds a draft for each line that is not empty, or none at all. `state` is [settled](State::settled).
    pub(super) fn read(
        &mut self,
        form: &Arc<LogForm>,
        log: &[u8],
        state: &Arc<State>,
        now: Timestamp,
    ) -> Result<RecordedLog, RecordsError> {
        if self.state.as_ptr() != Arc::as_ptr(state) {
            (self.state, self.answers) = (Arc::downgrade(state), RecentAnswers::new());
        }
        let (count, bytes) = (self.drafts.count(), self.drafts.bytes());
        let mut report = RecordedLog::default();
        let read = lines_of(log).try_for_each(|line| {
            report.latin1 += u64::from(matches!(line, Cow::Owned(_)));
            self.add(form, LogLine::new(&line), state, now, &mut report)?;
            if self.drafts.bytes() - bytes > MAX_SUBMISSION_BYTES {
                return Err(RecordsError::TooMany(report.recorded));
            }
            Ok(())
        });
        read.inspect_err(|_| self.drafts.truncate(count))?;
        Ok(report)
    }

    fn add(
        &mut self,
        form: &Arc<LogForm>,
        mut line: LogLine<'_>,
        state: &State,
        now: Timestamp,
        report: &mut RecordedLog,
    ) -> Result<(), RecordsError> {
        let TakenMembers {
            logged_at,
            actor,
            about,
            request,
            person,
            input,
        } = form.take_all(&mut line);
        let at = logged_at.unwrap_or(now);
        let is_same =
            |it: &ActorQuestion| it.0 == *form && it.1.each_ref().map(Option::as_deref) == actor;
        let judged = self.answers.answer(is_same, at, || {
            let question = (Arc::clone(form), actor.map(|it| it.map(str::to_owned)));
            (question, form.judge(actor, state, at))
        });
        let (about, request) = (about.map(name), request.map(name));
        let person = person
            .map(|it| self.persons.pseudonym(&unquoted(it)))
            .transpose()?;
        let is_kept = self.drafts.push(&RecordDraft {
            kind: form.kind,
            happened_at: at,
            about: about.as_deref(),
            input: input.map(|it| Digest::of(it.as_bytes())),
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
        report.late += u64::from(is_late(at, now));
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
