//! Options for reading the rows of a log.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;

use encoding_rs::{Encoding, UTF_8};
use parking_lot::Mutex;
use toml::Spanned;

use super::calls::CallReader;
use super::layout::INPUT_NAMES;
use super::log_line::{fields_of, lines_of, unquoted};
use super::log_reader::Judge;
use super::mapping::rules::Rules;
use super::mapping::values::{Constant, List, Target};
use super::paths::{is_named, step};
use super::repeats::{Repeats, Route};
use super::row::Row;
use super::row_context::ContextReader;
use super::subject_keys::RowValues;
use super::subjects::name_of;
use super::times::{Offsets, TimeReader};
use crate::authorization::Authorizer;
use crate::ledger::Ledger;
use crate::records::log::book::RecordBook;
use crate::records::privacy::persons::PersonKeys;
use crate::records::{LogEncoding, LogReport, Mapping, Preset, RecordKind, RecordsError};
use crate::rules::state::State;
use crate::values::id::Subject;
use crate::values::scope::{Context, ScopeKey};
use crate::values::time::Timestamp;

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

/// How to read a log: which model or agent its rows are about, what their fields mean, and what is stored of them.
///
/// Without a [`mapping`](Self::mapping) or a [kept field](Self::keep_field), a call's text is stored only as a hash,
/// except its output and the fields that its verdict needs.
///
/// Paths enter objects, arrays and JSON inside strings, as in `body.messages[0].content`.
///
/// ```
/// use althing::records::{LogOptions, RecordKind};
///
/// let options = LogOptions::new(RecordKind::Prediction, "did:example:triage".parse().ok())
///     .hash_input("prompt")
///     .drop_field("client.ip");
/// ```
#[derive(Clone)]
pub struct LogOptions {
    pub(crate) kind: RecordKind,
    /// The model or agent of the rows that name none.
    pub(crate) subject: Option<Subject>,
    /// The context of every call.
    pub(crate) context: Context,
    /// The paths that [`field`](Self::field) has named.
    pub(crate) members: BTreeMap<LogMember, String>,
    /// The options, as entries that replace those of the preset or the mapping file.
    pub(super) flags: Rules,
    pub(crate) mapping: Option<Mapping>,
    pub(crate) preset: Preset,
    pub(crate) times: TimeReader,
    /// The calls of both kinds in a trace are recorded, whether or not their subjects are known.
    pub(crate) takes_all_calls: bool,
    /// The rows come from a file or a pipe, so one without a time may be of any age.
    pub(crate) is_imported: bool,
    /// The rows come from a finished file, so their calls are not happening now, and a refusal loses nothing.
    pub(crate) is_finished: bool,
    /// The rows come from a table or a document, so they are not a program's report of its own call.
    pub(crate) is_export: bool,
    /// The index that recognizes the already recorded calls of one file or stream.
    pub(crate) repeats: Option<Arc<Mutex<Repeats>>>,
    pub(crate) skips_duplicates: bool,
}

impl fmt::Debug for LogOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogOptions")
            .field("kind", &self.kind)
            .field("subject", &self.subject)
            .finish_non_exhaustive()
    }
}

impl LogOptions {
    /// Returns whether the context for the whole log names a tool.
    pub(crate) fn is_tool_given(&self) -> bool {
        self.context.keys().any(|key| key.as_str() == "tool")
    }

    /// Starts with the defaults: detect the platform, assume UTC and encrypt nothing.
    #[must_use]
    pub fn new(kind: RecordKind, subject: Option<Subject>) -> Self {
        Self {
            flags: Rules::of_subject(kind, subject.as_ref()),
            kind,
            subject,
            context: Context::default(),
            members: BTreeMap::new(),
            mapping: None,
            preset: Preset::Auto,
            times: TimeReader::default(),
            takes_all_calls: false,
            is_imported: false,
            is_finished: false,
            repeats: None,
            is_export: false,
            skips_duplicates: false,
        }
    }

