//! Agents and their delegates: once the ledger is unreadable, while votes are open, and after a failover.

use std::fs;
use std::io::Write as _;
use std::process::Stdio;

use althing::Context;
use althing::authorization::Installation;
use althing_hosting::Node;
use serde_json::Value;

use super::Machine;
use super::entrances::Outcome::{self, Allowed, Denied, Unavailable};
use crate::harness::{Place, ran};
use crate::server::Server;
use crate::support::waiting::wait_until;

/// Each subject, with its answer from a readable ledger and from an unreadable one.
const SUBJECTS: [(&str, Outcome, Outcome); 6] = [
    ("lead", Allowed, Unavailable),
    ("delegate", Allowed, Unavailable),
    ("revoked-delegate", Denied, Unavailable),
    ("blocked", Denied, Denied),
    ("delegate-of-blocked", Denied, Denied),
    ("stranger", Denied, Unavailable),
];

fn agents() -> Machine {
    let host = Machine(Place::empty())
        .after("key new ada")
        .after("init --name N --founder ada");
    let pass = |what: &str| {
        let passed = host
            .ok(&format!("propose {what} --title T --approve --json"))
            .json();
        passed["proposal_id"].as_str().unwrap().to_owned()
    };
    let (lead, blocked) = (
        pass("authorize-agent lead"),
        pass("authorize-agent blocked"),
    );
    pass("authorize-agent revoked-delegate");
    for (delegate, parent) in [
        ("delegate", &lead),
        ("revoked-delegate", &lead),
        ("delegate-of-blocked", &blocked),
    ] {
        pass(&format!("delegation {delegate} --parent {parent}"));
    }
    pass("revoke-agent revoked-delegate");
    host.after("block blocked")
}

fn of_exit(code: i32) -> Outcome {
    Outcome::of(matches!(code, 0 | 3).then_some(code == 0))
}

/// The answers of the interfaces that are already running.
fn running(server: &Server, node: &Node, subject: &str) -> [Outcome; 3] {
    let (_, checked) = server.get(&format!("/v1/check?subject={subject}"));
    let (gated, _) = server.get(&format!("/v1/gate?subject={subject}"));
    let answer = node.authorize(&subject.parse().unwrap(), &Context::default());
    [
        serde_json::from_str::<Value>(&checked).unwrap()["allowed"].as_bool(),
        matches!(gated, 200 | 403).then_some(gated == 200),
        answer.ok().map(|answer| answer.is_allowed()),
    ]
    .map(Outcome::of)
}

fn commands(host: &Machine, subject: &str) -> [Outcome; 2] {
    [
        format!("check {subject}"),
        format!("run {subject} -- /bin/sh -c :"),
    ]
    .map(|line| of_exit(host.run(&line).code))
}

#[test]
fn a_check_of_the_kind_delegation_denies_only_a_revoked_delegate() {
    let host = agents();
    let server = host.serve("");
    for (subject, expected) in [("delegate", Allowed), ("revoked-delegate", Denied)] {
        let with_kind = format!("{subject}&kind=delegation");
        let (_, checked) = server.get(&format!("/v1/check?subject={with_kind}"));
        let (_, explained) = server.get(&format!("/v1/why?subject={with_kind}"));
        let (gated, _) = server.get(&format!("/v1/gate?subject={with_kind}"));
        let of_json = |text: &str| {
            Outcome::of(serde_json::from_str::<Value>(text).unwrap()["allowed"].as_bool())
        };
        let found = [
            of_exit(host.run(&format!("check {subject} --kind delegation")).code),
            of_json(&checked),
            of_json(&explained),
            Outcome::of(matches!(gated, 200 | 403).then_some(gated == 200)),
        ];
        assert_eq!(found, [expected; 4], "{subject}");
    }
}

#[test]
fn an_unreadable_ledger_allows_nothing_and_keeps_its_blocks() {
    let host = agents();
    let (server, node) = (
        host.serve(""),
        Node::builder(host.dir()).pinned_heads(None).open().unwrap(),
    );
    for (subject, expected, _) in SUBJECTS {
        assert_eq!(running(&server, &node, subject), [expected; 3], "{subject}");
    }

    let mut segment = fs::File::options()
        .append(true)
        .open(host.0.segment())
        .unwrap();
    segment.write_all(b"not an entry\nnor this\n").unwrap();
    for (subject, _, expected) in SUBJECTS {
        let found = running(&server, &node, subject);
        assert!(
            found.iter().all(|outcome| *outcome == found[0]),
            "{subject}: {found:?}"
        );
        // What the last readable ledger denied may go on being denied.
        assert!(
            found[0] == expected
                || found[0] == Denied && subject != "lead" && subject != "delegate",
            "{subject}: {found:?}"
        );
        assert!(!commands(&host, subject).contains(&Allowed), "{subject}");
    }
}

