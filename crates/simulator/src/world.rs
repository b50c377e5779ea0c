//! The run of a scenario: members that wake a few times a day, and messages between them.

use std::collections::BTreeMap;

use althing::values::slug::Slug;
use althing::{Ballot, Command, ProposalId, ProposalStatus, Timestamp};

use crate::Simulation;
use crate::dishonest::{Message, Turn, act};
use crate::founding::{START, found};
use crate::host::News;
use crate::host_attack::HostAdversary;
use crate::host_rule::HostRule;
use crate::member::{Opinions, Participant};
use crate::promise::{Checker, Promise};
use crate::random::Random;
use crate::replica::Replica;
use crate::scenario::{Behaviour, Scenario, ScenarioError, expect};
use crate::witness::Heard;

/// Something that happens to a member.
enum Happening {
    Wakes,
    /// The host gets a command of this member.
    Receives(usize, Box<Command>),
    /// The host records a command of this member that it had delayed.
    Releases(usize, Box<Command>),
    /// The host is asked by this member for what comes behind so many entries.
    IsAsked(usize, usize),
    IsAnswered(News),
    Hears(Vec<Heard>),
}

/// The outcome of a planned vote.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Planned {
    /// Its proposal, once it is drawn up.
    pub(crate) id: Option<ProposalId>,
    /// Why it could not be proposed.
    pub(crate) refusal: Option<&'static str>,
}

pub(crate) const HOUR: u64 = 3_600_000_000;

/// Days after the last planned vote on which dishonest members still act, whatever is decided early.
const LATE_DAYS: u64 = 8;

/// Days after which even the longest vote must be over.
const MOST_DAYS: u64 = 95;

pub(crate) struct World<'s> {
    pub(crate) scenario: &'s Scenario,
    simulation: &'s Simulation<'s>,
    pub(crate) random: Random,
    pub(crate) now: Timestamp,
    queue: BTreeMap<(Timestamp, u64), (usize, Happening)>,
    queued: u64,
    pub(crate) members: Vec<Participant>,
    /// The history that a two-faced host shows to every second member.
    pub(crate) other_face: Option<Replica>,
    pub(crate) opinions: Opinions,
    pub(crate) planned: Vec<Planned>,
    pub(crate) refusals: BTreeMap<&'static str, u64>,
    pub(crate) checker: Checker<'s>,
    pub(crate) host_attacks: Vec<&'s dyn HostAdversary>,
    /// The run lasts beyond this day, so that the report shows the recovery.
    last_attack_day: Option<u32>,
    /// The commands that the host is holding, and until when.
    pub(crate) delayed: Vec<(Timestamp, Command)>,
    /// The ballots that reached the host in time and were censored or delayed.
    pub(crate) withheld: Vec<Ballot>,
    /// Timings end here: the final days heal all outages, which would understate them.
    pub(crate) observed_until: Timestamp,
}

impl<'s> World<'s> {
    pub(crate) fn new(
        simulation: &'s Simulation<'s>,
        scenario: &'s Scenario,
        host: &'s [HostRule],
        seed: u64,
    ) -> Result<Self, ScenarioError> {
        scenario.validate()?;
        for (index, member) in scenario.members.iter().enumerate() {
            expect(
                member.behaviour != Behaviour::Custom || simulation.adversary.is_some(),
                &format!("members[{index}].behaviour"),
                "a built-in behaviour such as \"opponent\"",
                "\"custom\", which needs an adversary written in Rust",
            )?;
        }
        let attacks = host.iter().map(|rule| rule as &dyn HostAdversary);
        let genesis = found(scenario)?;
        let replica = Replica::founded(&genesis, scenario.rules.constitution(), simulation.engine);
        let plans = scenario.each_member().into_iter().enumerate();
        let members: Vec<Participant> = plans
            .map(|(number, plan)| Participant::new(number, plan, &replica))
            .collect();
        let honest = members.iter().filter(|member| member.is_honest());
        let honest = honest.map(|member| member.node).collect();
        Ok(Self {
            scenario,
            simulation,
            random: Random::new("run", seed),
            now: START,
            queue: BTreeMap::new(),
            queued: 0,
            members,
            other_face: None,
            opinions: Opinions::new(),
            planned: vec![Planned::default(); scenario.votes.len()],
            refusals: BTreeMap::new(),
            checker: Checker::new(simulation.promise, simulation.engine, honest),
            host_attacks: attacks.chain(simulation.host).collect(),
            last_attack_day: host.iter().filter_map(|rule| rule.until_day).max(),
            delayed: Vec::new(),
            withheld: Vec::new(),
            observed_until: START,
        })
    }

