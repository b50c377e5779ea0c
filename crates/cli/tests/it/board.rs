//! The board's commands: inventory imports, reports and invitations.

use althing::ledger::signing::claim;
use althing::values::id::LedgerId;
use althing::{KeyAlgorithm, SigningKey};
use serde_json::json;

use super::harness::Place;

#[test]
fn an_import_keeps_a_reserve_and_resumes_the_next_day() {
    let place = Place::founded();
    place.propose("authorize-model did:example:system-0");
    let rows: String = (0..84)
        .map(|row| format!("System {row},Ward,Test,Low\n"))
        .collect();
    place.file("systems.csv", format!("Name,Owner,Purpose,Risk\n{rows}"));
    let import = |options: &str| {
        let report = place.json(&format!("inventory import systems.csv --as ada {options}"));
        json!([
            report["proposed"].as_array().unwrap().len(),
            report["known"],
            report["deferred"]
        ])
    };
    assert_eq!(import("--dry-run"), json!([79, 1, 4]));
    assert_eq!(import(""), json!([79, 1, 4]));
    assert_eq!(import(""), json!([0, 80, 4]));
    place.wait_days(1);
    assert_eq!(import("--approve"), json!([4, 80, 0]));
    let last = place.json("proposal show urn:model:system-83");
    assert_eq!(last["approve_weight"], 1);
    assert_eq!(
        last["parameters"]["system"],
        json!({"name": "System 83", "owner": "Ward", "purpose": "Test", "risk": "low"})
    );
}

#[test]
fn a_faulty_spreadsheet_proposes_nothing() {
    let place = Place::founded();
    for (text, expected) in [
        ("name,owner,risk\na,b,c\n", "\"purpose\" is missing"),
        (
            "name,owner,purpose,risk\nö,b,c,d\nO\u{308},x,c,d\n",
            "line 3: line 2 has the same name",
        ),
        (
            "name,owner,purpose,risk,kind\na,b,c,d,model\nb,b,c,d,robot\n",
            "line 3: kind",
        ),
        (
            "name,owner,purpose,risk\nСистема поддержки принятия врачебных решений в приемном отделении,b,c,d\n",
            "in a column \"subject\"",
        ),
    ] {
        place.file("systems.csv", text);
        let refused = place.run("inventory import systems.csv --as ada").exits(2);
        assert!(refused.stderr.contains(expected), "{refused:?}");
    }
    assert_eq!(place.json("proposal list")["proposals"], json!([]));
}

#[test]
fn a_report_shows_its_own_period_however_long_ago() {
    let place = Place::founded();
    place
        .pass("authorize-model triage --scope 'Environment=prod, version=1.2' --duration '1 Year'");
    let line = json!({"time": place.now(), "score": 1}).to_string();
    place.run_with(
        "record prediction --subject urn:model:shadow",
        line.as_bytes(),
    );
    place.wait_days(200);
    place.pass("revoke-model triage");
    let old = place
        .ok("report --since 01.04.2020 --until 04.05.2020 --out -")
        .stdout;
    let new = place.ok("report --since 2020-05-05 --out -").stdout;
    for text in [
        ">approved<",
        "environment prod, version 1.2, for 365 days",
        "1 without any grant",
        ">never proposed<",
    ] {
        assert!(old.contains(text) && !new.contains(text), "{text}");
    }
    for text in [">revoked<", "no stop recorded"] {
        assert!(new.contains(text) && !old.contains(text), "{text}");
    }
    place
        .run("report --since 2020-06-01 --until 2020-05-01 --out -")
        .exits(2);
}

#[test]
fn admitting_members_without_a_replica_warns_past_a_third_and_at_half() {
    let place = Place::founded();
    let ledger: LedgerId = serde_json::from_value(place.json("replay")["ledger"].clone()).unwrap();
    let key = SigningKey::generate(KeyAlgorithm::MlDsa44).unwrap();
    let keys = claim(&key, None, key.node_id(), ledger).unwrap();
    place.file(
        "claim.json",
        json!({"keys": keys, "name": "ethics"}).to_string(),
    );
    for (weight, expected) in [(2, [false, false]), (3, [true, false]), (5, [false, true])] {
        let shown = place
            .ok(&format!(
                "propose add-node claim.json --weight {weight} --role Doctor --title Join --as ada"
            ))
            .stderr;
        assert_eq!(
            ["which is more than a third", "which is half or more"]
                .map(|text| shown.contains(text)),
            expected,
            "{shown}"
        );
    }
}

#[test]
fn an_invitation_expires() {
    let place = Place::founded();
    place.run("invite ada").exits(3);
    place.ok("invite Ethics --valid-for 2d");
    for expected in ["invitation.not-accepted", "invitation.unknown"] {
        place.wait_days(1);
        assert_eq!(
            place
                .run("invite ethics --confirm 0 --as ada --json")
                .json()["error"]["code"],
            expected
        );
    }
}

#[test]
fn a_report_does_not_call_a_system_revoked_that_kept_its_grant() {
    let place = Place::founded();
    place.pass("authorize-agent porter");
    place.pass("revoke-model urn:agent:porter");
    let report = || place.ok("report --since 2020-01-01 --out -").stdout;
    assert!(report().contains("<small>the revocation ended no grant<"));
    assert!(!report().contains("<small>revoked<"));
    place.pass("revoke-agent porter");
    assert!(report().contains("<small>revoked<"));
}

#[test]
fn an_import_names_the_columns_that_it_ignores() {
    let place = Place::founded();
    place.file(
        "systems.csv",
        "Name,Owner,Purpose,Risk class,Type,Review by\nPorter,Ward,Test,Low,Agent,2027-01-01\n",
    );
    let shown = place
        .ok("inventory import systems.csv --as ada --dry-run")
        .stdout;
    assert!(
        shown.contains("These columns are ignored: Type, Review by."),
        "{shown}"
    );
}
