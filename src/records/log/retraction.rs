//! Marks an import as mistaken (REC-12). Its records stay on the chain, and no longer count.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::book::{RecordBook, records_dir};
use super::disk;
use super::draft::RecordDrafts;
use super::search::reader;
use crate::chain::lines::ReadLineError;
use crate::records::usage::event::MAX_DETAIL_CHARS;
use crate::records::{EventKind, RecordEvent, RecordLog, RecordsError, StoredRecord};
use crate::storage::side_files::RESTORE;
use crate::storage::{LedgerFiles, LockTimeout};
use crate::values::time::Timestamp;

/// Lists the numbers of the retractions' records, so that finding them needs no search. It is not among the
/// settings, because earlier releases drop unknown fields when they rewrite those.
pub(crate) const INDEX: &str = "retracted.json";

/// Why some records can't be retracted.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RetractionError {
    /// The records can't be read.
    #[error(transparent)]
    Records(#[from] RecordsError),
    /// The record does not exist, or was pruned.
    #[error("there is no record {0}")]
    Missing(u64),
    /// The first record is neither a call nor a row of an import.
    #[error("record {0} was not imported")]
    NotImported(u64),
    /// Nothing is left to retract.
    #[error("these records are already retracted")]
    Repeated,
}

/// How much of an import is retracted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retracted {
    /// None of its records.
    Nothing,
    /// Some of them.
    Part,
    /// All of them.
    All,
}

/// An operator's statement that the records of an import are mistaken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retraction {
    first: u64,
    last: u64,
    /// Other programs may have written records in the same range, so only records with this mapping id are covered.
    /// `None` covers the calls that have no mapping.
    #[serde(skip_serializing_if = "Option::is_none")]
    mapping: Option<String>,
    count: u64,
    at: Timestamp,
    #[serde(rename = "detail")]
    reason: String,
}

impl Retraction {
    /// Returns the numbers of the import's first and last record.
    #[must_use]
    pub const fn records(&self) -> RangeInclusive<u64> {
        self.first..=self.last
    }

    /// Returns the number of records that it covers.
    #[must_use]
    pub const fn count(&self) -> u64 {
        self.count
    }

    /// Returns when the import was retracted.
    #[must_use]
    pub const fn at(&self) -> Timestamp {
        self.at
    }

    /// Returns the operator's reason.
    #[must_use]
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// Returns whether a record belongs to the retracted import. Events of operators and wrappers never do.
    #[must_use]
    pub fn covers(&self, record: &StoredRecord<'_>) -> bool {
        self.records().contains(&record.line.seq)
            && record.mapping() == self.mapping.as_deref()
            && (record.kind.is_judged() || self.mapping.is_some())
    }

    pub(crate) fn of(record: &StoredRecord<'_>) -> Option<Self> {
        record
            .event()
            .filter(|event| event.kind() == EventKind::Retracted)?;
        serde_json::from_str(&record.output()).ok()
    }
}

