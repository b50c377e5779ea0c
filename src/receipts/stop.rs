//! A receipt for a freeze or revocation and the members' confirmations of it (CONF-5).
//!
//! This is shared between Althing's own crates and is not part of the stable API.

use std::io::Read;

use serde::{Deserialize, Serialize};

use super::confirmation::{Confirmation, GroupOutcome, MemberOutcome};
use super::file::{MalformedReceipt, ReceiptEntry};
use super::select::select;
use super::{ReceiptError, ReceiptTrust, SelectError, TrustBasis, founding, read_entries, record};
use crate::chain::checkpoint::Checkpoint;
use crate::rules::Event;
use crate::rules::action::FreezeTarget;
use crate::rules::grants::CheckReason;
use crate::rules::record::GroupSummary;
use crate::rules::statement::Signed;
use crate::values::canonical;
use crate::values::id::{LedgerId, ProposalId};
use crate::values::key::SignatureVerifier;
use crate::values::time::Timestamp;

/// The format that such a receipt states.
pub const FORMAT: &str = "althing/stop-receipt/v1";

/// A proof of a stop, not verified yet.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StopReceipt {
    checkpoint: String,
    confirmations: Vec<Signed<Confirmation>>,
    /// The founding, the entries of the vote and its effect, and finally the state record.
    entries: Vec<ReceiptEntry>,
    format: String,
    group: GroupSummary,
    proposal: ProposalId,
}

/// What a receipt proves.
#[derive(Debug, Clone, Serialize)]
pub struct VerifiedStop {
    /// The ledger.
    pub ledger: LedgerId,
    /// The decision.
    pub proposal: ProposalId,
    /// The model or agent, or `*`.
    pub subject: FreezeTarget,
    /// `revoked` or `frozen`.
    pub cause: CheckReason,
    /// When it was decided.
    pub decided_at: Timestamp,
    /// The time of the state record, which names the members.
    pub as_of: Timestamp,
    /// What each of them has confirmed.
    pub members: GroupOutcome,
    /// Why the checkpoint is trusted, or `None` if the reader gave no trust anchor.
    #[serde(skip)]
    pub basis: Option<TrustBasis>,
}

/// Why a receipt for a stop does not verify.
#[derive(Debug, thiserror::Error)]
pub enum StopReceiptError {
    /// The entries or the checkpoint don't hold.
    #[error(transparent)]
    Entries(#[from] ReceiptError),
    /// No entry carries out the decision.
    #[error("expected the entry of the freeze or revocation {0}")]
    NoStop(ProposalId),
    /// A confirmation is forged, or was made for something else.
    #[error("confirmation {0} was not signed by a member for this stop in this ledger")]
    Confirmation(usize),
}

impl StopReceipt {
    /// Creates a receipt under `checkpoint`, whose last entry must be a state record. It leaves out the confirmations
    /// that the members of that record have not signed.
    ///
    /// # Errors
    /// [`SelectError`].
    pub fn create(
        source: impl Read,
        proposal: ProposalId,
        mut confirmations: Vec<Signed<Confirmation>>,
        checkpoint: &Checkpoint,
        verifier: &dyn SignatureVerifier,
    ) -> Result<Self, SelectError> {
        let is_about = |event: &Event| event.proposal() == Some(proposal);
        let (entries, state) = select(source, checkpoint, verifier, is_about)?;
        confirmations.retain(|signed| state.members.present(signed.content().member).is_some());
        Ok(Self {
            checkpoint: checkpoint.to_string(),
            confirmations,
            entries,
            format: FORMAT.to_owned(),
            group: state.group_summary(),
            proposal,
        })
    }

    /// Parses a receipt; `None` if the bytes don't claim to be one for a stop.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Result<Self, MalformedReceipt>> {
        #[derive(Deserialize)]
        struct Header {
            format: String,
        }
        let is_meant = serde_json::from_slice::<Header>(bytes).ok()?.format == FORMAT;
        is_meant.then(|| {
            serde_json::from_slice(bytes).map_err(|error| MalformedReceipt::Form {
                problem: error.to_string(),
            })
        })
    }

    /// The receipt as canonical JSON and a line feed.
    ///
    /// # Errors
    /// [`MalformedReceipt`] if it has no canonical form.
    pub fn to_text(&self) -> Result<String, MalformedReceipt> {
        let json = canonical::write(self).map_err(|problem| MalformedReceipt::Form { problem })?;
        Ok(format!("{}\n", json.get()))
    }

    /// The checkpoint that the members signed.
    ///
    /// # Errors
    /// [`ReceiptError::Checkpoint`] if it is malformed.
    pub fn checkpoint(&self) -> Result<Checkpoint, ReceiptError> {
        Ok(Checkpoint::parse(self.checkpoint.as_bytes())?)
    }

    /// Verifies the whole receipt, without a ledger, clock or network.
    ///
    /// # Errors
    /// [`StopReceiptError`] for the first problem.
    pub fn verify(
        &self,
        trust: &ReceiptTrust,
        verifier: &dyn SignatureVerifier,
    ) -> Result<VerifiedStop, StopReceiptError> {
        let (checkpoint, proposal) = (self.checkpoint()?, self.proposal);
        let entries = read_entries(&self.entries, &checkpoint)?;
        let basis = trust.basis(&checkpoint, founding(&entries, &checkpoint)?, verifier)?;
        let (as_of, record) = record(&entries, &checkpoint)?;
        if self.group.hash() != record.group {
            let part = "members and freezes";
            return Err(ReceiptError::OtherState { part }.into());
        }
        let about = || (entries.iter()).filter(|entry| entry.event.proposal() == Some(proposal));
        let effect = about().find_map(|entry| match &entry.event {
            Event::FreezeImposed { target, .. } => Some((target.clone(), CheckReason::Frozen)),
            Event::AuthorizationRevoked { subject, .. } => {
                Some((FreezeTarget::Subject(subject.clone()), CheckReason::Revoked))
            }
            _ => None,
        });
        let decision = about().find(|entry| matches!(entry.event, Event::ConsensusReached(_)));
        let ((subject, cause), decision) =
            (effect.zip(decision)).ok_or(StopReceiptError::NoStop(proposal))?;

        let (ledger, members) = (checkpoint.head().origin.ledger, &self.group.members);
        for (signed, number) in self.confirmations.iter().zip(1..) {
            let content = signed.content();
            let member = members.iter().find(|member| member.node == content.member);
            if content.proposal().is_some_and(|other| other != proposal)
                || !Confirmation::is_valid(signed, ledger, member.map(|it| &it.key), verifier)
            {
                return Err(StopReceiptError::Confirmation(number));
            }
        }
        let outcomes = members.iter().map(|member| {
            let all = self.confirmations.iter().map(Signed::content);
            let own = all.filter(|statement| statement.member == member.node);
            let stop = (proposal, decision.timestamp, Some(decision.seq));
            MemberOutcome::of(member.name.to_string(), stop, own)
        });
        Ok(VerifiedStop {
            ledger,
            proposal,
            subject,
            cause,
            decided_at: decision.timestamp,
            as_of,
            members: GroupOutcome(outcomes.collect()),
            basis,
        })
    }
}
