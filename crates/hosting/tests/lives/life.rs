//! One life of a group: its installations, what its members have signed, and the log.

use std::collections::{BTreeMap, BTreeSet};

use althing::{Command, Timestamp};
use althing_hosting::NodeError;

use crate::elections::Chance;
use crate::invariants::Stop;
use crate::network::MachineUse;
use crate::world::{Layout, World};

/// The kinds of groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// Every member serves with `--url`, except the last, who has no open port. A fleet follows member 1.
    Ordinary,
    /// Nobody gives `--url`, not even to `init`.
    WithoutUrls,
    /// Only a fleet replicates. Members sign at the host until a failover makes them join.
    TokensOnly,
    /// Members other than the host only run commands, except perhaps one.
    CommandLine,
}

impl Shape {
    pub const ALL: [Self; 4] = [
        Self::Ordinary,
        Self::WithoutUrls,
        Self::TokensOnly,
        Self::CommandLine,
    ];

    fn layout(self, size: usize, random: &mut Chance) -> Layout {
        let has_extra = random.below(2) == 0;
        let usage = |member| match (self, member) {
            (Self::WithoutUrls, 0) => MachineUse::Listening,
            (Self::WithoutUrls, _) => MachineUse::Closed,
            (_, 0) => MachineUse::Announced,
            (Self::Ordinary, last) if last == size - 1 => MachineUse::Closed,
            (Self::Ordinary, _) => MachineUse::Announced,
            (Self::TokensOnly, _) => MachineUse::Absent,
            (Self::CommandLine, 1) if has_extra => MachineUse::Announced,
            (Self::CommandLine, _) => MachineUse::CommandLine,
        };
        Layout {
            founders: (0..size).map(usage).collect(),
            has_newcomer: true,
            fleet: match self {
                Self::TokensOnly => vec![0, 0],
                Self::Ordinary if has_extra => vec![1],
                _ => Vec::new(),
            },
            models: &["x", "y"],
        }
    }
}

pub struct Life {
    pub world: World,
    pub shape: Shape,
    pub random: Chance,
    /// Each model is proposed for a grant only once, at this time, so a revocation is final.
    pub models: BTreeMap<String, Timestamp>,
    pub granted: BTreeSet<String>,
    /// Models whose grant must fail, with the members who objected in time.
    pub opposed: BTreeMap<String, Vec<usize>>,
    pub seen_revoked: BTreeSet<(usize, String)>,
    pub stops: Vec<Stop>,
    /// The number of members in each machine's ledger at the last check.
    pub known_members: BTreeMap<usize, usize>,
    /// Statements, with the machine that said that it has them.
    pub acknowledged: Vec<(usize, Command)>,
    /// The servers whose address everybody has known from the start.
    pub known_servers: Vec<usize>,
    pub happened: BTreeSet<String>,
    /// Printed if the life fails.
    pub log: Vec<String>,
}

impl Life {
    pub fn new(shape: Shape, size: usize, mut random: Chance) -> Self {
        let layout = shape.layout(size, &mut random);
        let world = World::of(&layout);
        world.installed().for_each(|machine| world.back_up(machine));
        let names = || layout.models.iter().map(|name| (*name).to_owned());
        let is_announced = |member: &usize| world.usage(*member) == MachineUse::Announced;
        Self {
            shape,
            random,
            models: names().map(|name| (name, Timestamp::EARLIEST)).collect(),
            granted: names().collect(),
            opposed: BTreeMap::new(),
            seen_revoked: BTreeSet::new(),
            known_members: BTreeMap::new(),
            stops: Vec::new(),
            acknowledged: Vec::new(),
            known_servers: world.members().filter(is_announced).collect(),
            happened: BTreeSet::new(),
            log: vec![format!("{shape:?} {:?}", layout.founders)],
            world,
        }
    }

    pub fn mark(&mut self, what: &str) {
        self.happened.insert(what.to_owned());
    }

