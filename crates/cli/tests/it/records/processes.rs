//! What the report says of models that ran under `althing run`, whose calls leave no records.

use althing::records::{EventKind, RecordEvent};
use althing::storage::LockTimeout;
use uuid::Uuid;

use crate::harness::{LEDGER, Place, TRIAGE};

/// The first page and the section on use, in the report of one day.
fn report_of(place: &Place, day: &str) -> (String, String) {
    let line = format!("report --since {day} --until {day} --out -");
    let report = place.ok(&line).stdout;
    let (first_page, rest) = report.split_once(">Summary<").unwrap();
    let (_, usage) = rest.split_once(">Use<").unwrap();
    (first_page.to_owned(), usage.to_owned())
}

#[test]
fn a_process_that_the_wrapper_ran_is_in_the_report_with_its_approvers() {
    let place = Place::founded();
    place.pass(&format!("authorize-model {TRIAGE}"));
    let now = place.tick();
    place.ok(&format!("run {TRIAGE} --now {now} -- /bin/sh -c :"));

    let (first_page, usage) = report_of(&place, &place.now()[..10]);
    assert!(first_page.contains(r#"data-processes="1" data-unended="0""#));
    assert!(usage.contains(">Processes<") && usage.contains("ada, bea, dan"));

    place.ok("export --records audit");
    let verified = place.json("verify --ledger audit");
    assert_eq!(verified["copy"]["records"]["starts"]["allowed"], 1);
}

#[test]
fn a_process_counts_on_every_day_from_its_start_until_its_recorded_end() {
    let place = Place::founded();
    place.pass(&format!("authorize-model {TRIAGE}"));
    let event = |kind, run| {
        RecordEvent::new(kind, place.tick())
            .with_subject(TRIAGE.parse().unwrap())
            .with_run(Uuid::from_u128(run))
    };
    let record = |event: RecordEvent| {
        let recorded = event.record(&place.path(LEDGER), LockTimeout::No, place.tick());
        recorded.unwrap();
    };

    let mut days = Vec::new();
    for day in 0..10 {
        match day {
            1 => record(event(EventKind::Started, 1_000)),
            2 => record(event(EventKind::Stopped, 1_000).with_detail(RecordEvent::CLEARED)),
            3 => record(event(EventKind::Stopped, 1_000)),
            5 => record(event(EventKind::Started, 2_000)),
            7 => record(event(EventKind::Stopped, 2_000).with_detail(RecordEvent::KILLED)),
            8 => record(event(EventKind::Started, 3_000)),
            _ => {}
        }
        days.push(place.now()[..10].to_owned());
        place.wait_days(1);
    }

    let ended = Some(r#""1" data-unended="0" data-inferred-ends="0""#);
    let killed = Some(r#""1" data-unended="0" data-inferred-ends="1""#);
    let open = Some(r#""1" data-unended="1" data-inferred-ends="0""#);
    let expected = [
        None, ended, ended, ended, None, killed, killed, killed, open, open,
    ];
    for (day, expected) in days.iter().zip(expected) {
        let (first_page, usage) = report_of(&place, day);
        assert_eq!(usage.contains("no later than"), expected == killed);
        for part in [first_page, usage] {
            let counts = part.split_once("data-processes=");
            let counts = counts.and_then(|(_, rest)| rest.split('>').next());
            assert_eq!(counts, expected, "{day}");
        }
    }
}
