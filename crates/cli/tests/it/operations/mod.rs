//! Routine operations: tokens, backups, mounted keys and witnesses.

mod tokens;

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Stdio};

use serde_json::Value;

use crate::harness::{Place, Ran, ran};

/// Runs a command by the machine's clock, the only one that servers accept.
pub fn run_now(place: &Place, line: &str) -> Ran {
    ran(line, place.command(line).output().unwrap())
}

/// A group founded just now, in which `ada` alone outweighs `bea`.
fn recent_group() -> Place {
    let place = Place::empty();
    for line in [
        "key new ada",
        "key new bea",
        "init --name Clinics --founder ada:9 --founder bea",
    ] {
        run_now(&place, line).exits(0);
    }
    place
}

/// A running `althing serve`, killed on drop.
pub struct Server {
    child: Child,
    address: String,
}

impl Server {
    pub fn start(place: &Place, options: &str) -> Self {
        let mut command = place.command(&format!("serve --listen 127.0.0.1:0 --log off {options}"));
        let child = command.stderr(Stdio::inherit()).spawn().unwrap();
        let mut server = Self {
            child,
            address: String::new(),
        };
        let mut line = String::new();
        BufReader::new(server.child.stdout.as_mut().unwrap())
            .read_line(&mut line)
            .unwrap();
        let address = line
            .split_whitespace()
            .find_map(|word| word.strip_prefix("http://"));
        server.address = address.expect("the server prints its address").to_owned();
        server
    }

    /// Sends a request such as `GET /readyz`; returns the status and the JSON body.
    pub fn request(&self, request: &str, token: &str, body: &str) -> (u16, Value) {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        let request = format!(
            "{request} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        (
            head[9..12].parse().unwrap(),
            serde_json::from_str(body).unwrap(),
        )
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Creates a token and returns its secret.
pub fn token(place: &Place, options: &str) -> String {
    let created = run_now(place, &format!("token create test --json {options}"));
    created.exits(0).json()["secret"]
        .as_str()
        .unwrap()
        .to_owned()
}

/// Has a server sign a proposal; returns the status and the response.
fn propose(server: &Server, token: &str, model: &str) -> (u16, Value) {
    let action = althing::testing::actions::authorize(model);
    let draft = serde_json::json!({"action": action, "title": "Test"});
    server.request("POST /v1/proposals", token, &draft.to_string())
}
