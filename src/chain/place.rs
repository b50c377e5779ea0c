//! The position of a line in a ledger's files.

use serde::{Deserialize, Serialize};

use super::verify::DatedHead;

/// The end of a line in the segments of a ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FilePosition {
    /// The number of the first line of the segment that holds it.
    pub segment: u64,
    /// The total length of the earlier segments, in bytes.
    pub before: u64,
    /// The end of the line in its segment, its line feed included.
    pub end: u64,
    /// The line's length in bytes, including its line feed.
    pub line: u64,
}

impl FilePosition {
    /// Returns where the next line starts, from the ledger's first byte.
    #[must_use]
    pub const fn offset(&self) -> u64 {
        self.before.saturating_add(self.end)
    }
}

/// A verified prefix of the ledger, which ends with a complete batch and need not be read again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckedPrefix {
    /// Its last line.
    pub tip: DatedHead,
    /// The position of that line.
    pub place: FilePosition,
}
