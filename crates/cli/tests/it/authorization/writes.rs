//! What becomes of one statement, through every interface and in every role.

use std::fs;
use std::io::Write as _;

use althing::authorization::Fault;
use althing::ledger::clock::system_time;
use althing::{Command, KeyStore, Timestamp};
use althing_hosting::Node;
use serde_json::{Value, json};

use super::{DEAD_HOST, HOUR, LEDGER, Machine, NO_QUORUM};
use crate::harness::Place;

const RECORDED: &str = "recorded";

/// A way to submit a signed statement. It returns the error's code, or [`RECORDED`].
type Interface = fn(&Machine, &str) -> String;

fn command_line(machine: &Machine, statement: &str) -> String {
    machine.0.file("statement.json", statement);
    let report = machine.run("submit statement.json --json").json();
    report["error"]["code"]
        .as_str()
        .unwrap_or(RECORDED)
        .to_owned()
}

fn server(machine: &Machine, statement: &str) -> String {
    let token = machine.token("writer --scope submit");
    let (_, body) = machine
        .serve("")
        .request_text("POST /v1/statements", &token, statement);
    let reply: Value = serde_json::from_str(&body).unwrap();
    reply["code"].as_str().unwrap_or(RECORDED).to_owned()
}

fn library(machine: &Machine, statement: &str) -> String {
    let keys = KeyStore::new(machine.0.path(".local/share/althing/keys"));
    let commands = [Command::from_reformatted(statement).unwrap()];
    let submitted = Node::builder(machine.dir())
        .pinned_heads(None)
        .keys(keys)
        .open()
        .and_then(|node| node.submit(&commands));
    submitted.map_or_else(|error| error.code().to_owned(), |_| RECORDED.to_owned())
}

fn expect(
    situation: &str,
    machine: Machine,
    interfaces: &[Interface],
    statement: &str,
    expected: &str,
) {
    for (number, submit) in interfaces.iter().enumerate() {
        let machine = machine.twin();
        assert_eq!(
            submit(&machine, statement),
            expected,
            "{situation}, interface {number}"
        );
        let text = fs::read_to_string(machine.0.segment()).unwrap();
        assert_eq!(
            text.contains("urn:model:new"),
            expected == RECORDED,
            "{situation}, interface {number}"
        );
        let outbox = althing_hosting::sent(&machine.dir()).unwrap();
        assert_eq!(
            outbox.len(),
            usize::from(expected == "host.kept"),
            "{situation}, interface {number}"
        );
    }
}

#[test]
fn every_interface_records_keeps_or_refuses_alike() {
    let host = Machine::host();
    let statement = host
        .ok("propose authorize-model new --title New --as ada --out -")
        .stdout;
    let live = host.twin();
    let live_server = live.serve("");
    let with_file = |machine: Machine, name: &str, content: String| {
        machine.0.file(&format!("{LEDGER}/{name}"), content);
        machine
    };
    let import = format!("import {}", host.dir().display());
    let all: &[Interface] = &[command_line, server, library];
    // A server refuses to start on these.
    let local: &[Interface] = &[command_line, library];
    let check = |situation, machine, interfaces, expected| {
        expect(situation, machine, interfaces, &statement, expected)
    };

    check("host", host.twin(), all, RECORDED);
    check("following", host.replica(&live_server.url), all, RECORDED);
    check("unreachable", host.replica(&DEAD_HOST), all, "host.kept");
    check(
        "imported",
        Machine(Place::empty()).after(&import),
        all,
        "host.kept",
    );
    check(
        "host behind",
        host.twin().with_fault(Fault::HostBehind),
        all,
        "host.behind",
    );
    let refused = r#"{"Ok":{"outcome":"refused","code":"cluster.would-halt","message":"no"}}"#;
    for (answer, expected) in [
        (NO_QUORUM, ["host.kept"; 3]),
        (
            refused,
            ["cluster.would-halt", "host.refused", "cluster.would-halt"],
        ),
    ] {
        for (submit, expected) in all.iter().zip(expected) {
            let node = host.replica(&DEAD_HOST).with_node(answer);
            assert_eq!(submit(&node, &statement), expected);
            let outbox = althing_hosting::sent(&node.dir()).unwrap();
            assert_eq!(outbox.len(), usize::from(answer == NO_QUORUM), "{expected}");
        }
    }

    let week_ago =
        Timestamp::from_micros(system_time().as_micros() - 7 * 24 * HOUR * 1_000_000).unwrap();
    let jumped = Machine(Place::empty())
        .after("key new ada")
        .after(&format!("init --name N --founder ada --now {week_ago}"));
    let signed = jumped
        .ok("propose authorize-model new --title New --out -")
        .stdout;
    let trusted = json!({"version": 1, "content": {"at": week_ago}}).to_string();
    expect(
        "clock jumped",
        with_file(jumped, "host-clock.json", trusted),
        all,
        &signed,
        "clock.unconfirmed",
    );

    let keyless = host.twin();
    fs::remove_dir_all(keyless.0.path(".local/share/althing/keys")).unwrap();
    check(
        "the host's directory without its key",
        keyless,
        local,
        "ledger.copy",
    );

    let damaged = host.twin();
    let mut segment = fs::File::options()
        .append(true)
        .open(damaged.0.segment())
        .unwrap();
    segment.write_all(b"not an entry\nnor this\n").unwrap();
    let refusal = library(&damaged, &statement);
    assert_ne!(refusal, RECORDED);
    expect("unreadable", damaged, local, &statement, &refusal);
}
