//! The question that deploy scripts ask of a ledger or a receipt.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use althing::{Context, Digest, Scope};

use crate::harness::Place;

/// The digest that `model-signing` 1.1 gives for the same files.
#[test]
fn only_the_approved_files_of_a_model_are_allowed() {
    let place = Place::founded();
    fs::create_dir_all(place.path("model/sub")).unwrap();
    place.file("model/b.bin", "weights");
    place.file("model/sub/a.json", "{}");
    place.file("model/.gitignore", "ignored");
    place.pass("authorize-model did:example:triage --artifact model");
    let check = "check did:example:triage --kind model --artifact";
    place.ok(&format!("{check} model"));
    place.file("model/.gitignore", "changed");
    place.ok(&format!("{check} model"));
    let digest = "785c42476c67e6f05a4bd7ffce1bbc4fd8ff782c44cfe43aa1775619681fa70a";
    place.ok(&format!("{check} {digest}"));
    assert_eq!(place.json("artifact model")["sha256"], digest);
    place.file("model/sub/a.json", "{ }");
    place.run(&format!("{check} model")).exits(3);
    place.run(&format!("{check} nothing-here")).exits(2);
    std::os::unix::fs::symlink("sub", place.path("model/link")).unwrap();
    place.run(&format!("{check} model")).exits(2);
}

#[test]
fn a_ledger_and_a_receipt_take_the_same_question() {
    let place = Place::founded();
    let grant = place.pass("authorize-model did:example:triage --scope environment=prod");
    place.ok(&format!(
        "receipt create {grant} --as ada --as bea --as dan --out r.json"
    ));
    for (question, exit) in [
        (
            "did:example:triage --kind model --context environment=prod",
            0,
        ),
        (
            "did:example:triage --kind model --context environment=test",
            3,
        ),
        (
            "did:example:triage --kind agent --context environment=prod",
            3,
        ),
        (
            "did:example:other --kind model --context environment=prod",
            3,
        ),
    ] {
        place.run(&format!("check {question}")).exits(exit);
        place
            .run(&format!("receipt verify {question} --receipt r.json"))
            .exits(exit);
        for instead in ["", "--why", "--at 5"] {
            place
                .run(&format!("receipt verify {question} {instead}"))
                .exits(2);
        }
    }
}

#[test]
fn the_receipt_of_a_use_that_was_not_allowed_says_so() {
    let place = Place::founded();
    place.pass("authorize-model did:example:triage --scope environment=prod");
    for context in ["--context environment=test", ""] {
        let line = format!("record prediction --subject did:example:triage {context}");
        place.run_with(&line, b"1").exits(0);
    }
    place.ok("records anchor --as ada");
    for (record, expected) in [(1, "NOT allowed: out-of-scope"), (2, "unjudged: neither")] {
        place.ok(&format!(
            "receipt create --record {record} --as ada --as bea --as dan --out {record}.json"
        ));
        let shown = place.ok(&format!("receipt show {record}.json")).stdout;
        assert!(shown.contains(expected), "{shown}");
    }
}

