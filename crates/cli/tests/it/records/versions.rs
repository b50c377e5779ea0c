//! Calls of several versions, and times whose zone decides.

use althing::internal::records::DeniedRequest;
use althing::records::{EventKind, RecordEvent};
use althing::storage::LockTimeout;
use althing::{Context, GrantKind};
use serde_json::json;

use crate::harness::{LEDGER, Place, Says as _};

#[test]
fn a_revocation_of_one_version_gets_only_that_versions_calls_and_denials() {
    let place = Place::founded();
    let old = place.pass("authorize-model chat --version 1");
    place.pass("authorize-model chat --version 2");
    place.pass(&format!("revoke-model chat --grant {old}"));
    let line = "record prediction --subject chat --context version=1";
    place.run_with(line, b"1\n2").exits(0);
    for (version, count) in [("1", 3), ("2", 40)] {
        let mut context = Context::default();
        context.set("version", version).unwrap();
        RecordEvent::new(EventKind::Denied, place.tick())
            .with_subject("urn:model:chat".parse().unwrap())
            .with_request(DeniedRequest::new(GrantKind::Model, &context))
            .with_count(count)
            .record(&place.path(LEDGER), LockTimeout::No, place.tick())
            .unwrap();
    }

    let status = place.json("status");
    let sentence = status["unauthorized"][0]["sentence"].as_str().unwrap();
    assert!(sentence.ends_with("2 with version=1 after its grant was revoked."));
    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    assert!(report.contains("Not allowed: its approval was revoked"));
    assert!(report.contains("2 with version=1 after its approval was revoked"));
    assert!(!report.contains("outside the limits"));
    assert!(report.contains("<td>3</td></tr>") && !report.contains("<td>43</td>"));
}

#[test]
fn a_time_whose_zone_decides_its_verdict_is_refused_in_a_file_and_unjudged_live() {
    let place = Place::founded();
    place.pass("authorize-model chat");
    place.wait_days(2);
    let row = |at: althing::Timestamp| json!({"time": at.to_string()[..19]}).to_string();
    let far = row(place.tick());
    place.wait_days(2);
    let near = row(place.tick());
    place.pass("revoke-model chat");
    place.wait_days(1);

    let record = |rest: &str| format!("record prediction --subject chat {rest}");
    place.file("both", format!("{far}\n{near}\n"));
    let refused = place.run(&record("both"));
    assert!(refused.stderr.says("record.assumed-zone"));

    place.ok(&record(place.file("far", &far)));
    place.run_with(&record(""), near.as_bytes()).exits(0);
    // The first row of this file is already recorded.
    place.ok(&record("both --timezone America/New_York"));
    let records = place.json_lines("records find");
    let assessments = Vec::from_iter(records.iter().map(|it| &it["assessment"]));
    assert_eq!(
        json!(assessments),
        json!(["allowed", "unjudged", "not-allowed"])
    );
}
