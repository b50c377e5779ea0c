//! The end-to-end tests of the real program that a plain `cargo test` runs. `cargo test --test cli` runs the rest.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests read and write files and fail loudly"
)]
#![allow(dead_code, reason = "the set-up is shared with the slow tests")]

#[path = "it/fixtures.rs"]
mod fixtures;
#[path = "it/harness.rs"]
mod harness;
#[path = "it/history.rs"]
mod history;
#[path = "it/server.rs"]
mod server;
#[path = "../../../tests/support/mod.rs"]
mod support;

use std::fs;

use fixtures::{RELEASES, assert_same_answers, host};
use harness::{Place, ran};
use server::Server;
use support::waiting::{wait_for, wait_until};

#[test]
fn the_demo_ends_as_told() {
    let place = Place::empty();
    let told = place.json("demo --keep story");
    assert_eq!(told["states_equal"], true);
    place.ok("verify --ledger story/ledger");
    let replayed = place.json("replay --ledger story/ledger");
    assert_eq!(replayed["state_hash"], told["state_hash"]);
    // One can go on with it at once.
    let vote = "propose emergency-freeze * --title Stop --as university --ledger story/ledger --keys story/keys";
    place.ok(vote);
}

/// What newcomers copy first.
#[test]
fn the_quick_start_ends_with_a_vote_stopping_a_process() {
    let place = Place::empty();
    let readme = concat!(env!("CARGO_MANIFEST_DIR"), "/../../README.md");
    let readme = fs::read_to_string(readme).unwrap();
    let (_, section) = readme.split_once("## Quick start").unwrap();
    let (_, script) = section.split_once("```sh").unwrap();
    let (script, _) = script.split_once("```").unwrap();
    let (programs, _) = env!("CARGO_BIN_EXE_althing").rsplit_once('/').unwrap();
    let output = std::process::Command::new("sh")
        .args(["-c", script])
        .env_clear()
        .env(
            "PATH",
            format!("{programs}:{}", std::env::var("PATH").unwrap()),
        )
        .env("TMPDIR", place.dir.path())
        .output();
    let ran = ran("the quick start", output.unwrap()).exits(0);
    assert!(ran.stderr.contains("[run.stopped]"), "{ran:#?}");
    assert!(ran.stdout.ends_with("exit code 3\n"), "{ran:#?}");
}

#[test]
fn a_stop_at_the_host_ends_a_process_at_a_replica() {
    let run = |place: &Place, line: &str| ran(line, place.command(line).output().unwrap());
    let host = Place::empty();
    for line in [
        "key new ada",
        "key new bea",
        "init --name Clinics --founder ada --founder bea",
        "propose authorize-model triage --title Triage --approve --as ada",
        "vote triage approve --as bea",
    ] {
        run(&host, line).exits(0);
    }

    let server = Server::start(&host, "");
    let replica = Place::empty();
    run(&replica, &format!("join {}", server.url)).exits(0);
    let line = "run triage -- sh -c 'touch started; exec sleep 600'";
    let mut wrapper = replica.command(line).spawn().unwrap();
    wait_until("the model starts", || replica.path("started").exists());

    run(&host, "stop triage --revoke --reason Unsafe --as ada").exits(3);
    run(&replica, "check triage").exits(0);
    assert_eq!(wrapper.try_wait().unwrap(), None);

    run(&host, "stop triage --revoke --reason Agreed --as bea").exits(0);
    wait_for("the model ends", || wrapper.try_wait().unwrap());
    let ended = ran(line, wrapper.wait_with_output().unwrap()).exits(3);
    assert!(ended.stderr.contains("[run.stopped]"), "{ended:#?}");
}

#[test]
fn every_answer_is_the_one_that_the_release_gave() {
    for release in RELEASES {
        assert_same_answers(&host(release), release);
    }
}
