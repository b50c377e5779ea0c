//! Short ways to found a group, propose and vote.

mod founding;
mod proposal;

use std::fmt::Display;
use std::str::FromStr;
use std::sync::Arc;

use crate::keys::{KeyStore, KeyStoreError};
use crate::ledger::signing::{JournaledKey, SignError};
use crate::ledger::{Ledger, LedgerError};
use crate::rules::kind::Decision;
use crate::rules::state::ProposalStatus;
use crate::rules::statements::{hash_of, id_of};
use crate::rules::{Command, Refusal, State};
use crate::values::id::ProposalId;
use crate::values::key::KeyAlgorithm;
use crate::values::time::Timestamp;
pub use founding::{FounderBuilder, FoundingBuilder};
pub use proposal::ProposalBuilder;

/// Why a founding, proposal or vote could not be built, signed or recorded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StatementFailure {
    /// A value given to a builder is invalid.
    #[error("invalid {field}: {reason}")]
    #[non_exhaustive]
    Invalid {
        /// The value's name.
        field: &'static str,
        /// What is wrong with it.
        reason: String,
    },
    /// The key could not be created or loaded.
    #[error(transparent)]
    Key(#[from] KeyStoreError),
    /// The statement could not be signed.
    #[error(transparent)]
    Sign(#[from] SignError),
    /// The ledger refused the statement or could not record it.
    #[error(transparent)]
    Ledger(#[from] Arc<LedgerError>),
    /// The approvals given to [`Group::pass`](crate::Group::pass) did not pass the proposal at once.
    #[error("these approvals did not pass the proposal at once; its status is {status}")]
    #[non_exhaustive]
    NotPassed {
        /// The proposal, which stays in the ledger.
        proposal: ProposalId,
        /// Its status after the approvals.
        status: ProposalStatus,
    },
}

impl StatementFailure {
    /// The stable error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Invalid { .. } => "statement.malformed",
            Self::Key(error) => error.code(),
            Self::Sign(error) => error.code(),
            Self::Ledger(error) => error.code(),
            Self::NotPassed { .. } => "proposal.not-passed",
        }
    }
}

pub(crate) fn invalid(field: &'static str, reason: impl Display) -> StatementFailure {
    StatementFailure::Invalid {
        field,
        reason: reason.to_string(),
    }
}

pub(crate) fn parse<T: FromStr<Err: Display>>(
    field: &'static str,
    text: &str,
) -> Result<T, StatementFailure> {
    text.parse()
        .map_err(|error| invalid(field, format_args!("{error} (got \"{text:.80}\")")))
}

impl KeyStore {
    /// Creates an ML-DSA-65 key without a passphrase and opens it for signing.
    ///
    /// # Errors
    /// If the name is invalid or taken, or the key cannot be stored.
    pub fn create_signer(&self, name: &str) -> Result<JournaledKey, StatementFailure> {
        self.create(name, KeyAlgorithm::default(), None)?;
        self.signer(name)
    }

    /// Opens a key without a passphrase for signing. For an encrypted key, pass the result of
    /// [`load`](Self::load) to [`JournaledKey::open`].
    ///
    /// # Errors
    /// If the key is missing or encrypted, or its journal cannot be opened.
    pub fn signer(&self, name: &str) -> Result<JournaledKey, StatementFailure> {
        let key = self.load(name, || Ok(None))?;
        Ok(JournaledKey::open(key, self.dir()).map_err(SignError::from)?)
    }
}

impl Ledger {
    /// Prefer `Node::propose`, or [`Group::propose`](crate::Group::propose) in memory. Signs and records a proposal.
    /// Proposing does not count as approving.
    ///
    /// # Errors
    /// If the proposal is invalid, the key is not a member's, or [`submit`](Self::submit) fails.
    pub fn propose(
        &self,
        key: &JournaledKey,
        proposal: ProposalBuilder,
    ) -> Result<ProposalId, StatementFailure> {
        let (state, now) = self.state_and_time()?;
        let signed = key.propose(proposal.build()?, &state, now)?;
        let id = id_of(&hash_of(&signed.statement));
        self.submit(Command::Propose(signed))?;
        Ok(id)
    }

    /// Prefer `Node::vote`, or [`Group::vote`](crate::Group::vote) in memory. Signs and records a ballot, and returns
    /// the proposal's status afterwards. `rationale` may be empty.
    ///
    /// # Errors
    /// If the proposal is unknown, the key may not vote on it, or [`submit`](Self::submit) fails.
    pub fn vote(
        &self,
        key: &mut JournaledKey,
        proposal: ProposalId,
        decision: Decision,
        rationale: &str,
    ) -> Result<ProposalStatus, StatementFailure> {
        let unknown = || SignError::from(Refusal::UnknownProposal);
        let (state, now) = self.state_and_time()?;
        let found = state.proposals.get(proposal).ok_or_else(unknown)?;
        let ballot = key.vote(
            (decision, parse("rationale", rationale)?),
            found,
            &state,
            now,
        )?;
        self.submit(Command::Vote(ballot))?;
        Ok(self
            .state()?
            .proposals
            .get(proposal)
            .ok_or_else(unknown)?
            .status)
    }

    fn state_and_time(&self) -> Result<(Arc<State>, Timestamp), Arc<LedgerError>> {
        let state = self.state()?;
        let now = (self.options().clock)().max(state.now);
        Ok((state, now))
    }
}
