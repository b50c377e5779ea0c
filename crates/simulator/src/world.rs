//! The discrete-event loop of a run: members that wake a few times a day, and messages between them.
//!
//! [`World`] holds the whole state of a run, and other modules add methods to it. `host`, `hosted` and `cluster`
//! implement the rules, host and cluster modes; `network`, `pace` and `plan` carry out the scenario; `stops` and
//! `ending` check invariants; and `timing` measures the results. Durations are in microseconds unless their names say
//! otherwise, and members are identified by their index in the scenario.

use std::cell::Cell;
use std::collections::BTreeMap;

use althing::{Ballot, Command, ProposalStatus, Timestamp};

use crate::Simulation;
use crate::cluster::{Cluster, ClusterEvent};
use crate::dishonest::{Message, Turn, act};
use crate::founding::{START, found};
use crate::host::News;
use crate::host_attack::HostAdversary;
use crate::hosted::Hosted;
use crate::member::{Opinions, Participant};
use crate::network::{Links, MemberSet};
use crate::plan::Planned;
use crate::promise::{Checker, Promise};
use crate::random::Random;
use crate::replica::Replica;
use crate::scenario::{Behaviour, MemberPlan, Scenario, ScenarioError};
use crate::setup::{Mode, Setup};
use crate::trace::{ArrowKind, Trace};
use crate::witness::Heard;

/// A scheduled event. The queue stores it with the member at which it happens.
pub(crate) enum Happening {
    Wakes,
    /// A member with a voting delay is due to propose or vote.
    Acts,
    /// The host, or in a cluster the sender's own node, receives a command from the given member.
    Receives(usize, Box<Command>),
    /// The host records a command from the given member that it had delayed.
    Releases(usize, Box<Command>),
    Hears(Vec<Heard>),
    /// In rules mode, the given member asks the host for the entries after the given number.
    IsAsked(usize, usize),
    IsAnswered(News),
    /// In host mode, the member's server schedules a sync, which happens as `Syncs`.
    Polls,
    Syncs,
    Cluster(ClusterEvent),
    /// The member's cluster node restarts after a short crash.
    Recovers,
}

pub(crate) const SECOND: u64 = 1_000_000;
pub(crate) const HOUR: u64 = 3_600 * SECOND;
pub(crate) const DAY: u64 = 24 * HOUR;

/// Days after the last planned vote or fault on which the network still delays and loses messages.
const LATE_DAYS: u64 = 8;

/// Additional days without faults, in which every remaining statement must be recorded.
const CALM_DAYS: u64 = 8;

/// Days after which even the longest vote must be over.
const MOST_DAYS: u64 = 95;

/// The maximum number of events in a run. Only an adversary that keeps a cluster busy for weeks comes near it.
const MOST_EVENTS: u64 = 20_000_000;

pub(crate) const fn day_of(time: Timestamp) -> u64 {
    time.as_micros().saturating_sub(START.as_micros()) / DAY
}

/// Which of the caller's adversaries have been called.
#[derive(Default)]
pub(crate) struct AdversaryCalls {
    pub(crate) member: Cell<bool>,
    pub(crate) round: Cell<bool>,
    pub(crate) host: Cell<bool>,
}

pub(crate) struct World<'s> {
    pub(crate) scenario: &'s Scenario,
    pub(crate) setup: &'s Setup,
    pub(crate) mode: Mode,
    pub(crate) simulation: &'s Simulation<'s>,
    pub(crate) random: Random,
    pub(crate) now: Timestamp,
    pub(crate) queue: BTreeMap<(Timestamp, u64), (usize, Happening)>,
    queued: u64,
    pub(crate) members: Vec<Participant>,
    pub(crate) links: Links,
    /// The members whose cluster nodes follow the protocol.
    pub(crate) honest_nodes: MemberSet,
    pub(crate) cluster: Cluster,
    pub(crate) hosted: Hosted,
    /// The history that a two-faced host shows to every second member.
    pub(crate) other_face: Option<Replica>,
    pub(crate) opinions: Opinions,
    pub(crate) planned: Vec<Planned>,
    pub(crate) refusals: BTreeMap<&'static str, u64>,
    /// The first message that came with each code.
    pub(crate) refusal_reasons: BTreeMap<&'static str, String>,
    pub(crate) checker: Checker<'s>,
    pub(crate) trace: Trace,
    pub(crate) host_attacks: Vec<&'s dyn HostAdversary>,
    pub(crate) calls: AdversaryCalls,
    /// The last day on which a vote is proposed, or a fault begins or ends.
    pub(crate) last_day: u64,
    /// The commands that the host is holding, and until when.
    pub(crate) delayed: Vec<(Timestamp, Command)>,
    /// The ballots that reached the host in time and were censored or delayed.
    pub(crate) withheld: Vec<Ballot>,
    /// When the measurement of times ended. After that, members cast no new ballots and make no new proposals.
    pub(crate) observed_until: Option<Timestamp>,
    /// When the nodes sync again to stay fresh.
    pub(crate) next_heartbeat: Timestamp,
    /// Why the run can't go on.
    error: Option<ScenarioError>,
}

