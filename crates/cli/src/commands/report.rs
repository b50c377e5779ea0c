//! `althing report`: one printable HTML file for an auditor.

use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::Args;

use super::checkpoint::CheckpointCoverage;
use super::verify::ASK_AGAIN;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{self, CliOutput};
use crate::session::CliSession;
use crate::statement_file::write_text;
use althing::Timestamp;
use althing::records::Finding;
use althing_app::{Access, report};
use althing_views::SettledState;
use althing_views::input;
use althing_views::layout::escaped;
use althing_views::pages::report::Period;
use althing_views::wording::findings;

const RESTORE: &str = "the report says so too. If another machine of this member anchors under the same name, give this \
 one its own with `althing serve --record-log NAME`; otherwise restore the records from a backup";

#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing report --since 2027-01-01 --until 2027-03-31 --out first-quarter.html

The report has the inventory, decisions with their voters, revocations with the time to stop, use
and unauthorized use from this installation's records, and the head to verify against."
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
}

pub fn run(
    arguments: &ReportArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let node = session.confirming_node()?;
    let authorizer = node.ledger().authorizer()?;
    let period = Period::new(
        arguments.since,
        arguments.until,
        SettledState::of(&authorizer).at,
    );
    let period = period.map_err(|problem| CliError::usage("report.period", problem))?;
    let is_copy = session.is_copy()?;
    let uncovered = if is_copy {
        uncovered_entries(session)?
    } else {
        None
    };

    let dir = session.dir()?;
    let mut report = report::assemble(
        node,
        dir,
        session.memory().dir(),
        &authorizer,
        period,
        Access::Own,
    )
    .map_err(|error| CliError::file(dir, &error))?;
    if let Some(integrity) = &mut report.integrity {
        integrity.findings.extend(uncovered);
        Finding::sort(&mut integrity.findings);
    }
    write_text(&arguments.out, &report.file(), output)?;

    let mut integrity = report.integrity.unwrap_or_default();
    let matters = |it: &Finding| !it.is_routine() || matches!(it, Finding::Pruned { .. });
    integrity.findings.retain(matters);
    for line in findings::lines(&integrity.findings, &str::to_owned) {
        // Warn even under `--quiet`, or the report could be mistaken for a complete one.
        let _ = write!(io::stderr(), "{}", output::warning(&escaped(&line.text)));
    }
    let Some(failure) = integrity.failure else {
        return Ok(ExitReason::Ok);
    };
    let message = findings::failure(&failure);
    let hint = if is_copy { ASK_AGAIN } else { RESTORE };
    Err(CliError::new(ExitReason::Mismatch, "report.records", message).hint(hint))
}

/// The finding about a copy's checkpoint. If the two don't match, there is no report, because a ledger that was cut off
/// would show a revoked model as approved.
fn uncovered_entries(session: &CliSession) -> Result<Option<Finding>, CliError> {
    match CheckpointCoverage::of(&session.view()?, None, session) {
        Ok(coverage) => Ok(coverage.finding),
        Err(failure) if failure.is_io() => Err(failure),
        Err(failure) => {
            let message = format!("the copy's checkpoint fails the check: {}", failure.message);
            Err(CliError::new(failure.exit, "report.checkpoint", message).hint(ASK_AGAIN))
        }
    }
}
