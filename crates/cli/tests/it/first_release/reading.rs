//! A first-release ledger is read whole, verified, and never written.

use std::fs;
use std::path::PathBuf;

use althing::Digest;
use serde_json::{Value, json};

use super::{OLD_SEGMENT, columns, fixture, installation, read_json};
use crate::harness::Place;
use crate::operations::contents;

/// `ALTHING_FIRST_RELEASE_HISTORIES` names another directory, such as that release's full set.
fn histories() -> Vec<PathBuf> {
    let dir = std::env::var_os("ALTHING_FIRST_RELEASE_HISTORIES")
        .map_or(fixture("histories"), PathBuf::from);
    let mut dirs: Vec<PathBuf> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    dirs.sort();
    dirs
}

#[test]
fn golden_histories_read_as_that_release_expected() {
    let (place, mut operations) = (Place::empty(), std::collections::BTreeSet::new());
    for dir in histories() {
        let expected = read_json(dir.join("expected.json"));
        let read = |command: &str| place.json(&format!("{command} --ledger '{}'", dir.display()));
        let verified = read("verify");
        for name in ["ledger", "entries", "head", "merkle_root"] {
            assert_eq!(verified[name], expected[name], "{dir:?}");
        }
        for (found, list, names) in [
            (
                &read("node list")["nodes"],
                "nodes",
                &["name", "status", "weight"][..],
            ),
            (
                &read("proposal list")["proposals"],
                "proposals",
                &["kind", "status"],
            ),
            (
                &read("authorization list")["authorizations"],
                "grants",
                &["kind", "status", "subject"],
            ),
        ] {
            assert_eq!(
                columns(found, names),
                columns(&expected[list], names),
                "{dir:?}"
            );
        }
        let exported = read("export");
        let found: Vec<&Value> = exported
            .as_array()
            .unwrap()
            .iter()
            .map(|entry| &entry["operation"])
            .collect();
        assert_eq!(json!(found), expected["operations"]);
        operations.extend(found.into_iter().map(Value::to_string));
    }
    assert_eq!(operations.len(), 23);
}

