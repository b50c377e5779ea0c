//! Signing and checking the engine's messages with the nodes' own keys.

use std::sync::Arc;

use arc_malachitebft_app_channel::app::types::core::{
    NilOrVal, Round, SignedMessage, ValidatorProof, VoteExtensionScope,
};
use arc_malachitebft_signing::{Error, Signer, VerificationResult, Verifier};
use async_trait::async_trait;
use parking_lot::Mutex;

use super::message::{self, PlacedChoice};
use super::types::{
    AlthingContext, ConsensusProposal, ConsensusVote, EngineSignature, Height, ValueId,
};
use crate::error::ClusterError;
use althing::internal::keys::{ConsensusJournal, ConsensusSlot};
use althing::keys::{JournalError, MlDsaVerifier, SigningKey};
use althing::rules::consensus::ConsensusStep;
use althing::values::digest::Digest;
use althing::values::id::LedgerId;
use althing::values::key::{PublicKey, Signature, SignatureVerifier as _};

/// Checks consensus messages of one ledger.
#[derive(Debug, Clone, Copy)]
pub(super) struct ConsensusVerifier(pub LedgerId);

/// Returns whether `key` made this signature on a vote or proposal.
pub fn is_signed(choice: &PlacedChoice, signature: &Signature, key: &PublicKey) -> bool {
    MlDsaVerifier.verify(key, &message::bytes(choice), signature)
}

#[async_trait]
impl Verifier<AlthingContext> for ConsensusVerifier {
    async fn verify_signed_vote(
        &self,
        vote: &ConsensusVote,
        signature: &EngineSignature,
        key: &PublicKey,
    ) -> Result<VerificationResult, Error> {
        let is_good = is_signed(&vote.choice(self.0), &signature.0, key);
        Ok(VerificationResult::from_bool(is_good))
    }

    async fn verify_signed_proposal(
        &self,
        proposal: &ConsensusProposal,
        signature: &EngineSignature,
        key: &PublicKey,
    ) -> Result<VerificationResult, Error> {
        let is_good = is_signed(&proposal.choice(self.0), &signature.0, key);
        Ok(VerificationResult::from_bool(is_good))
    }

    async fn verify_signed_vote_extension(
        &self,
        _: &VoteExtensionScope<AlthingContext>,
        (): &(),
        _: &EngineSignature,
        _: &PublicKey,
    ) -> Result<VerificationResult, Error> {
        Ok(VerificationResult::Invalid)
    }

    async fn verify_validator_proof(
        &self,
        _: &ValidatorProof<AlthingContext>,
    ) -> Result<VerificationResult, Error> {
        Ok(VerificationResult::Invalid)
    }
}

/// A message with the signature of its node.
pub type SignedByNode<T> = SignedMessage<AlthingContext, T>;

/// Looks up the private key for a public key.
pub type FindKey = Box<dyn Fn(&PublicKey) -> Result<SigningKey, ClusterError> + Send>;

/// A node's key and the journal of what it has signed.
pub struct ConsensusSigner {
    ledger: LedgerId,
    key: SigningKey,
    journal: ConsensusJournal,
    keys: FindKey,
}

impl std::fmt::Debug for ConsensusSigner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ConsensusSigner")
            .field("key", &self.key)
            .finish_non_exhaustive()
    }
}

/// The error for vote extensions and validator proofs, which this node never signs.
fn not_signed() -> Error {
    Error::from_source(ClusterError::new(
        "cluster.signature",
        "this is never signed",
    ))
}

impl ConsensusSigner {
    /// Signs for `ledger` with `key`. `keys` looks up the new private key after a rotation.
    pub fn new(
        ledger: LedgerId,
        key: SigningKey,
        journal: ConsensusJournal,
        keys: FindKey,
    ) -> Self {
        Self {
            ledger,
            key,
            journal,
            keys,
        }
    }

    /// Switches to the member's current voting key. If its private key is missing, the node keeps the old one, whose
    /// votes no longer count.
    pub fn follow(&mut self, registered: &PublicKey) {
        if self.key.public_key() == registered {
            return;
        }
        match (self.keys)(registered) {
            Ok(key) => self.key = key,
            Err(error) => tracing::warn!("this node's votes do not count: {error}"),
        }
    }

    /// Returns whether this node could [`follow`](Self::follow) a rotation to `key`.
    pub fn has_key(&self, key: &PublicKey) -> bool {
        (self.keys)(key).is_ok()
    }

