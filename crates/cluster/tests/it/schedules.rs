//! Random schedules of faults under load. The same invariants are checked at the end of every schedule.
//!
//! The long run: `ALTHING_SCHEDULES=200 cargo test --manifest-path crates/cluster/Cargo.toml schedules::schedules --
//! --ignored --nocapture`. `ALTHING_SEED` sets the first seed, and each schedule prints its own.
//!
//! If network namespaces are available, each node has its own, and its own clock. Otherwise the test says so, and only
//! kills and pauses nodes.

use std::collections::BTreeMap;
use std::thread::JoinHandle;
use std::time::Duration;

use althing::testing::actions;
use althing::{Command, Entry, Head, Ledger};
use althing_cluster::client::ClusterClient;
use althing_cluster::error::ClusterError;
use althing_cluster::outcome::{CommandOutcome, RecordedEntry};

use super::harness::TestCluster;

const ALL: [usize; 4] = [1, 2, 3, 4];

const STEPS: usize = 8;

/// How long a client waits for an answer: normally, and when the cluster has no quorum.
const TIMEOUT: Duration = Duration::from_secs(20);
const HALTED_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a node may take to notice a change of its clock.
const CLOCK_DELAY: Duration = Duration::from_secs(2);

/// The network conditions, as commands for the switch.
const WEATHER: [[&str; 3]; 5] = [
    ["delay 0 0", "loss 0", "twice 0"],
    ["delay 1 30", "loss 1", "twice 0"],
    ["delay 20 60", "loss 3", "twice 2"],
    ["delay 5 200", "loss 0", "twice 5"],
    ["delay 0 10", "loss 10", "twice 0"],
];

/// Seeded randomness, the same on every machine.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        // SplitMix64.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % bound as u64).unwrap()
    }

    fn of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Condition {
    Up,
    Killed,
    Paused,
    /// The node runs, but reaches no peer.
    CutOff,
    /// The node's clock is so far off that it refuses the other nodes' timestamps.
    WrongClock,
}

/// The ways in which a node can be unavailable.
const WAYS: [Condition; 4] = [
    Condition::Killed,
    Condition::Paused,
    Condition::CutOff,
    Condition::WrongClock,
];

fn number(name: &str, default: u64) -> u64 {
    let given = std::env::var(name).ok();
    given.map_or(default, |text| text.parse().expect("a number"))
}

#[test]
#[ignore = "minutes; the command is at the head of this file"]
fn schedules() {
    let first = number("ALTHING_SEED", 1);
    let mut met = BTreeMap::new();
    for seed in first..first + number("ALTHING_SCHEDULES", 3) {
        schedule(seed, &mut met);
        eprintln!("schedule {seed} held; met so far: {met:?}");
    }
}

#[test]
fn a_short_schedule() {
    schedule(7, &mut BTreeMap::new());
}

/// How often each fault and outcome has occurred, over all schedules.
type Met = BTreeMap<String, u64>;

fn schedule(seed: u64, met: &mut Met) {
    eprintln!("schedule {seed}");
    let mut run = Run::new(seed, met);
    for step in 0..STEPS {
        run.disturb();
        run.begin(step);
        if run.random.below(2) == 0 {
            run.disturb();
        }
        run.finish();
    }

    run.bring_all_back();
    run.cluster.grant("the-end", &[1, 2, 3]);
    run.cluster.wait_until_equal(&ALL, 1);
    run.cluster.stop_all();
    assert!(run.cluster.check(&ALL).is_empty());
    run.check_acknowledged();
}

type Answer = Result<CommandOutcome, ClusterError>;

struct Run<'m> {
    random: Random,
    cluster: TestCluster,
    has_network: bool,
    conditions: [Condition; 4],
    /// The clients that are waiting for the outcome of a command.
    clients: Vec<(Command, JoinHandle<Answer>)>,
    /// The submitted commands, each with the entries that were acknowledged to its client.
    handed_over: Vec<(Command, Vec<RecordedEntry>)>,
    met: &'m mut Met,
}