#[test]
fn a_running_wrapper_applies_its_own_limit_while_its_server_says_that_nothing_has_changed() {
    let host = agents();
    let upstream = host.serve("");
    wait_until("the host has enrolled", || {
        host.ok("leases --json").json()["this_machine"].is_string()
    });
    let replica = host.replica(&upstream.url);
    let server = replica.serve("--max-staleness 1h");
    // Being ready within the server's own limit is not enough for the wrapper to start.
    wait_until("the replica follows", || {
        let mut trial = replica.0.command("check delegate --max-staleness 10s");
        trial
            .env("ALTHING_URL", &server.url)
            .output()
            .unwrap()
            .status
            .success()
    });

    let line = "run delegate --max-staleness 20s --tolerance 0 -- /bin/cat";
    let mut command = replica.0.command(line);
    command
        .env("ALTHING_URL", &server.url)
        .stdin(Stdio::piped());
    let mut wrapper = command.spawn().unwrap();
    let leases = || replica.ok("leases --json").json()["leases"][0].clone();
    wait_until("the lease", || {
        if wrapper.try_wait().unwrap().is_some() {
            panic!(
                "{:?}",
                std::io::read_to_string(wrapper.stderr.take().unwrap())
            );
        }
        leases().is_object()
    });

    drop(upstream);
    wait_until("the stop", || wrapper.try_wait().unwrap().is_some());
    let ended = ran(line, wrapper.wait_with_output().unwrap()).exits(1);
    assert!(ended.stderr.contains("host.silent"), "{ended:?}");
}

#[test]
fn revoking_an_agent_ends_a_delegation_whose_vote_was_open() {
    let place = Place::founded();
    let lead = place.pass("authorize-agent lead");
    let open = place.propose(&format!("delegation helper --parent {lead}"));
    place.pass("revoke-agent helper");
    for voter in ["ada", "bea", "dan"] {
        place.ok(&format!("vote {open} approve --as {voter}"));
    }
    assert_eq!(place.status(&open), "passed");
    assert_eq!(
        place.run("check helper --json").exits(3).json()["reason"],
        "revoked"
    );
    let listed = place.json("grants");
    let mut grants = listed["authorizations"].as_array().unwrap().iter();
    assert_eq!(
        grants.find(|grant| grant["kind"] == "delegation").unwrap()["status"],
        "revoked"
    );

    place.run("propose renew helper --as ada").exits(3);

    place.pass(&format!(
        "delegation helper --parent {lead} --scope tool=search"
    ));
    place.ok("check helper --context tool=search");
}

#[test]
fn a_delegation_stays_ended_when_a_failover_drops_its_holders_revocation() {
    let host = agents();
    let before = host.twin();
    let revoke = "propose revoke-agent delegate --title T --approve";
    host.ok(revoke);
    let local = Installation::at(before.dir());
    local
        .keep_dropped(&host.view().state, &before.view().state)
        .unwrap();
    assert_eq!(
        before.run("check delegate --json").exits(3).json()["local_denial"],
        "dropped"
    );
    before.ok("check lead");
    before.ok(revoke);
    assert_eq!(
        before.ok("status --json").json()["dropped"],
        Value::Array(Vec::new())
    );
}

#[test]
fn stopping_a_delegate_supersedes_an_open_vote_on_a_grant_of_its_own() {
    let host = agents();
    let open = host
        .ok("propose authorize-agent delegate --title T --json")
        .json();
    host.ok("stop delegate --revoke --reason Incident");
    host.run(&format!(
        "vote {} approve",
        open["proposal_id"].as_str().unwrap()
    ))
    .exits(3);
    host.run("check delegate").exits(3);
}

#[test]
fn a_dropped_revocation_covers_a_vote_that_it_had_superseded() {
    let host = agents();
    let open = host
        .ok("propose authorize-model late --title T --json")
        .json();
    let successor = host.twin();
    host.ok("propose revoke-model late --title T --approve");
    successor.ok(&format!(
        "vote {} approve",
        open["proposal_id"].as_str().unwrap()
    ));
    let local = Installation::at(successor.dir());
    local
        .keep_dropped(&host.view().state, &successor.view().state)
        .unwrap();
    assert_eq!(
        successor.run("check late --json").exits(3).json()["local_denial"],
        "dropped"
    );
}
