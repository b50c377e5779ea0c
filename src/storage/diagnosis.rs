//! Diagnosing a segment: clean, torn by a crash, or damaged.

use std::io::{self, Read, Seek, SeekFrom};

use super::seals::RunningHash;
use super::tail;
use crate::chain::line::MAX_BATCH_BYTES;
use crate::chain::lines::{LineEnding, LineReader, ReadLineError};
use crate::chain::verify::{ChainVerifier, DatedHead};

/// The chain before a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SegmentStart {
    /// The last line of the segment before; it ends a batch.
    pub tip: DatedHead,
    /// The total length of the earlier segments. Offsets count from the ledger's first byte.
    pub offset: u64,
}

/// The state of a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SegmentDiagnosis {
    /// Every batch is complete and continues the one before.
    Clean {
        /// The last line.
        tip: DatedHead,
        /// The segment's length.
        bytes: u64,
    },
    /// A crash cut the last write short. Nothing that was acknowledged is affected.
    Torn {
        /// The last line of the last complete batch.
        tip: DatedHead,
        /// The length of the segment's complete batches.
        keep_bytes: u64,
        /// The bytes after them.
        tail: TornTail,
    },
    /// Damage that a crash can't explain.
    Refused(LedgerDamage),
}

/// The remains of a write that a crash cut short.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TornTail {
    /// The offset at which the tail starts, counted from the ledger's first byte.
    pub offset: u64,
    /// The tail's length in bytes.
    pub bytes: u64,
}

/// Damage, and where it is (TAIL-2).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("damaged at line {seq}, byte {offset}: {message}")]
pub struct LedgerDamage {
    /// A stable code. It is a line or chain error's code, or one of these:
    /// - `tail.later-batch`: more was written after the damage, so the damaged data had been acknowledged;
    /// - `tail.checkpoint`: a checkpoint covers the damaged data;
    /// - `tail.damaged`, `tail.too-long`: a tail that a crash can't explain;
    /// - `segment.seal`: a segment or its seal changed after sealing;
    /// - `segment.other`: the ledger was replaced since this process read it;
    /// - `tail.torn`, `segment.incomplete`, `segment.gap` or `segment.io`.
    pub code: &'static str,
    /// The number that the damaged line should have.
    pub seq: u64,
    /// The start of the damaged line, from the ledger's first byte.
    pub offset: u64,
    /// A human-readable description.
    pub message: String,
}

impl LedgerDamage {
    /// Reports a torn tail as damage, for callers that don't recover from one.
    pub(super) fn torn(tip: &DatedHead, tail: &TornTail) -> Self {
        Self {
            code: "tail.torn",
            seq: tip.head.seq.saturating_add(1),
            offset: tail.offset,
            message: format!("the last write was cut short after {} bytes", tail.bytes),
        }
    }

    /// The tail is longer than any single write, so a crash can't explain it (TAIL-1).
    fn too_long(tip: &DatedHead, tail: &TornTail) -> Self {
        Self {
            code: "tail.too-long",
            message: format!(
                "expected at most {MAX_BATCH_BYTES} bytes of a write that was cut short, found {}",
                tail.bytes
            ),
            ..Self::torn(tip, tail)
        }
    }

    /// The last line that was read earlier has since been replaced by a different one.
    pub(super) fn replaced(tip: &DatedHead, offset: u64) -> Self {
        Self {
            code: "segment.other",
            seq: tip.head.seq,
            offset,
            message: format!(
                "different from the one that was opened: entry {} has changed",
                tip.head.seq
            ),
        }
    }

    /// The ledger ends before line `checkpoint`, which is known to have been acknowledged.
    pub(super) fn truncated(checkpoint: Option<u64>, tip: &DatedHead, tail: &TornTail) -> Self {
        Self {
            code: "tail.checkpoint",
            message: format!(
                "the ledger ends here, but it previously reached line {}",
                checkpoint.unwrap_or_default()
            ),
            ..Self::torn(tip, tail)
        }
    }

    pub(super) fn unreadable(error: &io::Error) -> Self {
        Self {
            code: "segment.io",
            seq: 1,
            offset: 0,
            message: error.to_string(),
        }
    }
}

/// Reads a segment from its start and diagnoses it.
///
/// Memory use is independent of the segment's size. `checkpoint` is the last line that a checkpoint is known to cover.
/// A tail that should contain it counts as damage, not as a torn write.
///
/// # Errors
/// If the segment can't be read.
pub fn diagnose<R: Read + Seek>(
    segment: &mut R,
    start: &SegmentStart,
    checkpoint: Option<u64>,
) -> io::Result<SegmentDiagnosis> {
    diagnose_after(segment, &mut KnownBytes::nothing(), start, checkpoint)
}

