//! Lives in which models run. The test knows when each process really ran, and compares that with every confirmation at
//! every member, and with every receipt. The model `x` is stopped now and then. The model `y` never is, so it may be
//! unavailable only on a machine whose key or token is no longer valid.

mod cases;
mod recorded;
mod sightings;

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::SeqCst;

use althing::internal::confirmation::{GroupOutcome, Outcome};
use althing::internal::side_files::LEASES;
use althing::internal::stop::StopReceipt;
use althing::internal::storage::LedgerReader;
use althing::receipts::ReceiptFile;
use althing::rules::action::FreezeTarget;
use althing::testing::actions::{authorize, freeze, model, revoke};
use althing::{Action, Command, GrantKind, MlDsaVerifier, ProposalId, Timestamp};
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints, Lease, Original, Point};
use uuid::Uuid;

use crate::budget::within_budget;
use crate::elections::Chance;
use crate::network::MachineUse;
use crate::world::World;

/// The member whose only machine has no server.
const GPU: usize = 2;
/// The replica with a token.
const FLEET: usize = 3;
/// The member that each machine belongs to.
const OWNERS: [usize; 4] = [0, 1, 2, 1];
const EVENTS: usize = 12;

/// Every round takes a few simulated seconds per machine, so the term is longer than a wrapper's usual one.
const TERM_MS: u64 = 100_000;
/// Long enough for a lease to expire, and for an ended one to be pruned.
const LONG: i64 = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Start,
    /// The wrappers are killed with all their processes, and leave nothing behind.
    DeletePod,
    /// The machine loses power, and comes back.
    Reboot,
    /// The machine is cut off, or connected again.
    Partition,
    Rotate,
    /// The key of [`GPU`] is rotated elsewhere while it is switched off, and it boots without the new one.
    RotateWhileOff,
    /// The token of [`FLEET`] expires.
    ExpireToken,
    /// The machines that were turned away get a valid key or token.
    Readmit,
    Move,
    BackUp,
    /// A member's machine is lost with all that it ran, and its last backup is restored.
    Restore,
    Restart,
    Renew,
    /// These two allow `x` again if it is stopped.
    Freeze,
    Revoke,
    Wait,
}

use Event::{
    BackUp, DeletePod, ExpireToken, Freeze, Move, Partition, Readmit, Reboot, Renew, Restart,
    Restore, Revoke, Rotate, RotateWhileOff, Start, Wait,
};

struct Process {
    machine: usize,
    lease: Lease,
    ended_at: Option<Timestamp>,
}

struct Stop {
    id: ProposalId,
    from: Timestamp,
    until: Option<Timestamp>,
    reversal: Action,
}

/// What must never happen, and how often the situations that could lead to it came up.
#[derive(Debug, Default)]
struct Tally {
    false_receipts: usize,
    false_confirmations: usize,
    needless_stops: usize,
    stuck_leases: usize,
    occurred: BTreeMap<String, usize>,
}

impl Tally {
    fn note(&mut self, what: impl std::fmt::Debug) {
        *self
            .occurred
            .entry(format!("{what:?}").replace('"', ""))
            .or_default() += 1;
    }

    fn assert_clean(&self) {
        let faults = [
            self.false_receipts,
            self.false_confirmations,
            self.needless_stops,
            self.stuck_leases,
        ];
        assert_eq!(faults, [0; 4], "{self:?}");
    }
}

struct Group {
    world: World,
    processes: Vec<Process>,
    stops: Vec<Stop>,
    /// The term of the leases that are taken from now on.
    term_ms: Option<u64>,
    /// The directory with the current key of [`GPU`], while that machine lacks it.
    withheld_keys: Option<PathBuf>,
    /// The machines that have a backup.
    backups: BTreeSet<usize>,
    /// The restored machines that have not caught up yet.
    restored: BTreeSet<usize>,
    tally: Tally,
}

impl Group {
    /// Nothing has run yet, so neither [`GPU`] nor [`FLEET`] is listed.
    fn new() -> Self {
        let usages = [
            MachineUse::Announced,
            MachineUse::Announced,
            MachineUse::CommandLine,
        ];
        let world = World::with_usage(&usages, &[1]);
        world.checks_access.store(true, SeqCst);
        world.pass_at(0, &[0, 1], authorize("y"));
        world.settle();
        let mut group = Self {
            world,
            processes: Vec::new(),
            stops: Vec::new(),
            term_ms: Some(TERM_MS),
            withheld_keys: None,
            backups: BTreeSet::new(),
            restored: BTreeSet::new(),
            tally: Tally::default(),
        };
        group.round();
        group
    }

