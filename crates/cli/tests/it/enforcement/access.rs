//! Who can use a server that was started without options.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

use rustix::process::Signal;
use serde_json::json;

use super::{Group, Running};
use crate::harness::{Ran, ran};
use crate::support::http::Request;
use crate::support::waiting::wait_until;

impl Group {
    fn serve_at(&self, address: &str) -> Running {
        let options = "--sign-as ada --log trace --json";
        let server = self.start(&format!("serve --listen {address} {options}"));
        server.json();
        server
    }

    fn run_with_url(&self, url: &str, line: &str) -> Ran {
        let output = self.0.command(line).env("ALTHING_URL", url).output();
        ran(line, output.unwrap())
    }
}

fn free_address() -> String {
    format!("127.0.0.1:{}", althing::testing::free_ports(1))
}

#[test]
fn only_the_owner_reads_and_records_and_even_the_owner_neither_signs_nor_blocks() {
    let group = Group::granting("authorize-model triage");
    let address = free_address();
    let _server = group.serve_at(&address);
    let token = group.owner_token(&address);

    for (route, anonymous, owner) in [
        ("GET /healthz", 200, 200),
        ("GET /readyz", 200, 200),
        ("GET /metrics", 401, 200),
        ("GET /v1/status", 401, 200),
        ("GET /v1/check?subject=triage", 401, 200),
        ("GET /v1/gate?subject=triage", 503, 200),
        (
            "POST /v1/records/prediction?subject=urn:model:triage",
            401,
            200,
        ),
        ("POST /v1/proposals", 401, 403),
        ("POST /v1/blocks", 401, 403),
    ] {
        let request = || Request::unchunked(route).json(r#"{"subject": "urn:model:triage"}"#);
        assert_eq!(request().send(&address).status, anonymous, "{route}");
        let request = request().bearer(&token).header("x-althing-token", &token);
        assert_eq!(request.send(&address).status, owner, "{route}");
    }

    for url in [address.clone(), address.replace("127.0.0.1", "localhost")] {
        let own = group.run_with_url(&url, "check triage --json");
        assert_eq!(own.exits(0).json()["allowed"], true);
        let other = group.run_with_url(&url, "check triage --json --state another-user");
        assert_eq!(
            other.exits(1).json()["error"]["code"],
            "access.token-missing"
        );
    }
}

#[test]
fn the_owners_token_is_never_printed_and_ends_with_its_server() {
    let group = Group::granting("authorize-model triage");
    let address = free_address();
    let server = group.start(&format!("serve --listen {address} --log trace"));
    let mut printed = server.line();
    let token = group.owner_token(&address);
    let status = || Request::new("GET /v1/status").bearer(&token).send(&address);
    status().is(200);

    server.signal(Signal::TERM);
    printed.extend(server.stdout.iter().chain(server.stderr.iter()));
    assert!(printed.contains("/v1/status"), "{printed}");
    assert!(!printed.contains(&token), "{printed}");
    assert!(!group.owner_file(&address).exists());
    assert_eq!(group.run("token list --json").json()["tokens"], json!([]));

    let _next = group.serve_at(&address);
    status().is(401);
}

#[test]
fn a_request_that_finds_the_token_gone_at_shutdown_is_not_refused_for_it() {
    let group = Group::granting("authorize-model triage");
    let address = free_address();
    let server = group.serve_at(&address);
    let mut client = TcpStream::connect(&address).unwrap();
    client
        .write_all(b"GET /v1/check?subject=triage HTTP/1.1\r\n")
        .unwrap();
    group.get(&address, "/healthz");

    server.signal(Signal::TERM);
    wait_until("the token is gone", || !group.owner_file(&address).exists());
    let mut answer = String::new();
    let outcome = client
        .write_all(b"\r\n")
        .and_then(|()| client.read_to_string(&mut answer));
    // The server closes a connection from which it has read nothing yet, which is an outage too.
    if outcome.is_ok_and(|length| length > 0) {
        assert!(answer.starts_with("HTTP/1.1 503"), "{answer}");
    }
}

#[test]
fn whoever_takes_the_port_of_a_killed_server_gets_no_token() {
    let group = Group::granting("authorize-model triage");
    let address = free_address();
    drop(group.serve_at(&address));
    assert!(group.owner_file(&address).exists());

    let successor = TcpListener::bind(&address).unwrap();
    let check = group.start_remote(&address, "check triage");
    let (mut stream, _) = successor.accept().unwrap();
    let lines = BufReader::new(&stream).lines().map(Result::unwrap);
    let request: String = lines.take_while(|line| !line.is_empty()).collect();
    stream.write_all(b"HTTP/1.0 404 Not Found\r\n\r\n").unwrap();

    assert!(request.starts_with("GET /v1/check"), "{request}");
    assert!(!request.contains("althing_"), "{request}");
    assert_eq!(check.exit_code(), Some(1));
}

#[test]
fn a_server_that_can_leave_no_token_still_serves_clients_with_their_own() {
    let group = Group::granting("authorize-model triage");
    let created = group.run("token create proxy --scope check --json").json();
    group.0.file(".local/state/althing/servers", "in the way");

    let (_server, url) = group.serve();
    let request = Request::new("GET /v1/check?subject=triage");
    request
        .bearer(created["secret"].as_str().unwrap())
        .send(&url)
        .is(200);
}

#[test]
fn an_address_with_a_password_is_refused_and_never_printed() {
    let group = Group::granting("authorize-model triage");
    let url = "http://ada:sesame@127.0.0.1:1";
    for line in [
        "check triage".to_owned(),
        "run triage -- true".to_owned(),
        "mcp triage -- true".to_owned(),
        "propose authorize-model other --title T --remote".to_owned(),
        format!("join {url}"),
        format!("join {url} --json"),
        "join ada:sesame@127.0.0.1:1".to_owned(),
        format!("host stand --url={url}"),
        format!("serve --url {url}"),
    ] {
        let refused = group.run_with_url(url, &line).exits(2);
        let printed = format!("{}{}", refused.stdout, refused.stderr);
        assert!(printed.contains("***@127.0.0.1:1"), "{line}: {printed}");
        assert!(!printed.contains("sesame"), "{line}: {printed}");
    }
}
