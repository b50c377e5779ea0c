//! The schemas of the OpenAPI document. `conformance` holds each answer in these tests to them.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use althing::ledger::clock::system_time;
use althing::rules::statement::StatementContent;
use althing::testing::actions;
use althing::{Action, Decision, Digest, ProposalId, Statement};
use althing_server::TokenScope;
use althing_server::tokens::TokenBinding;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::conformance::{DESCRIPTION, other_fields, types};
use super::described::contradict;
use super::harness::{Group, Server};
use crate::support::waiting::TIMEOUT;

/// The only values whose shape the document leaves open.
const FREE_FORM: [&str; 9] = [
    "Proposal.parameters",
    "ProposalDraft.parameters",
    "ProposalResponse.parameters",
    "ProposalView.parameters",
    "describeService 200",
    "exportTraces body",
    "recordState body",
    "recordUse body",
    "withdrawProposal body",
];

/// Every schema that the document names or that a route has, with its place.
fn top_schemas() -> Vec<(String, &'static Value)> {
    let entries = |value: &'static Value| value.as_object().into_iter().flatten();
    let components = &DESCRIPTION["components"];
    let named = entries(&components["schemas"]).map(|(name, schema)| (name.clone(), schema));

    let mut bodies = vec![("Problem".to_owned(), &components["responses"]["Problem"])];
    for (_, operation) in entries(&DESCRIPTION["paths"]).flat_map(|(_, route)| entries(route)) {
        let id = operation["operationId"].as_str().unwrap();
        let responses = entries(&operation["responses"]);
        bodies.extend(responses.map(|(status, response)| (format!("{id} {status}"), response)));
        bodies.push((format!("{id} body"), &operation["requestBody"]));
    }

    let of_routes = bodies.into_iter().flat_map(|(place, body)| {
        entries(&body["content"]).map(move |(_, content)| (place.clone(), &content["schema"]))
    });
    named.chain(of_routes).collect()
}

/// Collects the places at which a client would get a value, an object or an array's items without a type.
fn find_untyped(place: &str, schema: &Value, found: &mut Vec<(String, Value)>) {
    let alternatives = schema["oneOf"].as_array().or(schema["anyOf"].as_array());
    let (types, others) = (types(schema), other_fields(schema));
    let is_untyped = if types.contains(&"object") {
        others.map_or(schema["properties"].is_null(), Value::is_boolean)
    } else {
        types.is_empty() && alternatives.is_none() && schema["$ref"].is_null()
    };
    if is_untyped {
        found.push((place.to_owned(), schema["description"].clone()));
    }

    for alternative in alternatives.into_iter().flatten() {
        find_untyped(place, alternative, found);
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        find_untyped(&format!("{place}.{name}"), field, found);
    }
    if let Some(values) = others.filter(|values| values.is_object()) {
        find_untyped(&format!("{place}.*"), values, found);
    }
    if types.contains(&"array") {
        find_untyped(&format!("{place}[]"), &schema["items"], found);
    }
}

#[test]
fn only_free_form_values_have_no_type() {
    let mut untyped = Vec::new();
    for (place, schema) in top_schemas() {
        find_untyped(&place, schema, &mut untyped);
    }

    let places = BTreeSet::from_iter(untyped.iter().map(|(place, _)| place.as_str()));
    assert_eq!(places, FREE_FORM.into());
    for (place, description) in &untyped {
        let description = description.to_string().to_lowercase();
        assert!(description.contains("free-form"), "{place}: {description}");
    }
}

/// The Python generator accepts only the first of several constant alternatives, and raises an error for the others.
#[test]
fn no_choice_of_names_is_written_as_alternatives() {
    let is_choice = |schema: &Value| {
        let alternatives = schema["oneOf"].as_array().into_iter().flatten();
        alternatives.filter(|it| it["type"] == "string").count() > 1
    };
    let choices = top_schemas().into_iter().filter(|(_, it)| is_choice(it));
    let places = Vec::from_iter(choices.map(|(place, _)| place));
    assert_eq!(places, Vec::<String>::new());

    let point = &DESCRIPTION["components"]["schemas"]["EnforcementPoint"];
    assert_eq!(point["type"], "string");
    assert!(
        point["examples"]
            .as_array()
            .unwrap()
            .contains(&json!("mcp"))
    );
}

/// If two types have one name, the second gets a number, and which one that is depends on the order of the routes.
#[test]
fn no_schema_has_a_numbered_name() {
    let names = DESCRIPTION["components"]["schemas"]
        .as_object()
        .unwrap()
        .keys();
    let numbered = names.filter(|name| name.ends_with(|last: char| last.is_ascii_digit()));
    assert_eq!(Vec::from_iter(numbered), Vec::<&String>::new());
}

/// Has all members decide something.
fn decide(group: &mut Group, action: Action, decision: Decision) -> ProposalId {
    let id = group.open(action);
    for member in 0..3 {
        let ballot = group.ballot(member, id, decision);
        group.ledger.submit(ballot).unwrap();
    }
    id
}

/// Whether a field has something in it, so that the schema of its content was put to the test.
fn is_filled(value: &Value) -> bool {
    !value.is_null() && *value != json!([])
}

