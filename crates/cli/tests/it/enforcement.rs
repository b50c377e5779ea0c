//! `althing run` and `althing mcp` around real processes, on the machine's clock.

mod access;
mod clients;
#[cfg(target_os = "linux")]
mod descendants;
mod leases;
mod mcp;
mod model_files;
#[cfg(target_os = "linux")]
mod signals;
mod waiting;
mod warnings;

use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::harness::Says as _;
use crate::harness::{Place, Ran, ran};
use crate::support::http::Request;
use crate::support::waiting::TIMEOUT;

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
        let report = report.exits(0).json();
        let id = report["proposal_id"].as_str().unwrap().to_owned();
        // Approving a revoked grant again takes a vote.
        if report["decision"].is_null() {
            self.run(&format!("vote {id} approve")).exits(0);
        }
        id
    }

    /// Writes an executable shell script.
    fn script(&self, name: &str, body: &str) {
        // Another thread's child could inherit the file while it is open for writing, and nobody could then run it.
        let script = format!("#!/bin/sh\n{body}\n");
        let write = "printf %s \"$1\" > \"$0\" && chmod +x \"$0\"";
        let mut shell = Command::new("sh");
        shell.args(["-c", write]).arg(self.0.path(name)).arg(script);
        assert!(shell.status().unwrap().success());
    }

    fn start(&self, line: &str) -> Running {
        Running::start(&mut self.0.command(line))
    }

    fn serve(&self) -> (Running, String) {
        self.serve_with("")
    }

    fn serve_with(&self, options: &str) -> (Running, String) {
        let server = self.start(&format!("serve --listen 127.0.0.1:0 --json {options}"));
        let url = server.json()["url"].as_str().unwrap().to_owned();
        (server, url)
    }

    fn owner_file(&self, url: &str) -> PathBuf {
        let name = url.trim_start_matches("http://").replace(':', "-");
        self.0
            .path(&format!(".local/state/althing/servers/{name}.json"))
    }

    fn owner_token(&self, url: &str) -> String {
        let content = std::fs::read(self.owner_file(url)).unwrap();
        let content: Value = serde_json::from_slice(&content).unwrap();
        content["token"].as_str().unwrap().to_owned()
    }

    /// The body of a successful response to the server's owner.
    #[track_caller]
    fn get(&self, url: &str, path: &str) -> String {
        let token = self.owner_token(url);
        let request = Request::new(&format!("GET {path}")).bearer(&token);
        request
            .header("x-althing-token", &token)
            .send(url)
            .is(200)
            .text()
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
        assert!(group.run("status").stdout.says("1 call denied since"));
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
        .says("no stop recorded for 1 process")
    {
        assert!(Instant::now() < deadline, "{}", group.stop_report());
    }
    let report = group.run("report --since 2020-01-01 --out -").stdout;
    assert!(report.contains("still running at ada"));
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
    assert_eq!(model.line(), "term");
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

/// Has a start refused at each time, and returns the time and count of each event in the records afterwards.
fn refused_starts(place: &Place, times: &[&str]) -> Vec<(String, u64)> {
    for time in times {
        place
            .run(&format!("run x --now 2020-{time}Z -- true"))
            .exits(3);
    }
    let records = place.json_lines("records find");
    let events = records.iter().map(|record| {
        let event: Value = serde_json::from_str(record["output"].as_str().unwrap()).unwrap();
        let at = &event["at"].as_str().unwrap()["2020-".len()..][..times[0].len()];
        (at.to_owned(), event["count"].as_u64().unwrap())
    });
    events.collect()
}

#[test]
fn a_few_refused_starts_are_each_recorded_at_once() {
    let times = ["05-05T00:00:00"; 8];
    let recorded = refused_starts(&Place::founded(), &times);
    assert_eq!(recorded, times.map(|time| (time.to_owned(), 1)));
}

#[test]
fn a_restart_loop_is_recorded_once_a_minute_and_its_end_keeps_its_date() {
    let place = Place::founded();
    let mut times = vec!["05-05T00:00:00"; 21];
    times.extend(["05-05T00:00:30", "05-05T00:01:00"]);
    times.extend(["05-05T00:01:10", "05-05T00:01:20", "06-26T00:00:00"]);
    let sums = [
        ("05-05T00:01:00", 3),
        ("05-05T00:01:20", 2),
        ("06-26T00:00:00", 1),
    ];
    let sums = sums.map(|(time, count)| (time.to_owned(), count));
    assert_eq!(refused_starts(&place, &times)[20..], sums);

    // Without a further refusal, the next status records the rest.
    let before = refused_starts(&place, &["06-26T00:00:01"; 21]).len();
    place.ok("status --now 2020-06-27T00:00:00Z");
    let recorded = place.json_lines("records find");
    assert_eq!(recorded.len(), before + 1);
    assert!(
        recorded[before]["output"]
            .as_str()
            .unwrap()
            .contains(r#""count":2"#)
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
    tolerant.says("stops reach this wrapper again");
    assert_eq!(tolerant.send("still up").line(), "still up");
    group.decide("revoke-model triage");
    assert_eq!(tolerant.exit_code(), Some(3));
    assert!(group.stop_report()["stopped_at"].is_string());
}

#[test]
fn no_tolerance_keeps_a_command_running_past_its_grants_freshness_limit() {
    let group = Group::granting("authorize-model triage --fresh-within 2s");
    let (server, url) = group.serve();
    let mut model = group.start_remote(&url, "run triage --tolerance 600 -- cat");
    assert_eq!(model.send("up").line(), "up");
    drop(server);
    assert_eq!(model.exit_code(), Some(1));
}

#[test]
fn no_tolerance_keeps_work_going_past_the_operators_freshness_limit() {
    const CALL: &str = r#"{"id":7,"method":"tools/call","params":{"name":"pay"}}"#;
    const OPTIONS: &str = "--max-staleness 2s --tolerance 600 -- cat";
    let group = Group::granting("authorize-model triage");
    group.decide("authorize-agent booker");
    let (server, url) = group.serve();
    let mut model = group.start_remote(&url, &format!("run triage {OPTIONS}"));
    let mut mcp = group.start_remote(&url, &format!("mcp booker {OPTIONS}"));
    assert_eq!(model.send("up").line(), "up");
    assert_eq!(mcp.send(CALL).line(), CALL);

    drop(server);
    assert_eq!(model.exit_code(), Some(1));
    assert_eq!(mcp.json()["method"], "notifications/cancelled");
}

#[test]
fn a_revoked_delegate_is_denied_and_counted_although_a_model_has_its_name() {
    const NAME: &str = "did:example:helper";
    let group = Group::granting(&format!("authorize-model {NAME}"));
    let lead = group.decide("authorize-agent lead");
    group.decide(&format!("delegation {NAME} --parent {lead}"));
    let (server, url) = group.serve();
    let run = || group.start_remote(&url, &format!("run {NAME} --kind agent -- true"));
    assert_eq!(run().exit_code(), Some(0));

    group.decide(&format!("revoke-agent {NAME}"));
    assert_eq!(run().exit_code(), Some(3));
    server.signal(Signal::TERM);
    server.exit_code();
    assert!(group.run("records find").stdout.contains("denied"));
}

#[cfg(target_os = "linux")]
#[test]
fn the_exit_code_passes_through_although_the_parent_ignores_sigchld() {
    let group = Group::granting("authorize-model triage");
    let parent = "bash -c 'trap \"\" CHLD; exec \"$0\" run triage -- sh -c \"exit 7\"'";
    let line = format!("run triage -- {parent} '{}'", env!("CARGO_BIN_EXE_althing"));
    assert_eq!(group.start(&line).exit_code(), Some(7));
}

#[test]
fn socket_activation_reaches_the_command() {
    let group = Group::granting("authorize-model triage");
    group.0.file("socket", "activated\n");
    group.0.file(
        "server.sh",
        "test $LISTEN_PID$LISTEN_PIDFDID = $$ && cat <&3",
    );
    let systemd = "sh -c 'LISTEN_PID=$$ LISTEN_PIDFDID=9 LISTEN_FDS=1 exec \"$0\" run triage -- sh server.sh 3<socket'";
    let line = format!(
        "run triage -- {systemd} '{}'",
        env!("CARGO_BIN_EXE_althing")
    );
    assert_eq!(group.run(&line).exits(0).stdout, "activated\n");
}

#[cfg(target_os = "linux")]
#[test]
fn a_server_that_goes_into_the_background_is_stopped_with_a_reason() {
    let group = Group::granting("authorize-model triage");
    group.0.file(
        "daemon.sh",
        "setsid sh -c 'touch up; exec sleep 600' &\nuntil test -e up; do sleep 0.1; done",
    );
    let daemon = group.run("run triage -- sh daemon.sh").exits(1);
    assert!(
        daemon.stderr.contains("run.daemonized"),
        "{}",
        daemon.stderr
    );
    let job = group.run("run triage -- sh -c 'sleep 600 &'").exits(0);
    assert!(job.stderr.contains("left behind"), "{}", job.stderr);
    assert!(
        !group
            .run("run triage -- true")
            .stderr
            .contains("left behind")
    );
}
