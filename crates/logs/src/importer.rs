//! Imports files: check every row, then record those that are new.

use std::collections::BTreeSet;
use std::fs::File;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use althing::records::{LogOptions, LogReport, LogWarning, Positions, RecordKind, RecordedLog};
use althing::{Digest, Ledger, Records};
use parking_lot::Mutex;
use serde::Serialize;

use crate::check::Checker;
use crate::codes;
use crate::decoder::{Notes, Tolerance};
use crate::file::{FileReader, LogFile};
use crate::queue::Queue;
use crate::source::{Role, Sources, changed};
use crate::{Format, LogError, Result};

const MAX_WARNINGS: usize = 64;
pub(crate) const OTHER_KIND: &str = "record.other-kind";

/// The result of recording one or more logs.
#[derive(Debug, Clone, Default, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
#[non_exhaustive]
pub struct ImportReport {
    /// The counts for the rows that were recorded.
    #[serde(flatten)]
    pub counts: RecordedLog,
    /// Rows that an earlier import had recorded.
    pub already_recorded: u64,
    /// Title rows above a header, and rows and spans that are not calls or were filtered out.
    pub ignored: u64,
    /// Recorded calls that could not be judged. They are not among the denied ones.
    pub unjudged: u64,
    /// Recorded calls that had been refused, and are not uses.
    pub denied_attempts: u64,
    /// Recorded calls whose time has no offset, and was read as UTC because no zone was given.
    pub assumed_utc: u64,
    /// The calls in `assumed_utc` whose verdict would differ in another time zone.
    pub zone_dependent: u64,
    /// The ignored lines that do not match the mapping's pattern.
    pub unmatched: u64,
    /// Recorded calls that equal an earlier record, but have neither an id nor a precise time.
    pub possible_duplicates: u64,
    /// The id of the mapping that the records name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mapping: Option<String>,
    /// The number of the first record that was written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_record: Option<u64>,
    /// The number of the last record that was written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_record: Option<u64>,
    /// The hash of the last record that was written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_hash: Option<Digest>,
    /// The numbers of the records that the previous import of the last file wrote. That import may have been
    /// interrupted before it could report them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "schemars",
        schemars(default, schema_with = "RangeInclusive::<u64>::json_schema")
    )]
    pub previous_records: Option<RangeInclusive<u64>>,
    #[serde(skip)]
    has_skipped: bool,
    /// Problems in the recorded rows.
    pub warnings: Vec<LogWarning>,
}

impl ImportReport {
    pub(crate) fn add(&mut self, recorded: &LogReport, notes: Notes, already_recorded: u64) {
        self.counts.add(recorded.counts());
        let skipped = notes.spans + notes.unreadable + recorded.skipped();
        self.has_skipped |= skipped > 0;
        self.ignored += notes.titles + skipped;
        self.already_recorded += already_recorded + recorded.repeated();
        self.unjudged += recorded.unjudged();
        self.denied_attempts += recorded.denied_attempts();
        self.assumed_utc += recorded.assumed_utc();
        self.zone_dependent += recorded.zone_dependent();
        self.unmatched += recorded.unmatched();
        self.possible_duplicates += recorded.possible_duplicates();
        self.first_record = self.first_record.or(recorded.first_record());
        if let Some(last) = recorded.last_record() {
            self.mapping = recorded.mapping().map(str::to_owned);
            (self.last_record, self.last_hash) = (Some(last.seq), Some(last.hash));
        }
        self.warnings.extend(recorded.warnings().cloned());
        self.warnings.truncate(MAX_WARNINGS);
    }

    /// Checks that the input was empty or held at least one call.
    ///
    /// # Errors
    /// [`LogError`] if everything was skipped.
    pub fn require_calls(&self) -> Result {
        if !self.has_skipped || self.counts.recorded + self.already_recorded > 0 {
            return Ok(());
        }
        let other = self
            .warnings
            .iter()
            .find(|warning| [OTHER_KIND, codes::RECORD_UNMATCHED].contains(&warning.code()));
        let advice = other.map_or_else(
            || "check any --where and --tool, or `where` and [[calls]] in the mapping; `--mapping NEW-FILE --dry-run` drafts one".to_owned(),
            ToString::to_string,
        );
        let message = format!(
            "none of the {} rows or spans is a call to record; {advice}",
            self.ignored
        );
        Err(LogError::new("record.no-calls", message))
    }
}

/// What the check of a file found.
struct Checked {
    length: u64,
    /// Every call has an identity, by which it is recognized if it is already recorded.
    is_identified: bool,
}

type Listener = Box<dyn Fn(&str) + Send + Sync>;

/// Records files and streams. After a failed write, create a new one.
pub struct Importer {
    pub(crate) ledger: Ledger,
    pub(crate) records: Records,
    pub(crate) options: Arc<LogOptions>,
    /// The same, for a file that is not followed.
    pub(crate) file_options: Arc<LogOptions>,
    pub(crate) format: Format,
    pub(crate) is_lenient: bool,
    pub(crate) is_repeated: bool,
    stop: Arc<AtomicBool>,
    pub(crate) warn: Listener,
    pub(crate) progress: Listener,
    warned: Mutex<BTreeSet<String>>,
}

