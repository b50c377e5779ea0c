//! Members, clients and servers that are older than the previous release.

use std::io::Write as _;

use althing::internal::side_files::REPLICAS;
use serde_json::{Value, json};

use super::Year;
use super::following::{group, read_token};
use crate::harness::ran;
use crate::support::http::{Request, mock, response};
use crate::support::waiting::eventually;

/// What `at` knows of a member's confirmation of the latest stop.
fn outcome(group: &Year, at: &str, member: &str) -> Value {
    let status = group.json(at, "status");
    let mut members = status["confirmations"][0]["members"]
        .as_array()
        .unwrap()
        .iter();
    members.find(|it| it["member"] == member).unwrap()["outcome"].clone()
}

#[test]
fn an_old_replica_gets_the_stop_but_its_leases_are_refused_and_its_member_does_not_confirm() {
    let group = group();
    let token = read_token(&group, "a");
    let address = group.url("a").replace("http://", "");
    let send = |route: &str, version: &str, body: &Value| {
        let request = Request::unchunked(route)
            .json(&body.to_string())
            .bearer(&token);
        request
            .header("user-agent", &format!("althing/{version}"))
            .send(&address)
    };
    let leases = json!({"leases": [{
        "id": "00000000-0000-4000-8000-000000000001", "point": "run", "kind": "model", "subject": "urn:m:x",
        "context": {}, "entry": 1, "machine": "ward-3", "started_at": "2025-01-01T00:00:00.000000Z",
        "is_recorded": false,
    }]});
    let nothing = json!({"leases": []});
    assert_eq!(send("POST /v1/leases", "0.1.11", &nothing).status, 200);

    let refused = send("POST /v1/leases", "0.1.2", &leases);
    assert_eq!(refused.json()["code"], "client.upgrade-required");
    let listed = group.json("a", "leases");
    assert_eq!(listed["leases"], json!([]));
    assert_eq!(listed["machines"][0]["name"], "ward-3");
    assert_eq!(listed["machines"][0]["outdated_version"], "0.1.2");

    group.decide("revoke-model urn:m:x", &["a", "b"]);
    let entries = send("GET /v1/entries?after=1", "0.1.2", &Value::Null);
    assert!(entries.text().contains("authorization_revoked"));
    let stops = send("GET /v1/stops?version=0.1.2", "0.1.2", &Value::Null);
    assert_eq!(stops.status, 200);
    eventually(|| outcome(&group, "b", "b") == "nothing-running");
    assert_eq!(outcome(&group, "a", "a"), "unconfirmed");

    // The upgraded replica sends its lease again, now with a report.
    let mut upgraded = leases.clone();
    upgraded["replica"] = json!({"id": "00000000-0000-4000-8000-000000000002", "stops": {}});
    assert_eq!(send("POST /v1/leases", "0.1.11", &upgraded).status, 200);
    let listed = group.json("a", "leases");
    let [machine] = listed["machines"].as_array().unwrap().as_slice() else {
        panic!("{listed}");
    };
    assert_eq!(machine["outdated_version"], Value::Null);
    assert_eq!(listed["leases"].as_array().unwrap().len(), 1);
}

#[test]
fn an_old_members_confirmation_counts_only_once_it_has_upgraded() {
    let group = group();
    let dir = group.one("b").home.join("althing-ledger");
    let member = group.json("b", "members show c")["id"].clone();
    let note_version = |version: &str| {
        let seen = json!({"at": "2025-01-01T00:00:00.000000Z", "version": version});
        let roster = json!({member.as_str().unwrap(): seen});
        REPLICAS.store(&dir, &roster).unwrap();
    };

    note_version("0.1.10");
    group.decide("revoke-model urn:m:x", &["a", "c"]);
    eventually(|| {
        group.ok("c", "status");
        outcome(&group, "a", "c") == "nothing-running"
    });
    eventually(|| outcome(&group, "b", "a") == "nothing-running");
    assert_eq!(outcome(&group, "b", "c"), "unconfirmed");

    note_version("0.1.11");
    eventually(|| outcome(&group, "b", "c") == "nothing-running");
}

#[test]
fn an_old_servers_yes_is_refused_and_its_denial_counts() {
    let group = Year::begin(&["z"]);
    for (reason, fields, exit, code) in [
        ("granted", json!({"overridden": false}), 0, None),
        ("granted", json!({}), 1, Some("server.upgrade-required")),
        (
            "granted",
            json!({"overridden": false, "host_age_seconds": 5, "staleness_seconds": 5}),
            0,
            None,
        ),
        (
            "granted",
            json!({"overridden": false, "host_age_seconds": 5}),
            1,
            Some("server.upgrade-required"),
        ),
        ("revoked", json!({"host_age_seconds": 5}), 3, None),
    ] {
        let mut answer = json!({
            "allowed": reason == "granted", "reason": reason, "sentence": "", "obligations": {}, "outside": [],
            "as_of_seq": 1, "kind": "model", "subject": "urn:m:x", "at": "2025-01-01T00:00:00.000000Z",
        });
        for (name, value) in fields.as_object().unwrap() {
            answer[name] = value.clone();
        }
        let url =
            mock(move |_, client| drop(client.write_all(&response(200, &answer.to_string()))));

        let line = "check urn:m:x --kind model --json";
        let output = group.command("z", line).env("ALTHING_URL", url).output();
        let checked = ran(line, output.unwrap()).exits(exit).json();
        assert_eq!(checked["error"]["code"].as_str(), code, "{fields}");
    }
}
