//! Examines a ledger when it is opened: walks its segments in order, verifies the chain and the seals, and finds the
//! end of the last complete batch. Nothing here writes, so readers and writers share it.

use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use super::backend::Storage;
use super::diagnosis::{
    KnownBytes, LedgerDamage, SegmentDiagnosis, SegmentStart, TornTail, diagnose_after,
};
use super::file::KnownPart;
use super::io_code;
use super::layout::Layout;
use super::lock::LockError;
use super::prefix::compare;
use super::seals::{SealError, SegmentHashes, digest, hash_of};
use super::upstream::UpstreamError;
use crate::chain::line::{Head, Line, MAX_LINE_BYTES};
use crate::chain::place::CheckedPrefix;
use crate::chain::verify::DatedHead;
use crate::values::codes;
use crate::values::digest::Digest;

/// Why a ledger can't be opened or made.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// There is no ledger.
    #[error("no ledger at {}", path.display())]
    NotFound {
        /// The searched path.
        path: PathBuf,
    },
    /// The ledger has no complete batch, because its creation was interrupted (FILE-1).
    #[error("the ledger at {} was never initialized", path.display())]
    NotInitialized {
        /// Its path.
        path: PathBuf,
    },
    /// A ledger already exists.
    #[error("there is a ledger at {} already", path.display())]
    Exists {
        /// Its path.
        path: PathBuf,
    },
    /// Another process writes to it.
    #[error("the ledger at {} is in use by {}", path.display(), holder(*pid))]
    InUse {
        /// Its path.
        path: PathBuf,
        /// The process id, if it is known.
        pid: Option<u32>,
    },
    /// It is damaged.
    #[error("the ledger at {} is {refusal}", path.display())]
    Refused {
        /// Its path.
        path: PathBuf,
        /// The damage.
        refusal: LedgerDamage,
    },
    /// The disk failed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The ledger.
        path: PathBuf,
        /// The failure.
        source: io::Error,
    },
    /// The upstream store can't be followed.
    #[error(transparent)]
    Upstream(Box<UpstreamError>),
}

impl From<UpstreamError> for OpenError {
    fn from(error: UpstreamError) -> Self {
        Self::Upstream(Box::new(error))
    }
}

fn holder(pid: Option<u32>) -> String {
    pid.map_or_else(|| "another process".to_owned(), |pid| format!("pid {pid}"))
}

impl OpenError {
    /// The stable error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::NotFound { .. } => codes::LEDGER_NOT_FOUND,
            Self::NotInitialized { .. } => codes::LEDGER_NOT_INITIALIZED,
            Self::Exists { .. } => codes::LEDGER_EXISTS,
            Self::InUse { .. } => codes::LEDGER_IN_USE,
            Self::Refused { refusal, .. } => refusal.code,
            Self::Io { source, .. } => io_code(source),
            Self::Upstream(error) => error.code(),
        }
    }

    /// Returns a function that wraps an I/O error with the ledger's path.
    pub(super) fn io(path: &Path) -> impl Fn(io::Error) -> Self + '_ {
        |source| Self::Io {
            path: path.to_owned(),
            source,
        }
    }

    pub(super) fn lock(path: &Path, error: LockError) -> Self {
        let path = path.to_owned();
        match error {
            LockError::InUse { pid } => Self::InUse { path, pid },
            LockError::Io(source) => Self::Io { path, source },
        }
    }
}

/// A segment's file. `bytes` is the length that may be read, which excludes a torn tail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SegmentFile {
    pub(super) first_seq: u64,
    pub(super) path: PathBuf,
    pub(super) bytes: u64,
}

/// How far a ledger has been read. It is always the end of a batch.
#[derive(Debug, Clone)]
pub(super) struct ScanPosition {
    /// The first line number of the segment in which reading continues.
    pub(super) first_seq: u64,
    /// The known part of that segment.
    pub(super) known: KnownBytes,
    /// The last line read, and the total length of the earlier segments.
    pub(super) start: SegmentStart,
}

impl ScanPosition {
    /// The start of the ledger.
    pub(super) fn beginning() -> Self {
        Self {
            first_seq: 1,
            known: KnownBytes::nothing(),
            start: SegmentStart::default(),
        }
    }

    /// Starts after a prefix that was verified before, without reading it again.
    const fn after(prefix: &CheckedPrefix) -> Self {
        Self {
            first_seq: prefix.place.segment,
            known: KnownBytes {
                bytes: prefix.place.end,
                hash: None,
            },
            start: SegmentStart {
                tip: prefix.tip,
                offset: prefix.place.before,
            },
        }
    }
}

