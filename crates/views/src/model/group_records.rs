//! The record logs that an audit has read, the ones that it lacks, and its findings.

use std::cmp::Reverse;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::integrity::Integrity;
use althing::internal::records::{Finding, LogRow};
use althing::records::{CallCounts, RecordLog, UseCounts};
use althing::values::slug::Slug;
use althing::{NodeId, State, Timestamp};

/// The records in one copy, or in the reader's own installation.
#[derive(Debug)]
pub struct ReadLog {
    pub dir: PathBuf,
    pub is_copy: bool,
    pub integrity: Integrity,
    /// The uses of the period. Only a report counts them.
    pub uses: Option<UseCounts>,
}

impl ReadLog {
    pub fn owner(&self) -> Option<NodeId> {
        Some(self.integrity.identity.anchor.as_ref()?.node)
    }

    /// Returns whether its counts for a period that ends at `period_end` mean something.
    pub fn is_counted(&self, period_end: Timestamp) -> bool {
        let log = &self.integrity;
        let is_pruned = log.pruned_until().is_some_and(|at| at > period_end)
            && log.calls == CallCounts::default();
        log.failure.is_none() && log.has_records() && !is_pruned
    }
}

/// A finding, and where it was made.
#[derive(Debug, Clone)]
pub struct AuditFinding {
    pub finding: Finding,
    /// `None` if it is not about one of several directories.
    pub source: Option<FindingSource>,
    pub is_routine: bool,
    /// True if it is about a copy's records, which its reader must not repair.
    pub is_in_copy: bool,
}

/// One of the directories that an audit has read.
#[derive(Debug, Clone, Serialize)]
pub struct FindingSource {
    pub directory: String,
    /// The member whose records it has.
    pub member: Option<String>,
}

/// What is known of one log, or of a member without any.
#[derive(Debug, Serialize)]
pub struct LogSummary {
    /// `None` if no anchor shows whose records these are.
    pub member: Option<String>,
    pub log: Option<Slug>,
    pub status: LogStatus,
    /// The directory that it was read from.
    pub directory: Option<String>,
    /// The number of records that were read or, for an absent log, anchored.
    pub records: Option<u64>,
    /// The number of records that its anchor covers.
    pub anchored: Option<u64>,
    pub anchored_at: Option<Timestamp>,
    /// The log's latest anchor, if it is newer than the copy.
    pub later_anchor: Option<LaterAnchor>,
    pub pruned: u64,
    /// `None` if they are unknown.
    pub calls: Option<CallCounts>,
    pub starts: Option<CallCounts>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LogStatus {
    Read,
    Failed,
    Absent,
    NeverAnchored,
}

#[derive(Debug, Serialize)]
pub struct LaterAnchor {
    pub records: u64,
    pub anchored_at: Timestamp,
}

/// The records of a group, as far as an audit has them.
#[derive(Debug)]
pub struct GroupRecords {
    /// Each log once, in its latest state.
    pub logs: Vec<ReadLog>,
    /// The directories whose log is already among `logs`.
    pub repeated: Vec<PathBuf>,
    /// Every log of everyone who was a member in the period.
    pub rows: Vec<LogSummary>,
    /// The worst first.
    pub findings: Vec<AuditFinding>,
    /// Every directory that was read, if there are several.
    sources: Vec<(PathBuf, FindingSource)>,
}

impl GroupRecords {
    /// `state` is that of the longest ledger.
    pub fn of(mut given: Vec<ReadLog>, state: &State, period: &RangeInclusive<Timestamp>) -> Self {
        let mut group = Self {
            logs: Vec::new(),
            repeated: Vec::new(),
            rows: Vec::new(),
            findings: Vec::new(),
            sources: Vec::new(),
        };
        if given.len() > 1 {
            group.sources = given.iter().map(|log| source_of(log, state)).collect();
        }

        given.sort_by_key(|log| Reverse(log.integrity.identity.recency()));
        for log in given {
            group.add_log(log);
        }

        let read = Vec::from_iter(group.logs.iter().map(|log| &log.integrity.identity));
        let rows = LogRow::all(state, period, &read);
        let findings = rows
            .iter()
            .filter_map(|row| row.finding(state, *period.end(), &read));
        let findings = Vec::from_iter(findings);
        let summaries = rows
            .iter()
            .filter_map(|row| group.summary(row, state, *period.end()));
        group.rows = summaries.collect();
        group.add_findings(findings.into_iter().map(|finding| (finding, None)));
        group
    }

