//! Checks all rows of a log before the first is written.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::thread;

use althing::records::{LogOptions, LogReport, RecordsError};
use althing::rules::State;
use althing::{Ledger, Timestamp};

use crate::{LogError, Result};

/// The rows that one thread checks at a time.
const BLOCK_BYTES: usize = 2 << 20;
const MAX_THREADS: usize = 8;

pub(crate) fn refuse(report: &LogReport, is_complete: bool) -> Result {
    report.refusal(is_complete).map_or(Ok(()), |problem| {
        Err(LogError::new(
            problem.code(),
            format!("{problem}. To record such rows anyway, pass --lenient"),
        ))
    })
}

pub(crate) struct Checker {
    options: Arc<LogOptions>,
    state: Arc<State>,
    now: Timestamp,
    threads: usize,
    block: Vec<u8>,
    running: std::collections::VecDeque<thread::JoinHandle<LogReport>>,
    report: LogReport,
}

impl Checker {
    pub(crate) fn new(ledger: &Ledger, options: &Arc<LogOptions>) -> Result<Self> {
        Ok(Self {
            options: Arc::clone(options),
            state: ledger.state().map_err(RecordsError::Ledger)?,
            now: ledger.now(),
            threads: thread::available_parallelism()
                .map_or(1, NonZeroUsize::get)
                .min(MAX_THREADS),
            block: Vec::new(),
            running: Default::default(),
            report: LogReport::default(),
        })
    }

    pub(crate) fn push(&mut self, row: &[u8]) -> Result {
        if memchr::memchr(0, row).is_some() {
            let message = "the log contains NUL bytes, from a crash or from mixed encodings; remove them with `tr -d '\\000'`";
            return Err(LogError::new("record.binary", message));
        }
        self.block.extend_from_slice(row);
        self.block.push(b'\n');
        if self.block.len() >= BLOCK_BYTES {
            self.collect(self.threads - 1)?;
            let block = std::mem::replace(&mut self.block, Vec::with_capacity(2 * BLOCK_BYTES));
            let (options, state, now) =
                (Arc::clone(&self.options), Arc::clone(&self.state), self.now);
            self.running.push_back(
                thread::Builder::new().spawn(move || options.inspect(&block, &state, now))?,
            );
        }
        Ok(())
    }

    /// Waits until at most `left` blocks are still being checked.
    fn collect(&mut self, left: usize) -> Result {
        for worker in self
            .running
            .drain(..self.running.len().saturating_sub(left))
        {
            self.report.add(
                worker
                    .join()
                    .map_err(|_| LogError::unreadable("checking the rows failed"))?,
            );
        }
        refuse(&self.report, false)
    }

    pub(crate) fn finish(mut self) -> Result<LogReport> {
        self.collect(0)?;
        self.report
            .add(self.options.inspect(&self.block, &self.state, self.now));
        refuse(&self.report, true)?;
        Ok(self.report)
    }
}
