//! Each row is recorded once, through repeated imports, crashes and rotations.

use std::process::Child;
use std::thread::sleep;

use althing::records::{RecordLog, RecordQuery, RecordsError};

use super::formats::RECORD;
use super::*;
use crate::support::is_full_sweep;

fn rows(numbers: std::ops::Range<usize>) -> String {
    numbers
        .map(|number| format!("{{\"request\":{number},\"output\":{number}}}\n"))
        .collect()
}

#[test]
fn importing_again_adds_only_new_rows() {
    let place = Place::founded();
    for (name, log, options, expected) in [
        ("a", rows(1..4).trim().to_owned(), "", Some(3)),
        ("a", rows(1..4), "", Some(0)),
        ("a", rows(1..6), "", Some(2)),
        ("a.1", rows(1..7), "", Some(1)),
        ("a", rows(1..9).replace(":2}", ":0}"), "", None),
        ("a", rows(0..9), "", None),
        ("a", rows(4..9), "", None),
        ("a", rows(4..9), "--again", Some(5)),
        ("a", rows(20..22), "", Some(2)),
        ("b", "[{\"request\":30}]".into(), "", Some(1)),
        (
            "b",
            "[{\"request\":30},{\"request\":31}]".into(),
            "",
            Some(1),
        ),
        ("c", "model,user\na,1\na,1".into(), "", Some(2)),
        ("c", "model,user\na,1\na,1\na,1".into(), "", Some(1)),
        // Without times or ids, equal rows in another file are other events.
        ("d", "model,user\na,1\na,1\na,1".into(), "", Some(3)),
    ] {
        let ran = place.run(&format!(
            "{RECORD} {} {options} --json",
            place.file(name, &log)
        ));
        match expected {
            Some(count) => assert_eq!(ran.json()["recorded"], count, "{ran:?} {log}"),
            None => assert!(format!("{:?}", ran.exits(1)).contains("record.changed")),
        }
    }
}

fn dated(numbers: impl IntoIterator<Item = usize>) -> String {
    let row = |number| {
        format!(
            "{{\"at\":\"2020-05-{:02}\",\"request\":{number},\"output\":{number}}}\n",
            number + 1
        )
    };
    numbers.into_iter().map(row).collect()
}

#[test]
fn overlapping_files_record_a_call_once() {
    let place = Place::founded();
    for (name, log, options, expected) in [
        ("a", dated(5..9), "", 4),
        ("b", dated(7..11), "", 2),
        ("b", dated(9..13), "", 2),
        ("c", dated((0..14).rev()), "", 6),
        // One file may hold the same time and id twice, also once it has grown.
        ("d", dated([20, 20]), "", 2),
        ("d", dated([20, 20, 20]), "", 1),
        ("e", dated([19, 20, 20, 20]), "", 1),
        ("e", dated([19, 20, 20, 20]), "--again", 4),
        ("f", dated([21, 22]), "--where request=21", 1),
        ("f", dated([21, 22]), "--where request=22", 1),
    ] {
        let report = place.json(&format!("{RECORD} {} {options}", place.file(name, &log)));
        assert_eq!(report["recorded"], expected, "{name} {log}");
    }
}

#[test]
fn a_call_about_another_person_is_no_repeat_but_that_of_a_forgotten_one_is() {
    let place = Place::founded();
    let import = |name: &str, persons: &[&str]| {
        let row = |person| format!("2020-05-01,1,{person},{name}\n");
        let rows = String::from_iter(persons.iter().map(row));
        let log = place.file(name, format!("at,request,patient,output\n{rows}"));
        place.json(&format!("{RECORD} {log}"))["recorded"].clone()
    };
    assert_eq!(import("a", &["Anna", "Bo"]), 2);
    assert_eq!(import("b", &["Cy", "Bo"]), 1);
    place.ok("records forget Anna");
    assert_eq!(import("c", &["Cy", "Bo", "Anna"]), 0);
}

#[test]
fn a_follower_skips_what_another_process_has_recorded_since_it_started() {
    let place = Place::founded();
    place.file("app.log", dated([0]));
    let mut follower = Follower::start(&place);
    follower.expect(&place, 1);
    place.ok(&format!("{RECORD} {}", place.file("export", dated([1]))));
    // The follower's own record of the third row must not excuse another call with its time and id.
    let twin = dated([2]).replace("\"output\":2", "\"output\":3");
    for (rows, count) in [(dated([1, 2]), 3), (twin, 4)] {
        let log = fs::File::options().append(true).open(place.path("app.log"));
        log.unwrap().write_all(rows.as_bytes()).unwrap();
        follower.expect(&place, count);
    }
}

#[test]
fn following_goes_on_after_an_edit_or_an_oversized_line_without_repeating_rows() {
    let timed = |numbers: std::ops::Range<usize>| dated(numbers).replace("request", "user");
    let writers: [fn(std::ops::Range<usize>) -> String; 3] = [dated, rows, timed];
    for write in writers {
        let place = Place::founded();
        place.file("app.log", write(0..4));
        let mut follower = Follower::start(&place);
        follower.expect(&place, 4);
        for (log, count) in [(write(0..1) + &write(2..5), 5), (write(2..6), 6)] {
            place.file("edited", log);
            fs::rename(place.path("edited"), place.path("app.log")).unwrap();
            follower.expect(&place, count);
        }
    }
    let place = Place::founded();
    place.file(
        "app.log",
        rows(0..1) + &"x".repeat(65 << 20) + "\n" + &rows(1..2),
    );
    Follower::start(&place).expect(&place, 2);
}

