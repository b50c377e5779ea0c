//! The paths of a ledger's files.

use std::io;
use std::path::{Path, PathBuf};

use super::backend::Storage;
use super::seals::SegmentHashes;
use crate::storage::files;

/// The file that a writer locks.
pub(super) const LOCK: &str = "LOCK";

/// The directory that holds the segments.
pub(super) const SEGMENTS: &str = "ledger";

/// The paths of one ledger (FILE-1).
#[derive(Debug, Clone)]
pub(super) struct Layout {
    pub(super) dir: PathBuf,
    pub(super) ledger: PathBuf,
    pub(super) seals: PathBuf,
    pub(super) quarantine: PathBuf,
    pub(super) lock: PathBuf,
}

/// The suffix of files that are still being written. Any that a crash leaves can be deleted.
pub(super) const TEMPORARY: &str = ".tmp";

impl Layout {
    /// Returns the paths of the ledger in `dir`, after resolving symbolic links in `dir`.
    pub(super) fn new(dir: &Path) -> Self {
        let dir = files::resolve(dir);
        Self {
            ledger: dir.join(SEGMENTS),
            seals: dir.join(SEGMENTS).join(SegmentHashes::NAME),
            quarantine: dir.join("quarantine"),
            lock: dir.join(LOCK),
            dir,
        }
    }

    /// The segment whose first line has the number `first_seq`.
    pub(super) fn segment(&self, first_seq: u64) -> PathBuf {
        self.ledger.join(Self::segment_name(first_seq))
    }

    /// The name of the file of a segment.
    pub(super) fn segment_name(first_seq: u64) -> String {
        format!("{first_seq:020}.jsonl")
    }

    /// The number of the first line of the segment with this file name.
    pub(super) fn first_seq(name: &str) -> Option<u64> {
        let digits = name.strip_suffix(".jsonl")?;
        let all_digits = digits.len() == 20 && digits.bytes().all(|byte| byte.is_ascii_digit());
        all_digits.then(|| digits.parse().ok()).flatten()
    }

    /// Returns each segment's first line number, in ascending order. Files with other names are ignored.
    pub(super) fn segments<S: Storage>(&self, storage: &S) -> io::Result<Vec<u64>> {
        let names = storage.list(&self.ledger)?;
        Ok(names
            .iter()
            .filter_map(|name| Self::first_seq(name))
            .collect())
    }

    /// Removes the temporary files that crashes have left among the segments.
    pub(super) fn remove_temporaries<S: Storage>(&self, storage: &S) -> io::Result<()> {
        for name in storage.list(&self.ledger)? {
            if name.ends_with(TEMPORARY) {
                storage.remove(&self.ledger.join(name))?;
            }
        }
        Ok(())
    }
}

/// Returns the temporary path at which a file is written before it is renamed to `path`.
pub(super) fn temporary(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(TEMPORARY);
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_has_twenty_digits_and_nothing_else_is_one() {
        let name = Layout::segment_name(7);
        assert_eq!(name, "00000000000000000007.jsonl");
        assert_eq!(Layout::first_seq(&name), Some(7));
        for other in [
            "7.jsonl",
            "000000000000000000007.jsonl",
            "0000000000000000000x.jsonl",
            "+0000000000000000007.jsonl",
            "99999999999999999999.jsonl",
            "00000000000000000007.json",
            "00000000000000000007",
            ".jsonl",
        ] {
            assert_eq!(Layout::first_seq(other), None, "{other}");
        }
    }
}
