//! Migrating what the first release's program wrote.

use std::fs;

use serde_json::{Value, json};

use super::{OLD_SEGMENT, columns, fixture, installation, read_json};
use crate::harness::Place;
use crate::harness::Says as _;
use crate::operations::contents;
use crate::server::Server;

const MIGRATE: &str = "migrate old --out althing-ledger";

fn migrate(place: &Place, options: &str) -> Value {
    place.json(&format!("{MIGRATE} {options}"))
}

/// The last part of each subject whose grant has this status.
fn subjects<'a>(report: &'a Value, status: &str) -> Vec<&'a str> {
    let grants = report["grants"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|grant| grant["status"] == status);
    grants
        .filter_map(|grant| grant["subject"].as_str()?.rsplit(':').next())
        .collect()
}

#[test]
fn checks_predictions_and_tokens_carry_over() {
    let place = installation();
    let before = contents(&place.path("old"));
    let report = migrate(&place, "--approve");
    assert_eq!(report["complete"], true, "{report:#}");
    assert_eq!(
        subjects(&report, "withheld"),
        ["brief", "frozen", "under-frozen", "leaving"]
    );
    for word in [
        "timelock",
        "uni-lab",
        "changed its key",
        "still voting",
        "artifact digest",
    ] {
        assert!(report["differences"].to_string().contains(word), "{word}");
    }
    assert!(contents(&place.path("old")) == before);
    let archived =
        fs::read(place.path(&OLD_SEGMENT.replace("old", "althing-ledger/first-release")));
    assert!(archived.unwrap() == before[&place.path(OLD_SEGMENT)]);

    let grants = place.json("grants list");
    for case in read_json(place.path("checks.json")).as_array().unwrap() {
        let (question, old) = (case["question"].as_str().unwrap(), &case["answer"]);
        let new = place.run(&format!("check {question} --json")).json();
        let is_withheld = subjects(&report, "withheld")
            .iter()
            .any(|name| question.contains(name));
        assert_eq!(
            new["allowed"],
            old["allowed"] == true && !is_withheld,
            "{question}"
        );
        if !is_withheld && old["reason"] != "revoked" {
            assert_eq!(
                (&new["reason"], &new["obligations"]),
                (&old["reason"], &old["obligations"])
            );
            for old in old["grants"].as_array().unwrap() {
                let mut all = grants["authorizations"].as_array().unwrap().iter();
                let grant = all.find(|grant| grant["id"] == new["grant"]).unwrap();
                let terms = &grant["terms"];
                // Today's terms leave out an empty scope.
                let scope = terms.get("scope").cloned().unwrap_or(json!({}));
                assert_eq!(
                    [
                        &terms["subject"],
                        &scope,
                        &terms["not_before"],
                        &grant["expires_at"]
                    ],
                    ["subject", "scope", "not_before", "expires_at"].map(|name| &old[name])
                );
            }
        }
    }
    assert_eq!(
        columns(&place.json("node list")["nodes"], &["name", "weight"]),
        json!([["clinic", 9], ["uni-lab", 1]])
    );
    assert!(place.ok("policy show --json").stdout.contains(">3/4"));

    let predictions = place.json_lines("log --operation prediction_recorded --ledger old");
    assert_eq!((predictions.len(), &report["predictions"]), (3, &json!(3)));
    for entry in &predictions {
        let old = &entry["data"]["prediction"];
        let record = place.json(&format!(
            "records find --person {}",
            old["user_id"].as_str().unwrap()
        ));
        assert_eq!(
            [&record["request"], &record["input"], &record["happened_at"]],
            [
                &old["request_id"],
                &old["input_digest"],
                &entry["timestamp"]
            ]
        );
        assert_eq!(
            record["judgement"]["grant"]
                .as_str()
                .unwrap_or("unauthorized"),
            entry["data"]["verdict"]
        );
        assert!(record["output"].as_str().unwrap().contains("0.9300"));
    }
    let verified = place.json("records verify");
    assert_eq!([&verified["denied"], &verified["recalled"]], [1, 0]);
    let head = place.json("verify")["head"].clone();
    assert_eq!(migrate(&place, "--approve"), report);
    assert_eq!(place.json("verify")["head"], head);

    let (server, token) = (
        Server::start(&place, "--access tokens"),
        read_json(place.path("token.json")),
    );
    let prediction = r#"{"score":1}"#;
    assert_eq!(
        server
            .request(
                "POST /v1/records/prediction?subject=urn:model:triage",
                token["secret"].as_str().unwrap(),
                prediction
            )
            .0,
        200
    );
}