impl std::fmt::Debug for Importer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Importer")
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl Importer {
    pub(crate) const INTERRUPTED: &str = "record.interrupted";

    /// Creates an importer for the records beside a ledger.
    ///
    /// # Errors
    /// [`LogError`] if the record writer cannot be started.
    pub fn new(ledger: &Ledger, options: impl Into<Arc<LogOptions>>) -> Result<Self> {
        let options = Arc::unwrap_or_clone(options.into()).imported();
        Ok(Self {
            ledger: ledger.clone(),
            records: Records::open(ledger)?,
            file_options: Arc::new(options.clone().finished()),
            options: Arc::new(options),
            format: Format::Auto,
            is_lenient: false,
            is_repeated: false,
            stop: Arc::default(),
            warn: Box::new(|_| {}),
            progress: Box::new(|_| {}),
            warned: Mutex::default(),
        })
    }

    /// Sets the format instead of detecting it.
    #[must_use]
    pub const fn format(mut self, format: Format) -> Self {
        self.format = format;
        self
    }

    /// Marks doubtful rows instead of refusing the log.
    #[must_use]
    pub const fn lenient(mut self, is_lenient: bool) -> Self {
        self.is_lenient = is_lenient;
        self
    }

    /// Makes [`import`](Self::import) record all rows, even those that were imported before. After a retraction
    /// or an interruption, it records only the rows that are missing.
    #[must_use]
    pub const fn again(mut self, is_repeated: bool) -> Self {
        self.is_repeated = is_repeated;
        self
    }

    /// Calls `listener` with each warning as soon as it is found.
    #[must_use]
    pub fn on_warning(mut self, listener: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.warn = Box::new(listener);
        self
    }

    /// Calls `listener` frequently with a line that describes the progress.
    #[must_use]
    pub fn on_progress(mut self, listener: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.progress = Box::new(listener);
        self
    }

    /// Returns a flag that stops the importer when it is set, for example by a signal handler.
    #[must_use]
    pub fn stop_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.stop)
    }

    /// Checks a file as [`import`](Self::import) does, without recording it.
    ///
    /// # Errors
    /// [`LogError`] if the file would be refused.
    pub fn check(&self, path: &Path) -> Result {
        self.check_file(path)
            .map(drop)
            .map_err(|error| error.in_file(path))
    }

    /// As [`check`](Self::check), and fills the [totals](LogReport::totals) with all the file's
    /// calls, including any that are already recorded.
    ///
    /// # Errors
    /// [`LogError`] if the file would be refused.
    pub fn dry_run(&self, path: &Path) -> Result<LogReport> {
        let run = || -> Result<LogReport> {
            let (checked, notes, _) = self.read_through(path, Some(Checker::judging(self)?))?;
            let mut report = ImportReport::default();
            report.add(&checked, notes, 0);
            report.require_calls()?;

            if report.has_skipped {
                let skipped = report.ignored;
                (self.warn)(&format!("rows and spans that would be skipped: {skipped}"));
            }
            for (what, count) in [
                ("lines that do not match the pattern", report.unmatched),
                (
                    "verdicts that depend on the time zone",
                    report.zone_dependent,
                ),
            ] {
                if count > 0 {
                    (self.warn)(&format!("{what}: {count}"));
                }
            }
            if notes.doubled > 0 {
                (self.warn)(&format!(
                    "spans of calls that repeat or wrap another one: {}; each counts as a call, unless the mapping leaves it out",
                    notes.doubled
                ));
            }

            Ok(checked)
        };
        run().map_err(|error| error.in_file(path))
    }

    /// Checks all files, then records the rows that no earlier import has recorded.
    /// Pipes, and `-` for standard input, are read as streams: JSON Lines and plain text are
    /// recorded as they arrive, and other formats once they have ended and passed the check.
    ///
    /// # Errors
    /// [`LogError`]. After a failed write, importing the same files again completes the work.
    pub fn import(&self, paths: &[PathBuf]) -> Result<ImportReport> {
        let checked = paths
            .iter()
            .map(|path| self.check_file(path).map_err(|error| error.in_file(path)));
        let checked = checked.collect::<Result<Vec<_>>>()?;

        let positions = checked
            .iter()
            .any(Option::is_some)
            .then(|| self.records.positions())
            .transpose()?;

        let mut report = ImportReport::default();
        for (path, checked) in paths.iter().zip(checked) {
            if path == Path::new("-") {
                self.stream(std::io::stdin(), &mut report)?;
                continue;
            }
            let recorded = File::open(path).map_err(LogError::from).and_then(|file| {
                match (checked, &positions) {
                    (
                        Some(Checked {
                            length,
                            is_identified,
                        }),
                        Some(positions),
                    ) => self.record_file(
                        LogFile {
                            file: &file,
                            path,
                            length,
                            is_final: true,
                        },
                        is_identified,
                        positions,
                        &mut report,
                    ),
                    _ => self.stream(file, &mut report),
                }
            });
            recorded.map_err(|error| error.in_file(path))?;
        }

        report.require_calls().map(|()| report)
    }

    pub(crate) fn is_strict(&self) -> bool {
        !self.is_lenient && self.format != Format::Lines
    }

    pub(crate) const fn tolerance(&self) -> Tolerance {
        if self.is_lenient {
            Tolerance::Lenient
        } else {
            Tolerance::Strict
        }
    }

    /// Checks a file before it is recorded. Returns `None` for a stream, which can't be read twice.
    fn check_file(&self, path: &Path) -> Result<Option<Checked>> {
        if path.is_dir() {
            return Err(LogError::unreadable(
                "this is a directory; name the files in it",
            ));
        }
        if path == Path::new("-") || !path.metadata()?.is_file() {
            return Ok(None);
        }
        let checker = self
            .is_strict()
            .then(|| Checker::new(self, &self.file_options))
            .transpose()?;
        let (report, _, length) = self.read_through(path, checker)?;
        let counts = report.counts();
        let is_identified = counts.recorded > 0 && report.unidentified() == 0;
        Ok(Some(Checked {
            length,
            is_identified,
        }))
    }

    /// Decodes a whole file. Also returns the number of bytes that it had.
    fn read_through(
        &self,
        path: &Path,
        mut checker: Option<Checker>,
    ) -> Result<(LogReport, Notes, u64)> {
        let file = &File::open(path)?;
        let log = LogFile::whole(file, path)?;
        let mut reader = FileReader::new(log, self);
        while reader.advance(&mut |row| {
            checker
                .as_mut()
                .map_or(Ok(()), |checker| checker.push(row.bytes))
        })? {
            self.show_progress("checking", &reader);
        }
        let report = checker
            .map(Checker::finish)
            .transpose()?
            .unwrap_or_default();
        self.warn_of(&report);
        Ok((report, reader.decoder.notes(), log.length))
    }

    fn record_file(
        &self,
        log: LogFile<'_>,
        is_identified: bool,
        positions: &Positions,
        report: &mut ImportReport,
    ) -> Result {
        let mut sources = Sources::new(self, positions, log.path)?;
        sources.is_identified = is_identified;
        let (lock, earlier) = sources.of_path::<[Digest; 2]>("import")?;

        let Some(source) = sources.resolve(log, Role::Import)? else {
            let mut reader = FileReader::new(log, self);
            while reader.advance(&mut |_| Ok(()))? {}
            self.count_skipped(reader.decoder.notes())?;
            report.add(&LogReport::default(), reader.decoder.notes(), 0);
            (self.warn)(&format!("{} has no rows to record", log.path.display()));
            return Ok(());
        };

        let (skipped, first) = (source.recorded_before(), source.first_row());
        let position = source.name.clone();
        let left_out = source.left_out();
        let already_recorded = source.already_recorded();
        report.previous_records = source.previous_records();

        // An export that grows at the top, or that covers a sliding period, repeats old rows.
        if let Some(edges) = earlier.filter(|_| {
            skipped == 0 && source.is_distinctive && !is_identified && !self.is_repeated
        }) {
            let mut reader = FileReader::new(log, self);
            while reader.advance(&mut |row| {
                if edges.contains(&Digest::of(&row.hashed_part())) {
                    Err(changed())
                } else {
                    Ok(())
                }
            })? {}
        }

        let (mut reader, mut queue, mut last) = (
            FileReader::new(log, self),
            Queue::new(self, &self.file_options, Some(source)),
            Vec::new(),
        );
        let mut read_all = || {
            while reader.advance(&mut |row| {
                (*row.hashed_part()).clone_into(&mut last);
                queue.push_new(row)
            })? {
                self.show_progress("recording", &reader);
            }
            Ok(())
        };
        let read = read_all();
        queue.finish().and(read)?;

        queue.save_position()?;
        self.count_skipped_in(&position, reader.decoder.notes())?;
        report.add(&queue.report, reader.decoder.notes(), already_recorded);
        report.ignored += left_out.rows;

        if left_out.has_other_kind {
            (self.warn)(match self.options.kind() {
                RecordKind::Action => {
                    "an earlier import skipped model calls, and this one does not read them again; to judge them, run `althing record prediction` on this log"
                }
                _ => {
                    "an earlier import skipped tool calls, and this one does not read them again; to judge them, run `althing record action` on this log"
                }
            });
        }

        Ok(lock.set(serde_json::json!([first, Digest::of(&last)]).to_string())?)
    }

    fn show_progress(&self, action: &str, reader: &FileReader<'_>) {
        let name = reader.log.path.file_name().unwrap_or_default();
        (self.progress)(&format!(
            "{action} {}: {}%",
            name.display(),
            reader.offset * 100 / reader.log.length
        ));
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    pub(crate) fn warn_of(&self, report: &LogReport) {
        let mut warned = self.warned.lock();
        for warning in report.warnings().map(ToString::to_string) {
            if warned.insert(warning.clone()) {
                (self.warn)(&warning);
            }
        }
    }
}
