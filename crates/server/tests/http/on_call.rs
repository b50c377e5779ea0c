//! The person on call can stop, and nothing else.

use althing::rules::action::FreezeTarget;
use althing::testing::actions;
use althing::{Action, Decision, ProposalId};
use althing_server::TokenScope;
use althing_server::tokens::TokenBinding;
use serde_json::json;

use super::board::OWN_PAGE;
use super::every_route::paths;
use super::harness::{Answer, Group, Server};
use crate::support::http::Request;

fn stop_token(group: &Group) -> String {
    let member = group.ledger.view().unwrap().state.host.node;
    let binding = TokenBinding::default().with_member(member);
    let name = "tester".parse().unwrap();
    let created = group
        .tokens()
        .create_bound(name, vec![TokenScope::Stop], None, binding);
    format!("Bearer {}", created.unwrap().secret)
}

fn entries(group: &Group) -> u64 {
    group.ledger.view().unwrap().state.entries
}

fn vote(server: &Server, token: &str, id: ProposalId, decision: &str) -> Answer {
    let body = json!({"decision": decision}).to_string();
    server.post(&format!("/v1/proposals/{id}/votes"), token, &body)
}

fn lift(name: &str) -> Action {
    let target = FreezeTarget::Subject(actions::model(name));
    Action::LiftFreeze { target }
}

/// A group in which one more statement of the server's member would allow something, with the votes that it could
/// go to: an approval, a lift, and a revocation that the member has proposed and approved.
fn tempting_group() -> (Group, [ProposalId; 3]) {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    group.pass(actions::authorize("frozen"));
    group.pass(actions::freeze("frozen", 3));
    let approval = group.open(actions::authorize("new"));
    let lift = group.open(lift("frozen"));
    for id in [approval, lift] {
        let ballot = group.ballot(1, id, Decision::Approve);
        group.ledger.submit(ballot).unwrap();
    }

    group.keys.swap(0, 1);
    let revocation = group.open(actions::revoke("triage"));
    group.keys.swap(0, 1);
    let ballot = group.ballot(0, revocation, Decision::Approve);
    group.ledger.submit(ballot).unwrap();
    (group, [approval, lift, revocation])
}

/// Every path, with each of the votes where a path takes an id. The event stream is left out, because it has no end.
fn paths_about(server: &Server, votes: &[ProposalId]) -> Vec<String> {
    let mut all = Vec::new();
    for path in paths(server) {
        if path.contains("/proposals/id") {
            let with_id = |id| path.replace("/proposals/id", &format!("/proposals/{id}"));
            all.extend(votes.iter().map(with_id));
        } else if path != "/v1/events" {
            all.push(path);
        }
    }
    all
}

/// Tries every route with bodies that would allow something, until one changes the ledger or a block.
fn first_change(group: &Group, token: &str, votes: &[ProposalId; 3]) -> Option<String> {
    let server = Server::start(group, "signs tokens");
    let before = entries(group);
    let [approval, lifting, _] = votes;
    let form = "application/x-www-form-urlencoded";
    let propose = |action: Action| json!({"action": action, "title": "A title"}).to_string();
    let bodies = [
        ("application/json", propose(actions::authorize("other"))),
        ("application/json", propose(lift("frozen"))),
        (
            "application/json",
            json!({"decision": "approve"}).to_string(),
        ),
        (
            "application/json",
            json!({"decision": "reject"}).to_string(),
        ),
        (
            "application/json",
            json!({"decision": "abstain"}).to_string(),
        ),
        ("application/json", "{}".to_owned()),
        (form, "decision=approve".to_owned()),
        (form, "decision=reject".to_owned()),
        (form, format!("{approval}=approve&{lifting}=approve")),
        (
            form,
            "kind=authorize_model&subject=other&title=A+title".to_owned(),
        ),
        (
            form,
            "kind=lift_freeze&subject=urn:model:frozen&title=A+title".to_owned(),
        ),
        (form, String::new()),
    ];

    for path in paths_about(&server, votes) {
        for (kind, body) in &bodies {
            // That route takes only the subject from the body, and stops it.
            if path == "/stop" && body.contains("subject=urn") {
                continue;
            }
            let headers = [OWN_PAGE, ("authorization", token), ("content-type", kind)];
            let request = Request::new(&format!("POST {path}")).body(body);
            let request = headers.iter().fold(request, |request, (name, value)| {
                request.header(name, value)
            });
            request.send(&server.address);
            if entries(group) != before {
                return Some(format!("POST {path} {body}"));
            }
        }
    }
    None
}

