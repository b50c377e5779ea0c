//! Althing's types for the engine: values are identified by their hash, validators are the group's members, and voting
//! power is weight.

use std::fmt;

use arc_malachitebft_app_channel::app::types::SignedConsensusMsg;
use arc_malachitebft_app_channel::app::types::core::{
    self as core, LinearTimeouts, NilOrVal, Round, SignedExtension, SignedMessage, VoteType,
};
use borsh::{BorshDeserialize, BorshSerialize};

use super::validators::{Validator, ValidatorSet};
use crate::error::ClusterError;
use althing::values::digest::Digest;
use althing::values::id::NodeId;
use althing::values::key::{PublicKey, Signature};

/// A height of the cluster, from 1. One value is decided at each.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Height(pub u64);

impl fmt::Display for Height {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl core::Height for Height {
    const ZERO: Self = Self(0);
    const INITIAL: Self = Self(1);

    fn increment_by(&self, n: u64) -> Self {
        Self(self.0.saturating_add(n))
    }

    fn decrement_by(&self, n: u64) -> Option<Self> {
        self.0.checked_sub(n).map(Self)
    }

    fn as_u64(&self) -> u64 {
        self.0
    }
}

/// A value's id in votes: the hash of its text. The engine sees nothing else of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ValueId(pub Digest);

impl fmt::Display for ValueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl core::Value for ValueId {
    type Id = Self;

    fn id(&self) -> Self {
        *self
    }
}

/// A validator's address: the id of the member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ValidatorAddress(pub NodeId);

impl fmt::Display for ValidatorAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl core::Address for ValidatorAddress {}

/// A vote for a value, or for none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsensusVote {
    /// The height.
    pub height: Height,
    /// The round.
    pub round: Round,
    /// The value.
    pub value: NilOrVal<ValueId>,
    /// Prevote or precommit.
    pub kind: VoteType,
    /// The member that claims to have signed it.
    pub voter: ValidatorAddress,
}

impl core::Vote<AlthingContext> for ConsensusVote {
    fn height(&self) -> Height {
        self.height
    }

    fn round(&self) -> Round {
        self.round
    }

    fn value(&self) -> &NilOrVal<ValueId> {
        &self.value
    }

    fn take_value(self) -> NilOrVal<ValueId> {
        self.value
    }

    fn vote_type(&self) -> VoteType {
        self.kind
    }

    fn validator_address(&self) -> &ValidatorAddress {
        &self.voter
    }

    // Votes are not extended.
    fn extension(&self) -> Option<&SignedExtension<AlthingContext>> {
        None
    }

    fn take_extension(&mut self) -> Option<SignedExtension<AlthingContext>> {
        None
    }

    fn extend(self, _: SignedExtension<AlthingContext>) -> Self {
        self
    }
}

/// A node's proposal of a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsensusProposal {
    /// The height.
    pub height: Height,
    /// The round.
    pub round: Round,
    /// The value.
    pub value: ValueId,
    /// The proof-of-lock round, in which more than two thirds prevoted for the value; nil if there is none.
    pub pol_round: Round,
    /// The member that claims to have signed it.
    pub proposer: ValidatorAddress,
}

impl core::Proposal<AlthingContext> for ConsensusProposal {
    fn height(&self) -> Height {
        self.height
    }

    fn round(&self) -> Round {
        self.round
    }

    fn value(&self) -> &ValueId {
        &self.value
    }

    fn take_value(self) -> ValueId {
        self.value
    }

    fn pol_round(&self) -> Round {
        self.pol_round
    }

    fn validator_address(&self) -> &ValidatorAddress {
        &self.proposer
    }
}

/// A signed vote or proposal.
pub type EngineMessage = SignedConsensusMsg<AlthingContext>;

/// The text of a proposed value, with its proposal. The proposer signs it, so that nobody else can fill a node's memory
/// with values.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct SignedValue {
    /// The proposal.
    pub proposal: SignedMessage<AlthingContext, ConsensusProposal>,
    /// The text, not yet parsed.
    pub text: String,
}

/// Data that is gossiped alongside the votes.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum ValuePart {
    /// A proposed value.
    Value(SignedValue),
    /// A command, forwarded for the next proposer.
    Command(String),
    /// Another node's message that conflicts with a decision, relayed to detect equivocation.
    Heard(EngineMessage),
}

/// Values are not streamed in parts, so each message is both the first and the last.
impl core::ProposalPart<AlthingContext> for ValuePart {
    fn is_first(&self) -> bool {
        true
    }

    fn is_last(&self) -> bool {
        true
    }
}

/// A signature in the engine's messages: that of a member's voting key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct EngineSignature(pub Signature);

/// The signature scheme of the engine's messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignatureScheme;

impl core::SigningScheme for SignatureScheme {
    type DecodingError = ClusterError;
    type Signature = EngineSignature;
    type PublicKey = PublicKey;
    // The engine never sees a private key, because it asks the signer.
    type PrivateKey = ();

    fn decode_signature(bytes: &[u8]) -> Result<EngineSignature, ClusterError> {
        let signature =
            Signature::new(bytes).map_err(|error| ClusterError::new("cluster.signature", error))?;
        Ok(EngineSignature(signature))
    }

    fn encode_signature(signature: &EngineSignature) -> Vec<u8> {
        signature.0.as_bytes().to_vec()
    }

    fn decode_public_key(_: &[u8]) -> Result<PublicKey, ClusterError> {
        Err(ClusterError::new(
            "cluster.key",
            "keys come from the ledger alone",
        ))
    }

    fn encode_public_key(key: &PublicKey) -> Vec<u8> {
        key.as_bytes().to_vec()
    }
}

/// The engine's context for Althing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AlthingContext;

impl core::Context for AlthingContext {
    type Address = ValidatorAddress;
    type Height = Height;
    type ProposalPart = ValuePart;
    type Proposal = ConsensusProposal;
    type Validator = Validator;
    type ValidatorSet = ValidatorSet;
    type Timeouts = LinearTimeouts;
    type Value = ValueId;
    type Vote = ConsensusVote;
    type Extension = ();
    type SigningScheme = SignatureScheme;

    fn select_proposer<'a>(
        &self,
        validator_set: &'a ValidatorSet,
        height: Height,
        round: Round,
    ) -> &'a Validator {
        validator_set.proposer(height, round)
    }

    fn new_proposal(
        &self,
        height: Height,
        round: Round,
        value: ValueId,
        pol_round: Round,
        proposer: ValidatorAddress,
    ) -> ConsensusProposal {
        ConsensusProposal {
            height,
            round,
            value,
            pol_round,
            proposer,
        }
    }

    fn new_prevote(
        &self,
        height: Height,
        round: Round,
        value: NilOrVal<ValueId>,
        voter: ValidatorAddress,
    ) -> ConsensusVote {
        ConsensusVote {
            height,
            round,
            value,
            kind: VoteType::Prevote,
            voter,
        }
    }

    fn new_precommit(
        &self,
        height: Height,
        round: Round,
        value: NilOrVal<ValueId>,
        voter: ValidatorAddress,
    ) -> ConsensusVote {
        ConsensusVote {
            kind: VoteType::Precommit,
            ..self.new_prevote(height, round, value, voter)
        }
    }
}
