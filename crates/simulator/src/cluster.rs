//! Cluster mode. Each member runs Malachite's state machine, and validates values as `althing-cluster` does. This
//! module simulates the rest of the engine: timers, the network and the mempool.

mod byzantine;
mod context;
mod gossip;
mod guard;
mod rounds;
pub(crate) mod victims;

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use althing::internal::cluster::{Batch, ConsensusMessage, MessageWatch, judge};
use althing::ledger::{Decisions, LedgerWriter};
use althing::rules::evidence::Evidence;
use althing::storage::MemoryStore;
use althing::{Command, Digest, Entry, Genesis, Head, LedgerError, NodeId, Timestamp};
use arc_malachitebft_core_driver::{Driver, Input};
use arc_malachitebft_core_types::{PolkaCertificate, Timeout};

use crate::founding::{START, SimulatedVerifier};
use crate::network::MemberSet;
use crate::promise::Promise;
use crate::trace::{ArrowKind, ClusterFailure, DecisionSource, RoundReport};
use crate::world::World;
use context::EngineContext;

pub use byzantine::{Delivery, Outgoing, RoundAdversary};
pub(crate) use byzantine::{RoundFault, RoundRule};

/// A proposed value.
struct Value {
    id: Digest,
    commands: Vec<Command>,
    height: u64,
    previous: Head,
    time: Timestamp,
    accepted_by: Cell<MemberSet>,
    /// The events that the value leads to, or `None` if it is invalid. All nodes at `previous` would compute the same,
    /// so they share the result.
    verdict: OnceCell<Option<Decisions>>,
    entries: OnceCell<Vec<Arc<Entry>>>,
}

/// A proposal or a vote.
pub(crate) struct Message {
    from: usize,
    signed: ConsensusMessage,
    /// The nodes that have received the message. Real nodes find this out by asking each other.
    seen: Cell<MemberSet>,
}

/// A decided value.
#[derive(Clone)]
pub(crate) struct Decided {
    value: Rc<Value>,
    /// The round that the node was in.
    round: u32,
    /// The round of the deciding precommits. It is an earlier one if they arrived late.
    quorum_round: u32,
}

/// Something that happens to a node.
pub(crate) enum ClusterEvent {
    Messages(Vec<Rc<Message>>),
    Command(Rc<Command>),
    /// A message that conflicts with a decision, relayed to detect equivocation.
    Relayed(Rc<ConsensusMessage>),
    Polka(PolkaCertificate<EngineContext>),
    Decisions(Vec<Decided>),
    Timeout(u64, Timeout),
    Resend,
}

struct ClusterNode {
    writer: LedgerWriter<MemoryStore>,
    decided: Vec<Decided>,
    /// `None` while there is nothing to decide. The driver survives a crash, because a real node restores it from the
    /// engine's write-ahead log.
    driver: Option<Driver<EngineContext>>,
    /// The messages of undecided heights, each with the peers to which this node resends it.
    log: Vec<(Rc<Message>, MemberSet)>,
    timers: Vec<Timeout>,
    /// The pending commands, and whether this node's own member submitted each.
    mempool: Vec<(Rc<Command>, bool)>,
    watch: MessageWatch,
    will_resend: bool,
}

impl ClusterNode {
    /// The height that the node decides next.
    fn height(&self) -> u64 {
        self.decided.len() as u64 + 1
    }

    fn has(&self, command: &Rc<Command>) -> bool {
        let mut waiting = self.mempool.iter();
        waiting.any(|(known, _)| Rc::ptr_eq(known, command) || known == command)
    }

    /// Returns the events that a value leads to, or `None` if it is not valid as this node's next value.
    fn judge<'v>(&self, value: &'v Value) -> Option<&'v Decisions> {
        let batch = Batch {
            commands: &value.commands,
            height: value.height,
            ledger: self.writer.state().ledger,
            previous: value.previous,
            time: value.time,
        };
        if (value.height, value.previous) != (self.height(), *self.writer.head()) {
            return None;
        }
        let verdict = || judge(&self.writer, self.height(), batch).ok();
        value.verdict.get_or_init(verdict).as_ref()
    }
}

