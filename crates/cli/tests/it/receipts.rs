//! Making and verifying receipts on one machine.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::harness::{Place, TRIAGE, copy_dir};

fn ledger_id(place: &Place) -> String {
    place.json("verify")["ledger"].as_str().unwrap().to_owned()
}

#[test]
fn a_receipt_verifies_after_most_keys_were_rotated_however_the_file_was_saved() {
    let place = Place::founded();
    let grant = place.pass(&format!("authorize-model {TRIAGE}"));
    place.file("founders.json", place.ok("receipt members").stdout);
    for (old, new) in [("bea", "bea-2"), ("dan", "dan-2"), ("dan-2", "dan-3")] {
        place.ok(&format!("key new {new}"));
        place.ok(&format!("rotate-key {new} --as {old}"));
        place.file(&format!("{new}.json"), place.ok("receipt members").stdout);
    }
    let receipt = place
        .ok(&format!("receipt create {grant} --as bea-2 --as dan-3"))
        .stdout;
    let value: Value = serde_json::from_str(&receipt).unwrap();
    let saved = format!("\u{feff}{value:#}").replace('\n', "\r\n");
    let by_id = format!("--group {}", ledger_id(&place));
    for text in [receipt, saved] {
        place.file("receipt.json", text);
        for anchor in [&by_id, "--members founders.json", "--members dan-2.json"] {
            let options = format!("{anchor} --ledger none --state auditor");
            let shown = place.json(&format!("receipt verify receipt.json {options}"));
            assert_eq!(shown["trust"]["signers"], json!(["ada", "bea", "dan"]));
            place.ok(&format!(
                "check {TRIAGE} --kind model --receipt receipt.json {options}"
            ));
        }
    }
}

