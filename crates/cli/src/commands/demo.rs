//! `althing demo`: the whole story on a fresh ledger, told by the commands that everybody has.

mod board;
mod live;
mod members;
mod process;
mod script;

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Parser as _};
use serde::Serialize;

use crate::args::CliArgs;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, PastArgs};
use crate::style::{bold, dim};
use althing::values::digest::Digest;
use althing::values::id::LedgerId;
use althing::values::time::Timestamp;
use script::{DemoScene, STORY};

/// Arguments of `demo`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing demo
  althing demo --serve
  althing demo --keep ./demo      (keep the ledger to explore it)"
))]
pub struct DemoArgs {
    /// Keep the ledger and its keys in this directory.
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Serve a populated review board, and vote on it in your browser
    #[arg(long)]
    serve: bool,
}

/// The outcome of the story.
#[derive(Debug, Serialize)]
pub struct DemoReport {
    ledger: LedgerId,
    entries: u64,
    state_hash: Digest,
    /// True if a replay from the first entry led to the same state.
    states_equal: bool,
    /// The commands that were run.
    commands: usize,
    #[serde(skip)]
    kept: Option<PathBuf>,
}

impl CommandReport for DemoReport {
    const SCHEMA: &'static str = "althing.demo/2";

    fn text(&self) -> String {
        match &self.kept {
            None => dim("\nThe ledger was temporary. To explore one: althing demo --keep ./demo\n"),
            Some(kept) => {
                let at = kept.display();
                let options = format!("--ledger {at}/ledger --keys {at}/keys");
                format!(
                    "\n{}\n  althing {options} status\n  althing {options} log\n  althing {options} serve\n",
                    bold("Explore it:")
                )
            }
        }
    }
}

/// Runs `althing demo`.
pub fn run(
    demo: &DemoArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let temporary;
    let dir = match &demo.keep {
        Some(dir) => dir,
        None => {
            temporary = tempfile::tempdir().map_err(|error| {
                CliError::file(&std::env::temp_dir(), &error)
                    .hint("name a directory that can be written to with --keep DIR or TMPDIR")
            })?;
            temporary.path()
        }
    };
    if demo.serve {
        return board::serve(dir, session, output);
    }
    let stage = DemoStage {
        dir,
        now: Cell::new(Some(session.now())),
        has_own_clock: session.expect_own_clock().is_ok(),
        process: Cell::default(),
        host: Cell::default(),
        output,
    };
    stage.say(&bold("Althing: four hospitals govern their AI models\n"))?;
    for scene in STORY {
        stage.play(scene)?;
    }
    let mut report = stage.end()?;
    report.kept.clone_from(&demo.keep);
    output.report(&report);
    Ok(ExitReason::Ok)
}

/// The place where the story happens, and its time.
struct DemoStage<'a> {
    dir: &'a Path,
    /// Fixed until the process starts, so that two ballots can have the same time.
    now: Cell<Option<Timestamp>>,
    has_own_clock: bool,
    process: Cell<Option<std::process::Child>>,
    host: Cell<Option<members::Host>>,
    output: &'a CliOutput,
}

/// Breaks a long command before an option, so that it fits in 100 columns.
fn wrapped(command: &str) -> String {
    match command.get(..88).and_then(|start| start.rfind(" --")) {
        Some(at) => format!("{} \\\n   {}", &command[..at], &command[at..]),
        None => command.to_owned(),
    }
}

/// Something in the story went otherwise than told.
fn off_script(message: String) -> CliError {
    CliError::new(ExitReason::Failure, "demo.off-script", message)
}

