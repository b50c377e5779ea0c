//! Copies the valid prefix of a damaged ledger to a new directory.

use std::io::{self, Read};
use std::path::Path;

use crate::authorization::Installation;
use crate::chain::line::{Head, Line};
use crate::chain::lines::{LineEnding, LineReader, ReadLineError};
use crate::replay::Replay;
use crate::storage::backend::Disk;
use crate::storage::copying::{SegmentPiece, make_copy};
use crate::storage::{LedgerReader, OpenError};
use crate::values::key::SignatureVerifier;

/// What a repair keeps and what it loses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepairPlan {
    /// The last entry that is kept.
    pub head: Head,
    /// The number of bytes that are kept.
    pub kept_bytes: u64,
    /// The number of bytes after them, which are lost.
    pub lost_bytes: u64,
    /// The number of lost lines that are intact by themselves, but don't continue the kept chain.
    pub readable: u64,
    /// The first problem; `None` if the ledger is intact.
    pub problem: Option<LedgerFault>,
    pieces: Vec<SegmentPiece>,
}

/// The first problem found in a ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LedgerFault {
    /// Its stable code.
    pub code: &'static str,
    /// The number of the line, or the number that it should have.
    pub seq: u64,
    /// The line's byte offset from the start of the ledger.
    pub offset: u64,
    /// A human-readable description.
    pub message: String,
}

/// Why a ledger was not repaired.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// The damaged ledger can't be opened, or the new one can't be created.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The damaged ledger can't be read.
    #[error("the ledger can't be read: {0}")]
    Read(#[from] io::Error),
    /// Not even the founding is valid.
    #[error("nothing of the ledger can be kept: line {}, byte {}: {}", .0.seq, .0.offset, .0.message)]
    Nothing(Box<LedgerFault>),
    /// A newer version wrote the ledger. Unknown entries are not corruption, and must not be discarded.
    #[error("entry {}, byte {}: {}", .0.seq, .0.offset, .0.message)]
    NewerVersion(Box<LedgerFault>),
}

impl RepairError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Open(error) => error.code(),
            Self::Read(_) => "ledger.io",
            Self::Nothing(_) => "repair.nothing",
            Self::NewerVersion(problem) => problem.code,
        }
    }
}

/// Copies the longest prefix of the ledger in `dir` that has an intact chain and follows the rules to `out`, which must
/// not exist. Nothing in `dir` is changed (TAIL-3).
///
/// # Errors
/// [`RepairError`], in which case nothing is left at `out`.
pub fn repair(
    dir: &Path,
    out: &Path,
    verifier: &dyn SignatureVerifier,
) -> Result<RepairPlan, RepairError> {
    let reader = LedgerReader::open(dir)?;
    let repair = examine(&reader, verifier)?;
    if repair.head == Head::GENESIS {
        let nothing = repair.problem.unwrap_or_else(|| LedgerFault {
            code: "replay.incomplete-batch",
            seq: 1,
            offset: 0,
            message: "there is no complete batch".to_owned(),
        });
        return Err(RepairError::Nothing(Box::new(nothing)));
    }

    make_copy(&Disk, out, reader.reader(), &repair.pieces, |partial| {
        Installation::at(partial).inherit(&Installation::at(dir))
    })?;
    Ok(repair)
}

