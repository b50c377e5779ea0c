//! What a verifier knows of a group before it reads a receipt (RCPT-7).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::history::changes_signers;
use crate::rules::State;
use crate::rules::record::HeadSigner;
use crate::rules::state::ProposalStatus;
use crate::values::id::{LedgerId, NodeId, ProposalId};
use crate::values::key::PublicKey;
use crate::values::time::Timestamp;

/// Where a verifier's trust starts.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum TrustAnchor {
    /// The founders of the ledger with this id.
    Ledger(LedgerId),
    /// Members whose keys the verifier got from a source that it trusts.
    Members(KnownGroup),
    /// The group that an earlier receipt led to: [`Trust::newest_group`](super::Trust::newest_group).
    Remembered(KnownGroup),
}

/// The members at one point of a ledger. Its JSON is the file that `althing receipt members` writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KnownGroup {
    pub(super) ledger: LedgerId,
    pub(super) members: Vec<HeadSigner>,
    /// Absent while the members are the founders, so that earlier releases can read the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) position: Option<Position>,
}

/// The point in the ledger at which a group was known. Without it, an attacker could replay older changes of members
/// against the group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) version: Version,
    /// The last entry that is known.
    pub(super) entry: u64,
    /// The members and their keys did not change between this time and that entry.
    pub(super) changed_at: Timestamp,
    /// The votes on members that had ended by then.
    pub(super) decided: BTreeSet<ProposalId>,
    /// The keys that sign ballots and rotations.
    pub(super) voting_keys: BTreeMap<NodeId, PublicKey>,
    /// True if a change that led to this group was accepted on its ballots alone.
    pub(super) relies_on_ballots: bool,
    /// True if the trust in this group started with the founders.
    pub(super) relies_on_ledger_id: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Version {
    #[serde(rename = "althing/group/v1")]
    First,
}

impl KnownGroup {
    /// The members of a ledger that the caller has verified.
    #[must_use]
    pub fn of(state: &State) -> Self {
        let votes = state.proposals.iter();
        let ended = votes.filter(|vote| vote.status != ProposalStatus::Open);
        let decided: BTreeSet<_> = ended
            .filter(|vote| changes_signers(&vote.content.action))
            .map(|vote| vote.id)
            .collect();
        let has_rotated = state
            .members
            .iter()
            .any(|(_, member)| member.voting_keys().len() > 1);

        let mut position = None;
        if has_rotated || !decided.is_empty() {
            let members = state.members.iter();
            position = Some(Position {
                version: Version::First,
                entry: state.entries,
                changed_at: state.now,
                decided,
                voting_keys: members
                    .filter_map(|(node, member)| Some((node, member.voting_key()?.clone())))
                    .collect(),
                relies_on_ballots: false,
                relies_on_ledger_id: false,
            });
        }

        Self {
            ledger: state.ledger,
            members: state.head_signers(),
            position,
        }
    }

    /// The ledger.
    #[must_use]
    pub const fn ledger(&self) -> LedgerId {
        self.ledger
    }

    /// Returns whether this is from a later entry of the ledger than `other`.
    #[must_use]
    pub fn is_newer_than(&self, other: &Self) -> bool {
        let entry = |group: &Self| group.position.as_ref().map(|position| position.entry);
        entry(self) > entry(other)
    }
}

/// Returns whether two lists have the same members, keys and weights. Names and order don't matter.
pub(super) fn are_same(one: &[HeadSigner], other: &[HeadSigner]) -> bool {
    fn powers(members: &[HeadSigner]) -> BTreeMap<NodeId, (&PublicKey, u64)> {
        let members = members.iter();
        members
            .map(|member| (member.node, (&member.key, member.weight.get())))
            .collect()
    }
    powers(one) == powers(other)
}
