//! What operators do, and what happens to them. Each event has a beginning and an end, so that others fit in between.

use std::sync::atomic::Ordering::SeqCst;

use althing::ledger::signing::claim;
use althing::rules::action::NewMember;
use althing::testing::actions::{authorize, freeze, revoke};
use althing::{Action, Command, Decision, Weight};
use althing_hosting::{Node, NodeError};

use crate::invariants::SKEW;
use crate::life::{Life, Shape};
use crate::network::{MachineUse, Omission};
use crate::world::{DAY, STATUS, seeded_key};
use althing_hosting::internal::{Plans, Replication};

/// Whose machine an event happens to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum At {
    Host,
    /// Any other machine, including a fleet's.
    Replica,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// It ends with the server's first steps.
    Restart(At),
    Outage(At),
    /// The host is down from before some members vote until after the deadline.
    OutageOverDeadline,
    Restore(At),
    Backup,
    Failover,
    AbandonedElection,
    KeyRotation(At),
    Removal,
    Admission,
    ClockJump(At),
    FullDisk(At),
    Partition(At),
    LostReply,
    Omission,
    QuietTime,
    Grant,
    Freeze,
    Revocation,
}

impl Event {
    pub const ALL: [Self; 26] = [
        Self::Restart(At::Host),
        Self::Restart(At::Replica),
        Self::Outage(At::Host),
        Self::Outage(At::Replica),
        Self::OutageOverDeadline,
        Self::Restore(At::Host),
        Self::Restore(At::Replica),
        Self::Backup,
        Self::Failover,
        Self::AbandonedElection,
        Self::KeyRotation(At::Host),
        Self::KeyRotation(At::Replica),
        Self::Removal,
        Self::Admission,
        Self::ClockJump(At::Host),
        Self::ClockJump(At::Replica),
        Self::FullDisk(At::Host),
        Self::FullDisk(At::Replica),
        Self::Partition(At::Host),
        Self::Partition(At::Replica),
        Self::LostReply,
        Self::Omission,
        Self::QuietTime,
        Self::Grant,
        Self::Freeze,
        Self::Revocation,
    ];
}

/// The rest of an event.
pub type Ending = Box<dyn FnOnce(&mut Life)>;

fn nothing() -> Ending {
    Box::new(|_| {})
}

impl Life {
    pub fn begin(&mut self, event: Event) -> Ending {
        self.log.push(format!("== {event:?} begins"));
        self.mark(&format!("{event:?}"));
        let ending = self.first_half(event);
        Box::new(move |life| {
            life.log.push(format!("== {event:?} ends"));
            ending(life);
        })
    }

    fn first_half(&mut self, event: Event) -> Ending {
        match event {
            Event::Restart(at) => {
                let machine = self.machine(at);
                self.start(machine);
                Box::new(move |life| drop(life.step(machine)))
            }
            Event::Outage(at) => {
                let machine = self.machine(at);
                self.world.stop(machine);
                Box::new(move |life| {
                    let length = life.pick(&[10, 7_200, 2 * DAY]);
                    life.wait(length);
                    life.start(machine);
                })
            }
            Event::OutageOverDeadline => self.outage_over_deadline(),
            Event::Restore(at) => self.restore(at),
            Event::Backup => {
                let world = &self.world;
                world.installed().for_each(|machine| world.back_up(machine));
                nothing()
            }
            Event::Failover => self.election(true),
            Event::AbandonedElection => self.election(false),
            Event::KeyRotation(at) => {
                let member = self.member(at);
                let desk = self.desk(member);
                let signed = self.sign(desk, |life| life.world.rotation_at(member, desk));
                Box::new(move |life| drop(signed.and_then(|signed| life.send(desk, Ok(signed)))))
            }
            Event::Removal => {
                let members = self.group().1;
                if members.len() < 4 {
                    return nothing();
                }
                let member = self.pick(&members);
                self.log.push(format!("member {member}"));
                let node = self.world.ids[member];
                self.vote_on(Action::RemoveNode { node })
            }
            Event::Admission => self.admission(),
            Event::ClockJump(at) => {
                let machine = self.machine(at);
                // Machines err independently. The same jump at the host and a member can't be told from a quiet month.
                let skew = self.pick(&[90, -90, -3_600, 30 * DAY + DAY * machine as i64]);
                self.log.push(format!("skew: {skew}"));
                self.world.skew(machine, skew);
                Box::new(move |life| life.world.skew(machine, 0))
            }
            Event::FullDisk(at) => {
                let machine = self.machine(at);
                self.world.fill_disk(machine, true);
                Box::new(move |life| life.world.fill_disk(machine, false))
            }
            Event::Partition(at) => {
                let machine = self.machine(at);
                self.world.cut_off(machine, true);
                Box::new(move |life| life.world.cut_off(machine, false))
            }
            Event::LostReply => {
                let number = 1 + self.random.below(12) as i64;
                self.world.lost_reply.store(number, SeqCst);
                nothing()
            }
            Event::Omission => {
                let host = self.machine(At::Host);
                let omission = self.pick(&[Omission::Stops, Omission::BallotsOnStops]);
                self.log.push(format!("{omission:?}"));
                self.world.set_omission(host, Some(omission));
                Box::new(move |life| life.world.set_omission(host, None))
            }
            Event::QuietTime => {
                let length = self.pick(&[3_600, 2 * DAY, 8 * DAY]);
                self.wait(length);
                nothing()
            }
            Event::Grant => {
                let name = self.new_model();
                self.vote_on(authorize(&name))
            }
            Event::Freeze => self.stop(|name| freeze(name, 3)),
            Event::Revocation => self.stop(revoke),
        }
    }

