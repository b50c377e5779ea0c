//! An index of the last line of each scope. It is saved beside the journal, so that opening reads only what was
//! appended since. The index is only a cache, and is ignored if it is damaged or does not match the journal.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::keys::private_files::FILE_MODE;
use crate::storage::files;
use crate::values::digest::Digest;

const VERSION: u32 = 1;
const MAX_BYTES: u64 = 1 << 30;

/// The index is saved after this many new bytes, which take a few milliseconds to read.
const SAVE_AFTER: u64 = 1 << 20;

/// How many of the journal's last bytes the checksum covers. They include a whole signature, so they identify the
/// journal.
const TAIL_BYTES: u64 = 8 << 10;

/// The place of a line in a journal.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct JournalPosition {
    pub(super) line: u64,
    pub(super) offset: u64,
    pub(super) length: usize,
}

/// An index of the part of a journal that has been read.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct JournalIndex {
    pub(super) last: BTreeMap<String, JournalPosition>,
    /// The end of the last line, in bytes.
    pub(super) end: u64,
    pub(super) lines: u64,
    /// The value of `end` when it was last saved.
    saved_end: u64,
}

#[derive(Serialize, Deserialize)]
struct Saved {
    version: u32,
    /// Covers the journal's last bytes and the index itself, because a scope that is missing from the index could be
    /// signed twice.
    checksum: Digest,
    index: Box<RawValue>,
}

impl JournalIndex {
    /// The saved index of the journal at `path`, or an empty one.
    pub(super) fn load(path: &Path, journal: &File) -> Self {
        let read = || {
            let text = files::read_if_there(&index_path(path), MAX_BYTES).ok()??;
            let saved: Saved = serde_json::from_str(&text).ok()?;
            let index: Self = serde_json::from_str(saved.index.get()).ok()?;
            let checksum = index.checksum(&saved.index, journal).ok()?;
            (saved.version == VERSION && saved.checksum == checksum).then_some(index)
        };
        read().unwrap_or_default()
    }

    /// Adds the next line.
    pub(super) fn note(&mut self, scope: String, length: usize) {
        self.lines += 1;
        let position = JournalPosition {
            line: self.lines,
            offset: self.end,
            length,
        };
        self.last.insert(scope, position);
        self.end += length as u64;
    }

    /// Saves the index if the journal has grown enough. The caller holds the journal's lock.
    pub(super) fn save_if_due(&mut self, path: &Path, journal: &File) {
        if self.end - self.saved_end < SAVE_AFTER {
            return;
        }
        self.saved_end = self.end;
        // If this fails, the next process reads more of the journal.
        let _ = self.save(path, journal);
    }

    fn save(&self, path: &Path, journal: &File) -> io::Result<()> {
        let index = serde_json::value::to_raw_value(self)?;
        let saved = Saved {
            version: VERSION,
            checksum: self.checksum(&index, journal)?,
            index,
        };
        files::replace(&index_path(path), FILE_MODE, &serde_json::to_vec(&saved)?)
    }

    fn checksum(&self, text: &RawValue, journal: &File) -> io::Result<Digest> {
        let start = self.end.saturating_sub(TAIL_BYTES);
        let mut bytes = vec![0; (self.end - start) as usize];
        journal.read_exact_at(&mut bytes, start)?;
        bytes.extend(text.get().as_bytes());
        Ok(Digest::of(&bytes))
    }
}

fn index_path(journal: &Path) -> PathBuf {
    journal.with_extension("index.json")
}
