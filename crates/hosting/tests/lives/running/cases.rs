//! Chosen lives, each for one rule about leases and machines.

use althing::Seconds;
use althing::authorization::Installation;
use althing_hosting::internal::{ReplicaId, Replication};

use super::*;

#[test]
fn a_silent_lease_counts_as_stopped_when_it_expires_and_not_for_later_stops() {
    for machine in [1, FLEET] {
        let mut group = Group::after(&[(Start, machine), (DeletePod, machine), (Freeze, 0)]);
        assert_eq!(group.outcome(1), Outcome::StillRunning);
        let renewed_at = group.processes[0].ended_at.unwrap();

        group.live(&[(Wait, 0)]);
        let member = &group.confirmed(0)[0].members.0[1];
        assert!(member.outcome == Outcome::Stopped && member.is_confirmed());
        let silence = member.last_stopped_at.unwrap().as_micros() - renewed_at.as_micros();
        assert!(
            (TERM_MS..=TERM_MS + 20_000).contains(&(silence / 1_000)),
            "{silence}"
        );

        group.live(&[(Freeze, 0), (Revoke, 0)]);
        assert_eq!(group.outcome(1), Outcome::NothingRunning);
    }
}

#[test]
fn a_lease_without_a_term_stays_lost_until_it_is_cleared() {
    let mut group = Group::after(&[]);
    group.term_ms = None;
    group.live(&[
        (Start, 1),
        (DeletePod, 1),
        (Wait, 0),
        (Revoke, 0),
        (Wait, 0),
    ]);
    assert!(group.confirmed(0)[0].members.0[1].has_only_lost_contact());

    assert_eq!(
        group.at(1, |points| points.clear_leases(|_| true)).unwrap(),
        1
    );
    group.round();
    assert!(group.confirmed(0)[0].members.0[1].declared);
}

#[test]
fn after_a_yes_to_python_the_first_report_waits_a_second_for_its_lease() {
    for machine in [1, FLEET] {
        for (idle_seconds, first) in [(0, Outcome::Unconfirmed), (LONG, Outcome::NothingRunning)] {
            let group = Group::after(&[]);
            let lease = group.lease(machine);
            let noted = group.at(machine, |points| points.note_python_yes());
            noted.unwrap();
            group.world.wait(idle_seconds);

            // The simulated clock stands still during these rounds.
            group.world.pass_at(0, &[0, 1], revoke("x"));
            for step in [1, FLEET] {
                group.world.step(step).unwrap();
            }
            for step in [FLEET, 1] {
                group.at(step, |points| points.confirm()).unwrap();
            }
            assert_eq!(group.outcome(1), first, "{machine}");

            group.world.wait(1);
            let held = group.at(machine, |points| points.hold(lease, None));
            held.unwrap();
            for step in [FLEET, 1] {
                group.at(step, |points| points.confirm()).unwrap();
            }
            assert_eq!(group.outcome(1), Outcome::StillRunning, "{machine}");
        }
    }
}

#[test]
fn after_an_outage_the_first_report_waits_for_the_next_attempt_of_python() {
    let group = Group::after(&[]);
    let lease = group.lease(1);
    group.at(1, |points| points.note_python_yes()).unwrap();
    group.world.wait(LONG);
    group.world.pass_at(0, &[0, 1], revoke("x"));
    group.world.wait(10);

    for _ in 0..2 {
        group.world.step(1).unwrap();
        group.at(1, |points| points.confirm()).unwrap();
        assert_eq!(group.outcome(1), Outcome::Unconfirmed);
        group.world.wait(3);
    }
    group.at(1, |points| points.hold(lease, None)).unwrap();
    group.world.wait(1);
    group.at(1, |points| points.confirm()).unwrap();
    assert_eq!(group.outcome(1), Outcome::StillRunning);
}

#[test]
fn a_server_that_has_just_started_waits_for_python_only_if_it_has_served_it() {
    for (has_served, first) in [
        (true, Outcome::Unconfirmed),
        (false, Outcome::NothingRunning),
    ] {
        let group = Group::after(&[]);
        if has_served {
            group.at(1, |points| points.note_python_yes()).unwrap();
        }
        group.world.wait(LONG);
        let server = group.world.node(1).unwrap();
        let _lock = Replication::of(&server).mark_served().unwrap();
        group.world.pass_at(0, &[0, 1], revoke("x"));

        for step in [1, FLEET] {
            group.world.step(step).unwrap();
        }
        for (seconds, outcome) in [(0, first), (7, Outcome::NothingRunning)] {
            group.world.wait(seconds);
            for step in [FLEET, 1] {
                group.at(step, |points| points.confirm()).unwrap();
            }
            assert_eq!(group.outcome(1), outcome, "{has_served}");
        }
    }
}

