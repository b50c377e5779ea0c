//! Calls without a lease, which a confirmation knows of only through their records.

use althing::records::{LogOptions, Mapping, RecordKind, RecordLog, Records};
use althing::storage::LockTimeout;
use althing_hosting::internal::ledger_dir;
use serde_json::json;

use super::*;

fn calls_of(name: &str) -> LogOptions {
    LogOptions::new(RecordKind::Prediction, Some(model(name)))
}

impl Group {
    /// Returns the number of the record.
    fn record(&self, machine: usize, options: LogOptions, at: Timestamp) -> u64 {
        let node = self.world.node(machine).unwrap();
        let records = Records::open(node.ledger()).unwrap();
        let line = json!({"timestamp": at, "output": 1}).to_string();
        let report = records.append_with(options, line).unwrap();
        assert_eq!(report.counts().recorded, 1);
        report.last_record().unwrap().seq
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
fn a_cut_that_outlasts_a_freeze_hides_none_of_its_calls() {
    for machine in [GPU, FLEET] {
        for has_second_freeze in [false, true] {
            let mut group = Group::after(&[(Partition, machine), (Freeze, 0)]);
            group.record_call(machine);
            group.world.wait(10);
            // The last moment of the freeze, which a comparison of clocks would move past the lift.
            let last = Timestamp::from_micros(group.world.time_plus(1).as_micros() - 1).unwrap();
            group.live(&[(Freeze, 0)]);
            group.record(machine, calls_of("x"), last);
            if has_second_freeze {
                group.live(&[(Wait, 0), (Freeze, 0)]);
            }

            group.live(&[(Wait, 0), (Partition, machine), (Wait, 0)]);
            let stops = group.confirmed(0);
            let report = &stops.last().unwrap().members.0[OWNERS[machine]];
            assert_eq!((report.running, report.last_stopped_at), (1, Some(last)));
        }
    }
}

#[test]
fn a_service_that_is_called_during_a_freeze_and_after_a_lift_that_it_missed_has_outlasted_it() {
    for machine in [GPU, FLEET] {
        for knows_freeze in [false, true] {
            for is_called_during in [false, true] {
                let mut group = Group::after(&match knows_freeze {
                    true => [(Freeze, 0), (Partition, machine)],
                    false => [(Partition, machine), (Freeze, 0)],
                });
                if is_called_during {
                    group.record_call(machine);
                }
                group.live(&[(Freeze, 0)]);
                group.record_call(machine);
                group.round();

                // `live` would compare the report with the processes, of which there are none.
                for (event, machine) in [(Wait, 0), (Partition, machine), (Wait, 0)] {
                    group.happen(event, machine);
                }
                let expected = match is_called_during {
                    true => Outcome::Outlasted,
                    false => Outcome::NothingRunning,
                };
                assert_eq!(
                    group.outcome(OWNERS[machine]),
                    expected,
                    "{machine} {knows_freeze}"
                );
            }
        }
    }
}

#[test]
fn a_grant_that_was_called_in_the_minute_before_a_stop_counts_as_one_point() {
    for stop in [Freeze, Revoke] {
        for machine in [1, FLEET] {
            let mut group = Group::after(&[]);
            group.record_call(machine);
            let last = group.record_call(machine);
            group.world.wait(50);
            group.live(&[(stop, 0), (Wait, 0)]);
            assert_eq!(group.report(1), (1, Some(last)));
            assert_eq!(group.outcome(1), Outcome::Stopped);
        }
    }
}

#[test]
fn the_calls_of_a_point_with_a_lease_add_no_second_point() {
    let mut group = Group::after(&[(Start, 1)]);
    group.record_call(1);
    group.live(&[(Revoke, 0)]);
    assert_eq!(group.report(1), (1, group.processes[0].ended_at));
}

#[test]
fn a_revocation_is_not_credited_with_the_calls_that_a_freeze_cut_off() {
    let mut group = Group::after(&[]);
    group.record_call(1);
    group.live(&[(Freeze, 0)]);
    // Otherwise the next event would lift the freeze.
    group.stops[0].until = Some(Timestamp::MAX);
    group.live(&[(Revoke, 0)]);

    let stops = group.confirmed(0);
    let outcomes = Vec::from_iter(stops.iter().map(|stop| stop.members.0[1].outcome));
    assert_eq!(outcomes, [Outcome::NothingRunning, Outcome::Stopped]);
}

impl Group {
    /// Lets time pass, and imports a call of `x`. Returns the number of its record.
    fn import_call(&self, machine: usize, seconds: i64) -> u64 {
        self.world.wait(seconds);
        let mapping = Mapping::parse("version = 1\ntime = 'timestamp'", |_| None).unwrap();
        self.record(machine, calls_of("x").mapping(mapping), self.now())
    }

    fn retract(&self, machine: usize, record: u64) {
        let log = RecordLog::at(ledger_dir(&self.world.node(machine).unwrap()));
        let wait = LockTimeout::default();
        let retraction = log.plan_retraction(record..=record, "wrong", wait, self.now());
        log.retract(&retraction.unwrap(), wait).unwrap();
    }

    /// The points in the second member's report on the latest stop: all, the stopped and the lost.
    fn points(&self) -> [u64; 3] {
        let report = &self.confirmed(0)[0].members.0[1];
        [report.running, report.stopped, report.lost]
    }
}

#[test]
fn an_imported_call_lengthens_the_time_to_stop_unless_no_point_accounts_for_it() {
    for machine in [1, FLEET] {
        let mut group = Group::after(&[(Revoke, 0)]);
        let posted = group.record_call(machine);
        let near = group.import_call(machine, 10);
        let near_at = group.now();
        group.live(&[(Wait, 0)]);
        assert_eq!(group.report(1), (2, Some(near_at)));

        let far = group.import_call(machine, 10);
        group.round();
        assert_eq!(group.points(), [2, 1, 0]);

        for (record, expected) in [(far, (2, Some(near_at))), (near, (1, Some(posted)))] {
            group.retract(machine, record);
            group.live(&[(Wait, 0), (Wait, 0)]);
            assert_eq!(group.report(1), expected);
        }
    }
}

#[test]
fn an_undated_row_only_lengthens_the_time_to_stop() {
    let mut group = Group::after(&[(Revoke, 0)]);
    group.record_call(1);
    group.world.wait(100);
    let without_time = Mapping::parse("version = 1", |_| None).unwrap();
    let at = group.now();
    group.record(1, calls_of("x").mapping(without_time), at);
    group.round();
    assert_eq!(group.report(1), (2, Some(at)));
}

#[test]
fn a_log_that_goes_on_can_be_cleared_where_it_is_and_at_the_server_that_confirms() {
    for (machine, clearing) in [(1, 1), (FLEET, FLEET), (FLEET, 1)] {
        let mut group = Group::after(&[(Revoke, 0)]);
        for cleared in 0..2 {
            group.import_call(machine, 11);
            group.round();
            assert_eq!(group.points(), [cleared + 1, cleared, 0]);

            group.world.wait(61);
            group.round();
            assert_eq!(group.points(), [cleared + 1, cleared, 1]);

            let count = group.at(clearing, |points| points.clear_leases(|_| true));
            assert_eq!(count.unwrap(), 1);
            group.round();
            assert_eq!(group.points(), [cleared + 1, cleared + 1, 0]);
            assert!(group.confirmed(0)[0].members.0[1].declared);
        }
    }
}

#[test]
fn imports_alone_old_calls_and_other_models_change_no_report() {
    let mut group = Group::after(&[]);
    let before = group.now();
    group.world.wait(60);
    group.live(&[(Revoke, 0)]);

    let mapping = Mapping::parse("version = 1", |_| None).unwrap();
    group.record(1, calls_of("x").mapping(mapping), group.now());
    group.record(1, calls_of("x"), before);
    group.record(1, calls_of("never-approved"), group.now());
    group.record(1, calls_of("y"), group.now());
    group.round();
    assert_eq!(group.report(1), (0, None));
}