/// The start of a segment that was already verified. It ends with a complete batch.
#[derive(Debug, Clone)]
pub(super) struct KnownBytes {
    /// Its length.
    pub(super) bytes: u64,
    /// Its running hash; `None` if it was trusted without being read.
    pub(super) hash: Option<RunningHash>,
}

impl KnownBytes {
    /// An empty known part, for reading a segment from its start.
    pub(super) fn nothing() -> Self {
        Self {
            bytes: 0,
            hash: Some(RunningHash::new()),
        }
    }
}

/// As [`diagnose`], but reads only the bytes after `known`, and extends `known` by the complete batches that it finds.
/// `start.tip` must be the last line of the known part.
pub(super) fn diagnose_after<R: Read + Seek>(
    segment: &mut R,
    known: &mut KnownBytes,
    start: &SegmentStart,
    checkpoint: Option<u64>,
) -> io::Result<SegmentDiagnosis> {
    // A writer may be appending: both passes must see the same bytes.
    let length = segment.seek(SeekFrom::End(0))?;
    let scan = scan(segment, known, start, length)?;
    known.bytes = scan.keep_bytes;
    known.hash = scan.hash;
    let tip = scan.committed;
    if scan.clean {
        let bytes = scan.keep_bytes;
        return Ok(SegmentDiagnosis::Clean { tip, bytes });
    }

    let offset = start.offset + scan.keep_bytes;
    segment.seek(SeekFrom::Start(scan.keep_bytes))?;
    let bytes = length.saturating_sub(scan.keep_bytes);
    let longest = MAX_BATCH_BYTES as u64;
    if let Some(refusal) = tail::find_damage(segment.take(bytes.min(longest)), tip, offset)? {
        return Ok(SegmentDiagnosis::Refused(refusal));
    }

    let tail = TornTail { offset, bytes };
    if bytes > longest {
        return Ok(SegmentDiagnosis::Refused(LedgerDamage::too_long(
            &tip, &tail,
        )));
    }
    if checkpoint.is_some_and(|checkpoint| tip.head.seq < checkpoint) {
        return Ok(SegmentDiagnosis::Refused(LedgerDamage::truncated(
            checkpoint, &tip, &tail,
        )));
    }

    Ok(SegmentDiagnosis::Torn {
        tip,
        keep_bytes: scan.keep_bytes,
        tail,
    })
}

struct Scan {
    /// The end of the last complete batch in the segment.
    keep_bytes: u64,
    committed: DatedHead,
    /// The hash of the first `keep_bytes` bytes; `None` if the start of the segment was not read.
    hash: Option<RunningHash>,
    clean: bool,
}

/// Verifies the hash chain after `known`, up to `length` or the first invalid line.
fn scan<R: Read + Seek>(
    segment: &mut R,
    known: &KnownBytes,
    start: &SegmentStart,
    length: u64,
) -> io::Result<Scan> {
    segment.seek(SeekFrom::Start(known.bytes))?;
    let Some(unknown) = length.checked_sub(known.bytes) else {
        return Err(io::ErrorKind::UnexpectedEof.into());
    };
    let rest = segment.take(unknown);
    let mut lines = LineReader::new(rest).starting_at(known.bytes);
    let mut verifier = ChainVerifier::resume(start.tip);

    let mut keep_bytes = known.bytes;
    let mut hash = known.hash.clone();
    let mut committed_hash = known.hash.clone();
    let clean = loop {
        match lines.next_line() {
            Ok(Some(line)) => {
                if line.ending != LineEnding::LineFeed || verifier.read(line.bytes).is_err() {
                    break false;
                }
                if let Some(hash) = &mut hash {
                    hash.update(line.bytes);
                    hash.update(b"\n");
                }
                if verifier.batch_complete() {
                    keep_bytes = line.end();
                    committed_hash.clone_from(&hash);
                }
            }
            Ok(None) => break verifier.batch_complete(),
            Err(ReadLineError::TooLong { .. }) => break false,
            Err(ReadLineError::Io(error)) => return Err(error),
        }
    };

    Ok(Scan {
        keep_bytes,
        committed: verifier.committed(),
        hash: committed_hash,
        clean,
    })
}
