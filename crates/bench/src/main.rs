//! Compares Althing with programs that do part of its work. `crates/bench/README.md` explains the method.
//!
//! The programs run in alternating rounds, and each is compared with its peers in the same round. The results are
//! therefore ratios, not absolute times.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a benchmark has a clock, threads and files"
)]

mod assessments;
mod builds;
mod cedar;
mod clients;
mod cpu_time;
mod enforcement;
mod footprint;
mod full_replay;
mod idle;
mod inventory;
mod long_replay;
mod members;
mod pages;
mod program;
mod readers;
mod records;
mod replicas;
mod sharing;
mod side_by_side;
mod slow_link;
mod start_up;
mod stops;
mod urgent;
mod wrappers;

use std::env;
use std::error::Error;
use std::fs;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command as Process, ExitCode};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;
use std::time::Instant;

use althing::chain::line::Line;
use althing::ledger::{LedgerOptions, WriteTime};
use althing::storage::LedgerFiles;
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Command, Decision, KeyAlgorithm, Ledger, Policy};
use althing_server::{AccessMode, ServerConfig, serve_node};
use tempfile::TempDir;

const USAGE: &str = "\
How long Althing takes beside programs that do a part of its work, as a table.

Usage: cargo run --release -p althing-bench [-- PART]

PART is ledgers, start-up, long-replay, footprint, readers, cedar, votes, enforcement, wrappers, clients, replicas,
stops, urgent, plain-stop, idle, inventory, pages, records, recording, assessments, sharing, sharing-traffic, models or
builds; all of them by default.
`builds PROGRAM...` compares other builds of althing with this one.
`ledgers`, `stops`, `urgent`, `plain-stop`, `inventory`, `assessments`, `sharing` and `sharing-traffic` also measure
another build if its PROGRAM follows. `start-up ENTRIES` sets the length of the long history, 100000 by default.
`long-replay PROGRAM ENTRIES` compares with another build on a history of that length; both are optional.
`recording PROGRAM LINES` does the same for a log of that length. `readers PROGRAM` measures another build instead.
Needs openssl, strace, Python 3 and 10 GB of disk. The comparisons with Cedar and OPA need cedarpy and opa, and `models`
needs numpy, pandas and duckdb.";

/// Number of members, each of whom votes once on each proposal.
const MEMBERS: usize = 64;

/// Number of rounds in a comparison. Each workload runs once per round.
const ROUNDS: usize = 5;

