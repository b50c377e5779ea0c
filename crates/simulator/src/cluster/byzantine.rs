//! Faulty cluster nodes. Each runs the honest state machine, and then chooses what to send to each peer.

use std::cell::Cell;
use std::rc::Rc;

use althing::rules::consensus::{ConsensusPlace, ConsensusStep};
use althing::values::label::Prose;
use althing::values::slug::Slug;
use althing::{Ballot, Command, Decision, Digest};
use serde::{Deserialize, Serialize};

use super::{ClusterEvent, Message, victims};
use crate::network::MemberSet;
use crate::scenario::Behaviour;
use crate::trace::{ArrowKind, ByzantineMessage, Fault, RoundVote};
use crate::world::{Happening, SECOND, World, day_of};

/// A consensus message that a `custom` member is about to send to one peer.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Outgoing<'a> {
    /// The sender's name.
    pub from: &'a str,
    /// The recipient's name.
    pub to: &'a str,
    /// The height, from 1.
    pub height: u64,
    /// The round, from 0.
    pub round: u32,
    /// Whether it is a proposal, a prevote or a precommit.
    pub step: ConsensusStep,
    /// The value's id, or `None` for a nil vote.
    pub value: Option<Digest>,
}

/// What a Byzantine member does with an [`Outgoing`] message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Delivery {
    /// Sends it.
    Send,
    /// Withholds it. Honest nodes that have it may still pass it on.
    Drop,
    /// Sends it this many milliseconds later.
    Delay(u32),
    /// Sends a conflicting message instead. For a proposal that is a second valid value. A vote is for that second
    /// value if the round has one, and otherwise swaps a value and nil.
    Equivocate,
    /// Proposes or votes for a value that the rules refuse.
    Invalid,
}

/// A script for the consensus messages of `custom` members. See
/// [`Simulation::with_round_adversary`](crate::Simulation::with_round_adversary).
pub type RoundAdversary<'f> = dyn Fn(&Outgoing<'_>) -> Delivery + Sync + 'f;

/// An item of a scenario file's `rounds` list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RoundRule {
    pub(crate) fault: RoundFault,
    pub(crate) members: Vec<Slug>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum RoundFault {
    SilentProposer,
    InvalidProposer,
    EquivocatingProposer,
    DoubleVote,
    CrashLoop,
}

impl RoundFault {
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::SilentProposer => "silent proposer",
            Self::InvalidProposer => "invalid proposer",
            Self::EquivocatingProposer => "equivocating proposer",
            Self::DoubleVote => "double votes",
            Self::CrashLoop => "crash loop",
        }
    }
}

