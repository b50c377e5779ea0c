//! Every interface, asked without a kind about agents and their delegates, also once the ledger is unreadable.

use std::fs;
use std::io::Write as _;

use althing::Context;
use althing::authorization::Installation;
use althing_hosting::Node;
use serde_json::Value;

use super::table::Outcome::{self, Allowed, Denied, Unavailable};
use super::{Machine, Server};
use crate::harness::{Place, ran};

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
fn every_interface_gives_the_same_answer_without_a_kind() {
    let host = agents();
    let (server, node) = (host.serve(""), Node::builder(host.dir()).open().unwrap());
    let log = host.0.path(host.0.file("log", "{\"tool\":\"search\"}\n"));
    for (subject, expected, _) in SUBJECTS {
        assert_eq!(running(&server, &node, subject), [expected; 3], "{subject}");
        assert_eq!(commands(&host, subject), [expected; 2], "{subject}");

        let line = format!("record action --subject urn:agent:{subject} --json");
        let recorded = host
            .0
            .command(&line)
            .stdin(fs::File::open(&log).unwrap())
            .output();
        let recorded = ran(&line, recorded.unwrap()).exits(0).json();
        assert_eq!(
            recorded["denied"],
            u64::from(expected == Denied),
            "{subject}"
        );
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
