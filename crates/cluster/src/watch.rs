//! Recent consensus messages of all nodes, kept to detect equivocation.
//!
//! An equivocating node may send each peer only one of its messages. So each node keeps what it receives, and relays
//! messages that conflict with a decision: of two conflicting messages, at least one does.

use std::collections::BTreeMap;

use arc_malachitebft_app_channel::app::types::core::{NilOrVal, Round, VoteType};

use super::engine::{ConsensusMessage, ValueId, message};
use althing::State;
use althing::rules::consensus::ConsensusEquivocation;
use althing::values::digest::Digest;
use althing::values::id::NodeId;
use althing::values::key::{PublicKey, SignatureVerifier};

/// The number of decided heights of which messages are kept.
const KEPT_HEIGHTS: u64 = 8;

/// The most messages of one node that are kept, and the most that are passed on of one height.
const MAX_PER_NODE: usize = 256;
const MAX_PASSED_ON: usize = 64;

/// A place in the order in which messages are kept: node, height, round and step.
type PlaceKey = (NodeId, u64, Round, u8);

fn key_of(message: &ConsensusMessage) -> PlaceKey {
    let (node, step) = match message {
        ConsensusMessage::Proposal(proposal) => (proposal.proposer.0, 0),
        ConsensusMessage::Vote(vote) if vote.kind == VoteType::Prevote => (vote.voter.0, 1),
        ConsensusMessage::Vote(vote) => (vote.voter.0, 2),
    };
    (node, message.height().0, message.round(), step)
}

/// Messages of the last heights, each with a good signature.
#[derive(Debug, Default)]
pub struct MessageWatch {
    heard: BTreeMap<PlaceKey, ConsensusMessage>,
    /// Decisions of the last heights, and their rounds.
    decided: BTreeMap<u64, (u32, Digest)>,
}

impl MessageWatch {
    /// Takes a message, from whomever it came, where `next` is the next height. Returns the evidence, if its node has
    /// said something else in that place.
    pub fn hear(
        &mut self,
        message: &ConsensusMessage,
        state: &State,
        next: u64,
        verifier: &dyn SignatureVerifier,
    ) -> Option<ConsensusEquivocation> {
        let (place, said) = message::signed_choice(state.ledger, message);
        let is_recent = place.height + KEPT_HEIGHTS >= next && place.height <= next + 1;
        let member = state.members.get(place.node).filter(|_| is_recent)?;
        let key = key_of(message);
        let known = self.heard.get(&key);
        let known = known.map(|known| message::signed_choice(state.ledger, known).1);
        if known
            .as_ref()
            .is_some_and(|known| known.value == said.value)
        {
            return None;
        }
        if known.is_none() && self.count_of(place.node) >= MAX_PER_NODE {
            return None;
        }
        let keys: Vec<&PublicKey> = member.voting_keys().iter().collect();
        if !place.is_signed_by(&said, &keys, verifier) {
            return None;
        }
        let Some(known) = known else {
            self.heard.insert(key, message.clone());
            return None;
        };
        let found = ConsensusEquivocation::new(place, known, said);
        found.is_contradiction().then_some(found)
    }

    fn count_of(&self, node: NodeId) -> usize {
        let of_node = (node, 0, Round::Nil, 0)..=(node, u64::MAX, Round::Some(u32::MAX), u8::MAX);
        self.heard.range(of_node).count()
    }

    /// The messages that others should hear of a height that decided a value in a round: those that speak against it.
    /// Forgets what is too old.
    pub fn decide(&mut self, height: u64, round: u32, value: Digest) -> Vec<ConsensusMessage> {
        self.decided.insert(height, (round, value));
        let of_height = self
            .heard
            .values()
            .filter(|heard| heard.height().0 == height);
        let against = of_height.filter(|heard| self.is_against(heard));
        let passed_on = against.take(MAX_PASSED_ON).cloned().collect();
        (self.heard).retain(|(_, kept, ..), _| kept + KEPT_HEIGHTS > height);
        (self.decided).retain(|kept, _| kept + KEPT_HEIGHTS > height);
        passed_on
    }

    /// Returns whether a message is for something else than its height has decided, in that round or before.
    fn is_against(&self, heard: &ConsensusMessage) -> bool {
        self.decided
            .get(&heard.height().0)
            .is_some_and(|(round, value)| {
                let is_for = match heard {
                    ConsensusMessage::Proposal(proposal) => proposal.value.0 == *value,
                    ConsensusMessage::Vote(vote) => vote.value == NilOrVal::Val(ValueId(*value)),
                };
                let decided_in = Round::new(*round);
                heard.round() < decided_in || (heard.round() == decided_in && !is_for)
            })
    }