impl World<'_> {
    fn has_fault(&self, member: usize, fault: RoundFault) -> bool {
        let (name, mut rules) = (&self.members[member].name, self.setup.rounds.iter());
        rules.any(|rule| rule.fault == fault && rule.members.contains(name))
    }

    /// Signs a node's proposal or vote, and sends it to each peer. A faulty node may drop, delay or replace it.
    pub(super) fn publish(
        &mut self,
        from: usize,
        (round, step): (u32, ConsensusStep),
        value: Option<Digest>,
        earlier_round: Option<u32>,
    ) {
        let node = &self.cluster.nodes[from];
        let place = ConsensusPlace {
            height: node.height(),
            ledger: node.writer.state().ledger,
            node: self.members[from].node,
            round,
            step,
        };
        let own = self.sign(from, place, value, earlier_round);

        // Each version of the message, with the peers to which it may be resent.
        let mut versions = vec![(Delivery::Send, Rc::clone(&own), MemberSet::default())];
        for to in self.others(from).iter() {
            let (delivery, after) = match self.delivery(from, to, &place, value) {
                Delivery::Drop => continue,
                Delivery::Delay(milliseconds) => (Delivery::Send, u64::from(milliseconds) * 1_000),
                delivery => (delivery, 0),
            };

            let known = versions.iter().position(|(known, ..)| *known == delivery);
            let index = known.unwrap_or_else(|| {
                let other = self.other_value(from, &place, value, delivery);
                versions.push((
                    delivery,
                    self.sign(from, place, other, None),
                    MemberSet::default(),
                ));
                versions.len() - 1
            });

            let (_, message, audience) = &mut versions[index];
            if after == 0 {
                *audience = audience.with(to);
            }
            let kind = if index == 0 {
                ArrowKind::Step(step)
            } else {
                ArrowKind::Lie
            };
            let event = ClusterEvent::Messages(vec![Rc::clone(message)]);
            self.transmit((from, to), after, (place.height, kind), event);
            self.note_vote(from, to, message);
        }

        let told = versions
            .iter()
            .filter(|(.., audience)| !audience.and(self.honest_nodes).is_empty());
        let mut told = told.map(|(_, message, _)| message.signed.1.value);
        if told
            .next()
            .is_some_and(|first| told.any(|other| other != first))
        {
            self.cluster.equivocations.push((from, place.height, round));
        }

        let logged = versions
            .into_iter()
            .map(|(_, message, audience)| (message, audience));
        self.cluster.nodes[from].log.extend(logged);
        self.plan_resend(from);
        self.feed(from, &own);

        if self.has_fault(from, RoundFault::CrashLoop) && !self.is_calm() && self.random.percent(10)
        {
            self.crash_briefly(from);
        }
    }

    fn sign(
        &self,
        from: usize,
        place: ConsensusPlace,
        value: Option<Digest>,
        earlier_round: Option<u32>,
    ) -> Rc<Message> {
        let key = self.members[from].key();
        Rc::new(Message {
            from,
            signed: (place, key.sign_choice(&place, earlier_round, value)),
            seen: Cell::new(MemberSet::default().with(from)),
        })
    }

    fn delivery(
        &self,
        from: usize,
        to: usize,
        place: &ConsensusPlace,
        value: Option<Digest>,
    ) -> Delivery {
        let member = &self.members[from];
        if self.honest_nodes.contains(from) {
            return Delivery::Send;
        }

        if let (Behaviour::Custom, Some(adversary)) = (member.behaviour, self.simulation.rounds) {
            self.calls.round.set(true);
            return adversary(&Outgoing {
                from: member.name.as_str(),
                to: self.members[to].name.as_str(),
                height: place.height,
                round: place.round,
                step: place.step,
                value,
            });
        }

        // Recording evidence takes another height. A node that equivocated there too would cause more evidence, until
        // the daily statement budget was spent, so it stops once it has been caught that day.
        let today = member.replica.state.evidence.iter().rev();
        let mut today = today.take_while(|found| day_of(found.at) == self.day());
        let is_victim = self.victims(from).contains(to);
        let lies = is_victim && !today.any(|found| found.node == member.node);
        let has = |fault| self.has_fault(from, fault);
        let is_split = self
            .cluster
            .twins
            .contains_key(&(place.height, place.round));

        match place.step {
            _ if member.behaviour == Behaviour::Silent => Delivery::Drop,
            ConsensusStep::Propose if has(RoundFault::SilentProposer) => Delivery::Drop,
            ConsensusStep::Propose if has(RoundFault::InvalidProposer) => Delivery::Invalid,
            ConsensusStep::Propose if lies && has(RoundFault::EquivocatingProposer) => {
                Delivery::Equivocate
            }
            ConsensusStep::Propose => Delivery::Send,
            // Equivocating proposers collude: they back whichever value a node was shown.
            _ if is_victim && is_split && has(RoundFault::EquivocatingProposer) => {
                Delivery::Equivocate
            }
            _ if lies && has(RoundFault::DoubleVote) => Delivery::Equivocate,
            _ => Delivery::Send,
        }
    }

    /// The honest nodes to which `liar` sends its second value, chosen by the weights in its own ledger.
    fn victims(&self, liar: usize) -> MemberSet {
        let state = self.cluster.nodes[liar].writer.state();
        let weight = |node| self.weight(state, MemberSet::default().with(node));
        let honest = self.honest_nodes.iter().map(|node| (node, weight(node)));
        // A lie to a member that only votes on proposals would be wasted.
        let validators = self.validators(state);
        let honest = honest.filter(|(node, weight)| *weight == 0 || validators.contains_key(node));
        let mut known = self.cluster.victims.borrow_mut();
        *known
            .entry(honest.collect())
            .or_insert_with_key(|honest| MemberSet::from_iter(victims::even_split(honest)))
    }

    /// Returns the value that a Byzantine node signs instead of `value`.
    fn other_value(
        &mut self,
        from: usize,
        place: &ConsensusPlace,
        value: Option<Digest>,
        lie: Delivery,
    ) -> Option<Digest> {
        let slot = (place.height, place.round);
        if lie == Delivery::Invalid {
            // The rules refuse this ballot, because its proposal does not exist.
            let ballot = self.members[from].key().sign(Ballot {
                cast_at: self.now,
                decision: Decision::Approve,
                ledger: place.ledger,
                proposal: Digest::ZERO,
                rationale: Prose::default(),
                voter: place.node,
            });
            let id = self.new_value(from, vec![Command::Vote(ballot)], self.now);
            self.trace.invalid.insert(id);
            return Some(id);
        }

        if place.step == ConsensusStep::Propose {
            let first = self.cluster.values.get(&value?)?;
            let twin = self.new_value(from, first.commands.clone(), first.time.next());
            self.cluster.twins.insert(slot, twin);
            return Some(twin);
        }

        let twin = self.cluster.twins.get(&slot).copied();
        let opposite = value.is_none().then_some(Digest::ZERO);
        twin.filter(|twin| Some(*twin) != value).or(opposite)
    }

    fn note_vote(&mut self, from: usize, to: usize, message: &Message) {
        let (place, choice) = &message.signed;
        if let Some(report) = self.cluster.rounds.get_mut(&(place.height, place.round)) {
            let vote = choice.value.map_or(RoundVote::Nil, RoundVote::Value);
            report.note(&self.members[from].name, place.step, vote);
        }
        if !self.honest_nodes.contains(from) {
            let sent = ByzantineMessage {
                from,
                to,
                round: place.round,
                step: place.step,
                value: choice.value,
            };
            self.trace
                .height(place.height)
                .byzantine_messages
                .push(sent);
        }
    }

    /// Takes a node down for up to 20 seconds, in the middle of a round.
    fn crash_briefly(&mut self, member: usize) {
        let length = SECOND + self.random.below(19 * SECOND);
        if !self.links.is_down(member) && length < self.until_next_change() {
            self.links.set_down(member, true);
            self.trace
                .fault(member, self.now..self.after(length), Fault::Crash);
            self.schedule(length, member, Happening::Recovers);
        }
    }
}
