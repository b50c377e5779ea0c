//! Calls without a lease, which a confirmation knows of only through their records.

use althing::records::{LogForm, LogOptions, Mapping, RecordKind, Records};
use serde_json::json;

use super::*;

fn calls_of(name: &str) -> LogOptions {
    LogOptions::new(LogForm::new(RecordKind::Prediction, Some(model(name))))
}

impl Group {
    fn record(&self, machine: usize, options: LogOptions, at: Timestamp) {
        let node = self.world.node(machine).unwrap();
        let records = Records::open(node.ledger()).unwrap();
        let line = json!({"timestamp": at, "output": 1}).to_string();
        let report = records.append_with(options, line).unwrap();
        assert_eq!(report.counts().recorded, 1);
    }

    /// Lets time pass, and records a call of `x`. Returns its time.
    fn record_call(&self, machine: usize) -> Timestamp {
        self.world.wait(10);
        self.record(machine, calls_of("x"), self.now());
        self.now()
    }

    /// The number of points in a member's report on the latest stop, and when the last of them ended.
    fn report(&self, member: usize) -> (u64, Option<Timestamp>) {
        let report = &self.confirmed(0)[0].members.0[member];
        assert!(report.is_confirmed());
        (report.running, report.last_stopped_at)
    }
}

#[test]
fn the_report_of_a_member_that_was_cut_off_covers_its_last_call() {
    for stop in [Freeze, Revoke] {
        for machine in [GPU, FLEET] {
            let mut group = Group::after(&[(Partition, machine)]);
            group.record_call(machine);
            group.live(&[(stop, 0)]);
            group.record_call(machine);
            let last = group.record_call(machine);

            group.live(&[(Wait, 0), (Partition, machine), (Wait, 0)]);
            assert_eq!(group.report(OWNERS[machine]), (1, Some(last)));
        }
    }
}

#[test]
fn each_later_call_corrects_the_report_and_takes_the_place_of_the_one_before() {
    for machine in [1, FLEET] {
        let mut group = Group::after(&[(Revoke, 0)]);
        let early = group.now();
        assert_eq!(group.report(1), (0, None));

        for _ in 0..2 {
            let last = group.record_call(machine);
            group.round();
            assert_eq!(group.report(1), (1, Some(last)));

            group.record(machine, calls_of("x"), early);
            group.live(&[(Wait, 0)]);
            assert_eq!(group.report(1), (1, Some(last)));
        }
    }
}

#[test]
fn a_call_counts_for_the_freeze_during_which_it_ran_and_for_no_other() {
    let mut group = Group::after(&[(Freeze, 0)]);
    let during_first = group.now();
    group.live(&[(Wait, 0), (Freeze, 0)]);
    group.record_call(1);
    group.live(&[(Wait, 0), (Freeze, 0)]);
    let during_second = group.record_call(1);
    group.record(1, calls_of("x"), during_first);
    group.round();

    let stops = group.confirmed(0);
    let ends = stops.iter().map(|stop| stop.members.0[1].last_stopped_at);
    let expected = [Some(during_second), Some(during_first)];
    assert_eq!(Vec::from_iter(ends), expected);
}

#[test]
fn imports_earlier_calls_and_other_models_change_no_report() {
    let mut group = Group::after(&[]);
    let before = group.now();
    group.live(&[(Revoke, 0)]);

    let mapping = Mapping::parse("version = 1", |_| None).unwrap();
    group.record(1, calls_of("x").mapping(mapping), group.now());
    group.record(1, calls_of("x"), before);
    group.record(1, calls_of("never-approved"), group.now());
    group.round();
    assert_eq!(group.report(1), (0, None));
}
