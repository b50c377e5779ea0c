//! Restarts, restores and added machines raise no false alarm, and hide no tampering.

use std::fs;
use std::path::PathBuf;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::Year;
use crate::harness::{KEYS, LEDGER, Says as _, copy_dir};
use crate::support::waiting::wait_until;

/// The members a, b and c with a granted model. The machine `second` has not joined.
fn group() -> Year {
    let group = Year::begin(&["a", "b", "c", "second"]);
    group.found(&["a", "b", "c"]);
    for name in ["b", "c"] {
        group.ok(name, &format!("join {}", group.url("a")));
    }
    group.decide("authorize-model urn:m:x", &["a", "b"]);
    group
}

fn path(group: &Year, name: &str, file: &str) -> PathBuf {
    group.one(name).home.join(LEDGER).join(file)
}

fn add_second_machine(group: &Year, member: &str) {
    let keys = |name| group.one(name).home.join(KEYS);
    copy_dir(&keys(member), &keys("second"));
    group.ok("second", &format!("join {}", group.url("a")));
}

fn record(group: &Year, name: &str) {
    let row = json!({"output": uuid::Uuid::new_v4()}).to_string();
    fs::write(group.one(name).home.join("log.jsonl"), row + "\n").unwrap();
    group.ok(name, "record prediction --subject urn:m:x log.jsonl");
}

fn cut_last_record(group: &Year, name: &str) {
    let files = fs::read_dir(path(group, name, "records/ledger")).unwrap();
    let files = files.map(|file| file.unwrap().path());
    let segments = files.filter(|file| file.extension().is_some_and(|it| it == "jsonl"));
    let segment = segments.max().unwrap();
    let text = fs::read_to_string(&segment).unwrap();
    fs::write(segment, &text[..=text.trim_end().rfind('\n').unwrap()]).unwrap();
}

fn shut_down(group: &Year, name: &str) {
    // A server that answers has finished starting.
    group.get(name, "/healthz", "");
    let mut server = group.one(name).server.take().unwrap();
    kill_process(Pid::from_child(&server), Signal::TERM).unwrap();
    assert!(server.wait().unwrap().success());
}

/// Lets the replicas report to the host until `holds`.
fn report_until(group: &Year, what: &str, holds: impl Fn() -> bool) {
    wait_until(what, || {
        group.ok("b", "status");
        group.ok("c", "status");
        holds()
    });
}

fn kept(group: &Year, name: &str) -> usize {
    group.json(name, "status")["kept"].as_array().unwrap().len()
}

/// A group whose host has shut down with two new records.
fn with_kept_anchor() -> Year {
    let group = group();
    record(&group, "a");
    record(&group, "a");
    shut_down(&group, "a");
    assert_eq!(kept(&group, "a"), 1);
    group
}

fn restore_host(group: &Year, options: &str) {
    fs::remove_dir_all(path(group, "a", "")).unwrap();
    group.ok("a", &format!("restore backup.tar.gz {options}"));
}

#[test]
fn a_restore_after_a_clean_shutdown_waits_only_for_the_members() {
    let group = group();
    group.ok("a", "backup backup.tar.gz");
    record(&group, "a");
    shut_down(&group, "a");
    restore_host(&group, "--retire-original");
    group.serve("a");

    for line in ["status", "status --json", "status urn:m:x"] {
        let status = group.ok("b", line).stdout;
        assert!(
            status.says("continues once the others have reported"),
            "{status}"
        );
        assert!(!status.says("host stand"), "{status}");
    }
    report_until(&group, "the wait ends", || {
        group.run("a", "check urn:m:x").code == 0
    });
}

#[test]
fn no_later_anchor_hides_a_record_that_was_cut_off_while_the_host_was_down() {
    for is_manual in [false, true] {
        let group = with_kept_anchor();
        cut_last_record(&group, "a");
        record(&group, "a");
        record(&group, "a");

        if is_manual {
            group.ok("a", "records anchor");
        } else {
            group.serve("a");
            shut_down(&group, "a");
            assert_eq!(kept(&group, "a"), 1);
            group.serve("a");
            report_until(&group, "the anchor is recorded", || kept(&group, "a") == 0);
        }
        group.run("a", "records verify").exits(12);
    }
}

#[test]
fn a_final_backup_carries_the_kept_anchor() {
    let group = with_kept_anchor();
    group.ok("a", "backup backup.tar.gz --final");
    restore_host(&group, "--moved");
    assert_eq!(kept(&group, "a"), 1);
    group.serve("a");
    report_until(&group, "the anchor is recorded", || kept(&group, "a") == 0);
    assert_eq!(group.json("a", "records verify")["anchored"], 2);
}

#[test]
fn anchoring_by_hand_or_rotating_the_key_records_the_kept_anchor() {
    for line in ["records anchor --as a", "rotate-key a-2 --as a"] {
        let group = with_kept_anchor();
        group.ok("a", "key new a-2");
        group.ok("a", line);
        assert_eq!(group.json("a", "records verify")["anchored"], 2, "{line}");
    }
}

