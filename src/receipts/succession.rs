//! The trust rule: how a verifier gets from the members that it knows to those who signed a receipt (RCPT-8).
//!
//! The trusted group starts as the anchor's, and changes in three ways, in the order of the ledger:
//!
//! 1. A member changes its keys, if its trusted voting key signed the rotation.
//! 2. The members of a state record take over, if more than half of the trusted weight signed a checkpoint that covers it.
//! 3. A proposal about a member is applied once, if more than half of the trusted weight signed approvals of it.
//!
//! A step that lacks its signatures changes nothing. The receipt holds if the second way accepts its own state record.

use std::collections::{BTreeMap, BTreeSet};

use super::group::are_same;
use super::history::{ProvenHistory, RecordedGroup, member_decision, registered_keys};
use crate::chain::checkpoint::{CheckpointEndorsement, CheckpointError};
use crate::chain::entry::Entry;
use crate::rules::Event;
use crate::rules::action::Action;
use crate::rules::kind::Decision;
use crate::rules::record::HeadSigner;
use crate::rules::statement::{Signed, StatementContent};
use crate::rules::statements::{Founding, MemberKeys, hash_of, id_of};
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId, ProposalId};
use crate::values::key::{PublicKey, SignatureVerifier};

/// The members that a verifier trusts at one point of the history.
#[derive(Debug, Clone)]
pub(super) struct Trusted {
    pub(super) members: Vec<HeadSigner>,
    /// A member that is missing here is verified with its checkpoint key instead.
    pub(super) voting_keys: BTreeMap<NodeId, PublicKey>,
    /// The decisions and state records up to this entry are accounted for.
    pub(super) entry: u64,
    /// The proposals that must not be applied again.
    pub(super) decided: BTreeSet<ProposalId>,
}

/// The parts of a receipt from which its signers are derived.
pub(super) struct TrustEvidence<'a> {
    pub(super) ledger: LedgerId,
    pub(super) founding: &'a Founding,
    pub(super) history: &'a ProvenHistory,
    /// The receipt's own state record and checkpoint.
    pub(super) last: &'a RecordedGroup,
}

/// The result of following a history, with the number of steps of each kind.
pub(super) struct Succession {
    /// The signatures of the last trusted group on the receipt's checkpoint.
    pub(super) endorsement: CheckpointEndorsement,
    pub(super) rotations: usize,
    pub(super) cosigned_groups: usize,
    pub(super) approved_changes: usize,
}

/// Follows the history from `trusted`. The third way is taken only with `accepts_ballots`, because it can't show that
/// a vote passed: rejections and later ballots may have been left out.
pub(super) fn follow(
    mut trusted: Trusted,
    evidence: &TrustEvidence<'_>,
    accepts_ballots: bool,
    verifier: &dyn SignatureVerifier,
) -> Result<Succession, CheckpointError> {
    let mut proposals: BTreeMap<ProposalId, (Digest, &Action)> = BTreeMap::new();
    let mut approvals: BTreeSet<(Digest, NodeId)> = BTreeSet::new();
    let mut rotations = 0;
    let mut cosigned_groups = 0;
    let mut approved_changes = 0;

    for Entry { seq, event, .. } in &evidence.history.entries {
        match event {
            Event::KeyRotated(signed) => {
                let rotation = signed.content();
                if rotation.ledger == evidence.ledger
                    && trusted.has_signed(rotation.keys.node, signed, verifier)
                {
                    trusted.set_keys(&rotation.keys);
                    rotations += 1;
                }
            }
            Event::StateRecorded(_) if *seq > trusted.entry => {
                if let Some(group) = evidence.history.groups.get(seq)
                    && trusted.endorsement(group, verifier)?.is_settled()
                {
                    cosigned_groups += usize::from(!are_same(&trusted.members, &group.members));
                    trusted.members.clone_from(&group.members);
                    trusted.voting_keys = evidence.voting_keys(&group.members, group.entry);
                }
            }
            _ if !accepts_ballots => {}
            Event::ProposalCreated(signed) => {
                let hash = hash_of(&signed.statement);
                proposals.insert(id_of(&hash), (hash, &signed.content().action));
            }
            Event::VoteCast(signed) => {
                let ballot = signed.content();
                if ballot.ledger == evidence.ledger
                    && ballot.decision == Decision::Approve
                    && trusted.has_signed(ballot.voter, signed, verifier)
                {
                    approvals.insert((ballot.proposal, ballot.voter));
                }
            }
            _ => {
                // The entry gives only the time of the change. Its content is taken from the proposal, which is what
                // the members approved.
                if let Some(id) = member_decision(event)
                    && let Some((hash, action)) = proposals.get(&id)
                    && *seq > trusted.entry
                    && trusted.is_majority(|member| approvals.contains(&(*hash, member)))
                    && trusted.decided.insert(id)
                {
                    trusted.apply(action);
                    approved_changes += 1;
                    if let Action::ReplaceKey { keys } = action {
                        // The old key may have been stolen (CON-19).
                        approvals.retain(|(_, voter)| *voter != keys.node);
                    }
                }
            }
        }
    }

    Ok(Succession {
        endorsement: trusted.endorsement(evidence.last, verifier)?,
        rotations,
        cosigned_groups: cosigned_groups
            + usize::from(
                evidence.last.entry > trusted.entry
                    && !are_same(&trusted.members, &evidence.last.members),
            ),
        approved_changes,
    })
}

