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
/// The exit code is the command's alone. Nothing that becomes of standard output changes what was found
/// or done, so a [`report`](Self::report) can't fail. Where the output itself is what was asked for, half
/// of it must not be taken for all: [`show`](Self::show) and [`text`](Self::text) fail where it can't be
/// written. A reader that has gone has all that it wanted, and is no failure anywhere.
///
/// If standard output is closed, the runtime has opened `/dev/null` in its place before anything else
/// is opened: nobody reads, and no file of ours is ever taken for standard output.
#[derive(Default)]
pub struct CliOutput {
    json: bool,
    quiet: bool,
    color: ColorChoice,
    is_cut_off: AtomicBool,
}

impl CliOutput {
    /// Output as the global options ask for.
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

    /// Output for a program, before the options are known.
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

    /// Returns whether nobody reads standard output any more. What goes on only to be read can end then.
    pub fn is_cut_off(&self) -> bool {
        self.is_cut_off.load(Ordering::Relaxed)
    }

    /// Prints what was found or done.
    pub fn report<R: CommandReport>(&self, report: &R) {
        self.say(&self.form(report));
    }

    /// Prints a report that is itself what was asked for: a list, a state, a receipt.
    ///
    /// # Errors
    /// `output.io` where it can't be written.
    pub fn show<R: CommandReport>(&self, report: &R) -> Result<(), CliError> {
        self.text(&self.form(report))
    }

    /// A report as the user wants to read it.
    fn form<R: CommandReport>(&self, report: &R) -> String {
        if self.json {
            json_line(R::SCHEMA, report)
        } else if self.quiet {
            String::new()
        } else {
            report.text()
        }
    }

    /// Prints text that goes with what was found or done. Where it can't be written, standard error says so,
    /// once.
    pub fn say(&self, text: &str) {
        if !self.is_cut_off()
            && let Err(unwritten) = self.text(text)
        {
            self.is_cut_off.store(true, Ordering::Relaxed);
            let unwritten = unwritten.hint("the exit code still reports the result");
            self.complain(&failure_text(&unwritten));
        }
    }

    /// Prints text that was asked for, as it is.
    ///
    /// # Errors
    /// `output.io` where it can't be written.
    pub fn text(&self, text: &str) -> Result<(), CliError> {
        let mut stream = AutoStream::new(io::stdout(), self.color);
        let written = stream.write_all(text.as_bytes());
        match written.and_then(|()| stream.flush()) {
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

    /// Tells the user something that is not data.
    pub fn note(&self, text: &str) {
        if !self.quiet && !self.json {
            self.complain(&Text::of(text).to_string());
        }
    }

    /// Writes on standard error. What nobody can read there is lost.
    fn complain(&self, text: &str) {
        let _ = AutoStream::new(io::stderr(), self.color).write_all(text.as_bytes());
    }

    /// Prints a failure and says how the process ends. What can't be said as JSON is said as text.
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

/// A warning on standard error, which is no part of a report.
pub fn warning(text: &str) -> String {
    Text::new().hanging("warning: ", Text::of(text)).to_string()
}

/// A value as one line of JSON with its schema.
fn json_line(schema: &str, value: &impl Serialize) -> String {
    let report = althing_legacy::with_old_fields(althing_views::json(schema, value));
    format!("{report}\n")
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