    /// Sets the context of every call. Call it before [`mapping`](Self::mapping), which adds its constants.
    #[must_use]
    pub fn context(mut self, context: Context) -> Self {
        self.context = context;
        self
    }

    /// Names the field that has a role, instead of its default names.
    #[must_use]
    pub fn field(mut self, role: LogMember, path: impl Into<String>) -> Self {
        let path = path.into();
        self.flags.set_path(self.kind, role, &path);
        self.members.insert(role, path);
        self
    }

    /// Says which subject a name in the log stands for.
    #[must_use]
    pub fn name(mut self, logged: impl Into<String>, subject: &Subject) -> Self {
        let target = Target(name_of(subject, self.kind));
        self.flags.names.insert(logged.into(), target);
        self
    }

    /// Reads rows with a mapping file instead of a preset. The other options take precedence over its entries.
    #[must_use]
    pub fn mapping(mut self, mapping: Mapping) -> Self {
        let rules = &mapping.rules;
        if self.subject.is_none() {
            self.subject = rules.default_subject(self.kind);
        }
        for (key, Constant(value)) in &rules.constants {
            // This fails for a key that the options have set, and they take precedence.
            let _ = self.context.set(key.as_str(), value);
        }
        self.times.format = self.times.format.or(rules.time_format.clone());
        self.times.zone = self.times.zone.or(mapping.zone.clone());
        self.mapping = Some(mapping);
        self
    }

    /// Replaces a field with its hash. Several fields are hashed together, as a JSON array.
    #[must_use]
    pub fn hash_input(mut self, path: impl Into<String>) -> Self {
        self.flags.input.push(path.into());
        self
    }

    /// Leaves a field out.
    #[must_use]
    pub fn drop_field(mut self, path: impl Into<String>) -> Self {
        self.flags.drop.push(path.into());
        self
    }

    /// Keeps a field in the output, and leaves out all fields that are not kept.
    #[must_use]
    pub fn keep_field(mut self, path: impl Into<String>) -> Self {
        self.flags.keep.push(path.into());
        self
    }

    /// Takes the value of a context key from a field of each row.
    #[must_use]
    pub fn context_field(mut self, key: ScopeKey, path: impl Into<String>) -> Self {
        self.flags.context.entry(key).or_default().push(path.into());
        self
    }

    /// Skips rows in which a field does not have this value. Several values for one field are alternatives.
    #[must_use]
    pub fn filter(mut self, path: impl Into<String>, value: impl Into<String>) -> Self {
        let values = self.flags.filter.0.entry(path.into()).or_default();
        values.push(value.into());
        self
    }

    /// Names the platform that wrote the log.
    #[must_use]
    pub const fn preset(mut self, preset: Preset) -> Self {
        self.preset = preset;
        self
    }

    /// Names the encoding of a log without a byte order mark, for `althing_logs`. [`Records`](crate::Records) itself
    /// takes only UTF-8.
    #[must_use]
    pub const fn encoding(mut self, encoding: LogEncoding) -> Self {
        self.flags.encoding = Some(encoding);
        self
    }

    /// Sets the time format: `day-first`, `month-first` or a `strftime` pattern.
    #[must_use]
    pub fn time_format(mut self, format: impl Into<String>) -> Self {
        self.times.format = Some(format.into());
        self.flags.time_format.clone_from(&self.times.format);
        self
    }

    /// Sets the zone of times without an offset. `offsets` takes a local time in seconds since
    /// 1970 and returns its UTC offset in seconds twice, or both candidates at a clock change.
    #[must_use]
    pub fn time_zone(mut self, offsets: impl Fn(i64) -> [i32; 2] + Send + Sync + 'static) -> Self {
        self.times.zone = Some(Arc::new(offsets));
        self
    }

    /// Erases the content of a span without a person on arrival, and warns of any other row without one. A row that
    /// names a person is always erasable.
    #[must_use]
    pub const fn erasable(mut self, is_erasable: bool) -> Self {
        self.flags.erasable = is_erasable;
        self
    }

