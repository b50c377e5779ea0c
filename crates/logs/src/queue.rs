//! Hands rows to the record writer in batches, with a bound on how many are waiting.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use althing::internal::records::Route;
use althing::records::{LogOptions, LogReport, RecordsError};

use crate::check::require_subject;
use crate::row::Row;
use crate::source::Source;
use crate::{CHUNK_BYTES, Importer, LogError, Result};

/// The records of this many rows always fit into one write.
const MAX_ROWS: u64 = 1_024;
const WAITING_BYTES: usize = 4 << 20;

/// How many already recorded rows, just before a file's first new row, are passed to duplicate detection along with the
/// new rows.
const RECALLED_ROWS: u64 = 1_024;

/// The limit on the memory for those rows.
const RECALLED_BYTES: usize = 4 << 20;

struct Submitted {
    rows: u64,
    bytes: usize,
    answer: Receiver<std::result::Result<LogReport, Arc<RecordsError>>>,
}

pub(crate) struct Queue<'a> {
    importer: &'a Importer,
    pub(crate) given: &'a Arc<LogOptions>,
    source: Option<Source>,
    /// The given options with this input's index of repeats, from the first submission on.
    options: Option<Arc<LogOptions>>,
    /// The last rows that an earlier import has recorded, as lines.
    recorded: Vec<u8>,
    lines: Vec<u8>,
    rows: u64,
    waiting: VecDeque<Submitted>,
    waiting_bytes: usize,
    /// The number of rows that are durable, including empty lines.
    pub(crate) durable: u64,
    pub(crate) report: LogReport,
    failure: Option<LogError>,
}

impl<'a> Queue<'a> {
    pub(crate) fn new(
        importer: &'a Importer,
        options: &'a Arc<LogOptions>,
        source: Option<Source>,
    ) -> Self {
        Self {
            importer,
            given: options,
            source,
            options: None,
            recorded: Vec::new(),
            lines: Vec::new(),
            rows: 0,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            durable: 0,
            report: LogReport::default(),
            failure: None,
        }
    }

    /// Adds a row of a file, unless the file's position is past it.
    pub(crate) fn push_new(&mut self, row: Row<'_>) -> Result {
        if let Some(source) = &mut self.source
            && !source.admit(row)?
        {
            let is_near_new_rows = source.first_wanted() < source.rows_read() + RECALLED_ROWS;
            if self.options.is_none() && is_near_new_rows {
                self.recall(row.bytes);
            }
            return Ok(());
        }
        self.push(row.bytes)
    }

    pub(crate) fn push(&mut self, row: &[u8]) -> Result {
        self.lines.extend_from_slice(row);
        self.lines.push(b'\n');
        self.rows += 1;
        if self.rows >= MAX_ROWS || self.lines.len() >= CHUNK_BYTES {
            self.flush()
        } else {
            Ok(())
        }
    }

    /// Drops the input, unless some of it has been submitted. Returns whether it was dropped.
    pub(crate) fn withdraw(&mut self) -> bool {
        if self.options.is_some() {
            return false;
        }
        self.lines.clear();
        self.rows = 0;
        true
    }

    /// Keeps an already recorded row, so that duplicate detection pairs it with its record before any new row can.
    fn recall(&mut self, row: &[u8]) {
        // Very long rows must not use up the memory, so start again with the rows that are nearest to the new ones.
        // The cost is that a new call that equals a dropped row can be taken for its duplicate, as can one that equals
        // a row before the last `RECALLED_ROWS`.
        if self.recorded.len() > RECALLED_BYTES {
            self.recorded.clear();
        }
        self.recorded.extend_from_slice(row);
        self.recorded.push(b'\n');
    }

    /// Submits the rows so far, and reports any write that has failed.
    pub(crate) fn flush(&mut self) -> Result {
        if self.lines.iter().any(|byte| *byte != b'\n') || self.rows >= MAX_ROWS {
            let (records, options) = (&self.importer.records, self.options()?);
            let ((sender, answer), close) = (channel(), records.closer());
            let position = self
                .source
                .as_ref()
                .map(|source| (&source.lock, source.next_position()));
            records.append_at_then(options, self.lines.as_slice(), position, move |outcome| {
                // Later rows must not be recorded after a gap.
                if outcome.is_err() {
                    close();
                }
                let _ = sender.send(outcome);
            });

            let bytes = self.lines.len().max(1 << 10);
            self.waiting.push_back(Submitted {
                rows: std::mem::take(&mut self.rows),
                bytes,
                answer,
            });
            self.waiting_bytes += bytes;
            self.lines.clear();
        }

        self.collect(WAITING_BYTES)
    }

    fn options(&mut self) -> Result<Arc<LogOptions>> {
        if let Some(options) = &self.options {
            return Ok(Arc::clone(options));
        }

        let Importer {
            ledger,
            is_repeated,
            ..
        } = self.importer;
        let options = self.given;

        // Check only at the start of a file, so that a resumed follower doesn't stop at a row without a subject.
        if (self.source.as_ref()).is_none_or(|source| source.first_wanted() == 0) {
            let state = ledger.state().map_err(RecordsError::Ledger)?;
            require_subject(options, &self.lines, &state, ledger.now())?;
        }

        let route = match &self.source {
            Some(source) if source.is_rewritten() => Route::RewrittenFile,
            Some(_) => Route::File,
            None => Route::Stream,
        };

        let options = if *is_repeated {
            Arc::clone(options)
        } else {
            let recorded = std::mem::take(&mut self.recorded);
            Arc::new(options.without_repeats(ledger, &recorded, &self.lines, route)?)
        };
        Ok(Arc::clone(self.options.insert(options)))
    }

    /// Ends the import of a file whose rows are all durable.
    pub(crate) fn save_position(&self) -> Result {
        match &self.source {
            Some(source) => source.finish(&self.report),
            None => Ok(()),
        }
    }

    /// Waits until all rows are durable.
    pub(crate) fn finish(&mut self) -> Result {
        self.flush()?;
        self.collect(0)
    }

    fn collect(&mut self, max_waiting: usize) -> Result {
        while let (Some(next), None) = (self.waiting.front(), &self.failure) {
            let timeout = if self.waiting_bytes > max_waiting {
                Duration::MAX
            } else {
                Duration::ZERO
            };
            match next.answer.recv_timeout(timeout) {
                Ok(Ok(report)) => {
                    self.report.add(report);
                    self.importer.warn_of(&self.report);
                    self.durable += next.rows;
                    self.waiting_bytes -= next.bytes;
                    self.waiting.pop_front();
                }
                Ok(Err(error)) => self.failure = Some(error.into()),
                Err(RecvTimeoutError::Disconnected) => {
                    self.failure = Some(RecordsError::Closed.into())
                }
                Err(RecvTimeoutError::Timeout) => break,
            }
        }
        self.failure.clone().map_or(Ok(()), Err)
    }
}
