//! Statements that members sign.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::action::Action;
use super::kind::Decision;
use super::policy::Policy;
use super::statement::{Statement, StatementContent};
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId, ProposalId};
use crate::values::key::{PublicKey, Signature, SignatureVerifier};
use crate::values::label::{Label, Name, Prose, Title};
use crate::values::slug::Slug;
use crate::values::time::Timestamp;
use crate::values::weight::Weight;

/// The founding of a group. Every founder signs it, and SHA-256 of its bytes is the ledger's id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Founding {
    /// When it was created.
    pub created_at: Timestamp,
    /// The founders.
    pub founders: Vec<Founder>,
    /// The member that writes the ledger.
    pub host: Host,
    /// The group's name.
    pub name: Name,
    /// A unique value, so that two groups with the same founders have different ids.
    pub nonce: Label,
    /// The initial policy.
    pub policy: Policy,
}

/// A founding member. Its id is the hash of its voting key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Founder {
    /// The domain at which it publishes checkpoints.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<Slug>,
    /// The key that its servers use. It never votes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine_key: Option<PublicKey>,
    /// Its name.
    pub name: Slug,
    /// Its roles.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub roles: BTreeSet<Slug>,
    /// The key that votes.
    pub voting_key: PublicKey,
    /// Its weight.
    pub weight: Weight,
}

impl Founder {
    /// The member's id.
    #[must_use]
    pub fn node(&self) -> NodeId {
        NodeId::of_first_key(&self.voting_key)
    }
}

/// A founding with the signatures of all founders.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Genesis {
    /// The signatures, in the order of the founders.
    pub signatures: Vec<Signature>,
    /// The statement that all of them sign.
    pub statement: Statement<Founding>,
}

/// The member that writes the ledger, and its address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Host {
    /// The member.
    pub node: NodeId,
    /// The server's URL, or `None` if there are no replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<Label>,
}

/// A proposal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[doc(alias = "GovernanceProposal")]
pub struct Proposal {
    /// What happens if it passes.
    pub action: Action,
    /// When the proposer created it.
    pub created_at: Timestamp,
    /// The reasons for it. May be empty.
    #[serde(default)]
    pub description: Prose,
    /// The ledger that it is for.
    pub ledger: LedgerId,
    /// Additional, free-form information for voters, which the rules ignore.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub parameters: Map<String, Value>,
    /// The proposing member.
    pub proposer: NodeId,
    /// A one-line summary.
    pub title: Title,
}

/// Returns the hash of a proposal's statement, which ballots refer to.
#[must_use]
pub fn hash_of(proposal: &Statement<Proposal>) -> Digest {
    Digest::of(proposal.as_str().as_bytes())
}

/// Returns a proposal's id. It is derived from the statement's hash, so nobody can claim another proposal's id (CON-5).
#[must_use]
pub fn id_of(hash: &Digest) -> ProposalId {
    let mut short = [0; 16];
    short.copy_from_slice(&hash.as_bytes()[..16]);
    ProposalId::from_uuid(uuid::Builder::from_custom_bytes(short).into_uuid())
}

/// One member's vote (SIGN-5).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Ballot {
    /// When it was signed. A member's latest ballot on a proposal counts.
    pub cast_at: Timestamp,
    /// The decision.
    pub decision: Decision,
    /// The ledger that it is for.
    pub ledger: LedgerId,
    /// The hash of the proposal's statement.
    pub proposal: Digest,
    /// The voter's reason. May be empty.
    #[serde(default)]
    pub rationale: Prose,
    /// The voting member.
    pub voter: NodeId,
}

/// A proposer's withdrawal of its own proposal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Withdrawal {
    /// The ledger that it is for.
    pub ledger: LedgerId,
    /// The hash of the proposal's statement.
    pub proposal: Digest,
    /// The member that proposed it.
    pub proposer: NodeId,
    /// When it was signed.
    pub withdrawn_at: Timestamp,
}

/// A member's keys, with the proof that it holds them (SIGN-6).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MemberKeys {
    /// The key that the member's servers use. It never votes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine_key: Option<PublicKey>,
    /// The member that the keys belong to.
    pub node: NodeId,
    /// The voting key's signature over its [`KeyClaim`].
    pub proof: Signature,
    /// The key that votes.
    pub voting_key: PublicKey,
}

/// A proof of possession, signed by the key itself for one member and ledger (CON-17).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyClaim {
    /// The ledger in which the key is to be registered.
    pub ledger: LedgerId,
    /// The accompanying machine key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine_key: Option<PublicKey>,
    /// The member that the keys belong to.
    pub node: NodeId,
    /// The key.
    pub voting_key: PublicKey,
}

impl MemberKeys {
    /// Returns whether the voting key's holder claims it for this member in `ledger`.
    #[must_use]
    pub fn are_claimed(&self, ledger: LedgerId, verifier: &dyn SignatureVerifier) -> bool {
        let claim = Statement::new(KeyClaim {
            ledger,
            machine_key: self.machine_key.clone(),
            node: self.node,
            voting_key: self.voting_key.clone(),
        });
        claim.is_ok_and(|claim| verifier.verify(&self.voting_key, &claim.message(), &self.proof))
    }
}

/// A member's rotation of its own keys, signed with its current voting key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct KeyRotation {
    /// The new keys.
    pub keys: MemberKeys,
    /// The ledger that it is for.
    pub ledger: LedgerId,
    /// When it was signed.
    pub rotated_at: Timestamp,
}

/// A commitment to the head of one of a member's record logs (SIGN-7).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RecordsAnchor {
    /// When it was signed.
    pub anchored_at: Timestamp,
    /// The ledger that it is for.
    pub ledger: LedgerId,
    /// The member's name for the log.
    pub log: Slug,
    /// The member.
    pub node: NodeId,
    /// The Merkle root of its records.
    pub root: Digest,
    /// The number of records.
    pub size: u64,
}

/// A failover to a new host. It needs signatures from more than half of the weight (SIGN-8).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HostChange {
    /// The new host.
    pub host: Host,
    /// The ledger.
    pub ledger: LedgerId,
    /// The Merkle root of the history that the new host continues.
    pub root: Digest,
    /// The number of entries in that history.
    pub size: u64,
    /// The new host's term, which is higher than all earlier ones.
    pub term: u64,
}

/// A failover, with the signatures collected so far.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HostElection {
    /// The members' signatures, made with their checkpoint keys.
    pub signatures: BTreeMap<NodeId, Signature>,
    /// The statement that they sign.
    pub statement: Statement<HostChange>,
}

macro_rules! statements {
    ($($content:ty, $domain:literal, $max:expr;)*) => {
        $(impl StatementContent for $content {
            const DOMAIN: &'static str = $domain;
            const MAX_BYTES: usize = $max;
        })*
    };
}

statements! {
    Founding, "althing/founding/v1", 512 * 1024;
    Proposal, "althing/proposal/v1", 256 * 1024;
    // In the worst case, the rationale consists of control characters, and JSON escapes each as six bytes.
    Ballot, "althing/ballot/v1", 6 * Prose::MAX_BYTES + 4 * 1024;
    Withdrawal, "althing/withdrawal/v1", 4 * 1024;
    KeyClaim, "althing/key-claim/v1", 16 * 1024;
    KeyRotation, "althing/rotation/v1", 32 * 1024;
    RecordsAnchor, "althing/records/v1", 4 * 1024;
    HostChange, "althing/host/v1", 4 * 1024;
}
