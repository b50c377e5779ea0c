//! One node's rounds: what goes into Malachite's state machine, and what the node does with its outputs.

use std::cell::{Cell, OnceCell};
use std::rc::Rc;

use althing::internal::cluster::{MAX_COMMANDS, check_time, select, timeouts};
use althing::rules::consensus::ConsensusStep;
use althing::{Command, Digest, Timestamp};
use arc_malachitebft_core_driver::{Driver, Input, Output, ThresholdParams};
use arc_malachitebft_core_types::{
    LinearTimeouts, NilOrVal, Round, SignedMessage, Timeout, Validity, VoteType,
};

use super::context::{EngineContext, Id, Validators, ValueProposal, Vote};
use super::{ClusterEvent, Decided, Message, Value};
use crate::promise::Promise;
use crate::replica::read_entries;
use crate::trace::{ClusterFailure, DecisionSource, Mark, NodeDecision, RoundReport};
use crate::world::{HOUR, Happening, World};

/// From this round on every timeout is an hour. A height that can't be decided would otherwise take a round every
/// few minutes, for days.
const SLOW_ROUND: u32 = 30;

/// The timeouts of real nodes.
fn timeouts() -> LinearTimeouts {
    LinearTimeouts {
        propose: timeouts::PROPOSE,
        propose_delta: timeouts::PROPOSE_DELTA,
        prevote: timeouts::PREVOTE,
        precommit: timeouts::PRECOMMIT,
        ..LinearTimeouts::default()
    }
}

fn number(round: Round) -> u32 {
    round.as_u32().unwrap_or(0)
}

