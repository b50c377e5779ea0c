//! `propose renew` with another version or other files.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{Place, Says as _};

const LIMITS: &str = "--scope environment=prod --scope max_rate=5 --duration 30d";

/// Two versions of a folder, which differ in three of their files.
fn with_folders() -> Place {
    let place = Place::founded();
    for version in ["v1", "v2"] {
        fs::create_dir(place.path(version)).unwrap();
        place.file(&format!("{version}/tokenizer.json"), "the same");
        place.file(&format!("{version}/weights.bin"), version);
        place.file(&format!("{version}/only-{version}.txt"), "notes");
    }
    place
}

fn terms(place: &Place, id: &str) -> Value {
    place.json(&format!("proposal show {id}"))["action"].take()
}

fn short_digest(place: &Place, path: &str) -> String {
    place.ok(&format!("artifact {path}")).stdout[..8].to_owned()
}

#[test]
fn an_upgrade_and_a_rollback_keep_the_limits_and_the_term() {
    let place = with_folders();
    let first = place.pass(&format!(
        "authorize-model triage --artifact v1 --version 1 {LIMITS}"
    ));
    let check = |version| {
        let context = format!("--context environment=prod --context version={version}");
        place
            .run(&format!("check triage --artifact v{version} {context}"))
            .code
    };

    let upgrade = terms(
        &place,
        &place.pass("renew triage --artifact v2 --version 2"),
    );
    assert_eq!(upgrade["scope"]["max_rate"], 5);
    assert_eq!(upgrade["scope"]["environment"], json!(["prod"]));
    assert_eq!(upgrade["duration_seconds"], 30 * 86_400);
    assert_eq!([check(1), check(2)], [3, 0]);

    // The short digest brings back the value that binds the file names, too.
    let digest = short_digest(&place, "v1");
    let rollback = place.pass(&format!("renew triage --artifact {digest} --version 1"));
    assert_eq!(
        terms(&place, &rollback)["scope"],
        terms(&place, &first)["scope"]
    );
    assert_eq!([check(1), check(2)], [0, 3]);
}

#[test]
fn a_short_digest_must_match_exactly_one_in_the_ledger() {
    let place = with_folders();
    place.pass("authorize-model triage --artifact v1");
    let renew = |digest: &str| {
        place.run(&format!(
            "propose renew triage --artifact {digest} --dry-run --as ada"
        ))
    };
    assert!(
        renew(&short_digest(&place, "v2"))
            .exits(2)
            .stderr
            .says("no digest in the ledger")
    );

    let digest = short_digest(&place, "v1");
    renew(&digest).exits(0);
    place.propose(&format!("authorize-model other --artifact {digest:0<64}"));
    assert!(renew(&digest).exits(2).stderr.says("several digests"));
}

#[test]
fn voters_see_only_the_files_that_changed() {
    let place = with_folders();
    place.pass("authorize-model triage --artifact v1");
    let id = place.propose("renew triage --artifact v2");

    let changes = r#"removed: "only-v1.txt"; added: "only-v2.txt"; changed: "weights.bin""#;
    let plan = place
        .ok(&format!("vote {id} approve --dry-run --as bea"))
        .stdout;
    assert!(plan.says(changes) && !plan.contains("tokenizer"), "{plan}");
    let whole = place.ok(&format!("proposal show {id}")).stdout;
    assert!(
        whole.says(changes) && whole.contains("tokenizer"),
        "{whole}"
    );
}

#[test]
fn an_upgrade_lists_no_file_names_if_the_old_grant_did_not() {
    let place = with_folders();
    place.pass("authorize-model triage --artifact v1 --no-file-list");
    place.propose("renew triage --artifact v2");
    assert!(
        !fs::read_to_string(place.segment())
            .unwrap()
            .contains("tokenizer")
    );
}

#[test]
fn a_replacement_that_drops_limits_recommends_a_command_that_works() {
    let place = with_folders();
    let old = place.pass(&format!("authorize-model triage --artifact v1 {LIMITS}"));
    let line = "propose authorize-model triage --artifact v2 --replaces triage --title Two --dry-run --as ada";
    let plan = place.ok(line).stdout;
    assert!(
        plan.says("This allows more than") && plan.says("This has no end date"),
        "{plan}"
    );

    let advice = format!("propose renew {}", &old[..8]);
    assert!(
        !plan.says(&advice),
        "a renewal would keep the old files: {plan}"
    );
    let plan = place.ok(&line.replace("v2", "v1")).stdout;
    assert!(plan.says(&advice), "{plan}");
    let plan = place
        .ok(&format!("{advice} --artifact v2 --dry-run --as ada"))
        .stdout;
    assert!(
        !plan.says("allows more") && !plan.says("no end date"),
        "{plan}"
    );
}

#[test]
fn a_git_lfs_pointer_is_proposed_with_a_warning() {
    let place = with_folders();
    let oid = "0".repeat(64);
    let pointer = format!("version https://git-lfs.github.com/spec/v1\noid sha256:{oid}\nsize 9\n");
    place.file("v2/weights.bin", pointer);
    for (path, warns) in [("v1", false), ("v2", true), ("v2/weights.bin", true)] {
        let ran = place.ok(&format!(
            "propose authorize-model triage --artifact {path} --title T --as ada --json"
        ));
        assert_eq!(ran.json()["status"], "open");
        assert_eq!(
            ran.stderr.says("weights.bin is a Git LFS pointer"),
            warns,
            "{ran:?}"
        );
    }
}

