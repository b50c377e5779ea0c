//! `althing demo`: a narrated walkthrough that runs the ordinary commands on a fresh ledger.

mod board;
mod files;
mod live;
mod members;
mod process;
mod script;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anstream::adapter::strip_str;
use clap::{Args, Parser as _};
use serde::{Deserialize, Serialize};

use crate::args::CliArgs;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::values::digest::Digest;
use althing::values::id::LedgerId;
use althing::values::time::Timestamp;
use althing_views::layout::{Text, bold, dim, shell_word};
use script::{DemoScene, STORY, TITLE};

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
        let mut text = Text::new();
        if let Some(kept) = &self.kept {
            let place = |name| shell_word(&kept.join(name).to_string_lossy());
            let options = format!("--ledger {} --keys {}", place("ledger"), place("keys"));
            text.line("Explore it:");
            for command in ["status", "log", "serve"] {
                text.verbatim(format!("  althing {options} {command}"));
            }
        } else {
            text.line(
                "The ledger was temporary. To keep one and explore it: althing demo --keep ./demo",
            );
            text.line("To vote in a browser: althing demo --serve");
        }
        format!("\n{text}")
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

    fs::create_dir_all(dir).map_err(|error| CliError::file(dir, &error))?;
    let mut stage = DemoStage {
        dir,
        now: session.expect_own_clock().is_err().then(|| session.now()),
        process: None,
        host: None,
        replayed: Vec::new(),
        output,
    };

    stage.say(&Text::of(bold(TITLE)))?;
    for scene in STORY {
        stage.play(scene)?;
    }

    let mut report = stage.end()?;
    report.kept.clone_from(&demo.keep);
    output.report(&report);
    Ok(ExitReason::Ok)
}

/// The state of a running demo. Each command runs in its own process, so that the demo can shorten its output.
struct DemoStage<'a> {
    dir: &'a Path,
    /// The time, while the clock is fixed.
    now: Option<Timestamp>,
    process: Option<process::Model>,
    host: Option<members::Host>,
    /// The state hash of each replay.
    replayed: Vec<Digest>,
    output: &'a CliOutput,
}

/// A command's captured output.
struct Printed {
    stdout: String,
    stderr: String,
}

impl Printed {
    /// The first line of standard output. If there is none, the first line of standard error that starts with "error"
    /// or "Wrote", which skips the plan that is printed before it.
    fn result(&self) -> &str {
        let is_result = |line: &&str| {
            let plain = strip_str(line).to_string();
            plain.starts_with("error") || plain.starts_with("Wrote")
        };
        let first = self.stdout.lines().next();
        first
            .or_else(|| self.stderr.lines().find(is_result))
            .unwrap_or_default()
    }
}

/// The error for a demo step that did not go as the script expects.
fn off_script(message: String) -> CliError {
    CliError::new(ExitReason::Failure, "demo.off-script", message)
}

/// Splits a command into words at whitespace, keeping text in single quotes together.
fn words(command: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for (index, part) in command.split('\'').enumerate() {
        if index % 2 == 1 {
            words.push(part);
        } else {
            words.extend(part.split_whitespace());
        }
    }
    words
}

