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
    assert!(first_page.contains(r#"data-ran="1" data-may-have-run="0""#));
    assert!(usage.contains(">Processes<") && usage.contains("ada, bea, dan"));

    place.ok("export --records audit");
    let verified = place.json("verify --ledger audit");
    assert_eq!(verified["copy"]["records"]["starts"]["allowed"], 1);
}

fn event(place: &Place, kind: EventKind, run: u128) -> RecordEvent {
    RecordEvent::new(kind, place.tick())
        .with_subject(TRIAGE.parse().unwrap())
        .with_run(Uuid::from_u128(run))
}

fn record(place: &Place, event: &RecordEvent) {
    let recorded = event.record(&place.path(LEDGER), LockTimeout::No, place.tick());
    recorded.unwrap();
}

#[test]
fn a_process_ran_until_it_was_last_seen_and_may_have_run_until_its_recorded_end() {
    let place = Place::founded();
    place.pass(&format!("authorize-model {TRIAGE}"));
    let start = |run| record(&place, &event(&place, EventKind::Started, run));
    let end = |run, detail: &str, last_seen| {
        let end = event(&place, EventKind::Stopped, run).with_detail(detail);
        record(&place, &end.with_last_seen(last_seen));
    };

    let (ran, may_have_run) = (
        Some(r#""1" data-may-have-run="0""#),
        Some(r#""0" data-may-have-run="1""#),
    );
    let mut days = Vec::new();
    let mut day = |expected| {
        days.push((place.now()[..10].to_owned(), expected));
        place.wait_days(1);
    };

    // It only loses contact, and later reports its own end.
    day(None);
    start(1_000);
    day(ran);
    end(1_000, RecordEvent::CLEARED, None);
    day(ran);
    end(1_000, "exit code 0", None);
    day(ran);
    day(None);

    // Its machine crashes.
    start(2_000);
    day(ran);
    let last_seen = place.tick();
    day(ran);
    day(may_have_run);
    end(2_000, RecordEvent::KILLED, Some(last_seen));
    day(may_have_run);
    day(None);

    // An earlier release records the crash.
    start(3_000);
    day(ran);
    end(3_000, RecordEvent::KILLED, None);
    day(may_have_run);

    start(4_000);
    day(ran);
    day(may_have_run);

    for (day, expected) in days {
        let (first_page, usage) = report_of(&place, &day);
        for part in [first_page, usage] {
            let counts = part.split_once("data-ran=");
            let counts = counts.and_then(|(_, rest)| rest.split('>').next());
            assert_eq!(counts, expected, "{day}");
        }
    }
}

#[test]
fn a_process_has_the_approvals_that_were_in_force_on_the_day() {
    let place = Place::founded();
    let today = || place.now()[..10].to_owned();
    let renew = |old: &str, days: u32| {
        place.pass(&format!(
            "authorize-model {TRIAGE} --replaces {old} --duration {days}d"
        ))
    };
    let first = place.pass(&format!("authorize-model {TRIAGE}"));
    let start = event(&place, EventKind::Started, 1_000);
    record(&place, &start.with_grant(first.parse().unwrap()));
    let started_on = today();

    place.wait_days(1);
    let second = renew(&first, 30);
    let renewed_on = today();

    place.wait_days(1);
    record(&place, &event(&place, EventKind::Stopped, 1_000));
    let third = renew(&second, 60);

    for (day, expected) in [
        (started_on, [true, false, false]),
        (renewed_on, [true, true, false]),
        (today(), [false, true, false]),
    ] {
        let (_, usage) = report_of(&place, &day);
        let is_named = |grant: &String| usage.contains(&format!("decision {}", &grant[..8]));
        assert_eq!([&first, &second, &third].map(is_named), expected, "{day}");
        assert!(!usage.contains("approval ended"), "{day}");
    }
}

#[test]
fn a_process_without_an_end_is_not_shown_as_approved_after_its_revocation() {
    let place = Place::founded();
    let grant = place.pass(&format!("authorize-model {TRIAGE}"));
    let start = event(&place, EventKind::Started, 1_000);
    record(&place, &start.with_grant(grant.parse().unwrap()));
    let started_on = place.now();
    place.wait_days(1);
    place.pass(&format!("revoke-model {TRIAGE}"));
    place.wait_days(1);

    for (day, has_ended) in [(started_on, false), (place.now(), true)] {
        let (_, usage) = report_of(&place, &day[..10]);
        assert_eq!(usage.contains("approval ended"), has_ended, "{day}");
    }
}
