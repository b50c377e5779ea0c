//! Times a command on a long ledger without a snapshot, compared with a program that only hashes the same bytes.

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Command as Process, Stdio};
use std::time::Instant;

use althing::Ledger;
use tempfile::TempDir;

use crate::program::{command, with_build};
use crate::{OPENSSL, Outcome, Work, compare, filled, openssl, output, timed};

const VOTES: usize = 10_000;

/// What the machine knows of a ledger's signatures, and the directory to delete for a replay with that knowledge.
const VERIFIED: (&str, &str) = ("checked before", "state/snapshots");
const UNVERIFIED: (&str, &str) = ("never checked", "state");

/// A ledger whose signatures one build of the program has verified.
struct Replayed {
    dir: TempDir,
    line: String,
    /// `None` for this build.
    build: Option<PathBuf>,
}

impl Replayed {
    fn by(build: Option<PathBuf>) -> Outcome<Self> {
        let dir = filled(VOTES)?;
        // Run at the time of the last entry, so that no deadline has passed.
        let now = Ledger::open(dir.path())?.view()?.state.now;
        let line = format!("authorization list --json --now {now}");
        let replayed = Self { dir, line, build };
        output(&mut replayed.without("state")?)?;
        Ok(replayed)
    }

    fn without(&self, cache: &str) -> Outcome<Process> {
        let own = command_without(self.dir.path(), cache, &self.line)?;
        Ok(match &self.build {
            Some(build) => with_build(build, &own),
            None => own,
        })
    }
}

/// Measures the time to the answer and to the end of the process, which also writes the snapshot. If the command line
/// names another build, the time to that build's answer is a further reference.
pub fn measure() -> Outcome {
    let ours = Replayed::by(None)?;
    // Another version does not trust what this one has verified, so it gets a ledger of its own.
    let theirs = match std::env::args_os().nth(2) {
        Some(build) => Some(Replayed::by(Some(build.into()))?),
        None => None,
    };

    for ((signatures, cache), limit) in [(VERIFIED, 0.3), (UNVERIFIED, 0.6)] {
        let limit_name = format!("the limit of {limit} s");
        let (mut limit, mut hashing) = (|| Ok(limit), || openssl(ours.dir.path()));
        let mut peers: Vec<Work<'_>> = vec![(&limit_name, &mut limit), (OPENSSL, &mut hashing)];
        let mut other;
        if let Some(theirs) = &theirs {
            other = || time_to_answer(theirs.without(cache)?);
            peers.push(("the other build's answer", &mut other));
        }

        let name = |what| format!("{what} on a ledger of {VOTES} votes, signatures {signatures}");
        let mut answer = || time_to_answer(ours.without(cache)?);
        let mut exit = || {
            let mut process = ours.without(cache)?;
            timed(|| output(&mut process))
        };
        compare(
            &mut [(&name("answers"), &mut answer), (&name("exits"), &mut exit)],
            &mut peers,
        )?;
    }
    Ok(())
}

/// Deletes one of the program's cache directories, and returns a command that therefore has to replay the ledger.
fn command_without(dir: &Path, cache: &str, line: &str) -> Outcome<Process> {
    let cache = dir.join(cache);
    if cache.exists() {
        fs::remove_dir_all(cache)?;
    }
    command(dir, line)
}

/// The seconds until a command prints something. It then runs to its end.
fn time_to_answer(mut process: Process) -> Outcome<f64> {
    let begun = Instant::now();
    let mut child = process.stdout(Stdio::piped()).spawn()?;
    let stdout = child.stdout.as_mut().ok_or("no standard output")?;
    stdout.read_exact(&mut [0])?;
    let seconds = begun.elapsed().as_secs_f64();

    if !child.wait_with_output()?.status.success() {
        return Err("the command failed".into());
    }
    Ok(seconds)
}
