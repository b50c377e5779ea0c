//! Records of what services did.

use std::thread::sleep;
use std::time::Duration;

use althing::testing::actions;

use crate::harness::{Group, Server};

#[test]
fn what_a_service_did_is_recorded_and_signed_into_the_ledger() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let record = |subject: &str, log: &str| {
        let path = format!("/v1/records/prediction?subject=urn:model:{subject}");
        let headers = [("content-type", "application/json")];
        let answer = server.ask("POST", &path, &headers, log).is(200).json();
        let count = |name: &str| answer[name].as_u64().unwrap();
        (count("recorded"), count("denied"))
    };
    assert_eq!(record("triage", "{\"risk\":NaN}\n\n{\"risk\":1}\n"), (2, 0));
    assert_eq!(record("other", "no JSON"), (1, 1));
    let (path, json) = (
        "/v1/records/follow-up",
        [("content-type", "application/json")],
    );
    server
        .ask("POST", path, &json, "{\n  \"patient\": \"Anna\"\n}")
        .is(400);
    drop(server);
    let _server = Server::start(&group, "signs");
    let anchor = || {
        let records = &group.ledger.view().unwrap().state.records;
        let logs = records.values().next()?;
        logs.values().next().map(|it| it.size)
    };
    let mut waited = 0;
    while anchor().is_none() {
        sleep(Duration::from_millis(20));
        waited += 1;
        assert!(waited < 1_000, "nobody signs");
    }
    assert_eq!(anchor(), Some(3));
}

#[test]
fn what_a_member_used_is_for_its_own_people_to_see() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let json = [("content-type", "application/json")];
    for (subject, log) in [("triage", "1"), ("shadow", "1\n2")] {
        let path = format!("/v1/records/prediction?subject=urn:model:{subject}");
        server.ask("POST", &path, &json, log).is(200);
    }
    let session = server.ask("POST", "/v1/session", &json, &group.login(1));
    let session = format!("Bearer {}", session.json()["token"].as_str().unwrap());
    let (own, other) = (vec![], vec![("authorization", session.as_str())]);
    let said =
        "urn:model:shadow made 2 predictions that the group had not allowed: 2 without any grant.";
    let subject = "/authorizations?kind=model&subject=urn:model:shadow";
    for (path, shown) in [
        ("/v1/status", said),
        ("/feed.atom", said),
        ("/", said),
        ("/authorizations", "urn:model:shadow"),
        (
            subject,
            "2 predictions in the last 90 days; 2 were not allowed",
        ),
        ("/metrics", "althing_unauthorized_uses 2\n"),
        ("/uses.csv", ",model,urn:model:shadow,no-grant,2\n"),
        ("/uses.csv", ",model,urn:model:triage,granted,1\n"),
    ] {
        let ask = |headers: &[(&str, &str)]| server.ask("GET", path, headers, "");
        assert!(ask(&own).is(200).text().contains(shown), "{path}");
        let answer = ask(&other);
        let expected = if path == "/uses.csv" { 403 } else { 200 };
        assert_eq!(answer.status, expected, "{path}");
        assert!(!answer.text().contains(shown), "{path}");
    }
}