impl Trusted {
    fn has_signed<T: StatementContent>(
        &self,
        node: NodeId,
        signed: &Signed<T>,
        verifier: &dyn SignatureVerifier,
    ) -> bool {
        let Some(member) = self.members.iter().find(|member| member.node == node) else {
            return false;
        };
        signed.is_signed_by(self.voting_keys.get(&node).unwrap_or(&member.key), verifier)
    }

    fn endorsement(
        &self,
        group: &RecordedGroup,
        verifier: &dyn SignatureVerifier,
    ) -> Result<CheckpointEndorsement, CheckpointError> {
        group.checkpoint.endorsement(&self.members, verifier)
    }

    fn is_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        let weight = |member: &HeadSigner| u128::from(member.weight.get());
        let counted = self.members.iter().filter(|member| counts(member.node));
        counted.map(weight).sum::<u128>() * 2 > self.members.iter().map(weight).sum()
    }

    fn member_mut(&mut self, node: NodeId) -> Option<&mut HeadSigner> {
        self.members.iter_mut().find(|member| member.node == node)
    }

    fn set_keys(&mut self, keys: &MemberKeys) {
        if let Some(member) = self.member_mut(keys.node) {
            member.key = head_key(keys).clone();
            self.voting_keys.insert(keys.node, keys.voting_key.clone());
        }
    }

    fn apply(&mut self, action: &Action) {
        match action {
            Action::AddNode(new) if self.member_mut(new.keys.node).is_none() => {
                self.members.push(HeadSigner {
                    key: head_key(&new.keys).clone(),
                    name: new.name.clone(),
                    node: new.keys.node,
                    weight: new.weight,
                });
                self.set_keys(&new.keys);
            }
            Action::ChangeNode(change) => {
                if let (Some(member), Some(weight)) = (self.member_mut(change.node), change.weight)
                {
                    member.weight = weight;
                }
            }
            Action::RemoveNode { node } => self.members.retain(|member| member.node != *node),
            Action::ReplaceKey { keys } => self.set_keys(keys),
            _ => {}
        }
    }
}

impl TrustEvidence<'_> {
    /// Finds each member's voting key. A state record lists only checkpoint keys, but each of those was registered once
    /// (CON-18), together with a voting key, in an earlier entry. Only entries before `before` are searched, and a
    /// trusted checkpoint must cover them.
    pub(super) fn voting_keys(
        &self,
        members: &[HeadSigner],
        before: u64,
    ) -> BTreeMap<NodeId, PublicKey> {
        let earlier = self.history.entries.iter();
        let earlier = earlier.take_while(|entry| entry.seq < before);
        let registered = earlier.filter_map(|entry| registered_keys(&entry.event));
        let registered = registered.map(|keys| (keys.node, head_key(keys), &keys.voting_key));
        let founders = self.founding.founders.iter().map(|founder| {
            let head_key = founder.machine_key.as_ref().unwrap_or(&founder.voting_key);
            (founder.node(), head_key, &founder.voting_key)
        });

        let members = members.iter();
        let head_keys: BTreeMap<_, _> = members.map(|member| (member.node, &member.key)).collect();
        founders
            .chain(registered)
            .filter(|(node, head_key, _)| head_keys.get(node) == Some(head_key))
            .map(|(node, _, voting_key)| (node, voting_key.clone()))
            .collect()
    }
}

fn head_key(keys: &MemberKeys) -> &PublicKey {
    keys.machine_key.as_ref().unwrap_or(&keys.voting_key)
}