#[test]
fn anchors_wait_quietly_for_a_closed_laptop() {
    let group = with_kept_anchor();
    group.serve("a");
    record(&group, "b");
    group.serve_with("b", "--access open");
    wait_until("b keeps its anchor", || kept(&group, "b") == 1);

    for name in ["a", "b"] {
        wait_until("the status is clean", || {
            let status = group.json(name, "status");
            status["trouble"].is_null() && status["attention"] == json!([])
        });
        assert!(
            group
                .ok(name, "status")
                .stdout
                .says("An anchor of the records waits")
        );
        let log = fs::read_to_string(group.one(name).home.join("server.log")).unwrap();
        assert!(!log.contains("host.starting"), "{name}: {log}");
    }
    report_until(&group, "b's anchor is recorded", || {
        group.json("b", "records verify")["anchored"] == 1
    });
}

#[test]
fn a_members_second_machine_has_a_log_of_its_own_and_needs_no_upgrade() {
    let group = group();
    add_second_machine(&group, "a");
    // A second server needs only the machine key.
    for file in fs::read_dir(group.one("second").home.join(KEYS)).unwrap() {
        let path = file.unwrap().path();
        if path.is_file() {
            fs::remove_file(path).unwrap();
        }
    }
    assert_eq!(group.json("a", "status")["outdated_replicas"], json!([]));
    for name in ["a", "second"] {
        record(&group, name);
        group.ok(name, "records anchor");
    }
    for name in ["a", "second"] {
        assert_eq!(group.json(name, "records verify")["anchored"], 1);
        group.ok(name, "report --since 2020-01-01 --out report.html");
    }
}

#[test]
fn a_joined_log_answers_to_the_default_name_and_keeps_its_own_when_deleted() {
    let group = group();
    record(&group, "b");
    group.ok("b", "records anchor --log records");
    group.ok("b", "export --records audit");
    for options in ["", "--log records", "--log records --ledger audit"] {
        let verified = group.json("b", &format!("records verify {options}"));
        assert_eq!(verified["anchored"], 1, "{options}");
        assert_ne!(verified["log"], "records");
    }

    fs::remove_dir_all(path(&group, "b", "records")).unwrap();
    group.ok("b", &format!("join {}", group.url("a")));
    record(&group, "b");
    group.run("b", "records verify").exits(12);
    group.run("b", "records verify --log records").exits(12);
}

#[test]
fn a_generated_name_does_not_free_a_log_from_the_name_that_an_auditor_gives() {
    let group = group();
    record(&group, "a");
    group.ok("a", "records anchor");
    fs::remove_dir_all(path(&group, "a", "records")).unwrap();
    let name = |member| path(&group, member, "record-log.json");
    fs::copy(name("b"), name("a")).unwrap();
    record(&group, "a");
    group.run("a", "records verify --log records").exits(12);
}

#[test]
fn the_winners_other_machine_is_told_to_join_it() {
    let group = with_kept_anchor();
    let url = group.url("b");
    group.serve("a");
    group.serve_with("b", &format!("--url {url}"));
    group.ok("b", "status");
    add_second_machine(&group, "b");
    shut_down(&group, "a");
    group.ok("b", &format!("host stand --url {url}"));
    group.ok("c", &format!("host sign {url}"));

    // The others have upgraded since the former host last heard from them.
    let roster = path(&group, "a", "replicas.json");
    let known = fs::read_to_string(&roster).unwrap();
    fs::write(roster, known.replace(env!("CARGO_PKG_VERSION"), "0.1.6")).unwrap();
    assert_ne!(
        group.json("a", "--offline status")["outdated_replicas"],
        json!([])
    );

    let status = group.ok("second", "status").stdout;
    assert!(status.says(&format!("althing join {url}")), "{status}");
    assert!(!status.says("host stand"), "{status}");
    for name in ["second", "a"] {
        group.ok(name, &format!("join {url}"));
        let status = group.json(name, "status");
        assert_eq!(status["attention"], json!([]));
        assert_eq!(status["outdated_replicas"], json!([]));
    }
    // The former host has delivered its kept anchor to the new one.
    assert_eq!(group.json("a", "records verify")["anchored"], 2);
}

#[test]
fn a_waiting_wrapper_starts_once_the_history_is_discarded() {
    let group = group();
    group.ok("a", "backup backup.tar.gz");
    group.decide("authorize-model urn:m:y", &["b", "a"]);
    shut_down(&group, "a");
    restore_host(&group, "--retire-original");
    group.serve("a");
    // A server that answers has claimed the background work. A wrapper that did that work would reread the pin anyway.
    group.get("a", "/healthz", "");

    let mut command = group.command("a", "run urn:m:x --resume -- /bin/sh -c 'exit 7'");
    // The group ends this process if the test fails.
    let wrapper = &group.one("second").server;
    wrapper.replace(Some(command.spawn().unwrap()));
    let exit = || wrapper.borrow_mut().as_mut().unwrap().try_wait().unwrap();
    wait_until("the wrapper waits", || {
        group.json("a", "status")["waiting_wrappers"][0].is_object()
    });
    assert_eq!(exit(), None);

    group.ok("a", "restore --discard-history");
    wait_until("the command has run", || exit().is_some());
    assert_eq!(exit().unwrap().code(), Some(7));
}
