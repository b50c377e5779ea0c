//! The engine's messages in the form that the rules use: [`consensus`](althing::rules::consensus) defines the signed
//! bytes, and two conflicting messages are evidence of equivocation.
//!
//! The ledger id is added because the engine's own messages lack it. Otherwise a vote could be replayed in another
//! cluster that has the same node.

use arc_malachitebft_app_channel::app::types::core::{NilOrVal, Round, VoteType};

use super::signing::SignedByNode;
use super::types::{
    ConsensusProposal, ConsensusVote, EngineMessage, EngineSignature, Height, ValidatorAddress,
    ValueId,
};
use althing::rules::consensus::{ConsensusChoice, ConsensusPlace, ConsensusStep, SignedChoice};
use althing::values::id::LedgerId;

/// A node's choice, with the height, round and step at which it made it.
pub type PlacedChoice = (ConsensusPlace, ConsensusChoice);

/// The consensus step of a kind of vote.
pub const fn step_of(kind: VoteType) -> ConsensusStep {
    match kind {
        VoteType::Prevote => ConsensusStep::Prevote,
        VoteType::Precommit => ConsensusStep::Precommit,
    }
}

// Votes and proposals always have a round. A nil round would be indistinguishable from the highest one.
fn number(round: Round) -> u32 {
    round.as_u32().unwrap_or(u32::MAX)
}

impl ConsensusVote {
    /// The vote as the node's choice in a ledger.
    pub fn choice(&self, ledger: LedgerId) -> PlacedChoice {
        let place = ConsensusPlace {
            height: self.height.0,
            ledger,
            node: self.voter.0,
            round: number(self.round),
            step: step_of(self.kind),
        };
        let value = match &self.value {
            NilOrVal::Nil => None,
            NilOrVal::Val(value) => Some(value.0),
        };
        let earlier_round = None;
        (
            place,
            ConsensusChoice {
                earlier_round,
                value,
            },
        )
    }
}

impl ConsensusProposal {
    /// The proposal as the node's choice in a ledger.
    pub fn choice(&self, ledger: LedgerId) -> PlacedChoice {
        let place = ConsensusPlace {
            height: self.height.0,
            ledger,
            node: self.proposer.0,
            round: number(self.round),
            step: ConsensusStep::Propose,
        };
        let choice = ConsensusChoice {
            earlier_round: self.pol_round.as_u32(),
            value: Some(self.value.0),
        };
        (place, choice)
    }
}

/// The bytes that a signature covers.
pub fn bytes((place, choice): &PlacedChoice) -> Vec<u8> {
    place.message(choice)
}

/// A received message, in the form used to detect equivocation.
pub fn signed_choice(ledger: LedgerId, message: &EngineMessage) -> (ConsensusPlace, SignedChoice) {
    let ((place, choice), EngineSignature(signature)) = match message {
        EngineMessage::Vote(vote) => (vote.message.choice(ledger), &vote.signature),
        EngineMessage::Proposal(it) => (it.message.choice(ledger), &it.signature),
    };
    let said = SignedChoice {
        earlier_round: choice.earlier_round,
        signature: signature.clone(),
        value: choice.value,
    };
    (place, said)
}

/// The reverse of [`signed_choice`]. Returns `None` for a proposal without a value.
pub(crate) fn of_choice((place, said): (ConsensusPlace, SignedChoice)) -> Option<EngineMessage> {
    let (height, round) = (Height(place.height), Round::new(place.round));
    let (node, value) = (ValidatorAddress(place.node), said.value.map(ValueId));
    let signature = EngineSignature(said.signature);

    let kind = match place.step {
        ConsensusStep::Prevote => VoteType::Prevote,
        ConsensusStep::Precommit => VoteType::Precommit,
        ConsensusStep::Propose => {
            let proposal = ConsensusProposal {
                height,
                round,
                value: value?,
                pol_round: said.earlier_round.map_or(Round::Nil, Round::new),
                proposer: node,
            };
            return Some(EngineMessage::Proposal(SignedByNode::new(
                proposal, signature,
            )));
        }
    };

    let vote = ConsensusVote {
        height,
        round,
        value: value.map_or(NilOrVal::Nil, NilOrVal::Val),
        kind,
        voter: node,
    };
    Some(EngineMessage::Vote(SignedByNode::new(vote, signature)))
}
