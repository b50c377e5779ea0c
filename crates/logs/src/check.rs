//! Checks all rows of a log before the first is written.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::thread;

use althing::Timestamp;
use althing::records::{LogOptions, LogReport, RecordsError};
use althing::rules::State;

use crate::codes;
use crate::{Importer, LogError, Result};

/// The number of bytes of rows that one thread checks at a time.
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

/// Refuses a log if neither the options nor any of these rows name a subject. This also applies to live output.
pub(crate) fn require_subject(
    options: &LogOptions,
    lines: &[u8],
    state: &State,
    now: Timestamp,
) -> Result {
    if options.names_subjects() {
        return Ok(());
    }
    let report = options.inspect(lines, state, now);
    let mut warnings = report.warnings();
    match warnings.find(|warning| {
        warning.code() == codes::RECORD_SUBJECT && warning.rows() == report.counts().recorded
    }) {
        Some(problem) => Err(LogError::new(problem.code(), problem)),
        None => Ok(()),
    }
}

type Inspect = Arc<dyn Fn(&[u8]) -> LogReport + Send + Sync>;

pub(crate) struct Checker {
    inspect: Inspect,
    is_lenient: bool,
    threads: usize,
    block: Vec<u8>,
    running: std::collections::VecDeque<thread::JoinHandle<LogReport>>,
    report: LogReport,
}

impl Checker {
    pub(crate) fn new(importer: &Importer, options: &Arc<LogOptions>) -> Result<Self> {
        let (options, now) = (Arc::clone(options), importer.ledger.now());
        let state = importer.ledger.state().map_err(RecordsError::Ledger)?;
        let authorizer = importer.ledger.authorizer_or_last().ok();
        let inspect = move |lines: &[u8]| {
            let Some(authorizer) = &authorizer else {
                return options.inspect(lines, &state, now);
            };
            // Judging the calls is slower, but only a dry run shows whether an unhealthy authorizer, an assumed time
            // zone or a missing time affects them. A refused file can be imported later.
            if authorizer.health().problem().is_none() {
                let report = options.inspect(lines, &state, now);
                if report.assumed_utc() + report.counts().undated == 0 {
                    return report;
                }
            }
            options.dry_run(lines, authorizer)
        };
        Ok(Self::with(Arc::new(inspect), false))
    }

    /// Creates a checker that also judges the calls and totals their verdicts.
    pub(crate) fn judging(importer: &Importer) -> Result<Self> {
        let (options, authorizer) = (
            Arc::clone(&importer.file_options),
            importer.ledger.authorizer(),
        );
        let authorizer = authorizer.map_err(|error| RecordsError::Ledger(error.into()))?;
        Ok(Self::with(
            Arc::new(move |lines| options.dry_run(lines, &authorizer)),
            !importer.is_strict(),
        ))
    }

    fn with(inspect: Inspect, is_lenient: bool) -> Self {
        Self {
            inspect,
            is_lenient,
            threads: thread::available_parallelism()
                .map_or(1, NonZeroUsize::get)
                .min(MAX_THREADS),
            block: Vec::new(),
            running: Default::default(),
            report: LogReport::default(),
        }
    }

    pub(crate) fn push(&mut self, row: &[u8]) -> Result {
        if !self.is_lenient && memchr::memchr(0, row).is_some() {
            let message = "the log contains NUL bytes, from a crash or from mixed encodings; remove them with `tr -d '\\000'`";
            return Err(LogError::new("record.binary", message));
        }
        self.block.extend_from_slice(row);
        self.block.push(b'\n');
        if self.block.len() >= BLOCK_BYTES {
            self.collect(self.threads - 1)?;
            let block = std::mem::replace(&mut self.block, Vec::with_capacity(2 * BLOCK_BYTES));
            let inspect = Arc::clone(&self.inspect);
            self.running
                .push_back(thread::Builder::new().spawn(move || inspect(&block))?);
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
        self.refuse(false)
    }

    fn refuse(&self, is_complete: bool) -> Result {
        if self.is_lenient {
            Ok(())
        } else {
            refuse(&self.report, is_complete)
        }
    }

    pub(crate) fn finish(mut self) -> Result<LogReport> {
        self.collect(0)?;
        self.report.add((self.inspect)(&self.block));
        self.refuse(true)?;
        Ok(self.report)
    }
}