    /// The value that this node proposed at a height and round.
    pub fn proposed(&self, height: u64, round: Round) -> Option<ValueId> {
        let record = (self.journal).recorded(&slot(height, round, ConsensusStep::Propose))?;
        let (id, _) = record.intent.split_once(' ')?;
        id.parse().ok().map(ValueId)
    }

    /// The height until which this node must not vote, given its next height `next`. If it has signed at a later
    /// height, or precommitted a value at this one and lost the engine's log, it no longer knows which value it is
    /// locked on.
    pub fn watches_until(&self, next: Height, has_log: bool) -> Option<u64> {
        let signed = self.journal.height()?;
        let is_bound = (self.journal.records())
            .any(|(step, intent)| step == ConsensusStep::Precommit && intent != NIL);
        let until = if is_bound { signed + 1 } else { signed };
        let remembers = signed == next.0 && has_log;
        (until > next.0 && !remembers).then_some(until)
    }

    /// Signs a vote at most once. If the node has already voted at this height, round and step, that vote is returned
    /// even if it differs, to prevent equivocation. Nothing more is signed for earlier heights.
    pub fn vote(
        &mut self,
        vote: ConsensusVote,
    ) -> Result<SignedByNode<ConsensusVote>, JournalError> {
        let slot = slot(vote.height.0, vote.round, message::step_of(vote.kind));
        let vote = match self.journal.recorded(&slot) {
            Some(record) => ConsensusVote {
                value: value_said(&record.intent).unwrap_or(vote.value),
                ..vote
            },
            None => vote,
        };
        let intent = match &vote.value {
            NilOrVal::Nil => NIL.to_owned(),
            NilOrVal::Val(id) => id.0.to_string(),
        };
        let message = message::bytes(&vote.choice(self.ledger));
        let signature = (self.journal).sign_once(&self.key, slot, &intent, &message)?;
        Ok(SignedByNode::new(vote, EngineSignature(signature)))
    }

    /// Signs a proposal at most once; `already-signed` if the node has proposed another value in that round.
    pub fn proposal(
        &mut self,
        proposal: ConsensusProposal,
    ) -> Result<SignedByNode<ConsensusProposal>, JournalError> {
        let slot = slot(proposal.height.0, proposal.round, ConsensusStep::Propose);
        let earlier = proposal.pol_round.as_i64();
        let intent = format!("{} {earlier}", proposal.value);
        let message = message::bytes(&proposal.choice(self.ledger));
        let signature = (self.journal).sign_once(&self.key, slot, &intent, &message)?;
        Ok(SignedByNode::new(proposal, EngineSignature(signature)))
    }
}

const NIL: &str = "nil";

fn value_said(intent: &str) -> Option<NilOrVal<ValueId>> {
    if intent == NIL {
        return Some(NilOrVal::Nil);
    }
    let digest: Digest = intent.parse().ok()?;
    Some(NilOrVal::Val(ValueId(digest)))
}

fn slot(height: u64, round: Round, step: ConsensusStep) -> ConsensusSlot {
    ConsensusSlot {
        height,
        round: round.as_u32().unwrap_or(u32::MAX),
        step,
    }
}

/// A node's signer, shared between the engine and the application.
#[derive(Debug, Clone)]
pub struct SharedSigner(Arc<Mutex<ConsensusSigner>>);

impl SharedSigner {
    /// Shares a signer.
    pub fn new(signer: ConsensusSigner) -> Self {
        Self(Arc::new(Mutex::new(signer)))
    }

    /// Uses the signer.
    pub fn with<T>(&self, action: impl FnOnce(&mut ConsensusSigner) -> T) -> T {
        // The journal on disk says what was signed, whatever a panicking thread left in memory.
        action(&mut self.0.lock())
    }
}

#[async_trait]
impl Signer<AlthingContext> for SharedSigner {
    async fn sign_vote(&self, vote: ConsensusVote) -> Result<SignedByNode<ConsensusVote>, Error> {
        self.with(|signer| signer.vote(vote))
            .map_err(Error::from_source)
    }

    async fn sign_proposal(
        &self,
        proposal: ConsensusProposal,
    ) -> Result<SignedByNode<ConsensusProposal>, Error> {
        self.with(|signer| signer.proposal(proposal))
            .map_err(Error::from_source)
    }

    async fn sign_vote_extension(
        &self,
        _: VoteExtensionScope<AlthingContext>,
        (): (),
    ) -> Result<SignedByNode<()>, Error> {
        Err(not_signed())
    }

    async fn sign_validator_proof(
        &self,
        _: Vec<u8>,
        _: Vec<u8>,
    ) -> Result<ValidatorProof<AlthingContext>, Error> {
        Err(not_signed())
    }
}
