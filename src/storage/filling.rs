//! Copying the batches of one ledger to another that has fewer.

use std::io::{self, Read};

use super::{LedgerReader, UpstreamError};
use crate::chain::batches::BatchAssembler;
use crate::chain::line::{EncodedBatch, Head};
use crate::chain::lines::{LineEnding, LineReader};
use crate::chain::verify::{DatedHead, VerifyError};

/// Why a ledger could not be filled.
#[derive(Debug, thiserror::Error)]
pub enum FillError {
    /// The destination ends at this entry, which the source lacks.
    #[error("a ledger already exists here, and its entry {0} is not in the one to copy")]
    OtherHistory(Head),
    /// A file on this machine could not be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The store failed. It has all of the batches, or none.
    #[error(transparent)]
    Upstream(#[from] UpstreamError),
}

/// The batches that a destination lacks, unchanged.
pub struct MissingBatches<'a> {
    lines: LineReader<Box<dyn Read + 'a>>,
    batches: BatchAssembler,
}

impl<'a> MissingBatches<'a> {
    /// Skips the batches of `source` up to the destination's `head`.
    ///
    /// # Errors
    /// [`FillError::OtherHistory`] unless one of them ends there.
    pub fn after(head: &Head, source: &'a LedgerReader) -> Result<Self, FillError> {
        let mut missing = Self {
            lines: LineReader::new(Box::new(source.reader())),
            batches: BatchAssembler::after(DatedHead::default()),
        };
        let mut reached = Head::GENESIS;
        while reached.seq < head.seq
            && let Some(batch) = missing.next_batch()?
        {
            reached = *batch.head();
        }
        if reached != *head {
            return Err(FillError::OtherHistory(*head));
        }
        Ok(missing)
    }

    /// Returns `None` after the last complete batch.
    ///
    /// # Errors
    /// If the source can't be read, or its chain is broken.
    pub fn next_batch(&mut self) -> io::Result<Option<EncodedBatch>> {
        while let Some(line) = self.lines.next_line().map_err(io::Error::other)?
            && line.ending == LineEnding::LineFeed
        {
            let batch = self.batches.push(line.bytes, |_| Ok::<_, VerifyError>(()));
            if let Some(batch) = batch.map_err(io::Error::other)? {
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }
}