impl DemoStage<'_> {
    fn say(&self, text: &Text) -> Result<(), CliError> {
        if self.output.is_json() {
            return Ok(());
        }
        self.output.text(&text.to_string())
    }

    /// The narrator's remark on what has just happened.
    fn remark(&self, remark: String) -> Result<(), CliError> {
        self.say(Text::new().hanging("   ", Text::of(remark)))
    }

    fn prompt(&self, command: &str) -> Result<(), CliError> {
        self.say(Text::new().verbatim(format!("{} {}", dim("$"), bold(command))))
    }

    fn play(&mut self, scene: &DemoScene) -> Result<(), CliError> {
        let dir = self.dir;
        let done = |result: io::Result<()>| result.map_err(|error| CliError::file(dir, &error));
        match scene {
            DemoScene::Says(words) => self.say(Text::new().verbatim("").line(*words)),
            DemoScene::MakeKeys(names) => names.iter().try_for_each(|name| {
                self.run(&format!("key new {name}"), ExitReason::Ok)
                    .map(drop)
            }),
            DemoScene::Runs(command, expected) => self.show(command, *expected),
            DemoScene::Reviews(command) => self.review(command),
            DemoScene::SignsAtOnce(commands) => self.sign_at_once(commands),
            DemoScene::Starts(command) => self.start_process(command),
            DemoScene::Join(names) => self.join(names),
            DemoScene::Stops => self.await_stop(),
            DemoScene::Confirm(names) => self.confirm(names),
            DemoScene::CopiesKey(name) => done(files::copy_key(
                name,
                &dir.join("keys"),
                &dir.join("copied"),
            )),
            DemoScene::CopiesLedger => {
                self.prompt("cp -r ledger copy")?;
                done(files::copy_directory(
                    &dir.join("ledger"),
                    &dir.join("copy"),
                ))
            }
            DemoScene::Replays(command) => self.replay(command),
            DemoScene::FlipsByte => done(files::flip_byte(&dir.join("copy"))),
        }
    }

    /// Runs a command, and shows it with the first line of its result.
    fn show(&self, command: &str, expected: ExitReason) -> Result<(), CliError> {
        self.prompt(&format!("althing {command}"))?;
        self.say(&Text::of(self.run(command, expected)?.result()))
    }

    /// Runs a command, and shows all that it prints.
    fn review(&self, command: &str) -> Result<(), CliError> {
        self.prompt(&format!("althing {command}"))?;
        let printed = self.run(command, ExitReason::Ok)?;
        let mut text = Text::new();
        for line in printed.stderr.lines().chain(printed.stdout.lines()) {
            text.verbatim(line);
        }
        self.say(&text)
    }

    fn sign_at_once(&mut self, commands: &[&str]) -> Result<(), CliError> {
        let clock = self.now;
        self.now = Some(self.session()?.now());
        for command in commands {
            self.show(command, ExitReason::Ok)?;
        }
        self.now = clock;
        Ok(())
    }

    fn replay(&mut self, command: &str) -> Result<(), CliError> {
        #[derive(Deserialize)]
        struct Replayed {
            state_hash: Digest,
        }

        self.show(command, ExitReason::Ok)?;
        let json = self
            .run(&format!("{command} --json"), ExitReason::Ok)?
            .stdout;
        let replayed: Replayed = serde_json::from_str(&json)
            .map_err(|error| off_script(format!("{command}: {error}")))?;
        self.replayed.push(replayed.state_hash);
        Ok(())
    }

    fn run(&self, command: &str, expected: ExitReason) -> Result<Printed, CliError> {
        let ended = self
            .althing(command)
            .and_then(|mut althing| althing.output());
        let ended = ended.map_err(|error| off_script(format!("{command}: {error}")))?;

        let printed = Printed {
            stdout: String::from_utf8_lossy(&ended.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&ended.stderr).into_owned(),
        };

        if ended.status.code() != Some(expected.code().into()) {
            let result = strip_str(printed.result());
            return Err(off_script(format!(
                "{command}: expected to end with {expected:?}, found {}: {result}",
                ended.status
            )));
        }
        Ok(printed)
    }

    /// Builds an `althing` command, adding the demo's `--ledger`, `--keys` and `--state` unless `command` sets them.
    fn althing(&self, command: &str) -> io::Result<Command> {
        let words = words(command);
        let mut althing = process::althing()?;
        althing.current_dir(self.dir).stdin(Stdio::null());

        // The demo's own output removes the colours where they are not wanted.
        althing.args(["--no-input", "--color", "always"]);
        for place in ["ledger", "keys", "state"] {
            let option = format!("--{place}");
            if !words.contains(&option.as_str()) {
                althing.args([option.as_str(), place]);
            }
        }
        althing.args(self.now.map(|now| format!("--now={now}")));
        althing.args(words);
        Ok(althing)
    }

    /// Opens a session on the host's ledger, from which the narrator reads its facts.
    fn session(&self) -> Result<CliSession, CliError> {
        let mut arguments = vec!["althing".to_owned(), "status".to_owned()];
        for place in ["ledger", "keys", "state"] {
            arguments.push(format!("--{place}={}", self.dir.join(place).display()));
        }
        arguments.extend(self.now.map(|now| format!("--now={now}")));
        let parsed = CliArgs::try_parse_from(arguments);
        CliSession::new(
            &parsed
                .map_err(|error| off_script(error.to_string()))?
                .global,
        )
    }

    fn end(&self) -> Result<DemoReport, CliError> {
        let state = self.session()?.view()?.state;
        let states_equal = self.replayed.iter().all(|hash| *hash == state.hash());
        if !states_equal {
            return Err(off_script(
                "the replays arrived at different states".to_owned(),
            ));
        }

        Ok(DemoReport {
            ledger: state.ledger,
            entries: state.entries,
            state_hash: state.hash(),
            states_equal,
            commands: STORY.iter().map(DemoScene::commands).sum(),
            kept: None,
        })
    }
}
