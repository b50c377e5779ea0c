//! Input as people type it, copy it from the output, or get it from other tools.

use crate::harness::Place;
use crate::harness::Says as _;

#[test]
fn a_decision_is_read_in_any_case_and_as_yes_or_no() {
    let place = Place::founded();
    let id = place.propose("authorize-model triage");
    for (typed, decision) in [
        ("Approve", "approve"),
        ("NO", "reject"),
        ("yes", "approve"),
        ("Abstain", "abstain"),
    ] {
        let report = place.json(&format!("vote {id} {typed} --as ada"));
        assert_eq!(report["decision"], decision);
    }
    place.run(&format!("vote {id} maybe --as ada")).exits(2);
}

#[test]
fn a_printed_time_works_wherever_a_time_is_asked_for() {
    let place = Place::founded();
    let member = place.ok("members show ada").stdout;
    let joined = member.lines().find_map(|line| line.strip_prefix("joined"));
    let joined = joined.unwrap().trim();
    for option in ["members list --at", "members --now", "log --since"] {
        assert!(!place.ok(&format!("{option} '{joined}'")).stdout.is_empty());
    }
}

#[test]
fn a_list_and_a_bare_end_date_are_explained_before_signing() {
    let place = Place::founded();
    let propose = |terms: &str| {
        let line = format!("propose authorize-model triage {terms} --title T --as ada");
        place.ok(&line).stderr
    };
    let shown = propose("--scope environment=prod,test --expires 2021-03-31");
    assert!(
        shown.says("is one value. If you meant a list, write: environment=prod, environment=test")
    );
    assert!(shown.says("ends at the start of 2021-03-31 (UTC)"));
    let shown =
        propose("--scope 'environment=prod, environment=test' --expires '2021-03-31 23:59'");
    assert!(
        shown.contains("environment=prod or test") && !shown.contains("\n! "),
        "{shown}"
    );
}

#[test]
fn an_address_needs_no_scheme() {
    let place = Place::empty();
    place.ok("key new ada");
    let founded = place.json("init --name N --founder ada --url localhost:8460");
    assert_eq!(founded["url"], "http://localhost:8460");
}

#[test]
fn a_byte_order_mark_is_not_part_of_a_passphrase() {
    let place = Place::empty();
    let utf16 = "\u{feff}sesame\r\n"
        .encode_utf16()
        .flat_map(u16::to_le_bytes);
    let files = [
        place.file("plain", "sesame"),
        place.file("marked", "\u{feff}sesame\r\n"),
        place.file("utf16", utf16.collect::<Vec<_>>()),
    ];
    for (name, other) in files.iter().zip(files.iter().cycle().skip(1)) {
        place.ok(&format!(
            "key new {name} --passphrase --passphrase-file {name}"
        ));
        place.ok(&format!(
            "key passphrase {name} --remove --passphrase-file {other}"
        ));
    }
}

/// The files hold one test key: `openssl genpkey -algorithm ML-DSA-44`, converted with `openssl pkey`.
#[test]
fn openssl_keys_are_imported_if_they_have_a_seed() {
    let place = Place::empty();
    place.file("passphrase", "sesame\n");
    let import = |name: &str| {
        let file = format!("{}/tests/it/openssl/{name}.pem", env!("CARGO_MANIFEST_DIR"));
        place.run(&format!(
            "key import {name} '{file}' --passphrase-file passphrase --json"
        ))
    };
    let expected = import("seed-only").exits(0).json()["fingerprint"].clone();
    assert!(expected.is_string());
    for name in ["default", "encrypted"] {
        assert_eq!(import(name).exits(0).json()["fingerprint"], expected);
    }
    place.ok("init --name N --founder default --passphrase-file passphrase");
    assert!(
        import("no-seed")
            .exits(1)
            .stdout
            .contains("ml-dsa.output_formats=seed-only")
    );
}

#[test]
fn a_time_from_the_log_includes_the_entries_that_are_shown_at_it() {
    let place = Place::founded();
    let id = place.propose("authorize-model triage");
    for member in ["ada", "bea", "dan"] {
        place.ok(&format!(
            "vote {id} approve --as {member} --now 2020-05-04T09:00:02.5Z"
        ));
    }

    for (time, code) in [
        ("2020-05-04 09:00:02", 0),
        ("2020-05-04 09:00 UTC", 0),
        ("2020-05-04 09:00:01", 3),
        ("2020-05-04 08:59 UTC", 3),
        ("2020-05-04T09:00:02Z", 3),
    ] {
        let line = format!("check triage --at '{time}' --now 2020-05-04T10:00:00Z");
        place.run(&line).exits(code);
    }
}

#[test]
fn each_name_of_a_member_finds_its_whole_history() {
    let place = Place::founded();
    place.pass("change-node bea --name beatrice");
    let id = place.propose("authorize-model triage");
    place.ok(&format!("vote {id} reject --as bea"));

    for name in ["bea", "beatrice", "Beatrice"] {
        let ballots = place.json_lines(&format!("log --actor {name} --operation vote_cast"));
        assert_eq!(ballots.len(), 2, "{name}");
    }
    let unknown = place.run("log --actor beatrix --json").exits(3).json();
    assert_eq!(unknown["error"]["code"], "member.unknown");
}

#[test]
fn a_ledger_that_a_text_tool_has_changed_is_refused_with_that_cause() {
    let place = Place::founded();
    place.propose("authorize-model triage");
    let intact = std::fs::read_to_string(place.segment()).unwrap();
    let utf16 = format!("\u{feff}{intact}");
    let utf16 = Vec::from_iter(utf16.encode_utf16().flat_map(u16::to_le_bytes));

    for (damaged, cause) in [
        (intact.replace('\n', "\r\n").into_bytes(), "CRLF"),
        (format!("\u{feff}{intact}").into_bytes(), "byte order mark"),
        (utf16, "UTF-16"),
        (intact.replacen('{', "{\n", 1).into_bytes(), "indented JSON"),
        (
            intact.replacen('\n', "\n<<<<<<< HEAD\n", 1).into_bytes(),
            "merge conflict",
        ),
        (
            intact.replace("Clinics", "Clinixs").into_bytes(),
            "`althing ",
        ),
    ] {
        std::fs::write(place.segment(), damaged).unwrap();
        for (command, hint) in [
            ("status", "/error/hint"),
            ("log", "/error/hint"),
            ("verify", "/problems/0/hint"),
        ] {
            let refused = place.run(&format!("{command} --json")).exits(10).json();
            let hint = refused.pointer(hint).unwrap().to_string();
            assert!(hint.contains(cause), "{command}: {hint}");
        }
    }
}

#[test]
fn a_delete_character_in_an_entry_is_exported_byte_for_byte() {
    let place = Place::founded();
    place.ok("propose authorize-model triage --title T --description a\u{7f}b --as ada");
    let stored = std::fs::read_to_string(place.segment()).unwrap();
    assert!(stored.contains('\u{7f}'));
    for line in ["log --json", "export --format jsonl"] {
        assert!(place.ok(line).stdout == stored, "{line}");
    }
}