    fn add_log(&mut self, log: ReadLog) {
        let identity = &log.integrity.identity;
        let is_same = |known: &ReadLog| {
            identity.is_state_of(&known.integrity.identity, &RecordLog::at(&known.dir))
        };
        if self.logs.iter().any(is_same) {
            self.repeated.push(log.dir);
            return;
        }

        for finding in &log.integrity.findings {
            // An export anchors first, so unanchored records are normal only on an installation.
            let is_unanchored_copy = log.is_copy && matches!(finding, Finding::NotAnchored { .. });
            self.findings.push(AuditFinding {
                finding: finding.clone(),
                source: self.source(&log.dir),
                is_routine: finding.is_routine() && !is_unanchored_copy,
                is_in_copy: log.is_copy,
            });
        }
        if log.integrity.failure.is_some() || log.integrity.has_records() {
            self.logs.push(log);
        }
    }

    /// Adds findings, each with the directory that it is about, if any.
    pub fn add_findings(&mut self, findings: impl IntoIterator<Item = (Finding, Option<PathBuf>)>) {
        for (finding, dir) in findings {
            self.findings.push(AuditFinding {
                source: dir.and_then(|dir| self.source(&dir)),
                is_routine: finding.is_routine(),
                is_in_copy: false,
                finding,
            });
        }
        self.findings
            .sort_by_key(|it| (it.is_routine, it.finding.order()));
    }

    /// Identifies a directory, if several were read.
    pub fn source(&self, dir: &Path) -> Option<FindingSource> {
        let (_, source) = self.sources.iter().find(|(known, _)| known == dir)?;
        Some(source.clone())
    }

    pub fn has_failure(&self) -> bool {
        self.logs.iter().any(|log| log.integrity.failure.is_some())
    }

    /// Returns whether a log is known to exist, and could not be counted.
    pub(crate) fn lacks_log(&self) -> bool {
        let mut statuses = self.rows.iter().map(|row| row.status);
        statuses.any(|status| matches!(status, LogStatus::Absent | LogStatus::Failed))
    }

    fn summary(&self, row: &LogRow, state: &State, period_end: Timestamp) -> Option<LogSummary> {
        let mut summary = LogSummary {
            member: None,
            log: None,
            status: LogStatus::NeverAnchored,
            directory: None,
            records: None,
            anchored: None,
            anchored_at: None,
            later_anchor: None,
            pruned: 0,
            calls: None,
            starts: None,
        };
        let anchor = match row {
            LogRow::NoLog(node) => {
                summary.member = Some(state.members.name_of(*node));
                None
            }
            LogRow::Absent(anchor) => {
                summary.status = LogStatus::Absent;
                summary.records = Some(anchor.size);
                Some(anchor)
            }
            LogRow::Read { index, later } => {
                let log = self.logs.get(*index)?;
                summary.add_read(log, period_end);
                summary.later_anchor = later.as_ref().map(|anchor| LaterAnchor {
                    records: anchor.size,
                    anchored_at: anchor.anchored_at,
                });
                log.integrity.identity.anchor.as_ref()
            }
        };
        if let Some(anchor) = anchor {
            summary.member = Some(state.members.name_of(anchor.node));
            summary.log = Some(anchor.log.clone());
            summary.anchored = Some(anchor.size);
            summary.anchored_at = Some(anchor.anchored_at);
        }
        Some(summary)
    }
}

impl LogSummary {
    fn add_read(&mut self, log: &ReadLog, period_end: Timestamp) {
        self.directory = log.is_copy.then(|| log.dir.display().to_string());
        if log.integrity.failure.is_some() {
            self.status = LogStatus::Failed;
            return;
        }
        self.status = LogStatus::Read;
        if let Some(account) = &log.integrity.completeness {
            self.records = Some(account.records());
            self.pruned = account.pruned;
        }
        if log.is_counted(period_end) {
            self.calls = Some(log.integrity.calls);
            self.starts = Some(log.integrity.starts);
        }
    }
}

fn source_of(log: &ReadLog, state: &State) -> (PathBuf, FindingSource) {
    let source = FindingSource {
        directory: log.dir.display().to_string(),
        member: log.owner().map(|node| state.members.name_of(node)),
    };
    (log.dir.clone(), source)
}
