//! `althing run` and `althing mcp` around real processes, on the machine's clock.

use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::harness::{Place, Ran, ran};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Reports SIGTERM but goes on, and has a worker that keeps standard output open.
const STUBBORN: &str = "sh -c 'trap \"echo term\" TERM; (trap \"\" TERM; echo up; exec sleep 600) & while :; do wait; done'";

struct Group(Place);

impl Group {
    fn granting(terms: &str) -> Self {
        let group = Self(Place::empty());
        group.run("key new ada").exits(0);
        group.run("init --name Solo --founder ada").exits(0);
        group.decide(terms);
        group
    }

    fn run(&self, line: &str) -> Ran {
        ran(line, self.0.command(line).output().unwrap())
    }

    fn decide(&self, proposal: &str) -> String {
        let report = self.run(&format!("propose {proposal} --title T --approve --json"));
        report.exits(0).json()["proposal_id"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    fn start(&self, line: &str) -> Running {
        Running::start(&mut self.0.command(line))
    }

    fn serve(&self) -> (Running, String) {
        let server = self.start("serve --listen 127.0.0.1:0 --json");
        let url = server.json()["url"].as_str().unwrap().to_owned();
        (server, url)
    }

    /// Starts a wrapper that has no ledger of its own.
    fn start_remote(&self, url: &str, line: &str) -> Running {
        Running::start(
            self.0
                .command(line)
                .env("ALTHING_URL", url)
                .env("ALTHING_LEDGER", "nowhere"),
        )
    }

    fn stop_report(&self) -> Value {
        self.run("status --json").json()["stops"][0].clone()
    }
}

struct Running {
    child: Child,
    stdout: Receiver<String>,
    stderr: Receiver<String>,
}

fn lines(stream: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || {
        BufReader::new(stream)
            .lines()
            .try_for_each(|line| sender.send(line.unwrap()))
    });
    receiver
}

impl Running {
    fn start(command: &mut Command) -> Self {
        let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
        let (stdout, stderr) = (
            lines(child.stdout.take().unwrap()),
            lines(child.stderr.take().unwrap()),
        );
        Self {
            child,
            stdout,
            stderr,
        }
    }

    #[track_caller]
    fn line(&self) -> String {
        let line = self.stdout.recv_timeout(TIMEOUT);
        assert!(
            line.is_ok(),
            "{:?}",
            self.stderr.try_iter().collect::<Vec<_>>()
        );
        line.unwrap()
    }

    fn json(&self) -> Value {
        serde_json::from_str(&self.line()).unwrap()
    }