impl World<'_> {
    /// Returns whether the node was idle and has started a height.
    pub(super) fn start_height(&mut self, member: usize) -> bool {
        let (node, now) = (&self.cluster.nodes[member], self.now);
        let (height, state) = (node.height(), node.writer.state());
        if node.driver.is_some() || self.links.is_down(member) {
            return false;
        }

        let is_worthwhile = |message: &Message| {
            let value = self.proposed_value(message);
            value.is_some_and(|value| {
                check_time(value.time, now, message.signed.0.round).is_ok()
                    && node
                        .judge(value)
                        .is_some_and(|follows| follows.head().is_some())
            })
        };
        if node.mempool.is_empty()
            && althing::rules::due(state, now).is_none()
            && !node.log.iter().any(|(message, _)| is_worthwhile(message))
        {
            return false;
        }

        // Other members only follow the validators' decisions.
        let weights = self.validators(state);
        if !weights.contains_key(&member) {
            return false;
        }
        let validators = Validators::of(&weights, &self.cluster.ids);
        let traced = self.trace.height(height);
        if traced.weights.is_empty() {
            traced.weights = weights;
        }

        let early = Vec::from_iter(node.log.iter().map(|(message, _)| Rc::clone(message)));
        let thresholds = ThresholdParams::default();
        let driver = Driver::new(
            EngineContext,
            Id(height),
            validators,
            Id(member),
            thresholds,
        );
        self.cluster.nodes[member].driver = Some(driver);
        self.start_round(member, Round::ZERO);
        for message in early {
            self.feed(member, &message);
        }
        true
    }

    fn start_round(&mut self, member: usize, round: Round) {
        let Some(driver) = &self.cluster.nodes[member].driver else {
            return;
        };
        let (height, round_number) = (driver.height(), number(round));
        let proposer = driver
            .validator_set()
            .proposer(height.0, round_number)
            .member;
        let name = &self.members[proposer.0].name;
        let report = || RoundReport::new(height.0, round_number, name.clone(), self.now);
        let entry = self.cluster.rounds.entry((height.0, round_number));
        entry.or_insert_with(report);
        self.drive(member, Input::NewRound(height, round, proposer));
    }

    fn proposed_value(&self, message: &Message) -> Option<&Rc<Value>> {
        let (place, choice) = &message.signed;
        let id = choice
            .value
            .filter(|_| place.step == ConsensusStep::Propose)?;
        self.cluster.values.get(&id)
    }

    /// Passes a message of the current height to the state machine. A proposal is validated first.
    pub(super) fn feed(&mut self, member: usize, message: &Message) {
        let (node, (place, choice)) = (&self.cluster.nodes[member], &message.signed);
        let Some(driver) = node
            .driver
            .as_ref()
            .filter(|_| place.height == node.height())
        else {
            return;
        };

        let (height, round, from) = (Id(place.height), Round::new(place.round), Id(message.from));
        let vote = |kind| {
            let value = choice
                .value
                .map_or(NilOrVal::Nil, |id| NilOrVal::Val(Id(id)));
            let vote = Vote {
                height,
                round,
                value,
                kind,
                voter: from,
            };
            Input::Vote(SignedMessage::new(vote, ()))
        };

        let input = match place.step {
            ConsensusStep::Prevote => vote(VoteType::Prevote),
            ConsensusStep::Precommit => vote(VoteType::Precommit),
            ConsensusStep::Propose => {
                let turn = driver.validator_set().proposer(place.height, place.round);
                let Some(value) = self.proposed_value(message).filter(|_| turn.member == from)
                else {
                    return;
                };
                let is_valid = check_time(value.time, self.now, number(driver.round())).is_ok()
                    && self.accepts(member, value);
                let proposal = ValueProposal {
                    height,
                    round,
                    value: Id(value.id),
                    pol_round: choice.earlier_round.map_or(Round::Nil, Round::new),
                    proposer: from,
                };
                Input::Proposal(
                    SignedMessage::new(proposal, ()),
                    Validity::from_bool(is_valid),
                )
            }
        };
        self.drive(member, input);
    }

    pub(super) fn drive(&mut self, member: usize, input: Input<EngineContext>) {
        let node = &mut self.cluster.nodes[member];
        let height = node.height();
        // The state machine returns an error for a message from a non-validator, which the real engine ignores too.
        let outputs = node
            .driver
            .as_mut()
            .and_then(|driver| driver.process(input).ok());
        for output in outputs.unwrap_or_default() {
            if self.cluster.nodes[member].height() == height {
                self.carry_out(member, output);
            }
        }
    }

    fn carry_out(&mut self, member: usize, output: Output<EngineContext>) {
        match output {
            Output::NewRound(_, round) => self.start_round(member, round),
            Output::ScheduleTimeout(timeout) => self.start_timer(member, timeout),
            Output::GetValue(_, round, _) => {
                let node = &self.cluster.nodes[member];
                let waiting = node.mempool.iter().take(MAX_COMMANDS);
                let offered = waiting.map(|(command, _)| Command::clone(command));
                let mut offered = Vec::from_iter(offered);
                // Changes that are harmless one by one may halt the cluster together.
                while self.check_running(member, &offered).is_err() {
                    offered.truncate(offered.len() / 2);
                }
                if let Ok((commands, time)) = select(&node.writer, offered, self.now) {
                    let id = self.new_value(member, commands, time);
                    self.drive(member, Input::ProposeValue(round, Id(id)));
                }
            }
            Output::Propose(proposal) => {
                let slot = (number(proposal.round), ConsensusStep::Propose);
                self.publish(
                    member,
                    slot,
                    Some(proposal.value.0),
                    proposal.pol_round.as_u32(),
                );
            }
            Output::Vote(vote) => {
                let step = match vote.kind {
                    VoteType::Prevote => ConsensusStep::Prevote,
                    VoteType::Precommit => ConsensusStep::Precommit,
                };
                let value = match vote.value {
                    NilOrVal::Nil => None,
                    NilOrVal::Val(id) => Some(id.0),
                };
                self.publish(member, (number(vote.round), step), value, None);
            }
            Output::Decide(round, proposal) => {
                if let Some(value) = self.cluster.values.get(&proposal.value.0) {
                    let decided = Decided {
                        value: Rc::clone(value),
                        round: number(round),
                        quorum_round: number(proposal.round),
                    };
                    self.decide(member, decided, DecisionSource::Precommits);
                }
            }
        }
    }

    /// Makes a value for a node's next height, and returns its id.
    pub(super) fn new_value(
        &mut self,
        member: usize,
        commands: Vec<Command>,
        time: Timestamp,
    ) -> Digest {
        let node = &self.cluster.nodes[member];
        let id = Digest::of(format!("value {}", self.cluster.values.len()).as_bytes());
        let value = Value {
            id,
            commands,
            height: node.height(),
            previous: *node.writer.head(),
            time,
            accepted_by: Cell::default(),
            verdict: OnceCell::new(),
            entries: OnceCell::new(),
        };
        self.cluster.values.insert(id, Rc::new(value));
        id
    }

    pub(super) fn start_timer(&mut self, member: usize, timeout: Timeout) {
        let after = match number(timeout.round) {
            SLOW_ROUND.. => HOUR,
            _ => timeouts().duration_for(timeout).as_micros() as u64,
        };
        let node = &mut self.cluster.nodes[member];
        node.timers.push(timeout);
        let event = ClusterEvent::Timeout(node.height(), timeout);
        self.schedule(after, member, Happening::Cluster(event));
    }

    pub(super) fn time_out(&mut self, member: usize, timeout: Timeout) {
        let position = |world: &Self| {
            let driver = world.cluster.nodes[member].driver.as_ref();
            driver.map(|driver| (driver.round(), driver.step()))
        };
        let (before, height) = (position(self), self.cluster.nodes[member].height());
        self.drive(member, Input::TimeoutElapsed(timeout));
        if position(self) != before {
            self.trace.mark(height, member, self.now, Mark::Timeout);
        }
    }

    /// Records a decided value in a node's ledger.
    pub(super) fn decide(&mut self, member: usize, decided: Decided, source: DecisionSource) {
        let Decided {
            value,
            round,
            quorum_round,
        } = decided.clone();
        let (node, now) = (&mut self.cluster.nodes[member], self.now);
        let stored = node.writer.store().bytes().len();
        let follows = node.judge(&value).cloned();
        if follows.is_none_or(|follows| node.writer.record(follows).is_err()) {
            let failure = ClusterFailure::RefusedValue {
                member: self.members[member].name.clone(),
                height: value.height,
            };
            return self.fail_cluster(Promise::SameState, failure);
        }

        node.decided.push(decided);
        (node.driver, node.timers) = (None, Vec::new());
        node.log
            .retain(|(message, _)| message.signed.0.height > value.height);
        let against = node.watch.decide(value.height, round, value.id);

        let lines = &node.writer.store().bytes()[stored..];
        let checker = &mut self.checker;
        for entry in value.entries.get_or_init(|| read_entries(lines)) {
            let mut watch = |before: &_, entry: &_| checker.see(before, entry);
            self.members[member].replica.take(entry.clone(), &mut watch);
        }

        let mut mempool = std::mem::take(&mut node.mempool);
        mempool.retain(|(command, _)| self.admits(member, command).unwrap_or(false));
        self.cluster.nodes[member].mempool = mempool;

        self.observe(member);
        let decision = NodeDecision {
            round: quorum_round,
            value: value.id,
            at: now,
            source,
        };
        self.trace
            .height(value.height)
            .decisions
            .insert(member, decision);
        if let Some(report) = self.cluster.rounds.get_mut(&(value.height, quorum_round)) {
            report.decided = true;
        }
        self.check_agreement(member, &value);
        for signed in against {
            self.relay(member, signed);
        }
        self.plan_resend(member);
    }

    /// Checks that honest nodes decide only valid values, and all the same one at each height.
    fn check_agreement(&mut self, member: usize, value: &Value) {
        if !self.honest_nodes.contains(member) {
            return;
        }
        let is_valid = !self.trace.invalid.contains(&value.id);
        self.checker.require(is_valid, Promise::SameState, || {
            format!("height {} decided an invalid value", value.height)
        });

        match self.cluster.chain.get(value.height as usize - 1) {
            None => self.cluster.chain.push((value.id, member)),
            Some((id, _)) if *id == value.id => {}
            Some((_, first)) => {
                let [one, other] = [*first, member].map(|member| self.members[member].name.clone());
                let height = value.height;
                self.fail_cluster(
                    Promise::SameState,
                    ClusterFailure::Fork { one, other, height },
                );
            }
        }
    }
}
