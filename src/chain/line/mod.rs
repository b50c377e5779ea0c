//! The format of one line of a ledger (LINE-1).
//!
//! ```text
//! {"v":1,"seq":12,"batch":[1,3],"timestamp":"2026-05-04T09:30:00.000000Z","operation":"vote_cast","data":{…},"prev_hash":"<64 hex>","entry_hash":"<64 hex>"}
//! ```
//!
//! The keys appear in exactly this order, without spaces, and a line feed ends the line. `entry_hash` is the SHA-256 of
//! every byte before the last 81, which are `,"entry_hash":"…"}`. That suffix is located by its length, so `head -c -82
//! | sha256sum` checks a line that includes its line feed.

mod decode;
mod encode;

use std::fmt;

use memchr::memmem;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::values::digest::Digest;

pub(crate) use decode::{LINE_START, LinePosition};
pub use decode::{Line, LineError};
pub(crate) use encode::encode_canonical;
pub use encode::{EncodeError, EncodedBatch, EncodedEntry, NewEntry, encode_batch};

/// The only line version that is written and read.
pub const VERSION: u64 = 1;

/// The maximum length of a line, without its line feed: 1 MiB (LINE-2).
pub const MAX_LINE_BYTES: usize = 1 << 20;

/// The maximum length of a batch, with its line feeds: 64 MiB. This also bounds a torn tail (LINE-4).
pub(crate) const MAX_BATCH_BYTES: usize = 64 << 20;

/// The maximum length of an operation name (LINE-2).
pub const MAX_OPERATION_BYTES: usize = 64;

/// The text between the hashed bytes and the hash.
const ENTRY_HASH_KEY: &str = ",\"entry_hash\":\"";

/// The length of `,"entry_hash":"<64 hex>"}`, the part of a line that its hash does not cover.
const ENTRY_HASH_BYTES: usize = ENTRY_HASH_KEY.len() + 64 + 2;

/// The length of `,"prev_hash":"<64 hex>"`.
const PREV_HASH_BYTES: usize = ",\"prev_hash\":\"".len() + 64 + 1;

/// The last line of a chain, which the next line must link to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Head {
    /// The sequence number of the last line, 0 if there is none.
    pub seq: u64,
    /// The entry hash of the last line, zeros if there is none.
    pub hash: Digest,
}

impl Head {
    /// The head of an empty chain.
    pub const GENESIS: Self = Self {
        seq: 0,
        hash: Digest::ZERO,
    };
}

impl Default for Head {
    fn default() -> Self {
        Self::GENESIS
    }
}

impl fmt::Display for Head {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.seq, self.hash.short())
    }
}

/// A line's position in its batch: number `index` of `count` lines that were written atomically (LINE-4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct BatchPosition {
    /// From 1 to `count`.
    pub index: u64,
    /// The number of lines in the batch.
    pub count: u64,
}

impl BatchPosition {
    /// Returns whether this line ends its batch.
    #[must_use]
    pub const fn is_last(self) -> bool {
        self.index == self.count
    }
}

impl fmt::Display for BatchPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{},{}]", self.index, self.count)
    }
}

fn is_operation_byte(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte == b'_'
}

/// Returns what a line's hash covers: every byte before the last 81 (LINE-3).
fn covered(line: &[u8]) -> Option<&[u8]> {
    line.get(..line.len().checked_sub(ENTRY_HASH_BYTES)?)
}

/// Parses the hash in the last 81 bytes of `line`, or returns `None` if they are malformed.
fn stated_hash(line: &[u8]) -> Option<Digest> {
    let last = line.get(line.len().checked_sub(ENTRY_HASH_BYTES)?..)?;
    let hex = (last.strip_prefix(ENTRY_HASH_KEY.as_bytes())?).strip_suffix(b"\"}")?;
    Digest::from_hex(hex).ok()
}

/// Returns the stated and the computed hash if they differ. Returns `None` if they match, or if `line` does not end
/// with a well-formed hash.
pub(crate) fn stated_hash_differs(line: &[u8]) -> Option<(Digest, Digest)> {
    let stated = stated_hash(line)?;
    let computed = Digest::of(covered(line)?);
    (stated != computed).then_some((stated, computed))
}

/// Returns whether `bytes` start with a complete, correctly hashed line and continue after it.
pub(crate) fn contains_whole_line(bytes: &[u8]) -> bool {
    let mut hasher = Sha256::new();
    let mut hashed = 0;
    for at in memmem::find_iter(bytes, ENTRY_HASH_KEY) {
        hasher.update(bytes.get(hashed..at).unwrap_or_default());
        hashed = at;
        let end = at + ENTRY_HASH_BYTES;
        if end >= bytes.len() {
            return false;
        }
        let computed = Digest::from_bytes(hasher.clone().finalize().into());
        if bytes.get(..end).and_then(stated_hash) == Some(computed) {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests;
