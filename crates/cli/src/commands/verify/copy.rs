//! What `althing verify` checks in copies besides their ledgers: the checkpoints, the records and the confirmations.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::Serialize;

use crate::commands::checkpoint::HeldCheckpoint;
use crate::commands::copies::{ASK_AGAIN, AgreeingCopies, ReplayedCopy};
use crate::commands::records::{FindingView, by_assessment};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::problem::VerifyFinding;
use althing::internal::confirmation::GroupOutcome;
use althing::records::{CallCounts, Completeness, LOG};
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::{GrantId, ProposalId, State, Timestamp};
use althing_views::layout::{Column, Table, Text, bare_name, escaped, green, plural, red, time};
use althing_views::model::group_records::{AuditFinding, FindingSource, LogSummary, ReadLog};
use althing_views::wording::{findings, group_audit};

/// The most stops that a terminal shows.
const SHOWN_STOPS: usize = 10;

#[derive(Serialize)]
pub(super) struct VerifiedCopy {
    first_entry_at: Timestamp,
    last_entry_at: Timestamp,
    /// The checkpoint that proves most, among those of the copies and the one that was given.
    checkpoint: Option<HeldCheckpoint>,
    /// The records in `--ledger`.
    records: Option<CopiedRecords>,
    copies: Vec<CopyView>,
    /// Every member's logs.
    logs: Vec<LogSummary>,
    /// The newest first.
    stops: Vec<StopView>,
    findings: Vec<AuditFindingView>,
    #[serde(skip)]
    found: Vec<AuditFinding>,
    #[serde(skip)]
    checkpoint_failures: Vec<(PathBuf, CliError)>,
    #[serde(skip)]
    records_failures: Vec<(PathBuf, CliError)>,
}

#[derive(Serialize)]
struct CopiedRecords {
    /// The member whose anchor the records match.
    member: Option<String>,
    log: String,
    first_anchored_at: Option<Timestamp>,
    completeness: Completeness,
    calls: CallCounts,
    /// The starts of processes under `althing run`.
    starts: CallCounts,
}

#[derive(Serialize)]
struct CopyView {
    directory: String,
    entries: u64,
    last_entry_at: Timestamp,
    /// True if its log is not counted, because another copy has the same one.
    is_repeated: bool,
}

#[derive(Serialize)]
struct StopView {
    proposal: ProposalId,
    subject: FreezeTarget,
    cause: CheckReason,
    decided_at: Timestamp,
    /// The grants that it ended, unless it was about the whole subject.
    only_grants: Option<BTreeSet<GrantId>>,
    /// `None` if no copy holds confirmations.
    members: Option<GroupOutcome>,
}

#[derive(Serialize)]
struct AuditFindingView {
    #[serde(flatten)]
    finding: FindingView,
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<FindingSource>,
}

impl VerifiedCopy {
    pub(super) fn of(copies: AgreeingCopies<'_>) -> Result<Self, CliError> {
        let authorizer = copies.longest().session.node()?.ledger().authorizer()?;
        let state = &authorizer.view().state;
        let audit = copies.audit(&authorizer)?;
        let period = Timestamp::EARLIEST..=Timestamp::MAX;
        let stops = audit.stops(&period);
        let mut records = audit.records(&period, &stops, false);

        let first_dir = copies.all.first().map(ReplayedCopy::dir);
        let own = records.logs.iter().find(|log| Some(&*log.dir) == first_dir);
        let own = own.and_then(|log| CopiedRecords::of(log, state));
        let mut records_failures = Vec::new();
        for log in &mut records.logs {
            if let Some(failure) = failure_of(log)? {
                records_failures.push((log.dir.clone(), failure));
            }
        }

        let mut views = Vec::new();
        for copy in &copies.all {
            views.push(CopyView {
                directory: copy.session.ledger_name(),
                entries: copy.view.head.seq,
                last_entry_at: copy.view.state.now,
                is_repeated: false,
            });
        }
        // If one directory is given twice, its first mention counts.
        for dir in &records.repeated {
            let mut given = copies.all.iter().zip(&mut views).rev();
            if let Some((_, view)) =
                given.find(|(copy, view)| copy.dir() == dir && !view.is_repeated)
            {
                view.is_repeated = true;
            }
        }

        let stop_views = stops.stops.into_iter().map(|stop| StopView {
            proposal: stop.proposal,
            subject: stop.subject,
            cause: stop.cause,
            decided_at: stop.decided_at,
            only_grants: only_grants(stop.proposal, state),
            members: stops.has_confirmations.then_some(stop.members),
        });
        let finding_views = records.findings.iter().map(|found| AuditFindingView {
            finding: FindingView::of_audit(found),
            source: found.source.clone(),
        });
        Ok(Self {
            first_entry_at: founded_at(state),
            last_entry_at: state.now,
            records: own,
            copies: views,
            logs: records.rows,
            stops: stop_views.collect(),
            findings: finding_views.collect(),
            found: records.findings,
            checkpoint: copies.checkpoint,
            checkpoint_failures: copies.checkpoint_failures,
            records_failures,
        })
    }

