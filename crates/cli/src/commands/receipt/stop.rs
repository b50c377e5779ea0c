//! Receipts for a freeze or revocation and the members' confirmations of it.

use serde::Serialize;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::CliSession;
use crate::style::fields;
use althing::receipts::stop::{StopReceipt, StopReceiptError, VerifiedStop};
use althing::receipts::{NoAnswer, ReceiptTrust};
use althing::replay::UncheckedSignatures;
use althing::{Checkpoint, MlDsaVerifier};
use althing_hosting::internal::EnforcementPoints;
use althing_views::text;

const CAVEAT: &str = "This proves what the members signed, not that they told the truth.";

#[derive(Serialize)]
struct ShownStop {
    #[serde(flatten)]
    stop: VerifiedStop,
    sentence: String,
    complete: bool,
    signed_by: String,
    caveat: &'static str,
}

impl CommandReport for ShownStop {
    const SCHEMA: &'static str = "althing.stop-receipt-shown/1";

    fn text(&self) -> String {
        let VerifiedStop { subject, cause, .. } = &self.stop;
        let (at, id) = (text::time(self.stop.decided_at), self.stop.proposal.short());
        let lines = [
            (
                "decision",
                format!("{subject} was {cause} on {at} UTC ({id})"),
            ),
            ("confirmations", self.sentence.clone()),
            (
                "members as of",
                format!("{} UTC", text::time(self.stop.as_of)),
            ),
            ("signed by", self.signed_by.clone()),
        ];
        format!("{}{CAVEAT}\n", fields(&lines))
    }
}

/// The text of a receipt for the proposal that `named` identifies.
pub fn create(
    named: &str,
    checkpoint: impl FnOnce() -> Result<Checkpoint, CliError>,
    session: &CliSession,
) -> Result<String, CliError> {
    let (node, authorizer) = (session.confirming_node()?, session.authorizer()?);
    let proposal = resolve::proposal(authorizer.state(), named)?.id;
    if EnforcementPoints::of(node)
        .stops_where(&authorizer, |id, _| id == proposal)
        .is_empty()
    {
        let message = format!(
            "{} is no freeze or revocation that has passed",
            proposal.short()
        );
        return Err(
            CliError::new(ExitReason::Refused, "receipt.no-stop", message)
                .hint("`althing status` lists the recent stops with their ids"),
        );
    }
    let (confirmations, checkpoint) = (
        EnforcementPoints::of(node).confirmations_of(proposal, authorizer.state()),
        checkpoint()?,
    );
    // The session has just checked every signature.
    let reader = session.reader()?;
    let receipt = StopReceipt::create(
        reader.reader(),
        proposal,
        confirmations,
        &checkpoint,
        &UncheckedSignatures,
    )?;
    receipt.verify(&ReceiptTrust::Nobody, &MlDsaVerifier)?;
    Ok(receipt.to_text()?)
}

pub fn show(
    receipt: &StopReceipt,
    trust: &ReceiptTrust,
    output: &CliOutput,
) -> Result<(), CliError> {
    let stop = receipt.verify(trust, &MlDsaVerifier)?;
    let basis = stop.basis.ok_or(NoAnswer::NoTrust)?;
    output.show(&ShownStop {
        sentence: stop.members.to_string(),
        complete: stop.members.is_complete(),
        signed_by: format!("{} of {} of {}", basis.signed, basis.total, basis.whose),
        caveat: CAVEAT,
        stop,
    })
}

impl From<StopReceiptError> for CliError {
    fn from(error: StopReceiptError) -> Self {
        let message = error.to_string();
        match error {
            StopReceiptError::Entries(error) => error.into(),
            StopReceiptError::NoStop(_) => {
                Self::new(ExitReason::Mismatch, "receipt.no-stop", message)
            }
            StopReceiptError::Confirmation(_) => {
                Self::new(ExitReason::BadSignature, "receipt.confirmation", message)
            }
        }
    }
}
