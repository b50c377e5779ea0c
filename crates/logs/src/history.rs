//! Which import recorded which rows of a file, so that a retraction reopens exactly those rows.
//!
//! Comparing calls would not work, because a corrected mapping reads different times and names from the same row.

use std::ops::{Range, RangeInclusive};

use althing::internal::records::Retracted;
use althing::records::{LogReport, RecordLog, Retraction};
use serde::{Deserialize, Serialize};

use crate::Result;

/// The most imports to keep. The history is saved with every write, so older imports are dropped to keep it small.
const MAX_IMPORTS: usize = 100;

/// Ranges of rows, counted from 0. They are in order and do not overlap.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct RowSet(Vec<Range<u64>>);

impl RowSet {
    fn add(&mut self, rows: Range<u64>) {
        self.remove(&rows);
        if !rows.is_empty() {
            let index = self.0.partition_point(|own| own.start < rows.start);
            self.0.insert(index, rows);
        }
    }

    fn remove(&mut self, rows: &Range<u64>) {
        let mut rest = Vec::new();
        for own in &self.0 {
            rest.push(own.start..own.end.min(rows.start));
            rest.push(own.start.max(rows.end)..own.end);
        }
        rest.retain(|part| !part.is_empty());
        self.0 = rest;
    }

    pub(crate) fn contains(&self, row: u64) -> bool {
        self.0.iter().any(|rows| rows.contains(&row))
    }

    pub(crate) fn first(&self) -> Option<u64> {
        self.0.first().map(|rows| rows.start)
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.iter().map(|rows| rows.end - rows.start).sum()
    }
}

/// One run of an importer or a follower over a file.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Import {
    rows: RowSet,
    /// The range of record numbers that this import wrote. Other programs may have written records in between.
    records: Option<RangeInclusive<u64>>,
    mapping: Option<String>,
    /// The number of rows that were not calls.
    pub(crate) skipped: u64,
    /// Some rows had already been recorded from another file.
    has_repeats: bool,
}

impl Import {
    pub(crate) fn add(&mut self, written: &LogReport) {
        self.skipped += written.skipped();
        self.has_repeats |= written.repeated() > 0;
        if let (Some(first), Some(last)) = (written.first_record(), written.last_record()) {
            let first = self.records.as_ref().map_or(first, |known| *known.start());
            self.records = Some(first..=last.seq);
            self.mapping = written.mapping().map(str::to_owned);
        }
    }
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct History {
    /// The imports that are not retracted.
    imports: Vec<Import>,
    /// Rows before the position that have to be recorded again.
    pub(crate) reopened: RowSet,
    /// An import with `--again` has not finished.
    pub(crate) is_repeating: bool,
    /// The latest retraction when the file was last read.
    last_retraction: Option<Retraction>,
}

/// What retractions mean for a file.
#[derive(Default)]
pub(crate) struct Reopening {
    /// The number of rows that the retracted imports had skipped.
    pub(crate) skipped: u64,
    /// The records of an import that is only partly retracted. It is unknown which rows the retracted part came from.
    pub(crate) partly_retracted: Option<RangeInclusive<u64>>,
    /// A new retraction may cover records of this file that the history does not know.
    pub(crate) is_uncertain: bool,
}

impl History {
    /// Reopens the rows of retracted imports. `position` is the number of rows that have been read.
    pub(crate) fn apply(
        &mut self,
        retractions: &[Retraction],
        log: &RecordLog,
        position: u64,
    ) -> Result<Reopening> {
        let mut reopening = Reopening::default();
        for import in std::mem::take(&mut self.imports) {
            let retracted = match import.records.clone() {
                Some(records) => log.retracted(records, import.mapping.as_deref(), retractions)?,
                None => Retracted::Nothing,
            };
            if retracted == Retracted::All {
                reopening.skipped += import.skipped;
                for rows in import.rows.0 {
                    self.reopened.add(rows);
                }
                continue;
            }
            if retracted == Retracted::Part {
                reopening.partly_retracted.clone_from(&import.records);
            }
            self.imports.push(import);
        }

        // After `--again`, a row has records from several imports, and one of them is enough.
        if !self.is_repeating {
            for rows in self.imports.iter().flat_map(|import| &import.rows.0) {
                self.reopened.remove(rows);
            }
        }

        if self.last_retraction.as_ref() != retractions.last() {
            self.last_retraction = retractions.last().cloned();
            reopening.is_uncertain = self.has_unknown_records(position);
        }
        Ok(reopening)
    }

    fn has_unknown_records(&self, position: u64) -> bool {
        let mut unknown = RowSet::default();
        unknown.add(0..position);
        let known = self.imports.iter().map(|import| &import.rows);
        for rows in known.chain([&self.reopened]).flat_map(|set| &set.0) {
            unknown.remove(rows);
        }
        unknown.count() > 0 || self.imports.iter().any(|import| import.has_repeats)
    }

    pub(crate) fn reopen_all(&mut self, position: u64) {
        self.reopened.add(0..position);
    }

    /// Adds an import that began at the position `start`, and has read the file's first `read` rows.
    pub(crate) fn add(&mut self, mut import: Import, start: u64, read: u64) {
        import.rows = self.reopened.clone();
        import.rows.add(start..read.max(start));
        import.rows.remove(&(read..u64::MAX));
        self.reopened.remove(&(0..read));
        if self.imports.len() >= MAX_IMPORTS {
            self.imports.remove(0);
        }
        self.imports.push(import);
    }

    /// Returns the numbers of the records that the latest import wrote.
    pub(crate) fn latest_records(&self) -> Option<RangeInclusive<u64>> {
        let mut latest_first = self.imports.iter().rev();
        latest_first.find_map(|import| import.records.clone())
    }
}
