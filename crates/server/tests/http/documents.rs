//! The examples of the documentation.

use std::fs;
use std::process::Command as Process;

use althing::Decision;
use althing::testing::actions;
use althing_server::TokenScope;

use super::harness::{Group, Server};

#[test]
fn the_examples_with_curl_do_what_they_say() {
    const GUIDE: &str = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/reference/server.md"
    );
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let open = group.open(actions::authorize("other"));
    let vote = serde_json::to_string(&group.ballot(1, open, Decision::Approve)).unwrap();
    fs::write(group.dir.join("vote.json"), vote).unwrap();
    let server = Server::start(&group, "signs");
    let text = fs::read_to_string(GUIDE)
        .unwrap()
        .replace("clinic", "member-1");
    let blocks = text.split("```sh curl\n").skip(1);
    let blocks: Vec<&str> = blocks
        .filter_map(|block| block.split("```").next())
        .collect();
    let ran = Process::new("bash")
        .args(["-euo", "pipefail", "-c", &blocks.concat()])
        .current_dir(&group.dir)
        .env("URL", format!("http://{}", server.address))
        .env(
            "TOKEN",
            group.token(&[TokenScope::Sign]).replace("Bearer ", ""),
        )
        .output()
        .unwrap();
    assert!(ran.status.success(), "{ran:?}");
    let said = String::from_utf8(ran.stdout).unwrap();
    println!("{said}");
    for expected in ["may run", "\"no-grant\"", "approves", "\"withdrawn\""] {
        assert!(said.contains(expected), "{expected}: {said}");
    }
}
