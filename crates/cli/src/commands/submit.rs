//! `althing submit`: record statements that were signed elsewhere.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;

use super::signing::StatementReport;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::statement_file;
use althing_views::layout::plural;

/// Arguments of `submit`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing submit ballot.json
  cat *.json | althing submit -"
))]
pub struct SubmitArgs {
    /// Signed statements or evidence, as a sequence of JSON objects; '-' for standard input.
    file: PathBuf,
}

#[derive(Serialize)]
struct SubmitReport {
    results: Vec<StatementReport>,
}

impl CommandReport for SubmitReport {
    const SCHEMA: &'static str = "althing.submit/1";

    fn text(&self) -> String {
        let texts: Vec<String> = self.results.iter().map(CommandReport::text).collect();
        texts.join("\n")
    }
}

/// Runs `althing submit`. Statements are recorded one after the other; the first that is refused ends the command, and
/// those before it stay recorded.
pub fn run(
    submit: &SubmitArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let commands = statement_file::read(&submit.file)?;
    let node = session.writable_node()?;
    let mut results = Vec::new();

    for (index, command) in commands.iter().enumerate() {
        let submitted = match node.submit(std::slice::from_ref(command)) {
            // The node kept this statement to send later, so hand it the remaining statements too.
            Err(kept) if kept.is_kept() => {
                let rest = &commands[index + 1..];
                let refused = (!rest.is_empty())
                    .then(|| node.submit(rest).err())
                    .flatten();
                Err(session.not_recorded(refused.unwrap_or(kept), &commands[index..]))
            }
            submitted => submitted.map_err(CliError::from),
        };
        let result = submitted
            .and_then(|recorded| StatementReport::of(&session.view()?.state, command, &recorded))
            .map_err(|failure| stopped_behind(failure, &results))?;
        results.push(result);
    }

    output.report(&SubmitReport { results });
    Ok(ExitReason::Ok)
}

fn stopped_behind(mut failure: CliError, before: &[StatementReport]) -> CliError {
    let count = before.len();
    if count > 0 {
        let before = plural(count, "statement");
        let cause = format!("statement {}; {before} added before it", count + 1);
        failure.causes.push(cause);
    }
    let before = serde_json::to_value(before).unwrap_or_default();
    failure
        .detail("statement", count + 1)
        .detail("results", before)
}
