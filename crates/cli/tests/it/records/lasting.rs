//! A forgotten person stays forgotten, by whichever way their rows or keys come back.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use althing::ledger::LedgerOptions;
use althing::records::{LogOptions, RecordKind, RecordLog, RecordQuery, RecordsError};
use althing::storage::LockTimeout;
use althing::testing::TestGroup;
use althing::values::time::Seconds;
use althing::{Ledger, Records};
use althing_logs::Importer;
use serde_json::json;

use super::formats::RECORD;
use super::*;

const KEYS: &str = "althing-ledger/records/persons/keys";
const FORGOTTEN: &str = "althing-ledger/records/forgotten";
const WAIT: LockTimeout = LockTimeout::For(Duration::from_secs(60));

/// Follows a file until it has been read to its end.
fn follow_once(ledger: &Ledger, options: &LogOptions, path: &Path) {
    let importer = Importer::new(ledger, options.clone()).unwrap();
    let stop = importer.stop_flag();
    let importer = importer.on_progress(move |_| stop.store(true, Ordering::Relaxed));
    importer.follow(path).unwrap();
}

fn outputs(log: &RecordLog, person: Option<&str>) -> Vec<String> {
    let mut outputs = Vec::new();
    let searched = log.search::<RecordsError>(&RecordQuery::default(), person, |record| {
        outputs.push(record.output().into_owned());
        Ok(())
    });
    searched.map(|()| outputs).unwrap()
}

/// Runs one random history. Returns how often a row or a key of a forgotten person came back.
fn run_history(seed: u64) -> usize {
    let mut state = seed;
    let mut random = |bound: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    };
    let (group, dir) = (TestGroup::default(), tempfile::tempdir().unwrap());
    let (clock, path) = (Arc::new(Mutex::new(group.now)), |name: &str| {
        dir.path().join(name)
    });
    let time = Arc::clone(&clock);
    let settings = LedgerOptions {
        clock: Arc::new(move || *time.lock().unwrap()),
        wait: WAIT,
        ..LedgerOptions::default()
    };
    let ledger = Ledger::with_writer(group.writer_in(dir.path()), settings).unwrap();
    let options =
        LogOptions::new(RecordKind::Prediction, "did:example:triage".parse().ok()).erasable(true);
    let send = |row: &str| {
        drop(
            Records::open(&ledger)
                .unwrap()
                .append_with(options.clone(), row)
                .unwrap(),
        )
    };
    send("{}");
    let (log, keys) = (RecordLog::at(dir.path()), path("records/persons/keys"));
    let mut backups = vec![fs::read(&keys).unwrap()];
    // Each row has its person, its text, and whether that person was forgotten since.
    let (mut rows, mut returns) = (Vec::<(&str, String, bool)>::new(), 0);
    for step in 0..14 {
        let now = clock.lock().unwrap().saturating_add(Seconds::DAY);
        *clock.lock().unwrap() = now;
        let person = ["ana", "bo"][random(2)];
        let mut row =
            json!({"user": person, "output": format!("<{step}>"), "request": step, "at": now});
        for field in ["request", "at"].into_iter().filter(|_| random(4) == 0) {
            row.as_object_mut().unwrap().remove(field);
        }
        rows.push((person, format!("{row}\n"), false));
        let some: Vec<_> = rows
            .iter()
            .filter(|_| random(2) == 0)
            .chain(rows.last())
            .collect();
        let text: String = some.iter().map(|(_, text, _)| text.as_str()).collect();
        let has_forgotten = some.iter().any(|(.., is_forgotten)| *is_forgotten);
        match random(8) {
            0 => {
                let file = path(&format!("export-{step}"));
                fs::write(&file, text).unwrap();
                Importer::new(&ledger, options.clone())
                    .unwrap()
                    .again(true)
                    .import(&[file])
                    .unwrap();
            }
            1 => {
                fs::write(path("app.log"), text).unwrap();
                follow_once(&ledger, &options, &path("app.log"));
            }
            // A spool delivers rows late, each with its time.
            2 => text
                .lines()
                .filter(|row| row.contains("\"at\""))
                .for_each(send),
            3 => backups.push(fs::read(&keys).unwrap()),
            4 => fs::write(&keys, &backups[random(backups.len())]).unwrap(),
            5 => {
                let _ = fs::remove_file(path("records/forgotten"));
                log.check_keys(WAIT).unwrap();
            }
            _ => {
                log.forget(person, WAIT, now).unwrap();
                rows.iter_mut().for_each(|row| row.2 |= row.0 == person);
            }
        }
        returns += usize::from(has_forgotten);
        let (readable, linked) = (outputs(&log, None).concat(), outputs(&log, Some(person)));
        for (number, _) in rows.iter().enumerate().filter(|(_, row)| row.2) {
            assert!(
                !readable.contains(&format!("<{number}>")),
                "seed {seed}, step {step}"
            );
        }
        assert!(
            linked.iter().all(|output| !output.is_empty()),
            "seed {seed}, step {step}"
        );
    }
    // A person who returns is recorded as anyone else.
    send(&json!({"user": "ana", "output": "back", "at": ledger.now().next()}).to_string());
    assert_eq!(outputs(&log, Some("ana")).last().unwrap(), "\"back\"");
    returns
}

