//! What `althing verify` checks in a copy besides the ledger: its checkpoint and its records.

use serde::Serialize;

use crate::commands::checkpoint::{CheckpointCoverage, HeldCheckpoint};
use crate::commands::records::{FindingView, add_findings, by_assessment, verify_any};
use crate::error::CliError;
use crate::problem::VerifyFinding;
use crate::session::CliSession;
use althing::ledger::LedgerView;
use althing::records::{CallCounts, Completeness, Finding, RecordLog};
use althing::values::slug::Slug;
use althing::{Checkpoint, State, Timestamp};
use althing_views::layout::{Text, escaped, green, plural, red, time};

/// An auditor can't repair a copy, so the hints for an operator don't apply.
pub const ASK_AGAIN: &str =
    "rely on nothing in this copy. Keep it, and ask the member for the cause and for a new one";

#[derive(Serialize)]
pub(super) struct VerifiedCopy {
    first_entry_at: Timestamp,
    last_entry_at: Timestamp,
    /// The copy's checkpoint, or the one that was given if that proves more.
    checkpoint: Option<HeldCheckpoint>,
    records: Option<CopiedRecords>,
    findings: Vec<FindingView>,
    #[serde(skip)]
    checkpoint_failure: Option<CliError>,
    #[serde(skip)]
    records_failure: Option<CliError>,
}

#[derive(Serialize)]
struct CopiedRecords {
    /// The member whose anchor the records match.
    member: Option<String>,
    log: Slug,
    first_anchored_at: Option<Timestamp>,
    completeness: Completeness,
    calls: CallCounts,
    /// The starts of processes under `althing run`.
    starts: CallCounts,
}

impl VerifiedCopy {
    /// Returns `None` on an installation. `given` is the checkpoint from `--checkpoint`.
    pub(super) fn of(
        view: &LedgerView,
        given: Option<&Checkpoint>,
        session: &CliSession,
    ) -> Result<Option<Self>, CliError> {
        if !session.is_copy()? {
            return Ok(None);
        }

        let state = &view.state;
        let mut copy = Self {
            first_entry_at: founded_at(state),
            last_entry_at: state.now,
            checkpoint: None,
            records: None,
            findings: Vec::new(),
            checkpoint_failure: None,
            records_failure: None,
        };

        let mut findings = Vec::new();
        match CheckpointCoverage::of(view, given, session) {
            Ok(coverage) => {
                findings.extend(coverage.finding);
                copy.checkpoint = coverage.held;
            }
            Err(failure) if failure.is_io() => return Err(failure),
            Err(failure) => copy.checkpoint_failure = Some(failure),
        }

        let dir = session.ledger_dir();
        match verify_any(dir, session) {
            Ok(Some(log)) => {
                findings.extend(log.findings);
                copy.records = Some(CopiedRecords {
                    member: log.member,
                    log: log.name,
                    first_anchored_at: log.audit.first_anchored_at(),
                    completeness: log.audit.completeness,
                    calls: log.audit.calls,
                    starts: log.audit.starts,
                });
            }
            Ok(None) => {
                let absent = RecordLog::at(dir).absent_logs(state, &[], None);
                findings.extend(Finding::of_absent_logs(&absent, state));
            }
            Err(failure) if failure.is_io() => return Err(failure),
            Err(failure) => copy.records_failure = Some(failure),
        }

        Finding::sort(&mut findings);
        copy.findings = FindingView::all(&findings);
        Ok(Some(copy))
    }

    pub(super) fn failures(&self) -> impl DoubleEndedIterator<Item = &CliError> {
        self.records_failure.iter().chain(&self.checkpoint_failure)
    }

    pub(super) fn headline(&self) -> String {
        let failed = match (&self.records_failure, &self.checkpoint_failure) {
            (Some(_), Some(_)) => "its records and its checkpoint fail",
            (Some(_), None) => "its records fail",
            (None, Some(_)) => "its checkpoint fails",
            (None, None) => {
                let findings = self.findings.iter();
                return match findings.filter(|it| !it.finding.is_routine()).count() {
                    0 => green("The copy verifies, with no findings."),
                    count => format!("The copy verifies, with {}.", plural(count, "finding")),
                };
            }
        };
        format!("{}: {failed} the check.", red("The copy does not verify"))
    }

    pub(super) fn fields(&self, entries: u64) -> Vec<(&'static str, String)> {
        let (first, last) = (time(self.first_entry_at), time(self.last_entry_at));
        let mut lines = vec![("entries", format!("{entries}, from {first} to {last}"))];

        let or_else = |failure: &Option<CliError>| match failure {
            Some(_) => "not valid".to_owned(),
            None => "none in this copy".to_owned(),
        };
        let checkpoint = self.checkpoint.as_ref().map(HeldCheckpoint::summary);
        let records = self.records.as_ref().map(CopiedRecords::summary);
        lines.extend([
            (
                "checkpoint",
                checkpoint.unwrap_or_else(|| or_else(&self.checkpoint_failure)),
            ),
            (
                "records",
                records.unwrap_or_else(|| or_else(&self.records_failure)),
            ),
        ]);
        if let Some(records) = &self.records {
            lines.push(("calls", by_assessment(&records.calls)));
            if records.starts != CallCounts::default() {
                lines.push(("starts", by_assessment(&records.starts)));
            }
        }
        lines
    }

    /// The findings, and what no copy can show.
    pub(super) fn conclusion(&self) -> Text {
        let mut text = Text::new();
        add_findings(&mut text, &self.findings);
        text.line("Compare the ledger id with the one that a member has told you.");
        let use_of_models = match self.records {
            Some(_) => "calls that were never recorded, or that other members made",
            None => "what has run",
        };
        text.line(format!(
            "Not checked: decisions after {}; {use_of_models}; and whether stops took effect. For a stop, ask for \
             its receipt.",
            time(self.last_entry_at)
        ));
        text
    }
}

impl CopiedRecords {
    fn summary(&self) -> String {
        let account = &self.completeness;
        let all = account.records();
        let mut summary = match &self.member {
            Some(owner) => {
                let anchored = account.anchored;
                format!("of {}: {anchored} of {all} anchored", escaped(owner))
            }
            None => format!("{all}, but no anchor shows whose they are"),
        };
        if let Some(at) = self.first_anchored_at {
            summary += &format!(", first on {}", time(at));
        }
        if account.pruned > 0 {
            summary += &format!("; the first {} were pruned", account.pruned);
        }
        summary
    }
}

/// A failure of the checkpoint or the records, as `verify` lists it.
pub(super) fn problem(failure: &CliError) -> VerifyFinding {
    let mut message = failure.message.clone();
    for cause in &failure.causes {
        message += &format!("; {}", cause.trim_end_matches('.'));
    }
    VerifyFinding {
        hint: Some(ASK_AGAIN.to_owned()),
        ..VerifyFinding::new(failure.code.clone(), 0, 0, message)
    }
}

fn founded_at(state: &State) -> Timestamp {
    let joined = state.members.ever().map(|(_, member)| member.joined_at);
    joined.min().unwrap_or(state.now)
}