#[test]
fn a_plan_warns_of_ending_the_latest_files() {
    let place = with_folders();
    place.pass("authorize-model triage --artifact v1");
    for (option, warns) in [("", false), ("--replaces triage", true)] {
        let line = format!(
            "propose authorize-model triage --artifact v2 {option} --title T --dry-run --as ada"
        );
        let plan = place.ok(&line).stdout;
        assert_eq!(
            plan.says("stops at the deciding vote, wherever it runs"),
            warns
        );
    }
}

#[test]
fn a_plan_recalls_a_revoked_version_whatever_its_own_files_are() {
    let place = with_folders();
    let faulty = place.pass("authorize-model triage --artifact v1");
    place.pass(&format!("revoke-model triage --grant {faulty}"));
    for (files, are_other) in [("v1", false), ("v2", true)] {
        let line = format!(
            "propose authorize-model triage --artifact {files} --title T --dry-run --as ada"
        );
        let plan = place.ok(&line).stdout;
        assert!(
            plan.says("the group revoked triage \"Test\" (files"),
            "{plan}"
        );
        assert_eq!(plan.says("these same model files"), !are_other, "{plan}");
    }
}

#[test]
fn a_revocation_stops_warning_once_a_later_version_has_passed() {
    let place = with_folders();
    for (folder, weights) in [("v3", "v3"), ("v1-repacked", "v1")] {
        fs::create_dir(place.path(folder)).unwrap();
        place.file(&format!("{folder}/tokenizer.json"), "the same");
        place.file(&format!("{folder}/weights.bin"), weights);
    }
    let faulty = place.pass("authorize-model triage --scope env=prod --artifact v1");
    let revocation = place.pass(&format!("revoke-model triage --grant {faulty}"));
    let warns = |terms: &str| {
        let line = format!("propose authorize-model triage {terms} --title T --dry-run --as ada");
        place
            .ok(&line)
            .stdout
            .says(&format!("({})", &revocation[..8]))
    };

    place.pass("authorize-model triage --scope env=test --artifact v2");
    assert!(warns("--scope env=prod --artifact v3"));

    place.pass("authorize-model triage --scope env=prod --artifact v2");
    assert!(!warns("--scope env=prod --artifact v3"));
    assert!(warns("--scope env=prod --artifact v1"));
    assert!(warns("--scope env=prod --artifact v1-repacked"));
    assert!(warns("--scope env=prod"));
}

#[test]
fn revoking_a_version_that_was_superseded_warns_no_later_release() {
    let place = with_folders();
    let old = place.pass("authorize-model triage --artifact v1");
    place.pass("authorize-model triage --artifact v2");
    place.pass(&format!("revoke-model triage --grant {old}"));
    place.file("v2/weights.bin", "v3");
    let plan =
        place.ok("propose authorize-model triage --artifact v2 --title T --dry-run --as ada");
    assert!(!plan.stdout.says("the group revoked"), "{plan:?}");
}

#[test]
fn a_version_is_revoked_by_the_id_of_its_renewal() {
    let place = with_folders();
    let first = place.pass("authorize-model triage --artifact v1 --duration 30d");
    let renewal = place.pass("renew triage --duration 60d");

    let refused = place
        .run(&format!(
            "propose revoke-model triage --grant {first} --title Faulty --as bea"
        ))
        .exits(3);
    assert!(refused.stderr.contains(&renewal[..8]), "{}", refused.stderr);

    place.pass(&format!("revoke-model triage --grant {renewal}"));
    place.run("check triage --artifact v1").exits(3);
}

/// Approves new files under this name, and returns the grant.
fn release(place: &Place, file: &str, name: &str, scope: &str) -> String {
    place.file(file, file);
    let terms = format!("authorize-model triage --artifact {file} {scope} --title '{name}'");
    let proposed = place.json(&format!("propose {terms} --as ada"));
    let id = proposed["proposal_id"].as_str().unwrap().to_owned();
    for member in ["ada", "bea", "dan"] {
        place.ok(&format!("vote {id} approve --as {member}"));
    }
    id
}

fn revoked_by(place: &Place, grant: &str) -> Result<String, Value> {
    let line = format!("propose revoke-model triage --grant '{grant}' --title Unsafe --as ada");
    let mut reply = place.run(&format!("{line} --json")).json();
    let Some(vote) = reply["proposal_id"].as_str() else {
        return Err(reply["error"]["code"].take());
    };
    Ok(terms(place, vote)["grant_id"].as_str().unwrap().to_owned())
}

#[test]
fn a_version_is_revoked_by_its_exact_name_and_the_command_can_be_repeated() {
    let place = Place::founded();
    release(&place, "one", "Triage 1", "");
    let second = release(&place, "two", "Triage 2", "");

    assert_eq!(revoked_by(&place, "triage 2"), Err(json!("grant.unknown")));
    assert_eq!(revoked_by(&place, "Triage 2"), Ok(second.clone()));
    for member in ["ada", "bea", "dan"] {
        place.ok(&format!("vote triage approve --as {member}"));
    }
    place.run("check triage --artifact two").exits(3);
    place.ok("check triage --artifact one");
    assert_eq!(revoked_by(&place, "Triage 2"), Ok(second));
}

#[test]
fn a_name_that_fits_two_grants_or_a_short_id_revokes_nothing() {
    let place = Place::founded();
    let first = release(&place, "one", "Triage 1", "--scope env=prod");
    release(&place, "one", "Triage 1", "--scope env=test");
    release(&place, "two", &first[..2], "");
    release(&place, "three", &first[..8], "");

    for unclear in ["Triage 1", &first[..2]] {
        assert_eq!(revoked_by(&place, unclear), Err(json!("grant.ambiguous")));
    }
    assert_eq!(revoked_by(&place, &first[..8]), Ok(first));
}
