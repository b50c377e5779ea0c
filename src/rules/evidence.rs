//! Evidence that a member contradicted itself, for anybody to check alone.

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

/// Something that a member signed and that time can't explain (CON-11).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Evidence {
    /// Two ballots for one instant.
    Ballots(ContradictingBallots),
    /// Two messages in one place of consensus.
    Consensus(ConsensusEquivocation),
    /// Two histories, shown by the host.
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

    /// The ledger that both are of.
    #[must_use]
    pub const fn ledger(&self) -> LedgerId {
        match self {
            Self::Ballots(found) => found.first.content().ledger,
            Self::Consensus(found) => found.ledger,
            Self::Heads(found) => found.origin.ledger,
        }
    }

    /// The place in which a member says one thing.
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

    /// Returns whether it is written in its one order, and nobody who follows the rules signs both.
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

    /// Returns whether each of the two signatures is one of these keys'. A member may have changed its key between.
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

/// A place in which a member says one thing. Evidence of each is recorded once (EVID-4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum EvidencePlace {
    /// A ballot on a proposal at an instant.
    Ballot {
        /// The instant.
        cast_at: Timestamp,
        /// The hash of the proposal's statement.
        proposal: Digest,
    },
    /// A height of consensus.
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

/// Two different ballots of one member on one proposal at one instant (EVID-1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ContradictingBallots {
    /// One ballot: the one whose text comes first.
    pub first: Signed<Ballot>,
    /// The other.
    pub second: Signed<Ballot>,
}

impl ContradictingBallots {
    /// Two ballots in the order of their texts; `None` where they don't contradict each other.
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

/// Two tree heads of one ledger that claim to be signed by one node and can't both be true (EVID-2).
///
/// Either both have one size and different roots. Or `divergence` shows that the tree of the larger
/// one began with other entries than the smaller one says: a root over so many entries that a
/// consistency proof leads from to the larger one's, and that is not the smaller one's. Whoever could
/// also show that the smaller one's root leads there would have two trees of the same shape with
/// different nodes and one root: a collision of SHA-256. So nobody can, the signer neither.
///
/// Unverified until the rules have checked both signatures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ContradictingHeads {
    /// The proof that the larger tree does not continue the smaller one; none for equal sizes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub divergence: Option<TreeDivergence>,
    /// The smaller head; of two of one size the one whose root comes first.
    pub first: SignedHead,
    /// The node that signed both.
    pub node: NodeId,
    /// The ledger that both are of.
    pub origin: LedgerOrigin,
    /// The larger head.
    pub second: SignedHead,
}

/// The beginning of the larger of two trees.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TreeDivergence {
    /// The consistency proof from the smaller size to the larger one.
    pub path: Vec<Digest>,
    /// The root over the larger tree's first entries, as many as the smaller tree has.
    pub root: Digest,
}

/// A tree head and a node's signature under it.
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
    /// The same evidence in its one order.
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

    /// Returns whether the two heads can't both be true. The heads must be in order.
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

    /// Returns whether each of the signatures is one of these keys'. A node may have changed its key
    /// between the two.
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