    /// The failures of the records and the checkpoints, as `verify` lists them.
    pub(super) fn problems(&self) -> Vec<VerifyFinding> {
        let mut problems = Vec::new();
        for (dir, failure) in self
            .records_failures
            .iter()
            .chain(&self.checkpoint_failures)
        {
            let mut message = format!("{}: {}", dir.display(), failure.message);
            for cause in &failure.causes {
                message += &format!("; {}", cause.trim_end_matches('.'));
            }
            problems.push(VerifyFinding {
                hint: Some(ASK_AGAIN.to_owned()),
                ..VerifyFinding::new(failure.code.clone(), 0, 0, message)
            });
        }
        problems
    }

    pub(super) fn exit(&self) -> ExitReason {
        let mut failures = self
            .records_failures
            .iter()
            .chain(&self.checkpoint_failures);
        failures
            .next()
            .map_or(ExitReason::Ok, |(_, failure)| failure.exit)
    }

    pub(super) fn headline(&self) -> String {
        let failed = match (
            self.records_failures.is_empty(),
            self.checkpoint_failures.is_empty(),
        ) {
            (false, false) => "its records and its checkpoint fail",
            (false, true) => "its records fail",
            (true, false) => "its checkpoint fails",
            (true, true) => {
                let verdict = match self.copies.len() {
                    1 => "The copy verifies".to_owned(),
                    count => format!("The {count} copies verify"),
                };
                return match self.found.iter().filter(|it| !it.is_routine).count() {
                    0 => green(&format!("{verdict}, with no findings.")),
                    count => format!("{verdict}, with {}.", plural(count, "finding")),
                };
            }
        };
        match self.copies.len() {
            1 => format!("{}: {failed} the check.", red("The copy does not verify")),
            _ => red("Not every copy verifies."),
        }
    }

    pub(super) fn fields(&self, entries: u64) -> Vec<(&'static str, String)> {
        let (first, last) = (time(self.first_entry_at), time(self.last_entry_at));
        let mut lines = vec![("entries", format!("{entries}, from {first} to {last}"))];
        if self.copies.len() > 1 {
            let copies = self.copies.iter();
            let copies =
                copies.map(|it| format!("{} up to entry {}", escaped(&it.directory), it.entries));
            lines.push(("copies", Vec::from_iter(copies).join(", ")));
        }
        let checkpoint = match &self.checkpoint {
            Some(held) => held.summary(),
            None if self.checkpoint_failures.is_empty() => "none".to_owned(),
            None => "not valid".to_owned(),
        };
        lines.push(("checkpoint", checkpoint));
        lines
    }