pub fn write_folder(place: &Place, folder: &str, files: &[(&str, &str)]) {
    for (name, content) in files {
        let path = place.path(folder).join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
}

pub fn content_digest(contents: &[&str]) -> Digest {
    let hashes = contents
        .iter()
        .flat_map(|text| *Digest::of(text.as_bytes()).as_bytes());
    Digest::of(&hashes.collect::<Vec<u8>>())
}

#[test]
fn a_grant_from_a_folder_binds_file_names() {
    let place = Place::founded();
    write_folder(&place, "good", &[("model", "A"), ("old/model", "B")]);
    write_folder(&place, "swapped", &[("backup/model", "A"), ("model", "B")]);
    write_folder(
        &place,
        "hidden",
        &[(".cache/huggingface/x", "A"), ("model", "B")],
    );
    write_folder(&place, "second", &[("model", "C")]);
    let (digest, second) = (content_digest(&["A", "B"]), content_digest(&["C"]));
    place.pass(&format!(
        "authorize-model new --artifact good --artifact {second}"
    ));
    let old = place.pass(&format!("authorize-agent old --artifact {digest}"));
    place.pass(&format!("delegation helper --parent {old} --artifact good"));
    for (question, exit) in [
        ("urn:model:new --kind model --artifact good", 0),
        ("urn:model:new --kind model --artifact second", 0),
        (
            &format!("urn:model:new --kind model --artifact {digest}"),
            0,
        ),
        ("urn:model:new --kind model --artifact swapped", 3),
        ("urn:model:new --kind model --artifact hidden", 3),
        ("urn:agent:old --kind agent --artifact swapped", 0),
        ("urn:agent:helper --kind delegation --artifact good", 0),
    ] {
        place.run(&format!("check {question}")).exits(exit);
    }
    let denied = place.run("check urn:model:new --kind model --artifact swapped");
    assert!(denied.stdout.contains("different names"), "{denied:?}");
}

#[test]
fn downloads_and_cache_snapshots_of_one_revision_match() {
    let place = Place::founded();
    for folder in ["monday", "tuesday"] {
        let files = [
            (".cache/huggingface/download/model.metadata", folder),
            ("model", "A"),
        ];
        write_folder(&place, folder, &files);
    }
    fs::create_dir(place.path("snapshot")).unwrap();
    std::os::unix::fs::symlink("../monday/model", place.path("snapshot/model")).unwrap();
    place.pass("authorize-model new --artifact monday");
    for folder in ["tuesday", "snapshot", "snapshot/model"] {
        place.ok(&format!(
            "check urn:model:new --kind model --artifact {folder}"
        ));
    }
    // Earlier releases hashed the download metadata too.
    place.pass(&format!(
        "authorize-model old --artifact {}",
        content_digest(&["monday", "A"])
    ));
    place.ok("check urn:model:old --kind model --artifact monday");

    let denied = place.run(&format!(
        "check urn:model:new --kind model --artifact {}",
        Digest::of(b"A")
    ));
    assert!(denied.exits(3).stdout.contains("sha256sum"));
}

#[test]
fn a_revocation_that_ends_the_only_vote_on_a_bare_name_reports_the_stop() {
    for kind in ["model", "agent"] {
        let place = Place::founded();
        let vote = place.propose(&format!("authorize-{kind} draft"));
        let stop = |member| place.run(&format!("stop draft --revoke --reason Test --as {member}"));
        stop("ada").exits(3);
        let stopped = stop("dan").exits(0);
        assert!(stopped.stdout.contains("Stopped, and in the ledger."));
        assert!(stopped.stderr.contains(&format!("the {kind} draft")));
        assert_ne!(place.status(&vote), "open");
    }
}

#[test]
fn bare_names_become_urns_and_typos_get_a_suggestion() {
    let place = Place::founded();
    for name in [
        "gpt-4o",
        "meta-llama/Llama-3.1-8B",
        "qwen3:14b",
        "models:/fraud/3",
    ] {
        place.pass(&format!("authorize-model {name}"));
        place.ok(&format!("check urn:model:{name} --kind model"));
    }
    place.pass("authorize-model did:example:triage");
    for (typed, meant) in [
        ("GPT-4o", "urn:model:gpt-4o"),
        ("gtp-4o", "urn:model:gpt-4o"),
        ("qwen:14b", "urn:model:qwen3:14b"),
        ("llama-3.1-8b", "urn:model:meta-llama/Llama-3.1-8B"),
        ("triage", "did:example:triage"),
    ] {
        let expected = format!("you mean {meant}?");
        let denied = place
            .run(&format!("check urn:model:{typed} --kind model --json"))
            .exits(3);
        assert!(denied.stdout.contains(&expected), "{denied:?}");
        for stop in ["revoke-model", "emergency-freeze"] {
            let refused = place
                .run(&format!("propose {stop} {typed} --title T --as ada"))
                .exits(2);
            assert!(refused.stderr.contains(&expected), "{refused:?}");
        }
    }
    assert!(
        !place
            .run("check urn:model:claude --kind model")
            .stdout
            .contains("you mean")
    );
    place.pass("emergency-freeze qwen3:14b");
    place.run("check urn:model:qwen3:14b --kind model").exits(3);
    place.pass("authorize-agent gpt-4o");
    let refused = place.run("propose emergency-freeze gpt-4o --title T --as ada");
    assert!(
        refused
            .exits(2)
            .stderr
            .contains("both a model and an agent")
    );
}

#[test]
fn decimals_are_compared_exactly() {
    let mut scope = Scope::unrestricted();
    scope.allow("max_amount", "100").unwrap();
    let admits = |pairs: &[(&str, &str)]| {
        let mut context = Context::default();
        for (key, value) in pairs {
            context.set(key, value).unwrap();
        }
        scope.admits(&context)
    };
    for amount in
        "19.99 100 100.000 +5 0100 .5 1e2 1e-05 1000E-1 99.99999999999999999999".split(' ')
    {
        assert!(admits(&[("amount", amount)]), "{amount}");
    }
    for amount in
        "100.00000000000000000001 101 1.001e2 1e30 -1 1,5 1.2.3 . e1 1e NaN inf 0x1".split(' ')
    {
        assert!(!admits(&[("amount", amount)]), "{amount}");
    }
    assert!(!admits(&[("max_amount", "1"), ("amount", "5000")]));
    // Limits are signed, so they stay the integers that every release replays.
    assert!(serde_json::from_str::<Scope>(r#"{"max_amount":19.99}"#).is_err());
    assert!(scope.allow("max_amount", "19.99").is_err());
}

#[test]
fn voters_are_told_that_limits_are_not_counted() {
    let place = Place::founded();
    place.propose("authorize-agent booker --scope max_uses=3");
    let shown = place.ok("vote booker approve --as bea").stderr;
    assert!(
        shown.contains("does not count or add up max_uses"),
        "{shown}"
    );
}

#[test]
fn a_service_user_gets_the_same_digest_without_the_files_that_only_root_reads() {
    let place = Place::empty();
    let tree = ".cache/huggingface/trees/1.json";
    write_folder(&place, "model", &[("a.bin", "weights"), (tree, "{}")]);
    fs::create_dir(place.path("model/lost+found")).unwrap();
    let set_mode = |name: &str, mode| {
        fs::set_permissions(place.path(name), fs::Permissions::from_mode(mode)).unwrap();
    };
    // Root reads everything, and another user may not reach the build directory.
    let (built, program) = (env!("CARGO_BIN_EXE_althing"), place.path("althing"));
    assert!(
        Command::new("cp")
            .arg(built)
            .arg(&program)
            .status()
            .unwrap()
            .success()
    );
    set_mode("", 0o755);
    let digest = || {
        let mut command = Command::new(&program);
        command
            .args(["artifact", "model"])
            .current_dir(place.path(""));
        if rustix::process::geteuid().is_root() {
            command.uid(65534);
        }
        String::from_utf8(command.output().unwrap().stdout).unwrap()
    };
    set_mode(&format!("model/{tree}"), 0);
    set_mode("model/lost+found", 0);
    assert_eq!(digest().trim(), content_digest(&["weights"]).to_string());
    set_mode("model/lost+found", 0o700);
    set_mode("model/a.bin", 0);
    assert_eq!(digest(), "");
}

#[test]
fn a_folder_that_is_named_by_its_digest_is_still_hashed() {
    let place = Place::founded();
    let name = Digest::of(b"weights").to_string();
    write_folder(&place, &name, &[("model.bin", "weights")]);
    place.pass(&format!("authorize-model triage --artifact {name}"));
    let check = format!("check triage --artifact {name}");
    place.ok(&check);
    write_folder(&place, &name, &[("model.bin", "changed")]);
    place.run(&check).exits(3);
}

#[test]
fn a_logged_model_is_found_in_any_spelling_and_no_spelling_evades_a_revocation() {
    let place = Place::founded();
    for model in [
        "openai/oss",
        "short",
        "openai/banned",
        "banned",
        "groq/old",
        "old",
    ] {
        place.pass(&format!("authorize-model {model}"));
    }
    place.pass("revoke-model openai/banned");
    place.pass("revoke-model old");
    place.pass("revoke-model urn:model:groq/short");
    place
        .run("block urn:model:xai/short --reason Test")
        .exits(0);
    for (name, is_stopped) in [("groq", true), ("xai", true), ("azure", false)] {
        let line = format!("--json check urn:model:{name}/short");
        let answer = place.run(&line).exits(3).stdout;
        assert_eq!(answer.contains("name_stopped"), is_stopped, "{answer}");
    }
    let cases = [
        ("hosted_vllm/openai/oss", "granted"),
        ("hosted_vllm/openai/short", "granted"),
        ("stranger/short", "unjudged"),
        ("hosted_vllm/openai/banned", "revoked"),
        ("groq/old", "revoked"),
        ("groq/short", "no-grant"),
    ];
    let rows = cases.map(|(model, _)| format!("{{\"model\":\"{model}\"}}\n"));
    place.file("none.json", "{}");
    let line = "record prediction --subjects none.json";
    place.run_with(line, rows.concat().as_bytes()).exits(0);
    let records = place.json_lines("records find");
    let calls = records
        .iter()
        .filter(|record| record["kind"] == "prediction");
    let reasons = calls.map(|record| &record["judgement"]["reason"]);
    assert_eq!(reasons.collect::<Vec<_>>(), cases.map(|(_, reason)| reason));
}
