//! What `run` and `check` say about a denied folder, with a ledger and through a server.

use std::fs;

use serde_json::json;

use super::{Group, Running, TIMEOUT};
use crate::gate::write_folder;
use crate::harness::{Ran, ran};

const MODEL: [(&str, &str); 3] = [("README.md", "card"), ("config", "{}"), ("weights", "1")];

fn approved(files: &[(&str, &str)]) -> Group {
    let group = Group::granting("authorize-model other");
    write_folder(&group.0, "model", files);
    group.decide("authorize-model triage --artifact model");
    group
}

/// The wrapper's next line about its files.
fn next_hint(wrapper: &Running) -> String {
    loop {
        let line = wrapper.stderr.recv_timeout(TIMEOUT).unwrap();
        if line.contains("missing: ") {
            return line;
        }
    }
}

#[test]
fn a_denial_names_what_is_missing_added_and_changed() {
    let group = approved(&MODEL);
    write_folder(
        &group.0,
        "copy",
        &[("config", "{}"), ("extra", ""), ("weights", "2")],
    );
    let token = group.run("token create fleet --scope check --json").json();
    let (_server, url) = group.serve();

    let local = |line: &str| group.run(line);
    let remote = |line: &str| {
        let mut command = group.0.command(line);
        command
            .env("ALTHING_URL", &url)
            .env("ALTHING_TOKEN", token["secret"].as_str().unwrap())
            .env("ALTHING_LEDGER", "nowhere");
        ran(line, command.output().unwrap())
    };
    let interfaces: [&dyn Fn(&str) -> Ran; 2] = [&local, &remote];
    for run in interfaces {
        for line in [
            "check triage --artifact copy",
            "run triage --artifact copy -- true",
        ] {
            let denied = run(line).exits(3);
            let said = denied
                .stdout
                .split_whitespace()
                .chain(denied.stderr.split_whitespace());
            let expected = r#"; missing: "README.md"; added: "extra"; changed: "weights""#;
            assert!(
                Vec::from_iter(said).join(" ").contains(expected),
                "{denied:?}"
            );
        }
        let answer = run("check triage --artifact copy --json").exits(3).json();
        assert_eq!(answer["file_mismatch"]["added"], json!(["extra"]));
    }
}

