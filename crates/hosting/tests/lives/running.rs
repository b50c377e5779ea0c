//! Lives in which models run. The test knows when each process really ran, and compares that with every confirmation at
//! every member, and with every receipt. The model `x` is stopped now and then, and nothing may ever deny `y`.

use std::collections::BTreeSet;
use std::env;

use althing::receipts::ReceiptFile;
use althing::receipts::confirmation::{GroupOutcome, Outcome};
use althing::receipts::stop::StopReceipt;
use althing::rules::action::FreezeTarget;
use althing::storage::LedgerReader;
use althing::testing::actions::{authorize, freeze, model, revoke};
use althing::{Action, Command, GrantKind, MlDsaVerifier, ProposalId, Timestamp};
use althing_hosting::internal::{
    ConfirmedStop, EnforcementPoints, Lease, Original, Point, ReplicaId, Replication,
};
use uuid::Uuid;

use crate::budget::within_budget;
use crate::elections::Chance;
use crate::world::World;

/// The replica with a token.
const FLEET: usize = 3;
/// The member that each machine belongs to.
const OWNERS: [usize; 4] = [0, 1, 2, 1];
const EVENTS: usize = 14;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Start,
    /// The wrappers are killed with all their processes.
    Kill,
    /// The wrappers are killed, and a descendant of each runs on.
    Orphan,
    /// The container restarts, which proves that everything in it has ended.
    Prove,
    /// The machine is cut off, or connected again.
    Partition,
    Rotate,
    Move,
    Restart,
    Renew,
    /// These two allow `x` again if it is stopped.
    Freeze,
    Revoke,
    /// Long enough for a lease to be lost, and for an ended one to be pruned.
    Wait,
}

use Event::{
    Freeze, Kill, Move, Orphan, Partition, Prove, Renew, Restart, Revoke, Rotate, Start, Wait,
};

struct Process {
    machine: usize,
    lease: Lease,
    has_wrapper: bool,
    ended_at: Option<Timestamp>,
}

struct Stop {
    id: ProposalId,
    from: Timestamp,
    until: Option<Timestamp>,
    reversal: Action,
}

struct Group {
    world: World,
    processes: Vec<Process>,
    stops: Vec<Stop>,
    outcomes: BTreeSet<Outcome>,
}

impl Group {
    /// The replica with a token has run a job before, so that its server knows it.
    fn after(events: &[(Event, usize)]) -> Self {
        let world = World::with_fleet(3, &[1]);
        world.pass_at(0, &[0, 1], authorize("y"));
        world.settle();
        let mut group = Self {
            world,
            processes: Vec::new(),
            stops: Vec::new(),
            outcomes: BTreeSet::new(),
        };

        let job = group.lease(FLEET).ended(group.now(), "exit code 0", false);
        group.at(FLEET, |points| points.hold(job, None)).unwrap();
        group.live(&[(Wait, 0)]);
        group.live(events);
        group
    }

    fn now(&self) -> Timestamp {
        self.world.time_plus(0)
    }