    pub fn wait(&mut self, seconds: i64) {
        self.log.push(format!("{seconds} s pass"));
        self.world.wait(seconds);
        // A writer compares its clock with the real time that has elapsed, which would make this look like a jump.
        for machine in self.running() {
            if self.world.machines[machine].skew.load(SeqCst) == 0 {
                self.world.node(machine).unwrap().ledger().confirm_time();
            }
        }
    }

    fn machine(&mut self, at: At) -> usize {
        let host = self.group().0;
        let others = Vec::from_iter(self.world.installed().filter(|machine| *machine != host));
        let machine = match at {
            At::Host => host,
            At::Replica => self.pick(&others),
        };
        self.log.push(format!("machine {machine}"));
        machine
    }

    fn member(&mut self, at: At) -> usize {
        let (host, mut members) = self.group();
        members.retain(|member| *member != host);
        let member = match at {
            At::Host => host,
            At::Replica => self.pick(&members),
        };
        self.log.push(format!("member {member}"));
        member
    }

    fn shuffled_members(&mut self) -> Vec<usize> {
        let mut members = self.group().1;
        for index in 1..members.len() {
            members.swap(index, self.random.below(index + 1));
        }
        members
    }

    fn new_model(&mut self) -> String {
        let name = format!("m{}", self.models.len());
        self.models
            .insert(name.clone(), althing::Timestamp::EARLIEST);
        name
    }

    /// Signs at a machine if it is running. A command syncs first.
    fn sign(
        &mut self,
        at: usize,
        sign: impl FnOnce(&Self) -> Result<Command, NodeError>,
    ) -> Option<Command> {
        self.world.node(at)?;
        if !self.is_host(at) {
            self.step(at);
        }
        let signed = sign(self);
        signed
            .inspect_err(|error| self.log.push(format!("unsigned at {at}: {error}")))
            .ok()
    }

    fn propose(&mut self, member: usize, action: Action) -> Option<Command> {
        let at = self.desk(member);
        let signed = self.sign(at, |life| life.world.proposal(member, at, action))?;
        self.send(at, Ok(signed))
    }

    fn vote(
        &mut self,
        member: usize,
        at: usize,
        on: &Command,
        decision: Decision,
    ) -> Option<Command> {
        let signed = self.sign(at, |life| life.world.ballot(member, at, on, decision))?;
        self.send(at, Ok(signed))
    }

