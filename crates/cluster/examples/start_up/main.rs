//! Measures a node's start, beside a full replay of the same verified files by `althing`.
//!
//! Give it programs that were built with the same profile. `crates/bench/README.md` explains the figures. It
//! reads CPU times from `/proc`, so it needs Linux.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a benchmark has a clock, processes and files"
)]

mod history;

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use althing_cluster::client::ClusterClient;
use clap::Parser;

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// How often to ask a starting node for its status.
const POLL: Duration = Duration::from_millis(5);

/// The unit of the CPU times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// Measures a node's start, beside a full replay of the same verified files by `althing`.
#[derive(Parser)]
struct Arguments {
    /// Where the histories are kept between runs. 100,000 entries take 2 GB.
    dir: PathBuf,
    /// The program `althing`.
    althing: PathBuf,
    /// The program `althing-cluster`.
    node: PathBuf,
    /// Another build of `althing-cluster`, which is started once for each history.
    other: Option<PathBuf>,
    /// The lengths of the histories.
    #[arg(long, value_delimiter = ',', default_value = "10000,100000")]
    entries: Vec<u64>,
    /// How many turns each program takes. The table has their median.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
}

/// The seconds that a program took.
#[derive(Clone, Copy)]
struct Times {
    cpu: f64,
    elapsed: f64,
}

fn main() -> Outcome {
    let arguments = Arguments::parse();
    println!("| Entries | Program | CPU time | Ratio | Elapsed time | Ratio |");
    println!("| --- | --- | --- | --- | --- | --- |");
    for entries in &arguments.entries {
        measure(&arguments, *entries)?;
    }
    Ok(())
}

fn measure(arguments: &Arguments, entries: u64) -> Outcome {
    let home = arguments.dir.join(entries.to_string());
    let dir = home.join("node");
    if !dir.exists() {
        let partial = home.join("partial");
        remove(&partial)?;
        history::create(&partial, entries)?;
        fs::rename(&partial, &dir)?;
    }

    // `althing` verifies whatever it has not verified yet. The second state directory gets only its pinned heads.
    let with_snapshot = home.join("with-snapshot");
    let verified = home.join("verified");
    ask(&mut check(&arguments.althing, &dir, &with_snapshot))?;
    remove(&verified)?;
    fs::create_dir(&verified)?;
    let mut copy = Command::new("cp");
    copy.arg("-r").arg(with_snapshot.join("paths"));
    if !copy.arg(&verified).status()?.success() {
        return Err("no head was pinned".into());
    }

    // This start is not counted. It leaves the files as a killed node does, which the next start has to recover.
    start(&arguments.node, &dir, &with_snapshot)?;

    let mut replays = Vec::new();
    let mut from_snapshot = Vec::new();
    let mut by_replay = Vec::new();
    for _ in 0..arguments.rounds {
        // With `--offline`, the replay writes no snapshot.
        replays.push(ask(
            check(&arguments.althing, &dir, &verified).arg("--offline")
        )?);
        from_snapshot.push(start(&arguments.node, &dir, &with_snapshot)?);
        by_replay.push(start(&arguments.node, &dir, &verified)?);
        remove(&verified.join("snapshots"))?;
    }

    let replay = median(&replays);
    let show = |name: &str, times: Times| {
        println!(
            "| {entries} | {name} | {:.2} s | {:.2} | {:.2} s | {:.2} |",
            times.cpu,
            times.cpu / replay.cpu,
            times.elapsed,
            times.elapsed / replay.elapsed
        );
    };
    show("`althing`, a full replay", replay);
    show("a node with a snapshot", median(&from_snapshot));
    show("a node without a snapshot", median(&by_replay));
    if let Some(other) = &arguments.other {
        let times = start(other, &dir, &home.join("other"))?;
        show("the other build's node", times);
    }
    Ok(())
}

/// A command that needs the state, and little else.
fn check(althing: &Path, dir: &Path, state: &Path) -> Command {
    let mut command = Command::new(althing);
    command.args(["check", "model-0", "--kind", "model", "--json"]);
    command.arg("--ledger").arg(dir).arg("--state").arg(state);
    command
}

/// Times a check until its answer, so that freeing the state does not count. The model has been revoked.
fn ask(check: &mut Command) -> Outcome<Times> {
    let begun = Instant::now();
    let mut child = check.stdout(Stdio::piped()).spawn()?;
    let stdout = child.stdout.take().ok_or("no standard output")?;
    let mut answers = serde_json::Deserializer::from_reader(stdout).into_iter();
    let answer: serde_json::Value = answers.next().ok_or("no answer")??;
    let times = times_of(&child, begun)?;

    child.wait()?;
    if answer["reason"] != "revoked" {
        return Err(format!("expected a revoked model, found {answer}").into());
    }
    Ok(times)
}

/// Times a node until its engine runs and it reports its status, and then kills it.
fn start(program: &Path, dir: &Path, state: &Path) -> Outcome<Times> {
    let mut command = Command::new(program);
    command.arg("run").arg(dir).stdout(Stdio::null());
    command
        .env("ALTHING_STATE", state)
        .env("ALTHING_LOG", "error");

    let begun = Instant::now();
    let mut child = command.spawn()?;
    while ClusterClient::connect(dir, None)
        .and_then(|mut client| client.status())
        .is_err()
    {
        if let Some(status) = child.try_wait()? {
            return Err(format!("the node has ended ({status})").into());
        }
        thread::sleep(POLL);
    }
    let times = times_of(&child, begun);

    child.kill()?;
    child.wait()?;
    times
}

/// The times so far of a process that has not been waited for.
fn times_of(child: &Child, begun: Instant) -> Outcome<Times> {
    let elapsed = begun.elapsed().as_secs_f64();
    let stat = fs::read_to_string(format!("/proc/{}/stat", child.id()))?;
    let (_, after_name) = stat.rsplit_once(") ").ok_or("no process name")?;
    // These are the fields `utime` and `stime`.
    let ticks = after_name.split(' ').skip(11).take(2);
    let ticks: f64 = ticks.map(str::parse::<f64>).sum::<Result<_, _>>()?;
    Ok(Times {
        cpu: ticks / TICKS_PER_SECOND,
        elapsed,
    })
}

fn median(rounds: &[Times]) -> Times {
    let of = |field: fn(&Times) -> f64| {
        let mut seconds: Vec<f64> = rounds.iter().map(field).collect();
        seconds.sort_by(f64::total_cmp);
        seconds[seconds.len() / 2]
    };
    Times {
        cpu: of(|times| times.cpu),
        elapsed: of(|times| times.elapsed),
    }
}

fn remove(dir: &Path) -> Outcome {
    if dir.exists() {
        fs::remove_dir_all(dir)?;
    }
    Ok(())
}
