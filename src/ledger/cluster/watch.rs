//! Recent consensus messages of all nodes, kept to detect equivocation.
//!
//! An equivocating node may send each peer only one of its messages. So each node keeps what it receives, and relays
//! messages that conflict with a decision: of two conflicting messages, at least one does.

use std::collections::BTreeMap;

use crate::rules::State;
use crate::rules::consensus::{ConsensusEquivocation, ConsensusPlace, SignedChoice};
use crate::values::digest::Digest;
use crate::values::id::NodeId;
use crate::values::key::{PublicKey, SignatureVerifier};

/// For how many decided heights messages are kept.
const KEPT_HEIGHTS: u64 = 8;

/// The maximum number of messages that are kept from one node.
const MAX_PER_NODE: usize = 256;
/// The maximum number of messages that are relayed for one height.
const MAX_PASSED_ON: usize = 64;

/// A signed proposal or vote.
pub type ConsensusMessage = (ConsensusPlace, SignedChoice);

/// The key by which messages are sorted: node, height, round and step.
type PlaceKey = (NodeId, u64, u32, u8);

const fn key_of(place: &ConsensusPlace) -> PlaceKey {
    (place.node, place.height, place.round, place.step as u8)
}

/// The consensus messages of recent heights whose signatures were verified.
#[derive(Debug, Default)]
pub struct MessageWatch {
    heard: BTreeMap<PlaceKey, ConsensusMessage>,
    /// The deciding round and the value of each recent height.
    decided: BTreeMap<u64, (u32, Digest)>,
}

impl MessageWatch {
    /// Records a message, whichever peer relayed it. `next` is the next height to be decided. Returns evidence if the
    /// message's signer has signed something else for the same height, round and step.
    pub fn hear(
        &mut self,
        message: &ConsensusMessage,
        state: &State,
        next: u64,
        verifier: &dyn SignatureVerifier,
    ) -> Option<ConsensusEquivocation> {
        let (place, said) = message;
        let is_recent =
            place.height.saturating_add(KEPT_HEIGHTS) >= next && place.height <= next + 1;
        let member = state.members.get(place.node).filter(|_| is_recent)?;

        let key = key_of(place);
        let known = self.heard.get(&key).map(|(_, known)| known);
        if known.is_some_and(|known| known.value == said.value) {
            return None;
        }
        if known.is_none() && self.is_full(place.node) {
            return None;
        }

        let keys: Vec<&PublicKey> = member.voting_keys().iter().collect();
        if !place.is_signed_by(said, &keys, verifier) {
            return None;
        }

        let Some(known) = known else {
            self.heard.insert(key, message.clone());
            return None;
        };
        let found = ConsensusEquivocation::new(*place, known.clone(), said.clone());
        found.is_contradiction().then_some(found)
    }

    fn is_full(&self, node: NodeId) -> bool {
        let of_node = (node, 0, 0, 0)..=(node, u64::MAX, u32::MAX, u8::MAX);
        self.heard.len() >= MAX_PER_NODE && self.heard.range(of_node).count() >= MAX_PER_NODE
    }

    /// Records that `height` decided `value` in `round`, and forgets old heights. Returns the messages that conflict
    /// with the decision, for the caller to relay.
    pub fn decide(&mut self, height: u64, round: u32, value: Digest) -> Vec<ConsensusMessage> {
        self.decided.insert(height, (round, value));
        let of_height = self.heard.values().filter(|heard| heard.0.height == height);
        let against = of_height.filter(|heard| self.is_against(heard));
        let passed_on = against.take(MAX_PASSED_ON).cloned().collect();
        (self.heard).retain(|(_, kept, ..), _| kept + KEPT_HEIGHTS > height);
        (self.decided).retain(|kept, _| kept + KEPT_HEIGHTS > height);
        passed_on
    }

