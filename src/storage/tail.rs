//! Telling a torn tail from damage.
//!
//! A writer starts batch b + 1 only after batch b is synced. So anything that a crash leaves after the last complete
//! batch was never acknowledged. A crash leaves only two traces: the file ends early, or unwritten sectors read as NUL
//! bytes. Anything else, including any sign of a later batch, means that acknowledged data was damaged.

use std::io::{self, Read};

use memchr::memmem;

use super::diagnosis::LedgerDamage;
use crate::chain::line::{LINE_START, Line, LineError, LinePosition, contains_whole_line};
use crate::chain::lines::{LineEnding, LineReader, RawLine, ReadLineError};
use crate::chain::verify::{ChainVerifier, DatedHead};

/// Searches the bytes after the last complete batch for damage. Returns `None` if they are only a torn write (TAIL-1).
pub(super) fn find_damage<R: Read>(
    tail: R,
    committed: DatedHead,
    offset: u64,
) -> io::Result<Option<LedgerDamage>> {
    let mut pieces = LineReader::new(tail).starting_at(offset).stopping_at_nul();
    let mut examination = Examination::new(committed);

    loop {
        match pieces.next_line() {
            Ok(None) => return Ok(None),
            Ok(Some(piece)) => {
                let is_hole = piece.ending == LineEnding::Nul;
                if let Err(refusal) = examination.piece(&piece) {
                    return Ok(Some(refusal));
                }
                if is_hole {
                    pieces.skip_nuls()?;
                }
            }
            Err(ReadLineError::TooLong { offset }) => {
                let error = LineError::TooLong;
                return Ok(Some(examination.refuse(error.code(), offset, error)));
            }
            Err(ReadLineError::Io(error)) => return Err(error),
        }
    }
}

/// The state of [`find_damage`], which reads the tail in pieces that end at a line feed or a NUL byte.
struct Examination {
    /// Follows the lines of the torn batch as far as they are intact.
    verifier: ChainVerifier,
    /// The first line number of the torn batch. A line of any other batch means damage.
    batch: u64,
    /// The offset of the first line that contains a NUL byte, once one is found.
    damage: Option<u64>,
    previous: LineEnding,
}

impl Examination {
    const fn new(committed: DatedHead) -> Self {
        Self {
            verifier: ChainVerifier::resume(committed),
            batch: committed.head.seq.saturating_add(1),
            damage: None,
            previous: LineEnding::LineFeed,
        }
    }

    /// The number of the line after the last intact one.
    const fn seq(&self) -> u64 {
        self.verifier.head().seq.saturating_add(1)
    }

    fn refuse(&self, code: &'static str, offset: u64, message: impl ToString) -> LedgerDamage {
        LedgerDamage {
            code,
            seq: self.seq(),
            offset: self.damage.unwrap_or(offset),
            message: message.to_string(),
        }
    }

    fn piece(&mut self, piece: &RawLine<'_>) -> Result<(), LedgerDamage> {
        let starts_a_line = self.previous != LineEnding::Nul;
        self.previous = piece.ending;
        if self.damage.is_none() && piece.ending == LineEnding::LineFeed {
            return self.intact_line(piece);
        }

        self.only_this_batch(piece)?;
        let plausible = match (self.damage, piece.ending) {
            (None, _) => self.is_start_of_next_line(piece.bytes),
            (Some(_), LineEnding::LineFeed) if starts_a_line => is_intact(piece.bytes),
            (Some(_), _) if starts_a_line => is_start_of_line(piece.bytes).is_some(),
            (Some(_), _) => is_fragment(piece.bytes),
        };
        if !plausible {
            let message = "these bytes cannot be the result of a torn write";
            return Err(self.refuse("tail.damaged", piece.offset, message));
        }

        if piece.ending == LineEnding::Nul {
            self.damage.get_or_insert(piece.offset);
        }
        Ok(())
    }

    /// Before any damage, a whole line must continue the chain.
    fn intact_line(&mut self, piece: &RawLine<'_>) -> Result<(), LedgerDamage> {
        match self.verifier.read(piece.bytes) {
            Ok(_) => Ok(()),
            Err(error) => Err(self.refuse(error.code(), piece.offset, error)),
        }
    }

    /// Fails if a line of another batch starts in the piece, even a damaged line. Also fails if any line starts after
    /// the piece's first byte, because the line feed before it is then missing.
    fn only_this_batch(&self, piece: &RawLine<'_>) -> Result<(), LedgerDamage> {
        for at in memmem::find_iter(piece.bytes, LINE_START) {
            let rest = piece.bytes.get(at..).unwrap_or_default();
            let Ok(position) = LinePosition::parse(rest) else {
                continue;
            };
            if position.batch_start() > self.batch {
                return Err(self.later_batch(piece, &position, piece.offset + at as u64));
            }
            if position.batch_start() < self.batch || at > 0 {
                let message = format!("line {} is out of place", position.seq);
                return Err(self.refuse("tail.damaged", piece.offset, message));
            }
        }
        Ok(())
    }

    fn later_batch(&self, piece: &RawLine<'_>, later: &LinePosition, offset: u64) -> LedgerDamage {
        let message = format!(
            "line {} at byte {offset} was written later, so this line had been acknowledged",
            later.seq
        );
        self.refuse("tail.later-batch", piece.offset, message)
    }

    fn is_start_of_next_line(&self, bytes: &[u8]) -> bool {
        match is_start_of_line(bytes) {
            Some(Some(position)) => position.seq == self.seq(),
            Some(None) => true,
            None => false,
        }
    }
}

/// Returns whether `bytes` are a well-formed line whose hash matches its content.
fn is_intact(bytes: &[u8]) -> bool {
    Line::decode(bytes).is_ok_and(|line| line.hash_matches())
}

/// Returns `None` unless `bytes` can be the start of a line. The inner value is the line's position, if `bytes` are
/// long enough to include it.
///
/// A whole line followed by other bytes does not count, because its line feed must have been overwritten.
fn is_start_of_line(bytes: &[u8]) -> Option<Option<LinePosition>> {
    let position = match LinePosition::parse(bytes) {
        Ok(position) => Some(position),
        Err(LineError::Malformed { offset, .. }) if offset == bytes.len() => None,
        Err(_) => return None,
    };
    (is_fragment(bytes) && !contains_whole_line(bytes)).then_some(position)
}

/// Returns whether `bytes` could be part of a line, which never contains control characters.
fn is_fragment(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte >= b' ')
}