/// The last lines that are known, from outside the ledger, to have been acknowledged.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct AcknowledgedLines {
    /// The last line that a checkpoint covers. A ledger that ends before it was truncated.
    pub(super) checkpoint: Option<u64>,
    /// The line of this user's pinned head. Here it only distinguishes corruption from a torn write; a ledger that was
    /// truncated or replaced is reported by the rollback check.
    pub(super) seen: Option<u64>,
}

impl AcknowledgedLines {
    /// The last line that is known to be acknowledged. A torn tail must start after it.
    fn acknowledged(self) -> Option<u64> {
        self.checkpoint.max(self.seen)
    }
}

/// Segments and the state of the last one, or of the first one that is damaged.
#[derive(Debug)]
pub(super) struct ExaminedSegments {
    /// The segments, each with the length of its complete batches, or its full length if it is damaged.
    pub(super) segments: Vec<SegmentFile>,
    pub(super) diagnosis: SegmentDiagnosis,
    /// The end of the last complete batch. It is meaningless if the diagnosis is a refusal.
    pub(super) end: ScanPosition,
    /// The seals that `SHA256SUMS` lists.
    pub(super) seals: SegmentHashes,
    /// The hashes of the segments that were read from their start, except the last segment.
    pub(super) hashes: Vec<(u64, Digest)>,
    /// The prefix that was trusted without being read.
    pub(super) prefix: Option<CheckedPrefix>,
}

/// Refuses a directory that holds no ledger.
///
/// # Errors
/// [`OpenError::NotFound`], or [`OpenError::Io`] if the directory can't be examined.
pub fn check_exists(dir: &Path) -> Result<(), OpenError> {
    check_found(&super::backend::Disk, &Layout::new(dir))
}

/// Refuses a directory that holds no ledger, before anything is touched.
pub(super) fn check_found<S: Storage>(storage: &S, layout: &Layout) -> Result<(), OpenError> {
    let path = layout.dir.clone();
    match storage.exists(&layout.ledger) {
        Ok(true) => Ok(()),
        Ok(false) => Err(OpenError::NotFound { path }),
        Err(source) => Err(OpenError::Io { path, source }),
    }
}

/// Examines the segments, skipping the part that is `known`. Damage in that part goes unnoticed until a full
/// verification. A known prefix that the ledger does not contain is ignored, and everything is read.
pub(super) fn examine_skipping<S: Storage>(
    storage: &S,
    layout: &Layout,
    covered: AcknowledgedLines,
    known: KnownPart,
) -> io::Result<ExaminedSegments> {
    let mut prefix = None;
    let from = match known {
        KnownPart::Prefix(known) if compare(storage, layout, &known)?.is_none() => {
            prefix = Some(known);
            ScanPosition::after(&known)
        }
        KnownPart::OlderFiles => last_file(storage, layout)?,
        _ => ScanPosition::beginning(),
    };
    let mut examined = examine_from(storage, layout, covered, from)?;
    examined.prefix = prefix;
    Ok(examined)
}

/// Reads what follows `prefix`, and the segments from the one that starts with line `changed` on. Returns `None` if the
/// ledger lacks the last line of `prefix`.
pub(super) fn examine_after<S: Storage>(
    storage: &S,
    layout: &Layout,
    prefix: &CheckedPrefix,
    changed: Option<u64>,
) -> io::Result<Option<ExaminedSegments>> {
    if compare(storage, layout, prefix)?.is_some() {
        return Ok(None);
    }
    let from = match changed {
        Some(first_seq) if first_seq <= prefix.place.segment => {
            start_of(storage, layout, first_seq)?
        }
        _ => Some(ScanPosition::after(prefix)),
    };
    from.map(|from| examine_from(storage, layout, AcknowledgedLines::default(), from))
        .transpose()
}

/// As [`examine`], and also lists the segments before `from`.
fn examine_from<S: Storage>(
    storage: &S,
    layout: &Layout,
    covered: AcknowledgedLines,
    from: ScanPosition,
) -> io::Result<ExaminedSegments> {
    let first_examined = from.first_seq;
    let mut examined = examine(storage, layout, covered, from)?;

    let mut segments = Vec::new();
    for first_seq in layout.segments(storage)? {
        if first_seq >= first_examined {
            break;
        }
        let path = layout.segment(first_seq);
        let bytes = storage.len(&path)?;
        segments.push(SegmentFile {
            first_seq,
            path,
            bytes,
        });
    }

    segments.append(&mut examined.segments);
    examined.segments = segments;
    Ok(examined)
}

/// Returns the start of the last segment that has a valid first line, or else the start of the ledger.
fn last_file<S: Storage>(storage: &S, layout: &Layout) -> io::Result<ScanPosition> {
    for first_seq in layout.segments(storage)?.into_iter().rev() {
        if let Some(start) = start_of(storage, layout, first_seq)? {
            return Ok(start);
        }
    }
    Ok(ScanPosition::beginning())
}

