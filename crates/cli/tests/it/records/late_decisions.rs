//! What each output says about calls that were recorded before a decision had arrived.

use std::fs;
use std::sync::Arc;

use althing::Ledger;
use althing::ledger::LedgerOptions;
use althing::records::{LogOptions, RecordKind, Records};
use serde_json::json;

use crate::harness::{LEDGER, Place, Says as _, copy_dir};

/// Two calls of `triage` after its revocation, and three of `dosage` after its approval. Their writer knew of neither.
fn unaware_member() -> Place {
    let place = Place::founded();
    place.pass("authorize-model triage");
    copy_dir(&place.path(LEDGER), &place.path("behind"));
    place.pass("revoke-model triage");
    place.pass("authorize-model dosage");
    place.wait_days(1);

    for (subject, rows) in [("triage", "1\n2"), ("dosage", "1\n2\n3")] {
        let line = format!("record prediction --subject {subject} --ledger behind --state unaware");
        place.run_with(&line, rows.as_bytes()).exits(0);
    }
    fs::rename(
        place.path("behind/records"),
        place.path(LEDGER).join("records"),
    )
    .unwrap();
    place.ok("records anchor --as ada");
    place
}

#[test]
fn every_output_gives_the_same_assessments() {
    let place = unaware_member();
    let verified = place.json("records verify");
    let calls = &verified["calls"];
    let counts = ["allowed", "cleared", "after_stop", "not_allowed"].map(|name| &calls[name]);
    assert_eq!(json!(counts), json!([3, 3, 2, 0]));
    assert_eq!(
        (&verified["denied"], &verified["recalled"]),
        (&json!(3), &json!(2))
    );
    assert_eq!(verified["findings"][0]["kind"], "after_stop");

    let records = place.json_lines("records find");
    let read = records
        .iter()
        .map(|it| [&it["judgement"]["reason"], &it["assessment"]]);
    let after_stop = ["granted", "after-stop"];
    let cleared = ["no-grant", "allowed"];
    assert_eq!(
        json!(Vec::from_iter(read)),
        json!([after_stop, after_stop, cleared, cleared, cleared])
    );
    let exported = place.ok("records export --format csv");
    assert_eq!(exported.stdout.matches(",after-stop").count(), 2);
    assert!(exported.stderr.says("came after a stop"));

    let status = place.json("status");
    assert_eq!(status["unauthorized"], json!([]));
    assert_eq!(status["after_stop"][0]["calls"], 2);
    let mut alerts = status["attention"].as_array().unwrap().iter();
    assert!(alerts.any(|alert| alert["kind"] == "calls_after_stop"));

    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    assert!(report.contains(r#"data-uses="5" data-not-allowed="0" data-after-stop="2""#));
}

#[test]
fn a_receipt_says_whose_verdict_it_shows_and_its_maker_is_warned() {
    let place = unaware_member();
    let created = place.ok("receipt create --record 1 --as ada --as bea --as dan");
    assert!(created.stderr.says("came after a stop"));

    place.file("receipt", &created.stdout);
    let entry = &place.json_lines("records find")[0]["judgement"]["entry"];
    let shown = place.ok("receipt show receipt").stdout;
    assert!(shown.says(&format!("allowed, by what ada knew at entry {entry}")));
    assert!(shown.says("unknown, because its log gave no time"));
    let happened_at = &place.json("receipt show receipt")["record"]["happened_at"];
    assert_eq!(
        happened_at,
        &place.json_lines("records find")[0]["happened_at"]
    );
}

#[test]
fn a_report_without_records_gives_no_count_of_uses() {
    let report = Place::founded()
        .ok("report --since 2020-01-01 --out -")
        .stdout;
    assert!(report.contains("Use is unknown") && !report.contains("Not allowed:"));
}

#[test]
fn a_confirmation_covers_the_calls_that_wait_in_the_spool() {
    let place = Place::founded();
    place.pass("authorize-model triage --scope ward=a");
    place.pass("revoke-model triage");
    let running = || {
        let status = place.json("status --state state");
        status["confirmations"][0]["members"][0]["running"].clone()
    };

    fs::create_dir_all(place.path("state/spool/server/waiting")).unwrap();
    for (subject, ward, expected) in [("other", "a", 0), ("triage", "b", 0), ("triage", "a", 1)] {
        let name = format!(
            "state/spool/server/waiting/{}000-a",
            place.tick().as_micros()
        );
        let query = format!("subject=urn%3Amodel%3A{subject}&context=ward%3D{ward}");
        place.file(&name, format!("/v1/records/prediction?{query}\n{{}}"));
        assert_eq!(running(), expected, "{subject} {ward}");
    }

    // Once it has arrived, the record is the same call.
    let mut context = althing::Context::default();
    context.set("ward", "a").unwrap();
    let form =
        LogOptions::new(RecordKind::Prediction, "urn:model:triage".parse().ok()).context(context);
    let now = place.tick();
    let options = LedgerOptions {
        clock: Arc::new(move || now),
        ..LedgerOptions::default()
    };
    let ledger = Ledger::open_with(place.path(LEDGER), options).unwrap();
    let records = Records::open(&ledger).unwrap();
    let report = records.append_with(form, r#"{"score": 1}"#);
    assert_eq!(report.unwrap().counts().recorded, 1);
    drop(records);
    assert_eq!(running(), 1);
}

#[test]
fn a_stop_is_not_confirmed_while_a_lease_of_its_model_waits_in_the_spool() {
    for (subject, is_held) in [("triage", true), ("other", false)] {
        let place = Place::founded();
        place.pass("authorize-model triage");
        fs::create_dir_all(place.path("state/spool/server/leases")).unwrap();
        let id = "0f0e0d0c-0b0a-4908-8706-050403020100";
        let body = json!({"leases": [{"id": id, "subject": format!("urn:model:{subject}")}]});
        let file = "state/spool/server/leases/1-a";
        place.file(file, format!("/v1/leases\n{body}"));
        place.pass("revoke-model triage");

        let is_unconfirmed = || {
            let status = place.json("status --state state");
            status["confirmations"][0]["members"][0]["outcome"] == "unconfirmed"
        };
        assert_eq!(is_unconfirmed(), is_held, "{subject}");
        let warnings = place.ok("status --state state").stderr;
        assert_eq!(warnings.says("althing_ledger.deliver()"), is_held);
        fs::remove_file(place.path(file)).unwrap();
        assert!(!is_unconfirmed());
    }
}