    /// Leaves out the calls that are among the latest 250,000 records, so that a submission can be retried. A call
    /// is recognized by its content together with a request id and a time, or with a time in microseconds.
    #[must_use]
    pub const fn skip_duplicates(mut self) -> Self {
        self.skips_duplicates = true;
        self
    }

    /// Returns the kind of the log's records.
    #[must_use]
    pub const fn kind(&self) -> RecordKind {
        self.kind
    }

    /// Returns the model or agent of the rows that name none.
    #[must_use]
    pub const fn subject(&self) -> Option<&Subject> {
        self.subject.as_ref()
    }

    /// Returns whether a field name has a meaning, by default or through an option.
    #[must_use]
    pub fn recognizes(&self, name: &str) -> bool {
        let usual = Preset::None.rules();
        let mut own = [
            Some(&self.flags),
            self.mapping.as_ref().map(|file| &*file.rules),
        ]
        .into_iter()
        .flatten();
        let starts_at = |path: &String| step(path, name).is_some();
        let is_own = own.any(|rules| {
            let tools = rules.calls.iter().map(|rule| &rule.name);
            let mut lists = rules
                .lists()
                .into_iter()
                .map(|(_, paths)| paths)
                .chain(tools);
            lists.any(|paths| paths.iter().any(starts_at)) || rules.filter.0.keys().any(starts_at)
        });

        is_own
            || [
                &usual.time,
                &usual.model_version,
                &usual.request,
                &usual.about,
                &usual.person,
            ]
            .iter()
            .any(|names| is_named(name, names))
            || is_named(name, &["model", "model_name", "agent", "tool"])
            || is_named(name, &INPUT_NAMES)
            || Preset::is_trigger(name)
    }

