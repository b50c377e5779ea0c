//! `althing records retract`: mark an import as mistaken.

use std::ops::RangeInclusive;

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::plural;
use althing::records::{RecordLog, Retraction};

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
        format!(
            "retracted: {records}\nTo record the log anew, import it with --again. \
            That records all of its rows, so first retract any other import of the same file.\n"
        )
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
    )?;
    let Some(retraction) = planned else {
        let (first, last) = asked.records.clone().into_inner();
        let message = format!(
            "the records {first}-{last} are not all there, or record {first} is already retracted or was not imported"
        );
        return Err(CliError::usage("records.range", message)
            .hint("`althing records find` shows each record's number and mapping"));
    };
    let records = plural(retraction.count() as usize, "record");
    session.confirm_loss(&format!("Permanently mark {records} as mistaken?"))?;
    log.retract(&retraction, session.wait())?;
    output.report(&RetractReport(retraction));
    Ok(())
}
