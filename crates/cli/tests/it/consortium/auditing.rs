//! One audit of members that have machines of their own.

use std::fs;

use serde_json::{Value, json};

use super::Year;
use crate::support::waiting::wait_until;

fn group() -> Year {
    let group = Year::begin(&["a", "b", "c", "auditor"]);
    group.found(&["a", "b", "c"]);
    for name in ["b", "c"] {
        group.ok(name, &format!("join {}", group.url("a")));
    }
    group.decide("authorize-model urn:m:x", &["a", "b"]);
    group
}

fn record(group: &Year, name: &str) {
    let row = json!({"output": uuid::Uuid::new_v4()}).to_string();
    fs::write(group.one(name).home.join("log.jsonl"), row + "\n").unwrap();
    group.ok(name, "record prediction --subject urn:m:x log.jsonl");
}

fn export(group: &Year, name: &str) -> Value {
    group.json(name, &format!("export --records ../auditor/{name}"))
}

fn verify(group: &Year, copies: &str) -> Value {
    let id = group.json("b", "verify")["ledger"]
        .as_str()
        .unwrap()
        .to_owned();
    group.json("auditor", &format!("verify --group {id} {copies}"))["copy"].take()
}

fn finding<'a>(copy: &'a Value, kind: &str) -> Option<&'a Value> {
    copy["findings"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["kind"] == kind)
}

#[test]
fn confirmations_add_up_across_copies() {
    let group = group();
    group.decide("revoke-model urn:m:x", &["a", "b"]);
    export(&group, "b");

    let unconfirmed = |copies| {
        finding(&verify(&group, copies), "unconfirmed_stop").map(|it| it["members"].clone())
    };
    assert!(
        unconfirmed("--ledger b")
            .unwrap()
            .as_array()
            .unwrap()
            .contains(&json!("c"))
    );

    // Each export confirms the stop for its own member.
    export(&group, "c");
    export(&group, "a");
    assert_eq!(unconfirmed("--ledger b --also c --also a"), None);
}

#[test]
fn entries_that_a_failover_dropped_are_a_finding_and_the_new_history_judges_the_calls() {
    let group = group();
    for name in ["b", "c"] {
        group.ok(name, "status");
    }
    group.stop("a");
    record(&group, "a");
    group.ok("a", "propose authorize-model urn:m:lost --title Lost");

    // Without its host, a replica can't anchor.
    record(&group, "c");
    let exported = export(&group, "c");
    assert!(exported["not_anchored_because"].is_string(), "{exported}");
    assert_eq!(exported["completeness"]["not_anchored"], 1);

    let url = group.url("b");
    group.ok("b", &format!("host stand --url {url}"));
    group.serve_with("b", &format!("--url {url}"));
    group.ok("c", &format!("host sign {url}"));
    wait_until("b hosts", || {
        !group
            .ok("b", "log --operation host_changed --json")
            .stdout
            .is_empty()
    });
    group.decide("revoke-model urn:m:x", &["b", "c"]);

    // The former host has heard of neither the failover nor the revocation.
    export(&group, "b");
    group.stop("b");
    record(&group, "a");
    export(&group, "a");

    let copy = verify(&group, "--ledger a --also b --also c");
    assert_eq!(
        finding(&copy, "dropped_entries").unwrap()["source"]["directory"],
        "a"
    );
    assert_eq!(
        finding(&copy, "after_stop").unwrap()["source"]["directory"],
        "a"
    );
}

#[test]
fn an_export_records_that_a_process_is_still_running() {
    let group = group();
    // With a second server, no export waits for a majority's signatures.
    group.serve("b");
    let mut wrapper = group.command("a", "run urn:m:x -- /bin/cat");
    let mut wrapper = wrapper.stdin(std::process::Stdio::piped()).spawn().unwrap();

    // A sighting is new only once the wrapper has renewed its lease.
    let copy = group.one("a").home.join("copy");
    wait_until("the copy has a sighting", || {
        let _ = fs::remove_dir_all(&copy);
        group.ok("a", "export --records copy");
        let events = group.run("a", "records find --ledger copy").stdout;
        events.contains(r#""event":"running""#) || events.contains(r#"\"event\":\"running\""#)
    });
    drop(wrapper.stdin.take());
    wrapper.wait().unwrap();
}
