//! What was found while reading a log.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;

use crate::chain::line::Head;
use crate::records::usage::obeyed::{self, Disregarded};
use crate::records::{RecordKind, RecordedLog};
use crate::values::codes;

/// Names come from the log, so the number of warnings of one kind must be bounded.
const MAX_WARNINGS: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Problem {
    Malformed,
    TooDeep,
    /// A row or a name has bytes that could not be decoded. A file with them is refused before its rows are read.
    Encoding,
    /// A mapped path leads into a value that it can't enter.
    Shape,
    MissingField,
    /// Like a missing field, but reported only if every row lacks the field.
    UnusedOption,
    /// A call has no limited value at the mapping's path. It is reported only if no call has one.
    AbsentAmount,
    Time,
    Conflict,
    Amount,
    /// The verdict changes within the interval of a time. No option can correct that, so a file is not refused.
    CoarseTime,
    AssumedZone,
    /// A time has no offset, and another zone would change the verdict.
    DecisiveZone,
    /// A line does not match the mapping's pattern.
    Unmatched,
    /// A row equals a record, but nothing shows that they are one call.
    Lookalike,
    /// A mapping file lacks a name or a value that a verdict needs.
    Unjudged,
    /// A name is not listed, and there is no mapping file.
    Name,
    /// A tool call's agent may be named in a part of its trace that is missing.
    Orphan,
    NoSubject,
    /// A row is judged under the subject that it names, not under that of the log.
    OtherSubject,
    /// Calls were skipped that another command would record.
    OtherKind,
    /// A copy of a span was skipped.
    RepeatedSpan,
    /// A row without any known field. It matters only among rows that have times.
    Stray,
    NoPerson,
    Readable,
    /// Text is hashed in a row that has no known field for the output.
    HashedOutput,
    /// The same in a finished file of predictions, in a row that has no number either.
    NothingKept,
    /// Text is hashed beside the output.
    Hashed,
    DroppedOutput {
        can_refuse: bool,
    },
    Forgotten,
    Unavailable,
    /// The answer in a row is disregarded.
    Answer,
}

impl Problem {
    const fn code(self) -> &'static str {
        match self {
            Self::Malformed | Self::Shape => "record.malformed",
            Self::Encoding => codes::RECORD_ENCODING,
            Self::TooDeep => "record.too-deep",
            Self::MissingField | Self::UnusedOption | Self::AbsentAmount => "record.missing-field",
            Self::Stray => "record.stray-row",
            Self::Time => "record.time",
            Self::CoarseTime => "record.coarse-time",
            Self::AssumedZone | Self::DecisiveZone => "record.assumed-zone",
            Self::Unmatched => codes::RECORD_UNMATCHED,
            Self::Lookalike => "record.possible-duplicate",
            Self::Unjudged => "record.unjudged",
            Self::Name => codes::RECORD_NAME,
            Self::Conflict => "record.conflict",
            Self::Amount => "record.amount",
            Self::NoSubject => codes::RECORD_SUBJECT,
            Self::OtherSubject => "record.other-subject",
            Self::OtherKind => "record.other-kind",
            Self::RepeatedSpan => "record.repeated-span",
            Self::Orphan => "record.missing-parent",
            Self::NoPerson => "record.not-erasable",
            Self::Readable => "record.readable",
            Self::HashedOutput | Self::NothingKept => "record.hashed-output",
            Self::Hashed => "record.hashed",
            Self::DroppedOutput { .. } => "record.dropped-output",
            Self::Forgotten => "record.forgotten",
            Self::Unavailable => "record.unavailable",
            Self::Answer => "record.answer",
        }
    }
}

/// A problem in one or more rows. Its text describes the first of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct LogWarning {
    /// The stable code.
    code: &'static str,
    /// The problem in the first of the rows.
    message: String,
    /// The number of the first row with the problem.
    first_row: u64,
    /// How many rows have it.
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

