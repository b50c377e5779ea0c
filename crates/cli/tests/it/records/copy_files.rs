//! The files of a copy: how they are written, and what `verify` says when any one of them is changed.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use althing::authorization::Installation;
use serde_json::Value;

use crate::harness::{Place, Ran, copy_dir, ran};
use crate::operations::contents;

/// A group of one, whose copy in `audit` has every kind of file, and in `older` an earlier state of most.
fn lone_member(name: &str) -> Place {
    let place = Place::empty();
    place.ok(&format!("key new {name}"));
    place.ok(&format!("init --name Clinic --founder {name}"));
    place.ok("propose authorize-model triage --title Triage --approve");
    let record = || {
        place
            .run_with("record prediction --subject triage", b"1\n2")
            .exits(0)
    };
    record();
    place.ok("export --records older");

    // Each month has a file of its own.
    place.wait_days(31);
    record();
    place.ok("records retract 3-4 --reason Mistaken");
    place.ok("stop triage --revoke --reason Unsafe");
    place.ok("export --records audit");
    place
}

fn names_in(dir: &Path) -> Vec<String> {
    let paths = contents(dir).into_keys();
    paths
        .map(|it| it.strip_prefix(dir).unwrap().to_str().unwrap().to_owned())
        .collect()
}

/// The findings that name the loss of a file, or `None` if the file is no evidence.
fn findings_about(name: &str) -> Option<&'static [&'static str]> {
    let is_enrolment = name.starts_with("confirmations-v1/00000000-");
    match name {
        "checkpoint.txt" => Some(&["not_cosigned"]),
        // An enrolment matters only beside a second installation, whose report names it too.
        _ if is_enrolment => None,
        _ if name.starts_with("confirmations-v1/") => Some(&["unconfirmed_stop"]),
        // The chain's own hashes cover the same bytes.
        _ if name.ends_with("/SHA256SUMS") => None,
        _ if name.starts_with("records/ledger/") => Some(&["absent_log"]),
        _ if name.starts_with("ledger/") => Some(&[]),
        "README.txt"
        | "local.v1.copy"
        | "records/anchor.json"
        | "records/retracted.json"
        | "records/settings.json" => None,
        _ => panic!("{name} is a new kind of file"),
    }
}

fn has_finding(verified: &Value, kinds: &[&str]) -> bool {
    let mut findings = verified["copy"]["findings"].as_array().unwrap().iter();
    findings.any(|it| kinds.contains(&it["kind"].as_str().unwrap()))
}

#[test]
fn each_removed_truncated_or_swapped_file_fails_or_is_a_finding_unless_it_proves_nothing() {
    let member = lone_member("zoe");
    let foreign = lone_member("yan");
    let group = member.json("verify")["ledger"].as_str().unwrap().to_owned();
    let verify = |name: &str, content: Option<&[u8]>| {
        let auditor = Place::empty();
        auditor.wait_days(32);
        copy_dir(&member.path("audit"), &auditor.path("copy"));
        let path = auditor.path("copy").join(name);
        match content {
            Some(content) => fs::write(path, content).unwrap(),
            None => fs::remove_file(path).unwrap(),
        }
        auditor.run(&format!("verify --group {group} --ledger copy --json"))
    };

    let read = |place: &Place, copy: &str, name: &str| fs::read(place.path(copy).join(name)).ok();
    let readme = read(&member, "audit", "README.txt");
    let honest = verify("README.txt", readme.as_deref()).exits(0).json();
    assert!(
        !has_finding(&honest, &["not_cosigned", "unconfirmed_stop", "absent_log"]),
        "{honest}"
    );

    let names = names_in(&member.path("audit"));
    assert!(names.len() >= 11, "{names:?}");
    let mut unnoticed = Vec::new();
    for (index, name) in names.iter().enumerate() {
        let whole = read(&member, "audit", name).unwrap();
        let last_line = whole
            .trim_ascii_end()
            .iter()
            .rposition(|byte| *byte == b'\n');
        let mut changes = vec![
            ("removed", None),
            ("cut in half", Some(whole[..whole.len() / 2].to_vec())),
            (
                "without its last line",
                Some(whole[..last_line.map_or(0, |at| at + 1)].to_vec()),
            ),
        ];
        let swaps = [
            ("swapped with an older one", read(&member, "older", name)),
            (
                "swapped with another group's",
                read(&foreign, "audit", name),
            ),
            (
                "swapped with its neighbour",
                read(&member, "audit", &names[(index + 1) % names.len()]),
            ),
        ];
        changes.extend(
            swaps
                .into_iter()
                .filter(|(_, other)| other.as_ref().is_some_and(|it| *it != whole)),
        );

        for (change, content) in changes {
            let verified = verify(name, content.as_deref());
            if verified.code != 0 {
                continue;
            }
            let verified = verified.json();
            let is_noticed = match findings_about(name) {
                Some(kinds) => has_finding(&verified, kinds),
                None => verified == honest || has_finding(&verified, &["invalid_confirmations"]),
            };
            if !is_noticed {
                unnoticed.push(format!("{name} {change}: {}", verified["copy"]["findings"]));
            }
        }
    }
    assert!(unnoticed.is_empty(), "{unnoticed:#?}");
}

