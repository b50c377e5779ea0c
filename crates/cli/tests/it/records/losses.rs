//! With the defaults, nothing in the records is lost, misjudged or left readable without a word.

use serde_json::json;

use super::*;
use crate::harness::{Ran, Says as _};
use althing::records::{RecordLog, RecordQuery, RecordsError};

const RECORD: &str = "record prediction --subject triage --json";
const KEYS: &str = "althing-ledger/records/persons/keys";

fn granting(terms: &str) -> Place {
    let place = Place::founded();
    place.pass(&format!("authorize-model triage {terms}"));
    place
}

fn import(place: &Place, log: &str, options: &str) -> Ran {
    let name = format!("{}.log", place.tick().as_micros());
    place.run(&format!("{RECORD} {} {options}", place.file(&name, log)))
}

fn pipe(place: &Place, log: &str, options: &str) -> Value {
    let piped = place.run_with(&format!("{RECORD} {options}"), log.as_bytes());
    piped.exits(0).json()
}

fn refusal(ran: Ran) -> Value {
    ran.exits(1).json()["error"]["code"].take()
}

fn last_output(place: &Place) -> Value {
    let last = found(place, "").pop().unwrap();
    serde_json::from_str(last["output"].as_str().unwrap()).unwrap()
}

#[test]
fn a_file_without_times_is_refused_once_its_verdict_has_changed() {
    let place = granting("--version 1");
    let log = |id: &str, version| format!("request,model_version,risk\n{id},{version},0.93\n");
    place.pass("authorize-model triage --version 2");
    for version in [1, 2] {
        import(&place, &log("steady", version), "").exits(0);
    }

    place.pass("revoke-model triage");
    place.pass("authorize-model triage --version 1");
    assert_eq!(refusal(import(&place, &log("a", 1), "")), "record.time");
    let lenient = import(&place, &log("b", 1), "--lenient");
    assert_eq!(lenient.exits(0).json()["unjudged"], 1);
    let live = pipe(&place, r#"{"model_version":1,"risk":0.5}"#, "");
    assert_eq!([&live["unjudged"], &live["denied"]], [0, 0]);

    let report = place.ok("report --since 2020-01-01 --out -").stdout;
    assert!(report.contains(r#"id="undated" data-count="4""#));
}

#[test]
fn a_table_keeps_its_figures_but_not_its_ids() {
    let place = granting("");
    import(
        &place,
        "prediction,p,flag,phone\n0,9.1e-05,False,0171555\n",
        "",
    )
    .exits(0);
    let output = last_output(&place);
    assert_eq!([&output["p"], &output["flag"]], ["9.1e-05", "False"]);
    assert!(output["phone"].as_str().unwrap().starts_with("sha256:"));
}

#[test]
fn keep_drops_no_output_unless_it_is_told_to() {
    let place = granting("");
    let log = r#"{"ward":"east","prediction":"urgent"}"#;
    let refused = import(&place, log, "--keep ward");
    assert_eq!(refusal(refused), "record.dropped-output");
    let live = pipe(&place, log, "--keep ward");
    assert_eq!(live["warnings"][0]["code"], "record.dropped-output");

    for (option, expected) in [
        ("--drop", json!({"ward": "east"})),
        ("--keep", json!({"ward": "east", "prediction": "urgent"})),
    ] {
        let options = format!("--again --keep ward {option} prediction");
        assert_eq!(import(&place, log, &options).json()["warnings"], json!([]));
        assert_eq!(last_output(&place), expected);
    }
}

#[test]
fn hashed_fields_are_named_and_a_file_that_would_keep_nothing_is_refused() {
    let place = granting("");
    let beside = pipe(&place, r#"{"ward":"east","prompt":"Hi","output":1}"#, "");
    let warning = beside["warnings"][0]["message"].as_str().unwrap();
    assert!(warning.says("of \"ward\";") && warning.says("--keep"));

    for log in ["{\"diagnosis\":\"sepsis\"}\n", "Anna has sepsis\n"] {
        assert_eq!(refusal(import(&place, log, "")), "record.hashed-output");
        assert_eq!(pipe(&place, log, "")["recorded"], 1);
    }
    for log in [
        "{\"diagnosis\":\"sepsis\",\"risk\":0.9}\n",
        "{\"error\":\"timeout\"}\n{\"output\":1}\n",
    ] {
        import(&place, log, "").exits(0);
    }
}

#[test]
fn a_user_in_the_context_is_the_person_unless_a_grant_names_that_key() {
    let place = granting("");
    let context = "--context patient_id=anna --context user_id=lind";
    pipe(&place, r#"{"output":"sepsis"}"#, context);
    pipe(&place, r#"{"person":"bo","output":"well"}"#, context);
    let own = place.json("records find --person anna");
    assert_eq!(own["context"], json!({"user_id": "lind"}));
    assert_eq!(place.json("records forget anna")["erased"], 1);
    let segment = place.path("althing-ledger/records/ledger/00000000000000000001.jsonl");
    let stored = fs::read_to_string(segment).unwrap();
    assert!(
        !["anna", "lind", "sepsis"]
            .iter()
            .any(|it| stored.contains(it))
    );
    assert_eq!(found(&place, "--person bo")[0]["output"], "\"well\"");

    let named = granting("--scope user_id=batch");
    let report = pipe(&named, r#"{"output":1}"#, "--context user_id=batch");
    assert_eq!([&report["without_person"], &report["denied"]], [1, 0]);
}

fn record_about(place: &Place, person: &str) {
    pipe(place, &json!({"user": person, "output": 1}).to_string(), "");
}

#[test]
fn the_loss_of_the_key_file_is_reported_and_spares_the_last_backup() {
    let place = granting("");
    record_about(&place, "anna");
    place.ok("backup daily.tar.gz");
    let archive = fs::read(place.path("daily.tar.gz")).unwrap();
    assert!(!place.ok("status").stdout.says("persons' keys"));

    place.file(KEYS, "");
    assert!(place.ok("status").stdout.says("persons' keys"));
    let refused = place.run("backup daily.tar.gz --json").json();
    assert_eq!(refused["error"]["code"], "records.no-persons");
    assert!(fs::read(place.path("daily.tar.gz")).unwrap() == archive);
    let restored = place.ok("restore --in-place");
    assert!(restored.stderr.says("lacks the persons' keys"));
}

#[test]
fn a_missing_key_is_no_erasure_and_replaces_no_backup_that_has_it() {
    let place = granting("");
    record_about(&place, "anna");
    place.ok("records forget anna");
    let older = fs::read(place.path(KEYS)).unwrap();
    record_about(&place, "bo");
    place.ok("backup daily.tar.gz");

    place.file(KEYS, older);
    let records = found(&place, "--subject urn:model:triage");
    let marks = |index: usize| ["erased", "key_missing"].map(|it| records[index][it] == true);
    assert_eq!([marks(0), marks(1)], [[true, false], [false, true]]);
    let refused = place.run("backup daily.tar.gz --json");
    assert_eq!(refusal(refused), "backup.lost-keys");
    // The keys may be gone for good, and backups have to go on.
    for _ in 0..2 {
        assert!(place.ok("backup new.tar.gz").stderr.says("are missing"));
    }
}

#[test]
fn a_long_key_file_is_restored_with_its_keys_and_its_holes() {
    use std::os::unix::fs::MetadataExt as _;

    let place = granting("");
    record_about(&place, "anna");
    // The header, and the first four levels.
    let length = (1 + 256 * 85) << 10;
    let keys = fs::File::options().write(true).open(place.path(KEYS));
    keys.unwrap().set_len(length).unwrap();
    place.ok("backup daily.tar.gz");
    place.ok("restore daily.tar.gz --ledger test --state test-state");

    let restored = place.path("test/records/persons/keys");
    assert!(fs::read(&restored).unwrap() == fs::read(place.path(KEYS)).unwrap());
    assert!(restored.metadata().unwrap().blocks() * 512 < length / 10);
}

#[test]
fn a_search_outlasts_a_pruning_and_no_context_does() {
    let place = granting("--scope ward=east");
    // The first file is longer than what a reader takes at once.
    for (month, rows) in [(0, 2_000), (1, 1), (2, 1)] {
        let log = format!("{}\n", json!({"output": "x".repeat(1_000)})).repeat(rows);
        pipe(&place, &log, &format!("--context ward=secret-{month}"));
        place.wait_days(31);
    }

    let mut seen = Vec::new();
    let log = RecordLog::at(place.path("althing-ledger"));
    let searched = log.search::<RecordsError>(&RecordQuery::default(), None, |record| {
        if seen.is_empty() {
            place.ok("records prune --before 2020-07-01");
        }
        seen.push(record.stored().line.seq);
        Ok(())
    });
    searched.unwrap();
    assert!(seen.is_sorted_by(|one, next| one < next));
    assert!(!seen.contains(&2_001) && seen.contains(&2_002));

    let counts = fs::read_to_string(place.path("althing-ledger/records/uses.json")).unwrap();
    let kept = [0, 1, 2].map(|month| counts.contains(&format!("secret-{month}")));
    assert_eq!(kept, [false, false, true]);
}

#[test]
fn a_ledger_without_records_is_backed_up_also_after_a_restore() {
    let place = Place::founded();
    place.ok("backup first.tar.gz");
    place.ok("restore first.tar.gz --ledger test --state test-state");
    place.ok("backup second.tar.gz --ledger test --state test-state");
}
