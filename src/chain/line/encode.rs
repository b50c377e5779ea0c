//! Writing the lines of a batch.

use std::borrow::Cow;
use std::io::Write as _;
use std::ops::Range;

use super::{
    ENTRY_HASH_KEY, Head, MAX_BATCH_BYTES, MAX_LINE_BYTES, MAX_OPERATION_BYTES, VERSION,
    is_operation_byte,
};
use crate::values::MAX_INTEGER;
use crate::values::canonical::{self, NotCanonical};
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// An event to be encoded as a line.
#[derive(Debug, Clone)]
pub struct NewEntry {
    /// When it happened.
    pub timestamp: Timestamp,
    /// Its kind: one to 64 lowercase letters and underscores.
    pub operation: Cow<'static, str>,
    /// A canonical JSON object, kept byte for byte.
    pub data: String,
}

/// Why entries can't be written as a batch. `entry` counts from 0 within the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The batch is empty.
    #[error("a batch needs at least one entry")]
    Empty,
    /// The operation is not 1 to 64 lowercase letters and underscores.
    #[error("entry {entry}: an operation is 1 to 64 lowercase letters and underscores")]
    Operation {
        /// The entry.
        entry: usize,
    },
    /// The data is not a canonical JSON object.
    #[error("entry {entry}: data must be canonical JSON: {problem}")]
    Data {
        /// The entry.
        entry: usize,
        /// The problem with it.
        problem: NotCanonical,
    },
    /// The data is canonical JSON, but not an object.
    #[error("entry {entry}: data must be a JSON object")]
    NotAnObject {
        /// The entry.
        entry: usize,
    },
    /// The line would be longer than [`MAX_LINE_BYTES`].
    #[error("entry {entry}: a line of {bytes} bytes exceeds the limit of 1048576")]
    TooLong {
        /// The entry.
        entry: usize,
        /// The line's length in bytes, without the line feed.
        bytes: usize,
    },
    /// The lines together would be longer than `MAX_BATCH_BYTES`.
    #[error("a batch is at most 67108864 bytes long")]
    BatchTooLong,
    /// The entry is earlier than the one before it.
    #[error("entry {entry}: earlier than the entry before it")]
    Time {
        /// The entry.
        entry: usize,
    },
    /// The sequence numbers would pass 2^53 − 1.
    #[error("the sequence numbers are used up")]
    SequenceExhausted,
}

impl EncodeError {
    /// Returns the index of the affected entry within the batch.
    #[must_use]
    pub const fn entry(&self) -> Option<usize> {
        match self {
            Self::Empty | Self::BatchTooLong | Self::SequenceExhausted => None,
            Self::Operation { entry }
            | Self::Data { entry, .. }
            | Self::NotAnObject { entry }
            | Self::TooLong { entry, .. }
            | Self::Time { entry } => Some(*entry),
        }
    }

    /// The stable error code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Empty => "batch.empty",
            Self::Operation { .. } => "batch.operation",
            Self::Data { .. } | Self::NotAnObject { .. } => "batch.data",
            Self::TooLong { .. } => "batch.line-too-long",
            Self::BatchTooLong => "batch.too-long",
            Self::Time { .. } => "batch.time",
            Self::SequenceExhausted => "batch.sequence-exhausted",
        }
    }
}

/// One line of an [`EncodedBatch`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedEntry {
    /// Its sequence number.
    pub seq: u64,
    /// Its entry hash.
    pub hash: Digest,
    /// Its range in the batch's bytes, without the line feed.
    pub range: Range<usize>,
}

/// The bytes of one durable write, and the head before and after it.
///
/// Only [`encode_batch`] and [`BatchAssembler`](crate::chain::batches::BatchAssembler) can create one, so everything
/// that is appended can be decoded again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedBatch {
    pub(in crate::chain) bytes: Vec<u8>,
    pub(in crate::chain) entries: Vec<EncodedEntry>,
    previous: Head,
    pub(in crate::chain) head: Head,
    first_timestamp: Timestamp,
    pub(in crate::chain) last_timestamp: Timestamp,
}

impl EncodedBatch {
    /// A batch without lines yet.
    pub(in crate::chain) const fn begun(previous: Head, first_timestamp: Timestamp) -> Self {
        Self {
            bytes: Vec::new(),
            entries: Vec::new(),
            previous,
            head: previous,
            first_timestamp,
            last_timestamp: first_timestamp,
        }
    }

    /// The lines, each with its line feed.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The lines' numbers, hashes and ranges. Never empty.
    #[must_use]
    pub fn entries(&self) -> &[EncodedEntry] {
        &self.entries
    }

    /// The head that the batch continues.
    #[must_use]
    pub const fn previous(&self) -> &Head {
        &self.previous
    }

    /// The head once the batch is written.
    #[must_use]
    pub const fn head(&self) -> &Head {
        &self.head
    }

    /// The time of the first line, which must not be earlier than the previous line's.
    #[must_use]
    pub const fn first_timestamp(&self) -> Timestamp {
        self.first_timestamp
    }

