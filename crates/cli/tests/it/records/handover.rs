//! What an auditor gets from `export --records`, and what both verifiers make of it.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::harness::{Place, Ran, Says as _, copy_dir, ran};
use crate::operations::contents;

const RECORDS: &str = "althing-ledger/records";
const FIRST_FILE: &str = "ledger/00000000000000000001.jsonl";

/// Records one erasable call, and returns its hash.
fn record(place: &Place, person: &str) -> String {
    let row = json!({"user": person, "answer": "test positive"}).to_string();
    let line = "record prediction --subject triage --json";
    let report = place.run_with(line, row.as_bytes()).exits(0).json();
    report["last_hash"].as_str().unwrap().to_owned()
}

/// Exports to a machine that has no keys and no state.
fn hand_over(place: &Place) -> Place {
    export_with(place, "")
}

/// An export without the member's keys can't anchor.
fn hand_over_unanchored(place: &Place) -> Place {
    export_with(place, "--keys none")
}

fn export_with(place: &Place, options: &str) -> Place {
    let auditor = Place::empty();
    auditor.wait_days(400);
    let copy = auditor.path("althing-ledger");
    place.ok(&format!("export --records {} {options}", copy.display()));
    auditor
}

fn counts(account: &Value) -> [u64; 4] {
    ["anchored", "not_anchored", "lost", "pruned"].map(|name| account[name].as_u64().unwrap())
}

/// Copies with the histories that logs have, and their counts.
fn honest_copies() -> Vec<(Place, [u64; 4])> {
    let place = Place::founded();
    let mut copies = Vec::new();
    record(&place, "Anna Lind");
    place.wait_days(40);
    record(&place, "Bo Berg");
    place.ok("records anchor --as ada");
    place.ok("records forget 'Anna Lind'");
    copies.push((hand_over_unanchored(&place), [2, 1, 0, 0]));

    place.ok("records prune --before 2020-06-01 --no-input");
    place.ok("records anchor --as ada");
    copies.push((hand_over(&place), [4, 0, 0, 1]));

    copy_dir(&place.path(RECORDS), &place.path("snapshot"));
    record(&place, "Bo Berg");
    record(&place, "Bo Berg");
    place.ok("records anchor --as ada");
    fs::remove_dir_all(place.path(RECORDS)).unwrap();
    copy_dir(&place.path("snapshot"), &place.path(RECORDS));
    let log = althing::records::RecordLog::at(place.path("althing-ledger"));
    let now = place.now().parse().unwrap();
    log.note_restore(Some(now), althing::storage::LockTimeout::No, now)
        .unwrap();
    place.ok("records anchor --as ada");
    copies.push((hand_over(&place), [5, 0, 2, 1]));
    copies
}

/// Copies that were altered after the export, or whose member rewrote an anchored record and anchored again.
fn dishonest_copies() -> Vec<Place> {
    let place = Place::founded();
    record(&place, "Anna Lind");
    let shorter = fs::read(place.path(RECORDS).join(FIRST_FILE)).unwrap();
    record(&place, "Bo Berg");
    place.ok("records anchor --as ada");

    let [cut, edited, emptied, rewritten] = [(); 4].map(|()| hand_over(&place));
    let file = |auditor: &Place| auditor.path(RECORDS).join(FIRST_FILE);
    fs::write(file(&cut), shorter).unwrap();
    let text = fs::read_to_string(file(&edited)).unwrap();
    fs::write(file(&edited), text.replacen("no-grant", "granted", 1)).unwrap();
    fs::remove_dir_all(emptied.path(RECORDS)).unwrap();

    fs::remove_dir_all(place.path(RECORDS)).unwrap();
    for _ in 0..3 {
        record(&place, "Cy Dahl");
    }
    sign_anchor_unchecked(&place);
    fs::remove_dir_all(rewritten.path("althing-ledger")).unwrap();
    copy_dir(
        &place.path("althing-ledger"),
        &rewritten.path("althing-ledger"),
    );
    vec![cut, edited, emptied, rewritten]
}

/// Anchors as a member would who does not use `records anchor`, which verifies first.
pub(super) fn sign_anchor_unchecked(place: &Place) {
    let dir = place.path("althing-ledger");
    let view = althing::ledger::LedgerView::open(&dir, &althing::keys::MlDsaVerifier).unwrap();
    let other_name = "other".parse().unwrap();
    let log = althing::records::RecordLog::at(&dir);
    let tree = log
        .verify(&view.state, &[], Some(&other_name))
        .unwrap()
        .tree;

    let keys = althing::KeyStore::new(place.path(crate::harness::KEYS));
    let machine = althing_hosting::MachineKey::of_member(&keys, &view.state);
    let key = machine.unwrap().unwrap().open().unwrap();
    let now = place.now().parse().unwrap();
    let signed = key.anchor("records".parse().unwrap(), tree, &view.state, now);
    let command = althing::Command::AnchorRecords(signed.unwrap());
    place.file("anchor.json", serde_json::to_string(&command).unwrap());
    place.ok("submit anchor.json");
}