#[test]
fn the_answers_about_an_eventful_group_fit_their_schemas() {
    let mut group = Group::new();
    let grant = group.pass(actions::authorize("triage"));
    let stopped = group.pass(actions::authorize("old"));
    group.pass(actions::authorize_agent("helper"));
    group.pass(actions::authorize("revoked"));
    group.pass(actions::revoke("revoked"));
    decide(&mut group, actions::authorize("rejected"), Decision::Reject);
    let open = group.open(actions::authorize("other"));

    let operator = TokenBinding::default().with_operator();
    let (name, scopes) = ("all".parse().unwrap(), TokenScope::ALL.to_vec());
    let token = group.tokens().create_bound(name, scopes, None, operator);
    let token = format!("Bearer {}", token.unwrap().secret);
    let server = Server::start(&group, "signs");
    let post =
        |path: &str, body: Value| server.post(path, &token, &body.to_string()).is(200).json();
    let get = |path: &str| {
        server
            .ask("GET", path, &[("authorization", &token)], "")
            .is(200)
            .json()
    };

    // Work runs, is recorded and is blocked.
    let lease = |number: u8, name: &str, grant: ProposalId| {
        json!({
            "id": format!("00000000-0000-4000-8000-00000000000{number}"),
            "point": "run",
            "kind": "model",
            "subject": actions::model(name),
            "context": {},
            "grant": grant,
            "entry": 1,
            "machine": "ward",
            "started_at": system_time(),
        })
    };
    let waiting = json!({"00000000-0000-4000-8000-000000000003": {
        "kind": "model",
        "subject": actions::model("other"),
        "machine": "ward",
        "cause": "no-grant",
        "outside": [],
        "since": system_time(),
        "renewed_at": system_time(),
    }});
    let leases = [lease(1, "triage", grant), lease(2, "old", stopped)];
    post("/v1/leases", json!({"leases": leases, "waiting": waiting}));
    post(
        "/v1/records/prediction?subject=triage",
        json!({"output": 1}),
    );
    post(
        "/v1/records/prediction?subject=urn:model:unknown",
        json!({"output": 1}),
    );
    post(
        "/v1/blocks",
        json!({"subject": "urn:model:typo", "reason": "Unsafe."}),
    );
    let as_proxy = [("x-althing-token", token.trim_start_matches("Bearer "))];
    server
        .ask("GET", "/v1/gate?subject=urn:model:unknown", &as_proxy, "")
        .is(403);
    server.post("/v1/traces", &token, "[").is(400);

    // The server plans and signs, and the group stops a model that is running.
    for action in [actions::revoke("triage"), actions::authorize("rejected")] {
        let draft = json!({"title": "Signed by the server", "action": action});
        post("/v1/preview", draft.clone());
        assert!(is_filled(&post("/v1/proposals", draft)["plan"]));
    }
    let stop = group.pass(actions::freeze("old", 1));
    contradict(&mut group, 2, open);

    // Confirmations are signed in the background.
    let fields = "attention blocks completeness confirmations ended evidence freezes health leases notices \
                  refused_batches stops unauthorized votes waiting_wrappers";
    let start = Instant::now();
    loop {
        let status = get("/v1/status?node=member-0&after=0");
        let confirmations = post("/v1/confirmations", json!({"has": {stop.to_string(): []}}));
        let empty = Vec::from_iter(
            fields
                .split_whitespace()
                .filter(|name| !is_filled(&status[name])),
        );
        if empty.is_empty() && is_filled(&confirmations["confirmations"]) {
            break;
        }
        assert!(start.elapsed() < TIMEOUT, "{empty:?} {confirmations}");
        thread::sleep(Duration::from_millis(50));
    }

    for route in "authorizations blocks evidence ledger log?limit=1000 nodes stops".split(' ') {
        get(&format!("/v1/{route}"));
    }
    for subject in ["triage", "old", "revoked", "other", "typo"] {
        get(&format!("/v1/check?subject=urn:model:{subject}&files=true"));
        get(&format!("/v1/why?subject=urn:model:{subject}"));
    }
    for proposal in get("/v1/proposals")["proposals"].as_array().unwrap() {
        get(&format!(
            "/v1/proposals/{}",
            proposal["proposal_id"].as_str().unwrap()
        ));
    }
}

/// The header of a peer's request, which is private to `althing-hosting`.
#[derive(PartialEq, Serialize, Deserialize)]
struct PeerHeader(Value);

impl StatementContent for PeerHeader {
    const DOMAIN: &'static str = "althing/peer/v1";
    const MAX_BYTES: usize = 1024;
}

#[test]
fn the_answers_to_a_peer_fit_their_schemas() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    group.pass(actions::freeze("triage", 1));
    let server = Server::start(&group, "signs");
    let (view, key) = (group.ledger.view().unwrap(), &group.keys[1].key);

    let none = Digest::of(b"");
    let parcel = json!({
        "summary": {"term": 0, "entries": 0, "head": none, "stops": none, "addresses": none},
        "has": [],
        "is_diverged": false,
        "elections": [],
        "addresses": [],
        "stops": [],
        "ballots": [],
        "visitors": [],
    });
    let header = PeerHeader(json!({
        "at": system_time(),
        "from": key.node_id(),
        "ledger": view.state.ledger,
        "parcel": Digest::of(parcel.to_string().as_bytes()),
        "to": view.state.host.node,
        "version": env!("CARGO_PKG_VERSION"),
    }));
    let header = key.sign(Statement::new(header).unwrap()).unwrap();
    let request = json!({"header": header, "parcel": parcel}).to_string();
    let reply = server
        .ask("POST", "/v1/peers/exchange", &[], &request)
        .is(200)
        .json();

    let ticket = reply["ticket"].as_str().unwrap();
    let news = server.get(&format!(
        "/v1/peers/news?member={}&ticket={ticket}",
        key.node_id()
    ));
    assert!(news["entries"].as_u64().unwrap() >= view.head.seq);
}