#[test]
fn following_goes_on_after_an_oversized_or_broken_row_of_a_table_or_document() {
    let long = "x".repeat(66 << 20);
    let wide = ",".repeat(40_000);
    for log in [
        format!("request,output\n0,0\n8,\"{long}\n9,9\n\"\n1,1\n7,7,7\nx{wide}\ntotal,9\n2,2\n"),
        format!(
            "{{\n{}{{\"request\":\"{long}\"}}{}",
            &rows(0..1)[1..],
            rows(1..3)
        ),
    ] {
        let place = Place::founded();
        place.file("app.log", log);
        Follower::start(&place).expect(&place, 3);
    }
}

#[test]
fn a_position_does_not_count_without_its_records() {
    let place = Place::founded();
    let import = |count| {
        place.json(&format!("{RECORD} {}", place.file("log", rows(0..count))))["recorded"].clone()
    };
    let segment = place.path("althing-ledger/records/ledger/00000000000000000001.jsonl");
    assert_eq!(import(3), 3);
    let before = fs::read(&segment).unwrap();
    assert_eq!(import(5), 2);
    // This is the state after a crash between saving the position and writing the records.
    fs::write(&segment, before).unwrap();
    place.run_with(RECORD, rows(10..20).as_bytes()).exits(0);
    assert_eq!(import(5), 2);
}

pub(super) struct Follower(pub(super) Child);

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Follower {
    fn start(place: &Place) -> Self {
        let mut command =
            place.command(&format!("{RECORD} --follow app.log --now {}", place.now()));
        Self(command.stderr(Stdio::inherit()).spawn().unwrap())
    }

    /// Waits until `count` rows are recorded, and checks that they are the first ones, once each.
    fn expect(&mut self, place: &Place, count: usize) {
        let mut numbers: Vec<usize> = Vec::new();
        for _ in 0..6_000 {
            assert_eq!(self.0.try_wait().unwrap(), None);
            numbers.clear();
            let read = RecordLog::at(place.path("althing-ledger")).search::<RecordsError>(
                &RecordQuery::default(),
                None,
                |record| {
                    if !record.output().contains("rows-skipped") {
                        numbers.push(record.output().parse().unwrap());
                    }
                    Ok(())
                },
            );
            if read.is_ok() && numbers.len() >= count {
                break;
            }
            sleep(Duration::from_millis(10));
        }
        numbers.sort_unstable();
        assert_eq!(numbers, Vec::from_iter(0..count));
    }
}

#[test]
fn following_survives_kills_and_rotations() {
    let place = Place::founded();
    let log = place.path("app.log");
    let write = |text: &str| {
        fs::File::options()
            .append(true)
            .create(true)
            .open(&log)
            .unwrap()
            .write_all(text.as_bytes())
            .unwrap()
    };
    // Files alternate between rows with ids and bare numbers, which are recognized differently.
    let append = |count: &mut usize| {
        let numbers = *count..*count + 5;
        let text = if count.is_multiple_of(2) {
            rows(numbers)
        } else {
            numbers.map(|number| format!("{number}\n")).collect()
        };
        write(&text[..text.len() - 2]);
        sleep(Duration::from_millis(2));
        write(&text[text.len() - 2..]);
        *count += 5;
    };
    let rotate = |round: u64| {
        let rotated = place.path(&format!("app.log.{round}"));
        if round.is_multiple_of(3) {
            fs::copy(&log, &rotated).unwrap();
            fs::File::create(&log).unwrap();
        } else {
            fs::rename(&log, &rotated).unwrap();
        }
        if round.is_multiple_of(7) {
            assert!(
                std::process::Command::new("gzip")
                    .arg(rotated)
                    .status()
                    .unwrap()
                    .success()
            );
        }
    };
    let mut count = 0;
    let rounds = if is_full_sweep() { 100 } else { 15 };
    for round in 0..rounds {
        let mut follower = Follower::start(&place);
        append(&mut count);
        if round % 5 == 0 {
            follower.expect(&place, count);
        }
        if round % 2 == 0 {
            rotate(round);
        }
        append(&mut count);
        if round % 20 == 0 {
            follower.expect(&place, count);
        }
        sleep(Duration::from_millis(round * 37 % 120));
        drop(follower);
        append(&mut count);
        if round % 2 == 1 {
            rotate(round);
        }
    }
    let mut follower = Follower::start(&place);
    follower.expect(&place, count);
    assert!(
        place
            .run(&format!("{RECORD} --follow app.log"))
            .exits(1)
            .stderr
            .contains("another process")
    );
    kill_process(Pid::from_child(&follower.0), Signal::TERM).unwrap();
    assert!(follower.0.wait().unwrap().success());
    assert_eq!(place.json("records verify")["records"], count);
}
