//! Takes the fields of a record from one call, at the paths of its mapping.

mod privacy;
pub(super) mod time;

use std::borrow::Cow;

use super::calls::{Call, RowType};
use super::hashed_text::{
    has_text, is_quoted_figure, line_without_text, without_echoes, without_text,
};
use super::layout::{Hit, Shape};
use super::log_line::{LoggedField, is_nested_deeper, unquoted};
use super::mapping::rules::Rules;
use super::obstacles::{Text, has_wrong_shape, is_damaged, is_serialized};
use super::paths::{self, Filter, first, is_named, list_of, select, write_object};
use super::presets::{ORPHAN, SPAN_FIELDS};
use super::report::{Problem, excerpt};
use super::times::Precision;
use crate::records::LogMember::{self, About, Input, Model, Person, Request, Time, Tool, Version};
use crate::records::log::marks::Marks;
use crate::records::usage::obeyed::{self, Disregarded, Yes};
use crate::records::{LogOptions, LogReport, Preset, RecordEvent, RecordKind, RecordMark};
use crate::rules::grants::CheckReason;
use crate::values::time::Timestamp;

const MAX_NESTING: usize = 128;

/// Searching nested values is slow, so only this many rows of each submission are searched.
const SEARCHED_ROWS: u64 = 8;

/// Returns whether a JSON value is an id rather than a prompt. Ids stay readable after an erasure.
pub(crate) fn is_id(value: &str) -> bool {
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

/// What is uncertain about a call, from the least to the most. A call is unjudged if the doubt could change its
/// verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UncertainPart {
    /// The call may not really be within its grant. This affects only a verdict of `granted`.
    Grant,
    /// A value that the grant's scope needs is missing. This also affects `out-of-scope`.
    Scope,
    /// The subject or the time is uncertain. This affects every verdict.
    Subject,
}

impl UncertainPart {
    pub(crate) fn reaches(self, reason: CheckReason) -> bool {
        match reason {
            CheckReason::Granted => true,
            CheckReason::OutOfScope => self >= Self::Scope,
            _ => self == Self::Subject,
        }
    }
}

/// One call. Its values are JSON.
pub(crate) struct Row<'a> {
    pub(super) options: &'a LogOptions,
    row_type: &'a RowType<'a>,
    pub(crate) call: &'a Call,
    pub(crate) text: &'a str,
    pub(crate) kind: RecordKind,
    pub(crate) fields: &'a [LoggedField<'a>],
    /// The extracted values, indexed by [`LogMember`]. `Model` holds the first name of the model or agent.
    values: [Option<Cow<'a, str>>; 8],
    pub(crate) other_names: Vec<Cow<'a, str>>,
    pub(crate) aliases: Vec<Cow<'a, str>>,
    /// The first name is only an alias, because the call has no other.
    pub(crate) is_name_an_alias: bool,
    /// The person in a field that the mapping drops or hashes. An erasure still applies to the row.
    pub(crate) hidden_person: Option<Cow<'a, str>>,
    /// The key of the given context that names the person. The record has a pseudonym in its place.
    pub(crate) person_key: Option<&'static str>,
    /// The indexes of the top-level fields that leave the output, by role.
    taken: [usize; 8],
    filter: Filter<'a>,
    /// The indexes of the top-level fields whose text is stored only as a hash, or `None` if all text stays.
    hashed: Option<&'a [usize]>,
    /// The event that is recorded in place of a call that was refused.
    event: Option<String>,
    now: Timestamp,
    /// The start of the interval that the row's time stands for.
    pub(crate) time: Option<Timestamp>,
    pub(crate) precision: Precision,
    /// The time was taken for UTC, and another zone would change the verdict.
    pub(crate) depends_on_zone: bool,
    time_doubt: Option<String>,
    /// The value that was tried last is certainly a time, but has several readings.
    is_ambiguous: bool,
    /// A top-level field that looks like an input and stays in the output.
    readable: Option<usize>,
    pub(crate) marks: Marks,
    /// The widest doubt, with its reason.
    pub(crate) doubt: Option<(UncertainPart, String)>,
    /// The answer that the caller says it obeyed.
    pub(crate) yes: Option<Yes>,
    /// It was reported as malformed, so its input and its person can't be found.
    is_malformed: bool,
    /// Only its hash is stored.
    is_withheld: bool,
}