/// The nodes, and the global bookkeeping that no real node has. It is empty in other modes.
#[derive(Default)]
pub(crate) struct Cluster {
    nodes: Vec<ClusterNode>,
    ids: Vec<NodeId>,
    values: BTreeMap<Digest, Rc<Value>>,
    /// The second value of a round whose proposer equivocates.
    twins: BTreeMap<(u64, u32), Digest>,
    /// A cache of `victims::even_split`, keyed by the honest nodes and their weights.
    victims: RefCell<BTreeMap<Vec<(usize, u64)>, MemberSet>>,
    /// For each height, the first value that an honest node decided, and that node.
    chain: Vec<(Digest, usize)>,
    pub(crate) rounds: BTreeMap<(u64, u32), RoundReport>,
    /// The members that sent conflicting messages to honest nodes, with the height and round.
    equivocations: Vec<(usize, u64, u32)>,
}

impl Cluster {
    pub(crate) fn found(genesis: &Genesis, ids: Vec<NodeId>) -> Result<Self, LedgerError> {
        let node = |_| {
            let verifier = Arc::new(SimulatedVerifier);
            Ok(ClusterNode {
                writer: LedgerWriter::found(MemoryStore::new(), genesis, START, verifier)?,
                decided: Vec::new(),
                driver: None,
                log: Vec::new(),
                timers: Vec::new(),
                mempool: Vec::new(),
                watch: MessageWatch::default(),
                will_resend: false,
            })
        };
        Ok(Self {
            nodes: ids.iter().map(node).collect::<Result<_, LedgerError>>()?,
            ids,
            ..Self::default()
        })
    }
}

