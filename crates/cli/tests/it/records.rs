//! Records of what models and agents did, from logs as people write them.

mod amounts;
mod calls;
mod completeness;
mod copy_edits;
mod copy_files;
mod drafts;
mod erasure;
mod formats;
mod group_audit;
mod handover;
mod lasting;
mod late_decisions;
mod losses;
mod mapping;
mod once;
mod overlaps;
mod processes;
mod retraction;
mod saved;
mod sdks;
mod traces;
mod versions;

use std::fs;
use std::io::Write as _;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Map, Value};

use crate::harness::{Place, copy_dir, ran};
use crate::server::Server;
use crate::support::http::Request;
use crate::support::waiting::eventually;

/// Invented values in the shapes of real logs: `NaN`, whole 64-bit numbers, nested lists, times of all kinds.
const LOGS: &str = include_str!("logs.jsonl");

fn found(place: &Place, question: &str) -> Vec<Value> {
    let ran = place.ok(&format!("records find {question}"));
    let lines = ran.stdout.lines();
    lines.map(|it| serde_json::from_str(it).unwrap()).collect()
}

/// Whatever a line says is in its record: taken out as a member of its own, or kept as it stood.
#[test]
fn every_line_is_recorded_as_it_stands_and_found_again() {
    let place = Place::founded();
    let count = LOGS.lines().count();
    let report = place.run_with(
        "record prediction --subject did:example:x --keep * --json",
        LOGS.as_bytes(),
    );
    assert_eq!(report.exits(0).json()["recorded"], count);
    let records = found(&place, "");
    assert_eq!(records.len(), count);
    // Python's NaN is no JSON, and means that there is no number.
    let members = |text: &str| -> Map<String, Value> {
        serde_json::from_str(&text.replace("NaN", "null")).unwrap()
    };
    for (line, record) in LOGS.lines().zip(&records) {
        let kept = members(record["output"].as_str().unwrap());
        let taken = record.as_object().unwrap();
        for (name, value) in members(line) {
            let is_taken = taken.values().any(|it| *it == value);
            let is_time = ["ts", "time", "timestamp", "at", "when"].contains(&name.as_str());
            let is_there = kept.get(&name) == Some(&value) || is_taken || is_time;
            assert!(is_there, "{name}: {record}");
        }
        let happened_at = record["happened_at"].as_str().unwrap();
        assert!(happened_at.starts_with("2026-11-03T"), "{record}");
    }
    assert!(
        records[3]["output"]
            .as_str()
            .unwrap()
            .contains("\"risk\":NaN")
    );
    assert_eq!(
        found(&place, "--request b1f6").len(),
        2,
        "what it answered, and what was said of it"
    );
    assert_eq!(found(&place, "--subject did:example:y").len(), 0);
    let words = "no JSON at all\n0.93\n\n\"a label\"\n{\"cut\":";
    place.file("whole.toml", "version = 1");
    place
        .run_with(
            "record prediction --subject did:example:x --mapping whole.toml",
            words.as_bytes(),
        )
        .exits(0);
    let outputs: Vec<Value> = found(&place, "")
        .drain(count..)
        .map(|it| it["output"].clone())
        .collect();
    assert_eq!(
        outputs,
        ["no JSON at all", "0.93", "\"a label\"", "{\"cut\":"]
    );
}