    fn at<T>(&self, machine: usize, work: impl FnOnce(EnforcementPoints<'_>) -> T) -> T {
        work(EnforcementPoints::of(&self.world.node(machine).unwrap()))
    }

    fn lease(&self, machine: usize) -> Lease {
        Lease {
            id: Uuid::from_u128(self.now().as_micros().into()),
            point: Point::Run,
            kind: GrantKind::Model,
            subject: model("x"),
            context: Default::default(),
            grant: None,
            entry: self.world.view(machine).head.seq,
            machine: format!("machine-{machine}"),
            started_at: self.now(),
            is_recorded: false,
            last_seen: None,
            renewed_with: None,
            end: None,
        }
    }

    fn live(&mut self, events: &[(Event, usize)]) {
        for (event, machine) in events {
            println!("{}: {event:?} at {machine}", self.now());
            self.apply(*event, *machine);
            self.check();
            self.round();
        }
    }

    fn apply(&mut self, event: Event, machine: usize) {
        let world = &self.world;
        world.wait(1);
        match event {
            Start if world.answer(machine, "x") == "granted" => {
                let lease = self.lease(machine);
                self.at(machine, |points| points.hold(lease.clone(), None))
                    .unwrap();
                self.processes.push(Process {
                    machine,
                    lease,
                    has_wrapper: true,
                    ended_at: None,
                });
            }
            Kill | Orphan | Prove => self.kill(event, machine),
            Partition if machine != 0 => world.cut_off(machine, world.connects(machine, 0)),
            Rotate => drop(
                world
                    .submit(0, &world.rotation_at(OWNERS[machine], 0).unwrap())
                    .unwrap(),
            ),
            Move => {
                world.stop(machine);
                world.disable(machine);
                world.start_restored(machine, Original::Moved);
            }
            Restart => world.start(machine),
            Renew => world.pass_at(0, &[0, 1], world.renewal("y")),
            Freeze => {
                let target = FreezeTarget::Subject(model("x"));
                self.stop_or_allow(freeze("x", 3), Action::LiftFreeze { target });
            }
            Revoke => self.stop_or_allow(revoke("x"), authorize("x")),
            Wait => world.wait(200),
            Start | Partition => {}
        }
    }

    fn kill(&mut self, event: Event, machine: usize) {
        let now = self.now();
        let node = self.world.node(machine).unwrap();
        for process in self
            .processes
            .iter_mut()
            .filter(|process| process.machine == machine)
        {
            process.has_wrapper = false;
            if event != Orphan {
                process.ended_at.get_or_insert(now);
            }
            if event == Prove {
                let lease = process.lease.clone().ended(now, "killed", false);
                EnforcementPoints::of(&node).hold(lease, None).unwrap();
            }
        }
    }

    fn stop_or_allow(&mut self, stop: Action, reversal: Action) {
        if let Some(last) = self.stops.last_mut().filter(|last| last.until.is_none()) {
            self.world.pass_at(0, &[0, 1], last.reversal.clone());
            last.until = Some(self.world.time_plus(0));
            return;
        }
        self.world.pass_at(0, &[0, 1], stop);
        let id = self.confirmed(0)[0].proposal;
        self.stops.push(Stop {
            id,
            from: self.now(),
            until: None,
            reversal,
        });
    }

    /// Each machine syncs, its wrappers renew or end their leases, and it confirms. That fails while it is cut off.
    fn round(&mut self) {
        for machine in self.world.all().chain([1]) {
            let _ = self.world.step(machine);
            self.world.gossip(machine);

            let now = self.now();
            let node = self.world.node(machine).unwrap();
            let answer = self.world.answer(machine, "x");
            for process in self
                .processes
                .iter_mut()
                .filter(|it| it.machine == machine && it.has_wrapper)
            {
                let mut lease = process.lease.clone();
                if answer != "granted" {
                    lease = lease.ended(now, answer, true);
                    process.ended_at = Some(now);
                    process.has_wrapper = false;
                }
                EnforcementPoints::of(&node).hold(lease, None).unwrap();
            }

            let _ = EnforcementPoints::of(&node).confirm();
            self.check();
        }
    }

    fn confirmed(&self, machine: usize) -> Vec<ConfirmedStop> {
        let authorizer = self.world.node(machine).unwrap().authorizer().unwrap();
        self.at(machine, |points| points.recent_stops(&authorizer))
    }

    /// What the host says of a member and the latest stop.
    fn outcome(&self, member: usize) -> Outcome {
        self.confirmed(0)[0].members.0[member].outcome
    }

    fn check(&mut self) {
        for machine in self.world.all() {
            assert_eq!(self.world.answer(machine, "y"), "granted", "at {machine}");
            for stop in self.confirmed(machine) {
                self.compare(stop.proposal, &stop.members);
                self.outcomes
                    .extend(stop.members.0.iter().map(|member| member.outcome));
            }
        }
    }

    fn compare(&self, id: ProposalId, claimed: &GroupOutcome) {
        let stop = self.stops.iter().find(|stop| stop.id == id).unwrap();
        let until = stop.until.unwrap_or(Timestamp::MAX);
        for (member, claim) in claimed.0.iter().enumerate() {
            let own = self
                .processes
                .iter()
                .filter(|it| OWNERS[it.machine] == member && it.lease.started_at < until);
            let ends = own.map(|process| process.ended_at.unwrap_or(Timestamp::MAX));
            let ends = Vec::from_iter(ends.filter(|end| *end > stop.from));

            let is_true = match claim.outcome {
                Outcome::NothingRunning => ends.is_empty(),
                Outcome::Stopped => ends.iter().all(|end| {
                    *end < until && (claim.declared || Some(*end) <= claim.last_stopped_at)
                }),
                _ => claim.outlasted <= ends.iter().filter(|end| **end > until).count() as u64,
            };
            assert!(
                is_true,
                "{claim:?} of the stop from {} until {until}, but its processes ended at {ends:?}",
                stop.from
            );
        }
    }

    fn check_receipts(&mut self) {
        let host = self.world.node(0).unwrap();
        host.submit(&[Command::RecordState]).unwrap();
        self.round();
        let checkpoint = host.checkpoint(None).unwrap();
        let ledger = LedgerReader::open(self.world.dir(0)).unwrap();

        for stop in self.confirmed(0) {
            let signed = self.at(0, |points| {
                points.confirmations_of(stop.proposal, &self.world.view(0).state)
            });
            let receipt = StopReceipt::create(
                ledger.reader(),
                stop.proposal,
                signed,
                &checkpoint,
                &MlDsaVerifier,
            );
            let file = ReceiptFile::try_from(receipt.unwrap()).unwrap();
            let file = file
                .with_history(ledger.reader(), &[], &MlDsaVerifier)
                .unwrap();
            let verified = file.verify_as_maker(&MlDsaVerifier).unwrap();
            let members = &verified.stop().unwrap().members;
            self.compare(stop.proposal, members);
            assert_eq!(members.after_ballot_ms(), stop.members.after_ballot_ms());
        }
    }
}

/// `ALTHING_LIVES` seeds, from `ALTHING_SEED` on.
#[test]
fn confirmations_and_receipts_say_only_what_really_ran() {
    let number = |name, default| env::var(name).map_or(default, |text| text.parse().unwrap());
    let seeds = (number("ALTHING_SEED", 0_usize)..).take(number("ALTHING_LIVES", 2));
    let choices = [
        Start, Start, Start, Start, Kill, Orphan, Prove, Partition, Partition, Rotate, Move,
        Restart, Renew, Freeze, Freeze, Revoke, Revoke, Wait,
    ];

    let mut outcomes = BTreeSet::new();
    for seed in within_budget(seeds) {
        println!("ALTHING_SEED={seed}");
        let mut random = Chance(seed as u64);
        let events = (0..EVENTS).map(|_| {
            (
                choices[random.below(choices.len())],
                random.below(OWNERS.len()),
            )
        });
        let mut group = Group::after(&Vec::from_iter(events));

        // A receipt needs a majority's cosignatures, but the replica with a token may still be cut off.
        group
            .world
            .members()
            .for_each(|member| group.world.cut_off(member, false));
        group.check_receipts();

        // Once the faults have ended, no earlier crash keeps a new stop from being complete.
        group.world.cut_off(FLEET, false);
        if group.stops.last().is_some_and(|last| last.until.is_none()) {
            group.live(&[(Revoke, 0)]);
        }
        group
            .world
            .all()
            .for_each(|machine| group.kill(Prove, machine));
        group.live(&[(Wait, 0), (Start, FLEET), (Revoke, 0)]);
        group.check_receipts();
        let last = &group.confirmed(0)[0];
        assert!(last.members.is_complete(), "{}", last.sentence);
        outcomes.append(&mut group.outcomes);
    }
    println!("outcomes: {outcomes:?}");
}

#[test]
fn a_killed_wrapper_has_neither_stopped_nor_run_until_its_end_is_proved_in_time() {
    for machine in [1, FLEET] {
        let mut group = Group::after(&[(Start, machine), (Kill, machine), (Freeze, 0), (Wait, 0)]);
        for event in [Wait, Freeze, Freeze, Prove] {
            group.live(&[(event, machine)]);
            let first = group.confirmed(0).pop().unwrap();
            assert!(
                first.members.0[1].has_only_lost_contact(),
                "{event:?}: {first:?}"
            );
            assert!(!first.sentence.contains("still running"));
        }
        assert_eq!(group.outcome(1), Outcome::Stopped);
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
            group.live(&[(Kill, FLEET)]);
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
fn a_replica_of_an_earlier_release_reports_by_fetching_past_the_stop() {
    let mut group = Group::after(&[]);
    let server = group.world.node(2).unwrap();
    let old = ReplicaId::Token {
        id: "old".to_owned(),
        name: "old".to_owned(),
    };
    Replication::of(&server).note_replica(&old, Some("0.1.2"), None);
    let job = group.lease(2).ended(group.now(), "exit code 0", false);
    group
        .at(2, |points| points.receive(Some(&old), &[job], None, None))
        .unwrap();

    let before = group.world.view(2).head.seq;
    group.live(&[(Revoke, 0)]);
    for (entries, expected) in [
        (before, Outcome::Unconfirmed),
        (group.world.view(2).head.seq, Outcome::NothingRunning),
    ] {
        Replication::of(&server).note_replica(&old, None, Some(entries));
        group.round();
        assert_eq!(group.outcome(2), expected);
    }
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
