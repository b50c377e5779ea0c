//! The examples with `curl` and `jq` in the server's reference.

use std::fs;
use std::process::Command;

use crate::harness::{Place, new_key, ran};
use crate::operations::{decide, run_now, token};
use crate::server::Server;

const GUIDE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../docs/reference/server.md"
);

#[test]
fn the_examples_with_curl_do_what_they_say() {
    let place = Place::empty();
    for name in ["ada", "bea", "clinic"] {
        new_key(place.dir.path(), name);
    }
    run_now(
        &place,
        "init --name Clinics --founder ada --founder bea --founder clinic",
    )
    .exits(0);
    decide(&place, "authorize-model triage");
    run_now(
        &place,
        "propose authorize-model other --title Other --as clinic",
    )
    .exits(0);
    run_now(&place, "vote other approve --as clinic --out vote.json").exits(0);
    let secret = token(&place, "--scope sign --scope submit --member ada");
    let server = Server::start(&place, "--sign-as ada --access tokens");

    let text = fs::read_to_string(GUIDE).unwrap();
    let blocks = text.split("```sh curl\n").skip(1);
    let script: String = blocks
        .filter_map(|block| block.split("```").next())
        .collect();
    let output = Command::new("bash")
        .args(["-euo", "pipefail", "-c", &script])
        .current_dir(&place.dir)
        .env("URL", &server.url)
        .env("TOKEN", secret)
        .env("no_proxy", "*")
        .output();

    let said = ran("the examples", output.unwrap()).exits(0).stdout;
    for expected in ["may run", "\"no-grant\"", "approves", "\"withdrawn\""] {
        assert!(said.contains(expected), "{expected}: {said}");
    }
}
