//! What old records, ended leases and expired tokens cost a server, in CPU time, beside a tenth of each.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use althing::ledger::clock::system_time;
use althing::{Digest, Timestamp};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::members::{self, Server, free_address};
use crate::program::{command, take_cpu_time, with_grant};
use crate::{Outcome, compare, new_dir, output, records};

const QUESTION: &str = "subject=did:example:x&context=environment=prod";

/// Long enough for a new server to finish its first rounds.
const SETTLING: Duration = Duration::from_secs(3);

pub fn measure() -> Outcome {
    row(
        "a gate's check",
        "long-expired tokens",
        1_000,
        with_expired_tokens,
        gate,
    )?;
    row(
        "`status` with the host down",
        "ended leases",
        40_000,
        with_ended_leases,
        status,
    )?;
    row(
        "a shutdown with one new record",
        "records",
        1_000_000,
        with_anchored_records,
        shutdown,
    )
}

fn row(
    what: &str,
    unit: &str,
    size: usize,
    prepare: fn(usize) -> Outcome<TempDir>,
    cpu_time: fn(&Path) -> Outcome<f64>,
) -> Outcome {
    let large = prepare(size)?;
    let tenth = prepare(size / 10)?;
    compare(
        &mut [(&format!("{what}, after {size} {unit} (CPU)"), &mut || {
            cpu_time(large.path())
        })],
        &mut [(&(size / 10).to_string(), &mut || cpu_time(tenth.path()))],
    )
}

fn run(dir: &Path, line: &str) -> Outcome<Value> {
    // The status has an exit code of its own if anything needs attention.
    let ran = command(dir, &format!("{line} --json"))?.output()?;
    let report: Value = serde_json::from_slice(&ran.stdout)?;
    if report["error"].is_object() {
        return Err(report.to_string().into());
    }
    Ok(report)
}

fn seconds_ago(seconds: u64) -> Outcome<Timestamp> {
    let micros = system_time().as_micros() - seconds * 1_000_000;
    Ok(Timestamp::from_micros(micros).ok_or("a time out of range")?)
}

/// The CPU seconds of a running server. It reads the process's clock, because the ticks in `/proc` are too coarse.
fn cpu_time_of(server: &Server) -> Outcome<f64> {
    let script = format!(
        "import time; print(time.clock_gettime(~{} << 3 | 2))",
        server.pid()
    );
    Ok(output(Command::new("python3").args(["-c", &script]))?
        .trim()
        .parse()?)
}

fn with_expired_tokens(count: usize) -> Outcome<TempDir> {
    let dir = with_grant()?;
    let created = run(dir.path(), "token create proxy --scope check")?;
    fs::write(
        dir.path().join("secret"),
        created["secret"].as_str().ok_or("no secret")?,
    )?;

    let path = dir.path().join("tokens.json");
    let mut file: Value = serde_json::from_slice(&fs::read(&path)?)?;
    let long_ago = seconds_ago(365 * 86_400)?;
    let tokens = file["tokens"].as_array_mut().ok_or("no tokens")?;
    for number in 0..count {
        tokens.push(json!({
            "id": format!("{number:08x}"), "name": "ci", "scopes": ["record"],
            "sha256": Digest::of(&number.to_be_bytes()), "created_at": long_ago, "expires_at": long_ago,
        }));
    }
    fs::write(path, file.to_string())?;
    Ok(dir)
}

fn gate(dir: &Path) -> Outcome<f64> {
    let server = Server::serve(dir, "tokens", free_address(), None)?;
    let token = format!(
        "x-althing-token: {}\r\n",
        fs::read_to_string(dir.join("secret"))?
    );
    let mut client = server.connect()?;
    sleep(SETTLING);

    let before = cpu_time_of(&server)?;
    for _ in 0..500 {
        client.send(&format!("GET /v1/gate?{QUESTION}"), &token, "")?;
        let answer = client.receive()?;
        if answer.contains("\"code\"") {
            return Err(answer.into());
        }
    }
    Ok(cpu_time_of(&server)? - before)
}

/// A replica whose leases ended more than two minutes ago, but less than two minutes before its host fell silent.
fn with_ended_leases(count: usize) -> Outcome<TempDir> {
    let host_dir = new_dir()?;
    drop(members::group(2, 2)?.writer_in(host_dir.path()));
    let host = Server::start(None, 0, host_dir.path(), None, (free_address(), None))?;
    let dir = new_dir()?;
    let replica = Server::start(None, 1, dir.path(), Some(&host), (free_address(), None))?;
    sleep(SETTLING);
    replica.shut_down()?;
    host.shut_down()?;

    let ended_at = seconds_ago(90)?;
    let leases = dir.path().join("leases-v1");
    fs::create_dir_all(&leases)?;
    for number in 0..count {
        let id = format!("00000000-0000-4000-8000-{number:012}");
        let lease = json!({
            "id": id, "point": "litellm", "kind": "model", "subject": "did:example:x", "context": {}, "entry": 1,
            "machine": "proxy", "started_at": ended_at, "end": {"at": ended_at, "cause": "finished", "denied": false},
        });
        fs::write(leases.join(format!("{id}.ended")), lease.to_string())?;
    }
    sleep(Duration::from_secs(31));

    run(dir.path(), "status")?;
    if fs::read_dir(leases)?.next().is_none() {
        return Err("the leases were removed, although the host is down".into());
    }
    Ok(dir)
}

fn status(dir: &Path) -> Outcome<f64> {
    take_cpu_time(dir)?;
    run(dir, "status")?;
    take_cpu_time(dir)
}

fn with_anchored_records(count: usize) -> Outcome<TempDir> {
    let dir = with_grant()?;
    let log = records::write_log(dir.path(), count, 1_000)?;
    records::record(dir.path(), &log)?;
    fs::remove_file(log)?;
    run(dir.path(), "records anchor")?;
    run(dir.path(), "status")?;
    Ok(dir)
}

fn shutdown(dir: &Path) -> Outcome<f64> {
    let server = Server::serve(dir, "open", free_address(), None)?;
    let mut client = server.connect()?;
    let request = format!("POST /v1/records/prediction?{QUESTION}");
    client.send(
        &request,
        "content-type: application/json\r\n",
        "{\"risk\":0.93}",
    )?;
    let answer = client.receive()?;
    drop(client);
    sleep(SETTLING);

    take_cpu_time(dir)?;
    let before = cpu_time_of(&server)?;
    server.shut_down()?;
    let used = take_cpu_time(dir)? - before;

    let is_anchored = run(dir, "status")?["completeness"]["not_anchored"] == 0;
    if !answer.contains("\"recorded\":1") || !is_anchored {
        return Err(format!("the new record was not anchored: {answer}").into());
    }
    Ok(used)
}
