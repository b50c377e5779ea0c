//! A wrapper's messages. The wrapper shares standard error with the command, and must keep enforcing even if writes to
//! it block.

use std::io::Write as _;
use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use crate::error::CliError;
use crate::exit::ExitReason;
use althing::internal::log_writer::{self, LogWriter};
use althing_views::layout::escaped;

/// How long the last error may take to be written.
const LAST_WORDS: Duration = Duration::from_secs(5);

static QUEUE: OnceLock<LogWriter> = OnceLock::new();

/// Runs a wrapper with its warnings written through a queue, so that they never block it.
pub fn queued(
    wrapper: impl FnOnce() -> Result<ExitReason, CliError>,
) -> Result<ExitReason, CliError> {
    let (writer, _drain) = log_writer::start(256, drop);
    QUEUE.get_or_init(|| writer);
    wrapper().inspect_err(|error| {
        // Exit even if writing the error blocks, because a supervisor has to see the exit.
        let code = error.exit.code();
        thread::spawn(move || {
            thread::sleep(LAST_WORDS);
            std::process::exit(code.into())
        });
    })
}

/// Writes to standard error, and ignores failures.
pub fn write(text: &str) {
    let _ = match QUEUE.get() {
        Some(queue) => queue.clone().write_all(text.as_bytes()),
        None => std::io::stderr().write_all(text.as_bytes()),
    };
}

/// Writes a warning to standard error, since standard output belongs to the wrapped command.
pub fn warn(what: &str, cause: &str) {
    write(&format!("althing: warning: {what}: {}\n", escaped(cause)));
}

pub fn note(what: &str) {
    write(&format!("althing: {what}\n"));
}
