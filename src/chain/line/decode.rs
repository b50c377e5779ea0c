//! Strict, zero-copy decoding of one line. It never panics.

use super::{
    BatchPosition, ENTRY_HASH_BYTES, ENTRY_HASH_KEY, MAX_LINE_BYTES, MAX_OPERATION_BYTES,
    PREV_HASH_BYTES, VERSION, covered, is_operation_byte,
};
use crate::values::MAX_INTEGER;
use crate::values::canonical::{self, CanonicalProblem};
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The start of every line. Inside a line these bytes can't occur: canonical JSON would put the key
/// `seq` before `v`, and in a string the quotes are escaped.
pub(crate) const LINE_START: &[u8] = b"{\"v\":1,\"seq\":";

/// A decoded line, borrowed from its bytes.
///
/// Decoding checks only the syntax. [`hash_matches`](Self::hash_matches) checks the line's hash, and
/// [`ChainVerifier`](crate::chain::verify::ChainVerifier) checks that it continues a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Line<'a> {
    /// The line's number in its ledger, from 1.
    pub seq: u64,
    /// The line's position in its batch.
    pub batch: BatchPosition,
    /// When it happened.
    pub timestamp: Timestamp,
    /// The kind of event.
    pub operation: &'a str,
    /// The event: a canonical JSON object.
    pub data: &'a str,
    /// The entry hash of the line before.
    pub prev_hash: Digest,
    /// The entry hash that the line states.
    pub entry_hash: Digest,
    raw: &'a [u8],
}

impl<'a> Line<'a> {
    /// Decodes a line, given without its line feed. Any bytes may be passed in (LINE-1).
    ///
    /// # Errors
    /// [`LineError`] for the first problem.
    pub fn decode(raw: &'a [u8]) -> Result<Self, LineError> {
        let line = Self::decode_envelope(raw)?;
        if let Err(error) = check_data(&line)
            && !is_first_release_prediction(&line)
        {
            return Err(error);
        }
        Ok(line)
    }

    /// Decodes a line without checking its `data`, for a caller that ignores the data or checks it while parsing.
    #[inline]
    pub(crate) fn decode_envelope(raw: &'a [u8]) -> Result<Self, LineError> {
        if raw.len() > MAX_LINE_BYTES {
            return Err(LineError::TooLong);
        }
        let text = std::str::from_utf8(raw).map_err(|error| LineError::Utf8 {
            offset: error.valid_up_to(),
        })?;

        let mut cursor = Cursor { text, at: 0 };
        let position = cursor.position()?;
        let timestamp = cursor.timestamp()?;
        let operation = cursor.operation()?;
        cursor.literal(",\"data\":")?;
        let data_start = cursor.at;
        let data_end = cursor.jump_to_hashes()?;
        let prev_hash = cursor.hash(",\"prev_hash\":\"", "\"")?;
        let entry_hash = cursor.hash(ENTRY_HASH_KEY, "\"}")?;

        let data = text.get(data_start..data_end).unwrap_or_default();
        Ok(Self {
            seq: position.seq,
            batch: position.batch,
            timestamp,
            operation,
            data,
            prev_hash,
            entry_hash,
            raw,
        })
    }

    /// The line without its text, for callers that no longer need it.
    #[must_use]
    pub(crate) const fn without_text(&self) -> Line<'static> {
        Line {
            seq: self.seq,
            batch: self.batch,
            timestamp: self.timestamp,
            operation: "",
            data: "",
            prev_hash: self.prev_hash,
            entry_hash: self.entry_hash,
            raw: b"",
        }
    }

    /// The bytes that were decoded.
    #[must_use]
    pub const fn raw(&self) -> &'a [u8] {
        self.raw
    }

    /// Returns the bytes that the line's hash covers.
    pub(crate) fn covered(&self) -> &'a [u8] {
        // A decoded line is longer than its last 81 bytes.
        covered(self.raw).unwrap_or_default()
    }

    /// The SHA-256 of every byte before the last 81.
    #[must_use]
    pub fn computed_hash(&self) -> Digest {
        Digest::of(self.covered())
    }

    /// Returns whether the line carries the hash of its own bytes.
    #[must_use]
    pub fn hash_matches(&self) -> bool {
        self.computed_hash() == self.entry_hash
    }
}