impl<'m> Run<'m> {
    fn new(seed: u64, met: &'m mut Met) -> Self {
        let (cluster, has_network) = match TestCluster::networked(4) {
            Ok(cluster) => (cluster, true),
            Err(why) => {
                eprintln!("skipped: partitions, delay, loss and wrong clocks: {why}");
                (TestCluster::running(4), false)
            }
        };
        Self {
            random: Random(seed),
            cluster,
            has_network,
            conditions: [Condition::Up; 4],
            clients: Vec::new(),
            handed_over: Vec::new(),
            met,
        }
    }

    fn meet(&mut self, what: impl Into<String>) {
        *self.met.entry(what.into()).or_default() += 1;
    }

    fn nodes_that_are(&self, is: impl Fn(Condition) -> bool) -> Vec<usize> {
        ALL.into_iter()
            .filter(|it| is(self.conditions[it - 1]))
            .collect()
    }

    fn up(&self) -> Vec<usize> {
        self.nodes_that_are(|condition| condition == Condition::Up)
    }

    fn away(&self) -> Vec<usize> {
        self.nodes_that_are(|condition| condition != Condition::Up)
    }

    /// Injects or heals one random fault.
    fn disturb(&mut self) {
        let away = self.away();
        match self.random.below(8) {
            0 | 1 if !away.is_empty() => {
                let node = self.random.of(&away);
                self.bring_back(node);
            }
            0..=3 if away.is_empty() => self.send_away(&WAYS),
            // A node with a wrong clock may still accept a value that was proposed long ago, so it may not halt the
            // cluster.
            4 if away.len() == 1 && self.conditions[away[0] - 1] != Condition::WrongClock => {
                self.halt();
            }
            5 if self.has_network => {
                let weather = self.random.below(WEATHER.len());
                self.weather(weather);
                self.meet(format!("weather {weather}"));
            }
            6 if self.has_network => {
                // A skew within the tolerance of the other nodes.
                let node = self.random.of(&self.up());
                let seconds = i64::try_from(self.random.below(21)).unwrap() - 10;
                self.cluster.set_clock(node, seconds);
                self.meet("clock off");
            }
            _ => {}
        }
    }

    fn weather(&mut self, place: usize) {
        for line in WEATHER[place] {
            self.cluster.network(line);
        }
    }

    fn send_away(&mut self, kinds: &[Condition]) {
        let needs_network = [Condition::CutOff, Condition::WrongClock];
        let can_be =
            |condition: &&Condition| self.has_network || !needs_network.contains(condition);
        let kinds: Vec<Condition> = kinds.iter().filter(can_be).copied().collect();
        let condition = self.random.of(&kinds);
        let node = self.random.of(&self.up());
        match condition {
            Condition::Up | Condition::CutOff => {}
            Condition::Killed => self.cluster.kill(node),
            Condition::Paused => self.cluster.pause(node, true),
            Condition::WrongClock => {
                let seconds = self.random.of(&[-3600, 3600]);
                self.cluster.set_clock(node, seconds);
            }
        }
        self.conditions[node - 1] = condition;
        self.connect();
        self.meet(format!("{condition:?}"));
    }

    fn bring_back(&mut self, node: usize) {
        match self.conditions[node - 1] {
            Condition::Up | Condition::CutOff => {}
            Condition::Killed => self.cluster.start(node),
            Condition::Paused => self.cluster.pause(node, false),
            Condition::WrongClock => {
                self.cluster.set_clock(node, 0);
                std::thread::sleep(CLOCK_DELAY);
            }
        }
        self.conditions[node - 1] = Condition::Up;
        self.connect();
        self.cluster.status(node);
    }

    /// Tells the network who is cut off.
    fn connect(&mut self) {
        let list = |nodes: &[usize]| nodes.iter().map(usize::to_string).collect::<Vec<_>>();
        let alone = list(&self.nodes_that_are(|condition| condition == Condition::CutOff));
        let others = list(&self.nodes_that_are(|condition| condition != Condition::CutOff));
        if self.has_network && alone.is_empty() {
            self.cluster.network("heal");
        } else if self.has_network {
            self.cluster
                .network(&format!("cut {} {}", alone.join(" "), others.join(",")));
        }
    }