    /// Returns whether others should hear a message that comes late: it is known to be its node's, and speaks against
    /// what was decided.
    pub fn is_news(&self, heard: &ConsensusMessage) -> bool {
        self.is_against(heard) && self.heard.get(&key_of(heard)) == Some(heard)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{ConsensusVote, EngineSignature, Height, Signed, ValidatorAddress};
    use althing::Command;
    use althing::rules::evidence::Evidence;
    use althing::testing::{StandInVerifier, TestGroup};

    const VALUE: ValueId = ValueId(Digest::ZERO);

    /// A precommit of a member's in round 0.
    fn vote(group: &TestGroup, by: usize, height: u64, value: Option<ValueId>) -> ConsensusMessage {
        let vote = ConsensusVote {
            height: Height(height),
            round: Round::ZERO,
            value: value.map_or(NilOrVal::Nil, NilOrVal::Val),
            kind: VoteType::Precommit,
            voter: ValidatorAddress(group.id(by)),
        };
        let message = message::bytes(&vote.choice(group.state.ledger));
        let signature = group.signers[by].sign_message(&message);
        ConsensusMessage::Vote(Signed::new(vote, EngineSignature(signature)))
    }

    fn hear(watch: &mut MessageWatch, group: &TestGroup, heard: &ConsensusMessage) -> bool {
        watch
            .hear(heard, &group.state, 7, &StandInVerifier)
            .is_some()
    }

    #[test]
    fn both_halves_of_a_lie_are_evidence_that_the_rules_take() {
        let group = TestGroup::of(&[1, 1, 1, 1]);
        let halves = [None, Some(VALUE)].map(|value| vote(&group, 2, 7, value));
        for order in [[0, 1], [1, 0]] {
            let mut watch = MessageWatch::default();
            let [first, second] = order.map(|half| halves[half].clone());
            assert!(!hear(&mut watch, &group, &first));
            assert!(!hear(&mut watch, &group, &first));
            let found = watch
                .hear(&second, &group.state, 7, &StandInVerifier)
                .unwrap();
            let mut group = group.clone();
            let accusation = Command::Accuse(Box::new(Evidence::Consensus(found)));
            let event = group.submit(&accusation).unwrap().unwrap();
            assert_eq!(event.operation(), "byzantine_detected");
            assert_eq!(group.submit(&accusation), Ok(None));
        }
    }

    #[test]
    fn what_nobody_signed_or_is_long_ago_is_not_heard() {
        let group = TestGroup::of(&[1, 1, 1, 1]);
        let mut watch = MessageWatch::default();
        let [one, other] = [None, Some(VALUE)].map(|value| vote(&group, 2, 7, value));
        let (ConsensusMessage::Vote(said), ConsensusMessage::Vote(signed)) = (&one, &other) else {
            unreachable!();
        };
        let forged = Signed::new(said.message.clone(), signed.signature.clone());
        let stranger = TestGroup::of(&[1, 1, 1, 1, 1]);
        assert!(!hear(&mut watch, &group, &ConsensusMessage::Vote(forged)));
        assert!(!hear(&mut watch, &group, &vote(&stranger, 4, 7, None)));
        for height in [9, 100] {
            assert!(!hear(&mut watch, &group, &vote(&group, 1, height, None)));
        }
        assert!(watch.heard.is_empty());
    }

    #[test]
    fn what_speaks_against_a_decision_is_passed_on_and_the_rest_is_not() {
        let group = TestGroup::of(&[1, 1, 1, 1]);
        let nothing = vote(&group, 1, 7, None);
        let mut watch = MessageWatch::default();
        for heard in [
            &nothing,
            &vote(&group, 2, 7, Some(VALUE)),
            &vote(&group, 3, 8, None),
        ] {
            assert!(!hear(&mut watch, &group, heard));
        }
        assert_eq!(watch.decide(7, 0, VALUE.0), std::slice::from_ref(&nothing));
        // In a round that decided nothing everything speaks against it.
        assert_eq!(watch.decide(7, 1, VALUE.0).len(), 2);
        // The other half may come late, and so may what others should hear.
        assert!(hear(&mut watch, &group, &vote(&group, 1, 7, Some(VALUE))));
        let late = vote(&group, 0, 7, None);
        assert!(!watch.is_news(&late));
        assert!(!hear(&mut watch, &group, &late));
        assert!(watch.is_news(&late));
        assert!(watch.decide(7 + KEPT_HEIGHTS, 0, VALUE.0).is_empty());
        assert_eq!(watch.heard.len(), 1);
    }

    #[test]
    fn no_node_takes_all_the_room() {
        let group = TestGroup::of(&[1, 1, 1, 1]);
        let mut watch = MessageWatch::default();
        assert!(!hear(&mut watch, &group, &vote(&group, 1, 7, None)));
        let (key, heard) = watch.heard.pop_first().unwrap();
        for round in 0..MAX_PER_NODE as u32 {
            let key = (key.0, key.1, Round::new(round), key.3);
            watch.heard.insert(key, heard.clone());
        }
        assert!(!hear(&mut watch, &group, &vote(&group, 1, 8, None)));
        assert_eq!(watch.heard.len(), MAX_PER_NODE);
        // What is known of it is evidence still.
        assert!(hear(&mut watch, &group, &vote(&group, 1, 7, Some(VALUE))));
    }
}
