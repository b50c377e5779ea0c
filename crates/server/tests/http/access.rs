//! Who may do what, and what nobody should send.

use std::io::{BufRead as _, BufReader, Read as _};

use althing::ledger::signing::claim;
use althing::testing::actions;
use althing::{Action, Timestamp};
use althing_server::TokenScope::{Check, Read, Record, Sign, Submit};

use super::board::{log_in, new_key};
use super::harness::{Group, Server};
use crate::support::http::Request;

#[test]
fn a_login_with_a_wrong_date_is_told_the_time_to_retry_with() {
    let group = Group::new();
    let server = Server::start(&group, "signs");
    let json = [("content-type", "application/json")];
    let log_in = |at| server.ask("POST", "/v1/session", &json, &group.login_at(1, at));

    let problem = log_in("2020-01-01T00:00:00.000001Z".parse().unwrap()).json();
    assert_eq!(problem["code"], "session.clock");
    let now: Timestamp = problem["server_time"].as_str().unwrap().parse().unwrap();
    log_in(now).is(200);
}

#[test]
fn a_token_opens_its_scopes_and_nothing_else() {
    let group = Group::new();
    let open = Server::start(&group, "signs");
    let closed = Server::start(&group, "signs tokens");
    let [check, read, submit, sign] = [Check, Read, Submit, Sign].map(|it| group.token(&[it]));
    let wrong = read[..read.len() - 1].to_owned();
    let revoked = group.token(&[Read]);
    group
        .tokens()
        .revoke(revoked.split('_').nth(1).unwrap())
        .unwrap();
    let (question, reading) = ("/v1/check?kind=model&subject=urn:a:b", "GET /v1/nodes");
    let question = format!("GET {question}");
    let (submitting, signing) = ("POST /v1/statements", "POST /v1/proposals");
    let (missing, invalid, scope) = (
        "access.token-missing",
        "access.token-invalid",
        "access.scope",
    );
    let (passed, ok) = ("body.malformed", "");
    for (server, what, token, status, code) in [
        (&open, question.as_str(), "", 200, ok),
        (&open, reading, "", 200, ok),
        (&open, submitting, "", 400, passed),
        (&open, signing, "", 401, missing),
        (&open, reading, &wrong, 401, invalid),
        (&open, reading, &revoked, 401, invalid),
        (&open, reading, "Basic eDp5", 401, invalid),
        (&closed, &question, "", 401, missing),
        (&closed, &question, &check, 200, ok),
        (&closed, &question, &read, 200, ok),
        (&closed, &question, &submit, 403, scope),
        (&closed, reading, &check, 403, scope),
        (&closed, reading, &read, 200, ok),
        (&closed, reading, &sign, 200, ok),
        (&closed, submitting, "", 401, missing),
        (&closed, submitting, &sign, 403, scope),
        (&closed, submitting, &submit, 400, passed),
        (&closed, signing, &submit, 403, scope),
        (&closed, signing, &sign, 400, passed),
        (&closed, "GET /healthz", "", 200, ok),
        (&closed, "GET /readyz", "", 200, ok),
        (&closed, "GET /metrics", "", 401, missing),
        (&closed, "GET /", "", 401, missing),
    ] {
        let (method, path) = what.split_once(' ').unwrap();
        let mut headers = vec![("content-type", "application/json")];
        headers.extend((!token.is_empty()).then_some(("authorization", token)));
        let answer = server.ask(method, path, &headers, "{");
        assert_eq!(
            answer.outcome(),
            (status, code.to_owned()),
            "{what} {token}"
        );
    }
}

#[test]
fn a_stream_goes_on_where_it_was_left_and_ends_with_its_token() {
    let mut group = Group::new();
    let server = Server::start(&group, "tokens");
    let bearer = group.token(&[Read]);
    let mut stream = Request::new("GET /v1/events?after=9")
        .header("authorization", &bearer)
        .header("last-event-id", "1")
        .open(&server.address);
    let mut received = String::new();
    let mut read_to = |text: &str| {
        let mut some = [0; 1 << 16];
        while !received.contains(text) {
            match stream.read(&mut some).unwrap() {
                0 => return false,
                count => received.push_str(&String::from_utf8_lossy(&some[..count])),
            }
        }
        true
    };
    group.open(actions::authorize("triage"));
    assert!(read_to(
        "id: 2\nevent: proposal_created\ndata: {\"v\":1,\"seq\":2,"
    ));
    group
        .tokens()
        .revoke(bearer.split('_').nth(1).unwrap())
        .unwrap();
    group.open(actions::authorize("other"));
    assert!(!read_to("id: 3\n"));
}

#[test]
fn a_machines_session_and_its_stream_end_with_its_key_or_membership() {
    for is_removed in [false, true] {
        let mut group = Group::new();
        let server = Server::start(&group, "machine tokens");
        let [kept, lost] = [1, 2].map(|member| {
            let session = server.ask("POST", "/v1/session", &[], &group.login(member));
            session.is(200).json()["token"].as_str().unwrap().to_owned()
        });
        let stream = Request::unchunked("GET /v1/events").bearer(&lost);
        let mut events = BufReader::new(stream.open(&server.address)).lines();
        assert!(events.next().unwrap().unwrap().contains("200"));

        let node = group.keys[2].key.node_id();
        if is_removed {
            group.pass(Action::RemoveNode { node });
        } else {
            let ledger = group.ledger.view().unwrap().state.ledger;
            let keys = Box::new(claim(&new_key(), None, node, ledger).unwrap());
            group.pass(Action::ReplaceKey { keys });
        }

        let read = |token: &str| {
            Request::new("GET /v1/proposals")
                .bearer(token)
                .send(&server.address)
        };
        read(&lost).is(401);
        read(&kept).is(200);
        group.open(actions::authorize("later"));
        assert!(!events.any(|line| line.unwrap().contains("urn:model:later")));
    }
}