    fn bring_all_back(&mut self) {
        if self.has_network {
            self.weather(0);
            ALL.iter().for_each(|node| self.cluster.set_clock(*node, 0));
            std::thread::sleep(CLOCK_DELAY);
        }
        for node in self.away() {
            self.bring_back(node);
        }
    }

    /// Takes a second node away, checks that nothing is decided, and brings both back.
    fn halt(&mut self) {
        self.send_away(&[Condition::Killed, Condition::Paused, Condition::CutOff]);
        let node = self.random.of(&self.up());
        let (command, _) = self
            .cluster
            .sign_proposal(node, actions::authorize("halted"));
        self.hand_over(node, command, HALTED_TIMEOUT);
        let (command, client) = self.clients.pop().unwrap();
        let answer = client.join().unwrap();
        assert!(answer.is_err(), "decided without two thirds: {answer:?}");
        self.handed_over.push((command, Vec::new()));
        self.meet("halted");
        for node in self.away() {
            self.bring_back(node);
        }
    }

    fn hand_over(&mut self, node: usize, command: Command, timeout: Duration) {
        let dir = self.cluster.node(node);
        let sent = command.clone();
        let client =
            std::thread::spawn(move || ClusterClient::connect(&dir, Some(timeout))?.submit(sent));
        self.clients.push((command, client));
    }

    /// Submits one to three statements, each to a node that is up.
    fn begin(&mut self, step: usize) {
        for part in 0..=self.random.below(3) {
            let node = self.random.of(&self.up());
            let state = self.cluster.state(node);
            let proposals: Vec<_> = state.proposals.iter().collect();
            let command = if proposals.is_empty() || self.random.below(3) == 0 {
                let subject = format!("m{step}-{part}");
                self.cluster
                    .sign_proposal(node, actions::authorize(&subject))
                    .0
            } else {
                let proposal = proposals[self.random.below(proposals.len())];
                self.cluster.sign_approval(node, proposal, &state)
            };
            self.hand_over(node, command, TIMEOUT);
        }
    }

    fn finish(&mut self) {
        for (command, client) in std::mem::take(&mut self.clients) {
            let entries = match client.join().unwrap() {
                Ok(CommandOutcome::Recorded { entries, .. }) => {
                    self.meet("acknowledged");
                    entries
                }
                Ok(CommandOutcome::Unchanged { .. }) => Vec::new(),
                // A ballot may come after a later one of its member.
                Ok(CommandOutcome::Refused { code, .. }) => {
                    self.meet(code);
                    Vec::new()
                }
                // The node was killed or the client timed out, so the outcome is unknown.
                Err(error) => {
                    self.meet(error.code);
                    Vec::new()
                }
            };
            self.handed_over.push((command, entries));
        }
    }

    /// Checks that every acknowledged command is in the ledger, and that no command is there twice.
    fn check_acknowledged(&self) {
        let ledger = Ledger::open(self.cluster.node(1)).unwrap();
        let entries = ledger.view().unwrap().head.seq;
        let entries: Vec<Entry> = (ledger.subscribe(Head::GENESIS))
            .take(usize::try_from(entries).unwrap())
            .map(Result::unwrap)
            .collect();
        for (command, told) in &self.handed_over {
            let is_it =
                |entry: &&Entry| Command::that_causes(&entry.event).as_ref() == Some(command);
            let count = entries.iter().filter(is_it).count();
            assert!(count <= 1, "{command:?} is recorded {count} times");
            assert!(told.is_empty() || count == 1, "{command:?} is lost");
            for entry in told {
                let found = entries.iter().find(|it| it.seq == entry.seq);
                assert_eq!(found.map(RecordedEntry::from).as_ref(), Some(entry));
            }
        }
    }
}