/// Replays the ledger up to its first problem, and works out what a repair would keep and lose.
fn examine(
    reader: &LedgerReader,
    verifier: &dyn SignatureVerifier,
) -> Result<RepairPlan, RepairError> {
    let starts = reader.segment_starts();
    let mut found = RepairPlan {
        head: Head::GENESIS,
        kept_bytes: 0,
        lost_bytes: 0,
        readable: 0,
        problem: None,
        pieces: Vec::new(),
    };

    let mut replay = Replay::new(verifier).paged();
    let mut lines = LineReader::new(reader.reader());
    loop {
        let line = match lines.next_line() {
            Ok(Some(line)) => line,
            Ok(None) => break,
            Err(ReadLineError::Io(error)) => return Err(error.into()),
            Err(error @ ReadLineError::TooLong { offset }) => {
                let seq = found.head.seq + 1;
                found.note(error.code(), seq, offset, error.to_string());
                break;
            }
        };

        let is_first = found.problem.is_none();
        if is_first && line.ending == LineEnding::LineFeed {
            match replay.entry(line.bytes) {
                Ok(_) => found.keep(line.bytes, line.end(), &starts),
                Err(error) => {
                    let message = error.problem.to_string();
                    if error.problem.is_of_a_newer_version() {
                        return Err(RepairError::NewerVersion(Box::new(LedgerFault {
                            code: error.code(),
                            seq: error.seq,
                            offset: error.offset,
                            message,
                        })));
                    }
                    found.note(error.code(), error.seq, error.offset, message);
                }
            }
        } else if is_first {
            let seq = found.head.seq + 1;
            let message = "the last line is cut short".to_owned();
            found.note("replay.incomplete-batch", seq, line.offset, message);
        }
    }

    found.count_losses(reader)?;
    Ok(found)
}

impl RepairPlan {
    /// Counts the bytes and lines after the kept prefix. If the replay found no problem, it records the torn tail or
    /// the damage that `reader` found.
    fn count_losses(&mut self, reader: &LedgerReader) -> io::Result<()> {
        self.readable = readable(reader.reader_after(self.kept_bytes))?;
        self.lost_bytes = reader.bytes() - self.kept_bytes;

        if let Some(tail) = reader.tail() {
            self.lost_bytes += tail.bytes;
            let message = format!(
                "{} bytes of a write that was never acknowledged",
                tail.bytes
            );
            self.note("tail.torn", self.head.seq + 1, tail.offset, message);
        }
        if let Some(refusal) = reader.refusal() {
            let message = refusal.message.clone();
            self.note(refusal.code, refusal.seq, refusal.offset, message);
        }
        Ok(())
    }

    /// Records a problem, unless an earlier one is already recorded.
    fn note(&mut self, code: &'static str, seq: u64, offset: u64, message: String) {
        self.problem.get_or_insert(LedgerFault {
            code,
            seq,
            offset,
            message,
        });
    }

    /// Extends the kept prefix to this line if it ends a batch. `end` is the offset after the line, and `starts` has
    /// the offsets of the damaged ledger's segments.
    fn keep(&mut self, raw: &[u8], end: u64, starts: &[u64]) {
        let Ok(line) = Line::decode(raw) else {
            return;
        };
        if !line.batch.is_last() {
            return;
        }

        // A new segment starts where one starts in the damaged ledger.
        if self.pieces.is_empty() || starts.binary_search(&self.kept_bytes).is_ok() {
            self.pieces.push(SegmentPiece {
                first_seq: self.head.seq + 1,
                bytes: 0,
            });
        }
        if let Some(piece) = self.pieces.last_mut() {
            piece.bytes += end - self.kept_bytes;
        }

        self.kept_bytes = end;
        self.head = Head {
            seq: line.seq,
            hash: line.entry_hash,
        };
    }
}

/// Counts the lines in the lost part that are well formed and match their own hash.
fn readable(lost: impl Read) -> io::Result<u64> {
    let mut readable = 0;
    let mut lines = LineReader::new(lost);
    loop {
        match lines.next_line() {
            Ok(Some(line)) => {
                let is_intact = Line::decode(line.bytes).is_ok_and(|line| line.hash_matches());
                readable += u64::from(is_intact && line.ending == LineEnding::LineFeed);
            }
            Err(ReadLineError::Io(error)) => return Err(error),
            // Lines after an oversized one can't be delimited.
            Ok(None) | Err(ReadLineError::TooLong { .. }) => return Ok(readable),
        }
    }
}