    /// Both have run a job before the events, so that they are listed.
    fn after(events: &[(Event, usize)]) -> Self {
        let mut group = Self::new();
        for machine in [GPU, FLEET] {
            group.at(machine, |points| points.ensure_listed()).unwrap();
            let job = group
                .lease(machine)
                .ended(group.now(), "exit code 0", false);
            group.at(machine, |points| points.hold(job, None)).unwrap();
        }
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
            term_ms: self.term_ms,
            end: None,
        }
    }

    /// Lets the events happen, and fails at the first fault.
    fn live(&mut self, events: &[(Event, usize)]) {
        for (event, machine) in events {
            self.happen(*event, *machine);
            self.tally.assert_clean();
        }
    }

    fn happen(&mut self, event: Event, machine: usize) {
        println!("{}: {event:?} at {machine}", self.now());
        self.apply(event, machine);
        self.world.all().for_each(|machine| self.check_at(machine));
        self.round();
    }

    fn apply(&mut self, event: Event, machine: usize) {
        self.world.wait(1);
        let world = &self.world;
        match event {
            Start => self.start(machine),
            DeletePod => self.kill(machine),
            Reboot => {
                self.kill(machine);
                self.world.start(machine);
            }
            Partition if machine != 0 => world.cut_off(machine, world.connects(machine, 0)),
            Rotate if OWNERS[machine] != GPU || self.withheld_keys.is_none() => {
                self.rotate(OWNERS[machine])
            }
            RotateWhileOff if self.withheld_keys.is_none() => self.rotate_while_off(),
            ExpireToken => _ = world.invalid_tokens.lock().unwrap().insert(FLEET),
            Readmit => self.readmit(),
            Move if !self.restored.contains(&machine) => {
                world.stop(machine);
                world.disable(machine);
                world.start_restored(machine, Original::Moved);
                // The backups from before are of an installation that has since been disabled.
                self.backups.remove(&machine);
            }
            BackUp if machine == 1 || machine == GPU => self.back_up(machine),
            Restore => self.restore(machine),
            Restart => world.start(machine),
            Renew => world.pass_at(0, &[0, 1], world.renewal("y")),
            Freeze => {
                let target = FreezeTarget::Subject(model("x"));
                self.stop_or_allow(freeze("x", 3), Action::LiftFreeze { target });
            }
            Revoke => self.stop_or_allow(revoke("x"), authorize("x")),
            Wait => {
                world.wait(LONG);
                // The wrappers have kept renewing meanwhile.
                self.world.all().for_each(|machine| self.supervise(machine));
            }
            Partition | Rotate | RotateWhileOff | Move | BackUp => {}
        }
    }

    /// `althing run`
    fn start(&mut self, machine: usize) {
        // A sync fails on a machine that is cut off or turned away.
        let _ = self.world.step(machine);
        if self.world.answer(machine, "x") != "granted" {
            return;
        }
        if let Err(error) = self.at(machine, |points| points.ensure_listed()) {
            self.tally.note(error.code());
            let is_connected = self
                .world
                .connects(machine, if machine == FLEET { 1 } else { 0 });
            if is_connected && self.is_valid(machine) {
                println!("FAULT: {machine} could not start a model: {error}");
                self.tally.needless_stops += 1;
            }
            return;
        }

        let lease = self.lease(machine);
        self.at(machine, |points| points.hold(lease.clone(), None))
            .unwrap();
        self.processes.push(Process {
            machine,
            lease,
            ended_at: None,
        });
        self.supervise(machine);
    }

    fn kill(&mut self, machine: usize) {
        let now = self.now();
        for process in &mut self.processes {
            if process.machine == machine && process.ended_at.is_none() {
                process.ended_at = Some(now);
                self.tally.note("killed process");
            }
        }
    }

    fn rotate(&self, member: usize) {
        let rotation = self.world.rotation_at(member, 0).unwrap();
        self.world.submit(0, &rotation).unwrap();
    }

    fn rotate_while_off(&mut self) {
        self.kill(GPU);
        self.world.stop(GPU);
        let old = self.key_files();
        self.rotate(GPU);
        let keys = self.world.machines[GPU].keys.dir();
        let withheld = keys.with_extension("withheld");
        fs::create_dir_all(&withheld).unwrap();
        for name in self.key_files().difference(&old) {
            fs::rename(keys.join(name), withheld.join(name)).unwrap();
        }
        self.withheld_keys = Some(withheld);
        self.world.start(GPU);
    }

    fn key_files(&self) -> BTreeSet<OsString> {
        let files = fs::read_dir(self.world.machines[GPU].keys.dir()).unwrap();
        let files = files
            .map(Result::unwrap)
            .filter(|file| file.path().is_file());
        files.map(|file| file.file_name()).collect()
    }

    fn readmit(&mut self) {
        self.world.invalid_tokens.lock().unwrap().clear();
        if let Some(withheld) = self.withheld_keys.take() {
            let keys = self.world.machines[GPU].keys.dir();
            for file in fs::read_dir(withheld).unwrap().map(Result::unwrap) {
                fs::rename(file.path(), keys.join(file.file_name())).unwrap();
            }
        }
        // A machine notices at its next sync.
        for machine in [GPU, FLEET] {
            let _ = self.world.step(machine);
        }
    }

    fn back_up(&mut self, machine: usize) {
        self.world.back_up(machine);
        let dir = self.world.dir(machine);
        copy_renewals(dir, &dir.with_extension("backup"));
        self.backups.insert(machine);
    }

    fn restore(&mut self, machine: usize) {
        if !self.backups.remove(&machine) {
            return;
        }
        self.kill(machine);
        self.world.restore_files(machine, false);
        let dir = self.world.dir(machine);
        copy_renewals(&dir.with_extension("backup"), dir);
        self.world.start_restored(machine, Original::Gone);
        self.restored.insert(machine);
        self.tally.note("restore");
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

    /// The machine's wrappers renew their leases, or end them unless the model is allowed.
    fn supervise(&mut self, machine: usize) {
        let now = self.now();
        let node = self.world.node(machine).unwrap();
        let answer = self.world.answer(machine, "x");
        for process in &mut self.processes {
            if process.machine != machine || process.ended_at.is_some() {
                continue;
            }
            let mut lease = process.lease.clone();
            if answer != "granted" {
                lease = lease.ended(now, answer, ["revoked", "frozen"].contains(&answer));
                process.ended_at = Some(now);
            }
            EnforcementPoints::of(&node).hold(lease, None).unwrap();
        }
    }

    /// Each machine syncs, supervises its processes and confirms. That fails while it is cut off.
    fn round(&mut self) {
        for machine in self.world.all().chain([1]) {
            let _ = self.world.step(machine);
            self.world.gossip(machine);
            self.supervise(machine);
            let _ = self.at(machine, |points| points.confirm());
            self.check_at(machine);
            // The host may just have been sent a new confirmation.
            self.check_at(0);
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

    /// Whether a machine has a valid key or token.
    fn is_valid(&self, machine: usize) -> bool {
        let has_old_key = machine == GPU && self.withheld_keys.is_some();
        !has_old_key && !self.world.invalid_tokens.lock().unwrap().contains(&machine)
    }

    fn check_at(&mut self, machine: usize) {
        self.check_availability(machine);
        for stop in self.confirmed(machine) {
            if !self.is_true(stop.proposal, &stop.members) {
                self.tally.false_confirmations += 1;
            }
        }
    }

    fn check_availability(&mut self, machine: usize) {
        let answer = self.world.answer(machine, "y");
        if answer == "granted" {
            self.restored.remove(&machine);
            return;
        }

        self.tally.note(answer);
        // A machine that is cut off can't learn that it is welcome again.
        let is_connected = self
            .world
            .connects(machine, if machine == FLEET { 1 } else { 0 });
        let is_excused = match answer {
            "restore.waiting" => self.restored.contains(&machine),
            "replica.key-rotated" | "replica.token-refused" => {
                !self.is_valid(machine) || !is_connected || self.is_about_to_sync(machine)
            }
            _ => false,
        };
        if !is_excused {
            println!("FAULT: y is not allowed at {machine}: {answer}");
            self.tally.needless_stops += 1;
        }
    }

    /// Whether the next sync makes `y` available again, or fails because the machine's server is itself being restored.
    fn is_about_to_sync(&self, machine: usize) -> bool {
        let _ = self.world.step(machine);
        let awaits_server = machine == FLEET && self.restored.contains(&1);
        awaits_server || ["granted", "restore.waiting"].contains(&self.world.answer(machine, "y"))
    }

    /// When a member's processes that ran during a stop ended.
    fn ends(&self, member: usize, stop: &Stop) -> Vec<Timestamp> {
        let until = stop.until.unwrap_or(Timestamp::MAX);
        let own = self
            .processes
            .iter()
            .filter(|it| OWNERS[it.machine] == member && it.lease.started_at < until);
        let ends = own.map(|process| process.ended_at.unwrap_or(Timestamp::MAX));
        Vec::from_iter(ends.filter(|end| *end > stop.from))
    }

    fn is_true(&self, id: ProposalId, claimed: &GroupOutcome) -> bool {
        let stop = self.stops.iter().find(|stop| stop.id == id).unwrap();
        let until = stop.until.unwrap_or(Timestamp::MAX);
        claimed.0.iter().enumerate().all(|(member, claim)| {
            let ends = self.ends(member, stop);
            let is_true = match claim.outcome {
                Outcome::NothingRunning => ends.is_empty(),
                Outcome::Stopped => ends.iter().all(|end| {
                    *end < until && (claim.declared || Some(*end) <= claim.last_stopped_at)
                }),
                _ => true,
            };
            let outlasted = ends.iter().filter(|end| **end > until).count();
            let is_true = is_true && claim.outlasted <= outlasted as u64;
            if !is_true {
                println!(
                    "FAULT: {claim:?} of the stop from {} until {until}, but its processes ended at {ends:?}",
                    stop.from
                );
            }
            is_true
        })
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
            let receipt = verified.stop().unwrap();
            assert_eq!(
                receipt.members.after_ballot_ms(),
                stop.members.after_ballot_ms()
            );

            let is_true = self.is_true(stop.proposal, &receipt.members);
            if receipt.is_complete() {
                self.tally.note("complete receipt");
                self.tally.false_receipts += usize::from(!is_true);
            } else {
                self.tally.note("incomplete receipt");
                self.tally.false_confirmations += usize::from(!is_true);
            }
        }
    }

    /// Ends the faults, and counts the leases that are left. No earlier crash may keep a new stop from being complete.
    fn recover(&mut self) {
        self.world
            .all()
            .for_each(|machine| self.world.cut_off(machine, false));
        self.happen(Readmit, 0);
        if self.stops.last().is_some_and(|last| last.until.is_none()) {
            self.happen(Revoke, 0);
        }
        for (event, machine) in [(Wait, 0), (Start, FLEET), (Revoke, 0)] {
            self.happen(event, machine);
        }
        self.check_receipts();

        for machine in self.world.all() {
            for lease in self.at(machine, |points| points.leases()).unwrap() {
                println!("FAULT: {machine} is left with the lease {lease}");
                self.tally.stuck_leases += 1;
            }
        }
        let last = &self.confirmed(0)[0];
        if !last.members.is_complete() {
            println!("FAULT: the last stop needs an operator: {}", last.sentence);
            self.tally.stuck_leases += 1;
        }
    }
}

/// A lease's last renewal is its file's modification time, which a real backup keeps and a plain copy does not.
fn copy_renewals(from: &Path, to: &Path) {
    for file in fs::read_dir(LEASES.path(from)).into_iter().flatten() {
        let file = file.unwrap();
        let copy = fs::File::open(LEASES.path(to).join(file.file_name())).unwrap();
        copy.set_modified(file.metadata().unwrap().modified().unwrap())
            .unwrap();
    }
}

/// `ALTHING_LIVES` seeds, from `ALTHING_SEED` on.
#[test]
fn confirmations_and_receipts_say_only_what_really_ran() {
    let number = |name, default| env::var(name).map_or(default, |text| text.parse().unwrap());
    let seeds = (number("ALTHING_SEED", 0_usize)..).take(number("ALTHING_LIVES", 2));
    let choices = [
        Start,
        Start,
        Start,
        Start,
        Start,
        Start,
        DeletePod,
        DeletePod,
        Reboot,
        Partition,
        Partition,
        Rotate,
        RotateWhileOff,
        ExpireToken,
        Readmit,
        Move,
        BackUp,
        Restore,
        Restore,
        Restart,
        Renew,
        Freeze,
        Freeze,
        Revoke,
        Revoke,
        Wait,
    ];

    let mut tally = Tally::default();
    for seed in within_budget(seeds) {
        println!("ALTHING_SEED={seed}");
        let mut random = Chance(seed as u64);
        let mut group = Group::new();
        group.tally = tally;
        group.tally.note("life");
        group.back_up(1);
        group.back_up(GPU);
        for _ in 0..2 {
            group.happen(Start, random.below(OWNERS.len()));
        }
        for _ in 0..EVENTS {
            let event = choices[random.below(choices.len())];
            // Most accidents would otherwise hit an idle machine.
            let running = group.processes.iter().filter(|it| it.ended_at.is_none());
            let mut machines = Vec::from_iter(running.map(|process| process.machine));
            if machines.is_empty() || ![DeletePod, Reboot, Restore].contains(&event) {
                machines = Vec::from_iter(group.world.all());
            }
            group.happen(event, machines[random.below(machines.len())]);
        }

        // A receipt needs a majority's cosignatures, but the other machines may still be cut off or turned away.
        group.world.cut_off(1, false);
        group.round();
        group.round();
        group.check_receipts();
        group.recover();
        tally = group.tally;
    }

    println!("{:#?}", tally.occurred);
    println!(
        "complete receipts while a revoked model ran: {}",
        tally.false_receipts
    );
    println!(
        "approved models stopped with a valid key and a connection: {}",
        tally.needless_stops
    );
    println!("leases that needed an operator: {}", tally.stuck_leases);
    println!(
        "other confirmations that were untrue: {}",
        tally.false_confirmations
    );
    tally.assert_clean();
}
