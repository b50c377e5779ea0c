//! The history, entry by entry, as pages show it.

use super::filter::EntryFilter;
use super::summary::EventSummary;
use crate::wording::vocabulary::Vocabulary;
use althing::chain::line::{BatchPosition, Line};
use althing::rules::evidence::Evidence;
use althing::{Digest, Entry, Event, State, Timestamp};

/// One entry.
#[derive(Debug, Clone)]
pub struct HistoryEntry {
    /// Its number, from 1.
    pub seq: u64,
    /// Its time.
    pub at: Timestamp,
    /// Its place in its batch.
    pub batch: BatchPosition,
    /// The operation.
    pub operation: &'static str,
    /// Its hash.
    pub hash: Digest,
    /// The hash of the entry before.
    pub prev_hash: Digest,
    /// The event in a few words.
    pub summary: EventSummary,
    /// The evidence that it records, if any.
    pub evidence: Option<Box<Evidence>>,
    /// The raw line, if lines are kept.
    pub line: Option<String>,
}

/// A corrupt line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DamagedLine {
    /// The number of the entry that belongs there.
    pub seq: u64,
    /// The problem with it.
    pub problem: String,
    /// The hash that the line states and the actual hash of its bytes; `None` if it states none.
    pub hashes: Option<(Digest, Digest)>,
}

/// A row of a timeline.
#[derive(Debug, Clone)]
pub enum TimelineRow {
    /// An entry.
    Entry(Box<HistoryEntry>),
    /// A line that fails verification. A verified history has none.
    Damaged(DamagedLine),
}

/// Converts ledger lines into timeline rows.
#[derive(Debug, Clone, Copy)]
pub struct TimelineReader<'a> {
    /// The state, for looking up names and proposals.
    pub state: &'a State,
    /// Selects the entries to show.
    pub filter: &'a EntryFilter,
    /// The longest line that is kept, in bytes.
    pub longest_line: usize,
}

impl TimelineReader<'_> {
    /// The row for line number `seq`, if it matches the filter. A corrupt line always gets a row.
    #[must_use]
    pub fn row(&self, seq: u64, raw: &[u8]) -> Option<TimelineRow> {
        self.worded_row(Vocabulary::Ledger, seq, raw)
    }

    /// Like [`row`](Self::row), worded in the given vocabulary.
    #[must_use]
    pub fn worded_row(
        &self,
        vocabulary: Vocabulary<'_>,
        seq: u64,
        raw: &[u8],
    ) -> Option<TimelineRow> {
        let damaged = |problem: String, hashes| {
            Some(TimelineRow::Damaged(DamagedLine {
                seq,
                problem,
                hashes,
            }))
        };

        let line = match Line::decode(raw) {
            Ok(line) => line,
            Err(error) => return damaged(error.to_string(), None),
        };
        if !line.hash_matches() {
            let hashes = (line.entry_hash, line.computed_hash());
            return damaged("the line is not what was written".to_owned(), Some(hashes));
        }
        let entry = match Entry::read(&line) {
            Ok(entry) => entry,
            Err(error) => return damaged(error.to_string(), None),
        };

        if !self.filter.wants(&entry, self.state) {
            return None;
        }

        let text = std::str::from_utf8(raw).ok();
        let kept = text.filter(|text| text.len() <= self.longest_line);
        Some(TimelineRow::Entry(Box::new(HistoryEntry {
            seq: line.seq,
            at: line.timestamp,
            batch: line.batch,
            operation: entry.event.operation(),
            hash: line.entry_hash,
            prev_hash: line.prev_hash,
            summary: EventSummary::worded(&entry.event, self.state, vocabulary),
            evidence: match entry.event {
                Event::ByzantineDetected(found) => Some(found),
                _ => None,
            },
            line: kept.map(str::to_owned),
        })))
    }
}