#[test]
fn each_member_signs_for_itself_and_delegations_follow_in_rounds() {
    let place = installation();
    let founding = "althing-ledger/founding.json";
    assert_eq!(
        migrate(&place, "--as clinic")["missing"],
        json!(["uni-lab"])
    );
    // As after a crash just before the founding was written.
    fs::remove_file(place.path(founding)).unwrap();
    migrate(&place, "--as clinic");

    let other = fixture("histories/lapsed");
    place
        .run(&format!(
            "founding sign {founding} --as lab-2 --ledger '{}'",
            other.display()
        ))
        .exits(12);
    let text = fs::read_to_string(place.path(founding)).unwrap();
    place.file(
        "heavier.json",
        text.replace(r#""weight":9"#, r#""weight":90"#),
    );
    place
        .run("founding sign heavier.json --as lab-2 --ledger old")
        .exits(12);
    let signed = place.ok(&format!("founding sign {founding} --as lab-2 --ledger old"));
    assert!(
        signed.stdout.says("repeats `althing migrate`"),
        "{signed:#?}"
    );

    let report = migrate(&place, "--as clinic --approve");
    assert_eq!(subjects(&report, "open"), ["triage", "future", "scheduler"]);
    place.run("check urn:agent:scheduler --kind agent").exits(3);
    assert_eq!(place.json_lines("records find").len(), 3);
    place.ok("vote urn:model:future reject --as lab-2");
    let report = migrate(&place, "--as lab-2 --approve");
    assert_eq!(subjects(&report, "granted"), ["triage", "scheduler"]);
    assert_eq!(subjects(&report, "awaiting-parent"), ["helper"]);

    // A later round must not undo a revocation.
    place.ok("propose revoke-delegation urn:agent:helper --title Stop --approve --as clinic");
    migrate(&place, "--approve");
    place.ok("check urn:agent:assistant --kind delegation");
    place
        .run("check urn:agent:helper --kind delegation")
        .exits(3);
}

#[test]
fn a_spent_budget_postpones_proposals() {
    let place = installation();
    migrate(&place, "");
    for signer in ["clinic", "lab-2"] {
        place.ok(&format!("vote urn:agent:scheduler approve --as {signer}"));
    }
    let vote = |round| {
        place.run(&format!(
            "vote urn:model:future abstain --rationale {round} --as clinic"
        ))
    };
    assert!((0..=100).any(|round| vote(round).code == 3));
    assert_eq!(
        subjects(&migrate(&place, "--as clinic"), "not-proposed"),
        ["assistant"]
    );
    place.wait_days(1);
    assert!(subjects(&migrate(&place, "--as clinic"), "open").contains(&"assistant"));
}

#[test]
fn a_suspended_member_is_left_out_and_other_directories_are_left_alone() {
    let place = installation();
    let report = place.json(&format!(
        "migrate '{}' --out other",
        fixture("histories/overturned").display()
    ));
    let nodes = read_json(fixture("histories/overturned/expected.json"));
    let active = nodes["nodes"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|node| node["status"] == "active");
    assert_eq!(
        report["missing"],
        active.map(|node| node["name"].clone()).collect::<Value>()
    );
    assert!(report["differences"].to_string().contains("was suspended"));
    for (out, code) in [("old", 2), ("old/new", 2), ("keys", 2), ("other", 12)] {
        place.run(&format!("migrate old --out {out}")).exits(code);
    }
}

#[test]
fn the_new_ledger_can_take_the_old_ones_path() {
    let place = installation();
    migrate(&place, "");
    place.ok("verify --state state");
    let old_pin = contents(&fixture("installation/state"))
        .pop_first()
        .unwrap()
        .1;
    let path_pin = contents(&place.path("state/paths")).pop_first().unwrap().0;
    fs::write(path_pin, old_pin).unwrap();
    place.ok("verify --state state");
}