    pub fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.random.below(choices.len())].clone()
    }

    pub fn running(&self) -> Vec<usize> {
        let is_running = |machine: &usize| self.world.node(*machine).is_some();
        self.world.all().filter(is_running).collect()
    }

    pub fn is_host(&self, machine: usize) -> bool {
        self.world.node(machine).is_some_and(|node| node.is_host())
    }

    /// The host of the latest term and its members, according to the most advanced ledger.
    pub fn group(&self) -> (usize, Vec<usize>) {
        let world = &self.world;
        let views = world
            .installed()
            .map(|machine| (world.view(machine), self.is_host(machine)));
        let (view, _) = views
            .max_by_key(|(view, is_host)| (view.state.term, *is_host, view.head.seq))
            .unwrap();
        let host = world.ids.iter().position(|id| *id == view.state.host.node);
        let is_present = |member: &usize| view.state.members.present(world.ids[*member]).is_some();
        (host.unwrap(), world.members().filter(is_present).collect())
    }

    /// Where a member hands in statements: on its own machine, or else on the host's.
    pub fn desk(&self, member: usize) -> usize {
        match self.world.usage(member) {
            MachineUse::Absent => self.group().0,
            _ => member,
        }
    }

    pub fn start(&mut self, machine: usize) {
        self.note("start", machine, self.world.try_start(machine));
    }

    /// Has a member without a ledger directory join the first of `servers` that answers. Returns whether it has one.
    pub fn install(&mut self, member: usize, servers: &[usize]) -> bool {
        for server in servers {
            if self.world.usage(member) != MachineUse::Absent {
                break;
            }
            match self.world.join(member, *server, false) {
                Ok(_) => {
                    self.log.push(format!("{member} joins {server}"));
                    self.world.set_usage(member, MachineUse::Closed);
                    self.world.back_up(member);
                    self.start(member);
                }
                Err(_) => drop(std::fs::remove_dir_all(self.world.dir(member))),
            }
        }
        self.world.usage(member) != MachineUse::Absent
    }

    /// Hands a statement in at a machine. Returns it if that has recorded or kept it.
    pub fn send(&mut self, at: usize, signed: Result<Command, NodeError>) -> Option<Command> {
        let command = signed.ok()?;
        self.note_signed(&command);
        if self.world.node(at).is_none() || self.world.omits(at, &command) {
            return None;
        }
        let outcome = self.world.submit(at, &command);
        let is_taken = outcome.as_ref().err().is_none_or(NodeError::is_kept);
        if is_taken {
            self.note_taken(at, &command);
        }
        self.note("submit", at, outcome);
        is_taken.then_some(command)
    }

    /// Logs an outcome, checks whom it accuses, and returns the error's text with its hint.
    pub fn note<T>(
        &mut self,
        what: &str,
        machine: usize,
        outcome: Result<T, impl Into<NodeError>>,
    ) -> Option<String> {
        let error = outcome.err().map(Into::into);
        let text = error
            .as_ref()
            .map(|error| format!("{error} {:?}", error.hint()));
        let view = self.world.view(machine);
        self.log.push(format!(
            "{what} at {machine} (term {}, {} entries): {text:?}",
            view.state.term, view.head.seq
        ));
        self.check_accusation(error.as_ref(), &view.state);
        self.note_grants();
        text
    }

    /// Lets a machine take a step. Returns what it complains of.
    pub fn step(&mut self, machine: usize) -> Option<String> {
        let served = self.served_state(machine);
        self.excuse_lost_objections();
        let outcome = self
            .world
            .step(machine)
            .and_then(|warning| warning.map_or(Ok(()), Err));
        let text = self.note("step", machine, outcome);
        if let Some(state) = served {
            self.check_served(machine, &state);
        }
        text
    }

    pub fn gossip(&mut self, machine: usize) {
        self.log.push(format!("gossip at {machine}"));
        self.excuse_lost_objections();
        self.world.gossip(machine);
    }

    /// Lets every machine do its background work once.
    pub fn round(&mut self) {
        for machine in self.running() {
            self.step(machine);
            if self.world.usage(machine) != MachineUse::CommandLine {
                self.gossip(machine);
            }
        }
    }

    /// Lets the host and some of the others do their background work, and checks the answers.
    pub fn drift(&mut self) {
        self.world.wait(2);
        for machine in self.running() {
            if self.is_host(machine) || self.random.below(3) == 0 {
                self.step(machine);
            }
            if self.random.below(5) == 0 {
                self.gossip(machine);
            }
        }
        self.check_answers();
    }
}
