//! Routine operations: tokens, backups, containers, mounted keys, certificates and witnesses.

mod agreement;
mod attention;
mod backups;
mod channels;
mod containers;
mod copies;
mod damage;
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
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::harness::{KEYS, Place, Ran, TRIAGE, copy_dir, new_key, ran};
use crate::server::Server;
use crate::support::waiting::wait_until;

/// Runs a command by the machine's clock, the only one that servers accept.
pub fn run_now(place: &Place, line: &str) -> Ran {
    ran(line, place.command(line).output().unwrap())
}

/// A group of `ada` and `bea`, founded just now.
pub fn recent_group() -> Place {
    let place = Place::empty();
    for name in ["ada", "bea"] {
        new_key(place.dir.path(), name);
    }
    run_now(&place, "init --name Clinics --founder ada --founder bea").exits(0);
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
    // Approving a revoked grant again takes a vote.
    if proposed["decision"].is_null() {
        run_now(place, &format!("vote {id} approve --as ada --wait 60")).exits(0);
    }
    run_now(place, &format!("vote {id} approve --as bea --wait 60")).exits(0);
}

/// Waits until `check` exits with `code`: a replica waits only briefly for a busy host.
fn await_check(place: &Place, options: &str, code: i32) {
    wait_until(&format!("`check` exits with {code}"), || {
        run_now(place, &format!("check {TRIAGE} --kind model {options}")).code == code
    });
}

/// An address that a server can be started at more than once.
fn lasting_address() -> String {
    format!("127.0.0.1:{}", althing::testing::free_ports(1))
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