impl World<'_> {
    pub(crate) fn on_cluster_event(&mut self, member: usize, event: ClusterEvent) {
        let node = &mut self.cluster.nodes[member];
        let height = node.height();
        match event {
            ClusterEvent::Resend => {
                node.will_resend = false;
                return self.resend(member);
            }
            _ if self.links.is_down(member) => return,
            ClusterEvent::Messages(messages) => {
                for message in messages {
                    self.receive_message(member, &message);
                }
            }
            ClusterEvent::Command(command) => {
                if !node.has(&command) && self.admits(member, &command).unwrap_or(false) {
                    self.cluster.nodes[member].mempool.push((command, false));
                }
            }
            ClusterEvent::Relayed(signed) => self.watch(member, &signed),
            ClusterEvent::Polka(polka) if polka.height.0 == height => {
                self.drive(member, Input::PolkaCertificate(polka));
            }
            ClusterEvent::Decisions(decisions) => {
                for decided in decisions {
                    if decided.value.height == self.cluster.nodes[member].height() {
                        self.decide(member, decided, DecisionSource::CatchUp);
                    }
                }
            }
            ClusterEvent::Timeout(at, timeout)
                if at == height && node.timers.contains(&timeout) =>
            {
                node.timers.retain(|other| *other != timeout);
                self.time_out(member, timeout);
            }
            ClusterEvent::Polka(_) | ClusterEvent::Timeout(..) => return,
        }

        self.tend_node(member);
    }

    /// Starts the next height if there is something to decide.
    pub(crate) fn tend_node(&mut self, member: usize) {
        while self.checker.breach.is_none() && self.start_height(member) {}
    }

    /// Adds a member's command to its own node's mempool, and broadcasts it.
    pub(crate) fn order(&mut self, member: usize, command: Command) {
        let command = Rc::new(command);
        match self.admits(member, &command) {
            Ok(false) => return,
            Err(objection) => return self.count_refusal(objection.code(), &objection),
            Ok(true) => {}
        }

        let node = &mut self.cluster.nodes[member];
        match node.mempool.iter_mut().find(|(known, _)| *known == command) {
            Some((_, is_own)) => *is_own = true,
            None => {
                node.mempool.push((Rc::clone(&command), true));
                for to in self.others(member).iter() {
                    let event = ClusterEvent::Command(Rc::clone(&command));
                    self.transmit((member, to), 0, (0, ArrowKind::Statement), event);
                }
            }
        }
        self.plan_resend(member);
    }

    fn receive_message(&mut self, member: usize, message: &Rc<Message>) {
        if message.seen.get().contains(member) {
            return;
        }
        message.seen.set(message.seen.get().with(member));

        let is_honest = self.honest_nodes.contains(member);
        let was_news = self.cluster.nodes[member].watch.is_news(&message.signed);
        self.watch(member, &message.signed);
        // This message is new and conflicts with a decision, so other nodes may need it to detect equivocation.
        if !was_news && self.cluster.nodes[member].watch.is_news(&message.signed) {
            self.relay(member, message.signed.clone());
        }

        let audience = if is_honest {
            self.others(member)
        } else {
            MemberSet::default()
        };
        let node = &mut self.cluster.nodes[member];
        if message.signed.0.height >= node.height() {
            node.log.push((Rc::clone(message), audience));
            self.feed(member, message);
            self.plan_resend(member);
        }
    }

    /// Lets an honest node compare a message with earlier ones, and submit evidence if they conflict.
    fn watch(&mut self, member: usize, signed: &ConsensusMessage) {
        let node = &mut self.cluster.nodes[member];
        let (height, state) = (node.height(), node.writer.state());
        if self.honest_nodes.contains(member)
            && let Some(found) = node.watch.hear(signed, state, height, &SimulatedVerifier)
        {
            self.order(
                member,
                Command::Accuse(Box::new(Evidence::Consensus(found))),
            );
        }
    }

    /// Restarts a node after a crash. It keeps its ledger and the engine's log, loses its mempool, and starts its
    /// timers again.
    pub(crate) fn restart_node(&mut self, member: usize) {
        let node = &mut self.cluster.nodes[member];
        (node.mempool, node.watch) = Default::default();
        for timeout in std::mem::take(&mut node.timers) {
            self.start_timer(member, timeout);
        }
        self.tend_node(member);
        self.reconnect();
    }

    /// Checks that replaying a node's stored lines gives the state that it has in memory.
    pub(crate) fn check_stored(&mut self, member: usize) {
        let writer = &self.cluster.nodes[member].writer;
        let replayed = althing::replay::replay(writer.store().bytes(), &SimulatedVerifier);
        let is_same = replayed.is_ok_and(|replayed| replayed.state.hash() == writer.state().hash());
        let name = &self.members[member].name;
        self.checker.require(is_same, Promise::SameState, || {
            format!("{name} replays its own ledger to another state")
        });
    }

    /// Notes a violation, with the faulty weight that explains it.
    fn fail_cluster(&mut self, promise: Promise, failure: ClusterFailure) {
        if self.checker.breach.is_some() {
            return;
        }
        let (faulty, total) = self.faulty_share(&self.ledger().state);
        let found = format!(
            "{failure}; members with weight {faulty} of {total} are silent or dishonest in rounds"
        );
        self.checker.fail(promise, found);
        self.trace.failure = Some(failure);
    }

    /// Reports a halt, and equivocation that left no evidence.
    pub(crate) fn check_cluster(&mut self) {
        let stuck = self.honest_nodes.iter().filter_map(|member| {
            let node = &self.cluster.nodes[member];
            node.writer
                .state()
                .members
                .present(self.cluster.ids[member])?;
            // A member that is no validator waits without a round of its own.
            let round = node.driver.as_ref().map_or(0, |it| it.round().as_i64());
            (!node.mempool.is_empty()).then_some((node.height(), round))
        });
        if let Some((height, round)) = stuck.max() {
            self.fail_cluster(Promise::Progress, ClusterFailure::Halt { height, round });
        }

        // Nodes relay a conflicting message only once, so a lost one can hide a lie.
        let is_lossy = self.scenario.network.loss_percent > 0
            || self.setup.downtimes(self.scenario).next().is_some()
            || (self.setup.rounds.iter()).any(|rule| rule.fault == RoundFault::CrashLoop);
        let evidence = &self.ledger().state.evidence;
        let unnoticed = self
            .cluster
            .equivocations
            .iter()
            .find(|(member, height, round)| {
                let mut decided = self.cluster.nodes.iter().flat_map(|node| &node.decided);
                let node = self.members[*member].node;
                decided.any(|it| (it.value.height, it.round) == (*height, *round))
                    && !evidence.iter().any(|found| found.node == node)
            });
        if let Some((member, height, _)) = unnoticed.filter(|_| !is_lossy) {
            let name = &self.members[*member].name;
            let found =
                format!("{name} equivocated at height {height}, and the ledger has no evidence");
            self.checker.fail(Promise::Evidence, found);
        }
        self.check_stored(self.reference());
    }
}
