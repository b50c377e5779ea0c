//! `althing report`: one printable HTML file for an auditor.

use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::Args;

use super::copies::{ASK_AGAIN, AgreeingCopies, CopiesArgs, ReplayedCopy, refuse_unfinished};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{self, CliOutput};
use crate::session::CliSession;
use crate::statement_file::write_text;
use althing::Timestamp;
use althing::internal::records::Finding;
use althing_app::Access;
use althing_app::audit::Audit;
use althing_views::SettledState;
use althing_views::input;
use althing_views::layout::escaped;
use althing_views::pages::report::ReportPeriod;
use althing_views::wording::{findings, group_audit};

const RESTORE: &str = "the report says so too. If another machine of this member anchors under the same name, give this \
 one its own with `althing serve --record-log NAME`; otherwise restore the records from a backup";

#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing report --since 2027-01-01 --until 2027-03-31 --out first-quarter.html
  althing report --group c2fe1f… --ledger north --also river --since 2027-01-01 --out report.html

The report has the inventory, decisions with their voters, revocations with the time to stop, every
member's logs, use and unauthorized use from those that were read, and the head to verify against."
))]
pub struct ReportArgs {
    /// The first day (UTC)
    #[arg(long, value_name = "DATE", value_parser = input::time)]
    since: Timestamp,
    /// The last day, included [default: today]
    #[arg(long, value_name = "DATE", value_parser = input::time)]
    until: Option<Timestamp>,
    /// The HTML file to write, or - for standard output
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    #[command(flatten)]
    copies: CopiesArgs,
}

pub fn run(
    arguments: &ReportArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let Some(sessions) = arguments.copies.sessions(session)? else {
        let node = session.confirming_node()?;
        refuse_unfinished(session)?;
        let authorizer = node.ledger().authorizer()?;
        arguments
            .copies
            .check_group(authorizer.state().ledger, session)?;
        let audit = Audit::of_installation(node, &authorizer, session.memory().dir());
        return write(&audit, arguments, session, output);
    };

    let mut replayed = Vec::new();
    for session in sessions.all() {
        let view = refuse_unfinished(session).and_then(|()| session.view());
        let view = view.map_err(|failure| in_copy(failure, session))?;
        replayed.push(ReplayedCopy { session, view });
    }
    let copies = AgreeingCopies::of(&sessions, replayed, &arguments.copies, None)?;
    // A ledger that was cut off would show a revoked model as approved.
    if let Some((dir, failure)) = copies.checkpoint_failures.first() {
        let message = format!(
            "the checkpoint in {} fails the check: {}",
            dir.display(),
            failure.message
        );
        return Err(CliError::new(failure.exit, "report.checkpoint", message).hint(ASK_AGAIN));
    }
    let authorizer = copies.longest().session.node()?.ledger().authorizer()?;
    write(&copies.audit(&authorizer)?, arguments, session, output)
}

/// Says which copy is damaged.
fn in_copy(failure: CliError, session: &CliSession) -> CliError {
    let mut failure = session.with_ordinary_cause(failure);
    if matches!(
        failure.exit,
        ExitReason::ChainBroken | ExitReason::BadSignature | ExitReason::Illegal
    ) {
        failure
            .causes
            .push(format!("the ledger is in {}", session.ledger_name()));
    }
    failure
}

fn write(
    audit: &Audit<'_>,
    arguments: &ReportArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let now = SettledState::of(audit.authorizer).at;
    let period = ReportPeriod::new(arguments.since, arguments.until, now)
        .map_err(|problem| CliError::usage("report.period", problem))?;
    let report = audit
        .report(period, Access::Own)
        .map_err(|error| CliError::file(session.ledger_dir(), &error))?;
    write_text(&arguments.out, &report.file(), output)?;

    let Some(mut records) = report.records else {
        return Ok(ExitReason::Ok);
    };
    records
        .findings
        .retain(|it| !it.is_routine || matches!(it.finding, Finding::Pruned { .. }));
    for line in findings::audit_lines(&records.findings, "althing verify", &str::to_owned) {
        // Warn even under `--quiet`, or the report could be mistaken for a complete one.
        let _ = write!(io::stderr(), "{}", output::warning(&escaped(&line.text)));
    }
    for log in &records.logs {
        if let Some(failure) = &log.integrity.failure {
            let message = group_audit::placed(
                records.source(&log.dir).as_ref(),
                &findings::failure(failure),
            );
            let hint = if log.is_copy { ASK_AGAIN } else { RESTORE };
            return Err(CliError::new(ExitReason::Mismatch, "report.records", message).hint(hint));
        }
    }
    Ok(ExitReason::Ok)
}
