//! Options for reading the rows of a log.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt;
use std::sync::{Arc, Mutex};

use super::calls::CallReader;
use super::log_line::{lines_of, unquoted};
use super::log_reader::Judge;
use super::paths::step;
use super::persons::PersonKeys;
use super::repeats::Repeats;
use super::row::{Row, default_role};
use super::row_context::ContextReader;
use super::times::TimeReader;
use super::{LogForm, LogMember, LogReport, Preset, RecordsError};
use crate::authorization::Authorizer;
use crate::ledger::Ledger;
use crate::rules::state::State;
use crate::values::scope::ScopeKey;
use crate::values::time::Timestamp;

/// A [`LogForm`] with options for privacy, times and context.
///
/// Paths enter objects, arrays and JSON inside strings, as in `body.messages[0].content`.
///
/// ```
/// use althing::records::{LogForm, LogOptions, RecordKind};
///
/// let form = LogForm::new(RecordKind::Prediction, "did:example:triage".parse().ok());
/// let options = LogOptions::new(form).hash_input("prompt").drop_field("client.ip").erasable(true);
/// ```
#[derive(Clone)]
pub struct LogOptions {
    pub(super) form: Arc<LogForm>,
    pub(super) inputs: Vec<String>,
    pub(super) dropped: Vec<String>,
    pub(super) kept: Vec<String>,
    pub(super) context_fields: Vec<(ScopeKey, String)>,
    pub(super) preset: Preset,
    pub(super) times: TimeReader,
    pub(super) is_erasable: bool,
    pub(super) filters: BTreeMap<String, BTreeSet<String>>,
    /// The rows come from a file or a pipe, so one without a time may be of any age.
    pub(super) is_imported: bool,
    pub(super) repeats: Option<Arc<Mutex<Repeats>>>,
}

impl fmt::Debug for LogOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogOptions")
            .field("form", &self.form)
            .finish_non_exhaustive()
    }
}

impl LogOptions {
    /// A program that states its tool reports one call, whatever that returned.
    pub(super) fn is_tool_given(&self) -> bool {
        self.form.context.keys().any(|key| key.as_str() == "tool")
    }

    /// Starts with the defaults: detect the platform, assume UTC and encrypt nothing.
    #[must_use]
    pub fn new(form: impl Into<Arc<LogForm>>) -> Self {
        let form: Arc<LogForm> = form.into();
        Self {
            inputs: Vec::from_iter(form.members.get(&LogMember::Input).cloned()),
            form,
            dropped: Vec::new(),
            kept: Vec::new(),
            context_fields: Vec::new(),
            preset: Preset::Auto,
            times: TimeReader::default(),
            is_erasable: false,
            filters: BTreeMap::new(),
            is_imported: false,
            repeats: None,
        }
    }

    /// Replaces a field with its hash. Several fields are hashed together, as a JSON array.
    #[must_use]
    pub fn hash_input(mut self, path: impl Into<String>) -> Self {
        self.inputs.push(path.into());
        self
    }

    /// Leaves a field out.
    #[must_use]
    pub fn drop_field(mut self, path: impl Into<String>) -> Self {
        self.dropped.push(path.into());
        self
    }

    /// Keeps a field in the output, and leaves out all fields that are not kept.
    #[must_use]
    pub fn keep_field(mut self, path: impl Into<String>) -> Self {
        self.kept.push(path.into());
        self
    }

    /// Takes the value of a context key from a field of each row.
    #[must_use]
    pub fn context_field(mut self, key: ScopeKey, path: impl Into<String>) -> Self {
        self.context_fields.push((key, path.into()));
        self
    }

    /// Skips rows in which a field does not have this value. Several values for one field are alternatives.
    #[must_use]
    pub fn filter(mut self, path: impl Into<String>, value: impl Into<String>) -> Self {
        self.filters
            .entry(path.into())
            .or_default()
            .insert(value.into());
        self
    }

    /// Names the platform that wrote the log.
    #[must_use]
    pub const fn preset(mut self, preset: Preset) -> Self {
        self.preset = preset;
        self
    }

    /// Sets the time format: `day-first`, `month-first` or a `strftime` pattern.
    #[must_use]
    pub fn time_format(mut self, format: impl Into<String>) -> Self {
        self.times.format = Some(format.into());
        self
    }

    /// Sets the zone of times without an offset. `offsets` takes a local time in seconds since
    /// 1970 and returns its UTC offset in seconds twice, or both candidates at a clock change.
    #[must_use]
    pub fn time_zone(mut self, offsets: impl Fn(i64) -> [i32; 2] + Send + Sync + 'static) -> Self {
        self.times.zone = Some(Arc::new(offsets));
        self
    }

