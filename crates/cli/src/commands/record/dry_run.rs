//! `--dry-run` of `althing record`: how a log would be read and judged.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use indexmap::IndexMap;
use serde::Serialize;

use super::RecordedLogArgs;
use crate::error::CliError;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::records::{CallGroup, LogOptions, LogReport, RecordKind, RecordsError};
use althing_logs::{Rows, Unmapped};
use althing_views::layout::{Column, Table, Text, bold, escaped, fields};

const SHOWN_CALLS: usize = 5;
const SHOWN_PATHS: usize = 40;
const SHOWN_CHARS: usize = 300;

/// How many rows at the start of a file are searched for calls to preview.
const SEARCHED_ROWS: usize = 200;

#[derive(Serialize)]
struct Total {
    #[serde(flatten)]
    group: CallGroup,
    calls: u64,
}

#[derive(Serialize)]
struct CallPreview {
    #[serde(flatten)]
    fields: IndexMap<&'static str, Option<String>>,
    /// The verdict totals of all files. Only the last preview has these and `unmapped`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    verdicts: Vec<Total>,
    #[serde(flatten)]
    unmapped: Option<Unmapped>,
}

impl CommandReport for CallPreview {
    const SCHEMA: &'static str = "althing.line-preview/1";

    fn text(&self) -> String {
        let shown = |value: &str| match value.char_indices().nth(SHOWN_CHARS) {
            Some((end, _)) => escaped(&value[..end]) + "…",
            None => escaped(value),
        };
        let lines = self
            .fields
            .iter()
            .map(|(name, value)| (*name, shown(value.as_deref().unwrap_or("(not found)"))));
        let mut text = fields(&Vec::from_iter(lines));

        if let Some(unmapped) = &self.unmapped {
            text.append(unmapped_paths(unmapped));
        }

        fn unmapped_paths(Unmapped { paths, hints, .. }: &Unmapped) -> Text {
            let mut text = Text::new();
            if paths.is_empty() && hints.is_empty() {
                return text;
            }

            let (listed, rest) = paths.split_at(paths.len().min(SHOWN_PATHS));
            let mut line = match listed {
                [] => "(none)".to_owned(),
                paths => escaped(&paths.join(", ")),
            };
            if !rest.is_empty() {
                line += &format!(", and {} more (see --json)", rest.len());
            }
            text.heading("Unmapped paths").indented(Text::of(line));
            for hint in hints {
                text.hanging("  note: ", Text::of(escaped(hint)));
            }
            text
        }

        fn verdicts(totals: &[Total]) -> Table {
            let mut table = Table::new([
                Column::number("calls"),
                Column::fixed("verdict"),
                Column::fixed("kind"),
                Column::wrapped("subject"),
            ]);
            for Total { group, calls } in totals {
                let mut subject = match group.subject.as_str() {
                    "" => "(not found)".to_owned(),
                    // Print the subject in full, so that the user sees what the mapping turned the name in the log
                    // into.
                    subject => escaped(subject),
                };
                if !group.why.is_empty() {
                    subject += &format!(": {}", escaped(&group.why));
                }
                table.row([
                    calls.to_string(),
                    group.reason.to_string(),
                    group.kind.name().to_owned(),
                    subject,
                ]);
            }
            table
        }

        if self.verdicts.is_empty() {
            // The next call follows.
            return format!("{text}\n");
        }
        text.gap().line(format!(
            "{} of all input, including calls that are already recorded or in several files",
            bold("Verdicts")
        ));
        text.table(verdicts(&self.verdicts)).to_string()
    }
}

/// Shows how the first calls of each log would be read and, if there is a ledger, checks and judges the logs.
pub(super) fn run(
    paths: &[PathBuf],
    kind: RecordKind,
    log: &RecordedLogArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let draft = log.rows.mapping.as_ref().filter(|path| !path.exists());
    let draft = draft
        .map(|path| write_draft(path, paths, kind, log, session, output))
        .transpose()?;

    let (options, placeholder) = log.rows.options_for_preview(kind)?;
    let options = &Arc::new(options);
    let files = Vec::from_iter(paths.iter().filter(|path| path.is_file()).cloned());

    let mut previews = Vec::new();
    let mut total = LogReport::default();
    let mut refusal = placeholder.map_or(Ok(()), Err);
    let judged = paths.iter().try_for_each(|path| -> Result<(), CliError> {
        let lines = first_lines(path, log, options)?;
        let calls = options.preview_calls(&lines, session.now());
        previews.extend(calls.into_iter().take(SHOWN_CALLS));
        if previews.is_empty() && !lines.is_empty() {
            previews.push(options.preview(b"", session.now()));
        }
        total.add(judge(
            path,
            &lines,
            &mut refusal,
            log,
            options,
            session,
            output,
        )?);
        Ok(())
    });

    let mut unmapped = None;
    if !files.is_empty() && session.view().is_ok() {
        let importer = log.importer(options, session.node_for_records()?.ledger(), output)?;
        // `judge` has already produced the error for a file that can't be read.
        unmapped = importer.lenient(true).unmapped(&files).ok();
    }

    let count = previews.len();
    for (index, fields) in previews.into_iter().enumerate() {
        let is_last = index + 1 == count;
        let totals = total.totals().filter(|_| is_last && judged.is_ok());
        output.show(&CallPreview {
            fields: fields.into_iter().collect(),
            verdicts: totals
                .map(|(group, calls)| Total {
                    group: group.clone(),
                    calls,
                })
                .collect(),
            unmapped: unmapped.take_if(|_| is_last),
        })?;
    }

    draft.inspect(|summary| output.note(summary.trim_end()));
    refusal.and(judged)
}

/// Writes a new mapping file, and returns what to tell the user about it.
fn write_draft(
    path: &Path,
    logs: &[PathBuf],
    kind: RecordKind,
    log: &RecordedLogArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<String, CliError> {
    if let Some(other) = logs.iter().find(|path| !path.is_file()) {
        if other != Path::new("-") {
            other
                .metadata()
                .map_err(|error| CliError::file(other, &error))?;
        }
        return Err(CliError::usage(
            "record.mapping",
            "a mapping is drafted from files, not from a stream",
        )
        .hint("save a part of the log to a file"));
    }

    let options = Arc::new(log.rows.without_mapping(kind)?);
    let importer = log.importer(&options, session.node_for_records()?.ledger(), output)?;
    let text = importer.draft_mapping(logs)?;
    let written = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| CliError::file(path, &error))?;

    let open = text
        .lines()
        .enumerate()
        .filter(|(_, line)| line.contains("# guess") || line.contains("# decide"));
    let mut lines = Text::new();
    for (index, line) in open {
        lines.hanging(format!("{:>5}  ", index + 1), Text::of(escaped(line)));
    }
    let advice = if lines.is_empty() {
        "."
    } else {
        ". Check these lines:"
    };
    Ok(format!(
        "\nWrote the draft {}, and read the log with it{advice}\n{lines}",
        path.display()
    ))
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

/// Totals a log's verdicts. If an import would refuse it, the first such error goes to `refusal`.
fn judge(
    path: &Path,
    first_lines: &[u8],
    refusal: &mut Result<(), CliError>,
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
        let importer = importer.lenient(true);
        let report = importer.dry_run(path);
        if refusal.is_ok() && !log.lenient && log.follow.is_none() {
            *refusal = importer.lenient(false).check(path).map_err(CliError::from);
        }
        return Ok(report?);
    }

    // A stream may never end, so only its first rows are judged.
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