    /// Plays until every planned vote is over, and lets everybody say then what it has to say.
    pub(crate) fn play(&mut self) {
        for member in 0..self.members.len() {
            let first = self.random.below(3 * HOUR);
            self.schedule(first, member, Happening::Wakes);
        }
        while let Some(((at, _), (member, happening))) = self.queue.pop_first() {
            self.now = at;
            if self.checker.breach.is_some() || (member == 0 && self.is_over()) {
                break;
            }
            let wakes = matches!(happening, Happening::Wakes);
            if self.is_down(member) {
                self.members[member].is_down = true;
                if wakes {
                    self.sleep(member);
                }
            } else if wakes || !self.members[member].is_down {
                self.happen(member, happening);
                self.observe(member);
            }
        }
        self.observed_until = self.now;
        if self.checker.breach.is_none() {
            self.settle_up();
            self.check_withheld();
        }
    }

    pub(crate) fn day(&self) -> u64 {
        (self.now.as_micros() - START.as_micros()) / (24 * HOUR)
    }

    fn schedule(&mut self, after: u64, member: usize, happening: Happening) {
        let at = Timestamp::from_micros(self.now.as_micros().saturating_add(after))
            .unwrap_or(Timestamp::MAX);
        self.queued += 1;
        self.queue.insert((at, self.queued), (member, happening));
    }

    pub(crate) fn delay(&mut self, from: usize, command: Command, until: Timestamp) {
        self.delayed.push((until, command.clone()));
        let after = until.as_micros() - self.now.as_micros();
        self.schedule(after, 0, Happening::Releases(from, Box::new(command)));
    }

    fn sleep(&mut self, member: usize) {
        let hours = 3 * HOUR + self.random.below(3 * HOUR);
        self.schedule(hours, member, Happening::Wakes);
    }

    fn is_down(&self, member: usize) -> bool {
        let name = &self.members[member].name;
        self.outages(true).any(|members| members.contains(name))
    }

    fn outages(&self, crash: bool) -> impl Iterator<Item = &Vec<Slug>> {
        let day = self.day();
        let outages = self.scenario.outages.iter();
        let outages = outages.filter(move |it| it.crash == crash && it.is_on(day));
        outages.map(|it| &it.members)
    }

    fn is_cut(&self, from: usize, to: usize) -> bool {
        let names = [from, to].map(|member| &self.members[member].name);
        let mut parts = self.outages(false);
        parts.any(|part| part.contains(names[0]) != part.contains(names[1]))
    }

    /// Sends something through the network.
    fn send(&mut self, from: usize, to: usize, after: u64, happening: Happening) {
        if from == to {
            return self.schedule(after, to, happening);
        }
        let network = self.scenario.network;
        if !self.is_cut(from, to) && !self.random.percent(network.loss_percent.into()) {
            let delay = self.random.below(u64::from(network.delay_hours) * HOUR);
            self.schedule(after.saturating_add(delay), to, happening);
        }
    }

