//! A route that reads the group gives the same answer before and after the due events are written.

use std::collections::BTreeMap;

use althing::ledger::clock::system_time;
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Action, Decision, KeyAlgorithm, Policy};
use serde_json::{Value, json};

use super::harness::{Group, Server};

/// The routes that describe the entries themselves or the server, and those that only peers call.
const NOT_ABOUT_THE_GROUP: [&str; 20] = [
    "/.well-known/althing",
    "/healthz",
    "/metrics",
    "/openapi.json",
    "/readyz",
    "/v1/candidacy",
    "/v1/checkpoint",
    "/v1/checkpoints",
    "/v1/cluster",
    "/v1/entries",
    "/v1/events",
    "/v1/evidence/{seq}",
    "/v1/instance",
    "/v1/log",
    "/v1/log/{seq}",
    "/v1/peers/news",
    "/v1/proofs/consistency",
    "/v1/proofs/inclusion",
    "/v1/segments",
    "/v1/segments/{name}",
];

/// The fields that describe the entries or the server, or hold the time of the request.
const CHANGING_FIELDS: [&str; 9] = [
    "as_of",
    "as_of_seq",
    "at",
    "checkpoint",
    "entries",
    "head",
    "health",
    "seq",
    "state_hash",
];

fn without_changing_fields(answer: &mut Value) {
    match answer {
        Value::Object(fields) => {
            fields.retain(|name, _| !CHANGING_FIELDS.contains(&name.as_str()));
            fields.values_mut().for_each(without_changing_fields);
        }
        Value::Array(items) => items.iter_mut().for_each(without_changing_fields),
        _ => {}
    }
}

/// A feed has the time of the request before its author, and a calendar has it in each event.
fn without_request_time(text: &str) -> Value {
    let text = text.split_once("<author>").map_or(text, |(_, rest)| rest);
    let lines = text.lines().filter(|line| !line.starts_with("DTSTAMP"));
    json!(Vec::from_iter(lines))
}

fn answers(history: &TestGroup) -> BTreeMap<String, Value> {
    let group = Group::with_history(history);
    let server = Server::start(&group, "read-only");
    let state = &group.ledger.view().unwrap().state;
    let vote = state.proposals.iter().next().unwrap().id;

    let description = server.get("/openapi.json");
    let mut answers = BTreeMap::new();
    for (route, methods) in description["paths"].as_object().unwrap() {
        if methods.get("get").is_none() || NOT_ABOUT_THE_GROUP.contains(&route.as_str()) {
            continue;
        }
        let path = match route.as_str() {
            "/v1/check" | "/v1/gate" | "/v1/why" => {
                format!("{route}?subject=urn:model:triage&kind=model")
            }
            "/v1/nodes/{id}" => "/v1/nodes/successor".to_owned(),
            _ => route.replace("{id}", &vote.to_string()),
        };
        let answer = server.ask("GET", &path, &[], "").is(200);
        let mut body = serde_json::from_slice(&answer.body)
            .unwrap_or_else(|_| without_request_time(&answer.text()));
        without_changing_fields(&mut body);
        answers.insert(path, body);
    }

    let entries = group.ledger.view().unwrap().state.entries;
    assert_eq!(entries, history.state.entries, "the server has written");
    answers
}

#[test]
fn every_route_answers_the_same_before_and_after_the_due_events_are_written() {
    // The deadlines were about an hour ago, and the ballots an hour before that. A host distrusts its clock if the last
    // entry is more than a day old.
    const HOUR: u64 = 3_600;
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut history = TestGroup::signing(signatures, Policy::default(), &[1; 5]);
    let age = (system_time().as_micros() - history.now.as_micros()) / 1_000_000;
    history.wait(age - (30 * 24 + 1) * HOUR);

    let mut change = history.change(4, 1);
    change.name = Some("successor".parse().unwrap());
    let change = history.propose(0, Action::ChangeNode(change));
    history.wait(60);
    let admission = history.add(1);
    let admission = history.propose(0, admission);
    history.wait(23 * 24 * HOUR - 30);
    let grant = history.propose(0, actions::authorize("triage"));
    history.propose(0, actions::authorize("lapses"));
    history.wait((7 * 24 - 1) * HOUR);
    for vote in [change, admission, grant] {
        for member in 0..3 {
            history.vote(member, vote, Decision::Approve).unwrap();
        }
    }
    assert_eq!(history.state.proposals.open().count(), 4);
    let before = answers(&history);

    history.wait(2 * HOUR);
    assert_eq!(history.state.proposals.open().count(), 0);
    let after = answers(&history);

    assert!(before.len() >= 15, "{:?}", before.keys());
    let differing = before
        .iter()
        .filter(|(path, answer)| after[*path] != **answer);
    let differing = differing.map(|(path, answer)| format!("{path}\n{answer}\n{}", after[path]));
    let differing = Vec::from_iter(differing);
    assert!(differing.is_empty(), "{}", differing.join("\n\n"));
}
