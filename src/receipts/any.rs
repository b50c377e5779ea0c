//! The file that auditors receive: a receipt for a grant, a record or a stop, in either version of the format.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::anchoring::{Caveat, Trust, check_majority, establish};
use super::file::{MalformedReceipt, Receipt, check_size};
use super::group::TrustAnchor;
use super::history::{History, RecordedGroup};
use super::stop::{StopReceipt, StopReceiptError, VerifiedStop};
use super::succession::TrustEvidence;
use super::{ReceiptError, ReceiptTrust, SelectError, VerifiedReceipt, founding, read_entries};
use crate::chain::checkpoint::{Checkpoint, CheckpointError};
use crate::replay::ReplaySource;
use crate::values::canonical;
use crate::values::id::LedgerId;
use crate::values::key::SignatureVerifier;

/// The format of a receipt that shows how the members changed (RCPT-6).
const FORMAT: &str = "althing/receipt/v2";

/// A receipt for a grant, a record or a stop, not verified yet. Unlike a bare [`Receipt`], it can be verified after the
/// members or their keys have changed.
#[derive(Debug, Clone)]
pub struct ReceiptFile {
    claim: Claim,
    checkpoint: Checkpoint,
    /// How the members changed. `None` in the first version of the format.
    history: Option<History>,
}

#[derive(Debug, Clone)]
enum Claim {
    Grant(Box<Receipt>),
    Stop(StopReceipt),
}

#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct Text<'a> {
    /// The name and version of the format.
    format: &'a str,
    /// How the members changed.
    history: History,
    /// The receipt, in the first version of the format.
    #[serde(borrow)]
    #[cfg_attr(feature = "schemars", schemars(with = "super::file::Text"))]
    receipt: &'a RawValue,
}

/// The JSON Schemas of a grant's receipt, in each version of the format.
#[cfg(feature = "schemars")]
pub fn grant_receipt_schemas(generator: &mut schemars::SchemaGenerator) -> [schemars::Schema; 2] {
    use schemars::JsonSchema as _;

    [
        super::file::Text::json_schema(generator),
        Text::json_schema(generator),
    ]
}

/// A receipt that has been verified from a trust anchor.
#[derive(Debug, Clone)]
pub struct VerifiedReceiptFile {
    grant: Option<VerifiedReceipt>,
    stop: Option<VerifiedStop>,
    trust: Trust,
}

/// The reason why a [`ReceiptFile`] does not verify.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReceiptFileError {
    /// A hash, proof or signature is invalid, or the anchor does not lead to the signers.
    #[error(transparent)]
    Receipt(#[from] ReceiptError),
    /// The stop or one of its confirmations is invalid.
    #[doc(hidden)]
    #[error(transparent)]
    Stop(StopReceiptError),
    /// The history of the members does not belong to the receipt.
    #[error("the receipt's history of the members is invalid: {0}")]
    History(&'static str),
    /// Half of the current weight or less has signed.
    #[error(
        "members with {signed} of {total} weight have signed, and more than half must; missing: {missing}"
    )]
    Minority {
        /// The weight that signed.
        signed: u64,
        /// The weight of all members.
        total: u64,
        /// The names of the members who have not signed.
        missing: String,
    },
    /// It verifies from the founders, but contradicts the remembered group.
    #[error(
        "this receipt's members conflict with those that an earlier receipt showed at entry {entry}: one of the two \
         histories is invented"
    )]
    Conflict {
        /// The entry at which the remembered group was recorded.
        entry: u64,
    },
}

impl ReceiptFileError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Receipt(error) => error.code(),
            Self::Stop(error) => error.code(),
            Self::History(_) => "receipt.history",
            Self::Minority { .. } => "receipt.too-few-signatures",
            Self::Conflict { .. } => "receipt.conflict",
        }
    }
}

impl From<CheckpointError> for ReceiptFileError {
    fn from(error: CheckpointError) -> Self {
        Self::Receipt(error.into())
    }
}

