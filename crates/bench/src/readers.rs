//! What reading a long history costs, command by command and route by route, and whether readers can delay a stop.

mod routes;

use std::fs;
use std::path::{Path, PathBuf};

use crate::long_replay::run;
use crate::start_up::hourly_installation;
use crate::{Outcome, new_dir};

/// The commands that read the whole history or state. `LEDGER` stands for the installation, `OUT` for an empty
/// directory, `MIDDLE` for the entry halfway through, and `GRANT` for a live grant.
const COMMANDS: [&str; 23] = [
    "status",
    "log",
    "log --json",
    "log --reverse",
    "log --reverse --limit 10",
    "log live-0",
    "export",
    "export --format jsonl",
    "export --format segments OUT/copy",
    "export --format html OUT/audit.html",
    "check live-0 --at MIDDLE",
    "grants --at MIDDLE",
    "grants",
    "proposal list",
    "proposal list --json",
    "replay",
    "replay --without 2",
    "diff LEDGER LEDGER",
    "verify",
    "receipt create GRANT --out OUT/receipt.json",
    "repair --out OUT/repaired",
    "report --since 2020-01-01 --out OUT/report.html",
    "records verify",
];

/// `readers PROGRAM` measures another build instead of this one.
pub fn measure() -> Outcome {
    let build = std::env::args_os().nth(2).map(PathBuf::from);
    let build = build.as_deref();
    for entries in [10_000, 100_000] {
        let installation = hourly_installation(entries)?;
        let dir = installation.path();
        record(build, dir, 10 * entries)?;
        // The first `status` confirms the stops of the last 30 days.
        run(build, dir, "status")?;

        commands(build, dir, entries)?;
        routes::measure(build, dir, entries)?;
    }
    Ok(())
}

fn record(build: Option<&Path>, dir: &Path, count: u64) -> Outcome {
    let scratch = new_dir()?;
    let log = scratch.path().join("log.jsonl");
    let rows = (0..count).map(|number| format!("{{\"n\":{number}}}\n"));
    fs::write(&log, String::from_iter(rows))?;
    let line = format!("record prediction {} --subject live-0", log.display());
    run(build, dir, &line).map(drop)
}

fn commands(build: Option<&Path>, dir: &Path, entries: u64) -> Outcome {
    let grant = routes::live_grant(build, dir)?;
    for command in COMMANDS {
        let out = new_dir()?;
        let line = command
            .replace("MIDDLE", &(entries / 2).to_string())
            .replace("GRANT", &grant)
            .replace("OUT", &out.path().to_string_lossy())
            .replace("LEDGER", &dir.to_string_lossy());
        print_usage(command, entries, build, dir, &line)?;
    }

    let out = new_dir()?;
    let archive = out.path().join("backup.tar.gz");
    let line = format!("backup {}", archive.display());
    print_usage("backup", entries, build, dir, &line)?;
    let line = format!("restore {}", archive.display());
    let restored = out.path().join("restored");
    print_usage("restore", entries, build, &restored, &line)
}

/// Runs a command line in `dir`, and prints its CPU time and peak memory.
fn print_usage(name: &str, entries: u64, build: Option<&Path>, dir: &Path, line: &str) -> Outcome {
    let usage = run(build, dir, line).map_err(|error| format!("{name}: {error}"))?;
    println!(
        "| `{name}` at {entries} entries | | {:.2} s of CPU time, {:.0} MiB |",
        usage.cpu_seconds, usage.peak_mebibytes
    );
    Ok(())
}
