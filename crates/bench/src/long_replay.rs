//! The CPU time and peak memory of what reads a long history from its first entry, beside another build.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command as Process;

use crate::members::{Server, command_of, free_address};
use crate::program::{mebibytes, peak_memory_in};
use crate::start_up::installation;
use crate::{Outcome, output, side_by_side};

const ROUNDS: usize = 3;

/// Runs its arguments, and prints their CPU seconds and peak KiB. This works for any build of the program.
const REPORT_USAGE: &str = "\
import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss)";

pub struct Usage {
    pub cpu_seconds: f64,
    pub peak_mebibytes: f64,
}

/// `long-replay PROGRAM ENTRIES` selects the other build and the history's length.
pub fn measure() -> Outcome {
    let entries = match std::env::args().nth(3) {
        Some(entries) => entries.parse()?,
        None => 100_000,
    };
    let installation = installation(entries)?;
    side_by_side::report(
        [
            "a first start, CPU seconds",
            "a first start, peak MiB",
            "the same with signatures verified before, CPU seconds",
            "the same with signatures verified before, peak MiB",
            "`verify`, CPU seconds",
            "`verify`, peak MiB",
            "a server's daily replay, CPU seconds",
            "a server's daily replay, peak MiB",
            "`log --limit 10`, CPU seconds",
            "`log --limit 10`, peak MiB",
            "the snapshot, MiB",
        ],
        ROUNDS,
        |build| Ok(build.map(PathBuf::from)),
        |build, _| round(build.as_deref(), installation.path()),
    )
}

fn round(build: Option<&Path>, dir: &Path) -> Outcome<[f64; 11]> {
    fs::remove_dir_all(dir.join("state"))?;
    let first = run(build, dir, "check live-0")?;
    fs::remove_dir_all(dir.join("state/snapshots"))?;
    let verified = run(build, dir, "check live-0")?;
    let verify = run(build, dir, "verify")?;
    let daily = daily_replay(build, dir)?;
    let log = run(build, dir, "log --limit 10")?;
    Ok([
        first.cpu_seconds,
        first.peak_mebibytes,
        verified.cpu_seconds,
        verified.peak_mebibytes,
        verify.cpu_seconds,
        verify.peak_mebibytes,
        daily.cpu_seconds,
        daily.peak_mebibytes,
        log.cpu_seconds,
        log.peak_mebibytes,
        mebibytes(&dir.join("state/snapshots"))? as f64,
    ])
}

pub fn run(build: Option<&Path>, dir: &Path, line: &str) -> Outcome<Usage> {
    let command = command_of(build, dir, line)?;
    let mut python = Process::new("python3");
    python.args(["-c", REPORT_USAGE]);
    python.arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        python.env(name, value.unwrap_or_default());
    }

    let report = output(&mut python)?;
    let (seconds, kibibytes) = report.trim().split_once(' ').ok_or("no usage")?;
    Ok(Usage {
        cpu_seconds: seconds.parse()?,
        peak_mebibytes: kibibytes.parse::<f64>()? / 1_024.0,
    })
}

/// A server that starts from a snapshot, until it has finished its replay in the background.
fn daily_replay(build: Option<&Path>, dir: &Path) -> Outcome<Usage> {
    let server = Server::serve_with(build, dir, "open", free_address(), None)?;
    server.wait_until_idle();
    let status = PathBuf::from(format!("/proc/{}/status", server.pid()));
    let usage = Usage {
        cpu_seconds: server.cpu_time().as_secs_f64(),
        peak_mebibytes: peak_memory_in(&status).ok_or("no peak memory")? as f64,
    };
    server.shut_down()?;
    Ok(usage)
}
