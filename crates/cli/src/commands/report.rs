//! `althing report`: one printable HTML file for an auditor.

use std::path::PathBuf;

use clap::Args;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::session::CliSession;
use crate::statement_file::write_text;
use althing::Timestamp;
use althing::records::UseCounts;
use althing_server::invitations::Invitations;
use althing_views::board::report::{Period, Report};
use althing_views::input;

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
    let authorizer = session.node()?.ledger().authorizer()?;
    let period = Period::new(arguments.since, arguments.until, authorizer.now());
    let period = period.map_err(|problem| CliError::usage("report.period", problem))?;
    let dir = session.dir()?;
    let uses = UseCounts::between(dir, period.first, period.last.next());
    let uses = uses.map_err(|error| CliError::file(dir, &error))?;
    let report = Report {
        authorizer: &authorizer,
        names: &Invitations::new(dir, authorizer.state(), authorizer.now()).names(),
        period,
        uses: Some(&uses),
    };
    write_text(&arguments.out, &report.file(), output)?;
    Ok(ExitReason::Ok)
}
