//! Hands rows to the record writer in batches, with a bound on how many are waiting.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use althing::records::{LogReport, RecordsError};

use crate::source::Source;
use crate::{CHUNK_BYTES, Importer, LogError, Result};

/// The records of this many rows always fit into one write.
const MAX_ROWS: u64 = 1_024;
const WAITING_BYTES: usize = 4 << 20;

struct Submitted {
    rows: u64,
    bytes: usize,
    answer: Receiver<std::result::Result<LogReport, Arc<RecordsError>>>,
}

pub(crate) struct Queue<'a> {
    importer: &'a Importer,
    source: Option<Source>,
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
    pub(crate) fn new(importer: &'a Importer, source: Option<Source>) -> Self {
        Self {
            importer,
            source,
            lines: Vec::new(),
            rows: 0,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            durable: 0,
            report: LogReport::default(),
            failure: None,
        }
    }

    pub(crate) fn push(&mut self, row: &[u8]) -> Result {
        if let Some(source) = &mut self.source
            && !source.admit(row)?
        {
            return Ok(());
        }
        self.lines.extend_from_slice(row);
        self.lines.push(b'\n');
        self.rows += 1;
        if self.rows >= MAX_ROWS || self.lines.len() >= CHUNK_BYTES {
            self.flush()
        } else {
            Ok(())
        }
    }

    /// Submits the rows so far, and reports any write that has failed.
    pub(crate) fn flush(&mut self) -> Result {
        if self.lines.iter().any(|byte| *byte != b'\n') || self.rows >= MAX_ROWS {
            let Importer {
                records, options, ..
            } = self.importer;
            let ((sender, answer), close) = (channel(), records.closer());
            let position = self
                .source
                .as_ref()
                .map(|source| (&source.lock, source.value()));
            records.append_with_then(
                Arc::clone(options),
                self.lines.as_slice(),
                position,
                move |outcome| {
                    // Later rows must not be recorded after a gap.
                    if outcome.is_err() {
                        close();
                    }
                    let _ = sender.send(outcome);
                },
            );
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