#[test]
fn a_long_poll_gets_no_entry_from_after_its_token_was_revoked() {
    let mut group = Group::new();
    let server = Server::start(&group, "machine tokens");
    let [revoked, other] = [(); 2].map(|()| group.token(&[Read]));
    let mut poll = Request::new("GET /v1/entries?after=1&wait=30")
        .header("authorization", &revoked)
        .open(&server.address);
    // A round trip lets the poll begin first.
    server
        .ask("GET", "/v1/status", &[("authorization", &other)], "")
        .is(200);

    group
        .tokens()
        .revoke(revoked.split('_').nth(1).unwrap())
        .unwrap();
    group.open(actions::authorize("later"));
    let mut answer = String::new();
    poll.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 401"), "{answer}");
}

#[test]
fn only_the_servers_own_member_sees_its_records_without_sign_as() {
    let group = Group::new();
    let server = Server::start(&group, "machine tokens");
    let recorder = group.token(&[Record]);
    server
        .post(
            "/v1/records/prediction?subject=urn:model:shadow",
            &recorder,
            r#"{"output": 1}"#,
        )
        .is(200);

    for (member, is_own) in [(0, true), (1, false)] {
        let cookie = log_in(&server, &group.keys[member].key);
        let get = |path| server.ask("GET", path, &[("cookie", &cookie)], "");
        get("/uses.csv").is(if is_own { 200 } else { 403 });
        assert_eq!(get("/").is(200).text().contains("shadow"), is_own);
    }
}

#[test]
fn hostile_requests_have_clear_answers() {
    let group = Group::new();
    let server = Server::start(&group, "");
    let get = |path: &str, host: &str| {
        format!("GET {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n")
    };
    let post = |kind: &str, more: &str, body: &str| {
        let length = body.len();
        format!(
            "POST /v1/statements HTTP/1.1\r\nhost: localhost\r\ncontent-type: {kind}\r\n{more}\
             content-length: {length}\r\nconnection: close\r\n\r\n{body}"
        )
    };
    let (json, long) = ("application/json", "x".repeat((1 << 20) + 1));
    let endless = format!(
        "POST /v1/statements HTTP/1.1\r\nhost: localhost\r\ncontent-type: {json}\r\n\
         transfer-encoding: chunked\r\nconnection: close\r\n\r\n{}",
        format!("8000\r\n{}\r\n", "x".repeat(0x8000)).repeat(40)
    );
    let garbled = |path: &str| {
        format!(
            "POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: {json}\r\n\
             transfer-encoding: chunked\r\nconnection: close\r\n\r\n1\r\nx\r\nno size\r\n"
        )
    };
    for (name, request, status, code) in [
        ("garbled", garbled("/v1/statements"), 400, "body.incomplete"),
        (
            "garbled by a peer",
            garbled("/v1/peers/exchange"),
            400,
            "body.incomplete",
        ),
        ("too long", post(json, "", &long), 413, "body.too-long"),
        ("too long without saying so", endless, 413, "body.too-long"),
        (
            "deep",
            post(json, "", &"[".repeat(200_000)),
            400,
            "body.malformed",
        ),
        (
            "a form of another site",
            post("text/plain", "", "{}"),
            415,
            "body.type",
        ),
        (
            "another statement",
            post(json, "", "{\"vote\":{}}"),
            400,
            "body.malformed",
        ),
        (
            "for the host alone",
            post(json, "", "\"record_state\""),
            400,
            "body.malformed",
        ),
        (
            "two framings",
            post(json, "transfer-encoding: chunked\r\n", "{}"),
            400,
            "body.incomplete",
        ),
        (
            "a long head",
            get(&"x".repeat(40_000), "localhost"),
            431,
            "",
        ),
        ("no HTTP", "SSH-2.0-OpenSSH_9.6\r\n\r\n".to_owned(), 400, ""),
        (
            "a path of dots",
            get("/v1/../../etc/passwd", "localhost"),
            404,
            "request.unknown-path",
        ),
        (
            "a coded path",
            get("/v1/segments/%2e%2e%2ftokens.json", "localhost"),
            404,
            "segment.unknown",
        ),
        (
            "no text",
            get("/v1/nodes/%ff", "localhost"),
            400,
            "request.malformed",
        ),
        (
            "no entry",
            get("/v1/log/0", "localhost"),
            404,
            "entry.unknown",
        ),
        (
            "no time",
            get("/v1/nodes?at=yesterday", "localhost"),
            400,
            "request.query",
        ),
        (
            "a time to come",
            get("/v1/nodes?at=9000-01-01T00:00:00Z", "localhost"),
            400,
            "request.query",
        ),
        (
            "an entry to come",
            get("/v1/nodes?at=99", "localhost"),
            404,
            "history.no-such-point",
        ),
        (
            "a mistyped parameter",
            get("/v1/proposals?state=open", "localhost"),
            400,
            "request.query",
        ),
        (
            "a name of somebody else's",
            get("/v1/nodes", "evil.example"),
            421,
            "access.host",
        ),
        ("an address", get("/v1/nodes", "[::1]:8460"), 200, ""),
    ] {
        let answer = server.send(request.as_bytes());
        let answer = answer.unwrap_or_else(|| panic!("{name}: no answer"));
        assert_eq!(answer.outcome(), (status, code.to_owned()), "{name}");
    }
    server.get("/readyz");
}
