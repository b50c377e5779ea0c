//! `althing stop` and `--offline` with real processes.

use std::fs;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::Year;
use super::following::group;
use crate::harness::Says as _;
use crate::operations::contents;
use crate::support::waiting::eventually;

const CHECK: &str = "check urn:m:x";

/// The host `a` and the members `b`, `c` and `d`, who have granted `urn:m:x`. Besides the host, only `b` has a server.
pub(super) fn four_members() -> Year {
    let group = Year::begin(&["a", "b", "c", "d"]);
    found_four(&group);
    group
}

pub(super) fn found_four(group: &Year) {
    let names = ["a", "b", "c", "d"];
    group.found(&names);
    let url = group.url("a");
    for name in &names[1..] {
        group.ok(name, &format!("join {url}"));
    }
    group.decide("authorize-model urn:m:x --duration 300d", &names);
    group.serve_with("b", &format!("--url {}", group.url("b")));
    for name in ["c", "d"] {
        eventually(|| {
            group.json(name, "status")["reach"]["reached"]
                .to_string()
                .contains("\"b\"")
        });
    }
}

pub(super) fn signal_host(group: &Year, signal: Signal) {
    let server = group.one("a").server.borrow();
    kill_process(Pid::from_child(server.as_ref().unwrap()), signal).unwrap();
}

#[test]
fn two_members_stop_a_process_at_a_third_while_the_host_is_killed_or_hung() {
    for is_hung in [false, true] {
        let group = four_members();
        let started = group.one("d").home.join("started");
        let line = format!(
            "run urn:m:x -- sh -c 'touch {}; exec sleep 600'",
            started.display()
        );
        let mut model = group
            .command("d", &line)
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        eventually(|| started.exists());
        if is_hung {
            signal_host(&group, Signal::STOP);
        } else {
            group.stop("a");
        }

        let first = group
            .run("b", "stop urn:m:x --freeze --reason Incident")
            .exits(3);
        assert!(
            first
                .stdout
                .contains("Not stopped yet. Needs one more approval"),
            "{}",
            first.stdout
        );
        assert!(model.try_wait().unwrap().is_none());
        let second = group.ok("c", "stop urn:m:x --freeze --reason Confirmed");
        assert!(
            second.stdout.contains("Stopped; not in the ledger yet"),
            "{}",
            second.stdout
        );
        eventually(|| model.try_wait().unwrap().is_some());
        assert_eq!(model.wait().unwrap().code(), Some(3));
        let denial = group.run("d", &format!("--json {CHECK}")).exits(3).json();
        assert_eq!(
            (&denial["reason"], &denial["local_denial"]),
            (&"frozen".into(), &"pending".into())
        );

        if is_hung {
            signal_host(&group, Signal::CONT);
        } else {
            group.serve("a");
        }
        for name in ["a", "d"] {
            eventually(|| {
                let denial = group.run(name, &format!("--json {CHECK}")).json();
                denial["reason"] == "frozen" && denial["local_denial"].is_null()
            });
        }
    }
}

#[test]
fn the_deciding_stop_on_the_hosts_machine_reaches_peers_while_its_server_is_down() {
    let group = four_members();
    group.ok("a", "status");
    group.stop("a");
    group
        .run("c", "stop urn:m:x --freeze --reason Incident")
        .exits(3);
    group.ok("a", "stop urn:m:x --freeze --reason Confirmed");
    eventually(|| group.run("d", CHECK).code == 3);
}

#[test]
fn a_freeze_that_the_host_has_missed_has_one_answer() {
    let group = group();
    group
        .run("b", "stop urn:m:x --freeze --reason Drift")
        .exits(3);
    assert!(!group.ok("c", "status").stdout.says("would not reach"));
    assert!(group.ok("c", "members").stderr.says("would not reach b"));
    group.stop("a");

    let stop = group.run("c", "stop urn:m:x --freeze --reason Agreed --json");
    let stop = stop.exits(3).json();
    assert_eq!(stop["not_reached"], json!(["a", "b"]));

    let status = group.json("c", "status");
    let attention = status["attention"].as_array().unwrap().iter();
    let kinds = Vec::from_iter(attention.map(|alert| alert["kind"].as_str().unwrap()));
    assert_eq!(kinds, ["unhealthy", "pending_stop"]);
    assert_eq!(status["kept"].as_array().unwrap().len(), 1);

    let shown = group.ok("c", "status");
    assert_eq!(shown.stderr, "");
    let screen = shown.stdout;
    assert!(screen.says("the host, a, does not answer"), "{screen}");
    assert_eq!(screen.times_said("can't be reached"), 1, "{screen}");
    assert!(screen.says("Not in the ledger yet."), "{screen}");
    assert!(screen.says("It may not have reached a or b."), "{screen}");
    for screen in [screen, group.ok("c", "status urn:m:x").stdout] {
        assert!(!screen.says("Not frozen"), "{screen}");
    }

    let lift = group.run("c", "propose lift-freeze urn:m:x --title Over");
    assert!(lift.stderr.says("is in force"), "{lift:?}");
    assert!(lift.stderr.says("freeze.none"), "{lift:?}");
}

