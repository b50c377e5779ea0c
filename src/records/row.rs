//! Maps the fields of one row to the fields of a record.
//!
//! Options come first, then the platform's preset or the default names.

mod privacy;
mod time;

use std::borrow::Cow;

use super::LogMember::{self, About, Input, Model, Person, Request, Time, Tool, Version};
use super::calls::Call;
use super::log_line::{LoggedMember, is_nested_deeper};
use super::marks::Marks;
use super::paths::{self, Filter, first, fold, select, step, write_object};
use super::presets::{AGENT_PATHS, ARGUMENTS, Layout, MODEL_PATHS, ORPHAN, SPAN_FIELDS};
use super::report::{Problem, excerpt};
use super::{LogOptions, LogReport, RecordKind, RecordMark};
use crate::values::time::Timestamp;

const MAX_NESTING: usize = 128;

/// Searching nested values is slow, so only this many rows of each submission are searched.
const SEARCHED_ROWS: u64 = 8;

/// Returns the role of a default field name and its rank. The lowest rank in a row wins.
/// Inputs have no default; their usual names only cause a warning.
#[inline]
pub(super) fn default_role(name: &str) -> Option<(LogMember, u8)> {
    let (mut folded, mut length) = ([0; 12], 0);
    for byte in name.bytes().filter_map(fold) {
        *folded.get_mut(length)? = byte;
        length += 1;
    }
    Some(match &folded[..length] {
        b"about" => (About, 0),
        b"input" | b"inputs" | b"prompt" | b"messages" | b"question" | b"query" => (Input, 0),
        b"model" => (Model, 0),
        b"modelname" => (Model, 1),
        b"agent" => (Model, 2),
        b"person" => (Person, 0),
        b"patient" => (Person, 1),
        b"patientid" => (Person, 2),
        b"user" => (Person, 3),
        b"userid" => (Person, 4),
        b"request" => (Request, 0),
        b"requestid" => (Request, 1),
        b"timestamp" => (Time, u8::from(name.starts_with('@'))),
        b"time" => (Time, 2),
        b"ts" => (Time, 3),
        b"at" => (Time, 4),
        b"when" => (Time, 5),
        b"datetime" | b"eventtime" | b"loggedat" | b"asctime" => (Time, 6),
        b"createdat" | b"created" => (Time, 7),
        b"tool" => (Tool, 0),
        b"modelversion" => (Version, 0),
        _ => return None,
    })
}

/// Returns whether a JSON value is an id rather than a prompt. Ids stay readable after an erasure.
fn is_id(value: &str) -> bool {
    let Some(text) = value
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'))
    else {
        return !value.starts_with(['{', '[']);
    };
    let is_token = |text: &str| {
        !text.starts_with('/')
            && (text.bytes())
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_.:/\\=+#|~".contains(&byte))
    };
    match text.split_once(' ') {
        // `Order 4711`
        Some((word, number)) => {
            text.len() <= 32
                && is_token(word)
                && is_token(number)
                && number.contains(|letter: char| letter.is_ascii_digit())
        }
        None => is_token(text) && !text.contains("\\u") && !text.contains("\\n"),
    }
}

