//! Recognizes a retry by its request id, and compares it with the record that has that id.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;

use super::{Prediction, VERSION};
use crate::records::log::book::records_dir;
use crate::records::log::marks;
use crate::records::privacy::persons::PersonKeys;
use crate::records::{OpenedRecord, RecordKind, RecordsError, StoredRecord};
use crate::storage::{AppendError, LedgerFiles};

/// How many records back a retry is recognized.
const RECENT: usize = 65_536;

/// The numbers of the recent predictions, by request id. It holds no content, which an erasure could not reach here.
#[derive(Default)]
pub(super) struct RecentRequests {
    numbers: BTreeMap<String, u64>,
    oldest_first: VecDeque<(String, u64)>,
    /// The last record that has been read.
    indexed: u64,
}

impl RecentRequests {
    pub(super) fn record_of(&self, request: &str) -> Option<u64> {
        self.numbers.get(request).copied()
    }

    /// Reads the chain up to the record `last`, so that the index also covers other processes and earlier runs.
    pub(super) fn catch_up(&mut self, dir: &Path, last: u64) -> Result<(), RecordsError> {
        let files = LedgerFiles::of_dir(&records_dir(dir));
        let segments = files.segments().map_err(AppendError::Io)?;
        let first_kept = segments.first().map_or(1, |segment| segment.first_seq);
        while self
            .oldest_first
            .front()
            .is_some_and(|(_, number)| *number < first_kept)
        {
            self.drop_oldest();
        }

        let first = first_kept.max(self.indexed.max(last.saturating_sub(RECENT as u64)) + 1);
        if first > last {
            return Ok(());
        }

        let persons = PersonKeys::open(dir, false)?;
        for line in files.range(first, last).map_err(AppendError::Io)? {
            let line = line.map_err(AppendError::Io)?;
            let record = StoredRecord::read(&line)?;
            if record.kind != RecordKind::Prediction {
                continue;
            }
            if let Some(request) = record.request() {
                self.add(&request, record.line.seq);
            } else if let Some(request) =
                OpenedRecord::new(&record, Some(&persons))?.sealed_field("request")
            {
                self.add(request, record.line.seq);
            }
        }
        self.indexed = last;
        Ok(())
    }

    fn add(&mut self, request: &str, number: u64) {
        if self.numbers.contains_key(request) {
            return;
        }
        self.numbers.insert(request.to_owned(), number);
        self.oldest_first.push_back((request.to_owned(), number));
        if self.oldest_first.len() > RECENT {
            self.drop_oldest();
        }
    }

    fn drop_oldest(&mut self) {
        if let Some((request, _)) = self.oldest_first.pop_front() {
            self.numbers.remove(&request);
        }
    }
}

/// Reads the lines with these numbers. A repeated batch has nearby numbers, and reading on is quicker than searching.
pub(super) fn read_lines(
    dir: &Path,
    mut numbers: Vec<u64>,
) -> Result<BTreeMap<u64, Vec<u8>>, RecordsError> {
    const NEARBY: u64 = 100;

    let files = LedgerFiles::of_dir(&records_dir(dir));
    let mut lines = BTreeMap::new();
    numbers.sort_unstable();
    for run in numbers.chunk_by(|number, next| next - number <= NEARBY) {
        let range = files.range(run[0], run[run.len() - 1]);
        for (number, line) in (run[0]..).zip(range.map_err(AppendError::Io)?) {
            let line = line.map_err(AppendError::Io)?;
            if run.binary_search(&number).is_ok() {
                lines.insert(number, line);
            }
        }
    }
    Ok(lines)
}

/// Returns whether anything that a record still shows differs from a prediction. The time doesn't count, because a
/// retry comes later. Nor does the context's copy of the version, which older records lack.
pub(super) fn is_conflict(record: &OpenedRecord<'_>, retry: &Prediction) -> bool {
    let stored = record.stored();
    if stored.subject().as_ref() != Some(&retry.subject)
        || stored.version().as_deref() != Some(retry.version.as_str())
    {
        return true;
    }

    let shown = record.context().without(&[VERSION]);
    if record.is_unreadable() {
        // The context that no grant names is erased too.
        return shown
            .keys()
            .any(|key| shown.get(key) != retry.context.get(key));
    }
    shown != retry.context.without(&[VERSION, marks::KEY])
        || record.input() != Some(retry.input)
        || !record.has_output(&retry.output)
}