    /// Returns the row that a line stands for, or `None` if the line does not match the mapping's pattern.
    #[inline]
    pub(crate) fn row_of<'a>(&self, line: &'a str) -> Option<Cow<'a, str>> {
        match self.mapping.as_ref().and_then(|file| file.pattern.as_ref()) {
            Some(pattern) => pattern.row_of(line).map(Cow::Owned),
            None => Some(Cow::Borrowed(line)),
        }
    }

    /// Returns whether the pattern and the filters are ASCII, so that they select the same rows in any code page.
    pub(crate) fn selects_by_ascii(&self) -> bool {
        let pattern = self
            .mapping
            .as_ref()
            .and_then(|file| file.rules.pattern.as_ref());
        self.selection().is_ascii() && pattern.is_none_or(|pattern| pattern.get_ref().is_ascii())
    }

    pub(crate) fn is_erasable(&self) -> bool {
        self.flags.erasable
            || self
                .mapping
                .as_ref()
                .is_some_and(|file| file.rules.erasable)
    }

    /// Returns `false` only for a mapping that expects neither an input nor a person, and so stores whole rows anyway.
    pub(crate) fn hides_malformed_lines(&self) -> bool {
        let Some(file) = &self.mapping else {
            return true;
        };
        let hides =
            |rules: &Rules| rules.erasable || !rules.input.is_empty() || !rules.person.is_empty();
        hides(&file.rules) || hides(&self.flags)
    }

    /// Returns the text of the mapping that records name, or `None` if a program reports its own calls.
    pub(crate) fn mapping_text(&self) -> Option<String> {
        let options = || self.flags.to_toml(&BTreeMap::new());
        let Some(file) = &self.mapping else {
            let (preset, version) = (self.preset, env!("CARGO_PKG_VERSION"));
            let text = || {
                format!(
                    "# Options, on top of the preset `{preset}` of Althing {version}.\nversion = 1\n{}",
                    options()
                )
            };
            return self.is_imported.then(text);
        };
        let mut text = file.text.to_string();
        for line in options().lines().filter(|line| !line.is_empty()) {
            text += &format!("\n# From an option: {line}");
        }
        Some(text)
    }

    /// Reads JSON Lines without recording or judging them, and reports any problems.
    #[must_use]
    pub fn inspect(&self, lines: &[u8], state: &State, now: Timestamp) -> LogReport {
        let mut contexts = ContextReader::new(self, state, now);
        self.each_call(lines, now, |row, report| {
            let question = contexts.read(row, report)?;
            self.count_unwritten(row, &question.values, report);
            Some(())
        })
    }

    /// As [`inspect`](Self::inspect), and also [totals](LogReport::totals) the verdicts that the calls would get.
    #[must_use]
    pub fn dry_run(&self, lines: &[u8], authorizer: &Authorizer) -> LogReport {
        let mut contexts = ContextReader::judging(self, authorizer);
        let mut judge = Judge::new(self, authorizer, None);
        self.each_call(lines, authorizer.now(), |row, report| {
            let kind = row.kind;
            let question = contexts.read(row, report)?;
            self.count_unwritten(row, &question.values, report);
            if kind.is_judged() {
                let group = judge.explain(kind, row, &question, report);
                report.unjudged += u64::from(group.reason == "unjudged");
                *report.totals.entry(group).or_default() += 1;
            }
            Some(())
        })
    }

    fn count_unwritten(&self, row: &Row<'_>, context: &RowValues, report: &mut LogReport) {
        let is_encrypted = row.get(LogMember::Person).is_some();
        row.count(report);
        row.check_privacy(self.is_erasable(), is_encrypted, context, report);
    }

    /// Calls `see` with each call in some JSON Lines. `see` returns `None` for a call that it leaves out.
    pub(crate) fn each_call(
        &self,
        lines: &[u8],
        now: Timestamp,
        mut see: impl FnMut(&mut Row<'_>, &mut LogReport) -> Option<()>,
    ) -> LogReport {
        let (calls, mut report) = (CallReader::new(self, now), LogReport::default());
        for line in lines_of(lines) {
            let Ok(()) = calls.read::<Infallible>(line, &mut report, |row, report| {
                Ok(see(row, report).is_some())
            });
        }
        report
    }

    /// Shows how the first of some JSON Lines would be read: each extracted field, then `output`.
    #[must_use]
    pub fn preview(&self, lines: &[u8], now: Timestamp) -> Vec<(&'static str, Option<String>)> {
        let line = lines_of(lines).next().unwrap_or_default();
        let first = self.preview_calls(line.as_bytes(), now).into_iter().next();
        first.unwrap_or_else(|| preview_of(|_| None, None, ""))
    }

    /// As [`preview`](Self::preview), for each call in some JSON Lines.
    #[must_use]
    pub fn preview_calls(
        &self,
        lines: &[u8],
        now: Timestamp,
    ) -> Vec<Vec<(&'static str, Option<String>)>> {
        let mut previews = Vec::new();
        self.each_call(lines, now, |row, _| {
            let text = |role| row.get(role).map(|value| unquoted(value).into_owned());
            previews.push(preview_of(text, row.time, row.output(&mut String::new())));
            Some(())
        });
        previews
    }
}

/// What `althing-logs` needs for its imports.
#[doc(hidden)]
impl LogOptions {
    #[must_use]
    pub const fn imported(mut self) -> Self {
        self.is_imported = true;
        self
    }

    #[must_use]
    pub const fn finished(mut self) -> Self {
        self.is_finished = true;
        self
    }

    #[must_use]
    pub const fn exported(mut self) -> Self {
        self.is_export = true;
        self
    }