#[test]
fn a_waiting_wrapper_names_the_missing_files_as_they_arrive() {
    for is_remote in [false, true] {
        let group = approved(&MODEL);
        write_folder(&group.0, "copy", &MODEL[1..2]);
        let (_server, url) = group.serve();
        let line = "run triage --resume --artifact copy -- sh -c 'echo up; exec sleep 600'";
        let wrapper = if is_remote {
            group.start_remote(&url, line)
        } else {
            group.start(line)
        };
        let fetch = |name: &str| {
            let [from, to] = ["model", "copy"].map(|folder| group.0.path(folder).join(name));
            fs::rename(from, to).unwrap();
        };

        let hint = next_hint(&wrapper);
        assert!(
            hint.ends_with(r#"missing: "README.md", "weights""#),
            "{hint}"
        );
        fetch("weights");
        let hint = next_hint(&wrapper);
        assert!(hint.ends_with(r#"missing: "README.md""#), "{hint}");
        fetch("README.md");
        assert_eq!(wrapper.line(), "up");
    }
}

#[test]
fn a_resuming_wrapper_logs_each_start_stop_and_new_reason_to_wait() {
    let group = approved(&MODEL);
    let wrapper = group.start("run triage --resume --artifact model -- sleep 600");
    let next_event = || loop {
        let line = wrapper.stderr.recv_timeout(TIMEOUT).unwrap();
        if let Some((_, event)) = line.split_once(" UTC althing: ") {
            return event.to_owned();
        }
    };
    let is_start = |event: String| event.starts_with("started triage (pid ");

    for _ in 0..2 {
        assert!(is_start(next_event()));
        group.run("block triage").exits(0);
        assert_eq!(
            next_event(),
            "stopped triage: blocked on this installation. Waiting."
        );
        group.run("unblock triage").exits(0);
    }
    assert!(is_start(next_event()));

    group.decide("revoke-model triage");
    assert!(next_event().ends_with("was revoked. Waiting."));
    write_folder(&group.0, "next", &[MODEL[0], MODEL[1], ("weights", "2")]);
    group.decide("authorize-model triage --artifact next");
    assert!(next_event().starts_with("waiting for triage: another version is approved: files "));
}

#[test]
fn a_folder_with_python_code_starts_twice_and_its_bytecode_still_counts() {
    let group = approved(&[("serve.py", "import layers"), ("layers.py", "print('up')")]);
    let line = "run triage --artifact model -- python3 model/serve.py";
    let start = || {
        let mut command = group.0.command(line);
        command.env("PATH", std::env::var_os("PATH").unwrap());
        ran(line, command.output().unwrap())
    };
    for _ in 0..2 {
        assert_eq!(start().exits(0).stdout, "up\n");
    }

    write_folder(&group.0, "model", &[("__pycache__/layers.pyc", "code")]);
    let denied = start().exits(3);
    assert!(
        denied.stderr.contains(r#"added: "__pycache__/layers.pyc""#),
        "{denied:?}"
    );
}

#[test]
fn a_command_that_writes_into_its_folder_is_warned_of_when_it_ends() {
    let group = approved(&MODEL);
    for (file, is_named) in [("elsewhere.blob", false), ("model/compiled.blob", true)] {
        let ran = group.run(&format!("run triage --artifact model -- touch {file}"));
        assert_eq!(ran.stderr.contains(".blob"), is_named, "{ran:?}");
        ran.exits(0);
    }
}

#[test]
fn a_release_that_takes_the_path_of_the_running_one_is_not_blamed_on_the_command() {
    for (script, blamed) in [
        ("ln -sfn next current", None),
        ("mv model old && mv next model", None),
        ("touch current/own.blob", Some(r#""current""#)),
        (
            "touch current/own.blob && ln -sfn next current",
            Some(r#"/model""#),
        ),
    ] {
        let group = approved(&MODEL);
        write_folder(&group.0, "next", &[("next.blob", "2")]);
        std::os::unix::fs::symlink("model", group.0.path("current")).unwrap();
        group.0.file("deploy.sh", script);

        let line = "run triage --artifact current -- sh deploy.sh";
        let stderr = group.run(line).exits(0).stderr;
        assert!(!stderr.contains("next.blob"), "{script}: {stderr}");
        assert_eq!(stderr.contains("own.blob"), blamed.is_some(), "{script}");
        assert!(
            blamed.is_none_or(|folder| stderr.contains(folder)),
            "{script}: {stderr}"
        );
    }
}

#[test]
fn a_wrapper_says_that_its_grant_was_replaced_and_not_that_its_files_changed() {
    let group = approved(&MODEL);
    write_folder(&group.0, "next", &[("weights", "2")]);
    group.decide("authorize-model triage --artifact next --replaces triage");

    let wrapper = group.start("run triage --artifact model --resume -- true");
    let mut log = wrapper.stderr.recv_timeout(TIMEOUT).unwrap();
    wrapper.signal(rustix::process::Signal::TERM);
    log.extend(wrapper.stderr.iter());
    assert!(
        log.contains("was replaced") && !log.contains("changed"),
        "{log}"
    );
}

#[test]
fn a_proposal_refuses_one_shard_and_takes_its_folder() {
    let group = Group::granting("authorize-model other");
    let propose = |files: &str| {
        group.run(&format!(
            "propose authorize-model triage --artifact {files} --title T --json"
        ))
    };
    let shards = [
        "model-00001-of-00003.gguf",
        "model-00002-of-00002.safetensors",
    ];
    let whole = ["model-00001-of-00001.gguf", "best-of-3.gguf"];
    write_folder(&group.0, "part-1-of-2", &shards.map(|name| (name, name)));
    write_folder(&group.0, "whole", &whole.map(|name| (name, name)));

    for shard in shards {
        let refusal = propose(&format!("part-1-of-2/{shard}")).exits(2).json();
        assert_eq!(refusal["error"]["code"], "artifact.shard");
    }
    propose("part-1-of-2").exits(0);
    for file in whole {
        propose(&format!("whole/{file}")).exits(0);
    }
}

#[test]
fn a_grant_that_names_one_shard_still_runs_with_a_warning() {
    let group = Group::granting("authorize-model other");
    for name in ["model-00001-of-00003.gguf", "model.gguf"] {
        group.0.file(name, "weights");
    }
    group.decide("authorize-model triage --artifact model.gguf");
    let run = |file: &str| {
        group
            .run(&format!("run triage --artifact {file} -- echo ran"))
            .exits(0)
    };

    let shard = run("model-00001-of-00003.gguf");
    assert_eq!(shard.stdout, "ran\n");
    assert!(shard.stderr.contains("one of 3 shards"), "{}", shard.stderr);
    assert_eq!(run("model.gguf").stderr, "");
}