/// Calls of a dry run that have the same subject and outcome, for the same reason.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[non_exhaustive]
pub struct CallGroup {
    /// The kind of their records.
    pub kind: RecordKind,
    /// Their subject, or their name in the log if they have none.
    pub subject: String,
    /// A verdict such as `granted` or `revoked`, `unjudged`, or `denied-attempt`.
    pub reason: &'static str,
    /// Why they are not granted, unless the verdict says it all.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub why: String,
}

/// The counts and warnings for some rows of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogReport {
    pub(crate) counts: RecordedLog,
    /// The rows that were read. Each holds any number of calls.
    pub(crate) rows: u64,
    pub(crate) skipped: u64,
    pub(crate) repeated: u64,
    pub(crate) unjudged: u64,
    pub(crate) attempts: u64,
    pub(crate) assumed_utc: u64,
    pub(crate) zone_dependent: u64,
    pub(crate) unmatched: u64,
    pub(crate) possible_duplicates: u64,
    pub(crate) unidentified: u64,
    pub(crate) first_record: Option<u64>,
    pub(crate) mapping: Option<String>,
    pub(crate) last_record: Option<Head>,
    /// Only a dry run fills this.
    pub(crate) totals: BTreeMap<CallGroup, u64>,
    /// The names of the limited values that some call has at a mapping file's path.
    pub(crate) found_amounts: BTreeSet<String>,
    problems: BTreeMap<Problem, BTreeMap<String, LogWarning>>,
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

    /// Returns the number of rows that were left out, because they are not calls of this kind or fail a filter.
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

    /// Returns the number of the first record that was written.
    #[must_use]
    pub const fn first_record(&self) -> Option<u64> {
        self.first_record
    }

    /// Returns the number of calls that could not be judged. [`counts`](Self::counts) has them as recorded, but not as
    /// denied.
    #[must_use]
    pub const fn unjudged(&self) -> u64 {
        self.unjudged
    }

    /// Returns the number of calls that had been refused, and were recorded as denied attempts.
    #[must_use]
    pub const fn denied_attempts(&self) -> u64 {
        self.attempts
    }

    /// Returns the number of calls whose time has no offset, and was read as UTC because no zone was given.
    #[must_use]
    pub const fn assumed_utc(&self) -> u64 {
        self.assumed_utc
    }

    /// Returns the number of [those calls](Self::assumed_utc) whose verdict would differ in another zone.
    #[must_use]
    pub const fn zone_dependent(&self) -> u64 {
        self.zone_dependent
    }

    /// Returns the number of [skipped](Self::skipped) lines that do not match the mapping's pattern.
    #[must_use]
    pub const fn unmatched(&self) -> u64 {
        self.unmatched
    }

    /// Returns the number of calls that equal an earlier record, but were recorded because they may be other calls.
    #[must_use]
    pub const fn possible_duplicates(&self) -> u64 {
        self.possible_duplicates
    }

    /// Returns the number of calls that would not be recognized if they arrived again.
    #[must_use]
    pub const fn unidentified(&self) -> u64 {
        self.unidentified
    }

    /// Returns the id of the mapping that the records carry.
    #[must_use]
    pub fn mapping(&self) -> Option<&str> {
        self.mapping.as_deref()
    }

    /// Returns all calls of a [`dry_run`](crate::records::LogOptions::dry_run) in groups, each with its size.
    pub fn totals(&self) -> impl Iterator<Item = (&CallGroup, u64)> {
        self.totals.iter().map(|(group, count)| (group, *count))
    }

    fn problems(&self) -> impl Iterator<Item = (Problem, &LogWarning)> {
        self.problems.iter().flat_map(move |(&problem, warnings)| {
            warnings.iter().filter_map(move |(key, warning)| {
                let is_found = problem == Problem::AbsentAmount && self.found_amounts.contains(key);
                (!is_found).then_some((problem, warning))
            })
        })
    }

    /// Returns the problems that were found.
    pub fn warnings(&self) -> impl Iterator<Item = &LogWarning> {
        self.problems().filter_map(|(problem, warning)| {
            let applies = match problem {
                Problem::UnusedOption => warning.rows >= self.counts.recorded + self.repeated,
                Problem::Stray => self.counts.undated < self.counts.recorded,
                _ => true,
            };
            applies.then_some(warning)
        })
    }

    pub(crate) fn note_answer(&mut self, why: Disregarded) {
        let why = why.to_string();
        self.note(Problem::Answer, &why, || {
            format!(
                "the ledger judges this call, and not its {}, because {why}",
                obeyed::FIELD
            )
        });
    }

    /// Returns a problem for which a file should be refused. Unless the report `is_complete`,
    /// a missing field may still turn up in a later row.
    #[must_use]
    pub fn refusal(&self, is_complete: bool) -> Option<&LogWarning> {
        let found = self.problems().filter(|(problem, warning)| match problem {
            Problem::Malformed
            | Problem::TooDeep
            | Problem::Shape
            | Problem::Time
            | Problem::DecisiveZone
            | Problem::Conflict
            | Problem::Amount
            | Problem::Orphan
            | Problem::Unjudged
            | Problem::Unavailable
            | Problem::NoSubject => true,
            Problem::Stray => self.counts.undated < self.counts.recorded,
            Problem::MissingField
            | Problem::UnusedOption
            | Problem::NoPerson
            | Problem::NothingKept => is_complete && warning.rows >= self.counts.recorded,
            Problem::AbsentAmount => is_complete,
            Problem::DroppedOutput { can_refuse } => *can_refuse,
            Problem::Readable
            | Problem::Encoding
            | Problem::HashedOutput
            | Problem::Hashed
            | Problem::CoarseTime
            | Problem::AssumedZone
            | Problem::Unmatched
            | Problem::Lookalike
            | Problem::Name
            | Problem::Forgotten
            | Problem::OtherSubject
            | Problem::RepeatedSpan
            | Problem::Answer
            | Problem::OtherKind => false,
        });

        let first = found.min_by_key(|(problem, warning)| (*problem, warning.first_row));
        first.map(|(_, warning)| warning)
    }

    /// Adds the report for the rows that follow.
    pub fn add(&mut self, next: Self) {
        for (problem, warnings) in next.problems {
            let known = self.problems.entry(problem).or_default();
            for (key, mut warning) in warnings {
                warning.first_row += self.rows;
                if let Some(known) = known.get_mut(&key) {
                    known.rows += warning.rows;
                } else if known.len() < MAX_WARNINGS {
                    known.insert(key, warning);
                }
            }
        }

        self.found_amounts.extend(next.found_amounts);
        self.counts.add(&next.counts);
        self.rows += next.rows;
        self.skipped += next.skipped;
        self.repeated += next.repeated;
        self.unjudged += next.unjudged;
        self.attempts += next.attempts;
        self.assumed_utc += next.assumed_utc;
        self.zone_dependent += next.zone_dependent;
        self.unmatched += next.unmatched;
        self.possible_duplicates += next.possible_duplicates;
        self.unidentified += next.unidentified;
        self.first_record = self.first_record.or(next.first_record);
        self.last_record = next.last_record.or(self.last_record);
        self.mapping = next.mapping.or(self.mapping.take());
        for (key, count) in next.totals {
            *self.totals.entry(key).or_default() += count;
        }
    }

    /// Notes a problem with the row that was counted last. Rows with the same `key` share a warning.
    pub(crate) fn note(&mut self, problem: Problem, key: &str, message: impl FnOnce() -> String) {
        let warnings = self.problems.entry(problem).or_default();
        if let Some(known) = warnings.get_mut(key) {
            known.rows += 1;
        } else if warnings.len() < MAX_WARNINGS {
            let warning = LogWarning {
                code: problem.code(),
                message: message(),
                first_row: self.rows,
                rows: 1,
            };
            warnings.insert(key.to_owned(), warning);
        }
    }
}

/// Quotes the start of a text from a log for use in a message.
pub(crate) fn excerpt(text: &str) -> String {
    format!("{:?}", text.chars().take(80).collect::<String>())
}
