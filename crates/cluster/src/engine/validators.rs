//! The members of a group as the engine's validators.

use arc_malachitebft_app_channel::app::types::core::{self as core, Round, VotingPower};

use super::types::{AlthingContext, Height, ValidatorAddress};
use althing::State;
use althing::internal::cluster::proposer_index;
use althing::internal::quorum;
use althing::values::key::PublicKey;

/// A validator's address, voting key and weight.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Validator {
    address: ValidatorAddress,
    key: PublicKey,
    weight: u64,
}

impl core::Validator<AlthingContext> for Validator {
    fn address(&self) -> &ValidatorAddress {
        &self.address
    }

    fn public_key(&self) -> &PublicKey {
        &self.key
    }

    fn voting_power(&self) -> VotingPower {
        self.weight
    }
}

/// The members of a group, in the order of their ids.
///
/// Members that equivocated are included: less than a third of the weight does no harm, and excluding them would shift
/// power to the others without a vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValidatorSet {
    validators: Vec<Validator>,
    total: u64,
}

impl ValidatorSet {
    /// The validators of the height after `state` in the first protocol: all members.
    pub fn of(state: &State) -> Self {
        Self::under(state, false)
    }

    /// The validators of the height after `state`. With `uses_role`, as in the second protocol, a role can name them.
    pub(crate) fn under(state: &State, uses_role: bool) -> Self {
        let members = match uses_role {
            true => quorum::validators(state),
            false => state.members.iter().collect(),
        };
        let members = members.into_iter().filter_map(|(node, member)| {
            Some(Validator {
                address: ValidatorAddress(node),
                key: member.voting_key()?.clone(),
                weight: member.weight.get(),
            })
        });
        let mut validators: Vec<Validator> = members.collect();
        validators.sort_by_key(|validator| validator.address);
        Self {
            total: validators.iter().map(|validator| validator.weight).sum(),
            validators,
        }
    }

    /// A node's key, if it is a validator.
    pub fn key_of(&self, address: &ValidatorAddress) -> Option<&PublicKey> {
        self.find(address).map(|validator| &validator.key)
    }

    /// A node's weight; 0 if it is not a validator.
    pub fn weight_of(&self, address: &ValidatorAddress) -> u64 {
        self.find(address).map_or(0, |validator| validator.weight)
    }

    /// The total weight.
    pub const fn total(&self) -> u64 {
        self.total
    }

    /// The proposer, chosen round-robin in the order of the ids.
    ///
    /// # Panics
    /// If the set is empty, which the rules don't allow.
    pub fn proposer(&self, height: Height, round: Round) -> &Validator {
        let round = round.as_u32().unwrap_or(0);
        &self.validators[proposer_index(height.0, round, self.validators.len())]
    }

    fn find(&self, address: &ValidatorAddress) -> Option<&Validator> {
        let found = (self.validators).binary_search_by_key(address, |validator| validator.address);
        found.ok().and_then(|index| self.validators.get(index))
    }
}

impl core::ValidatorSet<AlthingContext> for ValidatorSet {
    fn count(&self) -> usize {
        self.validators.len()
    }

    fn total_voting_power(&self) -> VotingPower {
        self.total
    }

    fn get_by_address(&self, address: &ValidatorAddress) -> Option<&Validator> {
        self.find(address)
    }

    fn get_by_index(&self, index: usize) -> Option<&Validator> {
        self.validators.get(index)
    }
}
