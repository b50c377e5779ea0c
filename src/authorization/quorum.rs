//! A cluster's validators, and the proof that a quorum of them had a ledger's head at some time.
//!
//! A running node *attests* its head: it signs the checkpoint with its member's voting key, under a name that is
//! derived from the member's id. No host or replica signs under that name, so attestations also prove that a cluster
//! writes the ledger. Other verifiers skip them as signatures of unknown keys.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::checkpoints::host_signature_with;
use crate::chain::checkpoint::Checkpoint;
use crate::rules::State;
use crate::rules::members::Member;
use crate::rules::record::HeadSigner;
use crate::values::digest::Digest;
use crate::values::id::NodeId;
use crate::values::key::SignatureVerifier;
use crate::values::slug::Slug;

/// The role that names a cluster's validators.
pub const VALIDATOR_ROLE: &str = "cluster-validator";

/// The role applies only once this many members have it. It is granted to one member at a time, and a smaller cluster
/// would tolerate no fault.
pub const MIN_VALIDATORS: usize = 4;

/// Returns whether `roles` include the validator role.
#[must_use]
pub fn has_validator_role(roles: &BTreeSet<Slug>) -> bool {
    roles.iter().any(|role| role.as_str() == VALIDATOR_ROLE)
}

/// Returns the members with the validator role if there are enough of them, and otherwise all members.
pub fn select_validators<T>(mut members: Vec<T>, has_role: impl Fn(&T) -> bool) -> Vec<T> {
    if members.iter().filter(|member| has_role(member)).count() >= MIN_VALIDATORS {
        members.retain(has_role);
    }
    members
}

/// The members whose cluster nodes take part in consensus.
#[must_use]
pub fn validators(state: &State) -> Vec<(NodeId, &Member)> {
    select_validators(state.members.iter().collect(), |(_, member)| {
        has_validator_role(&member.roles)
    })
}

/// Returns whether `weight` is more than two thirds of `total`.
#[must_use]
pub fn is_quorum(weight: u64, total: u64) -> bool {
    u128::from(weight) * 3 > u128::from(total) * 2
}

/// The name under which a member's node attests.
#[must_use]
pub fn attestor(member: NodeId) -> NodeId {
    NodeId::from_digest(Digest::of(format!("althing/node/v1\n{member}").as_bytes()))
}

/// The names, keys and weights of the attestations that count.
#[must_use]
pub fn attestors(state: &State) -> Vec<HeadSigner> {
    let signers = validators(state).into_iter().filter_map(|(id, member)| {
        Some(HeadSigner {
            key: member.voting_key()?.clone(),
            name: member.name.clone(),
            node: attestor(id),
            weight: member.weight,
        })
    });
    signers.collect()
}

/// Returns whether a checkpoint claims to be a cluster's. Nothing is verified.
#[must_use]
pub fn is_attested(checkpoint: &Checkpoint, state: &State) -> bool {
    let lines = checkpoint.note().signatures().iter();
    let names: BTreeSet<&str> = lines.map(|line| line.name.as_str()).collect();
    let mut members = state.members.ever();
    members.any(|(id, _)| names.contains(attestor(id).to_string().as_str()))
}

/// The latest time, in POSIX seconds, at or after which a quorum has attested the checkpoint (CKPT-9).
#[must_use]
pub fn quorum_time(
    checkpoint: &Checkpoint,
    state: &State,
    verifier: &dyn SignatureVerifier,
) -> Option<u64> {
    let (head, attestors) = (checkpoint.head(), attestors(state));
    if (head.origin.ledger, head.origin.term) != (state.ledger, state.term) {
        return None;
    }

    let attestations = attestors.iter().filter_map(|signer| {
        let signed = checkpoint.cosignature_of(signer.node, &signer.key)?;
        let is_valid = head.is_signed_by(&signed, &signer.key, verifier);
        is_valid.then_some((signed.posix_seconds, signer.weight.get()))
    });
    let mut attestations: Vec<_> = attestations.collect();
    attestations.sort_by_key(|(at, _)| Reverse(*at));

    let total = attestors.iter().map(|signer| signer.weight.get()).sum();
    let mut attested = 0;
    attestations.into_iter().find_map(|(at, weight)| {
        attested += weight;
        is_quorum(attested, total).then_some(at)
    })
}

/// When the ledger's writer vouched for a checkpoint, in POSIX seconds: a cluster's quorum, or else the host.
#[must_use]
pub fn vouched_at(
    checkpoint: &Checkpoint,
    state: &State,
    verifier: &dyn SignatureVerifier,
) -> Option<u64> {
    if is_attested(checkpoint, state) {
        return quorum_time(checkpoint, state, verifier);
    }
    Some(host_signature_with(checkpoint, state, verifier)?.posix_seconds)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::MlDsaVerifier;
    use crate::rules::policy::Policy;
    use crate::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead};
    use crate::testing::{SignatureMode, TestGroup};
    use crate::values::key::KeyAlgorithm;
    use crate::values::merkle::TreeRoot;

    /// The signer, the member whose name it uses, whether it signs as a cluster node, and the time.
    type Line = (usize, usize, bool, u64);

    fn checkpoint(group: &TestGroup, term: u64, lines: &[Line]) -> Checkpoint {
        let head = TreeHead {
            origin: LedgerOrigin {
                ledger: group.state.ledger,
                term,
            },
            tree: TreeRoot {
                size: 1,
                root: Digest::ZERO,
            },
        };
        let (mut checkpoint, keys) = (
            Checkpoint::unsigned(head).unwrap(),
            group.state.head_signers(),
        );

        for &(signer, named, is_node, posix_seconds) in lines {
            let name = if is_node {
                attestor(group.id(named))
            } else {
                group.id(named)
            };
            let line = Cosignature {
                signer: name,
                posix_seconds,
                signature: group.signers[signer].sign_message(&head.message(name, posix_seconds)),
            };
            checkpoint.sign(&line, &keys[named].key).unwrap();
        }
        checkpoint
    }

    #[test]
    fn a_checkpoint_is_as_old_as_the_last_attestation_that_its_quorum_needs() {
        let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
        let group = TestGroup::signing(signatures, Policy::default(), &[1, 1, 1, 3]);
        let (node, member) = (|id, at| (id, id, true, at), |id, at| (id, id, false, at));
        let cases: [(u64, &[Line], _); 8] = [
            (
                0,
                &[node(0, 9), node(1, 7), node(2, 2), node(3, 8)],
                Some(7),
            ),
            (0, &[node(0, 9), node(2, 2), node(3, 8)], Some(2)),
            // Two thirds are not enough.
            (0, &[node(0, 9), node(3, 8)], None),
            (0, &[node(0, 9), (0, 1, true, 9), node(3, 8)], None),
            (1, &[node(0, 9), node(1, 7), node(3, 8)], None),
            // The first member is the host, which counts only without a cluster.
            (0, &[member(0, 5)], Some(5)),
            (0, &[member(0, 5), node(0, 5)], None),
            (0, &[member(1, 5), member(2, 5), member(3, 5)], None),
        ];

        for (term, lines, expected) in cases {
            let found = vouched_at(
                &checkpoint(&group, term, lines),
                &group.state,
                &MlDsaVerifier,
            );
            assert_eq!(found, expected, "{lines:?}");
        }
    }
}