#[test]
fn no_order_of_import_follow_spool_restore_and_forget_leaves_earlier_content_readable() {
    assert!((0..24).map(run_history).sum::<usize>() > 50);
}

#[test]
fn verifying_applies_an_erasure_again_and_names_keys_that_a_backup_lacks() {
    let place = Place::founded();
    let add = |person: &str| {
        let row = json!({"user": person, "output": format!("of {person}")}).to_string();
        place.run_with(RECORD, row.as_bytes()).exits(0);
    };
    add("ana");
    let backup = fs::read(place.path(KEYS)).unwrap();
    let key = backup[1_024..]
        .chunks(64)
        .find(|slot| *slot != [0; 64])
        .unwrap();
    add("bo");
    place.ok("records forget ana");
    assert_eq!(place.ok("records verify -q").stderr, "");
    place.file(KEYS, &backup);
    assert_eq!(found(&place, "--text 'of ana'").len(), 0);
    let told = place.ok("records verify -q").stderr;
    assert!(
        told.contains("applied again") && told.contains("1 of the persons"),
        "{told}"
    );
    assert!(
        fs::read(place.path(KEYS))
            .unwrap()
            .chunks(64)
            .all(|slot| slot != key)
    );
}

/// Records a row of `ana` and one of `bo`, and returns the key file.
fn record_two(place: &Place) -> Vec<u8> {
    let rows = br#"{"user":"ana","output":"of ana"}
{"user":"bo","output":"of bo"}"#;
    place.run_with(RECORD, rows).exits(0);
    fs::read(place.path(KEYS)).unwrap()
}

#[test]
fn lost_tombstones_are_recovered_from_the_records_by_whatever_runs_next() {
    for restores_keys in [false, true] {
        for next in ["records verify", "records forget bo", "status"] {
            let place = Place::founded();
            let backup = record_two(&place);
            place.ok("records forget ana");
            fs::remove_file(place.path(FORGOTTEN)).unwrap();
            if restores_keys {
                place.file(KEYS, &backup);
            }
            place.ok(next);
            record_two(&place);
            assert_eq!(found(&place, "--text 'of ana'").len(), 0, "{next}");
            assert_eq!(place.ok("records verify -q").stderr, "");
        }
    }
}

