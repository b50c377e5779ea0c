//! `althing records retract`: mark an import as mistaken.

use std::ops::RangeInclusive;

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::records::{RecordLog, Retraction, RetractionError};
use althing_views::layout::{Text, plural};

/// Arguments of `records retract`.
#[derive(Debug, Args)]
pub struct RetractArgs {
    /// The import's record numbers, as it printed them: FIRST-LAST.
    #[arg(value_name = "FIRST-LAST", value_parser = parse_range)]
    records: RangeInclusive<u64>,
    /// What was wrong with it. This stays readable, so name no person.
    #[arg(long, value_parser = parse_reason)]
    reason: String,
}

fn parse_range(text: &str) -> Result<RangeInclusive<u64>, &'static str> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.parse(), last.parse()) {
        (Ok(first), Ok(last)) if 0 < first && first <= last => Ok(first..=last),
        _ => Err("expected the numbers of the first and the last record, such as 12-4711"),
    }
}

fn parse_reason(text: &str) -> Result<String, &'static str> {
    match text.trim() {
        "" => Err("expected a reason"),
        reason => Ok(reason.to_owned()),
    }
}

#[derive(Serialize)]
#[serde(transparent)]
struct RetractReport(Retraction);

impl CommandReport for RetractReport {
    const SCHEMA: &'static str = "althing.retracted/1";

    fn text(&self) -> String {
        let records = plural(self.0.count() as usize, "record");
        let mut text = Text::of(format!("Retracted {records}."));

        let (first, last) = self.0.records().into_inner();
        let others = last + 1 - first - self.0.count();
        if others > 0 {
            let others = plural(others as usize, "record");
            text.line(format!(
                "Spared {others} of another mapping or program, or retracted before."
            ));
        }
        text.line(
            "The next import of the log records these rows again, so correct its mapping first.",
        );
        text.to_string()
    }
}

/// Runs `althing records retract`.
pub fn run(asked: &RetractArgs, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    let log = RecordLog::at(session.dir()?);
    let planned = log.plan_retraction(
        asked.records.clone(),
        &asked.reason,
        session.wait(),
        session.now(),
    );
    let retraction = planned.map_err(|error| match error {
        RetractionError::Records(error) => error.into(),
        other => CliError::usage("records.range", other.to_string())
            .hint("`althing records find` shows each record's number and mapping"),
    })?;

    let records = plural(retraction.count() as usize, "record");
    session.confirm_loss(&format!("Permanently mark {records} as mistaken?"))?;
    log.retract(&retraction, session.wait())?;
    output.report(&RetractReport(retraction));
    Ok(())
}
