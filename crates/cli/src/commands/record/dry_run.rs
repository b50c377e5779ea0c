//! `--dry-run` of `althing record`: how a log would be read and judged.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use indexmap::IndexMap;
use serde::Serialize;

use super::RecordedLogArgs;
use crate::error::CliError;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::{bold, escaped, fields};
use althing::records::{LogOptions, LogReport, RecordKind, RecordsError};
use althing::rules::grants::CheckReason;
use althing_logs::Rows;

const SHOWN_CALLS: usize = 5;

/// The rows of a file among which the first calls are looked for.
const SEARCHED_ROWS: usize = 200;

#[derive(Serialize)]
struct Verdicts {
    kind: RecordKind,
    subject: String,
    reason: CheckReason,
    calls: u64,
}

#[derive(Serialize)]
struct CallPreview {
    #[serde(flatten)]
    fields: IndexMap<&'static str, Option<String>>,
    /// The totals of all files. Only the last preview has them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    verdicts: Vec<Verdicts>,
}

impl CommandReport for CallPreview {
    const SCHEMA: &'static str = "althing.line-preview/1";

    fn text(&self) -> String {
        let shown = |value: &Option<String>| escaped(value.as_deref().unwrap_or("(not found)"));
        let lines = self
            .fields
            .iter()
            .map(|(name, value)| (*name, shown(value)));
        let mut text = fields(&lines.collect::<Vec<_>>()) + "\n";
        if !self.verdicts.is_empty() {
            text += &format!(
                "{} of all input, including calls that are already recorded or in several files\n",
                bold("Verdicts")
            );
        }
        for Verdicts {
            kind,
            subject,
            reason,
            calls,
        } in &self.verdicts
        {
            let subject = if subject.is_empty() {
                "(not found)"
            } else {
                subject
            };
            text += &format!(
                "{calls:>9}  {:<15}  {:<10}  {}\n",
                reason.name(),
                kind.name(),
                escaped(subject)
            );
        }
        text
    }
}

/// Shows how the first calls of each log would be read and, if there is a ledger, checks and judges the logs.
pub(super) fn run(
    paths: &[PathBuf],
    log: &RecordedLogArgs,
    options: &Arc<LogOptions>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let (mut previews, mut total) = (Vec::new(), LogReport::default());
    let judged = paths.iter().try_for_each(|path| -> Result<(), CliError> {
        let lines = first_lines(path, log, options)?;
        let calls = options.preview_calls(&lines, session.now());
        previews.extend(calls.into_iter().take(SHOWN_CALLS));
        total.add(judge(path, &lines, log, options, session, output)?);
        if previews.is_empty() && !lines.is_empty() {
            previews.push(options.preview(b"", session.now()));
        }
        Ok(())
    });
    let count = previews.len();
    for (index, fields) in previews.into_iter().enumerate() {
        let has_totals = index + 1 == count && judged.is_ok();
        let totals = total.verdicts().filter(|_| has_totals);
        let totals = totals.map(|(kind, subject, reason, calls)| Verdicts {
            kind,
            subject: subject.to_owned(),
            reason,
            calls,
        });
        output.show(&CallPreview {
            fields: fields.into_iter().collect(),
            verdicts: totals.collect(),
        })?;
    }
    judged
}

fn first_lines(
    path: &Path,
    log: &RecordedLogArgs,
    options: &Arc<LogOptions>,
) -> Result<Vec<u8>, CliError> {
    let mut rows = if path == Path::new("-") {
        Rows::first(SHOWN_CALLS, io::stdin(), None, log.rows.format, options)?
    } else {
        let file = File::open(path).map_err(|error| CliError::file(path, &error))?;
        let count = if path.is_file() {
            SEARCHED_ROWS
        } else {
            SHOWN_CALLS
        };
        Rows::first(count, file, Some(path), log.rows.format, options)?
    };
    Ok(rows.take_lines())
}

fn judge(
    path: &Path,
    first_lines: &[u8],
    log: &RecordedLogArgs,
    options: &Arc<LogOptions>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<LogReport, CliError> {
    if let Err(error) = session.view() {
        session.warn(&format!("the rows were not checked: {}", error.message));
        return Ok(LogReport::default());
    }
    let ledger = session.node_for_records()?.ledger().clone();
    if path.is_file() {
        let importer = log.importer(options, &ledger, output)?;
        let report = importer
            .lenient(log.lenient || log.follow.is_some())
            .dry_run(path)?;
        return Ok(report);
    }
    // A stream may never end.
    let authorizer = ledger
        .authorizer()
        .map_err(|error| RecordsError::Ledger(error.into()))?;
    let report = options.dry_run(first_lines, &authorizer);
    for warning in report.warnings() {
        session.warn(&warning.to_string());
    }
    session
        .warn("only the first five rows of a stream are judged; name a file to total all of them");
    Ok(report)
}
