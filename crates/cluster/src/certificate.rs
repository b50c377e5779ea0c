//! The proof of a decision: the signatures of more than two thirds of the weight.

use std::collections::BTreeSet;

use arc_malachitebft_app_channel::app::types::core::{
    CommitCertificate, CommitSignature, ExtendedCommitCertificate, NilOrVal, Round, VoteType,
};
use serde::{Deserialize, Serialize};

use super::engine::{
    AlthingContext, ConsensusVote, EngineSignature, Height, ValidatorAddress, ValidatorSet,
    ValueId, is_signed, without_extensions,
};
use super::error::ClusterError;
use althing::values::digest::Digest;
use althing::values::id::{LedgerId, NodeId};
use althing::values::key::Signature;

/// The precommits for a value. They are untrusted until [`verify`](Self::verify) succeeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DecisionCertificate {
    /// The height.
    pub height: u64,
    /// The round in which it was decided.
    pub round: u32,
    /// The signers.
    pub signatures: Vec<SignedPrecommit>,
    /// The hash of the value.
    pub value: Digest,
}

/// One node's signature on its precommit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignedPrecommit {
    /// The member that claims to have signed it.
    pub node: NodeId,
    /// The signature.
    pub signature: Signature,
}

impl DecisionCertificate {
    /// Verifies every signature against the validators of that height, and that more than two thirds of their weight
    /// signed.
    pub fn verify(&self, ledger: LedgerId, deciders: &ValidatorSet) -> Result<(), ClusterError> {
        let mut seen = BTreeSet::new();
        let mut signed: u64 = 0;
        for SignedPrecommit { node, signature } in &self.signatures {
            let vote = self.vote_of(*node);
            let Some(key) = deciders.key_of(&vote.voter).filter(|_| seen.insert(*node)) else {
                let problem = format!("expected members that sign once, found {node}");
                return Err(ClusterError::new("certificate.signer", problem));
            };
            if !is_signed(&vote.choice(ledger), signature, key) {
                let problem = format!("invalid signature for {node}");
                return Err(ClusterError::new("certificate.signature", problem));
            }
            signed = signed.saturating_add(deciders.weight_of(&vote.voter));
        }

        let total = deciders.total();
        if u128::from(signed) * 3 <= u128::from(total) * 2 {
            let problem =
                format!("expected more than two thirds of the weight {total}, found {signed}");
            return Err(ClusterError::new("certificate.weight", problem));
        }
        Ok(())
    }

    fn vote_of(&self, node: NodeId) -> ConsensusVote {
        ConsensusVote {
            height: Height(self.height),
            round: Round::new(self.round),
            value: NilOrVal::Val(ValueId(self.value)),
            kind: VoteType::Precommit,
            voter: ValidatorAddress(node),
        }
    }
}

impl From<CommitCertificate<AlthingContext>> for DecisionCertificate {
    fn from(certificate: CommitCertificate<AlthingContext>) -> Self {
        let signatures = certificate.commit_signatures.into_iter();
        let mut signatures: Vec<SignedPrecommit> = signatures
            .map(|it| SignedPrecommit {
                node: it.address.0,
                signature: it.signature.0,
            })
            .collect();
        signatures.sort_by_key(|it| it.node);
        Self {
            height: certificate.height.0,
            // A decision always has a round, so the fallback is never used.
            round: certificate.round.as_u32().unwrap_or(u32::MAX),
            signatures,
            value: certificate.value_id.0,
        }
    }
}

impl From<DecisionCertificate> for ExtendedCommitCertificate<AlthingContext> {
    fn from(certificate: DecisionCertificate) -> Self {
        let signatures = certificate.signatures.into_iter().map(|it| {
            CommitSignature::new(ValidatorAddress(it.node), EngineSignature(it.signature))
        });
        without_extensions(CommitCertificate {
            height: Height(certificate.height),
            round: Round::new(certificate.round),
            value_id: ValueId(certificate.value),
            commit_signatures: signatures.collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::message;
    use althing::Policy;
    use althing::testing::{SignatureMode, TestGroup};
    use althing::values::key::KeyAlgorithm;

    fn group(weights: &[u64]) -> TestGroup {
        let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa65);
        TestGroup::signing(signatures, Policy::default(), weights)
    }

    fn certificate(group: &TestGroup, signers: &[usize]) -> DecisionCertificate {
        let mut certificate = DecisionCertificate {
            height: 3,
            round: 1,
            signatures: Vec::new(),
            value: Digest::of(b"value"),
        };
        for signer in signers {
            let node = group.id(*signer);
            let message = message::bytes(&certificate.vote_of(node).choice(group.state.ledger));
            let signature = group.signers[*signer].sign_message(&message);
            certificate
                .signatures
                .push(SignedPrecommit { node, signature });
        }
        certificate
    }

    #[test]
    fn more_than_two_thirds_of_the_weight_decide() {
        let group = group(&[1, 1, 1, 3]);
        let deciders = ValidatorSet::of(&group.state);
        for (signers, code) in [
            (&[0, 1, 3][..], ""),
            (&[0, 1, 2, 3], ""),
            // Two thirds are not more than two thirds.
            (&[0, 3], "certificate.weight"),
            (&[0, 1, 2], "certificate.weight"),
            (&[], "certificate.weight"),
            (&[3, 3], "certificate.signer"),
        ] {
            let verified = certificate(&group, signers).verify(group.state.ledger, &deciders);
            let found = verified.map_or_else(|error| error.code, |()| "".into());
            assert_eq!(found, code, "{signers:?}");
        }
    }

    #[test]
    fn changing_any_field_invalidates_a_certificate() {
        let group = group(&[1, 1, 1, 1]);
        let deciders = ValidatorSet::of(&group.state);
        let good = certificate(&group, &[0, 1, 2]);
        let other = LedgerId::from_digest(Digest::of(b"other"));
        let error = good.verify(other, &deciders).unwrap_err();
        assert_eq!(error.code, "certificate.signature");

        type Change = fn(&mut DecisionCertificate);
        let changes: [(&str, Change); 5] = [
            ("certificate.signature", |it| it.height = 4),
            ("certificate.signature", |it| it.round = 0),
            ("certificate.signature", |it| it.value = Digest::ZERO),
            ("certificate.signature", |it| {
                it.signatures[0].signature = it.signatures[1].signature.clone();
            }),
            ("certificate.signer", |it| {
                it.signatures[0].node = NodeId::from_digest(Digest::ZERO);
            }),
        ];
        for (code, change) in changes {
            let mut changed = good.clone();
            change(&mut changed);
            let error = changed.verify(group.state.ledger, &deciders).unwrap_err();
            assert_eq!(error.code, code);
        }
    }
}
