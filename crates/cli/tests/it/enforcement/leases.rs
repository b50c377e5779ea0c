//! Leases, the spool, the watchdog and `--resume`, and what reports make of them.

use std::fs;

use rustix::process::{WaitOptions, waitpid};

use super::*;
use crate::harness::Says as _;
use crate::support::http::Request;
use crate::support::waiting::eventually;

const SERVER: &str = "sh -c 'echo up; exec sleep 600'";

impl Group {
    /// Starts another program with these further arguments, in the group's directory and environment.
    #[cfg(target_os = "linux")]
    fn start_as(&self, mut command: Command, line: &str) -> Running {
        let usual = self.0.command(line);
        command
            .args(usual.get_args())
            .current_dir(usual.get_current_dir().unwrap())
            .env_clear();
        command.envs(
            usual
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        Running::start(command.stdout(Stdio::piped()).stderr(Stdio::piped()))
    }

    fn status(&self) -> Value {
        self.run("status --json").exits(0).json()
    }

    /// The only member's outcome of the latest stop, with the number of points that ran and that stopped.
    fn outcome(&self) -> Value {
        let member = &self.status()["confirmations"][0]["members"][0];
        json!([member["outcome"], member["running"], member["stopped"]])
    }

    fn events(&self, kind: &str) -> Vec<Value> {
        let records = self.run("records find").stdout;
        let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
        let events = records
            .lines()
            .map(|line| parse(parse(line)["output"].as_str().unwrap()));
        events.filter(|event| event["event"] == kind).collect()
    }

    /// A wrapper that is paused while it confirms keeps the lock, and then nobody else can confirm.
    fn pause_between_rounds(&self, wrapper: &Running) {
        let lock = fs::File::open(self.0.path("althing-ledger/confirming.lock")).unwrap();
        lock.lock().unwrap();
        wrapper.signal(Signal::STOP);
        waitpid(Some(Pid::from_child(&wrapper.child)), WaitOptions::UNTRACED).unwrap();
    }

    fn lease_files(&self) -> Vec<std::path::PathBuf> {
        let files = fs::read_dir(self.0.path("althing-ledger/leases-v1")).unwrap();
        let paths = files.map(|file| file.unwrap().path());
        Vec::from_iter(paths.filter(|path| path.extension().is_some_and(|it| it == "open")))
    }

    pub(super) fn terms_ms(&self) -> Vec<Value> {
        let read = |path| serde_json::from_slice::<Value>(&fs::read(path).unwrap()).unwrap();
        Vec::from_iter(
            self.lease_files()
                .into_iter()
                .map(|path| read(path)["term_ms"].clone()),
        )
    }

    /// Makes every lease look as if an earlier release had taken it.
    fn remove_terms(&self) {
        for path in self.lease_files() {
            let mut lease: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
            lease.as_object_mut().unwrap().remove("term_ms").unwrap();
            fs::write(path, lease.to_string()).unwrap();
        }
    }

    /// Makes every lease look as if it had not been renewed for some seconds.
    fn age_leases(&self, seconds: u64) {
        for file in fs::read_dir(self.0.path("althing-ledger/leases-v1")).unwrap() {
            let then = std::time::SystemTime::now() - Duration::from_secs(seconds);
            // A temporary file can be renamed after it was listed.
            if let Ok(lease) = fs::File::open(file.unwrap().path()) {
                lease.set_modified(then).unwrap();
            }
        }
    }
}

impl Running {
    pub(super) fn says(&self, text: &str) {
        while !self.stderr.recv_timeout(TIMEOUT).unwrap().contains(text) {}
    }
}

#[test]
fn a_stop_counts_the_revoked_version_and_delegates_and_names_its_decision() {
    let group = Group::granting("authorize-agent booker --version 2");
    let old = group.decide("authorize-agent booker --version 1");
    group.decide(&format!("delegation helper --parent {old} --version 1"));
    let [first, second, delegate] =
        [("booker", 1), ("booker", 2), ("helper", 1)].map(|(name, version)| {
            let running = group.start(&format!(
                "run {name} --kind agent --context version={version} -- {SERVER}"
            ));
            assert_eq!(running.line(), "up");
            running
        });
    let leases = group.status()["leases"].clone();
    assert_eq!(
        json!([
            leases[0]["grant"],
            leases[0]["context"],
            leases[2]["subject"]
        ]),
        json!([old, {"version": "1"}, "urn:agent:helper"])
    );
    let revocation = group.decide(&format!("revoke-agent booker --grant {old}"));
    assert_eq!([first.exit_code(), delegate.exit_code()], [Some(3); 2]);
    assert_eq!(group.outcome(), json!(["stopped", 2, 2]));
    let before = group.status()["confirmations"].clone();
    second.signal(Signal::TERM);
    second.exit_code();
    assert_eq!(group.status()["confirmations"], before);
    let decisions = Vec::from_iter(
        group
            .events("stopped")
            .iter()
            .map(|it| it["decision"].clone()),
    );
    assert_eq!(json!(decisions), json!([revocation, revocation, null]));
    assert_eq!(
        group.events("confirmed").pop().unwrap()["decision"],
        revocation
    );
}

#[test]
fn the_status_of_a_delegate_that_runs_on_names_the_stop_of_its_delegator() {
    let group = Group::granting("authorize-agent bystander");
    let parent = group.decide("authorize-agent booker");
    group.decide(&format!("delegation helper --parent {parent}"));
    let delegate = group.start(&format!("run helper --kind agent -- {SERVER}"));
    assert_eq!(delegate.line(), "up");

    group.pause_between_rounds(&delegate);
    let revocation = group.decide("revoke-agent booker");
    let unfinished = |name: &str| {
        let status = group.run(&format!("status {name} --json")).exits(0).json();
        let stops = status["unfinished_stops"].as_array().unwrap().iter();
        json!(Vec::from_iter(stops.map(|stop| &stop["proposal"])))
    };
    assert_eq!(unfinished("helper"), json!([revocation]));
    assert_eq!(unfinished("bystander"), json!([]));

    delegate.signal(Signal::CONT);
    assert_eq!(delegate.exit_code(), Some(3));
}

#[test]
fn a_killed_wrapper_without_a_term_has_lost_contact_until_the_operator_clears_it() {
    let group = Group::granting("authorize-model triage");
    let model = group.start(&format!("run triage --tolerance 600 -- {SERVER}"));
    assert_eq!(model.line(), "up");
    model.signal(Signal::KILL);
    model.exit_code();
    group.decide("revoke-model triage");
    let id = group.status()["leases"][0]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    group.age_leases(60);
    assert!(
        group
            .run("status")
            .stdout
            .says("Lost contact with a process at ada")
    );
    group.run("leases --clear 00000000").exits(2);
    assert!(!group.run("status").stdout.says("has gone silent"));
    group.remove_terms();
    group.age_leases(3_600);
    assert!(group.run("status").stdout.says("has gone silent"));
    group.run(&format!("leases --clear {id}")).exits(0);
    assert_eq!(
        group.status()["confirmations"][0]["sentence"],
        "stopped at 0 of 1 member; an operator declared a silent process or machine stopped at ada"
    );
    assert_eq!(group.outcome(), json!(["stopped", 1, 1]));

    // Nothing passes the operator's word off as a machine's.
    let report = group.stop_report();
    assert!(report["stopped_at"].is_null() && report["declared_at"].is_string());
    let status = group.run("status").stdout;
    assert!(
        status.says("UTC, an operator declared a silent process stopped"),
        "{status}"
    );
    let confirmed = group.events("confirmed").pop().unwrap();
    assert!(confirmed["detail"].to_string().contains("operator's word"));
    group
        .run("receipt create --stop triage --out stop.json")
        .exits(0);
    let verified = group.run("verify --json").json();
    let ledger = verified["ledger"].as_str().unwrap();
    let shown = group.run(&format!("receipt show stop.json --json --group {ledger}"));
    assert_eq!(shown.exits(0).json()["complete"], false);

    let (server, url) = group.serve();
    let metrics = group.get(&url, "/metrics");
    let mut gauges = metrics.lines();
    assert!(
        gauges.any(|it| it.starts_with("althing_stop_members_declared{") && it.ends_with(" 1")),
        "{metrics}"
    );
    drop(server);

    group.run("leases --confirm off").exits(0);
    group.decide("emergency-freeze *");
    assert_eq!(group.outcome(), json!(["unconfirmed", 0, 0]));
}

#[test]
fn the_lease_of_a_killed_wrapper_expires_20_seconds_after_its_term() {
    let group = Group::granting("authorize-model triage");
    let (_server, url) = group.serve();
    let line = format!("run triage --tolerance 600 --grace 100 -- {SERVER}");
    for model in [group.start(&line), group.start_remote(&url, &line)] {
        assert_eq!(model.line(), "up");
        model.signal(Signal::KILL);
        model.exit_code();
    }
    assert_eq!(group.terms_ms(), [700_000; 2]);
    group.decide("revoke-model triage");

    group.age_leases(620);
    assert_eq!(group.outcome(), json!(["still-running", 2, 0]));
    assert!(group.status()["leases"][0]["expires_at"].is_string());
    group.age_leases(720);
    assert_eq!(group.outcome(), json!(["stopped", 2, 2]));
    assert_eq!(group.status()["leases"], json!([]));
    eventually(|| group.events("stopped").len() == 2);
    for end in group.events("stopped") {
        let micros = |field: &str| {
            let time = althing::Timestamp::parse_rfc3339(end[field].as_str().unwrap());
            time.unwrap().as_micros()
        };
        assert_eq!(micros("at") - micros("last_seen"), 720_000_000);
    }

    group
        .run("receipt create --stop triage --out stop.json")
        .exits(0);
    let verified = group.run("verify --json").json();
    let show = format!(
        "receipt show stop.json --group {}",
        verified["ledger"].as_str().unwrap()
    );
    assert_eq!(
        group.run(&format!("{show} --json")).json()["complete"],
        true
    );
    assert!(
        group
            .run(&show)
            .stdout
            .says("counts a silent one as ended after its term")
    );
}

#[test]
fn a_process_that_runs_through_a_stop_is_not_counted_as_stopped() {
    for [stop, end, next] in [
        ["emergency-freeze", "lift-freeze", "revoke-model"],
        ["emergency-freeze", "lift-freeze", "emergency-freeze"],
        ["revoke-model", "authorize-model", "emergency-freeze"],
    ] {
        let group = Group::granting("authorize-model triage");
        let model = group.start(&format!("run triage --tolerance 600 -- {SERVER}"));
        assert_eq!(model.line(), "up");
        group.pause_between_rounds(&model);
        group.decide(&format!("{stop} triage"));
        group.decide(&format!("{end} triage"));
        // The wrapper has not been heard from since.
        assert_eq!(group.outcome(), json!(["still-running", 1, 0]));
        group.decide(&format!("{next} triage"));
        model.signal(Signal::CONT);
        assert_eq!(model.exit_code(), Some(3));
        assert_eq!(group.outcome(), json!(["stopped", 1, 1]));
        let first = &group.status()["confirmations"][1];
        assert_eq!(
            first["members"][0]["outcome"], "outlasted",
            "{stop}, {next}"
        );
    }
}

#[test]
fn the_watchdog_stops_the_command_of_a_paused_wrapper() {
    let group = Group::granting("authorize-model triage");
    // The wrapper sends a signal of its own when it continues, perhaps before the shell has exited.
    let model = group.start("run triage --tolerance 0 --grace 600 -- sh -c 'trap \"trap : TERM; echo term; exit\" TERM; (echo up; exec sleep 600) & wait'");
    assert_eq!(model.line(), "up");
    model.signal(Signal::STOP);
    assert_eq!(model.line(), "term");
    model.signal(Signal::CONT);
    model.says("run.paused");
    assert_eq!(model.exit_code(), Some(1));
}

#[test]
fn resume_starts_the_command_again_after_a_freeze_and_ends_on_sigterm() {
    let group = Group::granting("authorize-model triage");
    let model = group.start(&format!("run triage --resume -- {SERVER}"));
    assert_eq!(model.line(), "up");
    group.decide("emergency-freeze triage");
    model.says("stopped triage: ");
    group.decide("lift-freeze triage");
    assert_eq!(model.line(), "up");
    assert_eq!(group.outcome(), json!(["stopped", 1, 1]));
    group.decide("revoke-model triage");
    model.says("stopped triage: ");
    model.signal(Signal::TERM);
    assert_eq!(model.exit_code(), Some(143));
}

#[test]
fn resume_starts_the_command_once_its_files_are_the_approved_ones() {
    let group = Group::granting("authorize-model other");
    group.0.file("weights", "whole");
    group.decide("authorize-model triage --artifact weights");
    group.0.file("weights", "half");
    let model = group.start(&format!(
        "run triage --resume --artifact weights -- {SERVER}"
    ));
    model.says("waiting for triage");
    group.0.file("weights", "whole");
    assert_eq!(model.line(), "up");
}

#[test]
fn a_token_file_is_read_again_and_the_command_gets_no_token() {
    let group = Group::granting("authorize-model triage");
    let token = || group.run("token create fleet --scope record --json").json();
    let (old, new, (_server, url)) = (token(), token(), group.serve());
    group.0.file("token", old["secret"].as_str().unwrap());
    let line = "run triage --token-file token --tolerance 600 -- sh -c 'echo up$ALTHING_TOKEN; exec sleep 600'";
    let mut command = group.0.command(line);
    let model = Running::start(
        command
            .env("ALTHING_URL", url)
            .env("ALTHING_TOKEN", "other"),
    );
    assert_eq!(model.line(), "up");
    group.0.file("token", new["secret"].as_str().unwrap());
    group
        .run(&format!("token revoke {}", old["id"].as_str().unwrap()))
        .exits(0);
    group.decide("revoke-model triage");
    assert_eq!(model.exit_code(), Some(3));
    assert_eq!(group.outcome(), json!(["stopped", 1, 1]));
}

#[test]
fn a_standard_error_that_nobody_reads_delays_no_stop() {
    let group = Group::granting("authorize-model triage");
    let line = "run triage -- sh -c 'head -c 1000000 /dev/zero >&2 & sleep 1; echo up; wait'";
    let mut model = group.0.command(line).spawn().unwrap();
    let stdout = lines(model.stdout.take().unwrap());
    assert_eq!(stdout.recv_timeout(TIMEOUT).unwrap(), "up");
    group.decide("revoke-model triage");
    eventually(|| model.try_wait().unwrap().is_some());
    assert_eq!(model.wait().unwrap().code(), Some(3));
}

/// `ALTHING_WRAPPERS=100` makes it the long run.
#[test]
fn no_stop_is_lost_across_an_outage_of_the_server() {
    let count = std::env::var("ALTHING_WRAPPERS").map_or(4, |count| count.parse().unwrap());
    let group = Group::granting("authorize-model triage");
    let serve = format!(
        "serve --listen 127.0.0.1:{} --log off --json",
        althing::testing::free_ports(1)
    );
    let server = group.start(&serve);
    let url = server.json()["url"].as_str().unwrap().to_owned();
    let start = |tolerance: usize| {
        let model = group.start_remote(
            &url,
            &format!("run triage --tolerance {tolerance} -- {SERVER}"),
        );
        assert_eq!(model.line(), "up");
        model
    };
    let [strict, tolerant] =
        [2, 600].map(|tolerance| Vec::from_iter((0..count / 2).map(|_| start(tolerance))));
    drop(server);
    group.decide("revoke-model triage");
    strict
        .into_iter()
        .for_each(|model| assert_eq!(model.exit_code(), Some(1)));
    assert_eq!(group.outcome(), json!(["still-running", count, 0]));
    let _server = group.start(&serve);
    tolerant
        .into_iter()
        .for_each(|model| assert_eq!(model.exit_code(), Some(3)));
    assert_eq!(
        group.start_remote(&url, "run triage -- true").exit_code(),
        Some(3)
    );
    eventually(|| group.status()["leases"] == json!([]));
    assert_eq!(group.outcome()[0], "stopped");
    // A server that is killed just after it wrote a record writes it again, with the same run.
    let runs = |kind| {
        let events = group.events(kind).into_iter();
        let runs = events.map(|event| event["run"].as_str().unwrap().to_owned());
        std::collections::BTreeSet::from_iter(runs)
    };
    assert_eq!(runs("started").len(), count);
    assert_eq!(runs("stopped"), runs("started"));
}

#[test]
fn a_gate_and_an_mcp_session_hold_leases_until_they_deny() {
    let group = Group::granting("authorize-agent booker");
    let (_server, url) = group.serve();
    let get = |path: &str| group.get(&url, path);
    get("/v1/gate?subject=booker");
    // The server outlives the cancellation and SIGTERM, until the test lets it go.
    let server = "trap '' TERM; head -n 1; until [ -e may-exit ]; do sleep 0.1; done";
    group.0.file("server.sh", server);
    let mut session = group.start("mcp booker -- sh server.sh");
    session
        .send(r#"{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"pay"}}"#)
        .line();
    eventually(|| get("/metrics").contains("althing_leases 2"));
    group.decide("revoke-agent booker");
    eventually(|| group.outcome() == json!(["still-running", 2, 1]));
    eventually(|| get("/metrics").contains("outcome=\"still-running\"} 1"));
    group.0.file("may-exit", "");
    eventually(|| group.outcome() == json!(["stopped", 2, 2]));
}

/// Runs each call as a task. With `obeys`, it marks a task as cancelled on request.
const TASK_SERVER: &str = r#"
import json, sys
status = "working"
for line in sys.stdin:
    request = json.loads(line)
    print(request["method"], file=open("methods", "a"), flush=True)
    if request["method"] == "tools/call" and request["params"]["name"] == "hang" or "id" not in request:
        continue
    result = {"resultType": "task" if request["method"] == "tools/call" else "complete", "taskId": "t", "status": status}
    if request["method"] == "tasks/cancel":
        status = "cancelled" if sys.argv[1] == "obeys" else status
        result = {"taskId": "t", "status": status}
    print(json.dumps({"id": request["id"], "result": result}), flush=True)
"#;

#[test]
fn an_mcp_session_with_an_open_job_has_stopped_once_its_server_has() {
    for (behaviour, tool) in [("obeys", "pay"), ("ignores", "pay"), ("obeys", "hang")] {
        let group = Group::granting("authorize-agent booker");
        group.0.file("server.py", TASK_SERVER);
        let mut session = group.start(&format!("mcp booker -- python3 server.py {behaviour}"));
        // A call without an id can't be followed, so it is not forwarded.
        session.send(r#"{"method":"tools/call","params":{"name":"pay"}}"#);
        session
            .send(&json!({"id": 1, "method": "tools/call", "params": {"name": tool}}).to_string());
        if tool == "hang" {
            // The client's timeout.
            session.send(r#"{"method":"notifications/cancelled","params":{"requestId":1}}"#);
        } else {
            assert_eq!(session.json()["result"]["status"], "working");
        }
        assert_eq!(
            session
                .send(r#"{"id":2,"method":"tasks/get","params":{"taskId":"earlier"}}"#)
                .json()["id"],
            2
        );
        group.decide("revoke-agent booker");
        eventually(|| group.outcome() == json!(["stopped", 1, 1]));

        let methods = fs::read_to_string(group.0.path("methods")).unwrap();
        assert_eq!(methods.matches("tools/call").count(), 1, "{methods}");
        assert_eq!(methods.contains("tasks/cancel"), tool == "pay", "{methods}");
        let records = group.run("records find").stdout;
        assert_eq!(
            records.matches(r#""reason":"granted""#).count(),
            1,
            "a poll is no use"
        );
        if tool == "hang" {
            assert_eq!(session.json()["id"], 1);
        }
        assert_eq!(session.exit_code(), Some(3));
    }
}

/// A cancelled call gets an error with `fails`, and its result with `completes`. After its input has ended, the
/// server works on until it may exit.
const CANCELLING_SERVER: &str = r#"
import json, os, signal, sys, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
for line in sys.stdin:
    request = json.loads(line)
    if request["method"] == "ping":
        print(json.dumps({"id": request["id"], "result": {}}), flush=True)
    elif request["method"] == "notifications/cancelled" and sys.argv[1] != "silent":
        reply = {"error": {"code": 0}} if sys.argv[1] == "fails" else {"result": {"content": []}}
        print(json.dumps({"id": request["params"]["requestId"], **reply}), flush=True)
open("input-closed", "w")
while not os.path.exists("may-exit"):
    time.sleep(0.1)
"#;

/// Returns a session whose agent has been revoked during a call.
fn revoked_during_a_call(group: &Group, behaviour: &str) -> Running {
    group.0.file("server.py", CANCELLING_SERVER);
    let mut session = group.start(&format!("mcp booker -- python3 server.py {behaviour}"));
    session.send(r#"{"id":1,"method":"tools/call","params":{"name":"pay"}}"#);
    assert_eq!(session.send(r#"{"id":2,"method":"ping"}"#).json()["id"], 2);
    group.decide("revoke-agent booker");
    session
}

/// Reads the error with which the wrapper answers the first call.
fn tool_error(session: &Running) -> String {
    let response = session.json();
    assert_eq!(response["id"], 1);
    assert_eq!(response["result"]["isError"], true);
    response["result"]["content"][0]["text"].to_string()
}

#[test]
fn a_server_that_fails_a_cancelled_call_or_stays_silent_has_stopped_only_once_it_has_exited() {
    for behaviour in ["fails", "silent"] {
        let group = Group::granting("authorize-agent booker");
        let session = revoked_during_a_call(&group, behaviour);

        eventually(|| group.0.path("input-closed").exists());
        assert_ne!(group.outcome()[0], "stopped");

        group.0.file("may-exit", "");
        assert!(tool_error(&session).contains("ended its grant"));
        assert_eq!(session.exit_code(), Some(3));
        eventually(|| group.outcome() == json!(["stopped", 1, 1]));
    }
}

#[test]
fn a_stop_ends_a_server_that_has_failed_a_call_after_the_clients_own_cancellation() {
    let group = Group::granting("authorize-agent booker");
    group.0.file("server.py", CANCELLING_SERVER);
    group.0.file("may-exit", "");
    let mut session = group.start("mcp booker -- python3 server.py fails");
    session.send(r#"{"id":1,"method":"tools/call","params":{"name":"pay"}}"#);
    session.send(r#"{"method":"notifications/cancelled","params":{"requestId":1}}"#);
    assert_eq!(session.json()["error"]["code"], 0);

    group.decide("revoke-agent booker");
    assert_eq!(session.exit_code(), Some(3));
    eventually(|| group.outcome() == json!(["stopped", 1, 1]));
}

#[test]
fn a_server_that_completes_a_cancelled_call_keeps_its_session() {
    let group = Group::granting("authorize-agent booker");
    let mut session = revoked_during_a_call(&group, "completes");

    assert_eq!(session.json()["id"], 1);
    eventually(|| group.outcome() == json!(["stopped", 1, 1]));
    assert_eq!(session.send(r#"{"id":3,"method":"ping"}"#).json()["id"], 3);
}

#[test]
fn an_outage_cancels_open_calls_and_ends_only_a_server_that_does_not_show_their_end() {
    let call = r#"{"id":1,"method":"tools/call","params":{"name":"pay"}}"#;
    for behaviour in ["completes", "fails", "silent"] {
        let group = Group::granting("authorize-agent booker");
        group.0.file("server.py", CANCELLING_SERVER);
        group.0.file("may-exit", "");
        let (server, url) = group.serve();
        let line = format!("mcp booker --tolerance 3 -- python3 server.py {behaviour}");
        let mut session = group.start_remote(&url, &line);
        session.send(call);
        assert_eq!(session.send(r#"{"id":2,"method":"ping"}"#).json()["id"], 2);
        assert_eq!(group.terms_ms(), [18_000]);

        drop(server);
        if behaviour == "completes" {
            assert_eq!(session.json()["id"], 1);
            assert_eq!(session.send(r#"{"id":3,"method":"ping"}"#).json()["id"], 3);
        } else {
            assert!(tool_error(&session).contains("No decision"));
            session.says("run.unavailable");
            assert_eq!(session.exit_code(), Some(1));
        }
    }
}

#[test]
fn no_tolerance_keeps_a_call_open_past_its_grants_freshness_limit() {
    let group = Group::granting("authorize-agent booker --fresh-within 2s");
    group.0.file("server.py", CANCELLING_SERVER);
    group.0.file("may-exit", "");
    let (server, url) = group.serve();
    let line = "mcp booker --tolerance 600 -- python3 server.py silent";
    let mut session = group.start_remote(&url, line);
    session.send(r#"{"id":1,"method":"tools/call","params":{"name":"pay"}}"#);
    assert_eq!(session.send(r#"{"id":2,"method":"ping"}"#).json()["id"], 2);

    drop(server);
    assert!(tool_error(&session).contains("No decision"));
    assert_eq!(session.exit_code(), Some(1));
}

#[test]
fn the_watchdog_stops_the_server_of_a_paused_mcp_session() {
    let group = Group::granting("authorize-agent booker");
    let server = r#"trap "trap : TERM; touch ended; exit" TERM; (echo {}; exec sleep 600) & wait"#;
    group.0.file("server.sh", server);
    let session = group.start("mcp booker --tolerance 3 -- sh server.sh");
    session.line();
    session.signal(Signal::STOP);
    eventually(|| group.0.path("ended").exists());
    session.signal(Signal::CONT);
    session.says("run.paused");
    assert_eq!(session.exit_code(), Some(1));
}

#[test]
fn a_report_does_not_count_records_that_were_edited_or_deleted() {
    let place = Place::founded();
    let line = format!(r#"{{"timestamp":"{}"}}"#, place.now());
    place
        .run_with("record prediction --subject shadow", line.as_bytes())
        .exits(0);
    place.ok("records anchor --as ada");
    let report = || place.run("report --since 2020-01-01 --out -");
    let intact = report().exits(0);
    // The only warning is about that call.
    assert!(intact.stdout.contains("Not allowed: 1"));
    assert_eq!(intact.stdout.matches("Warning:").count(), 1);

    let file = place.path("althing-ledger/records/ledger/00000000000000000001.jsonl");
    let original = fs::read_to_string(&file).unwrap();
    fs::write(&file, original.replace("no-grant", "granted")).unwrap();
    let edited = report().exits(12);
    assert!(edited.stdout.contains("fail verification") && !edited.stdout.contains("Not allowed:"));

    fs::write(&file, original).unwrap();
    place.wait_days(60);
    place.ok("records prune --before 2020-06-01");
    assert!(
        report()
            .exits(0)
            .stdout
            .contains("remains is from 2020-07-03")
    );
    fs::remove_dir_all(place.path("althing-ledger/records")).unwrap();
    assert!(report().exits(12).stdout.contains("1 missing"));
}

#[test]
fn a_restore_keeps_the_time_at_which_contact_was_lost() {
    let group = Group::granting("authorize-model triage");
    let model = group.start(&format!("run triage --tolerance 600 -- {SERVER}"));
    assert_eq!(model.line(), "up");
    model.signal(Signal::KILL);
    model.exit_code();
    group.age_leases(60);
    let lost_since =
        || group.status()["leases"][0]["lost_since"].as_str().unwrap()[..19].to_owned();
    let before = lost_since();

    group.run("backup backup.tar.gz").exits(0);
    fs::remove_dir_all(group.0.path("althing-ledger")).unwrap();
    group
        .run("restore backup.tar.gz --retire-original")
        .exits(0);
    assert_eq!(lost_since(), before);
    assert_eq!(group.run("leases --json").json()["machines"], json!([]));
}

#[test]
fn a_model_runs_through_a_move_of_its_server_and_is_counted_once() {
    let group = Group::granting("authorize-model triage");
    let serve = format!(
        "serve --listen 127.0.0.1:{} --log off --json",
        althing::testing::free_ports(1)
    );
    let server = group.start(&serve);
    let url = server.json()["url"].as_str().unwrap().to_owned();
    let model = group.start_remote(&url, &format!("run triage --tolerance 600 -- {SERVER}"));
    assert_eq!(model.line(), "up");
    group.status();

    // A backup that fails disables nothing.
    group.run("backup missing/final.tar.gz --final").exits(1);
    group.run("check triage").exits(0);
    drop(server);
    group.run("backup final.tar.gz --final").exits(0);
    assert!(
        group
            .run("check triage")
            .exits(1)
            .stderr
            .contains("ledger.moved")
    );

    fs::rename(group.0.path("althing-ledger"), group.0.path("old")).unwrap();
    group.run("restore final.tar.gz --moved").exits(0);
    let server = group.start(&serve);
    server.json();
    group.decide("revoke-model triage");
    assert_eq!(model.exit_code(), Some(3));
    assert_eq!(group.outcome(), json!(["stopped", 1, 1]));
    assert_eq!(
        group.run("records verify --json").exits(0).json()["restores"][0],
        Value::Null
    );
}

#[cfg(target_os = "linux")]
#[test]
fn resume_starts_the_command_after_an_upgrade_has_removed_the_program() {
    let group = Group::granting("authorize-model triage");
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let program = dir.path().join("althing");
    fs::hard_link(env!("CARGO_BIN_EXE_althing"), &program).unwrap();
    let model = group.start_as(
        Command::new(&program),
        &format!("run triage --resume -- {SERVER}"),
    );
    assert_eq!(model.line(), "up");

    fs::remove_file(program).unwrap();
    group.decide("emergency-freeze triage");
    model.says("stopped triage: ");
    group.decide("lift-freeze triage");
    assert_eq!(model.line(), "up");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs root; `.ci/deploy` runs it"]
fn as_root_a_denial_reaches_a_wrapper_when_no_inode_is_free() {
    let group = Group::granting("authorize-model triage");
    let script = r#"
        mv althing-ledger original && mkdir althing-ledger
        mount -t tmpfs -o nr_inodes=100,mode=700 none althing-ledger && cp -a original/. althing-ledger || exit
        "$0" run triage -- sh -c 'touch up; exec sleep 100' &
        until [ -e up ] && [ -e althing-ledger/spare-3.tmp ]; do sleep 0.1; done
        "$0" status >&2
        for number in $(seq 100); do touch althing-ledger/filler-$number; done
        "$0" block triage >&2
        wait $!
    "#;
    let mut shell = Command::new("unshare");
    shell.args(["-m", "sh", "-c", script, env!("CARGO_BIN_EXE_althing")]);
    assert_eq!(group.start_as(shell, "").exit_code(), Some(3));
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs root; `.ci/deploy` runs it"]
fn as_root_a_server_logs_only_the_first_record_that_a_full_disk_refuses() {
    let group = Group::granting("authorize-model triage");
    let script = r#"
        mv althing-ledger original && mkdir althing-ledger
        mount -t tmpfs -o size=5m,mode=700 none althing-ledger && cp -a original/. althing-ledger || exit 100
        cat /dev/zero > althing-ledger/filler; truncate -s -200K althing-ledger/filler
        token=$("$0" token create calls --scope record --json | jq -r .secret)
        "$0" serve --listen "$1" > log 2>&1 &
        until curl -s "$1/healthz" >&2; do kill -0 $! || exit 101; sleep 0.1; done
        for number in 1 2 3; do
            curl -s --oauth2-bearer "$token" --json '{"score":1}' "$1/v1/records/prediction?subject=urn:model:triage"
        done > answers
        kill $!; wait
        [ "$(jq -r .code answers | grep -c ledger.full)" = 3 ] || exit 102
        exit "$(grep -c 'v1/records.*ledger.full' log)"
    "#;
    let address = format!("127.0.0.1:{}", althing::testing::free_ports(1));
    let mut shell = Command::new("unshare");
    shell.args([
        "-m",
        "sh",
        "-c",
        script,
        env!("CARGO_BIN_EXE_althing"),
        &address,
    ]);
    assert_eq!(group.start_as(shell, "").exit_code(), Some(1));
}

/// Marks its task as cancelled, as MCP 2025-11-25 demands, but works on. On exit, it fails its open call.
const MARKING_SERVER: &str = r#"
import json, os, sys, time
for line in sys.stdin:
    request = json.loads(line)
    if request["method"] == "tasks/cancel":
        print(json.dumps({"id": request["id"], "result": {"taskId": "t", "status": "cancelled"}}), flush=True)
    elif request["method"] == "tools/call" and request["params"]["name"] == "pay":
        print(json.dumps({"id": request["id"], "result": {"task": {"taskId": "t", "status": "working"}}}), flush=True)
print(json.dumps({"id": 1, "error": {"code": -32000, "message": "Connection closed"}}), flush=True)
while not os.path.exists("may-exit"):
    time.sleep(0.1)
"#;

#[test]
fn a_task_that_is_only_marked_as_cancelled_has_stopped_once_its_server_has() {
    let group = Group::granting("authorize-agent booker --scope tool=list");
    let paying = group.decide("authorize-agent booker --scope tool=pay");
    group.0.file("server.py", MARKING_SERVER);
    let mut session = group.start("mcp booker -- python3 server.py");
    session.send(r#"{"id":1,"method":"tools/call","params":{"name":"list"}}"#);
    let task = session.send(r#"{"id":2,"method":"tools/call","params":{"name":"pay"}}"#);
    assert_eq!(task.json()["result"]["task"]["status"], "working");

    group.decide(&format!("revoke-agent booker --grant {paying}"));
    assert!(session.line().contains("may have been carried out in part"));
    assert_ne!(group.outcome()[0], "nothing-running");
    group.0.file("may-exit", "");
    assert_eq!(session.exit_code(), Some(3));
    eventually(|| group.outcome() == json!(["stopped", 1, 1]));
}

#[test]
fn a_revocation_counts_only_the_lease_that_it_stops_even_if_two_ids_begin_alike() {
    let group = Group::granting("authorize-model other");
    let (_server, url) = group.serve();
    let mut grants = Vec::new();
    for version in ["1", "2"] {
        let grant = group.decide(&format!("authorize-model chat --version {version}"));
        let now = althing::ledger::clock::system_time();
        let lease = json!({
            "id": format!("0f0e0d0c-0b0a-4908-8706-05040302010{version}"),
            "point": "run",
            "kind": "model",
            "subject": "urn:model:chat",
            "context": {"version": version},
            "grant": grant,
            "entry": 1,
            "machine": format!("gpu-{version}"),
            "started_at": now,
        });
        let request = Request::new("POST /v1/leases").json(&json!({"leases": [lease]}).to_string());
        request.bearer(&group.owner_token(&url)).send(&url).is(200);
        grants.push(grant);
    }

    let propose = format!("propose revoke-model chat --grant {} --title T", grants[0]);
    let report = group.run(&format!("{propose} --json")).exits(0).json();
    let id = report["proposal_id"].as_str().unwrap();
    let page = group.get(&url, &format!("/proposals/{id}"));
    assert!(page.contains("1 process, on this server"), "{page}");
}
