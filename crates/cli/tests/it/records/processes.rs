//! What the report says of models that ran under `althing run`, whose calls leave no records.

use althing::internal::records::DeniedRequest;
use althing::records::{EventKind, RecordEvent};
use althing::storage::LockTimeout;
use althing::{Context, GrantKind, Seconds, Timestamp};
use serde_json::{Value, json};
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
    assert!(usage.contains("<td>this installation</td>"));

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

/// Records the start of a process in production, as a wrapper does.
fn start_in_production(place: &Place, grant: &str) {
    let mut context = Context::default();
    context.set("env", "prod").unwrap();
    let start = event(place, EventKind::Started, 1_000)
        .with_grant(grant.parse().unwrap())
        .with_request(DeniedRequest::new(GrantKind::Model, &context));
    record(place, &start);
}

fn overruns(place: &Place) -> Vec<Value> {
    let verified = place.json("records verify");
    let mut findings = verified["findings"].as_array().unwrap().clone();
    findings.retain(|finding| finding["kind"] == "ran_after_stop");
    findings
}

/// An attribute of the first row in the table of processes.
fn process_attribute(place: &Place, day: &str, name: &str) -> Option<String> {
    let (_, usage) = report_of(place, &day[..10]);
    let (row, _) = usage.split_once("<tr data-process=")?.1.split_once('>')?;
    let (value, _) = row.split_once(&format!(" {name}=\""))?.1.split_once('"')?;
    Some(value.to_owned())
}

fn decided_at(place: &Place, proposal: &str) -> Timestamp {
    let state = althing::Ledger::open(place.path(LEDGER))
        .unwrap()
        .state()
        .unwrap();
    let vote = state.proposals.get(proposal.parse().unwrap()).unwrap();
    vote.ended.as_ref().unwrap().at
}

#[test]
fn a_process_that_is_seen_over_ten_seconds_after_a_stop_is_a_finding_with_its_delay() {
    for (seconds, is_observed, delay_ms) in [
        (10, true, None),
        (11, true, Some(11_000)),
        (10, false, None),
        (172_800, false, Some(172_800_000)),
    ] {
        let place = Place::founded();
        let grant = place.pass(&format!("authorize-model {TRIAGE} --scope env=prod"));
        start_in_production(&place, &grant);
        let started_on = place.now();
        place.wait_days(1);
        let stop_at = decided_at(&place, &place.pass(&format!("revoke-model {TRIAGE}")));
        place.wait_days(3);

        let seen = stop_at.saturating_add(Seconds::new(seconds).unwrap());
        let end = if is_observed {
            RecordEvent::new(EventKind::Stopped, seen).with_run(Uuid::from_u128(1_000))
        } else {
            let end = event(&place, EventKind::Stopped, 1_000);
            end.with_detail(RecordEvent::KILLED)
                .with_last_seen(Some(seen))
        };
        record(&place, &end);

        let expected = delay_ms.map(|delay_ms| json!([TRIAGE, 1, stop_at, delay_ms]));
        let found = overruns(&place).pop();
        let found =
            found.map(|it| json!([it["name"], it["count"], it["first_at"], it["delay_ms"]]));
        assert_eq!(found, expected);
        let status = place.json("status");
        assert_eq!(status["after_stop"][0]["delay_ms"], json!(delay_ms));

        let delay_on = |day: &str| process_attribute(&place, day, "data-delay-ms");
        assert_eq!(
            delay_on(&stop_at.to_string()),
            delay_ms.map(|it| it.to_string())
        );
        assert_eq!(delay_on(&started_on), None);
    }
}

fn shifted(at: Timestamp, seconds: i64) -> Timestamp {
    Timestamp::from_micros(at.as_micros().saturating_add_signed(seconds * 1_000_000)).unwrap()
}

#[test]
fn a_process_is_judged_by_the_hosts_clock_where_a_confirmation_has_measured_its_own() {
    // The start and the end are in true seconds from the stop.
    for (ahead, is_measured, start, end, late_starts, delay_ms) in [
        (30, true, -5, 0, 0, None),
        (30, false, -5, 0, 1, Some(30_000)),
        (30, true, 5, 12, 1, Some(12_000)),
        (-180, true, -5, 0, 0, None),
        (-180, true, 5, 12, 1, Some(12_000)),
    ] {
        let place = Place::founded();
        let grant = place.pass(&format!("authorize-model {TRIAGE}"));
        place.wait_days(1);
        let stop = place.pass(&format!("revoke-model {TRIAGE}"));
        let stop_at = decided_at(&place, &stop);
        place.wait_days(1);

        let local = |seconds: i64| shifted(stop_at, seconds + ahead);
        let of_process = |kind, seconds| {
            RecordEvent::new(kind, local(seconds))
                .with_subject(TRIAGE.parse().unwrap())
                .with_grant(grant.parse().unwrap())
                .with_run(Uuid::from_u128(1_000))
        };
        record(&place, &of_process(EventKind::Started, start));
        record(&place, &of_process(EventKind::Stopped, end));
        // The counts are saved before the measurement, and have to be corrected.
        let old_calls = format!("{}\n", json!({"at": shifted(stop_at, -3_600)})).repeat(5_001);
        let log = place.file("log", old_calls);
        place.ok(&format!("record prediction {log} --subject {TRIAGE}"));
        place.ok("status");
        let confirmed = RecordEvent::new(EventKind::Confirmed, local(end + 1))
            .with_decision(stop.parse().unwrap())
            .with_clock_ahead_ms(is_measured.then_some(ahead * 1_000));
        record(&place, &confirmed);

        let case = format!("{ahead} {is_measured} {start}");
        let verified = place.json("records verify");
        assert_eq!(verified["starts"]["after_stop"], late_starts, "{case}");
        let found = overruns(&place).pop().unwrap_or_default();
        assert_eq!(found["delay_ms"], json!(delay_ms), "{case}");

        let status = &place.json("status")["after_stop"][0];
        assert_eq!(
            status["starts"].as_u64().unwrap_or(0),
            late_starts,
            "{case}"
        );
        assert_eq!(status["delay_ms"], json!(delay_ms), "{case}");
        let in_report = process_attribute(&place, &stop_at.to_string(), "data-delay-ms");
        assert_eq!(in_report, delay_ms.map(|it| it.to_string()), "{case}");

        let records = place.json_lines(&format!("records find --since {}", local(start)));
        let late = records.iter().filter(|it| it["assessment"] == "after-stop");
        assert_eq!(late.count() as u64, late_starts, "{case}");
    }
}

