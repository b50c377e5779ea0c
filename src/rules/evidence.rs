//! Self-contained evidence that a member equivocated, which anyone can verify.

use serde::{Deserialize, Serialize};

use super::consensus::ConsensusEquivocation;
use super::statement::Signed;
use super::statements::Ballot;
use super::tree_head::{Cosignature, LedgerOrigin, TreeHead};
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId};
use crate::values::key::{PublicKey, Signature, SignatureVerifier};
use crate::values::merkle::{ConsistencyProof, TreeRoot};
use crate::values::time::Timestamp;

/// Two conflicting statements from one member that a change of mind cannot explain (CON-11).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Evidence {
    /// Two ballots with the same timestamp.
    Ballots(ContradictingBallots),
    /// Two consensus messages in the same slot.
    Consensus(ConsensusEquivocation),
    /// Two conflicting histories, both signed by the host.
    Heads(ContradictingHeads),
}

impl Evidence {
    /// The member that signed both.
    #[must_use]
    pub const fn node(&self) -> NodeId {
        match self {
            Self::Ballots(found) => found.first.content().voter,
            Self::Consensus(found) => found.node,
            Self::Heads(found) => found.node,
        }
    }

    /// The ledger of both statements.
    #[must_use]
    pub const fn ledger(&self) -> LedgerId {
        match self {
            Self::Ballots(found) => found.first.content().ledger,
            Self::Consensus(found) => found.ledger,
            Self::Heads(found) => found.origin.ledger,
        }
    }

    /// The slot in which the statements conflict.
    #[must_use]
    pub const fn place(&self) -> EvidencePlace {
        match self {
            Self::Ballots(found) => {
                let ballot = found.first.content();
                EvidencePlace::Ballot {
                    cast_at: ballot.cast_at,
                    proposal: ballot.proposal,
                }
            }
            Self::Consensus(found) => EvidencePlace::Consensus {
                height: found.height,
            },
            Self::Heads(found) => EvidencePlace::Head {
                term: found.origin.term,
            },
        }
    }

    /// Returns whether the statements conflict and are in canonical order.
    #[must_use]
    pub fn is_contradiction(&self) -> bool {
        match self {
            Self::Ballots(found) => {
                let again = ContradictingBallots::of(found.first.clone(), found.second.clone());
                again.as_ref() == Some(found)
            }
            Self::Consensus(found) => found.clone().ordered() == *found && found.is_contradiction(),
            Self::Heads(found) => found.clone().ordered() == *found && found.is_contradiction(),
        }
    }

    /// Returns whether each signature was made with one of the keys. The member may have rotated its key in between.
    #[must_use]
    pub fn is_signed_by(&self, keys: &[&PublicKey], verifier: &dyn SignatureVerifier) -> bool {
        match self {
            Self::Ballots(found) => [&found.first, &found.second].into_iter().all(|ballot| {
                let mut keys = keys.iter();
                keys.any(|key| ballot.is_signed_by(key, verifier))
            }),
            Self::Consensus(found) => found.is_signed_by(keys, verifier),
            Self::Heads(found) => found.is_signed_by(keys, verifier),
        }
    }
}

/// A slot in which a member may sign only one statement. Evidence is recorded once per slot (EVID-4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum EvidencePlace {
    /// A ballot on one proposal with one timestamp.
    Ballot {
        /// The timestamp.
        cast_at: Timestamp,
        /// The hash of the proposal's statement.
        proposal: Digest,
    },
    /// A consensus height.
    Consensus {
        /// The height.
        height: u64,
    },
    /// The history that a host writes.
    Head {
        /// Its term.
        term: u64,
    },
}

/// Two different ballots from one member, on the same proposal and with the same timestamp (EVID-1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ContradictingBallots {
    /// The ballot whose text sorts first.
    pub first: Signed<Ballot>,
    /// The other.
    pub second: Signed<Ballot>,
}

impl ContradictingBallots {
    /// Puts two ballots in canonical order. Returns `None` if they don't conflict.
    #[must_use]
    pub fn of(one: Signed<Ballot>, other: Signed<Ballot>) -> Option<Self> {
        let place = |it: &Ballot| (it.ledger, it.proposal, it.voter, it.cast_at);
        if place(one.content()) != place(other.content()) || one.statement == other.statement {
            return None;
        }
        let (first, second) = if one.statement.as_str() < other.statement.as_str() {
            (one, other)
        } else {
            (other, one)
        };
        Some(Self { first, second })
    }
}

/// Two conflicting tree heads of one ledger, both attributed to one node (EVID-2).
///
/// Either they have the same size and different roots, or `divergence` proves that the larger tree has a prefix of the
/// smaller size with a different root. Proving that the smaller root is also a prefix would require a SHA-256
/// collision.
///
/// The evidence is unverified until the rules have checked both signatures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ContradictingHeads {
    /// The proof that the larger tree does not extend the smaller one, or `None` for equal sizes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub divergence: Option<TreeDivergence>,
    /// The smaller head or, for equal sizes, the one whose root sorts first.
    pub first: SignedHead,
    /// The node that signed both.
    pub node: NodeId,
    /// The ledger and term of both heads.
    pub origin: LedgerOrigin,
    /// The larger head.
    pub second: SignedHead,
}

/// A prefix of the larger of two trees.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TreeDivergence {
    /// The consistency proof from the smaller size to the larger one.
    pub path: Vec<Digest>,
    /// The root of the larger tree's prefix that has the size of the smaller tree.
    pub root: Digest,
}

/// A tree head with a node's signature.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SignedHead {
    /// When it was signed, in seconds since 1970.
    pub posix_seconds: u64,
    /// The root.
    pub root: Digest,
    /// The signature.
    pub signature: Signature,
    /// The number of entries.
    pub size: u64,
}

impl SignedHead {
    const fn tree(&self) -> TreeRoot {
        TreeRoot {
            size: self.size,
            root: self.root,
        }
    }
}

impl ContradictingHeads {
    /// Returns the same evidence in canonical order.
    #[must_use]
    pub fn ordered(self) -> Self {
        let place = |head: &SignedHead| (head.size, head.root);
        if place(&self.first) <= place(&self.second) {
            return self;
        }
        Self {
            first: self.second,
            second: self.first,
            ..self
        }
    }

    /// Returns whether the two heads conflict. They must be in canonical order.
    #[must_use]
    pub fn is_contradiction(&self) -> bool {
        let (first, second) = (self.first.tree(), self.second.tree());
        match &self.divergence {
            None => first.size == second.size && first.root != second.root,
            Some(found) => {
                let began = TreeRoot {
                    root: found.root,
                    ..first
                };
                let proof = ConsistencyProof::new(first.size, second.size, found.path.clone());
                first.size < second.size
                    && began.root != first.root
                    && proof.is_ok_and(|proof| proof.proves(&began, &second))
            }
        }
    }

    /// Returns whether each signature was made with one of the keys. The node may have rotated its key in between.
    #[must_use]
    pub fn is_signed_by(&self, keys: &[&PublicKey], verifier: &dyn SignatureVerifier) -> bool {
        [&self.first, &self.second].into_iter().all(|signed| {
            let head = TreeHead {
                origin: self.origin,
                tree: signed.tree(),
            };
            let cosignature = Cosignature {
                signer: self.node,
                posix_seconds: signed.posix_seconds,
                signature: signed.signature.clone(),
            };
            let mut keys = keys.iter();
            keys.any(|key| head.is_signed_by(&cosignature, key, verifier))
        })
    }
}
