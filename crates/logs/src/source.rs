//! Recognizes a file whose first rows are already recorded.
//!
//! Names and inodes change when logs are rotated, copied or compressed. So a position is a count
//! of rows with their hash, filed under the hash of the first row.

use std::ops::RangeInclusive;
use std::sync::Arc;

use althing::Digest;
use althing::records::{LogReport, PositionLock, Positions, Retraction};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::file::{FileReader, LogFile};
use crate::history::{History, Import};
use crate::importer::OTHER_KIND;
use crate::row::Row;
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
    #[serde(default)]
    history: History,
}

/// The rows before a position that were skipped, and so have no record.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct LeftOut {
    pub(crate) rows: u64,
    /// Some are calls of the other kind: tool calls in an import of predictions, or model calls in one of actions.
    pub(crate) has_other_kind: bool,
}

/// What the record writer has written and skipped of a file's rows in this run.
#[derive(Default)]
struct Written {
    import: Import,
    has_other_kind: bool,
}

/// The rows read so far.
#[derive(Clone, Default)]
struct Progress {
    rows: u64,
    hasher: Sha256,
    ladder: Vec<Digest>,
}

impl Progress {
    fn add(&mut self, row: Row<'_>) {
        self.rows += 1;
        self.hasher.update(row.hashed_part());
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

    /// Returns the position after these rows have been written.
    fn position_after(&self, start: &Position, written: &Written) -> Position {
        // Recording reopened rows does not move the position back.
        let mut position = if self.rows < start.rows {
            start.clone()
        } else {
            self.position(start)
        };
        position.left_out.rows += written.import.skipped;
        position.left_out.has_other_kind |= written.has_other_kind;
        let import = written.import.clone();
        position.history.add(import, start.rows, self.rows);
        position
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
    /// The writer's thread updates this, because only that thread knows the record numbers when the position is saved.
    written: Arc<Mutex<Written>>,
}

impl Source {
    /// Counts a row, and returns whether it still has to be recorded.
    pub(crate) fn admit(&mut self, row: Row<'_>) -> Result<bool> {
        self.progress.add(row);
        let rows = self.progress.rows;
        if rows == 1 && Digest::of(&row.hashed_part()) != self.first_row
            || rows == self.start.rows && Some(self.progress.hash()) != self.start.hash
        {
            return Err(LogError::truncated());
        }
        Ok(rows > self.start.rows || self.start.history.reopened.contains(rows - 1))
    }

    pub(crate) const fn recorded_before(&self) -> u64 {
        self.start.rows
    }

    /// Returns the number of rows that will not be recorded, because earlier imports have recorded them.
    pub(crate) fn already_recorded(&self) -> u64 {
        let others = self.start.history.reopened.count() + self.start.left_out.rows;
        self.start.rows.saturating_sub(others)
    }

    pub(crate) fn previous_records(&self) -> Option<RangeInclusive<u64>> {
        self.start.history.latest_records()
    }

    /// Returns the number of rows before the first one that has to be recorded.
    pub(crate) fn first_wanted(&self) -> u64 {
        let reopened = self.start.history.reopened.first();
        reopened.unwrap_or(self.start.rows)
    }

    pub(crate) const fn rows_read(&self) -> u64 {
        self.progress.rows
    }

    pub(crate) const fn left_out(&self) -> LeftOut {
        self.start.left_out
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

    /// Returns a callback for the record writer. It takes the report on the rows admitted since the previous callback,
    /// and returns the position after those rows.
    pub(crate) fn next_position(&self) -> impl FnOnce(&LogReport) -> String + Send + use<> {
        let start = self.start.clone();
        let progress = self.progress.clone();
        let written = Arc::clone(&self.written);
        move |report| {
            let mut written = written.lock();
            written.import.add(report);
            written.has_other_kind |= report.warnings().any(|it| it.code() == OTHER_KIND);
            serde_json::json!(progress.position_after(&start, &written)).to_string()
        }
    }

    /// Saves the position at the end of an import, because the writer saves it only together with a record.
    pub(crate) fn finish(&self, report: &LogReport) -> Result {
        let recorded = report.counts().recorded;
        let may_lag = report.repeated() > 0 || recorded > 0 && report.skipped() > 0;
        let history = &self.start.history;
        let ends_repetition = history.is_repeating && (recorded > 0 || report.skipped() == 0);
        if !may_lag && !ends_repetition {
            return Ok(());
        }
        let written = self.written.lock();
        let mut position = self.progress.position_after(&self.start, &written);
        position.history.is_repeating = false;
        Ok(self.lock.set(serde_json::json!(position).to_string())?)
    }
}

/// The positions of one kind of record and one subject, as seen from one path.
pub(crate) struct Sources<'a> {
    importer: &'a Importer,
    positions: &'a Positions,
    path: String,
    /// The retractions, read once at the start. A follower keeps its mapping, so it must not reopen rows that are
    /// retracted while it runs.
    retractions: Vec<Retraction>,
    /// Positions that other files of the same rotation set have matched.
    pub(crate) claimed: Vec<String>,
    /// Every call has an identity, so a changed file repeats no record.
    pub(crate) is_identified: bool,
}

impl<'a> Sources<'a> {
    pub(crate) fn new(
        importer: &'a Importer,
        positions: &'a Positions,
        path: &std::path::Path,
    ) -> Result<Self> {
        let dir = althing::internal::files::parent_of(path).canonicalize()?;
        let path = dir
            .join(path.file_name().unwrap_or_default())
            .to_string_lossy()
            .into_owned();
        Ok(Self {
            importer,
            positions,
            path,
            retractions: importer.records.log().retractions()?,
            claimed: Vec::new(),
            is_identified: false,
        })
    }

    fn scoped(&self, name: &str) -> String {
        let options = &self.importer.options;
        format!(
            "{} {} {}{name}",
            options.kind(),
            options.subject().map_or("", |subject| subject.as_str()),
            options.selection()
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

    /// Locks and reads the state that is saved for the path itself.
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
            && reader.advance(&mut |row| {
                first.get_or_insert_with(|| (row.bytes.to_vec(), Digest::of(&row.hashed_part())));
                Ok(())
            })?
        {}
        let Some((first, first_row)) = first else {
            return Ok(None);
        };

        let fields = self
            .importer
            .options
            .preview(&first, self.importer.ledger.now());
        let is_distinctive = fields
            .iter()
            .any(|(name, value)| matches!(*name, "time" | "request") && value.is_some());

        let mut candidates = Vec::new();
        let mut count = 0;
        let name_of = |number: usize| self.scoped(&format!("{first_row} {number}"));
        while let Some(position) = self.get::<Position>(&name_of(count))? {
            let is_related = is_distinctive || position.path == self.path;
            let is_retired = role == Role::Followed && position.is_rotated && !is_distinctive;
            let is_claimed = self.claimed.contains(&name_of(count)) && !is_distinctive;
            if is_related && !is_retired && !is_claimed {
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
        self.reopen_retracted(&mut start, role)?;
        if saved.as_ref() != Some(&start) {
            lock.set(serde_json::json!(start).to_string())?;
        }

        // This is saved only along with records, so an import that fails before them leaves no trace.
        if self.is_repeated(role) {
            self.repeat(&mut start);
        } else if start.history.reopened.count() == 0 {
            start.history.is_repeating = false;
        }

        self.claimed.push(name.clone());
        Ok(Some(Source {
            name,
            lock,
            is_distinctive,
            first_row,
            start,
            progress: Progress::default(),
            written: Arc::default(),
        }))
    }

    fn is_repeated(&self, role: Role) -> bool {
        role == Role::Import && self.importer.is_repeated
    }

    /// Reopens the rows of retracted imports, and warns if it is unclear which rows a retraction covers.
    fn reopen_retracted(&self, start: &mut Position, role: Role) -> Result {
        let log = self.importer.records.log();
        let reopening = start.history.apply(&self.retractions, &log, start.rows)?;
        start.left_out.rows = start.left_out.rows.saturating_sub(reopening.skipped);

        let warn = &self.importer.warn;
        if let Some(records) = reopening.partly_retracted {
            let (first, last) = records.into_inner();
            let message = format!(
                "an import of this file wrote the records {first}-{last}, and only some of them are retracted; \
                 to record any of its rows again, first run `althing records retract {first}-{last}`"
            );
            if self.is_repeated(role) {
                return Err(LogError::new("record.retracted", message));
            }
            warn(&message);
        }

        if reopening.is_uncertain && !self.is_repeated(role) {
            warn(
                "some rows of this file were recorded from another file, or an earlier release has read it, or that was many imports ago; \
                 if their records are retracted, import that other file, or else retract all records of this one and then pass --again",
            );
        }

        let reopened = start.history.reopened.count();
        if reopened > 0 && !start.history.is_repeating {
            warn(&format!(
                "rows that are read again, because their import was retracted: {reopened}"
            ));
        }
        Ok(())
    }

    /// Reopens all rows for `--again`, unless it follows a retraction or continues an interrupted run.
    fn repeat(&self, start: &mut Position) {
        if !start.history.is_repeating && start.history.reopened.count() == 0 {
            start.history.reopen_all(start.rows);
            start.left_out = LeftOut::default();
            if start.rows > 0 {
                let rows = start.rows;
                (self.importer.warn)(&format!(
                    "rows that were imported before, and are recorded again: {rows}"
                ));
            }
        }
        start.history.is_repeating = true;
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
            && reader.advance(&mut |row| {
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

        if role == Role::Import && !self.is_identified && !self.is_repeated(role) {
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
