//! `predict record`: first-release predictions, written as records.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use serde::Serialize;
use serde::de::IgnoredAny;

use super::archive::BATCH;
use crate::error::CliError;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::records::{Prediction, PredictionLog};
use althing_legacy::reported_prediction;
use althing_views::layout::fields;

const MAX_LINE_BYTES: u64 = 16 << 20;

/// The result of `predict record`. `first_entry` and `last_entry` are record numbers.
#[derive(Default, Serialize)]
struct PredictReport {
    recorded: u64,
    authorized: u64,
    unauthorized: u64,
    first_entry: Option<u64>,
    last_entry: Option<u64>,
}

impl CommandReport for PredictReport {
    const SCHEMA: &'static str = "althing.predict/1";

    fn text(&self) -> String {
        fields(&[
            ("recorded", self.recorded.to_string()),
            ("under a grant", self.authorized.to_string()),
            ("unauthorized", self.unauthorized.to_string()),
        ])
        .to_string()
    }
}

pub(super) fn run(file: &Path, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    let source: Box<dyn Read> = if file == Path::new("-") {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(file).map_err(|error| CliError::file(file, &error))?)
    };
    let mut report = PredictReport::default();
    record_all(
        BufReader::with_capacity(1 << 18, source),
        &mut report,
        session,
    )
    .map_err(|mut failure| {
        failure.causes.push(format!(
            "the {} predictions before it were recorded",
            report.recorded
        ));
        failure
            .detail("recorded", report.recorded)
            .detail("last_entry", report.last_entry)
    })?;
    output.report(&report);
    Ok(())
}

fn record_all(
    mut source: BufReader<impl Read>,
    report: &mut PredictReport,
    session: &CliSession,
) -> Result<(), CliError> {
    let ledger = session.node_for_records()?.ledger().clone();
    let mut log = PredictionLog::open(session.dir()?, session.wait())?;

    let (mut batch, mut line) = (Vec::new(), 0);
    loop {
        line += 1;
        let read = read_line(&mut source, line == 1, &mut batch);

        // Also write the batch before a read that may block, because a pipe can stay quiet for hours.
        if read != Ok(true) || batch.len() == BATCH || !source.buffer().contains(&b'\n') {
            for recorded in log.append(&std::mem::take(&mut batch), &ledger)? {
                report.recorded += 1;
                report.authorized += u64::from(recorded.grant.is_some());
                report.unauthorized += u64::from(recorded.grant.is_none());
                report.first_entry.get_or_insert(recorded.number);
                report.last_entry = Some(recorded.number);
            }
        }

        let malformed = |problem| {
            CliError::usage("prediction.malformed", format!("line {line}: {problem}"))
                .detail("line", line)
        };
        if !read.map_err(malformed)? {
            return Ok(());
        }
    }
}

/// Adds the next line's prediction to `batch`; false at the end of the input.
fn read_line(
    source: &mut impl BufRead,
    is_first: bool,
    batch: &mut Vec<Prediction>,
) -> Result<bool, String> {
    let (mut source, mut text) = (source.take(MAX_LINE_BYTES), String::new());
    source
        .read_line(&mut text)
        .map_err(|error| error.to_string())?;

    if text.trim().is_empty() {
        return Ok(!text.is_empty());
    }

    if is_first {
        text = text.trim_start_matches('\u{feff}').to_owned();
        // A single object may span several lines.
        if serde_json::from_str::<IgnoredAny>(&text).is_err_and(|error| error.is_eof()) {
            source
                .read_to_string(&mut text)
                .map_err(|error| error.to_string())?;
        }
    }

    let prediction = reported_prediction(&text, None, None);
    batch.push(prediction.map_err(|error| {
        error
            .to_string()
            .replace(" at line 1 column ", " at column ")
    })?);
    Ok(true)
}
