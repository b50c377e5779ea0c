//! Wrappers whose command is not running: those that wait to start it, and those that are killed or about to leave.

use std::fs;

use super::*;
use crate::support::waiting::eventually;

const SERVER: &str = "sh -c 'echo up; exec sleep 600'";

fn kinds(group: &Group, line: &str) -> Vec<Value> {
    let status = group.run(&format!("{line} --json")).json();
    let items = status["attention"].as_array().unwrap().iter();
    items.map(|item| item["kind"].clone()).collect()
}

#[test]
fn a_wrapper_that_waits_for_the_approved_files_needs_attention_until_it_starts() {
    for is_remote in [false, true] {
        let group = Group::granting("authorize-model other");
        group.0.file("weights", "one");
        group.0.file("next", "two");
        group.decide("authorize-model ranker --artifact weights");
        let (_server, url) = group.serve();
        let line = format!("run ranker --artifact weights --resume -- {SERVER}");
        let wrapper = match is_remote {
            true => group.start_remote(&url, &line),
            false => group.start(&line),
        };
        assert_eq!(wrapper.line(), "up");
        let is_shown = |line| kinds(&group, line).contains(&json!("waiting_wrapper"));
        let waiting = || group.run("status --json").json()["waiting_wrappers"][0].clone();

        group.decide("authorize-model ranker --artifact next --replaces ranker");
        eventually(|| waiting()["approved_files"].is_string());
        assert_eq!(waiting()["outside"], json!(["artifact"]));
        assert!(is_shown("status") && is_shown("status ranker") && !is_shown("status other"));
        let [old, new] = ["weights", "next"].map(|file| {
            let artifact = althing::artifacts::Artifact::read(group.0.path(file)).unwrap();
            artifact.model_files().digest.short()
        });
        let cause = format!("its files are {old} and the group now allows {new}");
        assert!(group.run("leases").stdout.says(&cause));
        for line in ["status", "status ranker"] {
            let screen = group.run(line).stdout;
            assert!(
                screen.says(&format!("(files {old}) has been down")),
                "{screen}"
            );
            assert!(
                screen.says("switch to ranker") && screen.says(&format!("(files {new}).")),
                "{screen}"
            );
        }
        let sample = r#":ranker",cause="out-of-scope"} 1"#;
        assert!(group.get(&url, "/metrics").contains(sample));

        group.0.file("weights", "two");
        assert_eq!(wrapper.line(), "up");
        assert!(!is_shown("status") && !group.get(&url, "/metrics").contains(sample));

        // Waiting is what the group has asked for.
        group.decide("revoke-model ranker");
        eventually(|| waiting()["cause"] == "revoked");
        assert!(!is_shown("status"));
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_kill_by_name_spares_the_watchdog_which_ends_a_start_scripts_model() {
    let group = Group::granting("authorize-model triage");
    let wrapper = group.start("run triage -- sh -c 'sleep 600 & echo up; wait'");
    assert_eq!(wrapper.line(), "up");

    let id = wrapper.child.id();
    let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap();
    assert_eq!(children.split_whitespace().count(), 1);
    let is_named = |pid: &str| {
        let read = |file| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap();
        read("comm").contains("althing") || read("cmdline").contains("althing")
    };
    eventually(|| !children.split_whitespace().any(is_named));

    wrapper.signal(Signal::KILL);
    assert_eq!(wrapper.exit_code(), None);
}

#[test]
fn a_wrapper_without_a_server_stays_until_its_dead_predecessors_lease_has_expired() {
    let group = Group::granting("authorize-model triage");
    let line = format!("run triage --tolerance 1 --grace 1 -- {SERVER}");
    let killed = group.start(&line);
    assert_eq!(killed.line(), "up");
    killed.signal(Signal::KILL);
    assert_eq!(killed.exit_code(), None);

    let wrapper = group.start(&format!("run triage -- {SERVER}"));
    assert_eq!(wrapper.line(), "up");
    let leases = fs::read_dir(group.0.path("althing-ledger/leases-v1")).unwrap();
    let leases = Vec::from_iter(leases.map(|file| file.unwrap().path()));
    let silence =
        |file: &std::path::PathBuf| fs::metadata(file).ok()?.modified().ok()?.elapsed().ok();
    eventually(|| {
        leases
            .iter()
            .any(|file| silence(file) > Some(Duration::from_secs(11)))
    });
    group.run("stop triage --revoke --reason Incident").exits(0);

    assert_eq!(wrapper.exit_code(), Some(3));
    let status = group.run("--offline status --json").json();
    assert_eq!(
        status["confirmations"][0]["members"][0]["outcome"],
        "stopped"
    );
}