#[test]
fn a_stop_of_everything_freezes_every_model_once_even_without_the_host() {
    const STOP: &str = "stop '*' --reason Incident";
    let group = four_members();
    group.run("b", &format!("{STOP} --revoke")).exits(2);
    group.stop("a");

    let first = group.run("b", &format!("{STOP} --json")).exits(3).json();
    assert_eq!(first["subject"], "*");
    group.ok("c", CHECK);

    let second = group.json("c", STOP);
    assert_eq!(second["stops"][0]["state"], "pending");
    assert_eq!(
        second["stops"][0]["proposal"],
        first["stops"][0]["proposal"]
    );
    assert!(second["frozen_until"].is_string());
    group.run("d", CHECK).exits(3);

    group.serve("a");
    eventually(|| group.json("d", "status")["freezes"][0].is_object());
    let again = group.json("d", STOP);
    assert_eq!(again["stopped"], true);
    assert_eq!(again["stops"], json!([]));

    let lift = group.run("d", "propose lift-freeze urn:m:x --title Over");
    for text in [
        "freeze.none",
        "only the freeze of everything",
        "lift-freeze '*'",
    ] {
        assert!(lift.stderr.says(text), "{lift:?}");
    }
}

#[test]
fn a_member_that_has_confirmed_through_a_peer_has_been_reached() {
    const STOP: &str = "stop urn:m:x --freeze --reason Incident";
    let group = four_members();
    let is_down = || {
        let attention = group.json("a", "status")["attention"].to_string();
        attention.contains("server_down")
    };
    assert!(!is_down());
    group.stop("a");
    assert!(is_down());

    group.run("d", STOP).exits(3);
    assert_eq!(group.json("c", STOP)["not_reached"], json!(["a"]));
    eventually(|| {
        group.ok("a", "status");
        group.json("c", STOP)["not_reached"] == json!([])
    });
    assert!(!group.ok("c", "status").stdout.says("may not have reached"));
}

#[test]
fn a_stop_at_the_host_warns_if_the_replicas_cannot_fetch_it() {
    let group = group();
    let warns = || {
        let stop = group.run("a", "stop urn:m:x --freeze --reason Incident");
        stop.stderr.says("no server runs here")
    };
    assert!(!warns());
    group.stop("a");
    assert!(warns());
}

#[test]
fn a_stop_whose_twin_denies_asks_for_no_more_approvals() {
    let group = group();
    group.stop("a");
    let freeze = "propose emergency-freeze urn:m:x --duration 3d --title Incident --approve";
    for name in ["b", "c"] {
        group.run(name, freeze).exits(1);
    }
    let outbox = althing_hosting::sent(&group.one("c").home.join("althing-ledger")).unwrap();
    let statements = outbox
        .iter()
        .map(|sent| serde_json::to_string(&sent.command).unwrap());
    fs::write(
        group.one("b").home.join("c.json"),
        statements.collect::<String>(),
    )
    .unwrap();
    group.run("b", "submit c.json").exits(1);
    let stop = group.run("b", "stop urn:m:x --freeze --reason Confirmed --json");
    assert_eq!(stop.json()["stopped"], true);
    let stops = group.json("b", "status")["pending_stops"].take();
    // The twins' sum may be listed beside the complete one.
    let states = Vec::from_iter(stops.as_array().unwrap().iter().map(|it| &it["state"]));
    assert!(
        !states.is_empty() && states.iter().all(|it| *it == "pending"),
        "{stops}"
    );
}

const REVOKE: &str = "stop urn:m:x --revoke --reason Incident";

/// `b` signs with a clock that is ten minutes fast, so the host makes a proposal of its own.
fn split_by_a_fast_clock() -> Year {
    let group = group();
    group.set_clock("b", 600);
    for name in ["b", "a"] {
        group.run(name, REVOKE).exits(3);
    }
    group
}

#[test]
fn a_proposer_with_a_fast_clock_completes_its_stop_by_repeating_it() {
    let group = split_by_a_fast_clock();
    group.ok("b", REVOKE);
    for name in ["a", "b", "c"] {
        eventually(|| group.run(name, CHECK).code == 3);
    }
}

#[test]
fn an_approval_of_a_twin_that_is_dated_ahead_is_not_reported_as_failed() {
    let group = split_by_a_fast_clock();
    group.stop("a");
    group.set_clock("a", 545);
    let status = group.ok("a", "status");
    assert!(status.stderr.says("You also approved"), "{status:?}");
    group.run("a", CHECK).exits(3);
}