/// The first release allowed fractions in this one operation. Replay refuses it, but its lines are not damaged.
fn is_first_release_prediction(line: &Line<'_>) -> bool {
    line.operation == "prediction_recorded"
        && line.data.starts_with('{')
        && canonical::check(line.data).is_err_and(|error| error.problem == CanonicalProblem::Number)
        && serde_json::from_str::<serde::de::IgnoredAny>(line.data).is_ok()
}

/// The reason why bytes are not a valid line. Offsets are relative to the start of the line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LineError {
    /// The bytes differ from `expected`.
    #[error("malformed at byte {offset}: expected {expected}")]
    Malformed {
        /// The byte offset.
        offset: usize,
        /// The expected bytes.
        expected: &'static str,
    },
    /// Longer than [`MAX_LINE_BYTES`].
    #[error("longer than 1048576 bytes")]
    TooLong,
    /// Not UTF-8.
    #[error("invalid UTF-8 at byte {offset}")]
    Utf8 {
        /// The byte offset.
        offset: usize,
    },
    /// A line of another format version.
    #[error("line version {found} is not supported, only version 1")]
    Version {
        /// The version that the line states.
        found: u64,
    },
    /// The data is not canonical JSON.
    #[error("data is not canonical JSON at byte {offset}: {problem}")]
    Data {
        /// The byte offset.
        offset: usize,
        /// The problem there.
        problem: CanonicalProblem,
    },
}

impl LineError {
    /// The stable error code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Malformed { .. } => "line.malformed",
            Self::TooLong => "line.too-long",
            Self::Utf8 { .. } => "line.utf8",
            Self::Version { .. } => "line.version",
            Self::Data { .. } => "line.data",
        }
    }
}

/// The sequence number and batch position that a line starts with. Both can be read from an incomplete line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LinePosition {
    /// The line's number.
    pub(crate) seq: u64,
    /// The line's place in its batch.
    pub(crate) batch: BatchPosition,
}

impl LinePosition {
    /// Reads a position from the start of bytes that need not be a whole line.
    ///
    /// # Errors
    /// [`LineError::Malformed`]. If its offset equals the length of `bytes`, they are a valid start that ends too
    /// early. Any other offset means that no line can start like this.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, LineError> {
        // The position is all ASCII, and far shorter than this.
        const LONGEST: usize = 128;
        let head = bytes.get(..LONGEST).unwrap_or(bytes);
        let length = head.iter().take_while(|byte| byte.is_ascii()).count();
        let ascii = head.get(..length).unwrap_or_default();
        let text = std::str::from_utf8(ascii).unwrap_or_default();
        Cursor { text, at: 0 }.position()
    }

    /// The number of the first line of the batch.
    pub(crate) const fn batch_start(&self) -> u64 {
        // Reading a position has checked that the index does not exceed the number.
        self.seq.saturating_sub(self.batch.index) + 1
    }
}

/// Checks that the line's `data` is a canonical JSON object (LINE-2).
fn check_data(line: &Line<'_>) -> Result<(), LineError> {
    let hashes = PREV_HASH_BYTES + ENTRY_HASH_BYTES;
    let start = line.raw.len().saturating_sub(hashes + line.data.len());
    canonical::check(line.data).map_err(|error| LineError::Data {
        offset: start + error.offset,
        problem: error.problem,
    })?;
    if !line.data.starts_with('{') {
        return malformed(start, "a JSON object");
    }
    Ok(())
}

const fn malformed<T>(offset: usize, expected: &'static str) -> Result<T, LineError> {
    Err(LineError::Malformed { offset, expected })
}

