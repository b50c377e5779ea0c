//! The one account of what a record log has and what it lacks (REC-14).
//!
//! [`RecordLog::audit`] makes it while verifying every record. [`RecordLog::completeness`] makes it from the ends of the
//! files, which is quick enough for every status, and notices records that are gone but not those that were edited.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::anchors::AnchorMemory;
use super::deletion::{despite_pruning, start_of_rest};
use super::extent::Extent;
use super::restores::Restores;
use super::search::reader;
use super::spool;
use crate::records::{EventKind, RecordEvent, RecordLog, RecordsError, StoredRecord, UseCounts};
use crate::rules::state::State;
use crate::rules::statements::RecordsAnchor;
use crate::values::id::NodeId;
use crate::values::slug::Slug;
use crate::values::time::Timestamp;

/// How many records a log has, and how many it is known to lack.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Completeness {
    /// Records that an anchor in the ledger covers.
    pub anchored: u64,
    /// The records after those, which could still be changed or removed unnoticed.
    pub not_anchored: u64,
    /// Records that the Python package keeps on this machine until a server takes them.
    pub waiting: u64,
    /// Records that the Python package keeps on this machine because a server refused them.
    pub refused: u64,
    /// Rows of imported logs that could not be read.
    pub skipped: u64,
    /// Batches of spans that the server refused. How many calls they held is unknown.
    pub refused_batches: u64,
    /// Records that are gone or no longer match their anchor, with nothing to account for that. This is damage.
    pub missing: u64,
    /// Anchored records that a restore from a backup has lost.
    pub lost: u64,
    /// Old records that were deleted on purpose. They still count as anchored or not anchored.
    pub pruned: u64,
    /// When the anchor was signed.
    pub anchored_at: Option<Timestamp>,
    /// When rows were last skipped.
    #[serde(skip)]
    pub last_skipped_at: Option<Timestamp>,
}

/// The totals of the events which say that calls were left out.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Omissions {
    rows: u64,
    batches: u64,
    last_skipped_at: Option<Timestamp>,
}

impl Omissions {
    pub(crate) fn count(&mut self, event: &RecordEvent) {
        match event.kind() {
            EventKind::RowsSkipped => {
                self.rows = self.rows.saturating_add(event.count());
                self.last_skipped_at = self.last_skipped_at.max(Some(event.at()));
            }
            EventKind::BatchRefused => self.batches += 1,
            _ => {}
        }
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.rows = self.rows.saturating_add(other.rows);
        self.batches += other.batches;
        self.last_skipped_at = self.last_skipped_at.max(other.last_skipped_at);
    }
}

impl Completeness {
    /// Starts the account of a log whose last record has the number `records`.
    pub(crate) fn new(records: u64, pruned: u64, omissions: Omissions) -> Self {
        Self {
            not_anchored: records,
            pruned,
            skipped: omissions.rows,
            refused_batches: omissions.batches,
            last_skipped_at: omissions.last_skipped_at,
            ..Self::default()
        }
    }

    /// The number of the last record.
    #[must_use]
    pub const fn records(&self) -> u64 {
        self.anchored + self.not_anchored
    }

    /// Counts an anchor that the records match.
    pub(crate) fn add_anchor(&mut self, anchor: &RecordsAnchor) {
        if anchor.size > self.anchored {
            self.not_anchored = self.records().saturating_sub(anchor.size);
            self.anchored = anchor.size;
            self.anchored_at = Some(anchor.anchored_at);
        }
    }

    /// Counts an anchor that the records don't match. A root doesn't show which records differ, so unless the log is
    /// simply too short, all of them count.
    #[doc(hidden)]
    pub fn add_mismatch(&mut self, anchor: &RecordsAnchor) {
        let missing = match anchor.size.saturating_sub(self.records()) {
            0 => anchor.size,
            cut_off => cut_off,
        };
        self.missing = self.missing.max(missing);
    }
}

