//! The CPU time of a million records: to record, verify and count them, also after a stop that arrived late,
//! and to verify an auditor's copy of them.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command as Process, Stdio};

use crate::program::{command, with_build, with_grant};
use crate::records::{LINES, PERSONS, RECORD, VERIFY, write_log};
use crate::{Outcome, ROUNDS, new_dir, output, side_by_side};

/// The calls that are recorded before the stop arrives.
const UNAWARE_CALLS: usize = 1_000;

pub fn measure() -> Outcome {
    let rows = [
        "ms of CPU time to record a million calls",
        "to verify them",
        "for `status`",
        "for `status`, just after a late stop that precedes the last 1,000",
        "to verify a copy, with `verify` and, if that leaves them out, `records verify`",
    ];
    let set_up = |build: Option<&Path>| Ok(build.map(Path::to_owned));
    side_by_side::report(rows, ROUNDS, set_up, round)
}

fn round(build: &mut Option<PathBuf>, _: usize) -> Outcome<[f64; 5]> {
    let run = |dir: &Path, line: &str, input: Option<&Path>| {
        let own = command(dir, line)?;
        match build.as_deref() {
            Some(build) => cpu_milliseconds(&with_build(build, &own), input),
            None => cpu_milliseconds(&own, input),
        }
    };

    // The copy stands for a member that doesn't hear of the stop.
    let host = with_grant()?;
    let copy = new_dir()?;
    let (host, unaware) = (host.path(), copy.path());
    output(
        Process::new("cp")
            .arg("-a")
            .arg(host.join("."))
            .arg(unaware),
    )?;

    let log = write_log(unaware, LINES, PERSONS)?;
    let recording = run(unaware, RECORD, Some(&log))?;
    let verifying = run(unaware, VERIFY, None)?;
    // The first status counts all records, and saves the counts.
    run(unaware, "status", None)?;
    let status = run(unaware, "status", None)?;

    run(host, "stop did:example:x --revoke --reason Unsafe", None)?;
    let log = write_log(unaware, UNAWARE_CALLS, PERSONS)?;
    run(unaware, RECORD, Some(&log))?;
    fs::rename(unaware.join("records"), host.join("records"))?;
    let after_stop = run(host, "status", None)?;

    let verified = output(&mut command(host, &format!("{VERIFY} --json"))?)?;
    if !verified.contains(&format!("\"after_stop\":{UNAWARE_CALLS},")) {
        return Err(format!("expected {UNAWARE_CALLS} calls after the stop: {verified}").into());
    }

    let audit = new_dir()?;
    let audit = audit.path();
    run(host, "records anchor", None)?;
    run(host, &format!("export --records {}", audit.display()), None)?;
    // With a member's keys, no build needs `--group`, which earlier ones lack.
    std::os::unix::fs::symlink(host.join("keys"), audit.join("keys"))?;
    let mut auditing = run(audit, "verify", None)?;
    if !verifies_records(build.as_deref(), audit)? {
        auditing += run(audit, VERIFY, None)?;
    }
    Ok([recording, verifying, status, after_stop, auditing])
}

/// Returns whether a build's `verify` covers the records of a copy.
fn verifies_records(build: Option<&Path>, copy: &Path) -> Outcome<bool> {
    let mut verify = command(copy, "verify --json")?;
    if let Some(build) = build {
        verify = with_build(build, &verify);
    }
    Ok(output(&mut verify)?.contains("\"completeness\""))
}

/// Runs a command under the shell's `time`, which works for any build.
pub fn cpu_milliseconds(command: &Process, input: Option<&Path>) -> Outcome<f64> {
    let mut shell = Process::new("bash");
    shell.args([
        "-c",
        r#"TIMEFORMAT='%3U %3S'; time "$@" >/dev/null"#,
        "bash",
    ]);
    shell.arg(command.get_program()).args(command.get_args());
    shell.envs(
        command
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    match input {
        Some(input) => shell.stdin(File::open(input)?),
        None => shell.stdin(Stdio::null()),
    };

    let ran = shell.output()?;
    let printed = String::from_utf8_lossy(&ran.stderr);
    if printed.lines().any(|line| line.starts_with("error")) {
        return Err(printed.into());
    }
    let times = printed.lines().last().unwrap_or_default().split(' ');
    Ok(times.map(str::parse::<f64>).sum::<Result<f64, _>>()? * 1_000.0)
}