#[test]
fn recording_stops_if_an_erasure_is_in_neither_the_tombstones_nor_the_records() {
    for restores_keys in [false, true] {
        let place = Place::founded();
        let keys = record_two(&place);
        let segment = "althing-ledger/records/ledger/00000000000000000001.jsonl";
        let backup = fs::read(place.path(segment)).unwrap();
        place.ok("records forget ana");
        fs::remove_file(place.path(FORGOTTEN)).unwrap();
        place.file(segment, backup);
        if restores_keys {
            place.file(KEYS, keys);
        }
        let refused = place.run_with(RECORD, br#"{"user":"ana"}"#).exits(1);
        assert!(refused.stderr.contains("lacks erasures"), "{refused:?}");
        assert!(place.ok("records verify").stderr.contains("can come back"));
        place.ok("records forget bo");
        assert!(place.ok("records verify").stderr.contains("can come back"));
    }
}

#[test]
fn verifying_warns_of_an_undone_erasure_until_that_person_is_forgotten_again() {
    let place = Place::founded();
    record_two(&place);
    let (records, backup) = (place.path("althing-ledger/records"), place.path("backup"));
    crate::harness::copy_dir(&records, &backup);
    place.ok("records forget ana");
    let other_side = fs::read(place.path(FORGOTTEN)).unwrap();
    fs::remove_dir_all(&records).unwrap();
    fs::rename(backup, records).unwrap();
    place.ok("records forget bo");
    // Both erasures have the number 1, so the first is taken to be applied.
    place.file(FORGOTTEN, other_side);
    let warnings = || place.json("records verify")["key_warnings"].to_string();
    assert!(warnings().contains("applied again from the records"));
    assert!(warnings().contains("not in force"));
    place.ok("records forget ana");
    // A person who returns is no reason for a warning.
    place.wait_days(1);
    let row = json!({"user": "ana", "at": place.now(), "output": "back"}).to_string();
    place.run_with(RECORD, row.as_bytes()).exits(0);
    assert_eq!(found(&place, "--person ana").len(), 1);
    assert_eq!(warnings(), "null");
}

#[test]
fn a_person_can_be_forgotten_before_the_first_record() {
    let place = Place::founded();
    let row = json!({"user": "ana", "at": place.now(), "output": "secret"}).to_string();
    let told = place.run("records forget ana").exits(1);
    assert!(told.stderr.contains("records.no-person"), "{told:?}");
    // A time in the future does not show that a row is new.
    let ahead = json!({"user": "ana", "at": "2027-01-01T00:00:00Z", "output": "secret"});
    let rows = format!("{row}\n{ahead}");
    place.run_with(RECORD, rows.as_bytes()).exits(0);
    // The erasure is a record too.
    assert_eq!(found(&place, "").len(), 3);
    assert_eq!(found(&place, "--text secret").len(), 0);
}

#[test]
fn a_prompt_under_request_and_a_follow_up_by_a_clinician_are_erased_with_the_person() {
    let place = Place::founded();
    let rows = br#"{"patient":"Ines","request":"I have chest pain"}
{"patient":"Ines","request":"Order 17"}"#;
    let follow_up = br#"{"about":"Order 17","user":"dr-okoro","reason":"epilepsy"}"#;
    place.run_with(RECORD, rows).exits(0);
    place.run_with("record follow-up", follow_up).exits(0);
    let own = found(&place, "--person Ines");
    assert_eq!(
        json!([own.len(), own[0]["request"], own[1]["request"]]),
        json!([3, null, "Order 17"])
    );
    assert_eq!(found(&place, "--text dr-okoro").len(), 1);
    place.ok("records forget Ines");
    place.run_with("record follow-up", follow_up).exits(0);
    let left = json!(found(&place, "")).to_string();
    assert!(
        !left.contains("chest") && !left.contains("epilepsy"),
        "{left}"
    );
}

#[test]
fn a_follow_up_under_the_key_of_its_author_stays_readable_and_fails_the_erasure() {
    let place = Place::founded();
    let follow_up = br#"{"about":17,"user":"dr-okoro","reason":"epilepsy"}"#;
    let told = place.run_with("record follow-up", follow_up).exits(0);
    assert!(
        told.stderr.contains("erased only with its user"),
        "{told:?}"
    );
    place
        .run_with(RECORD, br#"{"patient":"Ines","request":17}"#)
        .exits(0);
    for (person, counts, code) in [("Ines", [2, 1, 1], 3), ("dr-okoro", [1, 1, 0], 0)] {
        let report = place
            .run(&format!("records forget {person} --json"))
            .exits(code)
            .json();
        assert_eq!(
            json!([report["unlinked"], report["erased"], report["readable"]]),
            json!(counts)
        );
    }
}

#[test]
fn a_wrapped_name_is_that_person_and_a_second_person_is_warned_of() {
    let place = Place::founded();
    let rows = br#"{"user":{"name":"Ines"}}
{"user":["Ines"]}"#;
    place.run_with(RECORD, rows).exits(0);
    assert_eq!(found(&place, "--person Ines").len(), 2);
    let row = br#"{"items":[{"of":"Ines"},{"of":"Bo"}]}"#;
    let told = place.run_with(&format!("{RECORD} --person items[*].of"), row);
    assert!(told.stderr.contains("several persons"), "{told:?}");
}

#[test]
fn an_erased_row_from_a_clock_that_was_ahead_stays_erased_after_its_time() {
    let place = Place::founded();
    let now: althing::Timestamp = place.now().to_string().parse().unwrap();
    let row = json!({"user": "ana", "at": now.saturating_add(Seconds::HOUR), "output": "secret"});
    let record = || place.run_with(RECORD, row.to_string().as_bytes());
    record().exits(0);
    place.ok("records forget ana");
    place.wait_days(1);
    record().exits(0);
    assert_eq!(found(&place, "--text secret").len(), 0);
}

#[test]
fn lost_keys_are_reported_and_tombstones_are_not_silently_orphaned() {
    let place = Place::founded();
    let row = json!({"user": "ana", "at": place.now(), "output": "secret"}).to_string();
    let record = || place.run_with(RECORD, row.as_bytes());
    record().exits(0);
    place.ok("records forget ana");
    fs::remove_file(place.path(KEYS)).unwrap();
    assert!(place.run("records verify").stderr.contains("keys"));
    fs::remove_dir_all(place.path("althing-ledger/records/ledger")).unwrap();
    fs::remove_file(place.path("althing-ledger/records/LOCK")).unwrap();
    assert_ne!(record().code, 0);

    let (tombstones, aside) = (
        place.path("althing-ledger/records/forgotten"),
        place.path("aside"),
    );
    fs::rename(&tombstones, &aside).unwrap();
    fs::remove_file(place.path("althing-ledger/records/settings.json")).unwrap();
    record().exits(0);
    fs::rename(&aside, &tombstones).unwrap();
    assert!(
        place
            .run("records verify")
            .stderr
            .contains("another key file")
    );
}

#[test]
fn a_row_whose_person_is_dropped_or_hashed_is_still_erased_on_arrival() {
    let place = Place::founded();
    let row = |user| json!({"user": {"id": user}, "at": place.now(), "output": "secret"});
    let rows = format!("{}\n{}\n", row("ana"), row("bo"));
    place
        .run_with(RECORD, row("ana").to_string().as_bytes())
        .exits(0);
    place.wait_days(1);
    place.ok("records forget ana");
    for option in ["--drop user", "--input user"] {
        let record = format!("{RECORD} {option}");
        place.run_with(&record, rows.as_bytes()).exits(0);
    }
    assert_eq!(found(&place, "").len(), 6);
    assert_eq!(found(&place, "--text secret").len(), 2);
}

#[test]
fn an_erased_or_nameless_record_of_a_batch_stands_for_no_other_person() {
    let place = Place::founded();
    let time = place.now();
    let import = |name: &str, users: &[&str]| {
        let rows = users
            .iter()
            .map(|user| format!("{time},batch,{user},secret\n"));
        let log = place.file(
            name,
            format!("time,request,user,answer\n{}", rows.collect::<String>()),
        );
        place.json(&format!("{RECORD} --lenient {log}"))["recorded"].clone()
    };
    assert_eq!(import("a.csv", &["4711", "bo", ""]), 3);
    place.wait_days(1);
    place.ok("records forget 4711");
    assert_eq!(import("b.csv", &["cy", "dee"]), 2);
    assert_eq!(import("c.csv", &["eve", "4711.00", "dee", "bo"]), 1);
    assert_eq!(found(&place, "--text secret").len(), 5);

    let backup = fs::read(place.path(KEYS)).unwrap();
    assert_eq!(import("d.csv", &["flo"]), 1);
    fs::write(place.path(KEYS), backup).unwrap();
    assert_eq!(import("e.csv", &["gus", "4711.000"]), 2);
}

#[test]
fn a_follow_up_to_a_request_whose_key_is_missing_does_not_claim_an_erasure() {
    let place = Place::founded();
    let record = |user: &str| {
        let row = json!({"user": user, "request": user}).to_string();
        place.run_with(RECORD, row.as_bytes()).exits(0);
    };
    record("ana");
    let backup = fs::read(place.path(KEYS)).unwrap();
    record("bo");
    fs::write(place.path(KEYS), backup).unwrap();
    place.ok("records forget ana");
    for (about, expected) in [("ana", "forgotten person"), ("bo", "is missing")] {
        let row = json!({"about": about, "note": "secret"}).to_string();
        let ran = place.run_with("record follow-up", row.as_bytes()).exits(0);
        assert!(ran.stderr.contains(expected), "{ran:?}");
    }
    assert_eq!(found(&place, "--text secret").len(), 0);
}

#[test]
fn forgetting_an_unknown_person_counts_the_records_that_still_name_them() {
    let place = Place::founded();
    place.run_with(RECORD, br#"{"answer":"erik"}"#).exits(0);
    for name in ["erik", "ana"] {
        place
            .run_with(&format!("{RECORD} --context doctor={name}"), b"{}")
            .exits(0);
    }
    let told = place.run("records forget erik").exits(1);
    assert!(told.stderr.contains("readable in 2 records"), "{told:?}");
}
