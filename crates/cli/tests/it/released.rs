//! Files written by each release open and accept new writes. `smoke.rs` compares their answers.
//!
//! `tests/compat/tour.py` shows what the fixtures hold. Those that need a server are tested beside it.

use std::fs;
use std::path::Path;

use althing::values::digest::Digest;
use serde_json::Value;

use crate::fixtures::{
    ARCHIVE, NOW, RELEASES, assert_same_answers, host, releases_dir, restored, run,
};
use crate::harness::TRIAGE;

#[test]
fn every_archived_release_is_tested() {
    let entries = fs::read_dir(releases_dir()).unwrap().map(Result::unwrap);
    let archived = entries.filter(|entry| entry.path().join(ARCHIVE).exists());
    assert_eq!(archived.count(), RELEASES.len());
}

/// The expectation was recorded before proposals could say which use they are for.
#[test]
fn frozen_ledgers_keep_their_uses() {
    let recorded: Value = serde_json::from_str(include_str!("released_uses.json")).unwrap();
    for (fixture, expected) in recorded.as_object().unwrap() {
        let place = restored(fixture);
        let listed: Value =
            serde_json::from_str(&run(&place, "authorization list").stdout).unwrap();
        assert_eq!(listed["uses"], *expected, "{fixture}");
    }
}

#[test]
fn files_that_macos_leaves_behind_change_no_answer() {
    fn litter(dir: &Path) {
        let entries: Vec<_> = fs::read_dir(dir).unwrap().map(Result::unwrap).collect();
        for entry in entries {
            if entry.path().is_dir() {
                litter(&entry.path());
            }
            let attributes = format!("._{}", entry.file_name().display());
            fs::write(dir.join(attributes), b"\0\x05\x16\x07").unwrap();
        }
        fs::write(dir.join(".DS_Store"), b"\0\0\0\x01Bud1").unwrap();
    }
    let host = host(RELEASES[0]);
    litter(host.dir.path());
    assert_same_answers(&host, RELEASES[0]);
}

#[test]
fn released_keys_and_statements_extend_the_ledger() {
    for host in RELEASES.map(host) {
        let before = fs::read(host.segment()).unwrap();
        let check = "check did:example:open --kind agent";
        run(&host, "submit ballot.json").exits(0);
        run(&host, check).exits(3);
        run(&host, "vote did:example:open approve --as bea").exits(0);
        run(&host, check).exits(0);
        run(
            &host,
            "rotate-key locked --as bea --passphrase-file passphrase",
        )
        .exits(0);
        run(&host, "checkpoint create --as ada --out later.txt").exits(0);
        run(&host, "verify --checkpoint checkpoint.txt").exits(0);
        assert!(fs::read(host.segment()).unwrap().starts_with(&before));
    }
}

#[test]
fn the_journal_still_prevents_two_ballots_for_one_instant() {
    for host in RELEASES.map(host) {
        let cast_at = |file| {
            let ballot: Value =
                serde_json::from_slice(&fs::read(host.path(file)).unwrap()).unwrap();
            ballot["vote"]["statement"]["cast_at"]
                .as_str()
                .unwrap()
                .to_owned()
        };
        // This ballot was never submitted, so only the journal knows about it.
        let first = cast_at("ballot.json");
        host.ok(&format!(
            "vote did:example:open reject --as bea --out second.json --now {first}"
        ));
        assert!(cast_at("second.json") > first);
    }
}

#[test]
fn new_records_keep_pseudonyms_except_for_the_forgotten() {
    for host in RELEASES.map(host) {
        let count = |field: &str| run(&host, "records verify").exits(0).json()[field].as_u64();
        let before = count("records").unwrap();
        let record = format!("record prediction --subject {TRIAGE} --person patient --now {NOW}");
        for (person, records) in [("kept", 3), ("forgotten", 1)] {
            // A tombstone would erase a row without a time.
            let line = format!("{{\"patient\":\"{person}\",\"time\":\"{NOW}\"}}\n");
            host.run_with(&record, line.as_bytes()).exits(0);
            let found = run(&host, &format!("records find --person {person}")).exits(0);
            assert_eq!(found.stdout.lines().count(), records, "{person}");
        }
        run(&host, "records anchor --as ada").exits(0);
        assert_eq!(count("anchored"), Some(before + 2));
    }
}

#[test]
fn either_pinned_head_still_exposes_a_rollback() {
    for unused in ["paths", "ledgers"] {
        for host in RELEASES.map(host) {
            let state = host.path(".local/state/althing");
            // One pin is named after the ledger's path, which has changed.
            let ledger = host.path("althing-ledger").canonicalize().unwrap();
            let name = Digest::of(ledger.as_os_str().as_encoded_bytes());
            let mut files = fs::read_dir(state.join("paths"))
                .unwrap()
                .map(|file| file.unwrap().path());
            let pin = files.find(|file| file.extension().is_some()).unwrap();
            fs::rename(pin, state.join(format!("paths/{name}.json"))).unwrap();
            fs::remove_dir_all(state.join(unused)).unwrap();
            fs::remove_file(ledger.join("checkpoint.txt")).unwrap();

            let history = fs::read_to_string(host.segment()).unwrap();
            fs::write(
                host.segment(),
                history.split_inclusive('\n').next().unwrap(),
            )
            .unwrap();
            let refused = run(&host, "node list").exits(12).json();
            assert_eq!(refused["error"]["code"], "checkpoint.truncated");
        }
    }
}

#[test]
fn released_receipts_and_new_ones_from_released_ledgers_verify_from_the_ledger_id() {
    for host in RELEASES.map(host) {
        let ledger = run(&host, "verify").exits(0).json()["ledger"].clone();
        let show = |file: &str| {
            let ledger = ledger.as_str().unwrap();
            let line =
                format!("receipt show {file} --group {ledger} --ledger none --state {file}.state");
            run(&host, &line).exits(0).json()
        };
        let grant = show("receipt.json")["grant"].clone();
        show("record-receipt.json");
        run(
            &host,
            "rotate-key locked --as bea --passphrase-file passphrase",
        )
        .exits(0);
        for what in [grant.as_str().unwrap(), "--record 2"] {
            let signers = "--as ada --as locked --passphrase-file passphrase";
            run(
                &host,
                &format!("receipt create {what} {signers} --out new.json"),
            )
            .exits(0);
            let shown = show("new.json");
            assert_eq!(shown["grant"], grant);
            assert_eq!(shown["trust"]["signers"], serde_json::json!(["ada", "bea"]));
        }
    }
}