impl From<StopReceiptError> for ReceiptFileError {
    fn from(error: StopReceiptError) -> Self {
        match error {
            StopReceiptError::Entries(error) => Self::Receipt(error),
            error => Self::Stop(error),
        }
    }
}

impl From<Receipt> for ReceiptFile {
    fn from(receipt: Receipt) -> Self {
        Self {
            checkpoint: receipt.checkpoint.clone(),
            claim: Claim::Grant(Box::new(receipt)),
            history: None,
        }
    }
}

#[doc(hidden)]
impl TryFrom<StopReceipt> for ReceiptFile {
    type Error = MalformedReceipt;

    fn try_from(receipt: StopReceipt) -> Result<Self, MalformedReceipt> {
        Ok(Self {
            checkpoint: Checkpoint::parse(receipt.checkpoint.as_bytes())?,
            claim: Claim::Stop(receipt),
            history: None,
        })
    }
}

impl ReceiptFile {
    /// Parses a receipt of any kind and version.
    ///
    /// # Errors
    /// [`MalformedReceipt`] for any other input.
    pub fn parse(bytes: &[u8]) -> Result<Self, MalformedReceipt> {
        #[derive(Deserialize)]
        struct Header {
            format: String,
        }

        check_size(bytes.len())?;
        let form = |error: serde_json::Error| MalformedReceipt::Form {
            problem: error.to_string(),
        };
        if serde_json::from_slice::<Header>(bytes)
            .map_err(form)?
            .format
            != FORMAT
        {
            return Self::parse_first_version(bytes);
        }

        let text: Text<'_> = serde_json::from_slice(bytes).map_err(form)?;
        let file = Self {
            history: Some(text.history),
            ..Self::parse_first_version(format!("{}\n", text.receipt).as_bytes())?
        };
        if file.to_text()?.as_bytes() != bytes {
            let problem = "a value is not in canonical form".to_owned();
            return Err(MalformedReceipt::Form { problem });
        }
        Ok(file)
    }

    fn parse_first_version(bytes: &[u8]) -> Result<Self, MalformedReceipt> {
        match StopReceipt::parse(bytes) {
            Some(receipt) => receipt?.try_into(),
            None => Receipt::parse_first_version(bytes).map(Self::from),
        }
    }