#[test]
fn a_late_renewal_does_not_bring_back_a_withdrawn_term() {
    let group = Group::after(&[]);
    let lease = group.lease(0);
    for term_ms in [Some(TERM_MS), None, Some(TERM_MS)] {
        let lease = Lease {
            term_ms,
            ..lease.clone()
        };
        group.at(0, |points| points.hold(lease, None)).unwrap();
    }
    group.world.wait(LONG);
    assert!(group.at(0, |points| points.leases()).unwrap()[0].needs_operator());
}

#[test]
fn a_renewal_or_a_real_end_corrects_an_expiry() {
    for machine in [1, FLEET] {
        for is_renewed in [true, false] {
            let mut group = Group::after(&[(Start, machine)]);
            let lease = group.processes.pop().unwrap().lease;
            group.live(&[(Revoke, 0), (Wait, 0)]);
            let expired_at = group.confirmed(0)[0].members.0[1].last_stopped_at.unwrap();

            // The process was only suspended.
            let lease = match is_renewed {
                true => lease,
                false => lease.ended(group.now(), "revoked", true),
            };
            group
                .at(machine, |points| points.hold(lease, None))
                .unwrap();
            group.round();
            let member = &group.confirmed(0)[0].members.0[1];
            match is_renewed {
                true => assert_eq!(member.outcome, Outcome::StillRunning),
                false => assert!(member.last_stopped_at > Some(expired_at)),
            }
        }
    }
}

#[test]
fn the_lease_of_a_replica_that_is_cut_off_does_not_expire_at_its_server() {
    let group = Group::after(&[(Start, FLEET), (Partition, FLEET), (Wait, 0), (Wait, 0)]);
    let leases = group.at(1, |points| points.leases()).unwrap();
    assert!(leases[0].lost && leases[0].expires_at.is_none());
}

#[test]
fn a_first_model_starts_only_with_contact_or_an_override_and_later_ones_need_neither() {
    for machine in [GPU, FLEET] {
        let mut group = Group::new();
        group.live(&[(Partition, machine), (Start, machine)]);
        assert!(group.processes.is_empty());
        assert_eq!(group.tally.occurred["replica.unlisted"], 1);

        // Being listed takes no round of background work.
        group.world.cut_off(machine, false);
        group.start(machine);
        group.world.cut_off(machine, true);
        group.live(&[(Start, machine), (Revoke, 0)]);
        assert_eq!(group.processes.len(), 2);
        assert_eq!(group.outcome(OWNERS[machine]), Outcome::Unconfirmed);

        let mut group = Group::new();
        let local = Installation::at(group.world.dir(machine));
        local
            .start_override(Seconds::HOUR, "ada", "Outage", group.now())
            .unwrap();
        group.live(&[(Partition, machine), (Start, machine)]);
        assert_eq!(group.processes.len(), 1);
    }
}

#[test]
fn a_machine_that_was_turned_away_allows_nothing_until_it_is_accepted_again() {
    for (event, machine, code) in [
        (ExpireToken, FLEET, "replica.token-refused"),
        (RotateWhileOff, GPU, "replica.key-rotated"),
    ] {
        let mut group = Group::after(&[(Rotate, machine), (event, machine), (Revoke, 0)]);
        assert_eq!(group.world.answer(machine, "y"), code);
        assert!(group.world.view(machine).head.seq < group.world.view(0).head.seq);

        // An outage is no acceptance.
        group.live(&[(Partition, machine), (Readmit, 0), (Reboot, machine)]);
        assert_eq!(group.world.answer(machine, "y"), code);
        group.live(&[(Partition, machine)]);
        assert_eq!(group.world.answer(machine, "y"), "granted");
        assert_eq!(group.world.answer(machine, "x"), "revoked");
    }
}