fn set_modes(dir: &Path, mode: u32) {
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            set_modes(&path, mode);
        } else {
            fs::set_permissions(path, fs::Permissions::from_mode(mode & 0o666)).unwrap();
        }
    }
    fs::set_permissions(dir, fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
fn an_export_has_no_secret_and_verifies_on_a_read_only_disk() {
    let place = Place::founded();
    let anchored = record(&place, "Anna Lind");
    place.ok("records anchor --as ada");
    let recent = record(&place, "Bo Berg");
    place.ok("token create service --scope record");
    place.file("althing-ledger/records/of-a-later-release", "hunter2");
    let auditor = hand_over(&place);

    let copy = auditor.path("althing-ledger");
    let files = contents(&copy);
    let keys = fs::read(place.path(RECORDS).join("persons/keys")).unwrap();
    let mut secrets = Vec::from_iter(keys.chunks(32).filter(|key| key[16..] != [0; 16]));
    assert!(secrets.len() > 2);
    secrets.extend(["hunter2", "Anna Lind", "test positive", "PRIVATE KEY"].map(str::as_bytes));
    let mut names = Vec::new();
    for (path, content) in &files {
        let has = |secret: &&[u8]| content.windows(secret.len()).any(|it| it == *secret);
        assert!(!secrets.iter().any(has), "{path:?}");
        let name = path.strip_prefix(&copy).unwrap().to_str().unwrap();
        if !name.starts_with("confirmations-v1/") {
            names.push(name);
        }
    }
    assert_eq!(
        names,
        [
            "README.txt",
            "checkpoint.txt",
            FIRST_FILE,
            "local.v1.copy",
            "records/anchor.json",
            "records/ledger/00000000000000000001.jsonl",
            "records/settings.json"
        ]
    );

    set_modes(&copy, 0o555);
    let verified = auditor.ok("records verify --json");
    assert_eq!(verified.stderr, "");
    assert_eq!(verified.json()["member"], "ada");
    assert_eq!(counts(&verified.json()["completeness"]), [2, 0, 0, 0]);
    for hash in [&anchored, &recent] {
        let found = auditor.json(&format!("records export --hash {hash}"));
        assert_eq!([&found["anchored"], &found["encrypted"]], [true, true]);
    }
    assert_eq!(
        auditor.json(&format!("records find --hash {recent}"))["record"],
        2
    );
    let absent = auditor.run(&format!("records find --hash {}", "0".repeat(64)));
    assert!(absent.exits(1).stderr.says("records.unknown-hash"));
    set_modes(&copy, 0o755);

    let again = place.run("export --records althing-ledger").exits(2);
    assert!(again.stderr.says("export.not-empty"));
}

#[test]
fn erased_pruned_and_restored_records_verify_in_a_copy() {
    for (auditor, expected) in honest_copies() {
        assert_eq!(
            counts(&auditor.json("records verify")["completeness"]),
            expected
        );
    }
}

#[test]
fn a_copy_that_was_cut_edited_emptied_or_anchored_again_fails() {
    let copies = dishonest_copies();
    let exits = copies
        .iter()
        .map(|auditor| auditor.run("records verify --member ada").code);
    assert_eq!(Vec::from_iter(exits), [12, 10, 12, 12]);
}

#[test]
fn an_auditor_who_names_the_wrong_member_is_told_who_anchored_the_records() {
    let place = Place::founded();
    record(&place, "Anna Lind");
    place.ok("records anchor --as ada");
    let auditor = hand_over(&place);
    for (member, is_told) in [("ada", false), ("bea", true)] {
        let ran = auditor.ok(&format!("records verify --member {member}"));
        assert_eq!(ran.stderr.contains("anchored by ada"), is_told);
    }
}

fn verify_independently(auditor: &Place, options: &[&str]) -> Ran {
    let script = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../examples/independent/verify_records.py"
    );
    let mut python = Command::new("python");
    python.args(["-B", script, "--json"]).args(options);
    ran(
        script,
        python.arg(auditor.path("althing-ledger")).output().unwrap(),
    )
}

#[test]
#[ignore = "needs Python with cryptography 48; `.ci/run independent` runs it"]
fn the_independent_verifier_agrees_on_every_copy() {
    for (auditor, expected) in honest_copies() {
        let verified = auditor.json("records verify");
        let hash = verified["head"].as_str().unwrap();
        let result = verify_independently(&auditor, &["--hash", hash])
            .exits(0)
            .json();
        assert_eq!(counts(&result["completeness"]), expected);
        assert_eq!(result["found"]["record"], verified["records"]);
    }
    let codes = [
        "records.other",
        "chain.hash",
        "records.other",
        "records.other",
    ];
    for (auditor, code) in dishonest_copies().iter().zip(codes) {
        let refused = verify_independently(auditor, &["--member", "ada"]).exits(1);
        assert!(refused.stderr.contains(code), "{refused:?}");
    }
}

#[test]
fn an_export_that_cannot_anchor_says_why_and_its_copy_has_the_finding() {
    let place = Place::founded();
    let hash = record(&place, "Anna Lind");
    let exported = place.json("export --records audit --keys none");
    assert!(exported["not_anchored_because"].is_string(), "{exported}");

    let found = place.json(&format!("records export --ledger audit --hash {hash}"));
    assert_eq!(found["anchored"], false);
    assert!(
        place
            .ok("verify --ledger audit")
            .stdout
            .says("! 1 record is not anchored")
    );
}
