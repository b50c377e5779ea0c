//! Files that a node keeps beside its ledger: every decided value with its certificate, and the values of the next
//! height that it has seen or made.
//!
//! ```text
//! DIR/decisions.jsonl   one line a height
//! DIR/undecided/        one file a value, until the height is decided
//! ```
//!
//! Everything is durable before it is sent. A node that forgot which value it proposed or voted for would equivocate
//! after a crash.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::certificate::DecisionCertificate;
use super::config;
use super::engine::ValueId;
use super::error::ClusterError;
use super::value::{self, ClusterValue};
use althing::Head;
use althing::values::digest::Digest;

/// The decision of one height.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HeightDecision {
    /// The signatures for it.
    pub certificate: DecisionCertificate,
    /// The hash of the last entry after the decision is applied.
    pub head: Digest,
    /// The number of that entry.
    pub seq: u64,
    /// The text of the value.
    pub value: Arc<RawValue>,
}

impl HeightDecision {
    /// The ledger's head after the decision is applied.
    pub(crate) const fn last(&self) -> Head {
        Head {
            seq: self.seq,
            hash: self.head,
        }
    }
}

/// The decisions of all heights so far.
#[derive(Debug)]
pub(crate) struct DecisionStore {
    path: PathBuf,
    file: File,
    /// The height before the first.
    base: u64,
    /// The offset at which each height's line ends. The lines themselves are read on demand.
    ends: Vec<u64>,
}

impl DecisionStore {
    /// Opens a node's decisions, and truncates a last line that a crash left incomplete.
    pub(crate) fn open(dir: &Path) -> Result<Self, ClusterError> {
        let mut options = OpenOptions::new();
        let decisions = Self::open_with(dir, options.read(true).append(true).create(true))?;
        (decisions.file.set_len(decisions.end()))
            .and_then(|()| decisions.file.sync_all())
            .and_then(|()| File::open(dir)?.sync_all())
            .map_err(ClusterError::file(&decisions.path))?;
        decisions.get(decisions.height())?;
        Ok(decisions)
    }

    /// Opens a node's decisions read-only. An incomplete last line is ignored.
    pub(crate) fn read(dir: &Path) -> Result<Self, ClusterError> {
        Self::open_with(dir, OpenOptions::new().read(true))
    }

    fn open_with(dir: &Path, options: &OpenOptions) -> Result<Self, ClusterError> {
        let path = dir.join("decisions.jsonl");
        let file = options.open(&path).map_err(ClusterError::file(&path))?;
        let ends = ends_of_lines(&file).map_err(ClusterError::file(&path))?;
        let base = config::first_height(dir)?.map_or(0, |first| first - 1);
        Ok(Self {
            path,
            file,
            base,
            ends,
        })
    }

    /// The last decided height, or the one before the first.
    pub(crate) fn height(&self) -> u64 {
        self.base + self.ends.len() as u64
    }

    /// The first height.
    pub(crate) const fn first(&self) -> u64 {
        self.base + 1
    }

    fn end(&self) -> u64 {
        self.ends.last().copied().unwrap_or(0)
    }

    /// The decision of a height.
    pub(crate) fn get(&self, height: u64) -> Result<Option<HeightDecision>, ClusterError> {
        let index = usize::try_from(height.saturating_sub(self.base)).unwrap_or(usize::MAX);
        let (Some(before), true) = (index.checked_sub(1), index <= self.ends.len()) else {
            return Ok(None);
        };
        let start = before.checked_sub(1).map_or(0, |line| self.ends[line]);
        let mut line = vec![0; usize::try_from(self.ends[before] - start).unwrap_or(0)];
        let mut file = &self.file;
        file.seek(SeekFrom::Start(start))
            .and_then(|_| file.read_exact(&mut line))
            .map_err(ClusterError::file(&self.path))?;
        let decision = read_line(height, &line);
        let malformed =
            |problem| ClusterError::malformed(&self.path, format!("line {index}: {problem}"));
        decision.map(Some).map_err(malformed)
    }

    /// The stored decisions in a range of heights.
    pub(crate) fn range(
        &self,
        heights: RangeInclusive<u64>,
    ) -> impl Iterator<Item = Result<HeightDecision, ClusterError>> {
        heights.filter_map(|height| self.get(height).transpose())
    }