#[test]
fn a_replica_with_a_token_is_waited_for_until_it_reports_or_is_retired() {
    for is_retired in [false, true] {
        let mut group = Group::after(&[(Partition, FLEET), (Start, FLEET), (Revoke, 0), (Move, 1)]);
        group.check_receipts();
        assert_eq!(group.outcome(1), Outcome::Unconfirmed);
        let machines = group.at(1, |points| points.other_machines()).unwrap();
        assert_eq!(
            Vec::from_iter(machines.iter().map(|it| it.unreported.len())),
            [1]
        );

        if is_retired {
            group.live(&[(DeletePod, FLEET)]);
            group.at(1, |points| points.retire(machines[0].id)).unwrap();
            group.round();
        } else {
            group.live(&[(Partition, FLEET)]);
        }
        assert_eq!(group.confirmed(0)[0].members.0[1].declared, is_retired);
        assert_eq!(group.outcome(1), Outcome::Stopped);
    }
}

#[test]
fn a_client_that_needs_an_upgrade_is_refused_and_holds_up_confirmations_until_it_is_retired() {
    let mut group = Group::after(&[]);
    let old = ReplicaId::Token {
        id: "old".to_owned(),
        name: "old".to_owned(),
    };
    let leases = [group.lease(2)];
    let check = |version| {
        group.at(2, |points| {
            points.check_version(version, Some(&old), &leases, None)
        })
    };
    check("0.1.11").unwrap();
    assert_eq!(
        check("0.1.2").unwrap_err().code(),
        "client.upgrade-required"
    );

    group.live(&[(Revoke, 0)]);
    let server = group.world.node(2).unwrap();
    Replication::of(&server).note_replica(&old, None, Some(group.world.view(2).head.seq));
    group.round();
    assert_eq!(group.outcome(2), Outcome::Unconfirmed);

    let machines = group.at(2, |points| points.other_machines()).unwrap();
    let listed = machines
        .iter()
        .find(|it| it.token.as_deref() == Some("old"));
    group
        .at(2, |points| points.retire(listed.unwrap().id))
        .unwrap();
    group.round();
    assert_eq!(group.outcome(2), Outcome::Stopped);
}

#[test]
fn a_restore_retires_the_original_only_if_the_operator_declares_it_gone() {
    for (original, expected) in [
        (Original::Unknown, Outcome::Unconfirmed),
        (Original::Gone, Outcome::NothingRunning),
    ] {
        let mut group = Group::after(&[]);
        group.world.start_restored(2, original);
        group.world.settle();
        group.live(&[(Wait, 0), (Revoke, 0)]);
        assert_eq!(group.outcome(2), expected);
    }
}

#[test]
fn a_restore_retires_an_original_that_enrolled_after_the_backup() {
    let mut group = Group::new();
    group.live(&[
        (BackUp, GPU),
        (Start, GPU),
        (Restore, GPU),
        (Wait, 0),
        (Revoke, 0),
    ]);
    assert_eq!(group.outcome(GPU), Outcome::NothingRunning);
}

#[test]
fn the_time_from_the_deciding_ballot_shows_the_hours_of_an_isolated_host() {
    let mut group = Group::after(&[(Start, 0)]);
    group.world.cut_off(0, true);
    for member in [1, 2] {
        crate::stops::stop(&group.world, member, revoke("x"));
    }
    let id = group.confirmed(1)[0].proposal;
    group.stops.push(Stop {
        id,
        from: group.now(),
        until: None,
        reversal: authorize("x"),
    });

    group.world.wait(26 * 3_600);
    group.world.cut_off(0, false);
    group.world.settle();
    group.check_receipts();
    let stop = &group.confirmed(0)[0];
    assert!(stop.members.within_ms().unwrap() < 60_000);
    assert!(
        stop.sentence.contains("about 26 h 1 min after"),
        "{}",
        stop.sentence
    );
}

#[test]
fn one_renewal_keeps_a_servers_gates_open_but_not_those_of_its_predecessor() {
    let group = Group::after(&[]);
    let [crashed, running] = [1, 2].map(Uuid::from_u128);
    for set in [crashed, running] {
        let gate = Lease {
            point: Point::Gate,
            renewed_with: Some(set),
            machine: set.to_string(),
            ..group.lease(0)
        };
        group.at(0, |points| points.hold(gate, None)).unwrap();
        group.world.wait(30);
        group.at(0, |points| points.renew_together(set)).unwrap();
    }
    let open = group.at(0, |points| points.leases()).unwrap();
    assert_eq!(
        Vec::from_iter(open.into_iter().map(|lease| lease.machine)),
        [running.to_string()]
    );
}

