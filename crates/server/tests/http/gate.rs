//! Forward authentication.

use std::time::{Duration, Instant};

use althing::records::{RecordQuery, RecordsError};
use althing::testing::actions;
use althing_server::TokenScope;

use super::harness::{Group, Server};
use crate::support::waiting::TIMEOUT;

const TRIAGE: &str = "/v1/gate?kind=model&subject=triage";

#[test]
fn the_status_is_the_decision_for_any_method() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens");
    let bearer = group.token(&[TokenScope::Check]);
    let token = ("x-althing-token", bearer.split_once(' ').unwrap().1);
    let headers = [token, ("authorization", "Bearer sk-application")];
    let expect = |status| {
        for method in ["GET", "POST", "PUT", "DELETE", "OPTIONS", "PROPFIND"] {
            server.ask(method, TRIAGE, &headers, "").is(status);
        }
    };
    expect(403);
    group.pass(actions::authorize("triage"));
    expect(200);
    for wrong in [
        ("x-althing-token", "wrong"),
        ("authorization", bearer.as_str()),
    ] {
        server.ask("GET", TRIAGE, &[wrong], "").is(503);
    }
    for extra in ["subject=other", "at=5", "context=prod"] {
        server
            .ask("GET", &format!("{TRIAGE}&{extra}"), &headers, "")
            .is(503);
    }
    group.pass(actions::revoke("triage"));
    expect(403);
    let error = &server.ask("GET", TRIAGE, &headers, "").json()["error"];
    assert_eq!(error["code"], "revoked");
    assert!(
        error["message"]
            .as_str()
            .unwrap()
            .contains("urn:model:triage")
    );
}

#[test]
fn a_flood_of_denials_is_counted_in_few_records() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    group.pass(actions::revoke("triage"));
    let server = Server::start(&group, "");
    for number in 0..300 {
        server
            .ask("GET", &format!("{TRIAGE}-{number}"), &[], "")
            .is(403);
        server.ask("GET", TRIAGE, &[], "").is(403);
    }
    let started = Instant::now();
    let mut events = Vec::new();
    while events
        .iter()
        .map(althing::records::RecordEvent::count)
        .sum::<u64>()
        != 600
    {
        assert!(started.elapsed() < TIMEOUT, "{events:?}");
        std::thread::sleep(Duration::from_millis(100));
        events.clear();
        let found = RecordQuery::default().search(&group.dir.join("ledger"), |record| {
            events.extend(record.event());
            Ok::<(), RecordsError>(())
        });
        found.unwrap();
    }
    assert!(events.len() < 200, "{}", events.len());
    events.retain(|event| event.subject() == Some(&actions::model("triage")));
    assert_eq!(events.iter().map(|event| event.count()).sum::<u64>(), 300);
}

#[test]
fn a_denial_has_the_described_media_type_and_fields() {
    let group = Group::new();
    let server = Server::start(&group, "");
    let description = server.get("/openapi.json");
    let content = &description["paths"]["/v1/gate"]["get"]["responses"]["default"]["content"];
    let denial = server.ask("GET", TRIAGE, &[], "").is(403);
    let schema = &content[denial.header("content-type").unwrap()]["schema"];
    let fields = |object: &serde_json::Value| {
        let keys = object.as_object().unwrap().keys();
        keys.cloned().collect::<std::collections::BTreeSet<_>>()
    };
    let described = &schema["properties"]["error"]["properties"];
    assert_eq!(fields(described), fields(&denial.json()["error"]));
}