impl<'s> World<'s> {
    pub(crate) fn new(
        simulation: &'s Simulation<'s>,
        (scenario, setup, mode): (&'s Scenario, &'s Setup, Mode),
        seed: u64,
    ) -> Result<Self, ScenarioError> {
        let attacks = setup.host.iter().map(|rule| rule as &dyn HostAdversary);
        let genesis = found(scenario, mode)?;
        let replica = Replica::founded(
            &genesis,
            scenario.rules.constitution(),
            simulation.engine.unwrap_or_default(),
        );

        let plans = scenario.each_member();
        let is_byzantine = |plan: &MemberPlan| {
            setup.is_byzantine(plan)
                || (plan.behaviour == Behaviour::Custom && simulation.rounds.is_some())
        };
        let honest_nodes: MemberSet = (0..plans.len())
            .filter(|member| !is_byzantine(&plans[*member]))
            .collect();
        let members: Vec<Participant> = (plans.into_iter().enumerate())
            .map(|(number, plan)| Participant::new(number, plan, mode.key(number), &replica, setup))
            .collect();
        let innocent = members
            .iter()
            .filter(|member| member.is_honest() && honest_nodes.contains(member.number))
            .filter(|member| !scenario.votes_both_ways(&member.name));
        let innocent = innocent.map(|member| member.node).collect();

        let mut world = Self {
            scenario,
            setup,
            mode,
            simulation,
            random: Random::new("run", seed),
            now: START,
            queue: BTreeMap::new(),
            queued: 0,
            links: Links::whole(members.len()),
            members,
            honest_nodes,
            cluster: Cluster::default(),
            hosted: Hosted::default(),
            other_face: None,
            opinions: Opinions::new(),
            planned: vec![Planned::default(); scenario.votes.len()],
            refusals: BTreeMap::new(),
            refusal_reasons: BTreeMap::new(),
            checker: Checker::new(
                simulation.promise,
                simulation.engine.unwrap_or_default(),
                innocent,
            ),
            trace: Trace::default(),
            host_attacks: attacks.chain(simulation.host).collect(),
            calls: AdversaryCalls::default(),
            last_day: setup.last_day(scenario),
            delayed: Vec::new(),
            withheld: Vec::new(),
            observed_until: None,
            next_heartbeat: START,
            error: None,
        };

        let failed = |error: &dyn std::fmt::Display| ScenarioError::Founding(error.to_string());
        match mode {
            Mode::Rules => {}
            Mode::Host => world.install(&genesis).map_err(|error| failed(&error))?,
            Mode::Cluster => {
                let ids = world.members.iter().map(|member| member.node).collect();
                world.cluster = Cluster::found(&genesis, ids).map_err(|error| failed(&error))?;
            }
        }
        Ok(world)
    }

    /// Runs until the faults have ended and every planned vote is over, and then runs the final checks.
    pub(crate) fn play(&mut self) -> Result<(), ScenarioError> {
        for member in 0..self.members.len() {
            let first = self.random.below(3 * HOUR);
            self.schedule(first, member, Happening::Wakes);
        }

        let mut begun_day = None;
        while self.is_running() && !self.is_over() {
            let length = self.until_next_change();
            self.apply_outages(length);
            if begun_day != Some(self.day()) {
                begun_day = Some(self.day());
                self.begin_operations();
            }
            self.prompt_members();
            self.run_for(length);
        }

        self.observed_until = Some(self.now);
        if self.is_running() {
            self.settle_up();
            self.check_withheld();
        }
        self.error.take().map_or(Ok(()), Err)
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.checker.breach.is_none() && self.error.is_none()
    }