#[doc(hidden)]
impl RecordLog {
    /// Accounts for the records without verifying them. `owners` and `name` are as for [`verify`](Self::verify), and
    /// `uses` supplies the rows and batches that were left out.
    pub fn completeness(
        &self,
        state: &State,
        owners: &[NodeId],
        name: Option<&Slug>,
        uses: Option<&UseCounts>,
    ) -> Result<Completeness, RecordsError> {
        let extent = Extent::of(&self.ledger)?;
        let memory = AnchorMemory::load(&self.ledger);
        let pruned = self.pruned(&extent, &memory)?;
        let omissions = uses.map(UseCounts::omissions).unwrap_or_default();
        let mut account = Completeness::new(extent.last, pruned, omissions);
        account.missing = extent.gaps + (extent.before - pruned);

        let mut restores = Restores::load(&self.ledger)?;
        for anchor in self.expected_anchors(state, owners, name, &[])? {
            if restores.explain_if_cut_off(&anchor) {
                continue;
            }
            if anchor.size <= extent.before || self.seems_to_match(&anchor, &extent, &memory)? {
                account.add_anchor(&anchor);
            } else if !restores.explain(&anchor) {
                account.add_mismatch(&anchor);
            }
        }
        // Only a full pass shows that a snapshot has lost records which it seems to have.
        account.lost = restores.lost().max(memory.lost());
        Ok(account)
    }

    /// Counts what restores have lost of the records that `member` had anchored. A backup may predate the log's first
    /// anchor, and then nothing in the directory says whose records these are.
    pub fn count_lost(
        &self,
        state: &State,
        member: impl FnOnce() -> Option<NodeId>,
        account: &mut Completeness,
    ) -> Result<(), RecordsError> {
        let mut restores = Restores::load(&self.ledger)?;
        if restores.0.is_empty() {
            return Ok(());
        }
        for anchor in self.expected_anchors(state, member().as_slice(), None, &[])? {
            restores.explain_if_cut_off(&anchor);
        }
        account.lost = account.lost.max(restores.lost());
        Ok(())
    }

    /// Adds what the Python package has spooled below a user's state directory.
    pub fn count_spool(&self, state_directory: Option<&Path>, account: &mut Completeness) {
        // What an auditor's own programs have spooled says nothing about a member's copy.
        if let Some(state_directory) = state_directory
            && !self.is_export()
        {
            account.waiting = spool::count(state_directory, &self.ledger, "waiting");
            account.refused = spool::count(state_directory, &self.ledger, "refused");
        }
    }

    /// Returns how many of the records before the first file a deletion record accounts for.
    fn pruned(&self, extent: &Extent, memory: &AnchorMemory) -> Result<u64, RecordsError> {
        if extent.before <= memory.pruned() {
            return Ok(extent.before);
        }

        // Finding the deletion record reads the whole log, so the result is remembered.
        match despite_pruning(&self.ledger, || start_of_rest(&reader(&self.ledger)?)) {
            Ok(_) => {
                AnchorMemory::remember_pruned(&self.ledger, extent.before);
                Ok(extent.before)
            }
            Err(RecordsError::Missing { .. } | RecordsError::None(_)) => Ok(memory.pruned()),
            Err(error) => Err(error),
        }
    }

    /// Compares only the last anchored record. That notices a log which was cut off, even if it has grown again since.
    fn seems_to_match(
        &self,
        anchor: &RecordsAnchor,
        extent: &Extent,
        memory: &AnchorMemory,
    ) -> Result<bool, RecordsError> {
        if anchor.size > extent.last {
            return Ok(false);
        }
        let Some(expected) = memory.last_hash_of(anchor) else {
            return Ok(true);
        };
        let line = self.line(anchor.size)?;
        let record = line.as_deref().map(StoredRecord::read);
        Ok(matches!(record, Some(Ok(record)) if record.line.entry_hash == expected))
    }
}