/// The group's own names need no table.
#[test]
fn a_log_may_name_subjects_as_the_group_does() {
    let place = Place::founded();
    place.file("names.json", r#"{"tri": "did:example:triage"}"#);
    let log = "{\"model\":\"tri\"}\n{\"model\":\"did:example:other\"}\n{\"model\":\"a shadow\"}\n";
    let record = "record prediction --subjects names.json";
    place.run_with(record, log.as_bytes()).exits(0);
    let subjects: Vec<Value> = (found(&place, "").iter())
        .map(|it| it["subject"].clone())
        .collect();
    assert_eq!(
        subjects,
        [
            "did:example:triage".into(),
            "did:example:other".into(),
            Value::Null
        ]
    );
}

#[test]
fn a_record_is_a_kept_answer_of_the_ledger() {
    let place = Place::founded();
    let grant = place.pass("authorize-model did:example:triage --scope environment=prod");
    let record = |subject: &str, context: &str| {
        let line = format!("record prediction --subject {subject} --context environment={context}");
        place.run_with(&line, b"{\"risk\":0.5}").exits(0);
        let last = found(&place, "").pop().unwrap();
        last["judgement"]["reason"].as_str().unwrap().to_owned()
    };
    assert_eq!(record("did:example:triage", "prod"), "granted");
    assert_eq!(record("did:example:triage", "test"), "out-of-scope");
    assert_eq!(record("did:example:other", "prod"), "no-grant");
    assert_eq!(found(&place, &format!("--grant {grant}")).len(), 1);
    // Nobody here knew of the recall when it ran on.
    let at = place.now();
    place.pass("revoke-model did:example:triage");
    let verified = place.json("records verify");
    assert_eq!(
        (
            &verified["records"],
            &verified["denied"],
            &verified["recalled"]
        ),
        (&3.into(), &2.into(), &0.into()),
        "{at}"
    );
    place.ok("records anchor --as ada");
    assert_eq!(place.json("records verify")["anchored"], 3);

    let path = place.path("althing-ledger/records/ledger/00000000000000000001.jsonl");
    let text = fs::read_to_string(&path).unwrap();
    fs::write(&path, text.replace("0.5", "0.1")).unwrap();
    for command in [
        "records verify",
        "records find",
        "records export --request none",
    ] {
        place.run(command).exits(10);
    }
}

/// A log is often recorded long after it was written.
#[test]
fn a_record_is_judged_by_the_time_at_which_it_happened() {
    let place = Place::founded();
    let early = place.now();
    let pass = |what: &str| {
        place.wait_days(1);
        place.pass(what);
        place.wait_days(1);
        place.now()
    };
    let granted = pass("authorize-model did:example:triage");
    let frozen = pass("emergency-freeze did:example:triage --duration 72h");
    let lifted = pass("lift-freeze did:example:triage");
    let revoked = pass("revoke-model did:example:triage");
    for (at, expected) in [
        (early, "no-grant"),
        (granted, "granted"),
        (frozen, "frozen"),
        (lifted, "granted"),
        (revoked, "revoked"),
    ] {
        let line = format!("{{\"at\":\"{at}\"}}");
        let record = "record prediction --subject did:example:triage";
        place.run_with(record, line.as_bytes()).exits(0);
        let last = found(&place, "").pop().unwrap();
        assert_eq!(last["judgement"]["reason"], expected, "{at}");
    }
}

#[test]
fn a_person_has_a_pseudonym_until_it_is_forgotten() {
    let place = Place::founded();
    let log = "{\"patient\":\"Anna Lind\",\"request\":\"r1\",\"risk\":1}\n{\"patient\":\"Bo Ek\",\"risk\":2}\n{\"patient\":\"Anna Lind\",\"risk\":3}\n";
    let record = "record prediction --subject did:example:x --person patient";
    place.run_with(record, log.as_bytes()).exits(0);
    let path = place.path("althing-ledger/records/ledger/00000000000000000001.jsonl");
    assert!(!fs::read_to_string(path).unwrap().contains("Anna"));
    assert_eq!(found(&place, "--person 'Anna Lind'").len(), 2);
    let later = b"{\"about\":\"r1\",\"outcome\":\"well\"}\n{\"about\":\"r2\"}";
    place.run_with("record follow-up", later).exits(0);
    assert_eq!(found(&place, "--person 'Anna Lind'").len(), 3);
    assert_eq!(place.json("records forget 'Anna Lind'")["unlinked"], 3);
    assert_eq!(found(&place, "--person 'Anna Lind'").len(), 0);
    assert_eq!(found(&place, "--person 'Bo Ek'").len(), 1);
    place.run("records forget 'Anna Lind'").exits(1);
    // A copy without the keys must not give everybody a second pseudonym.
    fs::remove_dir_all(place.path("althing-ledger/records/persons")).unwrap();
    let told = place.run_with(record, log.as_bytes()).exits(4);
    assert!(told.stderr.contains("second pseudonym"), "{told:?}");
}

#[test]
fn a_log_that_goes_on_is_written_at_once_and_up_to_its_last_whole_line() {
    for (more, end, exit, expected) in [
        (
            "{\"tool\":\"cancel\"}",
            "close",
            0,
            &["create", "cancel"][..],
        ),
        (
            "{\"tool\":\"cancel\"}\n",
            "signal",
            0,
            &["create", "cancel"],
        ),
        ("{\"patient\":\"Anna Lind\",", "signal", 1, &["create"]),
        ("{\"patient\":\"Anna Lind\",", "both", 1, &["create"]),
    ] {
        let place = Place::founded();
        let line = format!(
            "record action --subject did:example:x --now {}",
            place.now()
        );
        let mut child = place.command(&line).stdin(Stdio::piped()).spawn().unwrap();
        let mut log = child.stdin.take().unwrap();
        log.write_all(b"{\"tool\":\"create\"}\n").unwrap();
        eventually(|| !place.run("records find").stdout.is_empty());
        log.write_all(more.as_bytes()).unwrap();
        if end != "close" {
            kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
        }
        if end != "signal" {
            drop(log);
        }
        ran(&line, child.wait_with_output().unwrap()).exits(exit);
        let records = found(&place, "");
        let tools: Vec<_> = records.iter().map(|it| it["tool"].clone()).collect();
        assert_eq!(tools, expected);
    }
}

/// A limit on the size of files stands in for a full disk.
#[test]
fn after_a_failed_write_the_error_says_where_to_go_on() {
    let place = Place::founded();
    let lines: Vec<_> = (0..25_000).map(|it| format!("{it}\n")).collect();
    place.file("log", lines.concat());
    let record = "record prediction --subject did:example:x";
    let script = format!(
        "trap '' XFSZ; ulimit -f 12000; exec \"$0\" {record} --now {} < log",
        place.now()
    );
    let mut shell = std::process::Command::new("/bin/sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_althing")]);
    shell
        .env_clear()
        .env("HOME", place.path(""))
        .current_dir(place.path(""));
    let told = ran(record, shell.output().unwrap());
    assert_ne!(told.code, 0);
    let (_, rest) = told.stderr.split_once("tail -n +").expect(&told.stderr);
    let next: usize = rest.split('`').next().unwrap().parse().unwrap();
    place
        .run_with(record, lines[next - 1..].concat().as_bytes())
        .exits(0);
    let records = place.json_lines("records export");
    let outputs = records.iter().map(|it| it["output"].as_str().unwrap());
    assert!(outputs.eq(lines.iter().map(|it| it.trim())));
}