    /// A proposal with its proposer's approval, and at the end most other members' ballots.
    fn vote_on(&mut self, action: Action) -> Ending {
        let members = self.shuffled_members();
        let (is_grant, desk) = (action.grants().is_some(), self.desk(members[0]));
        let Some(proposal) = self.propose(members[0], action) else {
            return nothing();
        };
        self.vote(members[0], desk, &proposal, Decision::Approve);
        Box::new(move |life| {
            // Ballots that are handed in at one machine leave the others behind.
            let is_by_file = life.random.below(2) == 0;
            for voter in &members[1..] {
                let at = if is_by_file { desk } else { life.desk(*voter) };
                match life.random.below(16) {
                    0 => None,
                    1 | 2 if is_grant => life.vote(*voter, at, &proposal, Decision::Reject),
                    _ => life.vote(*voter, at, &proposal, Decision::Approve),
                };
            }
        })
    }

    fn admission(&mut self) -> Ending {
        let (newcomer, host) = (self.world.ids.len() - 1, self.group().0);
        let (node, ledger) = (self.world.ids[newcomer], self.world.view(host).state.ledger);
        let voting = self.vote_on(Action::AddNode(Box::new(NewMember {
            domain: None,
            keys: claim(&seeded_key(newcomer), None, node, ledger).unwrap(),
            name: "newcomer".parse().unwrap(),
            roles: Default::default(),
            weight: Weight::new(1).unwrap(),
        })));
        Box::new(move |life| {
            voting(life);
            let (host, members) = life.group();
            if members.contains(&newcomer) && life.shape != Shape::TokensOnly {
                life.install(newcomer, &[host]);
            }
        })
    }

    /// Of five members, three approve a grant and two object, which fails it. In other groups all approve.
    fn outage_over_deadline(&mut self) -> Ending {
        let (name, (host, mut members)) = (self.new_model(), self.group());
        let Some(proposal) = self.propose(host, authorize(&name)) else {
            return nothing();
        };
        let is_opposed = members.len() == 5;
        members.retain(|member| *member != host);
        let late = members.split_off(members.len().saturating_sub(2));
        for member in members.into_iter().chain([host]) {
            self.vote(member, host, &proposal, Decision::Approve);
        }
        self.round();
        self.world.stop(host);
        let decision = if is_opposed {
            Decision::Reject
        } else {
            Decision::Approve
        };
        let mut kept = late.clone();
        kept.retain(|member| self.vote(*member, *member, &proposal, decision).is_some());
        let is_timely = |member: &usize| self.world.machines[*member].skew.load(SeqCst) <= SKEW;
        if is_opposed && kept == late && late.iter().all(is_timely) {
            self.opposed.insert(name, late);
        }
        Box::new(move |life| {
            life.wait(7 * DAY);
            life.start(host);
            // A running server retries every two seconds, so its ballots arrive within the host's minute.
            life.round();
        })
    }

    fn restore(&mut self, at: At) -> Ending {
        let machine = self.machine(at);
        // A key that forgets its election promises is a dishonest member.
        let has_promised = self.happened.contains("candidacy");
        let loses_journal = at == At::Host && !has_promised && self.random.below(2) == 0;
        self.log.push(format!("loses journal: {loses_journal}"));
        self.world.restore_files(machine, loses_journal);
        self.mark("restore");
        self.forget(machine);
        self.start(machine);
        Box::new(move |life| drop(life.step(machine)))
    }

    /// Makes a member's machine a server with an address, and has it stand. Returns whether it does.
    pub fn stand(&mut self, candidate: usize) -> bool {
        if !self.install(candidate, &Vec::from_iter(self.world.all())) {
            return false;
        }
        if !self.world.listens(candidate) || self.world.node(candidate).is_none() {
            let usage = match self.shape {
                Shape::WithoutUrls => MachineUse::Listening,
                _ => MachineUse::Announced,
            };
            self.world.set_usage(candidate, usage);
            self.start(candidate);
        }
        self.mark("candidacy");
        self.note("stand", candidate, self.world.stand(candidate))
            .is_none()
    }

    /// Returns the code of the error, if there is one.
    pub fn support(&mut self, member: usize, candidate: usize) -> Option<String> {
        self.install(member, &[candidate]).then_some(())?;
        let outcome = self.world.support(member, candidate);
        let code = outcome.as_ref().err().map(|error| error.code().to_owned());
        self.note("support", member, outcome);
        code
    }

