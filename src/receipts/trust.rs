//! Trust anchors for receipts.

use serde::{Deserialize, Serialize};

use super::ReceiptError;
use crate::chain::checkpoint::Checkpoint;
use crate::rules::record::HeadSigner;
use crate::rules::statements::Founding;
use crate::values::id::LedgerId;
use crate::values::key::SignatureVerifier;

/// The signers that a receipt's reader trusts (RCPT-3).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReceiptTrust {
    /// No trust anchor. The receipt is checked for consistency only, and could be forged.
    Nobody,
    /// The founders of a ledger, with their original keys.
    Ledger(LedgerId),
    /// These members of a ledger.
    Group(TrustedGroup),
}

/// The members that a reader trusts, with their keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustedGroup {
    /// The ledger.
    pub ledger: LedgerId,
    /// The members.
    pub members: Vec<HeadSigner>,
}

/// Why a checkpoint is trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrustBasis {
    /// The founders, or the members that the reader named.
    pub whose: &'static str,
    /// The trusted weight that signed the checkpoint.
    pub signed: u64,
    /// The weight of all of them.
    pub total: u64,
}

impl ReceiptTrust {
    /// Returns the grounds for trusting a checkpoint: more than half of the trusted members' weight has signed it.
    pub(super) fn basis(
        &self,
        checkpoint: &Checkpoint,
        founding: &Founding,
        verifier: &dyn SignatureVerifier,
    ) -> Result<Option<TrustBasis>, ReceiptError> {
        let (ledger, members, whose) = match self {
            Self::Nobody => return Ok(None),
            Self::Ledger(ledger) => (ledger, founders(founding), "the founders"),
            Self::Group(group) => (
                &group.ledger,
                group.members.clone(),
                "the members you named",
            ),
        };

        let found = checkpoint.head().origin.ledger;
        if found != *ledger {
            let expected = *ledger;
            return Err(ReceiptError::OtherLedger { expected, found });
        }

        let endorsement = checkpoint.endorsement(&members, verifier)?;
        let (signed, total) = (endorsement.signed_weight, endorsement.total_weight);
        if !endorsement.is_settled() {
            return Err(ReceiptError::TooFewSignatures {
                whose,
                signed,
                total,
            });
        }
        Ok(Some(TrustBasis {
            whose,
            signed,
            total,
        }))
    }
}

pub(super) fn founders(founding: &Founding) -> Vec<HeadSigner> {
    let founders = founding.founders.iter();
    let signers = founders.map(|founder| HeadSigner {
        key: founder
            .machine_key
            .as_ref()
            .unwrap_or(&founder.voting_key)
            .clone(),
        name: founder.name.clone(),
        node: founder.node(),
        weight: founder.weight,
    });
    signers.collect()
}