#[test]
fn an_older_log_is_recorded_with_what_can_be_checked_of_it() {
    let place = Place::founded();
    let hash = |text: &str| althing::Digest::of(text.as_bytes()).to_string();
    let zeros = "0".repeat(64);
    let own = hash(&format!(r#"{{"a":1,"prev_hash":"{zeros}"}}"#));
    let log = format!(r#"{{"a": 1, "prev_hash": "{zeros}", "entry_hash": "{own}"}}"#);
    place.file("old.jsonl", &log);
    let found = place.json("record older-log old.jsonl");
    assert_eq!(
        (&found["entries"], &found["last_hash"]),
        (&1.into(), &own.as_str().into())
    );
    assert_eq!(
        self::found(&place, "--request old.jsonl")[0]["input"],
        hash(&log)
    );
    place.file("changed.jsonl", log.replace("1,", "2,"));
    place.run("record older-log changed.jsonl").exits(10);
    assert_eq!(self::found(&place, "").len(), 1);
}

/// Three months with a few records each, the first two of them anchored.
fn three_months() -> (Place, String) {
    let place = Place::founded();
    let grant = place.pass("authorize-model did:example:triage");
    for month in 1..=3 {
        let log: String = (1..=5)
            .map(|it| format!("{{\"request\":\"{month}-{it}\",\"risk\":0.{it}}}\n"))
            .collect();
        let record = "record prediction --subject did:example:triage";
        place.run_with(record, log.as_bytes()).exits(0);
        if month < 3 {
            place.ok("records anchor --as ada");
            place.wait_days(40);
        }
    }
    (place, grant)
}

fn numbers(place: &Place) -> Vec<u64> {
    let records = found(place, "").into_iter();
    records.map(|it| it["record"].as_u64().unwrap()).collect()
}

#[test]
fn old_months_are_deleted_and_everything_else_still_verifies() {
    let (place, _) = three_months();
    let before = place.json("records verify");
    place.run("records prune --before 2062-01-01").exits(2);
    let early = "records prune --before 2020-05-04T00:00:00Z";
    assert_eq!(place.json(early)["deleted"], 0);
    let first = "records prune --before 2020-06-01T00:00:00Z";
    assert_eq!(place.json(first)["deleted"], 5);
    assert!(
        place
            .ok("records export")
            .stderr
            .contains("up to number 5 were pruned")
    );
    // The last one says what was deleted.
    assert_eq!(numbers(&place), (6..=16).collect::<Vec<_>>());
    let after = place.json("records verify");
    assert_eq!(
        (&after["records"], &after["deleted"]),
        (&16.into(), &5.into())
    );
    assert_eq!(after["anchored"], before["anchored"]);
    assert_eq!(
        place.json("records prune --before 2021-01-01T00:00:00Z --now 2021-02-01T00:00:00Z")["deleted"],
        11
    );
    let after = place.json("records verify");
    assert_eq!(after["deleted"], 16);
    assert_eq!(after["anchored_at"], before["anchored_at"]);
    place
        .run_with("record prediction --subject did:example:x", b"{}")
        .exits(0);
    assert_eq!(numbers(&place), [17, 18]);

    // Nobody else may delete any.
    let ledger = place.path("althing-ledger/records/ledger");
    fs::remove_file(ledger.join("00000000000000000017.jsonl")).unwrap();
    place.run("records verify").exits(10);
}

#[test]
fn a_month_that_is_missing_without_a_word_is_missed() {
    let (place, _) = three_months();
    let ledger = place.path("althing-ledger/records/ledger");
    fs::remove_file(ledger.join("00000000000000000001.jsonl")).unwrap();
    let told = place.run("records verify").exits(10);
    assert!(told.stderr.contains("record 5 is missing"), "{told:?}");
}

#[test]
fn other_records_than_those_that_were_signed_are_told() {
    let (place, _) = three_months();
    fs::remove_dir_all(place.path("althing-ledger/records/ledger")).unwrap();
    let log = "{}\n".repeat(20);
    place
        .run_with("record prediction --subject did:example:x", log.as_bytes())
        .exits(0);
    place.run("records verify").exits(12);
    place.run("records verify --log another").exits(12);
    place.run("records export").exits(12);
    place.run("records prune --before 2030-01-01").exits(12);
    // Nobody signs them as if they were the same.
    place.run("records anchor --as ada").exits(12);
    place.run("records verify").exits(12);
    place.run("records anchor --as ada --log another").exits(12);
}

#[test]
fn a_log_whose_clone_has_anchored_under_its_name_can_take_another() {
    let (place, _) = three_months();
    let record = |subject: &str| {
        let line = format!("record prediction --subject {subject}");
        place.run_with(&line, b"{}").exits(0);
    };
    let records = place.path("althing-ledger/records");
    let original = place.path("original");
    copy_dir(&records, &original);
    record("did:example:clone");
    place.ok("records anchor --as ada");

    fs::remove_dir_all(&records).unwrap();
    fs::rename(&original, &records).unwrap();
    record("did:example:original");
    place.run("records verify").exits(12);
    place.ok("records anchor --as ada --log another");
    place.ok("records verify --log another");
}

#[test]
fn one_record_is_shown_with_its_grant_to_whoever_has_nothing_else() {
    let (place, grant) = three_months();
    place.ok("records prune --before 2020-06-01T00:00:00Z");
    let signers = "--as ada --as bea --as dan";
    place.ok(&format!(
        "receipt create --record 7 {signers} --out shown.json"
    ));
    place.file("members.json", place.ok("receipt members").stdout);
    let show = "receipt show shown.json --members members.json --state new";
    let shown = place.json(show);
    assert_eq!(shown["grant"], grant);
    assert_eq!(shown["record"]["data"]["output"], "{\"risk\":0.2}");
    assert_eq!(shown["record"]["anchored_by"], "ada");
    place.run("receipt show shown.json --state new").exits(12);
    let text = fs::read_to_string(place.path("shown.json")).unwrap();
    place.file("shown.json", text.replace("0.2", "0.1"));
    place.run(show).exits(10);
    for record in [5, 11, 99] {
        place
            .run(&format!("receipt create --record {record} {signers}"))
            .exits(3);
    }
}

#[test]
fn records_become_a_table() {
    let place = Place::founded();
    let log = "{\"label\":\"a, b\",\"scores\":{\"x\":1.50}}\n{\"risk\":NaN,\"risk\":7}\n";
    place
        .run_with("record prediction --subject did:example:x", log.as_bytes())
        .exits(0);
    let table = place.ok("records export --format csv").stdout;
    let lines: Vec<&str> = table.lines().collect();
    assert!(
        lines[0].contains(",output.label,output.scores.x,"),
        "{table}"
    );
    assert!(lines[1].contains(",\"a, b\",1.50,"), "{table}");
    assert!(lines[2].ends_with("NaN,7,not-allowed"), "{table}");
    assert!(lines[0].ends_with(",assessment"), "{table}");
    assert_eq!(lines.len(), 3);
}

#[test]
fn a_search_finds_what_it_asks_for_once_and_nothing_that_only_looks_like_it() {
    let place = Place::founded();
    let long = "r".repeat(2_000);
    let later = r#"{"about":"r1"}
{"about":"r1","patient":"Anna"}
{"about":"r1","patient":"Bo"}"#;
    place
        .run_with("record follow-up", later.as_bytes())
        .exits(0);
    let log = format!(
        r#"{{"model":"qwen3:14b","patient":"Anna","request":"r1"}}
{{"model":"r1","request":"{long}"}}"#
    );
    let record = "record prediction --subject did:example:x --context request=r9 --context model=m";
    place.run_with(record, log.as_bytes()).exits(0);
    for (question, expected) in [
        ("--request r1", &[1, 2, 3, 4][..]),
        ("--request r9", &[]),
        (&format!("--request {long}"), &[5]),
        ("--model m", &[]),
        ("--model qwen3:14b", &[4]),
        ("--person Anna", &[1, 2, 4]),
        ("--person Anna --subject did:example:x", &[4]),
        ("--person Bo --request r1", &[3]),
        ("--person Nobody", &[]),
        ("--since 2030-01-01", &[]),
        ("--until 2020-01-01", &[]),
    ] {
        let records = found(&place, question);
        let numbers: Vec<_> = records.iter().map(|it| it["record"].clone()).collect();
        assert_eq!(numbers, expected, "{question}");
        assert_eq!(
            place.json_lines(&format!("records export {question}")),
            records
        );
    }
}

/// The record is dated ahead, as it is for a member whose copy of the ledger is behind.
#[test]
fn verifying_finds_what_ran_after_a_stop_that_was_not_known_yet() {
    for (decision, expected) in [
        ("revoke-model did:example:triage", 2),
        ("emergency-freeze did:example:triage --duration 72h", 1),
        ("emergency-freeze did:example:other --duration 72h", 0),
    ] {
        let place = Place::founded();
        place.pass("authorize-model did:example:triage");
        let log = "{}\n{\"at\":\"2020-05-05\"}\n{\"at\":\"2020-05-20\"}";
        let record = "record prediction --subject did:example:triage";
        place.run_with(record, log.as_bytes()).exits(0);
        place.pass(decision);
        assert_eq!(
            place.json("records verify")["recalled"],
            expected,
            "{decision}"
        );
    }
}

#[test]
fn verifying_finds_what_a_delegate_did_after_its_revocation() {
    let place = Place::founded();
    let parent = place.pass("authorize-agent planner");
    place.pass(&format!("delegation helper --parent {parent}"));
    // The first call precedes the revocation, so its answer must not be reused for the others.
    let log = "{}\n{\"at\":\"2020-05-05\"}\n{\"at\":\"2020-05-20\"}";
    let record = "record action --subject helper";
    place.run_with(record, log.as_bytes()).exits(0);
    assert_eq!(place.json("records verify")["denied"], 0);

    place.pass("revoke-agent helper");
    assert_eq!(place.json("records verify")["recalled"], 2);
}

#[test]
fn the_hash_of_an_input_finds_every_call_with_it_until_it_is_erased() {
    let place = Place::founded();
    place.pass("authorize-model triage");
    let input = r#"{"pulse": 135}"#;
    let hash = althing::Digest::of(input.as_bytes());
    let rows = [
        format!(r#"{{"input": {input}}}"#),
        r#"{"input": {"pulse": 60}}"#.to_owned(),
        format!(r#"{{"input_sha256": "{hash}"}}"#),
        format!(r#"{{"output": {{"input_sha256": "{hash}"}}}}"#),
        format!(r#"{{"input": {input}, "user": "ana"}}"#),
    ];
    let record = "record prediction --subject triage --input input --erasable";
    place.run_with(record, rows.join("\n").as_bytes()).exits(0);

    let matches = || {
        let records = found(&place, &format!("--hash {hash}"));
        Vec::from_iter(records.iter().map(|record| record["record"].clone()))
    };
    assert_eq!(matches(), [1, 3, 5]);
    place.ok("records forget ana");
    assert_eq!(matches(), [1, 3]);
}

#[test]
fn a_prediction_can_not_pass_for_a_deletion() {
    let (place, _) = three_months();
    copy_dir(&place.path("althing-ledger"), &place.path("other"));
    place.ok("records prune --before 2020-06-01 --ledger other");
    let deletion = found(&place, "--ledger other").pop().unwrap();
    let record = "record prediction --subject did:example:x --context operation=deletion";
    place
        .run_with(record, deletion["output"].as_str().unwrap().as_bytes())
        .exits(0);
    let first = "althing-ledger/records/ledger/00000000000000000001.jsonl";
    fs::remove_file(place.path(first)).unwrap();
    place.run("records verify").exits(10);
}

#[test]
fn the_log_of_a_server_names_each_client_that_records_and_each_refusal() {
    let place = Place::founded();
    let mut serve = place.command("serve --listen 127.0.0.1:0 --json");
    let server = Server::spawn(serve.stderr(fs::File::create(place.path("log")).unwrap()));
    for (client, kind) in [
        ("ward", "prediction"),
        ("pharmacy", "action"),
        ("lab", "other"),
    ] {
        let create = place
            .command(&format!("token create {client} --scope record --json"))
            .output();
        let token = ran(client, create.unwrap()).exits(0).json();
        Request::new(&format!("POST /v1/records/{kind}?subject=did:example:x"))
            .bearer(token["secret"].as_str().unwrap())
            .body("1")
            .send(&server.url);
    }
    // Another thread writes the log, so a kill could lose its last line.
    server.shut_down();
    let log = fs::read_to_string(place.path("log")).unwrap();
    for (client, expected) in [
        ("ward", "hands in records"),
        ("pharmacy", "hands in records"),
        ("lab", "status=404"),
    ] {
        let lines: Vec<_> = log
            .lines()
            .filter(|it| it.contains(&format!("client=\"{client}\"")))
            .collect();
        assert!(
            matches!(lines[..], [line] if line.contains(expected)),
            "{log}"
        );
    }
}

#[test]
fn a_name_that_stays_in_clear_shows_in_a_dry_run_and_when_it_is_forgotten() {
    let place = Place::founded();
    let line = br#"{"patient":{"mrn":"M-1"},"answer":"see M-1"}"#;
    let record = "record prediction --subject did:example:x --person patient.mrn";
    let shown = place
        .run_with(&format!("{record} --dry-run --json"), line)
        .json();
    assert_eq!(shown["person"], "M-1");
    assert_eq!(found(&place, "").len(), 0);
    place.run_with(record, line).exits(0);
    place
        .run_with(
            record,
            br#"{"patient":{"mrn":"M-2"},"answer":"as for M-1"}"#,
        )
        .exits(0);
    assert_eq!(found(&place, "--text M-1")[0]["output"], shown["output"]);
    let forgotten = place.json("records forget M-1");
    assert_eq!([&forgotten["unlinked"], &forgotten["in_clear"]], [1, 1]);
}

#[test]
fn forgetting_a_person_reports_the_rows_that_have_her_name_as_a_hash() {
    let place = Place::founded();
    let log = br#"{"patient":"Anna Lind","label":"flu"}
{"Patient Name":"Anna Lind","label":"sepsis"}
{"Patient Name":"Ben Okoro","label":"flu"}"#;
    place
        .run_with("record prediction --subject did:example:x", log)
        .exits(0);
    let forgotten = place
        .run("records forget 'Anna Lind' --json")
        .exits(3)
        .json();
    assert_eq!([&forgotten["erased"], &forgotten["hashed"]], [1, 1]);

    let error = place.run("records forget 'Ben Okoro'").exits(1).stderr;
    let words = Vec::from_iter(error.split(['`', ' ', '\n']));
    let hash = words.iter().find(|word| word.len() == 64).unwrap();
    assert_eq!(found(&place, &format!("--hash {hash}"))[0]["record"], 3);
}

#[test]
fn a_follow_up_about_a_request_of_two_persons_is_shown_to_neither() {
    let place = Place::founded();
    let log = br#"{"patient":"Anna","request":1}
{"patient":"Anna","request":12}
{"patient":"Bo","request":1}"#;
    place
        .run_with("record prediction --subject did:example:x", log)
        .exits(0);
    place
        .run_with("record follow-up", b"{\"about\":1}\n{\"about\":12}")
        .exits(0);
    for (person, expected) in [("Anna", &[1, 2, 5][..]), ("Bo", &[3])] {
        let records = found(&place, &format!("--person {person}"));
        assert!(
            records.iter().map(|it| &it["record"]).eq(expected),
            "{records:?}"
        );
    }
}