/// Recomputes every hash and link, as a forger would.
fn rehash(ledger: &str) -> String {
    let mut previous = Digest::ZERO;
    let lines = ledger.lines().map(|line| {
        let hashed = format!(
            r#"{},"prev_hash":"{previous}""#,
            line.rsplit_once(r#","prev_hash":"#).unwrap().0
        );
        previous = Digest::of(hashed.as_bytes());
        format!("{hashed},\"entry_hash\":\"{previous}\"}}\n")
    });
    lines.collect()
}

#[test]
fn every_kind_of_signature_is_checked() {
    let (place, mut kinds) = (installation(), std::collections::BTreeSet::new());
    for dir in histories() {
        let ledger = fs::read_to_string(dir.join("ledger/00000000000000000001.jsonl")).unwrap();
        for line in ledger.lines() {
            // The operation and its first field.
            let kind: String = line
                .split_once("operation")
                .unwrap()
                .1
                .split('"')
                .take(7)
                .collect();
            let starts = line
                .match_indices(r#""signature":""#)
                .chain(line.match_indices(r#""founding":""#));
            for (index, (start, _)) in starts.enumerate() {
                if kinds.insert((kind.clone(), index)) {
                    let mut forged = line.to_owned();
                    forged.replace_range(start + 20..start + 28, "AAAAAAAA");
                    place.file(OLD_SEGMENT, rehash(&ledger.replace(line, &forged)));
                    assert_eq!(place.run("verify --ledger old").code, 11, "{kind} {index}");
                }
            }
        }
    }
    assert_eq!(kinds.len(), 11, "{kinds:?}");
}

#[test]
fn a_tampered_or_truncated_ledger_is_neither_read_nor_migrated() {
    let place = installation();
    let ledger = fs::read_to_string(place.path(OLD_SEGMENT)).unwrap();
    let edit = |operation: &str, from: &str, to: &str| {
        let line = ledger
            .lines()
            .find(|line| line.contains(operation))
            .unwrap();
        ledger.replace(line, &line.replace(from, to))
    };
    let widened = edit("authorization_granted", r#"["prod"]"#, r#"["prod","test"]"#);
    place.ok("verify --ledger old --state state --checkpoint checkpoint.txt");
    place.file(OLD_SEGMENT, &widened);
    let refused = place.run("verify --ledger old");
    assert!(refused.stdout.contains("entry 7: "), "{refused:#?}");
    for (forged, code) in [
        (rehash(&widened), 13),
        (widened, 10),
        (
            rehash(&edit("node_added", r#""weight":9"#, r#""weight":8"#)),
            13,
        ),
        (rehash(&edit("prediction_recorded", "0.9300", "0.1")), 12),
        (ledger.split_inclusive('\n').take(7).collect(), 12),
    ] {
        place.file(OLD_SEGMENT, forged);
        for command in [
            "verify",
            "log",
            "authorization list",
            "migrate old --out new",
        ] {
            place
                .run(&format!("{command} --ledger old --state state"))
                .exits(code);
        }
        place
            .run("verify --ledger old --checkpoint checkpoint.txt")
            .exits(code);
        assert!(!place.path("new").exists());
    }
}

#[test]
fn a_later_ballot_exposes_a_deleted_revocation() {
    let place = installation();
    let ledger = fs::read_to_string(place.path(OLD_SEGMENT)).unwrap();
    // Entries 22 to 25 revoke urn:model:revoked.
    let kept = (1_u64..)
        .zip(ledger.lines())
        .filter(|(seq, _)| !(22..=25).contains(seq));
    let renumbered: String = (1_u64..)
        .zip(kept)
        .map(|(new, (old, line))| {
            line.replacen(&format!(r#""seq":{old},"#), &format!(r#""seq":{new},"#), 1) + "\n"
        })
        .collect();
    place.file(OLD_SEGMENT, rehash(&renumbered));
    let refused = place.run("verify --ledger old").exits(10);
    assert!(
        refused
            .stdout
            .contains("entry 23: it was signed for another history"),
        "{refused:#?}"
    );
    place.run("migrate old --out new").exits(10);
}

#[test]
fn no_command_writes_to_it_or_says_yes() {
    let place = installation();
    let ledger = fs::read_to_string(place.path(OLD_SEGMENT)).unwrap();
    // A writer would cut this torn tail off.
    place.file(OLD_SEGMENT, format!("{ledger}{{\"v\":1,"));
    let before = contents(&place.path("old"));
    let commands = [
        "check urn:agent:scheduler --kind agent",
        "status",
        "repair --out repaired",
        "init --name X --founder clinic",
        "propose revoke-model urn:model:a --title T --as clinic",
        "record prediction",
        "token create t --scope read",
        "block urn:model:a",
        "replay",
    ];
    let commands = commands.map(|command| format!("{command} --ledger old"));
    for line in commands
        .iter()
        .map(String::as_str)
        .chain(["import old", "diff old old"])
    {
        let refused = place.run(line).exits(1);
        assert!(refused.stderr.contains("althing migrate"), "{refused:#?}");
    }
    assert!(
        place
            .ok("verify --ledger old")
            .stdout
            .contains("not recomputed")
    );
    assert_eq!(
        place.ok("export --format jsonl --ledger old").stdout,
        ledger
    );
    let newest =
        place.json_lines("log --operation prediction_recorded --reverse --limit 1 --ledger old");
    assert_eq!(newest[0]["data"]["prediction"]["request_id"], "r-3");
    let then = place.json("proposal list --status voting --at 4 --ledger old");
    assert_eq!(
        columns(&then["proposals"], &["subject"]),
        json!([["urn:model:triage"]])
    );
    assert!(contents(&place.path("old")) == before);
}

#[test]
fn an_old_receipt_is_shown_but_allows_nothing() {
    let place = installation();
    for command in [
        "receipt show",
        "receipt verify",
        "check urn:model:triage --kind model --receipt",
    ] {
        let shown = place.run(&format!("{command} receipt.json")).exits(12);
        assert!(
            shown.stderr.contains("model urn:model:triage was granted"),
            "{shown:#?}"
        );
    }
}