    /// Adds the changes of members from `ledger`, which the caller has verified. `kept` are earlier checkpoints, which
    /// spare the verifier from relying on ballots; those that don't belong to this history are left out. If the members
    /// and their keys have never changed, the receipt stays in the first version, which every release can verify.
    ///
    /// # Errors
    /// [`SelectError`] if the ledger can't be read, or does not match the receipt.
    pub fn with_history<'a>(
        self,
        ledger: impl Into<ReplaySource<'a>>,
        kept: &[Checkpoint],
        verifier: &dyn SignatureVerifier,
    ) -> Result<Self, SelectError> {
        let history = History::create(ledger.into(), &self.checkpoint, kept, verifier)?;
        let history = (!history.is_empty()).then_some(history);
        Ok(Self { history, ..self })
    }

    /// The receipt as canonical JSON and a line feed.
    ///
    /// # Errors
    /// [`MalformedReceipt::TooLarge`] if a limit is exceeded.
    pub fn to_text(&self) -> Result<String, MalformedReceipt> {
        let inner = match &self.claim {
            Claim::Grant(receipt) => String::from_utf8_lossy(&receipt.to_bytes()?).into_owned(),
            Claim::Stop(receipt) => receipt.to_text()?,
        };
        let Some(history) = self.history.clone() else {
            return Ok(inner);
        };
        let form = |problem: String| MalformedReceipt::Form { problem };
        let text = Text {
            format: FORMAT,
            history,
            receipt: serde_json::from_str(&inner).map_err(|error| form(error.to_string()))?,
        };
        let text = format!("{}\n", canonical::write(&text).map_err(form)?.get());
        check_size(text.len())?;
        Ok(text)
    }

    /// The ledger that it claims to be from. This is no trust anchor: a forger chooses it.
    #[must_use]
    pub const fn ledger(&self) -> LedgerId {
        self.checkpoint.head().origin.ledger
    }

    /// The receipt for a grant or record that it holds; `None` if it is for a stop.
    #[must_use]
    pub fn grant_receipt(&self) -> Option<&Receipt> {
        match &self.claim {
            Claim::Grant(receipt) => Some(receipt),
            Claim::Stop(_) => None,
        }
    }

    /// Checks that an auditor who knows only the ledger's id will accept it, and that its signers are a majority.
    ///
    /// # Errors
    /// [`ReceiptFileError::Minority`] names the members whose signatures are missing.
    pub fn verify_as_maker(
        &self,
        verifier: &dyn SignatureVerifier,
    ) -> Result<VerifiedReceiptFile, ReceiptFileError> {
        self.verify_from(&TrustAnchor::Ledger(self.ledger()), true, verifier)
    }

    /// Verifies the whole receipt, without a ledger, clock or network.
    ///
    /// # Errors
    /// [`ReceiptFileError`] for the first problem.
    pub fn verify(
        &self,
        anchor: &TrustAnchor,
        verifier: &dyn SignatureVerifier,
    ) -> Result<VerifiedReceiptFile, ReceiptFileError> {
        self.verify_from(anchor, self.history.is_some(), verifier)
    }

    fn verify_from(
        &self,
        anchor: &TrustAnchor,
        needs_own_majority: bool,
        verifier: &dyn SignatureVerifier,
    ) -> Result<VerifiedReceiptFile, ReceiptFileError> {
        let history = self.history.clone().unwrap_or_default();
        let history = history.prove(&self.checkpoint)?;

        let mut grant = None;
        let mut stop = None;
        let (entries, group, as_of) = match &self.claim {
            Claim::Grant(receipt) => {
                let verified = grant.insert(receipt.verify(&ReceiptTrust::Nobody, verifier)?);
                (&receipt.entries, &receipt.group, verified.as_of)
            }
            Claim::Stop(receipt) => {
                let verified = stop.insert(receipt.verify(&history.entries, verifier)?);
                (&receipt.entries, &receipt.group, verified.as_of)
            }
        };

        let last = RecordedGroup {
            entry: self.checkpoint.head().tree.size,
            members: group.members.clone(),
            checkpoint: self.checkpoint.clone(),
        };
        if needs_own_majority {
            check_majority(&last, verifier)?;
        }

        let first = read_entries(entries.get(..1).unwrap_or_default(), &self.checkpoint)?;
        let evidence = TrustEvidence {
            ledger: self.ledger(),
            founding: founding(&first, &self.checkpoint)?,
            history: &history,
            last: &last,
        };
        let trust = establish(anchor, &evidence, as_of, verifier)?;

        // Former members could have made a superseded receipt, so it must not authorize anything.
        if let Some(grant) = &mut grant
            && !trust.caveats().contains(&Caveat::Superseded)
        {
            grant.basis = Some(trust.basis());
        }
        Ok(VerifiedReceiptFile { grant, stop, trust })
    }
}

impl VerifiedReceiptFile {
    /// Whom the verifier trusted, and what the receipt does not prove.
    #[must_use]
    pub const fn trust(&self) -> &Trust {
        &self.trust
    }

    /// The grant and the record, if the receipt is for a grant. Its `check` always fails if the receipt is
    /// [`Caveat::Superseded`].
    #[must_use]
    pub const fn grant(&self) -> Option<&VerifiedReceipt> {
        self.grant.as_ref()
    }

    /// The stop, if the receipt is for one.
    #[doc(hidden)]
    #[must_use]
    pub const fn stop(&self) -> Option<&VerifiedStop> {
        self.stop.as_ref()
    }
}
