//! Output of reports: text for people, JSON for machines.

use std::io::{self, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};

use anstream::{AutoStream, ColorChoice};
use serde::Serialize;
use serde_json::{Map, Value};

use super::error::CliError;
use super::exit::ExitReason;
use super::options::{ColorMode, GlobalArgs};
use althing_views::layout::{Text, dim, escaped, red};

/// A result that a command reports.
pub trait CommandReport: Serialize {
    /// The name and version of the JSON form, such as `althing.vote/1`.
    const SCHEMA: &'static str;

    /// The text for people.
    fn text(&self) -> String;
}

/// Prints reports and failures in the form that the user asked for.
///
/// A failed write does not change what a command found or did, so [`report`](Self::report) can't fail and leaves the
/// exit code alone. When the output itself is the result, a truncated output must not look complete, so
/// [`show`](Self::show) and [`text`](Self::text) fail if they can't write. A broken pipe is never an error: the reader
/// has all that it wanted.
///
/// If standard output is closed at startup, the Rust runtime opens `/dev/null` in its place, so a file that we open
/// later can't be mistaken for standard output.
#[derive(Default)]
pub struct CliOutput {
    json: bool,
    quiet: bool,
    color: ColorChoice,
    is_cut_off: AtomicBool,
}

impl CliOutput {
    /// Creates the output that the global options ask for.
    pub fn new(global: &GlobalArgs) -> Self {
        Self {
            json: global.json,
            quiet: global.quiet,
            color: match global.color {
                ColorMode::Auto => ColorChoice::Auto,
                ColorMode::Always => ColorChoice::Always,
                ColorMode::Never => ColorChoice::Never,
            },
            ..Self::default()
        }
    }

    /// JSON output, for errors that occur before the options are parsed.
    pub fn json_only() -> Self {
        Self {
            json: true,
            ..Self::default()
        }
    }

    /// Returns whether the user asked for no warnings or progress.
    pub const fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Returns whether the user asked for JSON.
    pub const fn is_json(&self) -> bool {
        self.json
    }

    /// Returns whether standard output has stopped accepting writes, so that a command that only prints can end early.
    pub fn is_cut_off(&self) -> bool {
        self.is_cut_off.load(Ordering::Relaxed)
    }

    /// Prints a report of what the command found or did.
    pub fn report<R: CommandReport>(&self, report: &R) {
        self.say(&self.form(report));
    }

    /// Prints a report that is itself the command's result, such as a list, a state or a receipt.
    ///
    /// # Errors
    /// `output.io` if the report can't be written.
    pub fn show<R: CommandReport>(&self, report: &R) -> Result<(), CliError> {
        self.text(&self.form(report))
    }

    /// Renders a report as JSON or text. Text is empty under `--quiet`.
    fn form<R: CommandReport>(&self, report: &R) -> String {
        if self.json {
            json_line(R::SCHEMA, report)
        } else if self.quiet {
            String::new()
        } else {
            report.text()
        }
    }

    /// Prints text that accompanies a result. The first failed write is reported on standard error, and later text is
    /// dropped.
    pub fn say(&self, text: &str) {
        if !self.is_cut_off()
            && let Err(unwritten) = self.text(text)
        {
            self.is_cut_off.store(true, Ordering::Relaxed);
            let unwritten = unwritten.hint("the exit code still reports the result");
            self.complain(&failure_text(&unwritten));
        }
    }

    /// Prints text that is itself the command's result, without formatting it.
    ///
    /// # Errors
    /// `output.io` if the text can't be written.
    pub fn text(&self, text: &str) -> Result<(), CliError> {
        // Removing colours also removes the character DEL, which JSON does not escape and a signature may cover.
        if !text.contains('\x1b') {
            return self.bytes(text.as_bytes());
        }
        self.write(AutoStream::new(io::stdout(), self.color), text.as_bytes())
    }

    /// Prints bytes that are themselves the command's result, unchanged.
    ///
    /// # Errors
    /// `output.io` if they can't be written.
    pub fn bytes(&self, bytes: &[u8]) -> Result<(), CliError> {
        self.write(io::stdout(), bytes)
    }

    fn write(&self, mut stream: impl io::Write, bytes: &[u8]) -> Result<(), CliError> {
        let written = stream.write_all(bytes);
        self.outcome(written.and_then(|()| stream.flush()))
    }

    /// The result of the command, after a write to standard output has ended in this way.
    ///
    /// # Errors
    /// `output.io`, unless the write succeeded or the reader has left.
    pub fn outcome(&self, written: io::Result<()>) -> Result<(), CliError> {
        match written {
            Ok(()) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                self.is_cut_off.store(true, Ordering::Relaxed);
                Ok(())
            }
            Err(error) => Err(CliError::new(
                ExitReason::Failure,
                "output.io",
                format!("can't write to standard output: {error}"),
            )),
        }
    }

    /// Prints a note on standard error, except under `--quiet` or `--json`.
    pub fn note(&self, text: &str) {
        if !self.quiet && !self.json {
            self.complain(&Text::of(text).to_string());
        }
    }

    /// Writes to standard error. A failure is ignored, because there is nowhere left to report it.
    fn complain(&self, text: &str) {
        let _ = AutoStream::new(io::stderr(), self.color).write_all(text.as_bytes());
    }

    /// Prints a failure and returns its exit reason. If JSON can't be written, prints text on standard error instead.
    pub fn failure(&self, failure: &CliError) -> ExitReason {
        let is_said = self.json && !self.is_cut_off() && {
            let line = json_line("althing.error/1", &failure_json(failure));
            self.text(&line).is_ok()
        };
        if !is_said {
            self.complain(&failure_text(failure));
        }
        failure.exit
    }
}

/// Formats a warning for standard error.
pub fn warning(text: &str) -> String {
    Text::new().hanging("warning: ", Text::of(text)).to_string()
}

/// A value as one line of JSON with its schema.
fn json_line(schema: &str, value: &impl Serialize) -> String {
    format!("{}\n", althing_views::json(schema, value))
}

fn failure_json(failure: &CliError) -> Value {
    let mut error = Map::new();
    error.insert("code".to_owned(), failure.code.clone().into());
    error.insert("message".to_owned(), failure.message.clone().into());
    if !failure.causes.is_empty() {
        error.insert("causes".to_owned(), failure.causes.clone().into());
    }
    let hint = failure.hint.clone();
    error.insert("hint".to_owned(), hint.map_or(Value::Null, Value::from));
    let mut object = failure.details.clone();
    object.insert("error".to_owned(), error.into());
    object.into()
}

fn failure_text(failure: &CliError) -> String {
    let (headline, details) = match &failure.layout {
        Some(layout) => (layout.headline.clone(), layout.details.clone()),
        None => (escaped(&failure.message), causes_and_hint(failure)),
    };
    let code = dim(&format!("[{}]", failure.code));

    let mut text = Text::new();
    text.hanging(red("error") + ": ", Text::of(format!("{headline} {code}")));
    text.append(details).to_string()
}

fn causes_and_hint(failure: &CliError) -> Text {
    let mut text = Text::new();
    for cause in &failure.causes {
        text.indented(Text::of(escaped(cause)));
    }
    if let Some(hint) = &failure.hint {
        text.hint(escaped(hint));
    }
    text
}