/// Calls `see` with each record in a range that is still on disk.
fn each_record(
    ledger: &Path,
    records: RangeInclusive<u64>,
    mut see: impl FnMut(&StoredRecord<'_>),
) -> Result<(), RecordsError> {
    let files = LedgerFiles::of_dir(&records_dir(ledger));
    let segments = files.segments().map_err(ReadLineError::Io)?;
    let oldest = segments.first().map_or(1, |segment| segment.first_seq);
    let (first, last) = records.into_inner();
    if last < oldest {
        return Ok(());
    }

    for line in files
        .range(first.max(oldest), last)
        .map_err(ReadLineError::Io)?
    {
        if let Some(record) = StoredRecord::unhashed(&line.map_err(ReadLineError::Io)?) {
            see(&record);
        }
    }
    Ok(())
}

/// Returns whether any of some retractions covers a record.
pub(crate) fn is_retracted(record: &StoredRecord<'_>, retractions: &[Retraction]) -> bool {
    retractions
        .iter()
        .any(|retraction| retraction.covers(record))
}

impl RecordLog {
    /// Describes the retraction of the import whose records have these numbers, without recording it.
    ///
    /// # Errors
    /// [`RetractionError`].
    pub fn plan_retraction(
        &self,
        records: RangeInclusive<u64>,
        reason: &str,
        wait: LockTimeout,
        now: Timestamp,
    ) -> Result<Retraction, RetractionError> {
        // Opening the book would create a log that does not exist.
        reader(&self.ledger)?;
        let (first, last) = records.into_inner();
        if last < first || last > RecordBook::open(&self.ledger, wait)?.tip().head.seq {
            return Err(RetractionError::Missing(last));
        }

        let line = self.line(first)?.ok_or(RetractionError::Missing(first))?;
        let start = StoredRecord::read(&line)?;
        let mut retraction = Retraction {
            first,
            last,
            mapping: start.mapping().map(str::to_owned),
            count: 0,
            at: now,
            reason: reason.chars().take(MAX_DETAIL_CHARS).collect(),
        };
        if !retraction.covers(&start) {
            return Err(RetractionError::NotImported(first));
        }

        let earlier = self.retractions()?;
        let mut count = 0;
        each_record(&self.ledger, first..=last, |record| {
            count += u64::from(retraction.covers(record) && !is_retracted(record, &earlier));
        })?;
        if count == 0 {
            return Err(RetractionError::Repeated);
        }
        retraction.count = count;
        Ok(retraction)
    }

    /// Records a retraction as a follow-up.
    ///
    /// # Errors
    /// [`RecordsError`] if the records cannot be written.
    pub fn retract(&self, retraction: &Retraction, wait: LockTimeout) -> Result<(), RecordsError> {
        let mut book = RecordBook::open(&self.ledger, wait)?;
        // Write the index first. After a crash it may list a record that is not a retraction, which readers skip.
        let mut index = self.retraction_index()?;
        index.insert(book.tip().head.seq + 1);
        disk::save(&records_dir(&self.ledger).join(INDEX), &index)?;
        let mut output = serde_json::json!(retraction);
        output["event"] = EventKind::Retracted.name().into();
        let mut drafts = RecordDrafts::default();
        RecordEvent::new(EventKind::Retracted, retraction.at)
            .draft_as(&output.to_string(), &mut drafts);
        let lines = drafts.chain(&mut book.tip(), retraction.at)?;
        lines.map_or(Ok(()), |lines| book.write(&lines))
    }

    /// Returns the retractions that have been recorded, in order.
    ///
    /// # Errors
    /// [`RecordsError`] if the records cannot be read.
    pub fn retractions(&self) -> Result<Vec<Retraction>, RecordsError> {
        let mut found = Vec::new();
        for number in self.retraction_index()? {
            if let Some(line) = self.line(number)? {
                found.extend(Retraction::of(&StoredRecord::read(&line)?));
            }
        }
        Ok(found)
    }

    /// Returns how many of the records in a range that name a mapping are retracted.
    #[doc(hidden)]
    pub fn retracted(
        &self,
        records: RangeInclusive<u64>,
        mapping: Option<&str>,
        retractions: &[Retraction],
    ) -> Result<Retracted, RecordsError> {
        let may_cover = |retraction: &Retraction| {
            retraction.mapping.as_deref() == mapping
                && retraction.first <= *records.end()
                && *records.start() <= retraction.last
        };
        if !retractions.iter().any(may_cover) {
            return Ok(Retracted::Nothing);
        }

        // Pruned records count as not retracted, so that they are not imported again.
        let mut has_others = self.line(*records.start())?.is_none();
        let mut has_retracted = false;
        each_record(&self.ledger, records, |record| {
            if record.mapping() == mapping {
                let is_retracted = is_retracted(record, retractions);
                has_retracted |= is_retracted;
                has_others |= !is_retracted;
            }
        })?;

        Ok(match (has_retracted, has_others) {
            (false, _) => Retracted::Nothing,
            (true, true) => Retracted::Part,
            (true, false) => Retracted::All,
        })
    }

    fn retraction_index(&self) -> Result<BTreeSet<u64>, RecordsError> {
        let index = disk::load(&records_dir(&self.ledger).join(INDEX), RESTORE)?;
        Ok(index.unwrap_or_default())
    }

    pub(crate) fn line(&self, number: u64) -> Result<Option<Vec<u8>>, RecordsError> {
        let files = LedgerFiles::of_dir(&records_dir(&self.ledger));
        let found = files.find(number).map_err(ReadLineError::Io)?;
        Ok(found.map(|(_, line)| line))
    }
}