/// Number of votes that are recorded per round.
const VOTES: usize = 5 * MEMBERS;

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// A benchmark's name, and the function that runs it.
type Part = (&'static str, fn() -> Outcome);

/// A named workload that returns how many seconds it took.
type Work<'a> = (&'a str, &'a mut dyn FnMut() -> Outcome<f64>);

fn main() -> ExitCode {
    // This binary also acts as the `althing` program that it measures.
    if env::var_os(program::BENCHED).is_some() {
        return program::main();
    }
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Outcome {
    let parts: &[Part] = &[
        ("ledgers", full_replay::measure),
        ("start-up", start_up::measure),
        ("long-replay", long_replay::measure),
        ("footprint", footprint::measure),
        ("readers", readers::measure),
        ("cedar", cedar::measure),
        ("votes", write),
        ("enforcement", enforcement::measure),
        ("wrappers", wrappers::idle),
        ("clients", clients::record),
        ("replicas", stops::at_length),
        ("stops", stops::by_path),
        ("urgent", urgent::measure),
        ("plain-stop", urgent::with_defaults),
        ("idle", idle::traffic),
        ("sharing", sharing::measure),
        ("sharing-traffic", sharing::traffic),
        ("pages", pages::show),
        ("inventory", inventory::show),
        ("records", records::log),
        ("recording", records::recording),
        ("assessments", assessments::measure),
        ("models", models),
        ("builds", builds::measure),
    ];

    let wanted = env::args().nth(1);
    let wanted = |name: &str| wanted.as_deref().is_none_or(|it| it == name);
    if !parts.iter().any(|(name, _)| wanted(name)) {
        println!("{USAGE}");
        return Ok(());
    }

    println!("| Althing | beside | takes |\n| --- | --- | --- |");
    let mut parts = parts.iter().filter(|(name, _)| wanted(name));
    parts.try_for_each(|(_, part)| part())
}

/// Has a script time inputs of a real model's size, because most of them arrive through Python.
fn models() -> Outcome {
    let dir = new_dir()?;
    let mut python = Process::new("python3");
    python.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/models.py"));
    python.arg(env::current_exe()?);
    python.env(program::BENCHED, dir.path().join("status"));
    match python.status()?.success() {
        true => Ok(()),
        false => Err("models.py failed".into()),
    }
}

const OPENSSL: &str = "`openssl dgst -sha256`";

/// Hashes the files of a chain, and does nothing else.
fn openssl(chain: &Path) -> Outcome<f64> {
    let mut openssl = Process::new("openssl");
    openssl.args(["dgst", "-sha256"]).args(segments(chain)?);
    timed(|| output(&mut openssl))
}

fn segments(chain: &Path) -> Outcome<Vec<PathBuf>> {
    let segments = LedgerFiles::of_dir(chain).segments()?.into_iter();
    Ok(segments
        .map(|it| chain.join("ledger").join(it.name))
        .collect())
}

/// The lengths in bytes of the durable writes that made a chain.
fn writes_of(chain: &Path) -> Outcome<Vec<usize>> {
    let (mut writes, mut bytes) = (Vec::new(), 0);
    for segment in segments(chain)? {
        for line in fs::read_to_string(segment)?.lines() {
            bytes += line.len() + 1;
            if Line::decode(line.as_bytes())?.batch.is_last() {
                writes.push(std::mem::take(&mut bytes));
            }
        }
    }
    Ok(writes)
}

const BARE_LOOP: &str = "a loop that only writes and syncs groups of the same size";

fn bare_loop(writes: &[usize]) -> Outcome<f64> {
    let dir = new_dir()?;
    let mut file = fs::File::create(dir.path().join("bare"))?;
    let bytes = vec![b'x'; writes.iter().copied().max().unwrap_or(0)];
    timed(|| {
        for length in writes {
            file.write_all(&bytes[..*length])?;
            file.sync_all()?;
        }
        Ok(())
    })
}

/// Creates a directory with a ledger of `entries` votes.
fn filled(entries: usize) -> Outcome<TempDir> {
    let (group, ballots) = ballots(entries);
    let dir = new_dir()?;
    let mut writer = group.writer_in(dir.path());
    for ballots in ballots.chunks(VOTES) {
        for recorded in writer.submit_each(ballots, WriteTime::At(group.now))? {
            recorded?;
        }
    }
    Ok(dir)
}

/// Serves a ledger in this process until it ends.
fn served(dir: &Path) -> Outcome<SocketAddr> {
    let config = ServerConfig {
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        access: AccessMode::Open,
        state_directory: None,
        ..ServerConfig::new(dir.to_owned())
    };
    let (told, address) = channel();
    thread::spawn(move || {
        let node = althing_hosting::Node::builder(&config.ledger).pinned_heads(None);
        let open = |serving| -> Outcome<_> { Ok(node.serve(serving)?) };
        serve_node(config, open, |address| {
            told.send(address).unwrap_or_default();
        })
        .is_ok()
    });
    Ok(address.recv()?)
}

/// Times durable votes, compared with programs that write the same bytes without verifying or deciding anything.
fn write() -> Outcome {
    let (group, ballots) = ballots(2 * ROUNDS * VOTES);
    let dir = new_dir()?;
    let events = dir.path().join("events");
    let texts = ballots.iter().take(VOTES).map(serde_json::to_string);
    fs::write(&events, texts.collect::<Result<Vec<_>, _>>()?.join("\n"))?;

    let options = LedgerOptions {
        clock: Arc::new(move || group.now),
        ..LedgerOptions::default()
    };
    let ledger = Ledger::with_writer(group.writer_in(&dir.path().join("ledger")), options)?;

    let submit = |ballots: &[Command]| -> Outcome {
        for ballot in ballots {
            ledger.submit(ballot.clone())?;
        }
        Ok(())
    };
    let submit_at_once = |ballots: &[Command]| {
        thread::scope(|scope| {
            let members = ballots.chunks(VOTES / MEMBERS);
            let members: Vec<_> = members.map(|own| scope.spawn(|| submit(own))).collect();
            let mut members = members.into_iter();
            members.try_for_each(|it| it.join().map_err(|_| "a thread panicked")?)
        })
    };

    let (alone, at_once) = ballots.split_at(ROUNDS * VOTES);
    let (mut alone, mut at_once) = (alone.chunks(VOTES), at_once.chunks(VOTES));
    compare(
        &mut [
            ("records votes one after the other", &mut || {
                timed(|| submit(alone.next().unwrap_or_default()))
            }),
            ("records votes of 64 members at once", &mut || {
                timed(|| submit_at_once(at_once.next().unwrap_or_default()))
            }),
        ],
        &mut [
            ("SQLite, a row each", &mut || {
                peer("sqlite", "each", &events)
            }),
            ("a hash chain in Python", &mut || {
                peer("chain", "each", &events)
            }),
        ],
    )
}

/// A test group that uses real ML-DSA signatures.
fn group() -> TestGroup {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa65);
    TestGroup::signing(signatures, Policy::default(), &[1; MEMBERS])
}

/// A group with open votes, and `count` ballots that decide none of them.
fn ballots(count: usize) -> (TestGroup, Vec<Command>) {
    let mut group = group();
    let mut ballots = Vec::with_capacity(count);
    while ballots.len() < count {
        let number = ballots.len() / MEMBERS;
        let proposal = group.propose(number % MEMBERS, actions::authorize(&number.to_string()));
        let votes = (0..MEMBERS).map(|it| group.ballot(it, proposal, Decision::Reject));
        ballots.extend(votes.map(Command::Vote));
    }
    ballots.truncate(count);
    (group, ballots)
}

/// Creates a temporary directory next to the executable. On a RAM-backed file system, syncs would cost nothing.
fn new_dir() -> Outcome<TempDir> {
    let program = env::current_exe()?;
    let dir = program.parent().ok_or("a program without a directory")?;
    Ok(tempfile::tempdir_in(dir)?)
}

/// Has a Python reference program record the events, and returns the seconds that it measured itself.
fn peer(name: &str, how: &str, events: &Path) -> Outcome<f64> {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/peers.py");
    let dir = new_dir()?;
    let mut python = Process::new("python3");
    python
        .args([script, name, how])
        .arg(events)
        .arg(dir.path().join(name));
    Ok(output(&mut python)?.trim().parse()?)
}

fn output(program: &mut Process) -> Outcome<String> {
    let output = program.output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}

fn timed<T>(work: impl FnOnce() -> Outcome<T>) -> Outcome<f64> {
    let begun = Instant::now();
    let done = work()?;
    let seconds = begun.elapsed().as_secs_f64();
    drop(done);
    Ok(seconds)
}

/// Prints how many times as long Althing takes as each of its peers: the median of all rounds, and their range.
fn compare<'a>(ours: &mut [Work<'a>], peers: &mut [Work<'a>]) -> Outcome {
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let all = ours.iter_mut().chain(peers.iter_mut());
        rounds.push(all.map(|(_, work)| work()).collect::<Outcome<Vec<f64>>>()?);
    }

    for (one, (work, _)) in ours.iter().enumerate() {
        for (other, (peer, _)) in (ours.len()..).zip(peers.iter()) {
            let ratios = rounds.iter().map(|seconds| seconds[one] / seconds[other]);
            let mut ratios: Vec<f64> = ratios.collect();
            ratios.sort_by(f64::total_cmp);
            let [least, median, most] = [0, ROUNDS / 2, ROUNDS - 1].map(|it| ratios[it]);
            let digits = if median < 0.2 { 3 } else { 2 };
            println!(
                "| {work} | {peer} | {median:.digits$} × as long ({least:.digits$} to {most:.digits$}) |"
            );
        }
    }
    Ok(())
}
