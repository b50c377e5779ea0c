//! The types that Malachite's state machine asks for. It sees values only by their ids, and no signatures.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;

use althing::internal::cluster::proposer_index;
use althing::{Digest, NodeId};
use arc_malachitebft_core_types::{
    self as core, LinearTimeouts, NilOrVal, Round, SignedExtension, VoteType,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EngineContext;

/// Wraps a height, a value's id or a validator's address, so that the engine's traits can be implemented for it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Id<T>(pub(crate) T);

impl<T: fmt::Display> fmt::Display for Id<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl core::Height for Id<u64> {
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

impl core::Value for Id<Digest> {
    type Id = Self;

    fn id(&self) -> Self {
        *self
    }
}

/// A member's index in the scenario.
impl core::Address for Id<usize> {}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Validator {
    pub(crate) member: Id<usize>,
    weight: u64,
}

impl core::Validator<EngineContext> for Validator {
    fn address(&self) -> &Id<usize> {
        &self.member
    }

    fn public_key(&self) -> &() {
        &()
    }

    fn voting_power(&self) -> u64 {
        self.weight
    }
}

/// The validators in the order of their ids, as in a real cluster. The rules never leave a group without members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Validators(Vec<Validator>);

impl Validators {
    /// `ids` has each member's id at its index.
    pub(crate) fn of(weights: &BTreeMap<usize, u64>, ids: &[NodeId]) -> Self {
        let present = weights.iter().map(|(&member, &weight)| Validator {
            member: Id(member),
            weight,
        });
        let mut validators: Vec<Validator> = present.collect();
        validators.sort_by_key(|validator| ids[validator.member.0]);
        Self(validators)
    }

    pub(crate) fn proposer(&self, height: u64, round: u32) -> &Validator {
        &self.0[proposer_index(height, round, self.0.len())]
    }
}

impl core::ValidatorSet<EngineContext> for Validators {
    fn count(&self) -> usize {
        self.0.len()
    }

    fn total_voting_power(&self) -> u64 {
        self.0.iter().map(|validator| validator.weight).sum()
    }

    fn get_by_address(&self, member: &Id<usize>) -> Option<&Validator> {
        self.0.iter().find(|validator| validator.member == *member)
    }

    fn get_by_index(&self, index: usize) -> Option<&Validator> {
        self.0.get(index)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Vote {
    pub(crate) height: Id<u64>,
    pub(crate) round: Round,
    pub(crate) value: NilOrVal<Id<Digest>>,
    pub(crate) kind: VoteType,
    pub(crate) voter: Id<usize>,
}

impl core::Vote<EngineContext> for Vote {
    fn height(&self) -> Id<u64> {
        self.height
    }

    fn round(&self) -> Round {
        self.round
    }

    fn value(&self) -> &NilOrVal<Id<Digest>> {
        &self.value
    }

    fn take_value(self) -> NilOrVal<Id<Digest>> {
        self.value
    }

    fn vote_type(&self) -> VoteType {
        self.kind
    }

    fn validator_address(&self) -> &Id<usize> {
        &self.voter
    }

    // Votes are not extended.
    fn extension(&self) -> Option<&SignedExtension<EngineContext>> {
        None
    }

    fn take_extension(&mut self) -> Option<SignedExtension<EngineContext>> {
        None
    }

    fn extend(self, _: SignedExtension<EngineContext>) -> Self {
        self
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ValueProposal {
    pub(crate) height: Id<u64>,
    pub(crate) round: Round,
    pub(crate) value: Id<Digest>,
    pub(crate) pol_round: Round,
    pub(crate) proposer: Id<usize>,
}

impl core::Proposal<EngineContext> for ValueProposal {
    fn height(&self) -> Id<u64> {
        self.height
    }

    fn round(&self) -> Round {
        self.round
    }

    fn value(&self) -> &Id<Digest> {
        &self.value
    }

    fn take_value(self) -> Id<Digest> {
        self.value
    }

    fn pol_round(&self) -> Round {
        self.pol_round
    }

    fn validator_address(&self) -> &Id<usize> {
        &self.proposer
    }
}

/// Values are not streamed in parts, so a proposal is its own only part.
impl core::ProposalPart<EngineContext> for ValueProposal {
    fn is_first(&self) -> bool {
        true
    }

    fn is_last(&self) -> bool {
        true
    }
}

impl core::SigningScheme for EngineContext {
    type DecodingError = Infallible;
    type Signature = ();
    type PublicKey = ();
    type PrivateKey = ();

    fn decode_signature(_: &[u8]) -> Result<(), Infallible> {
        Ok(())
    }

    fn encode_signature((): &()) -> Vec<u8> {
        Vec::new()
    }

    fn decode_public_key(_: &[u8]) -> Result<(), Infallible> {
        Ok(())
    }

    fn encode_public_key((): &()) -> Vec<u8> {
        Vec::new()
    }
}

impl core::Context for EngineContext {
    type Address = Id<usize>;
    type Height = Id<u64>;
    type ProposalPart = ValueProposal;
    type Proposal = ValueProposal;
    type Validator = Validator;
    type ValidatorSet = Validators;
    type Timeouts = LinearTimeouts;
    type Value = Id<Digest>;
    type Vote = Vote;
    type Extension = ();
    type SigningScheme = Self;

    fn select_proposer<'a>(
        &self,
        set: &'a Validators,
        height: Id<u64>,
        round: Round,
    ) -> &'a Validator {
        set.proposer(height.0, round.as_u32().unwrap_or(0))
    }

    fn new_proposal(
        &self,
        height: Id<u64>,
        round: Round,
        value: Id<Digest>,
        pol_round: Round,
        proposer: Id<usize>,
    ) -> ValueProposal {
        ValueProposal {
            height,
            round,
            value,
            pol_round,
            proposer,
        }
    }

    fn new_prevote(
        &self,
        height: Id<u64>,
        round: Round,
        value: NilOrVal<Id<Digest>>,
        voter: Id<usize>,
    ) -> Vote {
        Vote {
            height,
            round,
            value,
            kind: VoteType::Prevote,
            voter,
        }
    }

    fn new_precommit(
        &self,
        height: Id<u64>,
        round: Round,
        value: NilOrVal<Id<Digest>>,
        voter: Id<usize>,
    ) -> Vote {
        Vote {
            kind: VoteType::Precommit,
            ..self.new_prevote(height, round, value, voter)
        }
    }
}
