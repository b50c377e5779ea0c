//! What was found while reading a log.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use super::{RecordKind, RecordedLog};
use crate::chain::line::Head;
use crate::rules::grants::CheckReason;

/// Field names come from the log, so their number must be bounded.
const MAX_WARNINGS: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Problem {
    Malformed,
    TooDeep,
    MissingField,
    /// Like a missing field, but normal unless every row lacks it.
    UnusedOption,
    Time,
    Conflict,
    Amount,
    /// A tool call has no amount. It matters only if none has.
    NoAmount,
    /// A tool call's agent may be named in a part of its trace that is missing.
    Orphan,
    NoSubject,
    /// A row is judged under the subject that it names, not under that of the log.
    OtherSubject,
    /// Calls were skipped that another command would record.
    OtherKind,
    /// A row without any known field. It matters only among rows that have times.
    Stray,
    NoPerson,
    Readable,
    Forgotten,
    Unavailable,
}

impl Problem {
    const fn code(self) -> &'static str {
        match self {
            Self::Malformed => "record.malformed",
            Self::TooDeep => "record.too-deep",
            Self::MissingField | Self::UnusedOption | Self::NoAmount => "record.missing-field",
            Self::Stray => "record.stray-row",
            Self::Time => "record.time",
            Self::Conflict => "record.conflict",
            Self::Amount => "record.amount",
            Self::NoSubject => "record.subject",
            Self::OtherSubject => "record.other-subject",
            Self::OtherKind => "record.other-kind",
            Self::Orphan => "record.missing-parent",
            Self::NoPerson => "record.not-erasable",
            Self::Readable => "record.readable",
            Self::Forgotten => "record.forgotten",
            Self::Unavailable => "record.unavailable",
        }
    }
}

/// A problem in one or more rows. Its text describes the first of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LogWarning {
    code: &'static str,
    message: String,
    first_row: u64,
    rows: u64,
}

impl LogWarning {
    /// Returns the stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        self.code
    }

    /// Returns the number of rows that have this problem.
    #[must_use]
    pub const fn rows(&self) -> u64 {
        self.rows
    }
}

impl fmt::Display for LogWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "row {}: {}", self.first_row, self.message)
    }
}

/// The counts and warnings for some rows of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogReport {
    pub(super) counts: RecordedLog,
    /// The rows that were read. Each holds any number of calls.
    pub(super) rows: u64,
    pub(super) skipped: u64,
    pub(super) repeated: u64,
    pub(super) has_amount: bool,
    pub(super) last_record: Option<Head>,
    /// Only a dry run fills this.
    pub(super) verdicts: BTreeMap<(RecordKind, String, CheckReason), u64>,
    problems: BTreeMap<(Problem, String), LogWarning>,
}

impl From<RecordedLog> for LogReport {
    fn from(counts: RecordedLog) -> Self {
        Self {
            counts,
            ..Self::default()
        }
    }
}

impl LogReport {
    /// Returns the counts.
    #[must_use]
    pub const fn counts(&self) -> &RecordedLog {
        &self.counts
    }

    /// Returns the number of rows that were left out: they are no calls of this kind, or fail a filter.
    #[must_use]
    pub const fn skipped(&self) -> u64 {
        self.skipped
    }

    /// Returns the number of calls that were left out because the log already had them.
    #[must_use]
    pub const fn repeated(&self) -> u64 {
        self.repeated
    }

    /// Returns the number and hash of the last record that was written.
    #[must_use]
    pub const fn last_record(&self) -> Option<Head> {
        self.last_record
    }

    /// Returns the number of calls for each kind, subject and verdict of a [`dry_run`](super::LogOptions::dry_run).
    /// A call without a subject is listed under its name in the log.
    pub fn verdicts(&self) -> impl Iterator<Item = (RecordKind, &str, CheckReason, u64)> {
        (self.verdicts.iter())
            .map(|((kind, name, reason), count)| (*kind, name.as_str(), *reason, *count))
    }

    /// Returns the problems that were found.
    pub fn warnings(&self) -> impl Iterator<Item = &LogWarning> {
        self.problems.iter().filter_map(|((problem, _), warning)| {
            let applies = match problem {
                Problem::UnusedOption => warning.rows >= self.counts.recorded + self.repeated,
                Problem::Stray => self.counts.undated < self.counts.recorded,
                Problem::NoAmount => !self.has_amount,
                _ => true,
            };
            applies.then_some(warning)
        })
    }

    /// Returns a problem for which a file should be refused. Unless the report `is_complete`,
    /// a missing field may still turn up in a later row.
    #[must_use]
    pub fn refusal(&self, is_complete: bool) -> Option<&LogWarning> {
        let found = self
            .problems
            .iter()
            .find(|((problem, _), warning)| match problem {
                Problem::Malformed
                | Problem::TooDeep
                | Problem::Time
                | Problem::Conflict
                | Problem::Amount
                | Problem::Orphan
                | Problem::NoSubject => true,
                Problem::Stray => self.counts.undated < self.counts.recorded,
                Problem::MissingField | Problem::UnusedOption | Problem::NoPerson => {
                    is_complete && warning.rows >= self.counts.recorded
                }
                Problem::Readable
                | Problem::NoAmount
                | Problem::Forgotten
                | Problem::Unavailable
                | Problem::OtherSubject
                | Problem::OtherKind => false,
            });
        found.map(|(_, warning)| warning)
    }

    /// Adds the report for the rows that follow.
    pub fn add(&mut self, next: Self) {
        for (key, mut warning) in next.problems {
            warning.first_row += self.rows;
            if let Some(known) = self.problems.get_mut(&key) {
                known.rows += warning.rows;
            } else if !matches!(key.0, Problem::Readable | Problem::OtherSubject)
                || self.problems.len() < MAX_WARNINGS
            {
                self.problems.insert(key, warning);
            }
        }
        self.counts.add(&next.counts);
        self.rows += next.rows;
        self.skipped += next.skipped;
        self.repeated += next.repeated;
        self.has_amount |= next.has_amount;
        self.last_record = next.last_record.or(self.last_record);
        for (key, count) in next.verdicts {
            *self.verdicts.entry(key).or_default() += count;
        }
    }

    /// Notes a problem with a field of the row that was counted last.
    pub(super) fn note(&mut self, problem: Problem, field: &str, message: impl FnOnce() -> String) {
        let warning = self
            .problems
            .entry((problem, field.to_owned()))
            .or_insert_with(|| LogWarning {
                code: problem.code(),
                message: message(),
                first_row: self.rows,
                rows: 0,
            });
        warning.rows += 1;
    }
}

/// Quotes the start of a text from a log for use in a message.
pub(super) fn excerpt(text: &str) -> String {
    format!("{:?}", text.chars().take(80).collect::<String>())
}
