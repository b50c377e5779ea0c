//! Extends the last anchor's Merkle tree by the new records, so that a shutdown need not wait for the old ones.
//!
//! The new root covers the old records as they were when they were anchored. A change to one of them goes unnoticed
//! here, but is never signed, and still fails the next full pass.

use super::anchors::AnchorMemory;
use super::book::records_dir;
use super::extent::last_number;
use crate::chain::line::Head;
use crate::chain::verify::{ChainVerifier, DatedHead};
use crate::records::{RecordLog, StoredRecord};
use crate::rules::statements::RecordsAnchor;
use crate::storage::LedgerFiles;
use crate::values::merkle::TreeRoot;
use crate::values::time::Timestamp;

#[doc(hidden)]
impl RecordLog {
    /// Verifies only the records after `anchor`, and returns the root over all records.
    ///
    /// Returns `None` if anything is missing or does not match. The caller then makes the [full pass](Self::verify),
    /// which either succeeds or says what is wrong.
    #[must_use]
    pub fn verify_after(&self, anchor: &RecordsAnchor) -> Option<TreeRoot> {
        let memory = AnchorMemory::load(&self.ledger);
        let mut tree = memory.tree_of(anchor)?;
        let last = last_number(&self.ledger).ok()?;
        let files = LedgerFiles::of_dir(&records_dir(&self.ledger));
        let mut lines = files.range(anchor.size, last).ok()?;

        let raw = lines.next()?.ok()?;
        let last_anchored = StoredRecord::read(&raw).ok()?.line;
        if last_anchored.entry_hash != memory.last_hash_of(anchor)? {
            return None;
        }
        let mut chain = ChainVerifier::resume(DatedHead {
            head: Head {
                seq: anchor.size,
                hash: last_anchored.entry_hash,
            },
            timestamp: Some(last_anchored.timestamp),
        });

        for raw in lines {
            let raw = raw.ok()?;
            let line = StoredRecord::read(&raw).ok()?.line;
            chain.link(&line).ok()?;
            tree.push(&line.entry_hash);
        }
        AnchorMemory::remember_resumed(&self.ledger, anchor, &tree, chain.head().hash);
        Some(tree.tree_root())
    }

    /// The date of the last anchor that had a full pass, if only [`verify_after`](Self::verify_after) has run since.
    #[must_use]
    pub fn resumed_since(&self) -> Option<Timestamp> {
        AnchorMemory::load(&self.ledger).resumed_since()
    }
}