struct Cursor<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Cursor<'a> {
    fn rest(&self) -> &'a [u8] {
        self.text.as_bytes().get(self.at..).unwrap_or_default()
    }

    fn take(&mut self, length: usize) -> Option<&'a str> {
        let taken = self.text.get(self.at..self.at.checked_add(length)?)?;
        self.at += length;
        Some(taken)
    }

    /// Steps over `literal`; an error names the first byte that differs.
    ///
    /// Always inlined, so that each comparison is compiled for a constant length.
    #[inline(always)]
    fn literal(&mut self, literal: &'static str) -> Result<(), LineError> {
        if self.rest().starts_with(literal.as_bytes()) {
            self.at += literal.len();
            return Ok(());
        }
        let same = (self.rest().iter().zip(literal.as_bytes()))
            .take_while(|(found, expected)| found == expected)
            .count();
        malformed(self.at + same, literal)
    }

    /// An integer from 0 to 2^53 − 1: digits only, no leading zero (LINE-2).
    #[inline(always)]
    fn integer(&mut self, expected: &'static str) -> Result<u64, LineError> {
        let rest = self.rest();
        let length = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let digits = rest.get(..length).unwrap_or_default();
        if matches!(digits, [] | [b'0', _, ..]) {
            return malformed(self.at, expected);
        }
        let number = digits.iter().try_fold(0_u64, |number, digit| {
            let number = number
                .checked_mul(10)?
                .checked_add(u64::from(digit - b'0'))?;
            (number <= MAX_INTEGER).then_some(number)
        });
        let Some(number) = number else {
            return malformed(self.at, expected);
        };
        self.at += length;
        Ok(number)
    }

    /// Reads the version, the sequence number and the batch position. The version is checked first, because the rest
    /// may differ in another version (LINE-2).
    #[inline(always)]
    fn position(&mut self) -> Result<LinePosition, LineError> {
        self.literal("{\"v\":")?;
        let found = self.integer("a version")?;
        if found != VERSION {
            return Err(LineError::Version { found });
        }

        self.literal(",\"seq\":")?;
        let start = self.at;
        let seq = self.integer("a sequence number from 1 to 2^53 - 1")?;
        if seq == 0 {
            return malformed(start, "a sequence number from 1 to 2^53 - 1");
        }

        self.literal(",\"batch\":[")?;
        let start = self.at;
        let index = self.integer("an index within the batch")?;
        self.literal(",")?;
        let count = self.integer("the number of lines in the batch")?;
        self.literal("]")?;
        if index == 0 || index > count || index > seq {
            return malformed(start, "an index from 1 to the number of lines in the batch");
        }

        let batch = BatchPosition { index, count };
        Ok(LinePosition { seq, batch })
    }

    fn timestamp(&mut self) -> Result<Timestamp, LineError> {
        const EXPECTED: &str = "a timestamp such as 2026-05-04T09:30:00.000000Z";
        self.literal(",\"timestamp\":\"")?;
        let start = self.at;
        let Some(parsed) = self.take(27).and_then(|text| text.parse().ok()) else {
            return malformed(start, EXPECTED);
        };
        self.literal("\"")?;
        Ok(parsed)
    }

    fn operation(&mut self) -> Result<&'a str, LineError> {
        const EXPECTED: &str = "1 to 64 lowercase letters and underscores";
        self.literal(",\"operation\":\"")?;
        let start = self.at;
        let length = (self.rest().iter().copied())
            .take_while(|byte| is_operation_byte(*byte))
            .count();
        match self.take(length) {
            Some(operation) if (1..=MAX_OPERATION_BYTES).contains(&length) => {
                self.literal("\"")?;
                Ok(operation)
            }
            _ => malformed(start, EXPECTED),
        }
    }

    /// Jumps over the data: the hashes are found by length from the end of the line.
    fn jump_to_hashes(&mut self) -> Result<usize, LineError> {
        let end = (self.text.len())
            .checked_sub(PREV_HASH_BYTES + ENTRY_HASH_BYTES)
            .filter(|end| *end > self.at);
        let Some(end) = end else {
            return malformed(self.text.len(), "data and two hashes");
        };
        self.at = end;
        Ok(end)
    }

    /// A hash between two literals.
    #[inline(always)]
    fn hash(&mut self, before: &'static str, after: &'static str) -> Result<Digest, LineError> {
        self.literal(before)?;
        let start = self.at;
        let digest = self.take(64).and_then(|hex| hex.parse().ok());
        let Some(digest) = digest else {
            return malformed(start, "64 lowercase hexadecimal digits");
        };
        self.literal(after)?;
        Ok(digest)
    }
}