    /// Appends the decision of the next height. It is on disk when this returns.
    pub(crate) fn append(&mut self, decision: &HeightDecision) -> Result<(), ClusterError> {
        let end = self.end();
        let write = || {
            let mut line = serde_json::to_vec(decision)?;
            line.push(b'\n');
            (&self.file).write_all(&line)?;
            self.file.sync_data()?;
            Ok(line.len() as u64)
        };
        match write() {
            Ok(length) => self.ends.push(end + length),
            Err(error) => {
                // If this fails too, the next start drops a torn line, or keeps a complete and valid decision.
                let _ = self.file.set_len(end);
                return Err(ClusterError::file(&self.path)(error));
            }
        }
        Ok(())
    }
}

fn ends_of_lines(file: &File) -> io::Result<Vec<u64>> {
    let mut reader = BufReader::with_capacity(1 << 20, file);
    let (mut ends, mut position, mut line) = (Vec::new(), 0, Vec::new());
    loop {
        line.clear();
        position += reader.read_until(b'\n', &mut line)? as u64;
        if line.last() != Some(&b'\n') {
            return Ok(ends);
        }
        ends.push(position);
    }
}

fn read_line(height: u64, line: &[u8]) -> Result<HeightDecision, String> {
    let decision: HeightDecision =
        serde_json::from_slice(line).map_err(|error| error.to_string())?;
    let found = decision.certificate.height;
    if found != height {
        return Err(format!(
            "expected a decision of height {height}, found {found}"
        ));
    }
    if value::id_of(decision.value.get()).0 != decision.certificate.value {
        return Err("the certificate is for another value".to_owned());
    }
    Ok(decision)
}

/// Writes a file atomically. It is on disk when this returns.
pub(super) fn put(dir: &Path, name: &str, bytes: &[u8]) -> Result<(), ClusterError> {
    let (path, temporary) = (dir.join(name), dir.join(format!("{name}.new")));
    let write = || {
        let mut file = File::create(&temporary)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&temporary, &path)?;
        File::open(dir)?.sync_all()
    };
    write().map_err(ClusterError::file(&path))
}

/// The values of the next height that a node has made or received.
#[derive(Debug)]
pub(crate) struct UndecidedValues {
    dir: PathBuf,
    values: BTreeMap<ValueId, ClusterValue>,
}

impl UndecidedValues {
    /// Loads a node's undecided values for `height`, and removes every other file in their directory.
    pub(crate) fn open(dir: &Path, height: u64) -> Result<Self, ClusterError> {
        let dir = dir.join("undecided");
        fs::create_dir_all(&dir).map_err(ClusterError::file(&dir))?;
        let mut values = BTreeMap::new();
        for file in fs::read_dir(&dir).map_err(ClusterError::file(&dir))? {
            let path = file.map_err(ClusterError::file(&dir))?.path();
            let text = fs::read(&path).map_err(ClusterError::file(&path))?;
            match ClusterValue::parse(&String::from_utf8_lossy(&text)) {
                Ok(value) if value.batch.height == height => {
                    values.insert(value.id(), value);
                }
                _ => fs::remove_file(&path).map_err(ClusterError::file(&path))?,
            }
        }
        Ok(Self { dir, values })
    }

    /// The value with this id.
    pub(crate) fn get(&self, id: &ValueId) -> Option<&ClusterValue> {
        self.values.get(id)
    }

    /// Keeps a value. It is on disk when this returns.
    pub(crate) fn keep(&mut self, value: ClusterValue) -> Result<(), ClusterError> {
        let id = value.id();
        if !self.values.contains_key(&id) {
            put(&self.dir, &id.to_string(), value.text.get().as_bytes())?;
            self.values.insert(id, value);
        }
        Ok(())
    }

    /// Removes all values, once their height is decided.
    pub(crate) fn clear(&mut self) {
        for id in std::mem::take(&mut self.values).into_keys() {
            // If this fails, the next start removes the file.
            let _ = fs::remove_file(self.dir.join(id.to_string()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_torn_line_is_dropped_and_the_others_are_read_when_they_are_asked_for() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("decisions.jsonl");
        fs::write(&path, "{}\n\nlong\ntorn").unwrap();
        let decisions = DecisionStore::read(dir.path()).unwrap();
        assert_eq!(decisions.ends, [3, 4, 9]);
        for (height, is_there) in [(0, false), (1, true), (2, true), (3, true), (4, false)] {
            let found = decisions.get(height).map_err(|error| error.code);
            assert_eq!(found.is_err(), is_there, "{height}");
        }
        // Opening always parses the last line.
        let error = DecisionStore::open(dir.path()).unwrap_err();
        assert!(error.to_string().contains("line 3"), "{error}");
        assert_eq!(fs::read(&path).unwrap().len(), 9);
        fs::remove_file(&path).unwrap();
        assert_eq!(DecisionStore::open(dir.path()).unwrap().height(), 0);
    }
}