    /// The time of the last line.
    #[must_use]
    pub const fn last_timestamp(&self) -> Timestamp {
        self.last_timestamp
    }
}

/// Encodes `entries` as the batch that follows `head`.
///
/// # Errors
/// [`EncodeError`] if a reader would refuse one of the lines.
pub fn encode_batch(head: &Head, entries: &[NewEntry]) -> Result<EncodedBatch, EncodeError> {
    for (place, entry) in entries.iter().enumerate() {
        entry.check(place)?;
    }
    let entries = entries.iter();
    encode_canonical(
        head,
        entries.map(|it| (it.timestamp, &*it.operation, it.data.as_bytes())),
    )
}

/// The time, the operation and the data of a line.
type LineContent<'a> = (Timestamp, &'a str, &'a [u8]);

/// Like [`encode_batch`], but without checking operations and data, for a caller that builds them in valid form.
pub(crate) fn encode_canonical<'a>(
    head: &Head,
    entries: impl ExactSizeIterator<Item = LineContent<'a>> + Clone,
) -> Result<EncodedBatch, EncodeError> {
    // A line's approximate size without its data, for reserving memory.
    const ENVELOPE: usize = 384;
    let (first, ..) = entries.clone().next().ok_or(EncodeError::Empty)?;
    let bytes = entries
        .clone()
        .map(|(.., data)| data.len() + ENVELOPE)
        .sum();
    let mut encoder = Encoder::new(head, first, entries.len(), bytes);
    for (place, entry) in entries.enumerate() {
        encoder.push(place, entry)?;
    }
    Ok(encoder.batch)
}

impl NewEntry {
    /// Checks the operation and the data. The line's length and time are checked while it is encoded.
    fn check(&self, entry: usize) -> Result<(), EncodeError> {
        let operation = self.operation.as_bytes();
        if !(1..=MAX_OPERATION_BYTES).contains(&operation.len())
            || !operation.iter().copied().all(is_operation_byte)
        {
            return Err(EncodeError::Operation { entry });
        }
        canonical::check(&self.data).map_err(|problem| EncodeError::Data { entry, problem })?;
        if !self.data.starts_with('{') {
            return Err(EncodeError::NotAnObject { entry });
        }
        Ok(())
    }
}

/// Encodes the lines of one batch. Text that consecutive lines share is formatted only once.
struct Encoder {
    batch: EncodedBatch,
    count: String,
    /// The last line's time, as it is written.
    time: String,
    /// The last line's hash, as it is written.
    hash: [u8; 64],
}

impl Encoder {
    fn new(head: &Head, first: Timestamp, count: usize, bytes: usize) -> Self {
        Self {
            batch: EncodedBatch {
                bytes: Vec::with_capacity(bytes),
                entries: Vec::with_capacity(count),
                ..EncodedBatch::begun(*head, first)
            },
            count: count.to_string(),
            time: first.to_string(),
            hash: head.hash.hex(),
        }
    }

    fn push(
        &mut self,
        entry: usize,
        (timestamp, operation, data): LineContent<'_>,
    ) -> Result<(), EncodeError> {
        let batch = &mut self.batch;
        if timestamp < batch.last_timestamp {
            return Err(EncodeError::Time { entry });
        }
        if timestamp > batch.last_timestamp {
            batch.last_timestamp = timestamp;
            self.time = timestamp.to_string();
        }

        let seq = next_seq(&batch.head)?;
        let start = batch.bytes.len();
        // Writing to a vector can't fail.
        let _ = write!(
            batch.bytes,
            "{{\"v\":{VERSION},\"seq\":{seq},\"batch\":[{},",
            entry + 1
        );
        for text in [
            &self.count,
            "],\"timestamp\":\"",
            &self.time,
            "\",\"operation\":\"",
            operation,
            "\",\"data\":",
        ] {
            batch.bytes.extend_from_slice(text.as_bytes());
        }
        batch.bytes.extend_from_slice(data);
        batch.bytes.extend_from_slice(b",\"prev_hash\":\"");
        batch.bytes.extend_from_slice(&self.hash);
        batch.bytes.push(b'"');

        let hash = Digest::of(batch.bytes.get(start..).unwrap_or_default());
        self.hash = hash.hex();
        batch.bytes.extend_from_slice(ENTRY_HASH_KEY.as_bytes());
        batch.bytes.extend_from_slice(&self.hash);
        batch.bytes.extend_from_slice(b"\"}");

        let range = start..batch.bytes.len();
        if range.len() > MAX_LINE_BYTES {
            let bytes = range.len();
            return Err(EncodeError::TooLong { entry, bytes });
        }
        batch.bytes.push(b'\n');
        if batch.bytes.len() > MAX_BATCH_BYTES {
            return Err(EncodeError::BatchTooLong);
        }

        batch.head = Head { seq, hash };
        batch.entries.push(EncodedEntry { seq, hash, range });
        Ok(())
    }
}

fn next_seq(head: &Head) -> Result<u64, EncodeError> {
    head.seq
        .checked_add(1)
        .filter(|seq| *seq <= MAX_INTEGER)
        .ok_or(EncodeError::SequenceExhausted)
}
