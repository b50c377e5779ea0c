//! Routine operations: tokens, backups, containers, mounted keys, certificates and witnesses.

mod agreement;
mod attention;
mod backups;
mod containers;
mod embedding;
mod kept_ballots;
mod keys;
mod mail;
mod refusals;
mod restores;
mod service;
mod signers;
mod status;
mod tokens;
mod witnesses;

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::harness::{Place, Ran, TRIAGE, copy_dir, ran};

/// The default key directory, relative to the home directory.
pub const KEYS: &str = ".local/share/althing/keys";

/// Runs a command by the machine's clock, the only one that servers accept.
pub fn run_now(place: &Place, line: &str) -> Ran {
    ran(line, place.command(line).output().unwrap())
}

/// A group of `ada` and `bea`, founded just now.
pub fn recent_group() -> Place {
    let place = Place::empty();
    for line in [
        "key new ada",
        "key new bea",
        "init --name Clinics --founder ada --founder bea",
    ] {
        run_now(&place, line).exits(0);
    }
    place
}

/// A replica of `host`'s ledger, run by `bea`, with only her keys.
fn replica_of(host: &Place, server: &Server) -> Place {
    let replica = Place::empty();
    copy_dir(&host.path(KEYS), &replica.path(KEYS));
    for file in [
        "ada.pem",
        "ada.pub.json",
        "machines/ada.pem",
        "machines/ada.pub.json",
    ] {
        fs::remove_file(replica.path(KEYS).join(file)).unwrap();
    }
    run_now(&replica, &format!("join http://{}", server.address)).exits(0);
    replica
}

/// Has both members approve something.
pub fn decide(place: &Place, action: &str) {
    let line = format!("propose {action} --title Test --approve --as ada --wait 60 --json");
    let proposed = run_now(place, &line).exits(0).json();
    let id = proposed["proposal_id"].as_str().unwrap();
    run_now(place, &format!("vote {id} approve --as bea --wait 60")).exits(0);
}

/// Waits until `check` exits with `code`: a replica waits only briefly for a busy host.
fn await_check(place: &Place, options: &str, code: i32) {
    wait_until(&format!("`check` exits with {code}"), || {
        run_now(place, &format!("check {TRIAGE} --kind model {options}")).code == code
    });
}

#[track_caller]
pub fn wait_until(what: &str, mut is_so: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !is_so() {
        assert!(Instant::now() < deadline, "waited in vain until {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// An address that a server can be started at more than once.
fn lasting_address() -> String {
    format!("127.0.0.1:{}", althing::testing::free_ports(1))
}

/// A running `althing serve`, killed on drop.
pub struct Server {
    child: Child,
    address: String,
}

impl Server {
    /// Ends it as a service manager would, and waits for that.
    pub fn shut_down(mut self) {
        let pid = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
        assert!(self.child.wait().unwrap().success());
    }

    pub fn start(place: &Place, options: &str) -> Self {
        Self::start_at(place, "127.0.0.1:0", options)
    }

    fn start_at(place: &Place, address: &str, options: &str) -> Self {
        let mut command = place.command(&format!("serve --listen {address} --log off {options}"));
        Self::spawn(command.stderr(Stdio::inherit()))
    }

    fn spawn(command: &mut Command) -> Self {
        let child = command.spawn().unwrap();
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
            .find_map(|word| Some(word.split_once("://")?.1));
        server.address = address.expect("the server prints its address").to_owned();
        server
    }

    /// Sends a request such as `GET /readyz`; returns the status and the JSON body.
    pub fn request(&self, request: &str, token: &str, body: &str) -> (u16, Value) {
        let (status, body) = self.request_text(request, token, body);
        (status, serde_json::from_str(&body).unwrap())
    }

    pub fn request_text(&self, request: &str, token: &str, body: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        let request = format!(
            "{request} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\nx-althing-token: {token}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        (head[9..12].parse().unwrap(), body.to_owned())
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

/// The content of every file under a directory.
pub fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.append(&mut contents(&path));
        } else if let Ok(content) = fs::read(&path) {
            files.insert(path, content);
        }
    }
    files
}
