//! What holds for every route, including those that are added later.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use althing::testing::actions;
use althing_server::TokenScope;
use althing_server::tokens::TokenBinding;

use super::harness::{Answer, Group, Server};

/// Axum can't list a router's paths, so those outside the OpenAPI document are taken from the source.
pub fn paths(server: &Server) -> BTreeSet<String> {
    let source = include_str!("../../src/pages/mod.rs");
    let undescribed = source
        .split('"')
        .filter(|text| text.starts_with('/') && !text.contains(' '));
    let document = server.get("/openapi.json");
    let described = document["paths"].as_object().unwrap().keys();
    let all = described.map(String::as_str).chain(undescribed);
    all.map(|path| path.replace(['{', '}'], "")).collect()
}

/// Reads only the head of a response, because an event stream has no end.
fn head(stream: TcpStream, route: &str) -> Answer {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        let read = reader.read_line(&mut head);
        assert!(read.is_ok_and(|count| count > 0), "{route}: no answer");
    }
    Answer::parse(head.as_bytes()).unwrap()
}

#[test]
fn no_route_may_be_cached_or_waits_for_a_slow_body() {
    let group = Group::new();
    let server = Server::start(&group, "signs tokens patience=2");
    let token = group.token(&TokenScope::ALL);
    let paths = paths(&server);

    let mut outcomes = BTreeSet::new();
    for (method, kind) in [
        ("GET", "json"),
        ("POST", "json"),
        ("POST", "x-www-form-urlencoded"),
    ] {
        // All requests are sent first, so that they wait for the time limit together.
        let mut unfinished = Vec::new();
        for path in &paths {
            let route = format!("{method} {path}");
            let request = format!(
                "{route} HTTP/1.1\r\nhost: localhost\r\nauthorization: {token}\r\n\
                 content-type: application/{kind}\r\ncontent-length: 9\r\n\r\nx"
            );
            let mut stream = server.connect();
            stream.write_all(request.as_bytes()).unwrap();
            unfinished.push((route, stream));
        }

        for (route, stream) in unfinished {
            let answer = head(stream, &route);
            let expected = if route.starts_with("GET /assets/") && answer.status == 200 {
                "public, max-age=31536000, immutable"
            } else {
                "no-store"
            };
            assert_eq!(answer.header("cache-control"), Some(expected), "{route}");
            outcomes.insert(format!("{route} {}", answer.status));
        }
    }

    for expected in [
        "GET /assets/version/page.css 200",
        "GET /v1/events 200",
        "POST /join/secret 408",
        "POST /join/secret/passkey 408",
        "POST /login 408",
        "POST /login/key 408",
        "POST /login/passkey 408",
        "POST /v1/removal 408",
        "POST /v1/session 408",
        "POST /v1/statements 408",
    ] {
        assert!(outcomes.contains(expected), "{expected}: {outcomes:#?}");
    }
}

#[test]
fn a_proposing_token_is_a_check_token_on_every_route_but_its_own() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let member = group.ledger.view().unwrap().state.host.node;
    let binding = TokenBinding::default()
        .with_member(member)
        .with_proposals_for(actions::model("triage"));
    let created = group.tokens().create_bound(
        "ci".parse().unwrap(),
        vec![TokenScope::Check],
        None,
        binding,
    );
    let proposing = format!("Bearer {}", created.unwrap().secret);
    let checking = group.token(&[TokenScope::Check]);
    let server = Server::start(&group, "signs tokens");
    let body = r#"{"action": {"renew": {"subject": "triage"}}}"#;

    let mut differences = Vec::new();
    let mut successes = Vec::new();
    for path in paths(&server) {
        let query = match path.as_str() {
            "/v1/check" | "/v1/gate" => "?subject=triage",
            _ => "",
        };
        for (method, body) in [("GET", ""), ("POST", body)] {
            let status = |token: &str| {
                let headers = [
                    ("authorization", token),
                    ("x-althing-token", token.trim_start_matches("Bearer ")),
                ];
                server
                    .ask(method, &format!("{path}{query}"), &headers, body)
                    .status
            };
            let own = status(&proposing);
            if own != status(&checking) {
                differences.push(format!("{method} {path}"));
            }
            if own == 200 && status("Bearer unknown") != 200 {
                successes.push(format!("{method} {path}"));
            }
        }
    }

    assert_eq!(differences, ["POST /v1/proposal-requests"]);
    assert_eq!(
        successes,
        [
            "GET /v1/check",
            "GET /v1/gate",
            "POST /v1/gate",
            "POST /v1/proposal-requests"
        ]
    );
}
