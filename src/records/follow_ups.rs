//! Finds whose key protects a request, for follow-ups that do not name the person.

#![allow(
    clippy::disallowed_types,
    reason = "the index is only looked up, never iterated"
)]

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::path::Path;

use super::book::records_dir;
use super::log_line::unquoted;
use super::sealing::slot_of;
use super::{RecordsError, StoredRecord};
use crate::chain::lines::ReadLineError;
use crate::storage::LedgerFiles;

/// Maps the requests of erasable records to key slots. It stays empty until the first follow-up.
#[derive(Default)]
pub(super) struct RequestIndex {
    /// By a randomly keyed hash of the request.
    slots: HashMap<u64, u64>,
    /// The last record that is in `slots`, and the last one on disk when the lock was taken.
    indexed: u64,
    written: u64,
    /// Requests drafted since then, which may not be on disk yet.
    drafted: Vec<(u64, u64)>,
}

impl RequestIndex {
    pub(super) fn begin_turn(&mut self, written: u64) {
        self.written = written;
        self.drafted.clear();
    }

    pub(super) fn add(&mut self, request: Option<&str>, slot: u64) {
        self.drafted
            .extend(request.map(|request| (self.slots.hasher().hash_one(request), slot)));
    }

    /// Returns the key slot of the latest erasable record with this request.
    pub(super) fn slot_of(
        &mut self,
        ledger: &Path,
        request: &str,
    ) -> Result<Option<u64>, RecordsError> {
        if self.indexed < self.written {
            self.catch_up(ledger).map_err(ReadLineError::Io)?;
        }
        self.slots.extend(self.drafted.drain(..));
        Ok(self
            .slots
            .get(&self.slots.hasher().hash_one(request))
            .copied())
    }

    fn catch_up(&mut self, ledger: &Path) -> std::io::Result<()> {
        let files = LedgerFiles::of_dir(&records_dir(ledger));
        let oldest = files
            .segments()?
            .first()
            .map_or(1, |segment| segment.first_seq);
        for line in files.range(oldest.max(self.indexed + 1), self.written)? {
            if let Some(record) = StoredRecord::unhashed(&line?)
                && let (Some(request), Some(slot)) = (record.request, slot_of(&record))
            {
                self.slots
                    .insert(self.slots.hasher().hash_one(&*unquoted(request)), slot);
            }
        }
        self.indexed = self.written;
        Ok(())
    }
}
