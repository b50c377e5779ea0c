//! Finds whose key protects a request, for follow-ups that do not name the person.

#![allow(
    clippy::disallowed_types,
    reason = "the index is only looked up, never iterated"
)]

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::path::Path;

use super::persons::PersonKey;
use super::sealing::slot_of;
use crate::chain::lines::ReadLineError;
use crate::records::import::log_line::unquoted;
use crate::records::log::book::records_dir;
use crate::records::{RecordsError, StoredRecord};
use crate::storage::LedgerFiles;

/// The flag for a request that several persons share. Slots are aligned, so their lowest bit is free.
const SHARED: u64 = 1;

/// The most records that are indexed under the write lock, where other processes wait for them.
const MOST_UNDER_LOCK: u64 = 10_000;

/// The key slot of the latest erasable record with a request.
#[derive(Clone, Copy)]
pub(crate) struct Owner {
    pub(crate) slot: u64,
    pub(crate) is_shared: bool,
}

/// Maps the requests of erasable records to key slots. It stays empty until the first follow-up.
#[derive(Default)]
pub(crate) struct RequestIndex {
    /// By a randomly keyed hash of the request.
    slots: HashMap<u64, u64>,
    /// The last record that is in `slots`, and the last one on disk when the lock was taken.
    indexed: u64,
    written: u64,
    /// Requests drafted since then, which may not be on disk yet.
    drafted: Vec<(u64, u64)>,
}

impl RequestIndex {
    pub(crate) fn begin_turn(&mut self, written: u64) {
        self.written = written;
        self.drafted.clear();
    }

    /// Returns whether indexing the records up to `written` would take too long under the write lock.
    pub(crate) const fn is_far_behind(&self, written: u64) -> bool {
        written.saturating_sub(self.indexed) > MOST_UNDER_LOCK
    }

    pub(crate) fn add(&mut self, request: Option<&str>, slot: u64) {
        self.drafted
            .extend(request.map(|request| (self.slots.hasher().hash_one(request), slot)));
    }

    pub(crate) fn owner_of(
        &mut self,
        ledger: &Path,
        request: &str,
    ) -> Result<Option<Owner>, RecordsError> {
        if self.indexed < self.written {
            self.catch_up(ledger, self.written)
                .map_err(ReadLineError::Io)?;
        }
        for (request, slot) in std::mem::take(&mut self.drafted) {
            self.insert(request, slot);
        }
        let found = self.slots.get(&self.slots.hasher().hash_one(request));
        Ok(found.map(|slot| Owner {
            slot: slot & !SHARED,
            is_shared: slot & SHARED != 0,
        }))
    }

    fn insert(&mut self, request: u64, slot: u64) {
        let known = self.slots.entry(request).or_insert(slot);
        // A row that was erased on arrival has no slot and may be about the same person, so it does not make the
        // request shared.
        let is_shared = *known != slot && ![*known, slot].contains(&PersonKey::NO_SLOT);
        *known = slot | u64::from(is_shared);
    }

    /// Indexes the records up to `written`, which must be durable. It needs no lock.
    pub(crate) fn catch_up(&mut self, ledger: &Path, written: u64) -> std::io::Result<()> {
        let files = LedgerFiles::of_dir(&records_dir(ledger));
        let oldest = files
            .segments()?
            .first()
            .map_or(1, |segment| segment.first_seq);
        self.indexed = self.indexed.max(oldest.saturating_sub(1));
        for line in files.range(self.indexed + 1, written)? {
            if let Some(record) = StoredRecord::unhashed(&line?)
                && let (Some(request), Some(slot)) = (record.request, slot_of(&record))
            {
                self.insert(self.slots.hasher().hash_one(&*unquoted(request)), slot);
            }
            self.indexed += 1;
        }
        Ok(())
    }
}