#[test]
fn a_vote_on_a_stop_that_is_dated_ahead_is_kept_and_counts() {
    let group = group();
    group.set_clock("b", 600);
    let proposed = group.run("b", &format!("{REVOKE} --json")).exits(3).json();
    let id = proposed["stops"][0]["proposal"].as_str().unwrap();

    for name in ["a", "c"] {
        group.ok(name, "status");
        let voted = group.run(name, &format!("vote {id} approve --json")).json();
        assert_eq!(voted["error"]["code"], "host.kept", "{voted}");
        group.run(name, CHECK).exits(3);
    }
    assert!(group.json("c", "status")["trouble"].is_null());
}

#[test]
fn a_key_rotation_lifts_no_pending_stop_and_signing_again_records_it() {
    for rotating in ["b", "c"] {
        let group = four_members();
        group.stop("a");
        group
            .run("b", "stop urn:m:x --revoke --reason Incident")
            .exits(3);
        group
            .run("c", "stop urn:m:x --revoke --reason Incident")
            .exits(3);
        group.ok("d", "stop urn:m:x --revoke --reason Incident");
        group.ok("c", "status");
        group.stop("b");
        group.ok(rotating, "key new next");
        group.ok(
            rotating,
            &format!("rotate-key next --as {rotating} --out ../rotation.json"),
        );
        group.ok("a", "submit ../rotation.json");
        group.serve("a");
        group.run("d", CHECK).exits(3);
        assert_eq!(
            group.json("d", "status")["pending_stops"][0]["state"],
            "unrecordable"
        );

        for name in ["b", "c", "d"] {
            let key = if name == rotating { "next" } else { name };
            group.run(
                name,
                &format!("stop urn:m:x --revoke --reason Again --as {key}"),
            );
        }
        eventually(|| {
            group.ok("d", "status");
            let denial = group.run("a", &format!("--json {CHECK}")).json();
            denial["reason"] == "revoked" && denial["local_denial"].is_null()
        });
    }
}

#[test]
fn a_pending_freeze_that_has_run_out_is_not_joined() {
    let group = four_members();
    group.ok(
        "b",
        "propose emergency-freeze urn:m:x --duration 1h --title Short --approve",
    );
    for name in ["c", "d"] {
        group.ok(name, "status");
    }
    group.stop("a");
    group.run("c", "vote urn:m:x approve");
    group.run("c", CHECK).exits(3);
    group.stop("b");
    for name in ["b", "c", "d"] {
        group.set_clock(name, 7_200);
    }
    group.serve_with("b", &format!("--url {}", group.url("b")));
    group.ok("d", CHECK);
    // Two of them have used their minority freeze, so it takes a majority.
    for (name, code) in [("b", 3), ("c", 3), ("d", 0)] {
        group
            .run(name, "stop urn:m:x --freeze --reason Again")
            .exits(code);
    }
    group.run("d", CHECK).exits(3);
}

#[test]
fn a_revocation_is_joined_instead_of_proposed_twice() {
    let group = group();
    let revoke = "stop urn:m:x --revoke --reason Withdrawn";
    for _ in 0..2 {
        group.run("b", revoke).exits(3);
    }
    group.ok("a", CHECK);
    assert_eq!(
        group.json("c", revoke)["sentence"],
        "Stopped, and in the ledger."
    );
    assert_eq!(
        group.run("a", &format!("--json {CHECK}")).exits(3).json()["reason"],
        "revoked"
    );
    assert_eq!(
        group.json("a", "proposal list")["proposals"]
            .as_array()
            .unwrap()
            .len(),
        2
    );
}

#[test]
fn a_server_survives_a_hangup() {
    let group = group();
    signal_host(&group, Signal::HUP);
    assert!(group.json("b", "status")["trouble"].is_null());
    assert!(
        group
            .one("a")
            .server
            .borrow_mut()
            .as_mut()
            .unwrap()
            .try_wait()
            .unwrap()
            .is_none()
    );
}

#[test]
fn offline_commands_change_no_file() {
    let group = group();
    group.run("c", "records forget ana").exits(1);
    group.decide("revoke-model urn:m:x", &["a", "b"]);
    let before = contents(&group.one("c").home);
    for line in ["verify", "status", "log", "grants", CHECK] {
        group.ok("c", &format!("--offline {line}"));
    }
    for line in [
        "block urn:m:x",
        "stop urn:m:x --freeze --reason Test",
        "token create t --scope read",
        "records forget ana",
    ] {
        assert_ne!(
            group.run("c", &format!("--offline {line}")).code,
            0,
            "{line}"
        );
    }
    assert!(contents(&group.one("c").home) == before);
    group.run("c", CHECK).exits(3);
}
