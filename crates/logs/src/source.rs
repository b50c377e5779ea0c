//! Recognizes a file whose first rows are already recorded.
//!
//! Names and inodes change when logs are rotated, copied or compressed. So a position is a count
//! of rows with their hash, filed under the hash of the first row.

use althing::Digest;
use althing::records::{LogReport, PositionLock, Positions};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::file::{FileReader, LogFile};
use crate::importer::OTHER_KIND;
use crate::spans::traces::own_part;
use crate::{Importer, LogError, Result};

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Position {
    /// The file that was imported or followed.
    path: String,
    is_rotated: bool,
    /// The file took the place of a followed one that is gone, so it may be an edited version.
    #[serde(default)]
    is_rewritten: bool,
    rows: u64,
    #[serde(default)]
    left_out: LeftOut,
    hash: Option<Digest>,
    /// The hashes after 1, 2, 4, ... rows, to recognize a shorter version.
    ladder: Vec<Digest>,
}

/// The rows before a position that were skipped, and so have no record.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct LeftOut {
    pub(crate) rows: u64,
    /// Some are calls that the other command would record.
    pub(crate) has_other_kind: bool,
}

/// The rows read so far.
#[derive(Default)]
struct Progress {
    rows: u64,
    hasher: Sha256,
    ladder: Vec<Digest>,
}

impl Progress {
    fn add(&mut self, row: &[u8]) {
        self.rows += 1;
        self.hasher.update(own_part(row));
        self.hasher.update(b"\n");
        if self.rows.is_power_of_two() {
            self.ladder.push(self.hash());
        }
    }

    fn hash(&self) -> Digest {
        Digest::from_bytes(self.hasher.clone().finalize().into())
    }

    fn position(&self, start: &Position) -> Position {
        Position {
            rows: self.rows,
            hash: Some(self.hash()),
            ladder: self.ladder.clone(),
            ..start.clone()
        }
    }
}

/// How a file is being read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Import,
    Followed,
    Rotated,
}

/// A locked position, and the progress through its file.
pub(crate) struct Source {
    pub(crate) name: String,
    pub(crate) lock: PositionLock,
    /// The rows have times or request ids, so equal rows are the same events.
    pub(crate) is_distinctive: bool,
    first_row: Digest,
    start: Position,
    progress: Progress,
}

impl Source {
    /// Counts a row, and returns whether it still has to be recorded.
    pub(crate) fn admit(&mut self, row: &[u8]) -> Result<bool> {
        self.progress.add(row);
        let rows = self.progress.rows;
        if rows == 1 && Digest::of(own_part(row)) != self.first_row
            || rows == self.start.rows && Some(self.progress.hash()) != self.start.hash
        {
            return Err(LogError::truncated());
        }
        Ok(rows > self.start.rows)
    }

    pub(crate) const fn recorded_before(&self) -> u64 {
        self.start.rows
    }

    /// Returns the number of recorded rows that are still to be admitted.
    pub(crate) const fn recorded_ahead(&self) -> u64 {
        self.start.rows.saturating_sub(self.progress.rows)
    }

    pub(crate) const fn left_out(&self) -> LeftOut {
        self.start.left_out
    }

    /// Counts the rows that a write has skipped. They are saved with the next position.
    pub(crate) fn leave_out(&mut self, written: &LogReport) {
        let left_out = &mut self.start.left_out;
        left_out.rows += written.skipped();
        left_out.has_other_kind |= written
            .warnings()
            .any(|warning| warning.code() == OTHER_KIND);
    }

    pub(crate) const fn is_rewritten(&self) -> bool {
        self.start.is_rewritten
    }

    pub(crate) fn set_rewritten(&mut self) -> Result {
        self.start.is_rewritten = true;
        Ok(self.lock.set(serde_json::json!(self.start).to_string())?)
    }

    pub(crate) const fn first_row(&self) -> Digest {
        self.first_row
    }

    /// Returns the position after the rows admitted so far.
    pub(crate) fn value(&self) -> String {
        serde_json::json!(self.progress.position(&self.start)).to_string()
    }
}

/// The positions of one kind of record and one subject, as seen from one path.
pub(crate) struct Sources<'a> {
    importer: &'a Importer,
    positions: &'a Positions,
    path: String,
    /// Positions that other files of the same rotation set have matched.
    pub(crate) claimed: Vec<String>,
    /// Every call has a time and a request id, so a changed file repeats no record.
    pub(crate) is_identified: bool,
}

impl<'a> Sources<'a> {
    pub(crate) fn new(
        importer: &'a Importer,
        positions: &'a Positions,
        path: &std::path::Path,
    ) -> Result<Self> {
        let dir = althing::storage::files::parent_of(path).canonicalize()?;
        let path = dir
            .join(path.file_name().unwrap_or_default())
            .to_string_lossy()
            .into_owned();
        Ok(Self {
            importer,
            positions,
            path,
            claimed: Vec::new(),
            is_identified: false,
        })
    }

