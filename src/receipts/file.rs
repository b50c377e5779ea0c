//! The form of a receipt. Whether it holds is [`Receipt::verify`]'s to say.

use serde::{Deserialize, Serialize};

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

/// The most hashes beside the way from a leaf to the root of the largest tree.
const MAX_PATH: usize = 53;

/// Evidence that a grant holds, none of it checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    /// The grant.
    pub grant: GrantId,
    /// The size of the ledger, with its members' signatures.
    pub checkpoint: Checkpoint,
    /// The founding, everything about the grant, and last the record of the state.
    pub entries: Vec<ReceiptEntry>,
    /// The members and freezes that the record stands for.
    pub group: GroupSummary,
    /// The grant and those that it was passed on from, as far as they held.
    pub held: Vec<ReceiptGrant>,
    /// A record of what was done under the grant, in the tree whose head its member signed into the ledger.
    pub record: Option<ReceiptEntry>,
}

/// One line of the ledger, with the hashes that connect it with the checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReceiptEntry {
    /// The line as it stands, without its line feed.
    pub line: String,
    /// The hashes of an inclusion proof in the checkpoint's tree, from the leaf up. Its index is the
    /// entry's number less one.
    pub path: Vec<Digest>,
}

/// A grant that held when the state was recorded, with its place under the record's `grants`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReceiptGrant {
    /// The grant.
    pub grant: HeldGrant,
    /// The index of its leaf, from 0.
    pub index: u64,
    /// The hashes of the inclusion proof, from the leaf up.
    pub path: Vec<Digest>,
}

/// Why bytes are no receipt.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedReceipt {
    /// Larger than a receipt can be.
    #[error("expected {expected}")]
    TooLarge {
        /// The limit.
        expected: &'static str,
    },
    /// Not the one form of a receipt.
    #[error("expected canonical JSON in the form of {FORMAT}, then one line feed: {problem}")]
    Form {
        /// The expectation and the finding.
        problem: String,
    },
    /// Its checkpoint is none.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Text {
    checkpoint: String,
    entries: Vec<ReceiptEntry>,
    format: String,
    grant: GrantId,
    group: GroupSummary,
    held: Vec<ReceiptGrant>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    record: Option<ReceiptEntry>,
}

impl Receipt {
    /// Reads a receipt. There is one form: what is read is written again as the same bytes (RCPT-2).
    ///
    /// # Errors
    /// [`MalformedReceipt`] for everything else.
    pub fn parse(bytes: &[u8]) -> Result<Self, MalformedReceipt> {
        check_size(bytes.len())?;
        let form = |problem: String| MalformedReceipt::Form { problem };
        let text: Text = serde_json::from_slice(bytes).map_err(|error| form(error.to_string()))?;
        if text.format != FORMAT {
            return Err(form("unknown format".to_owned()));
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
    /// [`MalformedReceipt::TooLarge`] where a limit is exceeded.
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

const fn check_size(found: usize) -> Result<(), MalformedReceipt> {
    if found > MAX_RECEIPT_BYTES {
        return Err(MalformedReceipt::TooLarge {
            expected: "at most 64 MiB",
        });
    }
    Ok(())
}
