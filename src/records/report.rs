//! What was found while reading a log.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use super::RecordedLog;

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
            Self::MissingField | Self::UnusedOption => "record.missing-field",
            Self::Stray => "record.stray-row",
            Self::Time => "record.time",
            Self::Conflict => "record.conflict",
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

    /// Returns the problems that were found.
    pub fn warnings(&self) -> impl Iterator<Item = &LogWarning> {
        self.problems.iter().filter_map(|((problem, _), warning)| {
            let applies = match problem {
                Problem::UnusedOption => warning.rows >= self.counts.recorded,
                Problem::Stray => self.counts.undated < self.counts.recorded,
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
                Problem::Malformed | Problem::TooDeep | Problem::Time | Problem::Conflict => true,
                Problem::Stray => self.counts.undated < self.counts.recorded,
                Problem::MissingField | Problem::UnusedOption | Problem::NoPerson => {
                    is_complete && warning.rows >= self.counts.recorded
                }
                Problem::Readable | Problem::Forgotten | Problem::Unavailable => false,
            });
        found.map(|(_, warning)| warning)
    }

    /// Adds the report for the rows that follow.
    pub fn add(&mut self, next: Self) {
        for (key, mut warning) in next.problems {
            warning.first_row += self.counts.recorded;
            if let Some(known) = self.problems.get_mut(&key) {
                known.rows += warning.rows;
            } else if key.0 != Problem::Readable || self.problems.len() < MAX_WARNINGS {
                self.problems.insert(key, warning);
            }
        }
        self.counts.add(&next.counts);
    }

    /// Notes a problem with a field of the row that was counted last.
    pub(super) fn note(&mut self, problem: Problem, field: &str, message: impl FnOnce() -> String) {
        let warning = self
            .problems
            .entry((problem, field.to_owned()))
            .or_insert_with(|| LogWarning {
                code: problem.code(),
                message: message(),
                first_row: self.counts.recorded,
                rows: 0,
            });
        warning.rows += 1;
    }
}

/// Quotes the start of a text from a log for use in a message.
pub(super) fn excerpt(text: &str) -> String {
    format!("{:?}", text.chars().take(80).collect::<String>())
}
