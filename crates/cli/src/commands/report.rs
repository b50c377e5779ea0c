//! `althing report`: one printable HTML file for an auditor.

use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::Args;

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
    let dir = session.dir()?;
    let report = report::assemble(
        node,
        dir,
        session.memory().dir(),
        &authorizer,
        period,
        Access::Own,
    )
    .map_err(|error| CliError::file(dir, &error))?;
    write_text(&arguments.out, &report.file(), output)?;

    let mut integrity = report.integrity.unwrap_or_default();
    let matters = |it: &Finding| !it.is_routine() || matches!(it, Finding::Pruned { .. });
    integrity.findings.retain(matters);
    for line in findings::lines(&integrity.findings, &str::to_owned) {
        // Warn even under `--quiet`, or the report could be mistaken for a complete one.
        let _ = write!(io::stderr(), "{}", output::warning(&escaped(&line.text)));
    }
    integrity.failure.map_or(Ok(ExitReason::Ok), |failure| {
        Err(
            CliError::new(ExitReason::Mismatch, "report.records", findings::failure(&failure))
                .hint("the report says so too. If another machine of this member anchors under the same name, give this \
                 one its own with `althing serve --record-log NAME`; otherwise restore the records from a backup"),
        )
    })
}
