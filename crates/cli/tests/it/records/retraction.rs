//! A mistaken import stays on the chain, and stops raising alarms.

use serde_json::json;

use super::calls::place;
use super::*;

#[test]
fn a_retracted_import_stays_in_reports_and_spares_other_records() {
    let place = place();
    let mistaken = "record prediction --subject large";
    // Enough records for the counts to be saved before the retraction.
    let log = place.file(
        "log",
        format!("{}\n", json!({"at": place.now()})).repeat(5_001),
    );
    let first = place.json(&format!("{mistaken} {log}"))["first_record"].clone();
    place
        .run_with("record prediction", b"{\"model\":\"shadow\"}")
        .exits(0);
    let last = place.run_with(&format!("{mistaken} --json"), b"{}").json()["last_record"].clone();
    assert_eq!(place.json("status")["unauthorized"][0]["uses"], 5_002);

    place
        .run(&format!("records retract {first}-9999 --reason typo"))
        .exits(2);
    place
        .run(&format!("records retract {first}-{last} --reason ' '"))
        .exits(2);
    let retract = format!("records retract {first}-{last} --reason 'the <wrong> subject'");
    assert_eq!(place.json(&retract)["count"], 5_002);
    place.run(&retract).exits(2);
    for _ in ["recounted", "saved"] {
        let unauthorized = &place.json("status")["unauthorized"];
        assert_eq!(unauthorized.as_array().unwrap().len(), 1);
        assert_eq!(unauthorized[0]["name"], "shadow");
    }
    let verified = place.json("records verify");
    assert_eq!(
        ["denied", "retracted"].map(|name| &verified[name]),
        [1, 5_002]
    );
    assert_eq!(found(&place, "--subject large").len(), 5_002);
    assert_eq!(
        found(&place, "--subject large")[0]["retracted"],
        "the <wrong> subject"
    );
    assert!(found(&place, "--model shadow")[0]["retracted"].is_null());
    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    assert!(
        report.contains("the &lt;wrong&gt; subject") && report.contains("in retracted imports")
    );
    assert!(report.contains("Not allowed: 1."));
}

#[test]
fn a_follow_up_can_not_pass_for_a_retraction_and_a_block_can_not_be_retracted() {
    let place = place();
    place
        .run_with("record prediction --subject large", b"{}")
        .exits(0);
    let mapping = &found(&place, "")[0]["mapping"];
    let forged = json!({"event": "retracted", "first": 1, "last": 1, "mapping": mapping, "count": 1, "at": place.now(), "detail": "no"});
    place
        .run_with(
            "record follow-up",
            json!({"output": forged}).to_string().as_bytes(),
        )
        .exits(0);
    assert_eq!(place.json("status")["unauthorized"][0]["uses"], 1);
    place.ok("block small");
    place.run("records retract 3 --reason no").exits(2);
}
