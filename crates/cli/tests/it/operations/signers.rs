//! A voting key that signs through a program. The deployment suite does the same with OpenSSL.

use std::fs;
use std::process::Command;
use std::thread;

use althing::KeyAlgorithm;
use althing::keys::SigningKey;

use super::{KEYS, contents, propose, run_now, token};
use crate::harness::{Place, TRIAGE};
use crate::server::Server;

/// What precedes an ML-DSA-44 public key in its DER form (RFC 9881).
const PUBLIC_KEY_PREFIX: [u8; 22] = [
    0x30, 0x82, 0x05, 0x32, 0x30, 0x0b, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x03,
    0x11, 0x03, 0x82, 0x05, 0x21, 0x00,
];

/// Passes the message to a thread of the test, unless the file `NAME.locked` exists.
const PROGRAM: &str = "#!/bin/sh
cd \"${0%/*}\"
if [ -e \"$1.locked\" ]; then echo 'The token is locked' >&2; exit 1; fi
/bin/cat >\"$1.request\"
/bin/cat \"$1.answer\"
";

fn tool(place: &Place, line: &[&str]) {
    let mut command = Command::new(line[0]);
    command.args(&line[1..]).current_dir(place.path(""));
    assert!(command.status().unwrap().success());
}

/// Imports a key whose secret only this test has.
fn import(place: &Place, name: &str) {
    let key = SigningKey::generate(KeyAlgorithm::MlDsa44).unwrap();
    let public = [&PUBLIC_KEY_PREFIX, key.public_key().as_bytes()].concat();
    place.file("public.der", public);

    // Another process writes the program. A file that this one has open for writing may fail to run.
    tool(place, &["install", place.file("source", PROGRAM), "sign"]);
    let request = format!("{name}.request");
    let answer = format!("{name}.answer");
    tool(place, &["mkfifo", &request, &answer]);
    let request = place.path(&request);
    let answer = place.path(&answer);
    thread::spawn(move || {
        while let Ok(message) = fs::read(&request) {
            fs::write(&answer, key.sign_message(&message).unwrap().as_bytes()).unwrap();
        }
    });

    run_now(
        place,
        &format!("key import {name} public.der --signer sign"),
    )
    .exits(0);
}

fn founded_with_signer() -> Place {
    let place = Place::empty();
    import(&place, "ada");
    run_now(&place, "init --name Clinic --founder ada").exits(0);
    place
}

#[test]
fn a_failing_signer_is_named_and_changes_nothing() {
    let place = founded_with_signer();
    let approve = format!("propose authorize-model {TRIAGE} --title T --approve");
    run_now(&place, &approve).exits(0);
    let open = run_now(&place, "propose authorize-model other --title T --json");
    let open = open.exits(0).json()["proposal_id"].clone();
    let open = open.as_str().unwrap();
    import(&place, "ada-2");

    place.file("ada.locked", "");
    let stored = || {
        (
            fs::read(place.segment()).unwrap(),
            contents(&place.path(KEYS)),
        )
    };
    run_now(&place, "key claim ada-2 --for ada").exits(0);
    let before = stored();
    let lines = [
        "init --name Second --founder ada --ledger second".to_owned(),
        "propose authorize-model third --title T --approve --as ada".to_owned(),
        format!("vote {open} approve --as ada"),
        format!("stop {TRIAGE} --revoke --reason Unsafe --as ada"),
        "key claim ada".to_owned(),
        "rotate-key ada-2 --as ada".to_owned(),
    ];
    for line in &lines {
        let failed = run_now(&place, line).exits(1);
        for expected in ["key.signer", "The token is locked", "signer.json"] {
            assert!(failed.stderr.contains(expected), "{}", failed.stderr);
        }
        assert!(stored() == before, "{line}");
    }

    fs::remove_file(place.path("ada.locked")).unwrap();
    for line in &lines {
        run_now(&place, line).exits(0);
    }
    run_now(&place, &format!("check {TRIAGE} --kind model")).exits(3);
    run_now(&place, "verify").exits(0);
    let is_journaled = contents(&place.path(KEYS).join("journal"))
        .values()
        .any(|journal| String::from_utf8_lossy(journal).contains("althing/ballot/v1"));
    assert!(is_journaled);
}

#[test]
fn a_server_runs_without_its_signer_and_signs_once_that_is_back() {
    let place = founded_with_signer();
    place.file("ada.locked", "");
    let secret = token(&place, "--scope sign --member ada");
    let server = Server::start(&place, "--sign-as ada --access tokens");

    assert_eq!(
        server.request_text("GET /v1/checkpoint", &secret, "").0,
        200
    );
    let (status, problem) = propose(&server, &secret, "triage");
    assert_eq!((status, &problem["code"]), (503, &"key.signer".into()));

    fs::remove_file(place.path("ada.locked")).unwrap();
    assert_eq!(propose(&server, &secret, "triage").0, 200);
}

#[test]
fn the_program_is_listed_and_is_part_of_a_backup_with_keys() {
    let place = founded_with_signer();
    run_now(&place, "backup backup.tar.gz --with-keys").exits(0);

    let restored = Place::empty();
    let archive = place.path("backup.tar.gz");
    run_now(&restored, &format!("restore {}", archive.display())).exits(0);
    let program = place.path("").canonicalize().unwrap().join("sign");
    let program = program.to_str().unwrap();
    assert_eq!(restored.json("key list")["keys"][0]["signer"], program);
    assert!(restored.ok("key list").stdout.contains(program));
    run_now(&restored, "key claim ada").exits(0);
}