    /// Returns the encoding that an option or the mapping names, or else UTF-8.
    #[must_use]
    pub fn text_encoding(&self) -> &'static Encoding {
        let of_mapping = self.mapping.as_ref().and_then(|file| file.rules.encoding);
        self.flags
            .encoding
            .or(of_mapping)
            .map_or(UTF_8, |named| named.0)
    }

    #[must_use]
    pub fn has_pattern(&self) -> bool {
        self.mapping
            .as_ref()
            .is_some_and(|file| file.pattern.is_some())
    }

    #[must_use]
    pub const fn taking_all_calls(mut self) -> Self {
        self.takes_all_calls = true;
        self
    }

    /// As [`time_zone`](Self::time_zone), with the name that a mapping would give.
    #[must_use]
    pub fn named_zone(mut self, name: String, offsets: Offsets) -> Self {
        self.flags.timezone = Some(Spanned::new(0..0, name));
        self.times.zone = Some(offsets);
        self
    }

    /// Returns whether an option or a mapping says whose calls the rows are.
    #[must_use]
    pub fn names_subjects(&self) -> bool {
        self.subject.is_some() || !self.flags.names.is_empty() || self.mapping.is_some()
    }

    /// Describes the filters, or returns an empty string without any. Saved read positions depend on this exact format.
    #[must_use]
    pub fn selection(&self) -> String {
        let own = self.mapping.iter().flat_map(|file| &file.rules.filter.0);
        let filters: BTreeMap<_, _> = own.chain(&self.flags.filter.0).collect();
        let sorted = |values: &List| std::collections::BTreeSet::from_iter(values.to_vec());
        let filters = filters
            .into_iter()
            .map(|(path, values)| serde_json::json!((path, sorted(values))));
        filters.map(|filter| format!("{filter} ")).collect()
    }

    /// Returns whether a filter or `skip` applies to a row.
    #[must_use]
    pub fn leaves_out(&self, row: &serde_json::Value) -> bool {
        let of_mapping = self.mapping.iter().map(|file| &*file.rules);
        of_mapping.chain([&self.flags]).any(|rules| {
            if rules.filter.0.is_empty() && rules.skip.0.is_empty() {
                return false;
            }
            let text = row.to_string();
            let fields = fields_of(&text).unwrap_or_default();
            !rules.filter.may_all_hold(&text, &fields, |_| false)
                || rules.skip.any_holds(&text, &fields)
        })
    }

    #[must_use]
    pub fn has_preset(&self) -> bool {
        self.preset != Preset::None
    }

    /// Returns options for the rest of one file or stream, which skip the calls that are already on the chain.
    /// `recorded` are the file's last rows before `next`. Their records are matched first, so that an equal call later
    /// in the file is not mistaken for a duplicate.
    pub fn without_repeats(
        &self,
        ledger: &Ledger,
        recorded: &[u8],
        next: &[u8],
        route: Route,
    ) -> Result<Self, RecordsError> {
        let last = RecordBook::open(ledger.dir(), ledger.options().wait)?
            .tip()
            .head
            .seq;
        let mut repeats = Repeats::new(ledger.dir(), route, last);
        let mut persons = PersonKeys::open(ledger.dir(), false)?;
        let authorizer = ledger.authorizer_or_last();
        let authorizer = authorizer.map_err(|error| RecordsError::Ledger(error.into()))?;
        let now = authorizer.now();

        let (mut contexts, mut result) = (ContextReader::judging(self, &authorizer), Ok(()));
        self.each_call(recorded, now, |row, report| {
            let question = contexts.read(row, report)?;
            if result.is_ok() {
                result = repeats
                    .take(row, &question, &self.context, &mut persons, now)
                    .map(drop);
            }
            Some(())
        });

        // Load the records now, so that the writer does not read them while it holds the write lock.
        self.each_call(next, now, |row, _| {
            if result.is_ok() {
                result = repeats.prepare(row, &persons, now);
            }
            Some(())
        });

        result.map(|()| Self {
            repeats: Some(Arc::new(Mutex::new(repeats))),
            ..self.clone()
        })
    }
}

fn preview_of(
    text: impl Fn(LogMember) -> Option<String>,
    time: Option<Timestamp>,
    output: &str,
) -> Vec<(&'static str, Option<String>)> {
    vec![
        ("time", time.map(|at| at.to_string())),
        ("model", text(LogMember::Model)),
        ("version", text(LogMember::Version)),
        ("tool", text(LogMember::Tool)),
        ("request", text(LogMember::Request)),
        ("about", text(LogMember::About)),
        ("person", text(LogMember::Person)),
        ("input", text(LogMember::Input)),
        ("output", Some(output.to_owned())),
    ]
}