#[test]
fn a_process_that_started_after_a_freeze_was_lifted_did_not_outlast_it() {
    let group = Group::after(&[
        (Partition, 2),
        (Freeze, 0),
        (Freeze, 0),
        (Revoke, 0),
        (Start, 2),
        (Partition, 2),
    ]);
    let outcomes = group
        .confirmed(0)
        .into_iter()
        .map(|stop| stop.members.0[2].outcome);
    assert_eq!(
        Vec::from_iter(outcomes),
        [Outcome::Stopped, Outcome::NothingRunning]
    );
}

impl Group {
    /// Runs short calls one after the other, and then lets them age.
    fn call(&mut self, machine: usize, count: usize) {
        for _ in 0..count {
            self.world.wait(1);
            let lease = self.lease(machine);
            self.world.wait(1);
            let lease = lease.ended(self.now(), "finished", false);
            self.at(machine, |points| points.hold(lease.clone(), None))
                .unwrap();
            self.processes.push(Process {
                machine,
                lease,
                ended_at: Some(self.now()),
            });
        }
        self.live(&[(Wait, 0)]);
    }

    fn ended_leases(&self, machine: usize) -> usize {
        let files = fs::read_dir(LEASES.path(self.world.dir(machine))).unwrap();
        let paths = files.map(|file| file.unwrap().path());
        paths
            .filter(|path| path.extension().is_some_and(|it| it == "ended"))
            .count()
    }
}

#[test]
fn an_ended_lease_keeps_no_context_that_may_name_a_person() {
    let mut group = Group::after(&[]);
    let mut lease = group.lease(1);
    lease.context.insert("patient".into(), "ida-k".into());
    group
        .at(1, |points| points.hold(lease.clone(), None))
        .unwrap();
    group.processes.push(Process {
        machine: 1,
        lease,
        ended_at: None,
    });
    group.live(&[(Revoke, 0), (Wait, 0), (Wait, 0)]);

    assert_eq!(group.ended_leases(1), 1);
    for file in fs::read_dir(LEASES.path(group.world.dir(1))).unwrap() {
        let text = fs::read_to_string(file.unwrap().path()).unwrap();
        assert!(!text.contains("ida-k"), "{text}");
    }
}

#[test]
fn leases_are_merged_during_an_outage_and_a_late_stop_sees_the_last_end() {
    for machine in [GPU, FLEET] {
        // The server knows this job as running, and has to hear of its end.
        let mut group = Group::after(&[(Start, machine), (Partition, machine), (Wait, 0)]);
        let job = group.processes.pop().unwrap().lease;
        let job = job.ended(group.now(), "exit code 0", false);
        group.at(machine, |points| points.hold(job, None)).unwrap();

        group.call(machine, 10);
        group.live(&[(Revoke, 0)]);
        group.call(machine, 10);
        let expected = if machine == FLEET { 2 } else { 1 };
        assert_eq!(group.ended_leases(machine), expected);

        group.live(&[(Partition, machine), (Wait, 0)]);
        let member = &group.confirmed(0)[0].members.0[OWNERS[machine]];
        assert_eq!(member.outcome, Outcome::Stopped);
        assert!(member.last_stopped_at >= group.processes[19].ended_at);
        group.check_receipts();
        group.recover();
        group.tally.assert_clean();
    }
}

#[test]
fn a_merged_lease_does_not_claim_to_have_outlasted_a_freeze_in_one_of_its_gaps() {
    for machine in [GPU, FLEET] {
        let mut group = Group::after(&[(Partition, machine)]);
        group.call(machine, 2);
        group.live(&[(Freeze, 0), (Wait, 0), (Freeze, 0)]);
        group.call(machine, 2);

        group.live(&[(Partition, machine), (Wait, 0)]);
        let member = &group.confirmed(0)[0].members.0[OWNERS[machine]];
        assert_eq!((member.outlasted, member.lost), (0, 1));
    }
}

#[test]
fn a_round_prunes_while_nothing_can_be_recorded_and_loses_no_event() {
    let mut group = Group::after(&[]);
    let records = group.world.dir(0).join("records");
    fs::write(&records, "").unwrap();
    let job = Lease {
        is_recorded: true,
        ..group.lease(0).ended(group.now(), "exit code 7", false)
    };
    group.at(0, |points| points.hold(job, None)).unwrap();

    group.live(&[(Wait, 0)]);
    assert!(group.at(0, |points| points.confirm()).is_err());
    assert_eq!(group.ended_leases(0), 0);

    fs::remove_file(&records).unwrap();
    group.round();
    let recorded = fs::read_to_string(records.join("ledger/00000000000000000001.jsonl"));
    assert_eq!(recorded.unwrap().matches("exit code 7").count(), 1);
}
