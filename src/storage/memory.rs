//! A ledger in memory, for tests and simulations.

use std::io::{self, Cursor, Read};

use super::diagnosis::{LedgerDamage, SegmentDiagnosis, SegmentStart, diagnose};
use super::{AppendError, EntryStore, check_continues, tip_after};
use crate::chain::line::{EncodedBatch, Head};
use crate::chain::verify::DatedHead;

/// A ledger whose bytes live in memory. They are the bytes that a file would hold.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryStore {
    bytes: Vec<u8>,
    tip: DatedHead,
}

impl MemoryStore {
    /// An empty ledger.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A ledger from the bytes of complete batches.
    ///
    /// # Errors
    /// [`LedgerDamage`] if the bytes are not complete, valid batches; `tail.torn` if they only end early.
    pub fn from_bytes(bytes: Vec<u8>) -> Result<Self, LedgerDamage> {
        let mut source = Cursor::new(&bytes);
        let diagnosis = diagnose(&mut source, &SegmentStart::default(), None);
        match diagnosis.map_err(|error| LedgerDamage::unreadable(&error))? {
            SegmentDiagnosis::Clean { tip, .. } => Ok(Self { bytes, tip }),
            SegmentDiagnosis::Torn { tip, tail, .. } => Err(LedgerDamage::torn(&tip, &tail)),
            SegmentDiagnosis::Refused(refusal) => Err(refusal),
        }
    }

    /// All bytes.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

impl EntryStore for MemoryStore {
    fn head(&self) -> &Head {
        &self.tip.head
    }

    fn append(&mut self, expected: &Head, batch: &EncodedBatch) -> Result<(), AppendError> {
        check_continues(&self.tip, expected, batch)?;
        self.bytes.extend_from_slice(batch.bytes());
        self.tip = tip_after(batch);
        Ok(())
    }

    fn reader(&self) -> io::Result<Box<dyn Read + '_>> {
        Ok(Box::new(self.bytes.as_slice()))
    }
}
