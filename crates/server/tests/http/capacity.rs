//! What readers can and can't take from the others.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use althing::testing::actions;
use althing_server::TokenScope;

use super::harness::{Group, Server};

/// Asks for a stream of events, without waiting for the answer.
fn follow_events(server: &Server, token: &str) -> BufReader<TcpStream> {
    let mut stream = server.connect();
    let request =
        format!("GET /v1/events HTTP/1.1\r\nhost: localhost\r\nauthorization: {token}\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    BufReader::new(stream)
}

fn is_served(stream: &mut BufReader<TcpStream>) -> bool {
    let mut status = String::new();
    stream.read_line(&mut status).unwrap();
    status.starts_with("HTTP/1.1 200")
}

#[test]
fn a_replica_can_wait_for_entries_while_readers_hold_every_stream() {
    let group = Group::new();
    let server = Server::start(&group, "tokens patience=1");
    let mut streams = Vec::new();
    // A client can hold half of what is free.
    for count in [128, 64, 32, 16, 8, 4, 2, 1, 1] {
        let token = group.token(&[TokenScope::Read]);
        for _ in 0..count {
            let mut stream = follow_events(&server, &token);
            assert!(is_served(&mut stream));
            streams.push(stream);
        }
    }

    let token = group.token(&[TokenScope::Read]);
    assert!(!is_served(&mut follow_events(&server, &token)));
    let head = group.ledger.view().unwrap().head.seq;
    let poll = format!("/v1/entries?after={head}&wait=1");
    server
        .ask("GET", &poll, &[("authorization", &token)], "")
        .is(200);
}

#[test]
fn only_a_token_that_may_read_can_ask_about_the_past() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "tokens");
    for (scope, past, status) in [
        (TokenScope::Check, "", 200),
        (TokenScope::Check, "&at=2", 403),
        (TokenScope::Check, "&as_known_at=2", 403),
        (TokenScope::Record, "&at=2", 403),
        (TokenScope::Read, "&at=2", 200),
    ] {
        let token = group.token(&[scope]);
        let check = format!("/v1/check?kind=model&subject=triage{past}");
        let answer = server.ask("GET", &check, &[("authorization", &token)], "");
        assert_eq!(answer.status, status, "{scope} {past}");
    }
}
