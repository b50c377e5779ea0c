//! Options for reading the rows of a log.

use std::fmt;
use std::sync::Arc;

use super::log_line::{lines_of, unquoted};
use super::paths::step;
use super::row::{Row, default_role};
use super::row_context::ContextReader;
use super::times::TimeReader;
use super::{LogForm, LogMember, LogReport, Preset};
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
}

impl fmt::Debug for LogOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogOptions")
            .field("form", &self.form)
            .finish_non_exhaustive()
    }
}

impl LogOptions {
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
            .chain(&self.kept);
        default_role(name).is_some()
            || Preset::is_trigger(name)
            || paths.any(|path| step(path, name).is_some())
    }

    /// Reads JSON Lines without recording or judging them, and reports any problems.
    #[must_use]
    pub fn inspect(&self, lines: &[u8], state: &State, now: Timestamp) -> LogReport {
        let (mut report, mut contexts) = (LogReport::default(), ContextReader::new(self, state));
        for line in lines_of(lines) {
            let mut row = Row::read(self, &line, now, &mut report);
            contexts.read(&mut row, &mut report);
            row.check_privacy(
                self.is_erasable,
                self.is_erasable && row.get(LogMember::Person).is_some(),
                &mut report,
            );
        }
        report
    }

    /// Shows how the first of some JSON Lines would be read: each extracted field, then `output`.
    #[must_use]
    pub fn preview(&self, lines: &[u8], now: Timestamp) -> Vec<(&'static str, Option<String>)> {
        let line = lines_of(lines).next().unwrap_or_default();
        let row = Row::read(self, &line, now, &mut LogReport::default());
        let text = |role| row.get(role).map(|value| unquoted(value).into_owned());
        vec![
            ("time", row.time.map(|at| at.to_string())),
            ("model", text(LogMember::Model)),
            ("version", text(LogMember::Version)),
            ("tool", text(LogMember::Tool)),
            ("request", text(LogMember::Request)),
            ("about", text(LogMember::About)),
            ("person", text(LogMember::Person)),
            ("input", text(LogMember::Input)),
            ("output", Some(row.output(&mut String::new()).to_owned())),
        ]
    }
}
