//! Marks an import as mistaken (REC-12). Its records stay on the chain, and no longer count.

use std::io;
use std::ops::RangeInclusive;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::book::{RecordBook, records_dir};
use super::search::{has_any, reader, scan};
use super::{EventKind, RecordEvent, RecordLog, RecordsError, StoredRecord, disk};
use crate::chain::lines::ReadLineError;
use crate::storage::{LedgerFiles, LockTimeout};
use crate::values::time::Timestamp;

/// Says that a search must look for retractions first. It is not among the settings, because
/// earlier releases drop unknown fields when they rewrite those.
const MARKER: &str = "retracted.json";

/// An operator's statement that the records of an import are mistaken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retraction {
    first: u64,
    last: u64,
    /// Other programs may have written meanwhile, so only records that name this mapping, or like it none, are meant.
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

    /// Returns whether a record is one of the import's. What operators and wrappers did can't be retracted.
    #[must_use]
    pub fn covers(&self, record: &StoredRecord<'_>) -> bool {
        self.records().contains(&record.line.seq)
            && record.mapping() == self.mapping.as_deref()
            && (record.kind.is_judged() || self.mapping.is_some())
    }

    pub(super) fn of(record: &StoredRecord<'_>) -> Option<Self> {
        record
            .event()
            .filter(|event| event.kind() == EventKind::Retracted)?;
        serde_json::from_str(&record.output()).ok()
    }

    /// Shows each record in the range that is still on disk.
    pub(super) fn each_record(
        &self,
        ledger: &Path,
        mut see: impl FnMut(&StoredRecord<'_>),
    ) -> io::Result<()> {
        let files = LedgerFiles::of_dir(&records_dir(ledger));
        let oldest = files
            .segments()?
            .first()
            .map_or(1, |segment| segment.first_seq);
        for line in files.range(self.first.max(oldest), self.last)? {
            StoredRecord::unhashed(&line?).inspect(&mut see);
        }
        Ok(())
    }
}

impl RecordLog {
    /// Describes the retraction of the import whose records have these numbers, without recording it.
    /// Returns `None` if the range does not start at a call that still counts, or goes beyond the last record.
    ///
    /// # Errors
    /// [`RecordsError`] if the records cannot be read.
    pub fn plan_retraction(
        &self,
        records: RangeInclusive<u64>,
        reason: &str,
        wait: LockTimeout,
        now: Timestamp,
    ) -> Result<Option<Retraction>, RecordsError> {
        reader(&self.ledger)?;
        let (first, last) = records.into_inner();
        if first > last || last > RecordBook::open(&self.ledger, wait)?.tip().head.seq {
            return Ok(None);
        }
        let files = LedgerFiles::of_dir(&records_dir(&self.ledger));
        let Some((_, line)) = files.find(first).map_err(ReadLineError::Io)? else {
            return Ok(None);
        };
        let start = StoredRecord::read(&line)?;
        let mut retraction = Retraction {
            first,
            last,
            mapping: start.mapping().map(str::to_owned),
            count: 0,
            at: now,
            reason: reason
                .chars()
                .take(super::event::MAX_DETAIL_CHARS)
                .collect(),
        };
        let earlier = self.retractions()?;
        let is_new = |record: &StoredRecord<'_>| {
            retraction.covers(record) && !earlier.iter().any(|other| other.covers(record))
        };
        if !is_new(&start) {
            return Ok(None);
        }
        let mut count = 0;
        retraction
            .each_record(&self.ledger, |record| count += u64::from(is_new(record)))
            .map_err(ReadLineError::Io)?;
        retraction.count = count;
        Ok(Some(retraction))
    }

    /// Records a retraction as a follow-up.
    ///
    /// # Errors
    /// [`RecordsError`] if the records cannot be written.
    pub fn retract(&self, retraction: &Retraction, wait: LockTimeout) -> Result<(), RecordsError> {
        let mut book = RecordBook::open(&self.ledger, wait)?;
        disk::save(&records_dir(&self.ledger).join(MARKER), &true)?;
        let mut output = serde_json::json!(retraction);
        output["event"] = EventKind::Retracted.name().into();
        let mut drafts = super::draft::RecordDrafts::default();
        RecordEvent::new(EventKind::Retracted, retraction.at)
            .draft_as(&output.to_string(), &mut drafts);
        let lines = drafts.chain(&mut book.tip(), retraction.at)?;
        lines.map_or(Ok(()), |lines| book.write(&lines))
    }

    /// Returns the retractions that have been recorded.
    ///
    /// # Errors
    /// [`RecordsError`] if the records cannot be read.
    pub fn retractions(&self) -> Result<Vec<Retraction>, RecordsError> {
        let mut found = Vec::new();
        if disk::load(&records_dir(&self.ledger).join(MARKER))? == Some(true) {
            scan::<RecordsError>(
                &reader(&self.ledger)?,
                has_any(&[EventKind::Retracted.name()]),
                |record| {
                    found.extend(Retraction::of(record));
                    Ok(())
                },
            )?;
        }
        Ok(found)
    }
}
