//! Checking that lines form one chain.

use crate::chain::line::{BatchPosition, Head, Line, LineError, stated_hash_differs};
use crate::values::codes;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// A head together with its time, which the next line must not precede.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DatedHead {
    /// The last line's number and hash.
    pub head: Head,
    /// The last line's time; `None` before the first line.
    pub timestamp: Option<Timestamp>,
}

/// Verifies that each line has the correct hash and links to the previous one.
///
/// After an error the verifier's state is unchanged.
#[derive(Debug, Clone, Default)]
pub struct ChainVerifier {
    tip: DatedHead,
    /// The end of the last complete batch.
    committed: DatedHead,
    /// The place of the last line within a batch that is not complete yet.
    open: Option<BatchPosition>,
}

impl ChainVerifier {
    /// A verifier that expects the first line of a ledger.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A verifier that expects the line after `tip`, which must end a batch.
    #[must_use]
    pub const fn resume(tip: DatedHead) -> Self {
        Self {
            tip,
            committed: tip,
            open: None,
        }
    }

    /// The last accepted line.
    #[must_use]
    pub const fn head(&self) -> Head {
        self.tip.head
    }

    /// The last accepted line, with its time.
    #[must_use]
    pub const fn tip(&self) -> DatedHead {
        self.tip
    }

    /// The last line of the last complete batch.
    #[must_use]
    pub const fn committed(&self) -> DatedHead {
        self.committed
    }

    /// Returns whether the last accepted line ended its batch. True before the first line.
    #[must_use]
    pub const fn batch_complete(&self) -> bool {
        self.open.is_none()
    }

    /// Verifies the next line.
    ///
    /// # Errors
    /// [`ChainError`]: the line's own hash is checked first, then its number, its link, its batch,
    /// its time.
    pub fn push(&mut self, line: &Line<'_>) -> Result<(), ChainError> {
        self.check_hash(line.raw())?;
        self.link(line)
    }

    /// Decodes and verifies the next line, given without its line feed (LINE-6).
    ///
    /// If the bytes end like a line but don't match its hash, the error is a hash mismatch even if they don't decode
    /// either. That way tampering is reported as tampering.
    ///
    /// # Errors
    /// [`VerifyError`].
    pub fn read<'a>(&mut self, raw: &'a [u8]) -> Result<Line<'a>, VerifyError> {
        self.check_hash(raw)?;
        let line = Line::decode(raw).map_err(|error| VerifyError::Line {
            seq: self.next_seq(),
            error,
        })?;
        self.link(&line)?;
        Ok(line)
    }

    const fn next_seq(&self) -> u64 {
        self.tip.head.seq.saturating_add(1)
    }

    fn check_hash(&self, raw: &[u8]) -> Result<(), ChainError> {
        match stated_hash_differs(raw) {
            Some((stated, computed)) => Err(ChainError::Hash {
                seq: self.next_seq(),
                stated,
                computed,
            }),
            None => Ok(()),
        }
    }

    /// Accepts a line if its number, previous hash, batch position and time are right. The caller must have checked the
    /// line's own hash (LINE-6, LINE-5).
    pub(crate) fn link(&mut self, line: &Line<'_>) -> Result<(), ChainError> {
        let seq = self.next_seq();
        self.check_place(seq, line)?;
        self.check_batch(seq, line.batch)?;
        if let Some(previous) = self.tip.timestamp.filter(|time| line.timestamp < *time) {
            return Err(ChainError::Time {
                seq,
                previous,
                found: line.timestamp,
            });
        }
        self.take(line);
        Ok(())
    }

    fn check_place(&self, seq: u64, line: &Line<'_>) -> Result<(), ChainError> {
        if line.seq != seq {
            return Err(ChainError::Sequence {
                expected: seq,
                found: line.seq,
            });
        }
        if line.prev_hash != self.tip.head.hash {
            return Err(ChainError::Link {
                seq,
                expected: self.tip.head.hash,
                found: line.prev_hash,
            });
        }
        Ok(())
    }

    /// Checks that a line continues the open batch or, if there is none, starts a new one (LINE-4).
    fn check_batch(&self, seq: u64, found: BatchPosition) -> Result<(), ChainError> {
        let (expected, fits) = match self.open {
            Some(open) => {
                let next = BatchPosition {
                    index: open.index + 1,
                    ..open
                };
                (Some(next), found == next)
            }
            None => (None, found.index == 1),
        };

        if fits {
            return Ok(());
        }
        Err(ChainError::Batch {
            seq,
            expected,
            found,
        })
    }

    fn take(&mut self, line: &Line<'_>) {
        self.tip = DatedHead {
            head: Head {
                seq: line.seq,
                hash: line.entry_hash,
            },
            timestamp: Some(line.timestamp),
        };
        if line.batch.is_last() {
            self.open = None;
            self.committed = self.tip;
        } else {
            self.open = Some(line.batch);
        }
    }
}