#[test]
fn a_founder_who_invents_a_history_is_caught_by_what_the_auditor_remembers() {
    let place = Place::empty();
    place.ok("key new ada");
    place.ok("init --name Solo --founder ada");
    let decide = |what: &str, options: &str| {
        let line = format!("propose {what} --title Test --approve --as ada {options}");
        place.json(&line)["proposal_id"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let grant = decide(&format!("authorize-model {TRIAGE}"), "");
    let verify = format!(
        "--group {} --ledger none --state auditor",
        ledger_id(&place)
    );
    copy_dir(&place.path("althing-ledger"), &place.path("fork"));
    copy_dir(
        &place.path(".local/share/althing/keys"),
        &place.path("fork-keys"),
    );
    place.ok("key new bea");
    decide("add-node bea --weight 2", "");

    let refused = place
        .run(&format!("receipt create {grant} --out real.json"))
        .exits(3);
    assert!(refused.stderr.contains("missing: bea"), "{refused:#?}");
    assert!(!place.path("real.json").exists());
    place.ok(&format!("receipt create {grant} --as bea --out real.json"));
    place.ok(&format!("receipt create {grant} --ledger fork --keys fork-keys --state fork-state --out invented.json"));

    let first = place
        .ok(&format!("receipt show invented.json {verify}"))
        .stdout;
    assert!(first.contains("could invent a history"), "{first}");
    // The founder's own machine has the real ledger.
    place
        .run(&format!(
            "check {TRIAGE} --kind model --receipt invented.json"
        ))
        .exits(12);
    for _ in 0..2 {
        let shown = place.json(&format!("receipt show real.json {verify}"));
        assert_eq!(shown["trust"]["caveats"], json!(["ledger-id-only"]));
    }
    for command in [
        "receipt show",
        "receipt verify",
        &format!("check {TRIAGE} --kind model --receipt"),
    ] {
        let refused = place
            .run(&format!("{command} invented.json {verify} --json"))
            .exits(12);
        assert_eq!(refused.json()["error"]["code"], "receipt.conflict");
    }
}

#[test]
fn a_checkpoint_that_is_too_old_or_has_too_few_signatures_makes_no_receipt() {
    let place = Place::founded();
    let grant = place.pass(&format!("authorize-model {TRIAGE}"));
    place
        .run_with(&format!("record prediction --subject {TRIAGE}"), b"1")
        .exits(0);
    place.ok("checkpoint create --as ada --out checkpoint.txt");
    place.ok("records anchor --as ada");
    let stop = place.pass(&format!("revoke-model {TRIAGE}"));
    for (what, expected) in [
        (grant, "missing: bea, cid, dan"),
        (
            "--record 1".to_owned(),
            "the checkpoint is older than the record's anchor",
        ),
        (
            format!("--stop {stop}"),
            "the checkpoint is older than the stop",
        ),
    ] {
        let refused = place.run(&format!(
            "receipt create {what} --checkpoint checkpoint.txt --out receipt.json"
        ));
        assert!(refused.exits(3).stderr.contains(expected), "{what}");
        assert!(!place.path("receipt.json").exists());
    }
}

#[test]
fn a_stop_receipt_names_the_weights_that_were_stopped_and_no_others() {
    let place = Place::founded();
    let [old, current, other] = ["aa", "bb", "cc"].map(|byte| byte.repeat(32));
    place.pass(&format!("authorize-model {TRIAGE} --artifact {old}"));
    let first = place.pass(&format!("revoke-model {TRIAGE}"));
    place.pass(&format!("authorize-model {TRIAGE} --artifact {current}"));
    place.pass(&format!(
        "authorize-model urn:model:other --artifact {other}"
    ));
    let freeze = place.pass(&format!("emergency-freeze {TRIAGE}"));
    let second = place.pass(&format!("revoke-model {TRIAGE}"));
    for (stop, digest) in [(first, &old), (freeze, &current), (second, &current)] {
        place.ok(&format!(
            "receipt create --stop {stop} --as dan --out stop.json"
        ));
        assert_eq!(
            place.json("receipt verify stop.json")["artifacts"],
            json!({TRIAGE: [digest]})
        );
    }
    let check = place.run(&format!("check {TRIAGE} --kind model --receipt stop.json"));
    assert!(check.exits(12).stderr.contains("proves a stop"));
}

#[test]
fn a_stop_receipt_lists_those_who_were_members_at_the_stop() {
    let place = Place::founded();
    place.pass(&format!("authorize-model {TRIAGE}"));
    let stop = place.pass(&format!("revoke-model {TRIAGE}"));
    place.ok("key new eve");
    place.pass("add-node eve");
    place.pass("remove-node cid");
    place.ok(&format!(
        "receipt create --stop {stop} --as dan --out stop.json"
    ));
    let shown = place.json("receipt show stop.json");
    let members = shown["members"].as_array().unwrap();
    assert_eq!(
        json!(Vec::from_iter(members.iter().map(|it| &it["member"]))),
        json!(["ada", "bea", "dan", "cid"])
    );
    assert_eq!(members[3]["outcome"], "unconfirmed");
}

#[test]
fn a_stop_receipt_without_its_history_says_that_a_member_is_missing() {
    let place = Place::founded();
    place.pass(&format!("authorize-model {TRIAGE}"));
    place.ok("key new eve");
    place.pass("add-node eve");
    let stop = place.pass(&format!("revoke-model {TRIAGE}"));
    place.pass("remove-node eve");
    let whole = place.json(&format!("receipt create --stop {stop} --as dan"));
    place.file("whole.json", whole.to_string());
    place.file("cut.json", whole["receipt"].to_string());
    assert_eq!(place.json("receipt show whole.json")["unlisted_weight"], 0);

    let cut = place.json("receipt show cut.json");
    assert_eq!(cut["unlisted_weight"], 1);
    assert!(cut["sentence"].as_str().unwrap().contains("leaves out"));
}

#[test]
fn a_receipt_says_when_only_one_grant_was_revoked_and_when_a_grant_is_frozen() {
    let place = Place::founded();
    let kept = place.pass(&format!("authorize-model {TRIAGE}"));
    let spare = place.pass(&format!("authorize-model {TRIAGE} --duration 20d"));
    let shown = |what: &str| {
        place.ok(&format!(
            "receipt create {what} --as ada --as dan --out r.json"
        ));
        place.json("receipt show r.json")
    };
    let one = place.pass(&format!("revoke-model {TRIAGE} --grant {spare}"));
    assert_eq!(
        shown(&format!("--stop {one}"))["only_grants"],
        json!([spare])
    );
    assert!(
        place
            .ok("receipt show r.json")
            .stdout
            .contains("may still run")
    );

    assert_eq!(shown(&kept)["status"], "granted");
    place.pass(&format!("emergency-freeze {TRIAGE}"));
    assert_eq!(shown(&kept)["status"], "frozen");
    let all = place.pass(&format!("revoke-model {TRIAGE}"));
    assert_eq!(shown(&format!("--stop {all}"))["only_grants"], Value::Null);

    place.ok("export --records copy");
    let stops = place.json("verify --ledger copy")["copy"]["stops"].take();
    let only_grants = [0, 1, 2].map(|index| stops[index]["only_grants"].clone());
    assert_eq!(only_grants, [Value::Null, Value::Null, json!([spare])]);
    let verified = place.ok("verify --ledger copy").stdout;
    assert!(verified.contains(&format!("grant {} of {TRIAGE}", &spare[..8])));
}

#[test]
fn the_frozen_receipts_and_groups_still_verify() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/golden/receipts");
    let place = Place::empty();
    copy_dir(&golden, place.dir.path());
    let ledger = fs::read_to_string(golden.join("ledger-id")).unwrap();
    for (file, anchor, expected) in [
        (
            "grant.json",
            format!("--group {ledger} --state new"),
            "founders",
        ),
        (
            "stop.json",
            "--members members.json --state other".to_owned(),
            "members",
        ),
        ("stop.json", "--state state".to_owned(), "remembered"),
    ] {
        let shown = place.json(&format!("receipt show {file} {anchor}"));
        assert_eq!(shown["trust"]["anchor"], expected);
    }
}