impl DemoStage<'_> {
    fn say(&self, text: &str) -> Result<(), CliError> {
        if self.output.is_json() {
            return Ok(());
        }
        self.output.text(&format!("{text}\n"))
    }

    fn play(&self, scene: &DemoScene) -> Result<(), CliError> {
        match scene {
            DemoScene::Says(text) => self.say(&format!("\n{text}")),
            DemoScene::MakesKey(name) => {
                self.run(&format!("key new {name} --quiet"), ExitReason::Ok)
            }
            DemoScene::Runs(command, expected) => self.run(&self.show(command)?, *expected),
            DemoScene::Starts(command) => self.start_process(&self.show(command)?),
            DemoScene::Stops => self.await_stop(),
            DemoScene::Joins(names) => self.join(names),
            DemoScene::Confirms(names) => self.confirm(names),
            DemoScene::CopiesKeys => self.copy_keys(),
            DemoScene::FlipsByte => self.flip_byte(),
        }
    }

    /// Prints and returns a command, with the last proposal in place of `LAST`.
    fn show(&self, command: &str) -> Result<String, CliError> {
        let command = if command.contains("LAST") {
            command.replace("LAST", &self.last_proposal()?)
        } else {
            command.to_owned()
        };
        self.say(&format!(
            "{} {}",
            dim("$ althing"),
            bold(&wrapped(&command))
        ))?;
        Ok(command)
    }

    fn run(&self, command: &str, expected: ExitReason) -> Result<(), CliError> {
        let parsed = CliArgs::try_parse_from(self.arguments(command));
        let parsed = parsed.map_err(|error| off_script(format!("{command}: {error}")))?;
        let output = if parsed.global.quiet {
            CliOutput::new(&parsed.global)
        } else {
            CliOutput::default()
        };
        let exit = crate::run(parsed, &output).unwrap_or_else(|failure| output.failure(&failure));
        if exit != expected {
            let message =
                format!("{command}: expected to end with {expected:?}, ended with {exit:?}");
            return Err(off_script(message));
        }
        Ok(())
    }

    /// The arguments as a shell would hand them over, with the places that the story leaves out.
    fn arguments(&self, command: &str) -> Vec<String> {
        let place = |option: &str, name: &str| [option.to_owned(), self.path(name)];
        let mut arguments = vec!["althing".to_owned(), "--no-input".to_owned()];
        if self.output.is_json() {
            arguments.push("--quiet".to_owned());
        }
        let quoted = command.split('\'').enumerate();
        for (index, part) in quoted {
            if index % 2 == 1 {
                arguments.push(part.to_owned());
            } else {
                arguments.extend(
                    part.split_whitespace()
                        .map(|it| it.replace("DIR/", &self.path(""))),
                );
            }
        }
        let places = [
            ("--ledger", "ledger"),
            ("--keys", "keys"),
            ("--state", "state"),
        ];
        for (option, name) in places {
            if !arguments.iter().any(|it| it == option) {
                arguments.splice(1..1, place(option, name));
            }
        }
        if let Some(now) = self.now.get() {
            arguments.insert(1, format!("--now={now}"));
        }
        arguments
    }

    fn path(&self, name: &str) -> String {
        self.dir.join(name).display().to_string()
    }

    fn session(&self) -> Result<CliSession, CliError> {
        let parsed = CliArgs::try_parse_from(self.arguments("status"));
        let parsed = parsed.map_err(|error| off_script(error.to_string()))?;
        CliSession::new(&parsed.global)
    }

    fn last_proposal(&self) -> Result<String, CliError> {
        let state = self.session()?.state(PastArgs::default())?.state;
        let last = state.proposals.iter().next_back();
        let last = last.ok_or_else(|| off_script("nothing was proposed".to_owned()))?;
        Ok(last.id.short())
    }

    /// Somebody has copied the keys, but not their journal.
    fn copy_keys(&self) -> Result<(), CliError> {
        let (from, to) = (self.dir.join("keys"), self.dir.join("copied"));
        let copied = fs::create_dir(&to).and_then(|()| {
            set_private(&to)?;
            for name in ["coast.pem", "coast.pub.json"] {
                fs::copy(from.join(name), to.join(name))?;
            }
            Ok(())
        });
        copied.map_err(|error| CliError::file(&to, &error))
    }

    /// Somebody changes one byte in a copy of the ledger.
    fn flip_byte(&self) -> Result<(), CliError> {
        let name = "ledger/00000000000000000001.jsonl";
        let from = self.dir.join("ledger").join(name);
        let to = self.dir.join("copy").join(name);
        let copied = fs::read(&from).and_then(|mut bytes| {
            let middle = bytes.len() / 2;
            if let Some(byte) = bytes.get_mut(middle) {
                *byte ^= 1;
            }
            fs::create_dir_all(to.parent().unwrap_or(self.dir))?;
            fs::write(&to, bytes)
        });
        copied.map_err(|error| CliError::file(&to, &error))
    }

    fn end(&self) -> Result<DemoReport, CliError> {
        let session = self.session()?;
        let [first, second] = [session.view()?, session.view()?];
        let (before, after) = (first.state.hash(), second.state.hash());
        Ok(DemoReport {
            ledger: first.state.ledger,
            entries: first.state.entries,
            state_hash: before,
            states_equal: before == after,
            commands: STORY
                .iter()
                .filter(|it| matches!(it, DemoScene::Runs(..) | DemoScene::Starts(_)))
                .count(),
            kept: None,
        })
    }
}

#[cfg(unix)]
fn set_private(dir: &Path) -> std::io::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    fs::set_permissions(dir, fs::Permissions::from_mode(0o700))
}