    /// Encrypts each person's content, so that forgetting the person erases it.
    #[must_use]
    pub const fn erasable(mut self, is_erasable: bool) -> Self {
        self.is_erasable = is_erasable;
        self
    }

    /// Returns the form that these options extend.
    #[must_use]
    pub fn form(&self) -> &LogForm {
        &self.form
    }

    /// Returns whether a field name has a meaning, by default or through an option.
    #[must_use]
    pub fn recognizes(&self, name: &str) -> bool {
        let mut paths = self
            .form
            .members
            .values()
            .chain(&self.inputs)
            .chain(&self.dropped)
            .chain(&self.kept)
            .chain(self.filters.keys());
        default_role(name).is_some()
            || Preset::is_trigger(name)
            || paths.any(|path| step(path, name).is_some())
    }

    /// Reads JSON Lines without recording or judging them, and reports any problems.
    #[must_use]
    pub fn inspect(&self, lines: &[u8], state: &State, now: Timestamp) -> LogReport {
        let mut contexts = ContextReader::new(self, state);
        self.each_call(lines, Some(state), now, |mut row, report| {
            contexts.read(&mut row, report);
            self.count_unwritten(&row, report);
        })
    }

    /// As [`inspect`](Self::inspect), and also totals the [verdicts](LogReport::verdicts) that the calls would get.
    #[must_use]
    pub fn dry_run(&self, lines: &[u8], authorizer: &Authorizer) -> LogReport {
        let state = authorizer.state();
        let (mut contexts, mut judge) = (
            ContextReader::judging(self, authorizer),
            Judge::new(self, authorizer),
        );
        self.each_call(lines, Some(state), authorizer.now(), |mut row, report| {
            let (keys, values) = contexts.read(&mut row, report);
            self.count_unwritten(&row, report);
            if let Some(reason) = judge.judge(&row, keys, &values).reason {
                let logged =
                    || unquoted(row.get(LogMember::Model).unwrap_or_default()).into_owned();
                let name = keys
                    .subject
                    .as_ref()
                    .map_or_else(logged, ToString::to_string);
                *report.verdicts.entry((row.kind, name, reason)).or_default() += 1;
            }
        })
    }

    fn count_unwritten(&self, row: &Row<'_>, report: &mut LogReport) {
        let is_encrypted = self.is_erasable && row.get(LogMember::Person).is_some();
        row.count(report);
        row.check_privacy(self.is_erasable, is_encrypted, report);
    }

    fn each_call(
        &self,
        lines: &[u8],
        state: Option<&State>,
        now: Timestamp,
        mut see: impl FnMut(Row<'_>, &mut LogReport),
    ) -> LogReport {
        let (calls, mut report) = (
            CallReader {
                options: self,
                state,
                now,
            },
            LogReport::default(),
        );
        for line in lines_of(lines) {
            let Ok(()) = calls.read::<Infallible>(&line, &mut report, |row, report| {
                see(row, report);
                Ok(())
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
        self.each_call(lines, None, now, |row, _| {
            let text = |role| row.get(role).map(|value| unquoted(value).into_owned());
            previews.push(preview_of(text, row.time, row.output(&mut String::new())));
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

    /// Describes the filters; empty without any.
    #[must_use]
    pub fn selection(&self) -> String {
        let filters = self.filters.iter();
        filters
            .map(|filter| format!("{} ", serde_json::json!(filter)))
            .collect()
    }

    #[must_use]
    pub fn has_preset(&self) -> bool {
        self.preset != Preset::None
    }

    /// Returns options for the rest of one file, which skip the calls that are already on the chain.
    /// `recorded` are the file's last rows before `next`; their records excuse no further call.
    pub fn without_repeats(
        &self,
        ledger: &Ledger,
        recorded: &[u8],
        next: &[u8],
        is_rewritten: bool,
    ) -> Result<Self, RecordsError> {
        let mut repeats = Repeats::new(ledger, is_rewritten)?;
        let mut persons = PersonKeys::open(ledger.dir(), false)?;
        let authorizer = ledger.authorizer_or_last();
        let authorizer = authorizer.map_err(|error| RecordsError::Ledger(error.into()))?;
        let (state, now) = (authorizer.state(), authorizer.now());
        let (mut contexts, mut result) = (ContextReader::judging(self, &authorizer), Ok(()));
        self.each_call(recorded, Some(state), now, |mut row, report| {
            let (keys, values) = contexts.read(&mut row, report);
            if result.is_ok() {
                result = repeats
                    .take(&row, keys, (&self.form.context, &values), &mut persons)
                    .map(drop);
            }
        });
        // Reading the chain now keeps the write lock free meanwhile.
        self.each_call(next, Some(state), now, |row, _| {
            if result.is_ok() {
                result = repeats.prepare(&row);
            }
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