    /// Returns whether a message conflicts with its height's decision: it is from an earlier round, or from the
    /// deciding round and not for the decided value.
    fn is_against(&self, (place, said): &ConsensusMessage) -> bool {
        self.decided
            .get(&place.height)
            .is_some_and(|(round, value)| {
                place.round < *round || (place.round == *round && said.value != Some(*value))
            })
    }

    /// Returns whether a message that arrived after the decision should be relayed: it was verified by
    /// [`hear`](Self::hear), and conflicts with the decision.
    #[must_use]
    pub fn is_news(&self, heard: &ConsensusMessage) -> bool {
        self.is_against(heard) && self.heard.get(&key_of(&heard.0)) == Some(heard)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::rules::consensus::ConsensusStep;
    use crate::rules::evidence::Evidence;
    use crate::testing::{StandInVerifier, TestGroup};

    const VALUE: Digest = Digest::ZERO;

    /// A member's precommit in round 0.
    fn vote(group: &TestGroup, by: usize, height: u64, value: Option<Digest>) -> ConsensusMessage {
        let place = ConsensusPlace {
            height,
            ledger: group.state.ledger,
            node: group.id(by),
            round: 0,
            step: ConsensusStep::Precommit,
        };
        (place, group.signers[by].sign_choice(&place, None, value))
    }

    fn hear(watch: &mut MessageWatch, group: &TestGroup, heard: &ConsensusMessage) -> bool {
        watch
            .hear(heard, &group.state, 7, &StandInVerifier)
            .is_some()
    }

    #[test]
    fn two_conflicting_votes_are_evidence_that_the_rules_accept() {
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
    fn messages_that_are_forged_or_from_strangers_or_too_far_ahead_are_not_kept() {
        let group = TestGroup::of(&[1, 1, 1, 1]);
        let mut watch = MessageWatch::default();
        let [one, other] = [None, Some(VALUE)].map(|value| vote(&group, 2, 7, value));
        let signature = other.1.signature;
        let forged = (one.0, SignedChoice { signature, ..one.1 });
        let stranger = TestGroup::of(&[1, 1, 1, 1, 1]);
        assert!(!hear(&mut watch, &group, &forged));
        assert!(!hear(&mut watch, &group, &vote(&stranger, 4, 7, None)));
        for height in [9, 100] {
            assert!(!hear(&mut watch, &group, &vote(&group, 1, height, None)));
        }
        assert!(watch.heard.is_empty());
    }

    #[test]
    fn only_messages_that_conflict_with_a_decision_are_relayed() {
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
        assert_eq!(watch.decide(7, 0, VALUE), std::slice::from_ref(&nothing));
        // Every message from a round before the deciding one is relayed.
        assert_eq!(watch.decide(7, 1, VALUE).len(), 2);

        // A late message can still complete the evidence, or need relaying.
        assert!(hear(&mut watch, &group, &vote(&group, 1, 7, Some(VALUE))));
        let late = vote(&group, 0, 7, None);
        assert!(!watch.is_news(&late));
        assert!(!hear(&mut watch, &group, &late));
        assert!(watch.is_news(&late));

        assert!(watch.decide(7 + KEPT_HEIGHTS, 0, VALUE).is_empty());
        assert_eq!(watch.heard.len(), 1);
    }

    #[test]
    fn the_messages_kept_from_one_node_are_limited() {
        let group = TestGroup::of(&[1, 1, 1, 1]);
        let mut watch = MessageWatch::default();
        assert!(!hear(&mut watch, &group, &vote(&group, 1, 7, None)));
        let (key, heard) = watch.heard.pop_first().unwrap();
        for round in 0..MAX_PER_NODE as u32 {
            let key = (key.0, key.1, round, key.3);
            watch.heard.insert(key, heard.clone());
        }
        assert!(!hear(&mut watch, &group, &vote(&group, 1, 8, None)));
        assert_eq!(watch.heard.len(), MAX_PER_NODE);
        // A message that was kept before the limit was reached still yields evidence.
        assert!(hear(&mut watch, &group, &vote(&group, 1, 7, Some(VALUE))));
    }
}