    pub(crate) fn abort(&mut self, problem: String) {
        self.error.get_or_insert(ScenarioError::Founding(problem));
    }

    /// Processes the events of the next `length` microseconds. A violated invariant stops the clock.
    pub(crate) fn run_for(&mut self, length: u64) {
        let end = self.after(length);
        while self.is_running() {
            let Some(next) = self.queue.first_entry().filter(|next| next.key().0 < end) else {
                self.now = end;
                self.set_clocks();
                return self.keep_fresh();
            };

            let ((at, _), (member, happening)) = next.remove_entry();
            self.now = at;
            self.set_clocks();
            if self.does_freshness_matter() {
                self.keep_fresh();
            }
            self.happen(member, happening);
            self.plan_ballots(member);

            if self.queued > MOST_EVENTS {
                self.error = Some(ScenarioError::Value {
                    place: "members".to_owned(),
                    expected:
                        "a run of at most 20 million events; use fewer members, days or faults"
                            .to_owned(),
                    found: format!("more by day {}", self.day()),
                });
            }
        }
    }

    pub(crate) const fn day(&self) -> u64 {
        day_of(self.now)
    }

    /// Returns whether all faults have ended, including those of the network.
    pub(crate) const fn is_calm(&self) -> bool {
        self.day() > self.last_day + LATE_DAYS
    }

    pub(crate) fn after(&self, length: u64) -> Timestamp {
        Timestamp::from_micros(self.now.as_micros().saturating_add(length))
            .unwrap_or(Timestamp::MAX)
    }

    pub(crate) fn schedule(&mut self, after: u64, member: usize, happening: Happening) {
        // The machines' clocks count whole seconds.
        let after = if self.mode == Mode::Host {
            after.div_ceil(SECOND).saturating_mul(SECOND)
        } else {
            after
        };
        self.queued += 1;
        self.queue
            .insert((self.after(after), self.queued), (member, happening));
    }

    pub(crate) fn delay(&mut self, from: usize, command: Command, until: Timestamp) {
        self.delayed.push((until, command.clone()));
        let after = until.as_micros() - self.now.as_micros();
        self.schedule(after, 0, Happening::Releases(from, Box::new(command)));
    }

    pub(crate) fn count_refusal(&mut self, code: &'static str, reason: &dyn std::fmt::Display) {
        *self.refusals.entry(code).or_default() += 1;
        let first = self.refusal_reasons.entry(code);
        first.or_insert_with(|| reason.to_string());
    }

    pub(crate) fn honest_members(&self) -> MemberSet {
        let honest = self.members.iter().filter(|member| member.is_honest());
        honest.map(|member| member.number).collect()
    }

    /// The member whose ledger counts as the group's: the host's, or the longest honest one of a cluster.
    pub(crate) fn reference(&self) -> usize {
        let state = |member: usize| &self.members[member].replica.state;
        let latest = match self.mode {
            Mode::Rules => None,
            Mode::Host => (self.everyone().iter()).max_by_key(|member| {
                (
                    state(*member).term,
                    state(*member).host.node == self.members[*member].node,
                )
            }),
            Mode::Cluster => self
                .honest_nodes
                .iter()
                .max_by_key(|member| state(*member).entries),
        };
        latest.unwrap_or(0)
    }

    pub(crate) fn ledger(&self) -> &Replica {
        &self.members[self.reference()].replica
    }

    /// Sends an event through the network, which may delay or lose it.
    fn send(&mut self, from: usize, to: usize, after: u64, happening: Happening) {
        if from == to {
            return self.schedule(after, to, happening);
        }
        let arrives = self.links.sides[from].contains(to) && !self.loses();
        let delay = arrives.then(|| after.saturating_add(self.network_delay()));

        let kind = match &happening {
            Happening::Receives(..) => Some(ArrowKind::Statement),
            Happening::IsAnswered((entries, _)) if !entries.is_empty() => Some(ArrowKind::Entries),
            _ => None,
        };
        if let Some(kind) = kind {
            let delay = delay.filter(|delay| *delay < MOST_DAYS * DAY && !self.links.is_down(to));
            self.trace.arrow((0, kind), (from, to), self.now, delay);
        }

        if let Some(delay) = delay {
            self.schedule(delay, to, happening);
        }
    }

