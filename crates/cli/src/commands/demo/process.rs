//! The demo's child processes, and its model: a real process under `althing run`.

use std::io::{self, BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use super::{DemoStage, off_script};
use crate::enforcement::helpers::tied_to_this_thread;
use crate::error::CliError;
use althing_views::layout::Text;

const TIMEOUT: Duration = Duration::from_secs(60);

fn failed(error: io::Error) -> CliError {
    off_script(format!("the model's process: {error}"))
}

/// This program as a child of the demo. On Linux it ends with the calling thread, even if the demo is killed.
pub(super) fn althing() -> io::Result<Command> {
    let mut althing = tied_to_this_thread()?;
    althing.arg(std::env::current_exe()?);

    // The user's `ALTHING_*` settings are for another ledger, and relative paths in them would resolve differently.
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("ALTHING_") {
            althing.env_remove(name);
        }
    }
    Ok(althing)
}

/// `althing run`, and the id of the process that it has started.
pub(super) struct Model {
    wrapper: Child,
    id: String,
}

impl DemoStage<'_> {
    pub(super) fn start_process(&mut self, command: &str) -> Result<(), CliError> {
        self.prompt(&format!("althing {command} &"))?;
        let mut althing = self.althing(command).map_err(failed)?;
        // The stand-in model reads from this pipe, so it exits when the demo does, even after a crash.
        althing.stdin(Stdio::piped()).stdout(Stdio::piped());
        althing.stderr(Stdio::null());
        let mut process = althing.spawn().map_err(failed)?;

        let mut line = String::new();
        if let Some(stdout) = &mut process.stdout {
            BufReader::new(stdout)
                .read_line(&mut line)
                .map_err(failed)?;
        }

        let id = line.split_whitespace().last();
        self.process = id.map(|id| Model {
            wrapper: process,
            id: id.to_owned(),
        });
        self.say(&Text::of(line.trim_end()))
    }

    pub(super) fn await_stop(&mut self) -> Result<(), CliError> {
        let process = self.process.take();
        let mut process =
            process.ok_or_else(|| off_script("the model did not start".to_owned()))?;

        let started = Instant::now();
        while process.wrapper.try_wait().map_err(failed)?.is_none() && started.elapsed() < TIMEOUT {
            std::thread::sleep(Duration::from_millis(5));
        }
        if process.wrapper.wait().map_err(failed)?.code() != Some(3) {
            return Err(off_script("the vote did not stop the model".to_owned()));
        }

        let millis = started.elapsed().as_millis();
        self.remark(format!(
            "Process {} was gone {millis} ms after the vote, and `althing run` exited with 3.",
            process.id
        ))
    }
}
