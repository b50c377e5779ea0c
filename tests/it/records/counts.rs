//! Counting uses and events.

use althing::records::{EventKind, RecordEvent, UseCounts};

use super::*;

fn counted(machine: &Machine) -> UseCounts {
    let mut counts = UseCounts::default();
    counts
        .update(machine.path(), *machine.clock.lock().unwrap())
        .unwrap();
    counts
}

fn total(counts: &UseCounts) -> u64 {
    let days = counts.names.values().flat_map(|uses| uses.days.values());
    days.flat_map(|reasons| reasons.values()).sum()
}

#[test]
fn events_are_summarized_apart_from_uses() {
    let (machine, subject) = (Machine::new(), actions::model("triage"));
    let now = *machine.clock.lock().unwrap();
    let at = |seconds| now.saturating_add(Seconds::new(seconds).unwrap());
    let event = |kind, seconds| RecordEvent::new(kind, at(seconds)).with_subject(subject.clone());
    event(EventKind::Stopped, 901)
        .record(machine.path(), WAIT, now)
        .unwrap();
    let denials = (1_000..1_400)
        .chain([0])
        .map(|time| event(EventKind::Denied, time).with_count(2));
    machine.records.append_events(denials.collect()).unwrap();
    // A follow-up that only looks like an event does not count.
    let follow_up = LogOptions::new(RecordKind::FollowUp, None);
    let imitation = json!({"about": 1, "output": event(EventKind::Started, 0)});
    machine
        .records
        .append(follow_up, imitation.to_string())
        .unwrap();
    let counts = counted(&machine);
    let summary = counts.enforcement(&subject).unwrap();
    assert_eq!(summary.first_stop_since(at(900)), Some(at(901)));
    assert_eq!(summary.denied_since(at(900)), 800);
    assert_eq!(summary.last(EventKind::Started), None);
    assert_eq!((total(&counts), machine.column("output").len()), (0, 403));
}

#[test]
fn old_uses_are_counted_by_range_and_as_backfilled() {
    let machine = Machine::new();
    machine
        .record("{\"at\":\"2011-03-04\"}\n{\"at\":\"2011-03-05\"}\n{}")
        .unwrap();
    let [since, until] =
        ["2011-01-01", "2011-03-05"].map(|day| Timestamp::parse_rfc3339(day).unwrap());
    let state = &machine.ledger.view().unwrap().state;
    let in_range =
        UseCounts::assessed_between(machine.path(), state, since, until, &Default::default());
    assert_eq!(total(&in_range.unwrap()), 1);
    let (counts, now) = (counted(&machine), *machine.clock.lock().unwrap());
    assert_eq!(counts.backfilled(now).next().unwrap().1.days.len(), 2);
    assert_eq!(counts.backfilled(now.next()).count(), 0);
}

#[test]
fn saved_counts_are_used_only_for_the_records_they_came_from() {
    let (machine, other) = (Machine::new(), Machine::new());
    machine.record("1\n".repeat(6_000)).unwrap();
    assert_eq!(total(&counted(&machine)), 6_000);
    // An altered count reveals whether the records are read again.
    let saved = fs::read_to_string(machine.path().join("records/uses.json")).unwrap();
    let altered = saved.replace("\"granted\":6000", "\"granted\":7");
    machine.record("2").unwrap();
    other.record("2\n".repeat(6_001)).unwrap();
    for (machine, expected) in [(machine, 8), (other, 6_001)] {
        fs::write(machine.path().join("records/uses.json"), &altered).unwrap();
        assert_eq!(total(&counted(&machine)), expected);
    }
}