impl<'a> Row<'a> {
    #[inline]
    pub(crate) fn new(
        options: &'a LogOptions,
        row_type: &'a RowType<'a>,
        call: &'a Call,
        text: &'a str,
        fields: &'a [LoggedField<'a>],
        now: Timestamp,
    ) -> Self {
        Self {
            options,
            row_type,
            call,
            text,
            kind: row_type.kind,
            fields,
            values: Default::default(),
            other_names: Vec::new(),
            aliases: Vec::new(),
            is_name_an_alias: false,
            hidden_person: None,
            taken: [usize::MAX; 8],
            filter: Filter::default(),
            hashed: None,
            event: None,
            now,
            time: None,
            precision: Precision::EXACT,
            depends_on_zone: false,
            time_doubt: None,
            is_ambiguous: false,
            readable: None,
            marks: Marks::default(),
            doubt: None,
            yes: None,
            person_key: None,
            is_malformed: false,
            is_withheld: false,
        }
    }

    pub(super) const fn rules(&self) -> &'a Rules {
        &self.row_type.layout.rules
    }

    pub(crate) fn shape(&self) -> &'a Shape {
        &self.row_type.shape
    }

    /// Returns `false` if a platform's preset, a trace or an option says where all names are.
    pub(crate) fn may_have_unmapped_names(&self) -> bool {
        self.kind.is_judged()
            && self.row_type.layout.preset == Preset::None
            && !self.is_span()
            && !self.is_option(Model)
    }

    /// Returns whether a program reports its own call. It then states the subject and the context, as in a check.
    pub(crate) fn is_self_reported(&self) -> bool {
        let options = self.options;
        let is_log = options.is_imported
            || options.is_export
            || self.is_span()
            || self.row_type.layout.preset != Preset::None;
        !is_log && options.subject.is_some()
    }

    /// Takes the values at the mapped paths, and notes any problems.
    pub(crate) fn read(&mut self, is_object: bool, report: &mut LogReport) {
        self.check_syntax(is_object, report);

        let shape = &*self.row_type.shape;
        self.readable =
            (shape.readable.iter().copied()).rfind(|index| self.fields[*index].value != "null");
        self.read_names(report);
        self.take(Time, &shape.time);
        self.take(Request, &shape.request);
        self.take(About, &shape.about);
        self.take(Person, &shape.person);
        self.take(Version, &shape.version);
        if self.call.list.is_empty() {
            self.take(Tool, &shape.tool);
        }
        if let Some(tool) = &self.call.tool {
            self.values[Tool as usize] = Some(tool.into());
        }

        self.hash_inputs();
        self.filter
            .remove
            .extend(self.rules().drop.iter().map(String::as_str));
        self.filter
            .keep
            .extend(self.rules().keep.iter().map(String::as_str));

        self.withhold_if_garbled(report);
        self.take_answer(report);
        self.hashed = self.fields_to_hash();
        self.check_options(report);
        if self.row_type.is_span {
            self.filter.remove.extend(SPAN_FIELDS);
            self.check_parent(report);
        }
        if self.kind == RecordKind::Action && !self.call.list.is_empty() && self.call.tool.is_none()
        {
            let why = format!("a call at {} has no name", excerpt(&self.call.list));
            let advice = "add the path of its name to [[calls]] in a mapping";
            self.doubt(
                UncertainPart::Grant,
                Problem::Conflict,
                &why,
                advice,
                report,
            );
        }

        self.settle_time(report);
        if self.time.is_none() && self.values.iter().all(Option::is_none) {
            let preset = self.row_type.layout.preset;
            if preset != Preset::None {
                self.marks = self.marks.with(RecordMark::MissingField, true);
                report.note(Problem::MissingField, "", || {
                    format!("the fields of the {preset} preset are missing")
                });
            }
            report.note(Problem::Stray, "", || "unlike the other rows, this one has no time or other known field; remove it if it is a comment or a row of units".into());
        }
        if self.options.hides_malformed_lines() {
            self.withhold_if_malformed();
        }
    }

    fn fields_to_hash(&self) -> Option<&'a [usize]> {
        // A mapping or `keep` says what to store, and a follow-up has no other purpose than its content.
        if self.options.mapping.is_some() || !self.filter.keep.is_empty() || !self.kind.is_judged()
        {
            return None;
        }
        let shape = &*self.row_type.shape;
        // A program that states its answer has written the row for Althing, and so has chosen its fields.
        Some(match self.yes {
            Some(_) => &shape.readable,
            None => &shape.incidental,
        })
    }

    /// Returns whether a record gets only the hash of a field.
    fn hides(&self, field: usize) -> bool {
        let value = self.fields[field].value;
        self.hashed.is_some_and(|hashed| hashed.contains(&field))
            && has_text(value)
            && !is_quoted_figure(value)
    }

    /// The fields that stay readable as the output, of a row that was not written for Althing.
    fn guessed_outputs(&self) -> &[usize] {
        if self.hashed.is_none() || self.yes.is_some() {
            return &[];
        }
        &self.row_type.shape.outputs
    }

    /// The JSON that a record gets for the `value` of the field at `index`.
    fn stored_value<'v>(&self, index: usize, value: &'v str) -> Cow<'v, str> {
        if self.hides(index) {
            without_text(value)
        } else if value.starts_with('{') && self.guessed_outputs().contains(&index) {
            without_echoes(value)
        } else {
            Cow::Borrowed(value)
        }
    }

    /// Stores a malformed line as its hash, because it may hold a prompt or a name that no erasure would find.
    pub(crate) fn withhold_if_malformed(&mut self) {
        if self.is_malformed {
            self.is_withheld = true;
            self.values[Input as usize] = Some(self.text.into());
        }
    }

    /// Stores a row as its hash if its person has lost a letter, because Müller and Möller would share a pseudonym. The
    /// same goes for a row in which a field that must be hidden may have lost a letter of its name.
    fn withhold_if_garbled(&mut self, report: &mut LogReport) {
        let is_garbled = |text: &str| text.contains(char::REPLACEMENT_CHARACTER);
        let person = self.get(Person).or(self.hidden_person.as_deref());
        let has_garbled_person = person.is_some_and(|person| is_garbled(&unquoted(person)));
        let may_miss_field = !self.row_type.layout.hides_by_ascii && is_garbled(self.text);
        if has_garbled_person || may_miss_field {
            self.values[Person as usize] = None;
            self.values[Input as usize] = Some(self.text.into());
            self.is_withheld = true;
            report.note(Problem::Encoding, "person", || {
                "a name in this row has U+FFFD in place of a letter, so the row gets no pseudonym, and only its hash is stored".to_owned()
            });
        }
    }

    /// Takes the caller's answer out of the row. A file can't state one, because it may have been written at any time.
    fn take_answer(&mut self, report: &mut LogReport) {
        if self.options.is_imported || self.options.is_export || self.is_span() {
            return;
        }
        let Some(field) = self.fields.iter().find(|field| field.name == obeyed::FIELD) else {
            return;
        };
        self.filter.remove.push(obeyed::FIELD);
        match serde_json::from_str(field.value) {
            Ok(yes) => self.yes = yes,
            Err(_) => report.note_answer(Disregarded::Malformed),
        }
    }

    fn check_syntax(&mut self, is_object: bool, report: &mut LogReport) {
        let rules = self.rules();
        if !is_object
            && self.options.mapping.is_some()
            && (is_damaged(self.text) && !rules.selects_text()
                || !rules.names_of(self.kind).is_empty())
        {
            let why = "this is not a JSON object, so the mapping's paths can't be read";
            let advice = r#"it may be cut off, have a prefix, or be a comment; in a log of text, read the lines with `pattern`, or select the calls with where = { "." = "*TEXT*" }"#;
            self.doubt(
                UncertainPart::Subject,
                Problem::Malformed,
                why,
                advice,
                report,
            );
            self.is_malformed = true;
        } else if !is_object && self.text.starts_with('{') {
            let why = "this is not valid JSON";
            let advice = "it may be cut off, and neither its person nor its input can be found";
            self.is_malformed = true;
            // Other text in braces is a printed value, which has no fields to miss.
            if self.text[1..].trim_start().starts_with('"') {
                self.doubt(
                    UncertainPart::Grant,
                    Problem::Malformed,
                    why,
                    advice,
                    report,
                );
            } else {
                report.note(Problem::Malformed, why, || format!("{why}; {advice}"));
            }
        }

        if self.text.starts_with(['{', '[']) && is_nested_deeper(self.text, MAX_NESTING) {
            report.note(Problem::TooDeep, "", || {
                format!("values are nested more than {MAX_NESTING} levels deep")
            });
        }
    }

    /// Returns whether this is a tool call whose agent is in a missing part of its trace.
    pub(crate) fn is_orphan(&self) -> bool {
        self.get(Model).is_none() && self.fields.iter().any(|field| field.name == ORPHAN)
    }

    fn check_parent(&mut self, report: &mut LogReport) {
        if self.is_orphan() {
            self.marks =
                (self.marks.with(RecordMark::MissingField, true)).with(RecordMark::Conflict, true);
            let why = "the parent span of this tool call is missing, and with it the agent";
            let advice = "if the trace continues in other files, join them, as with `cat FILES > all.json`; \
                otherwise add the agent's field, such as resource.attributes.gen_ai.agent.name, to a mapping's `agent`, \
                or pass it to --model";
            self.doubt(UncertainPart::Subject, Problem::Orphan, why, advice, report);
        }
    }

    /// Notes a doubt, which keeps the call from being granted, and reports the reason.
    pub(crate) fn doubt(
        &mut self,
        doubt: UncertainPart,
        problem: Problem,
        why: &str,
        advice: &str,
        report: &mut LogReport,
    ) {
        report.note(problem, why, || format!("{why}; {advice}"));
        if self.doubt.as_ref().is_none_or(|(known, _)| *known < doubt) {
            self.doubt = Some((doubt, why.to_owned()));
        }
    }

    /// Counts the call as recorded.
    pub(crate) fn count(&self, report: &mut LogReport) {
        report.counts.recorded += 1;
        report.counts.undated += u64::from(self.time.is_none());
        report.counts.without_person += u64::from(self.get(Person).is_none() && !self.is_event());
        report.counts.without_request += u64::from(self.get(Request).or(self.get(About)).is_none());
        report.attempts += u64::from(self.is_event());
        report.unidentified += u64::from(!self.is_identified());
        if self.precision.is_zone_assumed {
            report.assumed_utc += 1;
            report.zone_dependent += u64::from(self.depends_on_zone);
            // A row that is unjudged because of its zone has a warning of its own.
            if !self.depends_on_zone || self.marks.has(RecordMark::CoarseTime) {
                report.note(Problem::AssumedZone, "", || {
                    "times without an offset are read as UTC; name the log's zone with --timezone, or with `timezone` in a mapping".to_owned()
                });
            }
        }
    }

    /// Returns whether the person is only the row's `user`, who may have written a follow-up about someone else.
    pub(crate) fn is_person_a_user(&self) -> bool {
        let field = self.fields.get(self.taken[Person as usize]);
        !self.is_option(Person)
            && field.is_some_and(|field| is_named(&field.name, &["user", "user_id"]))
    }

    /// Gives the row the person that a key of the context names, unless it names one itself.
    pub(crate) fn add_person(&mut self, key: &'static str, name: &str) {
        if self.get(Person).is_none() {
            self.values[Person as usize] = Some(serde_json::Value::from(name).to_string().into());
            self.person_key = Some(key);
        }
    }

    /// Leaves the field with the person in the output.
    pub(crate) fn release_person(&mut self) {
        self.values[Person as usize] = None;
        self.taken[Person as usize] = usize::MAX;
    }

    /// Records the call under another of its names. The first one then stays in the output.
    pub(crate) fn rename(&mut self, name: Cow<'a, str>) {
        if self.get(Model) != Some(&name) {
            self.values[Model as usize] = Some(name);
            self.taken[Model as usize] = usize::MAX;
        }
    }

    /// Records an event in place of the call. It has none of the call's content.
    pub(crate) fn replace_with(&mut self, event: &RecordEvent) {
        self.kind = RecordKind::FollowUp;
        self.event = Some(serde_json::json!(event).to_string());
        self.marks = self.marks.with(RecordMark::Event, true);
        self.hidden_person = None;
        for role in [Person, Input, About] {
            self.values[role as usize] = None;
        }
    }

    pub(crate) const fn is_event(&self) -> bool {
        self.event.is_some()
    }

    pub(crate) const fn is_span(&self) -> bool {
        self.row_type.is_span
    }

    /// Returns whether an option names a role's field.
    fn is_option(&self, role: LogMember) -> bool {
        self.options.members.contains_key(&role)
    }

    pub(crate) fn get(&self, role: LogMember) -> Option<&str> {
        self.values[role as usize].as_deref()
    }

    /// Collects every name of the call's model or agent.
    fn read_names(&mut self, report: &mut LogReport) {
        let shape = &*self.row_type.shape;
        let (names, aliases) = match self.kind {
            RecordKind::Action => (&shape.agent, &shape.agent_aliases),
            _ => (&shape.model, &shape.model_aliases),
        };

        for (hits, is_alias) in [(names, false), (aliases, true)] {
            for hit in hits {
                // The items of another list are other calls.
                if hit.is_nested
                    && list_of(&hit.path).is_some_and(|list| !self.call.list.starts_with(list))
                {
                    continue;
                }
                let mut is_found = false;
                for value in hit.values(self.fields) {
                    is_found = true;
                    self.add_name(value, hit, is_alias);
                }
                let may_be_hidden = hit.is_nested && (!is_found || hit.path.contains('*'));
                if may_be_hidden && !is_alias && self.is_name_hidden(hit) {
                    self.doubt_shape(UncertainPart::Grant, &hit.path, report);
                }
            }
        }
    }

    /// Returns whether a value of the wrong shape along the hit's path may hide a name.
    fn is_name_hidden(&self, hit: &Hit) -> bool {
        // A preset's paths are only guesses: in many logs `response` is the text of the answer, and any span's output
        // may be text too. So plain text is suspect only at a path that the user has given.
        let is_expected =
            self.options.mapping.is_some() && !self.is_span() || self.is_option(Model);
        let counts = |found: Text<'_>| {
            let name = found.rest.rsplit('.').next().unwrap_or_default();
            is_expected || is_serialized(found.text) && found.text.contains(name)
        };
        has_wrong_shape(&self.fields[hit.field..=hit.field], &hit.path, &counts)
    }

    /// Keeps the call from being granted, because a mapped path can't be followed.
    pub(crate) fn doubt_shape(&mut self, doubt: UncertainPart, path: &str, report: &mut LogReport) {
        let why = format!(
            "{} can't be read, because a value on the way has another shape",
            excerpt(path)
        );
        let advice = "log that value as JSON, correct the path (`*` enters a list), or leave such rows out with `skip` in a mapping";
        self.doubt(doubt, Problem::Shape, &why, advice, report);
    }

    fn add_name(&mut self, name: Cow<'a, str>, hit: &'a Hit, is_alias: bool) {
        if name.starts_with(['{', '[']) {
            let fields = paths::children(&name).unwrap_or_default();
            let inner = match name.starts_with('[') {
                true => select(&fields, "*"),
                false => Vec::from_iter(first(&fields, "name").or_else(|| first(&fields, "id"))),
            };
            if !inner.is_empty() || fields.is_empty() {
                let names = inner.into_iter().filter(|name| name != "null");
                names.for_each(|name| self.note_name(name.into_owned().into(), is_alias));
                return;
            }
        }
        let is_first = self.get(Model).is_none();
        self.note_name(name, is_alias);
        if is_first && self.get(Model).is_some() {
            self.remove(Model, hit);
        }
    }

    fn note_name(&mut self, name: Cow<'a, str>, is_alias: bool) {
        match self.get(Model) {
            _ if name == "\"\"" => {}
            // Without a mapping file, an alias stands in for a missing name. A span's aliases don't, because they may
            // name any chain above it.
            None if !is_alias || self.options.mapping.is_none() && !self.is_span() => {
                self.values[Model as usize] = Some(name);
                self.is_name_an_alias = is_alias;
            }
            Some(first) if first == name => {}
            _ if is_alias => self.aliases.push(name),
            _ => self.other_names.push(name),
        }
    }

    /// Gives a role the first usable value at its paths.
    #[inline(always)]
    fn take(&mut self, role: LogMember, hits: &'a [Hit]) {
        for hit in hits {
            let Some(value) = hit.values(self.fields).next() else {
                continue;
            };
            if hit.is_claimed {
                if role == Person && self.hidden_person.is_none() {
                    self.hidden_person = Some(person_in(value));
                }
                continue;
            }

            let is_usable = match role {
                Time | Person if matches!(&*value, "\"\"" | "NaN") => false,
                // A number under `time` may be a duration.
                Time => self.accept_time(
                    &value,
                    hit.path != "time" && !hit.is_nested || self.is_option(Time),
                ),
                Request | About if self.is_content(role, hit, &value) => {
                    self.readable = self.readable.or((!hit.is_nested).then_some(hit.field));
                    false
                }
                _ => true,
            };

            if is_usable {
                self.values[role as usize] = Some(if role == Person {
                    person_in(value)
                } else {
                    value
                });
                return self.remove(role, hit);
            }
            // A lesser field, such as `created_at`, must not silently stand in for an ambiguous time.
            if role == Time && self.is_ambiguous {
                return;
            }
        }
    }

    /// Returns whether a value at a preset's path for an id is a prompt instead.
    #[inline]
    fn is_content(&self, role: LogMember, hit: &Hit, value: &str) -> bool {
        let is_content = match (role, hit.path.as_str()) {
            (Request, "request") => !is_id(value),
            (Request, _) => value.starts_with(['{', '[']),
            _ => self.kind.is_judged() && !is_id(value),
        };
        is_content && !self.is_option(role)
    }

    /// Takes a value out of the output. Names of models and tools stay inside the objects that they describe.
    #[inline]
    fn remove(&mut self, role: LogMember, hit: &'a Hit) {
        if !hit.is_nested {
            self.taken[role as usize] = hit.field;
        } else if self.is_option(role)
            || !matches!(role, Model | Tool) && !self.rules().keep.contains(&hit.path)
        {
            self.filter.remove.push(&hit.path);
        }
    }

    fn hash_inputs(&mut self) {
        let mut inputs = Vec::new();
        for hit in &self.row_type.shape.input {
            inputs.extend(hit.values(self.fields));
            self.filter.remove.push(&hit.path);
        }
        if self.is_span() && self.options.flags.input.is_empty() {
            // `althing.input` repeats the attribute that it was taken from.
            inputs.dedup();
        }
        self.values[Input as usize] = match inputs.len() {
            0 | 1 => inputs.pop(),
            _ => Some(format!("[{}]", inputs.join(",")).into()),
        };
    }

    /// Reports each field that an option names and the row lacks.
    fn check_options(&mut self, report: &mut LogReport) {
        let options = self.options;
        let flags = &options.flags;
        for (role, path) in &options.members {
            if *role == Input || matches!(role, Model | Tool) && self.kind != options.kind {
                continue;
            }
            let values = self.require(path, Problem::MissingField, report);
            if *role == Tool {
                self.check_index(path, values.len(), report);
            }
            if *role == Person && values.iter().any(|other| *other != values[0]) {
                report.note(Problem::Readable, path, || {
                    let path = excerpt(path);
                    format!("{path} names several persons, but only the first can find or erase this row; give each their own row")
                });
            }
        }

        for path in flags.input.iter() {
            self.require(path, Problem::MissingField, report);
        }
        // Clients drop the answer for the sake of older servers, also in rows that have none.
        let dropped = flags.drop.iter().filter(|path| *path != obeyed::FIELD);
        for path in dropped.chain(flags.keep.iter()) {
            self.require(path, Problem::UnusedOption, report);
        }
    }

    /// Doubts a row in which an index, as in `tool_calls[0].name`, leaves out other calls of the same list.
    fn check_index(&mut self, path: &str, found: usize, report: &mut LogReport) {
        let all = paths::for_all_elements(&path.replace('[', ".").replace(']', ""));
        let names = select(self.fields, &all);
        if names.iter().filter(|name| *name != "null").count() > found {
            let why = format!("{} leaves out other tool calls of its list", excerpt(path));
            let advice = format!("pass --tool {}", excerpt(&all));
            self.doubt(
                UncertainPart::Grant,
                Problem::Conflict,
                &why,
                &advice,
                report,
            );
        }
    }

    /// Returns the values of a field that the caller named, and reports it if it is missing.
    pub(crate) fn require(
        &mut self,
        path: &str,
        problem: Problem,
        report: &mut LogReport,
    ) -> Vec<Cow<'a, str>> {
        let mut values = select(self.fields, path);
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

    /// Returns the row without the extracted fields. If only `output` is left, returns its value.
    pub(crate) fn output<'b>(&'b self, buffer: &'b mut String) -> &'b str {
        if let Some(event) = &self.event {
            return event;
        }
        if self.is_withheld {
            return "null";
        }
        buffer.clear();
        if self.fields.is_empty() && self.hashed.is_some() {
            buffer.push_str(&line_without_text(self.text));
            return buffer;
        }
        let is_untouched = self.fields.is_empty()
            || self.filter.remove.is_empty()
                && self.taken == [usize::MAX; 8]
                && !self.has_text_to_hash();
        if is_untouched && self.filter.keep.is_empty() {
            return self.text;
        }

        let filtered = (!self.filter.is_empty()).then(|| self.filter.apply(self.fields, 0));
        let fields = self
            .fields
            .iter()
            .enumerate()
            .filter(|(index, _)| !self.taken.contains(index));
        let left = fields.filter_map(|(index, field)| match &filtered {
            Some(filtered) => Some((index, field.quoted, filtered[index].as_deref()?)),
            None => Some((index, field.quoted, field.value)),
        });

        let mut rest = left.clone();
        match rest.next() {
            Some((index, "\"output\"", value)) if rest.next().is_none() => {
                buffer.push_str(&self.stored_value(index, value));
            }
            _ => write_object(
                left.map(|(index, name, value)| (name, self.stored_value(index, value))),
                buffer,
            ),
        }
        buffer
    }

    fn has_text_to_hash(&self) -> bool {
        let mut fields = self.fields.iter().enumerate();
        fields.any(|(index, field)| matches!(self.stored_value(index, field.value), Cow::Owned(_)))
    }
}