    fn scoped(&self, name: &str) -> String {
        let form = self.importer.options.form();
        format!(
            "{} {} {}{name}",
            form.kind,
            form.subject.as_ref().map_or("", |subject| subject.as_str()),
            self.importer.options.selection()
        )
    }

    fn get<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>> {
        let value = self
            .positions
            .get(name)?
            .map(|text| serde_json::from_str(&text));
        value.transpose().map_err(|error| {
            LogError::unreadable(format!("a saved position is unreadable: {error}"))
        })
    }

    /// Locks and reads what is remembered about the path itself.
    pub(crate) fn of_path<T: DeserializeOwned>(
        &self,
        purpose: &str,
    ) -> Result<(PositionLock, Option<T>)> {
        let name = self.scoped(&format!("{purpose} {}", self.path));
        Ok((
            self.positions.lock(&name)?.ok_or_else(busy)?,
            self.get(&name)?,
        ))
    }

    /// Finds or creates a file's position. Returns `None` if the file has no rows yet.
    pub(crate) fn resolve(&mut self, log: LogFile<'_>, role: Role) -> Result<Option<Source>> {
        let (mut reader, mut first) = (FileReader::comparing(log, self.importer), None);
        while first.is_none()
            && reader.advance(&mut |_, row| {
                first.get_or_insert_with(|| row.to_vec());
                Ok(())
            })?
        {}
        let Some(first) = first else {
            return Ok(None);
        };
        let fields = self
            .importer
            .options
            .preview(&first, self.importer.ledger.now());
        let is_distinctive = fields
            .iter()
            .any(|(name, value)| matches!(*name, "time" | "request") && value.is_some());
        let (first_row, mut candidates, mut count) = (Digest::of(own_part(&first)), Vec::new(), 0);
        let name_of = |number: usize| self.scoped(&format!("{first_row} {number}"));
        while let Some(position) = self.get::<Position>(&name_of(count))? {
            let is_related = is_distinctive || position.path == self.path;
            let is_retired = role == Role::Followed && position.is_rotated && !is_distinctive;
            let is_claimed = self.claimed.contains(&name_of(count)) && !is_distinctive;
            let is_ignored = role == Role::Import && self.importer.is_repeated;
            if is_related && !is_retired && !is_claimed && !is_ignored {
                candidates.push((name_of(count), position));
            }
            count += 1;
        }
        let (name, saved, mut start) = match self.choose(log, role, candidates)? {
            Some((name, saved, start)) => (name, Some(saved), start),
            None => (name_of(count), None, Position::default()),
        };
        let lock = self.positions.lock(&name)?.ok_or_else(busy)?;
        if self.get(&name)? != saved {
            return Err(busy());
        }
        (start.path, start.is_rotated) = (self.path.clone(), role == Role::Rotated);
        if saved.as_ref() != Some(&start) {
            lock.set(serde_json::json!(start).to_string())?;
        }
        self.claimed.push(name.clone());
        Ok(Some(Source {
            name,
            lock,
            is_distinctive,
            first_row,
            start,
            progress: Progress::default(),
        }))
    }

    /// Returns the candidate that the file continues: its name, its saved value and where to start.
    fn choose(
        &self,
        log: LogFile<'_>,
        role: Role,
        candidates: Vec<(String, Position)>,
    ) -> Result<Option<(String, Position, Position)>> {
        let Some(longest) = candidates.iter().map(|(_, position)| position.rows).max() else {
            return Ok(None);
        };
        let ends: std::collections::BTreeSet<u64> = candidates
            .iter()
            .map(|(_, position)| position.rows)
            .collect();
        let (mut reader, mut read, mut hashes) = (
            FileReader::comparing(log, self.importer),
            Progress::default(),
            vec![None],
        );
        while read.rows <= longest
            && reader.advance(&mut |_, row| {
                read.add(row);
                hashes.extend(ends.contains(&read.rows).then(|| Some(read.hash())));
                Ok(())
            })?
        {}
        let matching = candidates
            .iter()
            .filter(|(_, position)| hashes.contains(&position.hash));
        if let Some((name, position)) =
            matching.max_by_key(|(_, position)| (position.rows, position.is_rotated))
        {
            return Ok(Some((name.clone(), position.clone(), position.clone())));
        }
        if role == Role::Import && !self.is_identified {
            return Err(changed());
        }
        // A copy made just before a truncation may lack the last rows that were recorded.
        let mut longer = candidates.into_iter().filter(|(_, position)| {
            role == Role::Rotated
                && !position.is_rotated
                && position.rows > read.rows
                && position.ladder.starts_with(&read.ladder)
        });
        Ok(longer
            .next_back()
            .map(|(name, position)| (name, position.clone(), read.position(&position))))
    }
}

fn busy() -> LogError {
    LogError::new(
        "record.busy",
        "another process is recording this file; wait for it or stop it",
    )
}

pub(crate) fn changed() -> LogError {
    let message = "some of these rows were imported before, but the file has changed other than by growing at its end; \
        save the new rows to a file of their own, or pass --again to record all rows";
    LogError::new("record.changed", message)
}
