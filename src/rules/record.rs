//! Commitments to the state, which let a receipt prove a grant without the history (RCPT-1).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::State;
use super::action::{FreezeTarget, GrantTerms};
use super::grants::Grant;
use super::kind::GrantKind;
use super::proposals::Proposals;
use crate::values::canonical::canonicalize;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, NodeId};
use crate::values::key::PublicKey;
use crate::values::merkle::{LeafHash, WholeTree};
use crate::values::slug::Slug;
use crate::values::time::Timestamp;
use crate::values::weight::Weight;

/// The hashes that receipts are verified against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct StateRecord {
    /// The Merkle root of the [current and future grants](HeldGrant), oldest first.
    pub grants: Digest,
    /// The number of these grants.
    pub grants_count: u64,
    /// The hash of the [`GroupSummary`].
    pub group: Digest,
}

/// The members who can cosign a checkpoint, and the freezes in force.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct GroupSummary {
    /// The freezes in force, with their expiry times.
    pub freezes: BTreeMap<FreezeTarget, Timestamp>,
    /// The members, in the order of admission.
    pub members: Vec<HeadSigner>,
}

/// A member who can cosign a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HeadSigner {
    /// The key that it signs checkpoints with.
    pub key: PublicKey,
    /// Its name.
    pub name: Slug,
    /// Its id.
    pub node: NodeId,
    /// Its weight.
    pub weight: Weight,
}

/// A grant that is valid now or will become valid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HeldGrant {
    /// When it expires (exclusive).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// The grant.
    pub grant_id: GrantId,
    /// When it was issued.
    pub granted_at: Timestamp,
    /// The kind of grant.
    pub kind: GrantKind,
    /// For a delegation, the grant that it is delegated from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<GrantId>,
    /// Its terms.
    pub terms: GrantTerms,
}

impl HeldGrant {
    pub(crate) fn new(grant_id: GrantId, grant: &Grant) -> Self {
        Self {
            expires_at: grant.expires_at,
            grant_id,
            granted_at: grant.granted_at,
            kind: grant.kind,
            parent: grant.parent,
            terms: grant.terms.clone(),
        }
    }

    /// Its leaf in the tree of grants.
    #[must_use]
    pub fn leaf(&self) -> LeafHash {
        LeafHash::of(text_of(self).as_bytes())
    }
}

impl GroupSummary {
    /// The hash that a state record commits to.
    #[must_use]
    pub fn hash(&self) -> Digest {
        Digest::of(text_of(self).as_bytes())
    }
}

/// Returns the canonical JSON of a value. That fails only for numbers other than safe integers, which the state never
/// contains.
fn text_of<T: Serialize>(value: &T) -> String {
    let text = canonicalize(value).map(|text| text.get().to_owned());
    text.unwrap_or_default()
}

impl State {
    /// SHA-256 of the canonical JSON of the whole state. Equal histories have equal hashes on every machine (EVENT-5).
    #[must_use]
    pub fn hash(&self) -> Digest {
        // The proposals are nearly all of the text, so they are hashed one at a time, in the place of an empty object.
        // The fields after them can't contain this text, because an anchor is never empty.
        const NO_PROPOSALS: &str = r#""proposals":{}"#;
        let rest = text_of(&Self {
            proposals: Proposals::default(),
            ..self.clone()
        });
        let (before, after) = rest.rsplit_once(NO_PROPOSALS).unwrap_or_default();

        let mut hash = Sha256::new_with_prefix(before);
        hash.update(r#""proposals":{"#);
        let mut separator = "";
        for id in BTreeSet::from_iter(self.proposals.ids()) {
            hash.update(format!(r#"{separator}"{id}":"#));
            hash.update(text_of(&self.proposals.peek(id)));
            separator = ",";
        }
        hash.update("}");
        hash.update(after);
        Digest::from_bytes(hash.finalize().into())
    }

    /// Returns the members who can currently cosign a checkpoint.
    #[must_use]
    pub fn head_signers(&self) -> Vec<HeadSigner> {
        let members = self.members.iter();
        let signers = members.filter_map(|(node, member)| {
            Some(HeadSigner {
                key: member.head_key()?.clone(),
                name: member.name.clone(),
                node,
                weight: member.weight,
            })
        });
        signers.collect()
    }

    /// Returns the members and freezes that a receipt includes.
    #[must_use]
    pub fn group_summary(&self) -> GroupSummary {
        let freezes = self.grants.freezes(self.now);
        GroupSummary {
            freezes: freezes
                .map(|(target, freeze)| (target.clone(), freeze.until))
                .collect(),
            members: self.head_signers(),
        }
    }

    /// Returns the grants that are valid at the last entry or will become valid.
    #[must_use]
    pub fn held_grants(&self) -> Vec<HeldGrant> {
        let grants = self.grants.ending_after(self.now).into_iter();
        grants
            .map(|(id, grant)| HeldGrant::new(id, grant))
            .collect()
    }

    /// Returns the state record for this state.
    #[must_use]
    pub fn record(&self) -> StateRecord {
        let tree = WholeTree::over(self.held_grants().iter().map(HeldGrant::leaf)).tree_root();
        StateRecord {
            grants: tree.root,
            grants_count: tree.size,
            group: self.group_summary().hash(),
        }
    }
}
