//! The outcome of a command.

use serde::{Deserialize, Serialize};

use althing::Entry;
use althing::values::digest::Digest;

/// The outcome of a command, and at which height.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "kebab-case", deny_unknown_fields)]
pub enum CommandOutcome {
    /// It was decided, and produced these entries.
    Recorded {
        /// The height.
        height: u64,
        /// The entries, in the ledgers of all nodes.
        entries: Vec<RecordedEntry>,
    },
    /// It was already recorded.
    Unchanged {
        /// The last decided height.
        height: u64,
    },
    /// The rules refuse it.
    Refused {
        /// The last decided height, whose state the command was checked against.
        height: u64,
        /// The stable code.
        code: String,
        /// A human-readable reason.
        message: String,
    },
}

/// An entry that a command produced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordedEntry {
    /// Its hash.
    pub entry_hash: Digest,
    /// The event.
    pub operation: String,
    /// Its number.
    pub seq: u64,
}

impl From<&Entry> for RecordedEntry {
    fn from(entry: &Entry) -> Self {
        Self {
            entry_hash: entry.hash,
            operation: entry.event.operation().to_owned(),
            seq: entry.seq,
        }
    }
}
