//! The shell commands that `althing verify --explain` prints.

use std::fs;
use std::process::Command;

use althing::Digest;
use serde_json::Value;

use crate::harness::Place;

#[test]
fn the_commands_find_the_next_entry_in_the_next_segment() {
    let place = Place::founded();
    let first = fs::read_to_string(place.segment()).unwrap();
    let last = first.lines().count();
    place.pass("authorize-model triage");

    // A writer would start a new segment only after 64 MiB.
    let all = fs::read_to_string(place.segment()).unwrap();
    let second = format!("althing-ledger/ledger/{:020}.jsonl", last + 1);
    place.file(&second, &all[first.len()..]);
    fs::write(place.segment(), &first).unwrap();
    let seal = format!("{}  {:020}.jsonl\n", Digest::of(first.as_bytes()), 1);
    place.file("althing-ledger/ledger/SHA256SUMS", seal);

    for seq in [last, last + 1] {
        let report = place.json(&format!("verify --explain {seq}"));
        let mut links = 0;
        for step in report["steps"].as_array().unwrap() {
            let command = step["command"].as_str().unwrap();
            let Some(sed) = command.strip_suffix(" | jq -r .prev_hash") else {
                continue;
            };
            let mut shell = Command::new("sh");
            shell.args(["-c", sed]).current_dir(place.dir.path());
            let line: Value = serde_json::from_slice(&shell.output().unwrap().stdout).expect(sed);
            assert_eq!(line["prev_hash"], step["found"], "{sed}");
            links += 1;
        }
        assert_eq!(links, 2);
    }
}