    fn send(&mut self, line: &str) -> &Self {
        writeln!(self.child.stdin.as_mut().unwrap(), "{line}").unwrap();
        self
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Standard output closes only when every process that inherited it is gone.
    #[track_caller]
    fn exit_code(mut self) -> Option<i32> {
        assert_eq!(
            self.stdout.recv_timeout(TIMEOUT),
            Err(RecvTimeoutError::Disconnected)
        );
        self.child.wait().unwrap().code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn every_kind_of_stop_ends_the_command_and_leaves_evidence() {
    for (stop, cause) in [
        ("propose revoke-model triage --title T --approve", "revoked"),
        ("propose emergency-freeze * --title T --approve", "frozen"),
        ("block triage", "blocked"),
    ] {
        let group = Group::granting("authorize-model triage");
        let model = group.start("run triage --grace 600 -- sh -c 'trap \"echo term\" TERM; (echo up; exec sleep 600) & wait'");
        assert_eq!(model.line(), "up");
        assert_eq!(group.stop_report(), Value::Null);
        group.run(stop).exits(0);
        assert_eq!(model.line(), "term");
        assert_eq!(model.exit_code(), Some(3));
        assert_eq!(group.run("run triage -- echo ran").exits(3).stdout, "");
        let report = group.stop_report();
        assert_eq!(
            (&report["cause"], &report["denied"]),
            (&json!(cause), &json!(1))
        );
        assert!(report["stopped_at"].as_str() >= report["since"].as_str());
        assert!(group.run("status").stdout.contains("1 call denied since"));
        assert_eq!(group.run("status --json").json()["unauthorized"], json!([]));
    }
}

#[test]
fn one_stop_does_not_hide_a_process_that_still_runs() {
    let group = Group::granting("authorize-model triage");
    let quick = group.start("run triage -- sh -c 'echo up; exec sleep 600'");
    let mut slow =
        group.start("run triage --grace 600 -- sh -c 'trap \"\" TERM; echo up; read line'");
    assert_eq!([quick.line(), slow.line()], ["up", "up"]);
    group.decide("revoke-model triage");
    assert_eq!(quick.exit_code(), Some(3));
    // The wrapper records the start in the background.
    let deadline = Instant::now() + TIMEOUT;
    while !group
        .run("status")
        .stdout
        .contains("no stop recorded for 1 process")
    {
        assert!(Instant::now() < deadline, "{}", group.stop_report());
    }
    let report = group.run("report --since 2020-01-01 --out -").stdout;
    assert!(report.contains("no stop recorded for 1 more"));
    slow.send("done");
    slow.exit_code();
    assert_eq!(group.stop_report()["unstopped"], 0);
}

#[test]
fn expiry_kills_a_command_that_ignores_sigterm() {
    let group = Group::granting("authorize-model other");
    let grant = group.decide("authorize-agent booker");
    let agent = group.start(&format!(
        "run booker --grace 0.2 -- {}",
        STUBBORN.replace("echo term", ":")
    ));
    assert_eq!(agent.line(), "up");
    group.decide(&format!(
        "authorize-agent booker --replaces {grant} --duration 1s"
    ));
    assert_eq!(agent.exit_code(), Some(3));
    assert_eq!(group.stop_report()["cause"], "expired");
}

#[test]
fn signals_pass_through_and_nothing_outlives_the_wrapper() {
    let group = Group::granting("authorize-model triage");
    let model = group.start(&format!("run triage -- {STUBBORN}"));
    assert_eq!(model.line(), "up");
    model.signal(Signal::TERM);
    assert_eq!(model.line(), "term");
    model.signal(Signal::KILL);
    assert_eq!(model.exit_code(), None);
    group.decide("revoke-model triage");
    assert_eq!(group.stop_report()["stopped_at"], Value::Null);
}

#[test]
fn streams_and_exit_codes_pass_through() {
    let group = Group::granting("authorize-model triage");
    let mut model = group.start("run triage -- sh -c 'sleep 600 & read line; echo $line; exit 42'");
    assert_eq!(model.send("hello").line(), "hello");
    assert_eq!(model.exit_code(), Some(42));
    group.run("run triage -- sh -c 'kill -9 $$'").exits(137);
    group.run("run triage -- no-such-program").exits(127);
    group.decide("authorize-agent triage");
    group.run("run triage -- true").exits(2);
    group.run("run triage --kind agent -- true").exits(0);
}

#[cfg(target_os = "linux")]
#[test]
fn a_worker_that_left_the_process_group_is_stopped_too() {
    let group = Group::granting("authorize-model triage");
    let model = group.start("run triage -- sh -c 'setsid sh -c \"echo up; sleep 600\"; true'");
    assert_eq!(model.line(), "up");
    group.decide("revoke-model triage");
    assert_eq!(model.exit_code(), Some(3));
}

#[test]
fn a_restart_loop_is_recorded_once_a_minute() {
    let place = Place::founded();
    for minute in [0, 0, 0, 1] {
        place
            .run(&format!("run x --now 2020-05-05T00:0{minute}:00Z -- true"))
            .exits(3);
    }
    let records = place.json_lines("records find");
    let events = records
        .iter()
        .map(|record| serde_json::from_str::<Value>(record["output"].as_str().unwrap()).unwrap());
    assert_eq!(
        events
            .map(|event| event["count"].clone())
            .collect::<Vec<_>>(),
        [1, 3]
    );
}

#[test]
fn an_outage_prevents_a_start_but_stops_a_command_only_after_the_tolerance() {
    let group = Group::granting("authorize-model triage --scope ward=a&b+c");
    let (server, url) = group.serve();
    let start = |tolerance| {
        group.start_remote(
            &url,
            &format!("run triage --context ward=a&b+c --tolerance {tolerance} -- cat"),
        )
    };
    let (mut tolerant, mut strict) = (start(600), start(0));
    assert_eq!(tolerant.send("up").line(), strict.send("up").line());
    server.signal(Signal::STOP);
    let late = start(600);
    assert_eq!(late.exit_code(), Some(1));
    for wrapper in [&tolerant, &strict] {
        while !wrapper
            .stderr
            .recv_timeout(TIMEOUT)
            .unwrap()
            .contains("no decision")
        {}
    }
    server.signal(Signal::CONT);
    assert_eq!(strict.exit_code(), Some(1));
    assert_eq!(tolerant.send("still up").line(), "still up");
    group.decide("revoke-model triage");
    assert_eq!(tolerant.exit_code(), Some(3));
    assert!(group.stop_report()["stopped_at"].is_string());
}

fn call(params: &str) -> String {
    format!(r#"{{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{params}}}"#)
}

fn pay(arguments: &str) -> String {
    call(&format!(r#"{{"name":"pay","arguments":{arguments}}}"#))
}

/// With `cat` as the server, whatever is forwarded comes back unchanged.
#[test]
fn tool_calls_are_checked_and_recorded() {
    const SCOPE: &str = "--scope tool=pay --scope tool=resources/read --scope max_amount=100";
    for is_remote in [false, true] {
        let group = Group::granting("authorize-model other");
        let parent = group.decide("authorize-agent booker");
        group.decide(&format!("delegation helper --parent {parent} {SCOPE}"));
        let (line, server) = (
            "mcp helper --map amount=total -- cat",
            is_remote.then(|| group.serve()),
        );
        let mut mcp = server.as_ref().map_or_else(
            || group.start(line),
            |(_, url)| group.start_remote(url, line),
        );
        let allowed = pay(r#"{"total":19.99,"account":123456789012345678901234567890}"#);
        let (read, list) = (
            r#"{"id":1,"method":"resources/read"}"#,
            r#"{"id":1,"method":"tools/list"}"#,
        );
        for message in [&allowed, read, list] {
            assert_eq!(mcp.send(message).line(), message);
        }
        for message in [
            call(r#"{"name":"delete"}"#),
            pay(r#"{"total":100.000000000000000001}"#),
            pay(r#"{"total":"5000"}"#),
            pay(r#"{"total":[5000]}"#),
            pay(r#"{"Total":5000}"#),
        ] {
            let response = mcp.send(&message).json();
            assert_eq!(
                (&response["id"], &response["result"]["isError"]),
                (&json!(7), &json!(true)),
                "{message}"
            );
        }
        group.decide("emergency-freeze helper");
        assert!(mcp.send(&allowed).line().contains("frozen"));
        assert_eq!(mcp.send(read).json()["error"]["code"], 403);
        assert_eq!(mcp.send(list).line(), list);
        mcp.child.stdin.take();
        assert_eq!(mcp.exit_code(), Some(0));
        if let Some((server, _)) = server {
            server.signal(Signal::TERM);
            assert_eq!(server.exit_code(), Some(0));
        }
        assert_eq!(group.stop_report()["denied"], 2);
        let records = group.run("records find").stdout;
        assert_eq!(
            records.matches(r#""reason":"granted""#).count(),
            2,
            "{records}"
        );
        assert!(!records.contains("account"));
    }
}

#[test]
fn messages_that_a_server_could_read_differently_are_not_forwarded() {
    let group = Group::granting("authorize-agent booker");
    let mut mcp = group.start("mcp booker -- cat");
    for message in [
        format!("[{}]", pay("{}")),
        pay("{}").repeat(2),
        pay("{}").replace("method", "Method"),
        pay("{}").replace("arguments", "argumentſ"),
        pay(r#"{"to":[{"a":1,"A":2}]}"#),
        pay(r#""{}""#),
        call(r#"{"name":"delete","n\u0061me":"pay"}"#),
        call("{}"),
        "not JSON".to_owned(),
        " ".repeat(32 << 20) + &pay("{}"),
    ] {
        assert_eq!(
            mcp.send(&message).json()["error"]["code"],
            -32600,
            "{}",
            message.trim()
        );
    }
    let nested = format!("{{\"method\":\"ping\",\"params\":\r{}\r}}", pay("{}"));
    assert_eq!(mcp.send(&nested).line(), nested.replace('\r', " "));
}