/// Runs a command in a shell that has first run `setting`.
fn run_after(setting: &str, place: &Place, line: &str) -> Ran {
    let script = format!("{setting}; exec \"$0\" {line} --now {}", place.tick());
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_althing")]);
    shell
        .env_clear()
        .env("HOME", place.dir.path())
        .current_dir(place.dir.path());
    ran(line, shell.output().unwrap())
}

/// No file can grow beyond its first block.
const FULL_DISK: &str = "trap '' XFSZ; ulimit -f 1";

fn assert_modes(dir: &Path) {
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(dir), 0o750, "{dir:?}");
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            assert_modes(&path);
        } else {
            assert_eq!(mode(&path), 0o640, "{path:?}");
        }
    }
}

#[test]
fn only_the_members_user_and_group_can_read_a_copy_whatever_the_umask() {
    let member = lone_member("zoe");
    fs::create_dir(member.path("existing")).unwrap();
    for (umask, dir) in [("000", "open"), ("077", "closed"), ("022", "existing")] {
        run_after(
            &format!("umask {umask}"),
            &member,
            &format!("export --records {dir}"),
        )
        .exits(0);
        assert_modes(&member.path(dir));
    }
    member.ok("checkpoint sign closed/checkpoint.txt --as zoe");
    assert_modes(&member.path("closed"));
}

#[test]
fn a_failed_write_leaves_no_copy_and_destroys_no_earlier_file() {
    let member = lone_member("zoe");
    member.ok("report --since 2020-01-01 --out out.html");
    let names = || fs::read_dir(member.dir.path()).unwrap().count();
    let files =
        || ["out.html", "audit/checkpoint.txt"].map(|it| fs::read(member.path(it)).unwrap());
    let before = (names(), files());

    for line in [
        "export --records new",
        "report --since 2020-01-01 --out out.html",
        "checkpoint sign audit/checkpoint.txt --as zoe",
    ] {
        assert_ne!(run_after(FULL_DISK, &member, line).code, 0, "{line}");
        assert!(before == (names(), files()), "{line}");
    }
}

#[test]
fn what_a_killed_export_leaves_is_refused_and_then_replaced() {
    let member = lone_member("zoe");
    // Without a handler, the signal for a file that is too large kills the process.
    let script = format!(
        "ulimit -f 1; \"$0\" export --records new --now {}; :",
        member.tick()
    );
    run_after(&script, &member, "--version");
    assert!(!member.path("new").exists());
    let leftover = member.path("new.unfinished");
    assert!(Installation::at(&leftover).is_unfinished(u64::MAX - 1));

    // It might as well have been killed after the whole ledger.
    copy_dir(&member.path("audit/ledger"), &leftover.join("ledger"));
    let group = member.json("verify")["ledger"].as_str().unwrap().to_owned();
    for line in ["verify", "report --since 2020-01-01 --out -"] {
        for options in [String::new(), format!("--group {group}")] {
            let refused = member.run(&format!("{line} --ledger new.unfinished {options} --json"));
            assert_eq!(
                refused.json()["error"]["code"],
                "ledger.unfinished",
                "{line} {options}"
            );
        }
    }

    member.ok("export --records new");
    assert!(!leftover.exists());
    member.ok("verify --ledger new");
}

#[test]
fn a_copy_of_a_growing_log_ends_at_its_anchor() {
    let member = lone_member("zoe");
    let anchored = member.json("records verify")["anchored"].as_u64().unwrap();
    member
        .run_with("record prediction --subject triage", b"3")
        .exits(0);
    fs::remove_dir_all(member.path("audit/records")).unwrap();
    let log = althing::records::RecordLog::at(member.path(crate::harness::LEDGER));
    log.export(&member.path("audit"), anchored).unwrap();

    let copied = member.json("records verify --ledger audit");
    assert_eq!(
        [&copied["records"], &copied["anchored"]],
        [anchored, anchored]
    );
}