    /// The logs, the stops, the findings, and what no copy can show.
    pub(super) fn conclusion(&self) -> Text {
        let mut text = Text::new();
        text.table(self.log_table());
        for copy in self.copies.iter().filter(|it| it.is_repeated) {
            text.line(escaped(&group_audit::repeated(copy.directory.as_ref())));
        }

        text.gap();
        for stop in self.stops.iter().take(SHOWN_STOPS) {
            text.line(escaped(&stop.sentence()));
        }
        if let more @ 1.. = self.stops.len().saturating_sub(SHOWN_STOPS) {
            text.line(format!(
                "And {}, which --json lists.",
                plural(more, "earlier stop")
            ));
        }

        text.gap();
        // The table has already said what is pruned.
        let mut found = self.found.clone();
        found.retain(|it| !it.is_routine || it.finding.calls().is_some());
        for line in findings::audit_lines(&found, "althing verify", &str::to_owned) {
            if line.is_routine {
                text.line(escaped(&line.text));
            } else {
                text.warning(escaped(&line.text));
            }
        }
        text.line(format!(
            "Not checked: decisions after {}; calls that were never recorded; {}; and whether the members' \
             confirmations are true.",
            time(self.last_entry_at),
            group_audit::UNDETECTABLE
        ));
        text
    }

    fn log_table(&self) -> Table {
        let mut table = Table::new([
            Column::fixed("member"),
            Column::fixed("log"),
            Column::wrapped("records"),
            Column::wrapped("calls"),
        ]);
        for row in &self.logs {
            let log = match (&row.log, &row.directory) {
                (Some(log), _) => log.to_string(),
                (None, Some(directory)) => format!("in {}", escaped(directory)),
                (None, None) => "-".to_owned(),
            };
            let mut calls = row
                .calls
                .as_ref()
                .map_or_else(|| "unknown".to_owned(), by_assessment);
            if let Some(starts) = row.starts.filter(|it| *it != CallCounts::default()) {
                calls += &format!("; starts: {}", by_assessment(&starts));
            }
            let member = escaped(row.member.as_deref().unwrap_or("unknown"));
            table.row([member, log, group_audit::coverage(row), calls]);
        }
        table
    }
}

impl CopiedRecords {
    fn of(log: &ReadLog, state: &State) -> Option<Self> {
        let integrity = &log.integrity;
        if integrity.failure.is_some() {
            return None;
        }
        let anchor = integrity.identity.anchor.as_ref();
        Some(Self {
            member: anchor.map(|it| state.members.name_of(it.node)),
            log: anchor.map_or(LOG, |it| it.log.as_str()).to_owned(),
            first_anchored_at: integrity.first_anchored_at,
            completeness: integrity.completeness.clone()?,
            calls: integrity.calls,
            starts: integrity.starts,
        })
    }
}

impl StopView {
    fn sentence(&self) -> String {
        let subject = group_audit::target(&self.subject, &|name| bare_name(name));
        let confirmed = match &self.members {
            Some(members) => group_audit::confirmations(members),
            None => "Whether it took effect is unknown.".to_owned(),
        };
        let decision = group_audit::decision(
            &subject,
            self.cause,
            self.decided_at,
            self.proposal,
            self.only_grants.as_ref(),
        );
        format!("{decision}. The signed votes prove that decision. {confirmed}")
    }
}

/// What a revocation that names one grant has ended. That is nothing if the grant had ended before.
fn only_grants(stop: ProposalId, state: &State) -> Option<BTreeSet<GrantId>> {
    let (_, terms) = state.proposals.get(stop)?.content.action.revokes()?;
    let mut grants = BTreeSet::from([terms.grant_id?]);
    grants.retain(|grant| state.grants.revoked_by(*grant) == Some(stop));
    Some(grants)
}

/// Takes the reason why a log does not verify. An error means that it could not be read.
fn failure_of(log: &mut ReadLog) -> Result<Option<CliError>, CliError> {
    let Some(failure) = log.integrity.failure.take() else {
        return Ok(None);
    };
    let mut failure = CliError::from(failure);
    if failure.is_io() {
        return Err(failure);
    }
    if log.integrity.ends_early {
        let cause = "they match their earlier anchors: this is an older state of the log, or its end was cut off";
        failure.causes.push(cause.to_owned());
    }
    Ok(Some(failure))
}

fn founded_at(state: &State) -> Timestamp {
    let joined = state.members.ever().map(|(_, member)| member.joined_at);
    joined.min().unwrap_or(state.now)
}