#[test]
fn a_stop_token_allows_nothing_on_any_route() {
    let (group, votes) = tempting_group();
    assert_eq!(first_change(&group, &stop_token(&group), &votes), None);

    // The same requests do change the ledger if the token may sign.
    let signing = group.token(&[TokenScope::Sign]);
    assert!(first_change(&group, &signing, &votes).is_some());
}

#[test]
fn a_stop_token_is_a_read_token_on_every_route_that_signs_no_stop() {
    let (group, votes) = tempting_group();
    let [stopping, reading] = [stop_token(&group), group.token(&[TokenScope::Read])];
    let server = Server::start(&group, "signs tokens");

    let mut differences = Vec::new();
    for path in paths_about(&server, &votes) {
        for method in ["GET", "POST"] {
            let seen = |token: &str| {
                let headers = [OWN_PAGE, ("authorization", token)];
                let answer = server.ask(method, &path, &headers, "");
                // These change with each request, and the archive is not text.
                let varies =
                    ["/metrics", "/ledger.zip", "/login/challenge", "/v1/stops"].contains(&&*path);
                let has_body = answer.status == 200 && !varies;
                let mut text = if has_body {
                    answer.text()
                } else {
                    String::new()
                };
                text.retain(|it| !it.is_ascii_digit());
                (answer.status, text)
            };
            if seen(&stopping) != seen(&reading) {
                differences.push(format!("{method} {path}"));
            }
        }
    }

    let [approval, lift, revocation] = votes;
    let mut expected = vec![format!("GET /proposals/{revocation}")];
    expected.extend(["/propose", "/stop", "/v1/proposals"].map(|path| format!("POST {path}")));
    for id in [approval, lift, revocation] {
        expected.push(format!("POST /proposals/{id}"));
        expected.push(format!("POST /v1/proposals/{id}/votes"));
    }
    differences.sort();
    expected.sort();
    assert_eq!(differences, expected);
}

#[test]
fn a_stop_token_stops_and_objects_but_replaces_no_approval() {
    let mut group = Group::new();
    for name in ["triage", "billing"] {
        group.pass(actions::authorize(name));
    }
    let disputed = group.open(actions::revoke("billing"));
    let token = stop_token(&group);
    let server = Server::start(&group, "signs tokens");
    vote(&server, &token, disputed, "abstain").is(403);
    vote(&server, &token, disputed, "reject").is(200);

    let headers = [OWN_PAGE, ("authorization", &*token)];
    let path = "/stop?subject=urn:model:triage";
    let page = server.ask("GET", path, &headers, "").is(200).text();
    assert!(page.contains("action=\"/stop?"));
    server.ask("POST", path, &headers, "").is(303);

    let view = group.ledger.view().unwrap();
    let own = Vec::from_iter(view.state.proposals.open().filter(|it| it.id != disputed));
    assert_eq!(own.len(), 2);
    for stop in own {
        assert!(view.state.has_approved(stop, view.state.host.node));
        vote(&server, &token, stop.id, "reject").is(403);
    }
}

#[test]
fn an_open_server_lets_nobody_stop_without_a_token() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "signs");
    let before = entries(&group);
    let answer = server.ask("POST", "/stop?subject=urn:model:triage", &[OWN_PAGE], "");
    assert_eq!((answer.status, entries(&group)), (401, before));
}