    fn is_over(&self) -> bool {
        let passed = self.day().saturating_sub(self.last_day);
        if passed <= LATE_DAYS {
            return false;
        }

        let state = self.ledger().state.settled(self.now);
        let mut votes = self
            .planned
            .iter()
            .filter_map(|planned| planned.vote(&state));
        if votes.any(|vote| vote.status == ProposalStatus::Open)
            || self.delayed.iter().any(|(until, _)| *until >= self.now)
        {
            return passed > MOST_DAYS;
        }

        let is_unrecorded =
            |planned: &Planned| !planned.attempts.is_empty() && planned.vote(&state).is_none();
        let is_waiting =
            self.planned.iter().any(is_unrecorded) || self.ineffective_stop().is_some();
        !is_waiting || passed > LATE_DAYS + CALM_DAYS
    }

    fn happen(&mut self, member: usize, happening: Happening) {
        let is_down = self.links.is_down(member);
        self.members[member].is_down |= is_down && self.mode == Mode::Rules;

        match happening {
            Happening::Cluster(event) => self.on_cluster_event(member, event),
            Happening::Recovers => {
                self.links.set_down(member, false);
                self.restart_node(member);
            }
            Happening::Syncs => self.sync(member),
            Happening::Polls => self.plan_sync(member),
            Happening::Wakes => {
                let sleep = 3 * HOUR + self.random.below(3 * HOUR);
                self.schedule(sleep, member, Happening::Wakes);
                if !is_down {
                    self.wake(member);
                }
            }
            Happening::Acts if is_down => {}
            Happening::Acts => self.wake(member),
            _ if is_down || self.members[member].is_down => {}
            Happening::Receives(_, command) if self.mode == Mode::Cluster => {
                self.order(member, *command);
                self.tend_node(member);
            }
            Happening::Receives(from, command) => {
                match member {
                    0 => self.receive(from, *command),
                    later_host => self.record_at(later_host, &command),
                }
                self.notice();
            }
            Happening::Releases(from, command) => {
                self.record(from, &command);
                self.notice();
            }
            Happening::IsAsked(from, known) => {
                let news = self.embellished_news(from, known);
                self.send(0, from, 0, Happening::IsAnswered(news));
            }
            Happening::IsAnswered(news) => self.follow(member, news),
            Happening::Hears(heard) => self.listen(member, &heard),
        }

        self.observe(member);
    }

    fn wake(&mut self, member: usize) {
        self.tend(member);
        if self.observed_until.is_none() {
            self.propose_planned(member);
            if self.members[member].is_honest() {
                self.hear_double_votes(member);
                let state = self.signing_state(member);
                self.members[member].vote(&state, self.now, &self.opinions, &mut self.random);
                self.members[member].read_news();
                self.gossip(member);
            } else {
                self.misbehave(member);
            }
        }

        let commands = self.members[member].unrecorded(self.now);
        if self.mode == Mode::Host {
            return self.hand_over(member, commands);
        }
        for command in commands {
            self.submit(member, 0, command);
        }
    }

    /// Runs the background work of a member's machine, such as fetching entries.
    pub(crate) fn tend(&mut self, member: usize) {
        self.restart(member);
        match self.mode {
            Mode::Rules if member == 0 => self.look_after_ledger(),
            Mode::Rules => {
                let known = self.members[member].replica.entries.len();
                self.send(member, 0, 0, Happening::IsAsked(member, known));
            }
            Mode::Host => {
                self.check_pending_stops(member);
                self.operate_and_schedule_sync(member);
            }
            Mode::Cluster => self.tend_node(member),
        }
    }

    pub(crate) fn submit(&mut self, member: usize, after: u64, command: Command) {
        let to = if self.mode == Mode::Cluster {
            member
        } else {
            self.host_of(member)
        };
        self.send(
            member,
            to,
            after,
            Happening::Receives(member, Box::new(command)),
        );
    }

    /// In rules mode, restarts a crashed member from its stored entries, and checks that it reaches the same state.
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

    /// Delivers gossip to a member. Dishonest members ignore it.
    pub(crate) fn listen(&mut self, member: usize, heard: &[Heard]) {
        let member = &mut self.members[member];
        if member.is_honest() {
            for heard in heard {
                self.checker.hear(heard, &member.replica.state);
                member.listen(heard);
            }
        }
    }

    /// Sends a member's gossip, including the host's latest signed head, to a random member.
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
        if participant.behaviour == Behaviour::Custom {
            self.calls.member.set(true);
        }
        act(participant.behaviour, &mut turn, self.simulation.adversary);
        turn.said
    }
}