#[test]
fn a_cleared_process_is_no_stop_until_it_reports_its_end_itself() {
    let (machine, subject) = (Machine::new(), actions::model("triage"));
    let now = *machine.clock.lock().unwrap();
    let run = "3f2a91c0-0000-4000-8000-000000000000".parse().unwrap();
    // The latest stop, the latest declaration, and the number of processes with neither.
    for (kind, detail, expected) in [
        (EventKind::Started, "run", (None, None, 1)),
        (EventKind::Stopped, "cleared", (None, Some(now), 0)),
        (EventKind::Stopped, "revoked", (Some(now), None, 0)),
    ] {
        let event = RecordEvent::new(kind, now)
            .with_subject(subject.clone())
            .with_run(run)
            .with_detail(detail);
        machine.records.append_events(vec![event]).unwrap();

        let counts = counted(&machine);
        let summary = counts.enforcement(&subject).unwrap();
        let found = (
            summary.last(EventKind::Stopped),
            summary.last_declared(),
            summary.unstopped().count(),
        );
        assert_eq!(found, expected, "{detail}");
    }
}

#[test]
fn switch_offs_and_connections_are_known_after_the_counted_days() {
    let dir = tempfile::tempdir().unwrap();
    let at = |day| althing::Timestamp::parse_rfc3339(day).unwrap();
    let [vendors, own] = ["vendors", "own"].map(althing::testing::actions::model);
    let grant = "00000000-0000-8000-8000-000000000007".parse().unwrap();
    let event = |kind, day| RecordEvent::new(kind, at(day));

    // Each month has a file, and counting 90 days needs only the last two.
    for event in [
        event(EventKind::SwitchedOff, "2025-01-05")
            .with_subject(vendors.clone())
            .with_grant(grant),
        event(EventKind::Denied, "2025-01-05").with_subject(own.clone()),
        event(EventKind::BatchRefused, "2026-01-05"),
        event(EventKind::BatchRefused, "2026-06-01"),
    ] {
        event
            .record(dir.path(), althing::storage::LockTimeout::No, event.at())
            .unwrap();
    }

    let mut counts = UseCounts::default();
    counts.update(dir.path(), at("2026-06-01")).unwrap();
    assert_eq!(counts.switch_offs(grant).len(), 1);
    assert!(counts.is_connected(&own) && !counts.is_connected(&vendors));
    assert!(counts.enforcement(&own).is_none());
}

#[test]
fn a_switch_off_outlasts_pruning_and_a_rebuild_finds_it_in_any_file() {
    let dir = tempfile::tempdir().unwrap();
    let start = Timestamp::parse_rfc3339("2025-01-05").unwrap();
    let month = |count: u32| start.saturating_add(Seconds::days(31 * count));
    let subject = actions::model("vendors");
    let grant = "00000000-0000-8000-8000-000000000007".parse().unwrap();
    let record = |kind, at| {
        let event = RecordEvent::new(kind, at).with_subject(subject.clone());
        let event = event.with_grant(grant);
        event.record(dir.path(), WAIT, at).unwrap();
    };
    let now = month(70);
    let switch_offs = |counts: &mut UseCounts| {
        counts.update(dir.path(), now).unwrap();
        (
            counts.switch_offs(grant).len(),
            counts.is_connected(&subject),
        )
    };

    // This reader is then idle until the records have been pruned.
    let mut idle = UseCounts::default();
    record(EventKind::Blocked, month(0));
    assert_eq!(switch_offs(&mut idle), (0, false));
    record(EventKind::Denied, month(1));
    record(EventKind::SwitchedOff, month(1));
    for count in 2..70 {
        record(EventKind::Blocked, month(count));
    }
    assert_eq!(switch_offs(&mut UseCounts::default()), (1, true));

    fs::remove_file(dir.path().join("records/uses.json")).unwrap();
    let deletion = RecordDeletion::find(dir.path(), now, now, WAIT).unwrap();
    assert_eq!(deletion.records, 71);
    deletion.carry_out(now).unwrap();
    assert_eq!(switch_offs(&mut UseCounts::default()), (1, true));
    assert_eq!(switch_offs(&mut idle), (1, true));
}