/// Returns the position at the start of a segment, trusting its first line for the hash of the line before. Returns
/// `None` if the first line is missing or invalid.
fn start_of<S: Storage>(
    storage: &S,
    layout: &Layout,
    first_seq: u64,
) -> io::Result<Option<ScanPosition>> {
    let file = storage.open(&layout.segment(first_seq))?;
    let mut line = Vec::new();
    BufReader::new(file.take(MAX_LINE_BYTES as u64 + 1)).read_until(b'\n', &mut line)?;
    let Some(Ok(line)) = line.strip_suffix(b"\n").map(Line::decode) else {
        return Ok(None);
    };

    let mut earlier = layout.segments(storage)?;
    earlier.retain(|other| *other < first_seq);
    let lengths = earlier.iter().map(|it| storage.len(&layout.segment(*it)));
    let head = Head {
        seq: first_seq.saturating_sub(1),
        hash: line.prev_hash,
    };
    Ok(Some(ScanPosition {
        first_seq,
        start: SegmentStart {
            tip: DatedHead {
                head,
                timestamp: None,
            },
            offset: lengths.sum::<io::Result<u64>>()?,
        },
        ..ScanPosition::beginning()
    }))
}

/// Reads all segments from `from` on, in order, without writing anything (FILE-1).
pub(super) fn examine<S: Storage>(
    storage: &S,
    layout: &Layout,
    covered: AcknowledgedLines,
    from: ScanPosition,
) -> io::Result<ExaminedSegments> {
    // The seals are read first. A writer may be sealing meanwhile, but a segment that has a seal never changes again.
    let seals = SegmentHashes::read(storage, layout)?;
    let none = SegmentHashes::EMPTY;
    let mut numbers = layout.segments(storage)?;
    numbers.retain(|first_seq| *first_seq >= from.first_seq);
    let mut walk = Walk {
        storage,
        layout,
        covered,
        seals: seals.as_ref().unwrap_or(&none),
        from: from.first_seq,
        position: from,
        hashes: Vec::new(),
    };

    let mut segments = Vec::with_capacity(numbers.len());
    let mut diagnosis = walk.nothing_yet();
    for (index, first_seq) in numbers.iter().copied().enumerate() {
        let found = walk.segment(first_seq, index == 0, index + 1 == numbers.len())?;
        let path = layout.segment(first_seq);
        let bytes = match &found {
            SegmentDiagnosis::Clean { bytes, .. } => *bytes,
            SegmentDiagnosis::Torn { keep_bytes, .. } => *keep_bytes,
            SegmentDiagnosis::Refused(_) => storage.len(&path)?,
        };
        segments.push(SegmentFile {
            first_seq,
            path,
            bytes,
        });
        // Segments after a damaged one are still listed, for repair, but the first damage remains the diagnosis.
        if !matches!(diagnosis, SegmentDiagnosis::Refused(_)) {
            diagnosis = found;
        }
    }

    let diagnosis = walk.as_a_whole(diagnosis, &numbers, seals.as_ref().err());
    Ok(ExaminedSegments {
        segments,
        diagnosis,
        end: walk.position,
        hashes: walk.hashes,
        seals: seals.unwrap_or(SegmentHashes::EMPTY),
        prefix: None,
    })
}

/// The state of [`examine`] as it moves from one segment to the next.
struct Walk<'a, S> {
    storage: &'a S,
    layout: &'a Layout,
    covered: AcknowledgedLines,
    seals: &'a SegmentHashes,
    /// The first line number of the first segment that is read.
    from: u64,
    position: ScanPosition,
    hashes: Vec<(u64, Digest)>,
}