    /// The old host and the members not needed for a majority hear nothing of it from their operators.
    fn election(&mut self, is_completed: bool) -> Ending {
        let at = self.pick(&[
            At::Replica,
            At::Replica,
            At::Replica,
            At::Replica,
            At::Replica,
            At::Host,
        ]);
        let candidate = self.member(at);
        if !self.stand(candidate) {
            return nothing();
        }
        let (mut others, host) = (self.shuffled_members(), self.group().0);
        others.retain(|member| *member != candidate);
        others.sort_by_key(|member| *member == host);
        if others.len() > 2 {
            self.support(others.remove(0), candidate);
        }
        let term = self.world.view(candidate).state.term;
        Box::new(move |life| {
            let is_won = |life: &Self| life.world.view(candidate).state.term > term;
            for member in others.into_iter().filter(|_| is_completed) {
                if !is_won(life) {
                    life.support(member, candidate);
                }
            }
            if is_won(life) {
                life.mark("new host");
            }
        })
    }

    /// One member runs `althing stop`, and at the end some more: mostly just enough, sometimes one too few or all.
    fn stop(&mut self, action: fn(&str) -> Action) -> Ending {
        let (running, mut names) = (self.running(), Vec::from_iter(self.models.keys().cloned()));
        let allows = |machine: &usize, name: &str| self.world.answer(*machine, name) == "granted";
        let is_allowed = |name: &String| running.iter().any(|machine| allows(machine, name));
        if names.iter().any(is_allowed) {
            names.retain(is_allowed);
        }
        let (action, mut signers) = (action(&self.pick(&names)), self.shuffled_members());
        // The operator of a host that is down or dishonest is the last to be asked.
        signers.sort_by_key(|member| {
            self.world.node(*member).is_none() || self.world.omission(*member).is_some()
        });
        let enough = 1 + signers.len() / if action.revokes().is_some() { 2 } else { 3 };
        signers.truncate(self.pick(&[enough - 1, enough, enough, enough, enough, enough + 1, 9]));
        self.log
            .push(format!("{:?} by {signers:?}", action.subject()));
        self.run_stop(signers[0], &action);
        Box::new(move |life| {
            for signer in &signers[1..] {
                life.run_stop(*signer, &action);
            }
            life.check_reach();
        })
    }

    /// `althing stop`, or the Stop button of a running server.
    pub fn run_stop(&mut self, member: usize, action: &Action) {
        let at = self.desk(member);
        if self.world.omission(at).is_some() {
            return;
        }
        self.world.wait(1);
        self.excuse_lost_objections();
        let is_button =
            self.world.usage(at) != MachineUse::CommandLine && self.random.below(2) == 0;
        let server = self.world.node(at).filter(|_| is_button);
        let outcome = match server {
            Some(server) => self.sign_stop(&server, member, at, action),
            None => self.world.open(at).and_then(|node| {
                let outcome = self.sign_stop(&node, member, at, action);
                node.ledger().close();
                outcome
            }),
        };
        self.note(
            &format!("stop by {member} (button: {is_button})"),
            at,
            outcome,
        );
    }

    fn sign_stop(
        &mut self,
        node: &Node,
        member: usize,
        at: usize,
        action: &Action,
    ) -> Result<(), NodeError> {
        let _ = Replication::of(node).sync_with(STATUS);
        let mut key = self
            .world
            .key(member, &node.signing_state(node.ledger().now())?);
        let plan = crate::stops::plan_stop(node, &key, action)?;
        let commands = Plans::of(node).sign(&mut key, &plan)?;
        commands
            .iter()
            .for_each(|command| self.note_signed(command));
        let outcome = match commands.is_empty() {
            true => Ok(()),
            false => node.submit(&commands).map(drop),
        };
        if outcome.as_ref().err().is_none_or(NodeError::is_kept) {
            commands
                .iter()
                .for_each(|command| self.note_taken(at, command));
        }
        for twin in Plans::of(node).unsigned_stops(self.world.ids[member]) {
            self.note_approval(twin, member, key.key.public_key());
        }
        if Plans::of(node)
            .approve_identical_stops(&mut key)
            .iter()
            .any(|twin| twin.error.is_none())
        {
            self.mark("joined twins");
        }
        outcome
    }
}