/// Returns the id in an object that describes a person, or else the whole value.
#[inline]
fn person_in(value: Cow<'_, str>) -> Cow<'_, str> {
    if !value.starts_with(['{', '[']) {
        return value;
    }
    let fields = paths::children(&value).unwrap_or_default();
    let names = ["id", "user_id", "patient_id", "mrn", "email", "username"];
    let only = (fields.len() == 1).then_some("*");
    let id = (names.into_iter().chain(only))
        .find_map(|name| first(&fields, name).filter(|id| id != "\"\""))
        .map(Cow::into_owned);
    id.map_or(value, Cow::Owned)
}

/// One call.
pub(super) struct Row<'a> {
    options: &'a LogOptions,
    pub(super) text: &'a str,
    pub(super) kind: RecordKind,
    pub(super) is_preset: bool,
    pub(super) is_span: bool,
    /// The agents that the objects around a listed tool call name, the innermost first.
    pub(super) listed_agents: Vec<Cow<'a, str>>,
    /// The path of a tool call's arguments, if the row is a span or was split.
    pub(super) arguments: Option<String>,
    /// The row was split by model, so its other models are other calls.
    pub(super) is_split_by_model: bool,
    pub(super) fields: Vec<LoggedMember<'a>>,
    /// The JSON text for each role.
    values: [Option<Cow<'a, str>>; 8],
    /// The person in a field that an option drops or hashes. An erasure still applies to the row.
    pub(super) hidden_person: Option<Cow<'a, str>>,
    /// The indexes of the fields that were taken under a default name, by role.
    taken: [usize; 8],
    filter: Filter<'a>,
    now: Timestamp,
    pub(super) time: Option<Timestamp>,
    doubt: Option<String>,
    /// The value that was tried last is certainly a time, but has several readings.
    is_ambiguous: bool,
    /// A top-level field that looks like an input and that no option mentions.
    readable: Option<usize>,
    pub(super) marks: Marks,
}

impl<'a> Row<'a> {
    /// Reads a call from a text and its fields, and notes any problems.
    pub(super) fn read(
        options: &'a LogOptions,
        text: &'a str,
        fields: Option<Vec<LoggedMember<'a>>>,
        call: Call<'_>,
        now: Timestamp,
        report: &mut LogReport,
    ) -> Self {
        if fields.is_none() && text.starts_with('{') {
            report.note(Problem::Malformed, "", || {
                "this is not valid JSON, so names in it would stay readable; it may be cut off"
                    .into()
            });
        }
        if text.starts_with(['{', '[']) && is_nested_deeper(text, MAX_NESTING) {
            report.note(Problem::TooDeep, "", || {
                format!("values are nested more than {MAX_NESTING} levels deep")
            });
        }
        let mut row = Self {
            options,
            text,
            kind: call.kind,
            is_preset: call.layout.is_some(),
            is_span: call.is_span,
            listed_agents: Vec::new(),
            arguments: None,
            is_split_by_model: matches!(call.listed, Some((Model, _))),
            fields: fields.unwrap_or_default(),
            values: Default::default(),
            hidden_person: None,
            taken: [usize::MAX; 8],
            filter: Filter::default(),
            now,
            time: None,
            doubt: None,
            is_ambiguous: false,
            readable: None,
            marks: Marks::default(),
        };
        row.apply_options(report);
        match call.layout {
            Some(layout) => row.apply_preset(layout, report),
            None => row.apply_defaults(),
        }
        row.apply_call(call, report);
        row.settle_time(report);
        if row.time.is_none() && row.values.iter().all(Option::is_none) {
            report.note(Problem::Stray, "", || "unlike the other rows, this one has no time or other known field; remove it if it is a comment or a row of units".into());
        }
        row
    }

    /// Keeps the call from being granted, and reports why.
    pub(super) fn conflict(
        &mut self,
        field: &str,
        report: &mut LogReport,
        message: impl FnOnce() -> String,
    ) {
        self.marks = self.marks.with(RecordMark::Conflict, true);
        report.note(Problem::Conflict, field, message);
    }

    /// Counts the call as recorded.
    pub(super) fn count(&self, report: &mut LogReport) {
        report.counts.recorded += 1;
        report.counts.undated += u64::from(self.time.is_none());
        report.counts.without_person += u64::from(self.get(Person).is_none());
        report.counts.without_request += u64::from(self.get(Request).or(self.get(About)).is_none());
    }

    /// Returns whether the person is only the row's `user`, who may have written a follow-up about someone else.
    pub(super) fn is_person_a_user(&self) -> bool {
        let field = self.fields.get(self.taken[Person as usize]);
        field
            .and_then(|field| default_role(&field.name))
            .is_some_and(|(_, rank)| rank >= 3)
    }

    /// Leaves the field with the person in the output.
    pub(super) fn release_person(&mut self) {
        (self.values[Person as usize], self.taken[Person as usize]) = (None, usize::MAX);
    }

    fn apply_call(&mut self, call: Call<'_>, report: &mut LogReport) {
        let is_actor_named = self.is_named(Model);
        if call.is_span {
            if self.get(Model).is_none() && self.fields.iter().any(|field| field.name == ORPHAN) {
                // The log's subject may not be the agent that the parent names.
                self.marks = (self.marks.with(RecordMark::MissingField, true))
                    .with(RecordMark::Conflict, true);
                report.note(Problem::Orphan, "", || "the parent span of this tool call is missing, and with it the agent and person that it may name, so it is never granted; \
                    if the trace continues in other files, join them, as with `cat FILES > all.json`; \
                    otherwise name the agent's field, as with --model resource.attributes.service.name".into());
            }
            // Without a preset, nothing else would remove these.
            self.filter.remove.extend(SPAN_FIELDS);
            self.arguments = (call.kind == RecordKind::Action).then(|| "althing.input".to_owned());
        }
        let Some((role, path)) = call.listed.filter(|(role, _)| *role != Time) else {
            return;
        };
        self.values[role as usize] = first(&self.fields, path);
        if let (Tool, Some((element, _))) = (role, path.rsplit_once('.')) {
            let mut paths = ARGUMENTS.iter().map(|name| format!("{element}.{name}"));
            let found = paths.find(|path| first(&self.fields, path).is_some());
            self.arguments = Some(found.unwrap_or_else(|| element.to_owned()));
        }
        // A call in a list may name another agent than its row.
        if role == Tool && !is_actor_named && self.text.contains("gent") {
            let paths = path.rmatch_indices('.').flat_map(|(end, _)| {
                let names = ["agent"].iter().chain(&AGENT_PATHS);
                names.map(move |name| format!("{}.{name}", &path[..end]))
            });
            let agents = paths.filter_map(|path| first(&self.fields, &path));
            self.listed_agents = agents.filter(|name| name != "\"\"").collect();
            if let Some(own) = self.listed_agents.first() {
                self.values[Model as usize] = Some(own.clone());
            }
        }
    }

    /// Returns whether an option names a role's field. In a trace, `--model` is only about the log's own kind of call.
    pub(super) fn is_named(&self, role: LogMember) -> bool {
        let form = &self.options.form;
        form.members.contains_key(&role) && (role != Model || self.kind == form.kind)
    }

    pub(super) fn get(&self, role: LogMember) -> Option<&str> {
        self.values[role as usize].as_deref()
    }

    /// Returns the values of a field that the caller named, and reports it if it is missing.
    pub(super) fn require(
        &mut self,
        path: &str,
        problem: Problem,
        report: &mut LogReport,
    ) -> Vec<Cow<'a, str>> {
        let mut values = select(&self.fields, path);
        if values.is_empty() {
            self.marks = self
                .marks
                .with(RecordMark::MissingField, problem == Problem::MissingField);
            report.note(problem, path, || {
                let names: Vec<_> = self
                    .fields
                    .iter()
                    .filter(|field| !SPAN_FIELDS.contains(&&*field.name))
                    .take(20)
                    .map(|field| excerpt(&field.name))
                    .collect();
                format!(
                    "there is no field {}; the fields are [{}]",
                    excerpt(path),
                    names.join(", ")
                )
            });
        }
        values.retain(|value| value != "null");
        values
    }

    fn apply_options(&mut self, report: &mut LogReport) {
        let options = self.options;
        for (role, path) in &options.form.members {
            if *role == Input || !self.is_named(*role) {
                continue;
            }
            let values = self.require(path, Problem::MissingField, report);
            if *role == Person && values.iter().any(|other| *other != values[0]) {
                report.note(Problem::Readable, path, || {
                    format!(
                        "{} names several persons, but only the first can find or erase this row; give each their own row",
                        excerpt(path)
                    )
                });
            }
            let value = values.into_iter().next();
            if value.is_some_and(|value| self.accept(*role, value, true)) {
                self.filter.remove.push(path);
            }
        }
        let mut inputs = Vec::new();
        for path in &options.inputs {
            let values = self.require(path, Problem::MissingField, report);
            self.filter
                .remove
                .extend((!values.is_empty()).then_some(path.as_str()));
            inputs.extend(values);
        }
        self.values[Input as usize] = match inputs.len() {
            0 | 1 => inputs.pop(),
            _ => Some(format!("[{}]", inputs.join(",")).into()),
        };
        for path in &options.dropped {
            self.require(path, Problem::UnusedOption, report);
            self.filter.remove.push(path);
        }
        for path in &options.kept {
            self.require(path, Problem::UnusedOption, report);
            self.filter.keep.push(path);
        }
    }

    fn apply_preset(&mut self, layout: &'static Layout, report: &mut LogReport) {
        let (named, mut is_found) = (self.filter.remove.len(), false);
        for (role, path) in layout.fields {
            let is_claimed = self.filter.remove[..named]
                .iter()
                .any(|named| step(path, named).is_some());
            let is_open = self.get(*role).is_none() && !self.is_named(*role);
            if *role == Person && is_open && is_claimed && self.hidden_person.is_none() {
                self.hidden_person = first(&self.fields, path).map(person_in);
            }
            let value = (is_open && !is_claimed)
                .then(|| first(&self.fields, path))
                .flatten();
            is_found |= value.is_some() || !is_open;
            let is_taken = value.is_some_and(|value| self.accept(*role, value, false));
            if is_taken && !self.filter.keep.contains(path) {
                self.filter.remove.push(path);
            }
        }
        if !is_found {
            self.marks = self.marks.with(RecordMark::MissingField, true);
            report.note(Problem::MissingField, "", || {
                format!("the fields of the {} preset are missing", layout.preset)
            });
        }
        if self.filter.keep.is_empty() {
            self.filter.keep.extend(layout.keep);
        }
    }

    fn apply_defaults(&mut self) {
        let mut ranks = [u8::MAX; 8];
        for index in 0..self.fields.len() {
            let LoggedMember { name, value, .. } = &self.fields[index];
            let Some((role, rank)) = default_role(name).filter(|_| *value != "null") else {
                continue;
            };
            // A person is replaced as a whole, even if an option names a part of it.
            let mut named = self
                .filter
                .remove
                .iter()
                .filter_map(|path| step(path, name));
            if named.any(|rest| rest.is_empty() || role != Person) {
                if role == Person && self.hidden_person.is_none() {
                    self.hidden_person = Some(person_in(Cow::Borrowed(*value)));
                }
                continue;
            }
            let is_content = match role {
                Request if rank == 0 => !is_id(value),
                Request => value.starts_with(['{', '[']),
                About => self.kind.is_judged() && !is_id(value),
                _ => role == Input,
            };
            if is_content {
                self.readable = Some(index);
                continue;
            }
            // An agent's log may also name the model behind the agent.
            let rank = if role == Model && self.kind == RecordKind::Action {
                (rank + 1) % 3
            } else {
                rank
            };
            let is_open = rank < ranks[role as usize] && !self.is_named(role);
            // A number under `time` may be a duration.
            if is_open && self.accept(role, Cow::Borrowed(*value), rank != 2) {
                (ranks[role as usize], self.taken[role as usize]) = (rank, index);
            } else if is_open && role == Time && self.is_ambiguous {
                // A lesser field, such as `created_at`, must not silently stand in for it.
                (ranks[role as usize], self.taken[role as usize]) = (rank, usize::MAX);
            }
        }
        match self.kind {
            RecordKind::Prediction => self.look_further(Model, "odel", &MODEL_PATHS),
            RecordKind::Action => {
                self.look_further(Model, "gent", &AGENT_PATHS);
                self.look_further(Tool, "ool", &["tool_name"]);
            }
            _ => {}
        }
    }

    /// Fills an open role from a field that stays in the output. `hint` is a quick test for the paths.
    fn look_further(&mut self, role: LogMember, hint: &str, paths: &[&str]) {
        if self.get(role).is_none() && self.text.contains(hint) && !self.is_named(role) {
            let mut values = paths.iter().filter_map(|path| first(&self.fields, path));
            self.values[role as usize] = values.find(|value| value.starts_with('"'));
        }
    }

    /// Uses a value for a role, and returns whether it can leave the output.
    #[inline(always)]
    fn accept(&mut self, role: LogMember, mut value: Cow<'a, str>, allows_serial: bool) -> bool {
        match role {
            Time | Person if matches!(&*value, "\"\"" | "NaN") => return false,
            Model if value == "\"\"" => return false,
            Time if !self.accept_time(&value, allows_serial) => return false,
            Person => value = person_in(value),
            _ => {}
        }
        self.values[role as usize] = Some(value);
        true
    }

    /// Returns the row without the extracted fields. If only `output` is left, returns its value.
    pub(super) fn output<'b>(&'b self, buffer: &'b mut String) -> &'b str {
        let is_untouched = self.fields.is_empty()
            || self.filter.remove.is_empty() && self.taken == [usize::MAX; 8];
        if is_untouched && self.filter.keep.is_empty() {
            return self.text;
        }
        let filtered = (!self.filter.is_empty()).then(|| self.filter.apply(&self.fields, 0));
        let fields = self
            .fields
            .iter()
            .enumerate()
            .filter(|(index, _)| !self.taken.contains(index));
        let left = fields.filter_map(|(index, field)| match &filtered {
            Some(filtered) => Some((field.quoted, filtered[index].as_deref()?)),
            None => Some((field.quoted, field.value)),
        });
        buffer.clear();
        let mut rest = left.clone();
        match rest.next() {
            Some(("\"output\"", value)) if rest.next().is_none() => buffer.push_str(value),
            _ => write_object(left, buffer),
        }
        buffer
    }
}
