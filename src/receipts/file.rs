//! The receipt format. [`Receipt::verify`] checks a receipt's content.

use serde::{Deserialize, Serialize};

use super::ReceiptFile;
use crate::chain::checkpoint::{Checkpoint, CheckpointError};
use crate::chain::line::MAX_LINE_BYTES;
use crate::rules::record::{GroupSummary, HeldGrant};
use crate::values::canonical;
use crate::values::digest::Digest;
use crate::values::id::GrantId;

/// The format that a receipt states.
pub const FORMAT: &str = "althing/receipt/v1";

/// The largest receipt, in bytes: 64 MiB.
pub const MAX_RECEIPT_BYTES: usize = 64 << 20;

/// The maximum length of an inclusion proof, which a tree of 2^53 − 1 leaves needs.
const MAX_PATH: usize = 53;

/// A proof that a grant was valid, not verified yet.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ConsensusResult")]
pub struct Receipt {
    /// The grant.
    pub grant: GrantId,
    /// The checkpoint that the members signed.
    pub checkpoint: Checkpoint,
    /// The founding, the entries about the grant, and finally the state record.
    pub entries: Vec<ReceiptEntry>,
    /// The members and freezes that the state record commits to.
    pub group: GroupSummary,
    /// The grant and its parents, if they were valid.
    pub held: Vec<ReceiptGrant>,
    /// A usage record under the grant, with its inclusion proof for an anchor.
    pub record: Option<ReceiptEntry>,
}

/// One line of the ledger, with its inclusion proof for the checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ReceiptEntry {
    /// The raw line, without its line feed.
    pub line: String,
    /// The inclusion proof, from the leaf up. The leaf's index is the entry's number minus one.
    pub path: Vec<Digest>,
}

/// A grant that was valid when the state was recorded, with its inclusion proof for the record's `grants`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ReceiptGrant {
    /// The grant.
    pub grant: HeldGrant,
    /// The index of its leaf, from 0.
    pub index: u64,
    /// The hashes of the inclusion proof, from the leaf up.
    pub path: Vec<Digest>,
}

/// The reason why bytes are not a receipt.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedReceipt {
    /// It exceeds the size limit.
    #[error("expected {expected}")]
    TooLarge {
        /// The limit.
        expected: &'static str,
    },
    /// It is not a receipt in canonical form.
    #[error(
        "expected a receipt as it was written, in canonical JSON with one line feed: {problem}"
    )]
    Form {
        /// What was expected and what was found.
        problem: String,
    },
    /// Its checkpoint is malformed.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
}

/// A receipt for a grant, in the first version of the format.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(rename = "GrantReceipt"))]
#[serde(deny_unknown_fields)]
pub(super) struct Text {
    /// The checkpoint that the members signed, as a signed note.
    checkpoint: String,
    /// The founding, the entries about the grant, and finally the state record.
    entries: Vec<ReceiptEntry>,
    /// The name and version of the format.
    format: String,
    /// The grant.
    grant: GrantId,
    /// The members and freezes that the state record commits to.
    group: GroupSummary,
    /// The grant and its parents, if they were valid.
    held: Vec<ReceiptGrant>,
    /// A usage record under the grant, with its inclusion proof for an anchor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    record: Option<ReceiptEntry>,
}

impl Receipt {
    /// Parses a receipt. Only the canonical form is accepted, so writing it again gives the same bytes (RCPT-2). If the
    /// receipt has a history of the members, that is dropped; use [`ReceiptFile`] to keep it.
    ///
    /// # Errors
    /// [`MalformedReceipt`] for any other input.
    pub fn parse(bytes: &[u8]) -> Result<Self, MalformedReceipt> {
        let receipt = ReceiptFile::parse(bytes)?.grant_receipt().cloned();
        receipt.ok_or_else(|| MalformedReceipt::Form {
            problem: "it is for a stop".to_owned(),
        })
    }

    pub(super) fn parse_first_version(bytes: &[u8]) -> Result<Self, MalformedReceipt> {
        let form = |problem: String| MalformedReceipt::Form { problem };
        let text: Text = serde_json::from_slice(bytes).map_err(|error| form(error.to_string()))?;
        if text.format != FORMAT {
            return Err(form(
                "unknown format; a newer version of Althing may read it".to_owned(),
            ));
        }

        let receipt = Self {
            grant: text.grant,
            checkpoint: Checkpoint::parse(text.checkpoint.as_bytes())?,
            entries: text.entries,
            group: text.group,
            held: text.held,
            record: text.record,
        };
        if receipt.to_bytes()? != bytes {
            return Err(form("a value is not in canonical form".to_owned()));
        }
        Ok(receipt)
    }

    /// The bytes of the receipt.
    ///
    /// # Errors
    /// [`MalformedReceipt::TooLarge`] if a limit is exceeded.
    pub fn to_bytes(&self) -> Result<Vec<u8>, MalformedReceipt> {
        self.check_limits()?;
        let text = Text {
            checkpoint: self.checkpoint.to_string(),
            entries: self.entries.clone(),
            format: FORMAT.to_owned(),
            grant: self.grant,
            group: self.group.clone(),
            held: self.held.clone(),
            record: self.record.clone(),
        };
        let json = canonical::write(&text).map_err(|problem| MalformedReceipt::Form { problem })?;
        let bytes = format!("{}\n", json.get()).into_bytes();
        check_size(bytes.len())?;
        Ok(bytes)
    }

    fn check_limits(&self) -> Result<(), MalformedReceipt> {
        let too_large = |expected| Err(MalformedReceipt::TooLarge { expected });
        let lines = || self.entries.iter().chain(&self.record);
        if lines().any(|it| it.line.len() > MAX_LINE_BYTES) {
            return too_large("lines of at most 1 MiB");
        }
        let entries = lines().map(|it| &it.path);
        let mut paths = entries.chain(self.held.iter().map(|it| &it.path));
        if paths.any(|path| path.len() > MAX_PATH) {
            return too_large("at most 53 hashes per path");
        }
        Ok(())
    }
}

pub(super) const fn check_size(found: usize) -> Result<(), MalformedReceipt> {
    if found > MAX_RECEIPT_BYTES {
        return Err(MalformedReceipt::TooLarge {
            expected: "at most 64 MiB",
        });
    }
    Ok(())
}