#[test]
fn a_stops_row_has_the_block_that_was_in_force_and_no_other() {
    let place = Place::founded();
    place.pass(&format!("authorize-model {TRIAGE}"));
    place.ok(&format!("block {TRIAGE} --reason Rehearsal"));
    place.ok(&format!("unblock {TRIAGE}"));
    place.ok("block urn:model:other --reason Unrelated");
    place.pass(&format!("emergency-freeze {TRIAGE}"));
    let blocks_on = |day: &str, options: &str| {
        let line = format!(
            "report --since {0} --until {0} --out - {options}",
            &day[..10]
        );
        let report = place.ok(&line).stdout;
        let blocks = report.split("<p data-blocked-at=\"").skip(1);
        Vec::from_iter(blocks.map(|it| it.split("</p>").next().unwrap().to_owned()))
    };
    assert_eq!(blocks_on(&place.now(), ""), [""; 0]);

    place.ok(&format!("block {TRIAGE} --reason 'Wrong <doses>'"));
    let blocked_at = place.now();
    // The block is from before the report's period.
    place.wait_days(1);
    place.pass(&format!("revoke-model {TRIAGE}"));
    place.ok(&format!("unblock {TRIAGE}"));
    place.ok("export --records copy");
    for options in ["", "--ledger copy"] {
        let blocks = blocks_on(&place.now(), options);
        assert_eq!(blocks.len(), 1, "{blocks:?}");
        assert!(blocks[0].starts_with(&blocked_at), "{blocks:?}");
        assert!(blocks[0].contains("Wrong &lt;doses&gt;"), "{blocks:?}");
    }
    assert_eq!(blocks_on(&blocked_at, ""), [""; 0]);
}

#[test]
fn a_second_grant_covers_a_process_only_if_it_allows_its_context() {
    for (env, is_covered) in [("prod", true), ("dev", false)] {
        let place = Place::founded();
        let first = place.pass(&format!("authorize-model {TRIAGE} --scope env=prod"));
        start_in_production(&place, &first);
        place.wait_days(1);
        place.pass(&format!("revoke-model {TRIAGE}"));
        let second = place.pass(&format!("authorize-model {TRIAGE} --scope env={env}"));
        place.wait_days(1);
        record(&place, &event(&place, EventKind::Stopped, 1_000));

        let today = place.now();
        let expected = if is_covered { second } else { first };
        assert_eq!(
            process_attribute(&place, &today, "data-grants"),
            Some(expected)
        );
        assert_eq!(
            process_attribute(&place, &today, "data-delay-ms").is_none(),
            is_covered
        );
        assert_eq!(
            report_of(&place, &today[..10]).1.contains("approval ended"),
            !is_covered
        );
    }
}

#[test]
fn an_overrun_of_a_freeze_ends_with_the_lift() {
    let place = Place::founded();
    let grant = place.pass(&format!("authorize-model {TRIAGE} --scope env=prod"));
    start_in_production(&place, &grant);
    let frozen_at = decided_at(&place, &place.pass(&format!("emergency-freeze {TRIAGE}")));
    place.wait_days(1);
    let lifted_at = decided_at(&place, &place.pass(&format!("lift-freeze {TRIAGE}")));
    place.wait_days(1);
    assert_eq!(
        overruns(&place),
        [] as [Value; 0],
        "nobody has seen it since its start"
    );

    record(&place, &event(&place, EventKind::Running, 1_000));
    let found = overruns(&place).pop().unwrap();
    assert_eq!(
        json!([found["first_at"], found["last_at"]]),
        json!([frozen_at, lifted_at])
    );
}

#[test]
fn a_process_stays_in_the_reports_when_its_start_is_pruned() {
    let place = Place::founded();
    let grant = place.pass(&format!("authorize-model {TRIAGE} --scope env=prod"));
    record(&place, &event(&place, EventKind::Started, 2_000));
    record(&place, &event(&place, EventKind::Stopped, 2_000));
    start_in_production(&place, &grant);

    for _ in 0..2 {
        place.wait_days(40);
        let today = place.now();
        place.ok(&format!(
            "records prune --before {} --no-input",
            &today[..10]
        ));
        assert_eq!(place.json("records verify")["starts"]["allowed"], 0);
        assert_eq!(
            process_attribute(&place, &today, "data-grants"),
            Some(grant.clone())
        );
        assert!(
            report_of(&place, &today[..10])
                .0
                .contains(r#"data-ran="0" data-may-have-run="1""#)
        );
    }

    record(&place, &event(&place, EventKind::Stopped, 1_000));
    assert!(
        report_of(&place, &place.now()[..10])
            .0
            .contains(r#"data-ran="1" data-may-have-run="0""#)
    );
}