/// Why a line does not continue the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    /// The line's bytes don't have the hash that it states.
    #[error("its bytes hash to {computed}, but it states {stated}")]
    Hash {
        /// The number that the line should have.
        seq: u64,
        /// The hash in the line.
        stated: Digest,
        /// The hash of the line's bytes.
        computed: Digest,
    },
    /// The sequence number is wrong.
    #[error("found entry {found} where entry {expected} belongs")]
    Sequence {
        /// The number that the line should have.
        expected: u64,
        /// The number in the line.
        found: u64,
    },
    /// The line does not link to the previous one.
    #[error("expected the previous hash {expected}, found {found}")]
    Link {
        /// The line's number.
        seq: u64,
        /// The hash of the line before.
        expected: Digest,
        /// The hash that the line states for the line before.
        found: Digest,
    },
    /// The line's position in its batch is wrong.
    #[error("its position in the batch is {found}, expected {}", place(*.expected))]
    Batch {
        /// The line's number.
        seq: u64,
        /// The expected position, or `None` if a new batch must start.
        expected: Option<BatchPosition>,
        /// The position that the line states.
        found: BatchPosition,
    },
    /// The line is earlier than the one before it.
    #[error("its time {found} is earlier than the previous line's, {previous}")]
    Time {
        /// The line's number.
        seq: u64,
        /// The time of the line before.
        previous: Timestamp,
        /// The time in the line.
        found: Timestamp,
    },
}

fn place(expected: Option<BatchPosition>) -> String {
    expected.map_or_else(|| "the start of a batch".to_owned(), |at| at.to_string())
}

impl ChainError {
    /// The stable error code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Hash { .. } => codes::CHAIN_HASH,
            Self::Sequence { .. } => "chain.sequence",
            Self::Link { .. } => "chain.link",
            Self::Batch { .. } => "chain.batch",
            Self::Time { .. } => "chain.time",
        }
    }

    /// The number that the line should have.
    #[must_use]
    pub const fn seq(&self) -> u64 {
        match self {
            Self::Hash { seq, .. }
            | Self::Sequence { expected: seq, .. }
            | Self::Link { seq, .. }
            | Self::Batch { seq, .. }
            | Self::Time { seq, .. } => *seq,
        }
    }
}

/// Why bytes are not the next line of a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// They are not a valid line.
    #[error("{error}")]
    Line {
        /// The number that the line should have.
        seq: u64,
        /// The problem with it.
        error: LineError,
    },
    /// They are a line, but not the next one.
    #[error(transparent)]
    Chain(#[from] ChainError),
}

impl VerifyError {
    /// The stable error code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Line { error, .. } => error.code(),
            Self::Chain(error) => error.code(),
        }
    }

    /// The number that the line should have.
    #[must_use]
    pub const fn seq(&self) -> u64 {
        match self {
            Self::Line { seq, .. } => *seq,
            Self::Chain(error) => error.seq(),
        }
    }
}

#[cfg(test)]
#[path = "verify_tests.rs"]
mod tests;