impl<S: Storage> Walk<'_, S> {
    const fn nothing_yet(&self) -> SegmentDiagnosis {
        SegmentDiagnosis::Clean {
            tip: self.position.start.tip,
            bytes: self.position.known.bytes,
        }
    }

    /// Diagnoses the next segment, checks its seal, and advances the position.
    fn segment(
        &mut self,
        first_seq: u64,
        is_first: bool,
        is_last: bool,
    ) -> io::Result<SegmentDiagnosis> {
        let expected = if is_first {
            self.position.first_seq
        } else {
            self.position.start.tip.head.seq.saturating_add(1)
        };
        if first_seq != expected {
            return Ok(SegmentDiagnosis::Refused(
                self.gap(Some(first_seq), expected),
            ));
        }
        if !is_first {
            self.position.start.offset += self.position.known.bytes;
            self.position.known = KnownBytes::nothing();
            self.position.first_seq = first_seq;
        }

        let path = self.layout.segment(first_seq);
        let mut file = self.storage.open(&path)?;
        let ScanPosition { known, start, .. } = &mut self.position;
        let mut diagnosis = diagnose_after(&mut file, known, start, self.covered.acknowledged())?;
        if self.seals.of(first_seq).is_some() || !is_last {
            diagnosis = sealed(diagnosis);
        }

        let SegmentDiagnosis::Clean { tip, .. } = &diagnosis else {
            if let SegmentDiagnosis::Torn { tip, .. } = &diagnosis {
                self.position.start.tip = *tip;
            }
            return Ok(diagnosis);
        };
        self.position.start.tip = *tip;

        Ok(match self.check_seal(first_seq, &path, is_last)? {
            Some(damage) => SegmentDiagnosis::Refused(damage),
            None => diagnosis,
        })
    }

    /// Compares the clean segment that was just read with its seal, and returns the damage if they differ. It also
    /// keeps the hash of a segment that is not the last, in case its seal has to be restored.
    fn check_seal(
        &mut self,
        first_seq: u64,
        path: &Path,
        is_last: bool,
    ) -> io::Result<Option<LedgerDamage>> {
        let seal = self.seals.of(first_seq);
        if is_last && seal.is_none() {
            return Ok(None);
        }

        let hash = match &self.position.known.hash {
            Some(hash) => digest(hash),
            // The chain already covers the bytes that were read, so the trusted prefix is not read
            // just to check the seal. A missing batch would break the link to the next segment.
            None if !is_last => return Ok(None),
            None => digest(&hash_of(self.storage, path, self.position.known.bytes)?),
        };
        if !is_last {
            self.hashes.push((first_seq, hash));
        }

        if seal.is_some_and(|seal| *seal != hash || self.position.known.bytes == 0) {
            let message = format!(
                "the segment hashes to {hash}, {} states {}",
                SegmentHashes::NAME,
                seal.map(ToString::to_string).unwrap_or_default()
            );
            let offset = self.position.start.offset;
            return Ok(Some(seal_refusal(first_seq, offset, message)));
        }
        Ok(None)
    }

    /// Adds the checks that need the whole ledger: an unreadable file of seals, a missing segment, and an end before
    /// the checkpoint.
    fn as_a_whole(
        &self,
        diagnosis: SegmentDiagnosis,
        numbers: &[u64],
        unreadable: Option<&SealError>,
    ) -> SegmentDiagnosis {
        if matches!(diagnosis, SegmentDiagnosis::Refused(_)) {
            return diagnosis;
        }

        let end = self.position.start.offset + self.position.known.bytes;
        if let Some(error) = unreadable {
            return SegmentDiagnosis::Refused(seal_refusal(1, 0, error.to_string()));
        }
        if numbers.is_empty() && self.position.start.tip.head.seq > 0 {
            return SegmentDiagnosis::Refused(self.gap(None, self.from));
        }

        let missing = (self.seals.first_seqs())
            .find(|first_seq| *first_seq >= self.from && numbers.binary_search(first_seq).is_err());
        if let Some(missing) = missing {
            let message = format!(
                "{} names the segment {missing}, which is not there",
                SegmentHashes::NAME
            );
            return SegmentDiagnosis::Refused(seal_refusal(missing, end, message));
        }

        match &diagnosis {
            SegmentDiagnosis::Clean { tip, .. }
                if (self.covered.checkpoint)
                    .is_some_and(|checkpoint| tip.head.seq < checkpoint) =>
            {
                let tail = TornTail {
                    offset: end,
                    bytes: 0,
                };
                SegmentDiagnosis::Refused(LedgerDamage::truncated(
                    self.covered.checkpoint,
                    tip,
                    &tail,
                ))
            }
            _ => diagnosis,
        }
    }

    fn gap(&self, found: Option<u64>, expected: u64) -> LedgerDamage {
        let found = found.map_or_else(|| "none".to_owned(), |first_seq| first_seq.to_string());
        LedgerDamage {
            code: "segment.gap",
            seq: expected,
            offset: self.position.start.offset + self.position.known.bytes,
            message: format!("expected the segment that starts at line {expected}, found {found}"),
        }
    }
}

/// Turns a torn tail into damage. Only the active segment is written to, so a crash can't tear any other (TAIL-2).
fn sealed(diagnosis: SegmentDiagnosis) -> SegmentDiagnosis {
    match diagnosis {
        SegmentDiagnosis::Torn { tip, tail, .. } => SegmentDiagnosis::Refused(LedgerDamage {
            code: "segment.incomplete",
            message: "a sealed or non-final segment ends inside a batch".to_owned(),
            ..LedgerDamage::torn(&tip, &tail)
        }),
        other => other,
    }
}

const fn seal_refusal(seq: u64, offset: u64, message: String) -> LedgerDamage {
    LedgerDamage {
        code: "segment.seal",
        seq,
        offset,
        message,
    }
}