    /// Returns whether every planned vote is over, or was not proposed in time.
    fn is_over(&self) -> bool {
        let days = self.scenario.votes.iter().map(|vote| u64::from(vote.day));
        let days = days.chain(self.last_attack_day.map(u64::from));
        let passed = self.day().saturating_sub(days.max().unwrap_or(0));
        let state = &self.members[0].replica.state;
        let mut votes = self
            .planned
            .iter()
            .filter_map(|it| state.proposals.get(it.id?));
        let is_open = votes.any(|vote| vote.status == ProposalStatus::Open)
            || self.delayed.iter().any(|(until, _)| *until >= self.now);
        passed > if is_open { MOST_DAYS } else { LATE_DAYS }
    }

    fn happen(&mut self, member: usize, happening: Happening) {
        match happening {
            Happening::Wakes => self.wake(member),
            Happening::Receives(from, command) => self.receive(from, *command),
            Happening::Releases(from, command) => self.record(from, &command),
            Happening::IsAsked(from, known) => {
                let news = self.embellished_news(from, known);
                self.send(0, from, 0, Happening::IsAnswered(news));
            }
            Happening::IsAnswered(news) => self.follow(member, news),
            Happening::Hears(heard) => self.listen(member, &heard),
        }
    }

    fn wake(&mut self, member: usize) {
        self.sleep(member);
        self.restart(member);
        if member == 0 {
            self.look_after_ledger();
        } else {
            let known = self.members[member].replica.entries.len();
            self.send(member, 0, 0, Happening::IsAsked(member, known));
        }
        self.propose_planned(member);
        if self.members[member].is_honest() {
            self.members[member].vote(self.now, &self.opinions, &mut self.random);
            self.members[member].read_news();
            self.gossip(member);
        } else {
            self.misbehave(member);
        }
        for command in self.members[member].unrecorded(self.now) {
            self.submit(member, 0, command);
        }
    }

    fn submit(&mut self, member: usize, after: u64, command: Command) {
        let command = Box::new(command);
        self.send(member, 0, after, Happening::Receives(member, command));
    }

    /// Starts again after a crash, with nothing but the stored entries.
    pub(crate) fn restart(&mut self, member: usize) {
        let member = &mut self.members[member];
        if std::mem::take(&mut member.is_down) {
            self.checker.compare(&member.replica);
            let is_legal = member.replica.restart();
            self.checker.require(is_legal, Promise::SameState, || {
                format!("{} refuses its own ledger after a restart", member.name)
            });
            self.checker.compare(&member.replica);
        }
    }

    /// An honest member is told something.
    pub(crate) fn listen(&mut self, member: usize, heard: &[Heard]) {
        let member = &mut self.members[member];
        if member.is_honest() {
            for heard in heard {
                self.checker.hear(heard, &member.replica.state);
                member.listen(heard);
            }
        }
    }

    /// An honest member tells another what it has heard, and what the host has shown it.
    fn gossip(&mut self, member: usize) {
        let to = self.random.below(self.members.len() as u64) as usize;
        let known = self.members[member].knowledge();
        self.send(member, to, 0, Happening::Hears(known));
    }

    fn misbehave(&mut self, member: usize) {
        for (after_hours, message) in self.turn(member) {
            let after = after_hours.saturating_mul(HOUR);
            match message {
                Message::Command(command) => self.submit(member, after, command),
                Message::Whisper(to, heard) if to < self.members.len() => {
                    self.send(member, to, after, Happening::Hears(vec![heard]));
                }
                Message::Whisper(..) => {}
            }
        }
    }

    fn turn(&mut self, member: usize) -> Vec<(u64, Message)> {
        let participant = &self.members[member];
        let mut turn = Turn {
            state: &participant.replica.state.settled(self.now),
            entries: &participant.replica.entries,
            now: self.now,
            key: participant.key(),
            members: self.members.len(),
            opinions: &self.opinions,
            random: &mut self.random,
            said: Vec::new(),
        };
        act(participant.behaviour, &mut turn, self.simulation.adversary);
        turn.said
    }
}
