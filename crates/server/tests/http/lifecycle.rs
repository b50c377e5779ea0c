//! The way a service begins and ends, and what others do meanwhile.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;

use althing::Decision;
use althing::testing::actions;
use althing_server::{ServeError, ServerConfig, serve_node};
use rustix::process::{Pid, Signal, kill_process};
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::pki_types::{CertificateDer, pem::PemObject as _};
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::harness::{Group, Server, vector};
use crate::support::waiting::eventually;

#[test]
fn a_service_that_is_told_to_end_answers_what_it_has_taken() {
    let mut group = Group::new();
    let open = group.open(actions::authorize("triage"));
    let mut server = Server::start(&group, "");
    let ballots = [0, 1, 2].map(|member| group.ballot(member, open, Decision::Abstain));
    // A stream without an end does not keep it.
    let mut stream = server.connect();
    stream
        .write_all(b"GET /v1/events HTTP/1.1\r\nhost: localhost\r\n\r\n")
        .unwrap();
    stream.read_exact(&mut [0]).unwrap();
    // "100 Continue" proves that the server has started on a request before the signal arrives.
    let started = ballots.map(|ballot| {
        let body = serde_json::to_string(&ballot).unwrap();
        let head = format!(
            "POST /v1/statements HTTP/1.1\r\nhost: localhost\r\nexpect: 100-continue\r\n\
             content-type: application/json\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        let mut connection = server.connect();
        connection.write_all(head.as_bytes()).unwrap();
        let mut interim = [0; 25];
        connection.read_exact(&mut interim).unwrap();
        assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
        (connection, body)
    });
    kill_process(Pid::from_child(&server.child), Signal::TERM).unwrap();
    for (mut connection, body) in started {
        connection.write_all(body.as_bytes()).unwrap();
        let answer = io::read_to_string(connection).unwrap();
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    }
    // The final chunk shows that the stream was ended, rather than cut off after the grace period.
    let events = io::read_to_string(stream).unwrap();
    assert!(events.ends_with("\r\n0\r\n\r\n"), "{events}");
    assert!(server.child.wait().unwrap().success());
    let state = &group.ledger.view().unwrap().state;
    let mut electorate = state.proposals.get(open).unwrap().electorate.values();
    assert!(electorate.all(|elector| elector.vote.is_some()));
}

#[test]
fn a_service_that_can_not_write_says_so_and_reads_on() {
    let group = Group::new();
    let server = Server::start(&group, "");
    let ready = || server.ask("GET", "/readyz", &[], "").outcome();
    let wait_for = |status, code: &str| eventually(|| ready() == (status, code.to_owned()));
    let lock = File::open(group.dir.join("ledger/LOCK")).unwrap();
    lock.lock().unwrap();
    wait_for(503, "ledger.in-use");
    server.get("/v1/nodes");
    lock.unlock().unwrap();
    wait_for(200, "");
    let metrics = server.ask("GET", "/metrics", &[], "").is(200).text();
    let count = "route=\"/v1/nodes\",status=\"200\",code=\"\"} 1";
    assert!(
        metrics.lines().any(|line| line.ends_with(count)),
        "{metrics}"
    );
    let names = |prefix| {
        let lines = metrics.lines().filter_map(|line| line.strip_prefix(prefix));
        let names = lines.map(|line| line.split_once(' ').unwrap().0);
        names.collect::<Vec<_>>()
    };
    assert_eq!(names("# HELP "), names("# TYPE "));
}

#[test]
fn more_connections_than_there_may_be_and_clients_that_are_stuck_silence_nobody() {
    let mut group = Group::new();
    let open = group.open(actions::authorize("triage"));
    let server = Server::start(&group, "connections=40 patience=2");
    let stuck: Vec<_> = (0..200).map(|number| {
        let mut stream = server.connect();
        // Heads that never end, bodies that never come, and readers who never read.
        let request = match number % 3 {
            0 => "POST /v1/statements HTTP/1.1\r\nhost:",
            1 => "POST /v1/statements HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n\
                  content-length: 1000000\r\n\r\n{",
            _ => "GET /v1/events?after=0 HTTP/1.1\r\nhost: localhost\r\n\r\n",
        };
        let _ = stream.write_all(request.as_bytes());
        stream
    }).collect();
    for path in [
        "/healthz",
        "/readyz",
        "/v1/log",
        "/v1/check?kind=model&subject=urn:a:b",
    ] {
        server.get(path);
    }
    server
        .submit(&group.ballot(1, open, Decision::Approve))
        .is(200);
    let metrics = server.ask("GET", "/metrics", &[], "").text();
    let count = metrics
        .lines()
        .find_map(|line| line.strip_prefix("althing_connections "));
    assert!(count.unwrap().parse::<u32>().unwrap() <= 41, "{metrics}");
    drop(stuck);
}

/// A connection that trusts only the authority of the test certificate.
fn tls_client(server: &Server) -> StreamOwned<ClientConnection, TcpStream> {
    let authority = CertificateDer::from_pem_file(vector("tls-renewed-ca.pem")).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(authority).unwrap();
    let config = ClientConfig::builder_with_provider(default_provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let connection = ClientConnection::new(config.into(), "localhost".try_into().unwrap());
    StreamOwned::new(connection.unwrap(), server.connect())
}

#[test]
fn other_machines_are_listened_to_with_tls_alone() {
    let group = Group::new();
    let server = Server::start(&group, "tls");
    let mut client = tls_client(&server);
    client
        .write_all(b"GET /readyz HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")
        .unwrap();
    let answer = io::read_to_string(client).unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    assert!(answer.contains("\"ready\""), "{answer}");
    assert!(
        server
            .send(b"GET /readyz HTTP/1.1\r\nhost: localhost\r\n\r\n")
            .is_none()
    );

    let config = ServerConfig {
        listen: "0.0.0.0:0".parse().unwrap(),
        ..ServerConfig::new(group.dir.join("ledger"))
    };
    let refused =
        serve_node::<ServeError>(config, |_| panic!("it opens"), |_| panic!("it listens"));
    assert_eq!(refused.unwrap_err().code(), "server.insecure");
}
