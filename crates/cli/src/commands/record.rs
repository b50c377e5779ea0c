//! `althing record`: import logs of what models and agents did into a separate hash chain, and check each call against
//! the ledger.

mod dry_run;
mod options;
mod progress;

use althing_hosting::internal::Replication;
use althing_hosting::internal::codes;
use std::fs::File;
use std::io::BufReader;
use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, Subcommand};
use serde::Serialize;
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::Ledger;
use althing::internal::records::{OlderLog, OlderLogError};
use althing::records::{LogOptions, RecordKind, RecordsError};
use althing::storage::AppendError;
use althing_logs::{ImportReport, Importer, LogError};
use althing_views::layout::{fields, plural};
use options::RowArgs;

/// Records what models and agents did, from files or standard input.
#[derive(Debug, Subcommand)]
pub enum RecordCommand {
    /// Record a model's predictions.
    #[command(after_long_help = help!(
        "  althing record prediction gateway.jsonl --mapping gateway.toml --dry-run
  althing record prediction gateway.jsonl --mapping gateway.toml
  althing record prediction --follow gateway.jsonl --mapping gateway.toml
  althing record prediction predictions.csv --subject triage --timezone Europe/Berlin

Records are permanent, so preview a new log first: the first command drafts a mapping and says why
each call is not granted. Without a mapping, these fields are read, in any case style.
To name another, give its path, such as body.messages[0].user.

  --time           timestamp, time, ts, at, when, datetime, event_time, created_at
  --model          model, model_name, agent
  --model-version  model_version
  --request        request, request_id
  --person         person, patient, patient_id, user, user_id
  --tool           tool
  --about          about

`althing records preset none` prints all default paths."
    ))]
    Prediction(RecordedLogArgs),
    /// Record an agent's tool calls.
    #[command(after_long_help = help!(
        "  althing record action agent.jsonl --mapping agent.toml --dry-run
  althing record action --subject booker --input arguments < actions.jsonl"
    ))]
    Action(RecordedLogArgs),
    /// Record overrides, corrections or outcomes of earlier requests.
    #[command(after_long_help = help!(
        "  echo '{\"about\":\"b1f6\",\"kind\":\"override\",\"by\":\"dr-lind\"}' | althing record follow-up"
    ))]
    FollowUp(RecordedLogArgs),
    /// Verify an existing audit log and record its hash.
    #[command(after_long_help = help!("  althing record older-log predictions-2025.jsonl"))]
    OlderLog(OlderLogArgs),
}

/// Arguments of `record older-log`.
#[derive(Debug, Args)]
pub struct OlderLogArgs {
    /// The log: a hash chain of JSON lines, an export of `pqc-ai-governance`, or anything else.
    file: PathBuf,
}

/// Arguments of `record`.
#[derive(Debug, Args)]
pub struct RecordedLogArgs {
    /// The logs to import. Rows that were imported before are skipped. [default: standard input]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Keep recording this file as it grows, each line once, across restarts and rotations.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["files", "again"])]
    follow: Option<PathBuf>,
    #[command(flatten)]
    rows: RowArgs,
    /// Record doubtful rows with marks, and calls that can't be judged as unjudged, instead of refusing the log.
    #[arg(long)]
    lenient: bool,
    /// Record all rows, even those that were imported before. Rows of a retracted import are recorded again even without this.
    #[arg(long)]
    again: bool,
    /// Preview: show how the first five calls are read, total the verdicts and list the unmapped paths, without recording anything.
    #[arg(long)]
    dry_run: bool,
}

impl CommandReport for ImportReport {
    const SCHEMA: &'static str = "althing.recorded/1";

    fn text(&self) -> String {
        let counts = &self.counts;
        let mut lines = vec![("recorded", plural(counts.recorded as usize, "record"))];
        for (name, count) in [
            ("already recorded", self.already_recorded),
            ("skipped", self.ignored),
            ("not matching the pattern", self.unmatched),
            ("possible duplicates", self.possible_duplicates),
            ("unjudged", self.unjudged),
            ("denied attempts", self.denied_attempts),
            ("late", counts.late),
            ("without a time", counts.undated),
            ("without a request", counts.without_request),
            ("without a person", counts.without_person),
            ("too long, only hashed", counts.cut),
            ("with invalid bytes", counts.latin1),
        ] {
            if count > 0 {
                lines.push((name, count.to_string()));
            }
        }

        if self.assumed_utc > 0 {
            let dependent = plural(self.zone_dependent as usize, "verdict");
            lines.push((
                "read as UTC",
                format!(
                    "{}; another time zone could change {dependent}",
                    self.assumed_utc
                ),
            ));
        }

        let reasons = counts.reasons.iter();
        let reasons = reasons.map(|(reason, count)| ("not allowed", format!("{count}, {reason}")));
        lines.extend(reasons);
        if let (Some(first), Some(last)) = (self.first_record, self.last_record) {
            lines.push(("record numbers", format!("{first}-{last}")));
        }
        if let Some(records) = &self.previous_records {
            let (first, last) = (records.start(), records.end());
            lines.push(("previous import", format!("records {first}-{last}")));
        }
        lines.extend(self.mapping.clone().map(|id| ("mapping", id)));
        fields(&lines).to_string()
    }
}

/// Runs `althing record`.
pub fn run(
    command: &RecordCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let (kind, log) = match command {
        RecordCommand::Prediction(log) => (RecordKind::Prediction, log),
        RecordCommand::Action(log) => (RecordKind::Action, log),
        RecordCommand::FollowUp(log) => (RecordKind::FollowUp, log),
        RecordCommand::OlderLog(log) => return anchor_older(log, session, output),
    };

    let mut files: Vec<_> = log.files.iter().chain(&log.follow).cloned().collect();
    if files.is_empty() {
        files.push("-".into());
    }

    if log.dry_run {
        dry_run::run(&files, kind, log, session, output)?;
        return Ok(ExitReason::Ok);
    }

    let options = Arc::new(log.rows.options(kind)?);
    let node = session.node_for_records()?;
    // Follow the host during a live import. A replica without a server would otherwise never learn of a revocation.
    let is_live = log.follow.is_some() || !files.iter().all(|path| path.is_file());
    let _follower = is_live
        .then(|| Replication::follow_after_sync(node).map_err(CliError::from))
        .and_then(|started| {
            started
                .inspect_err(|error| {
                    session.warn(&format!("not following the host: {}", error.message))
                })
                .ok()
        });

    let importer = log.importer(&options, node.ledger(), output)?;
    for signal in [SIGTERM, SIGINT] {
        signal_hook::flag::register(signal, importer.stop_flag()).map_err(LogError::from)?;
    }

    let report = match &log.follow {
        Some(path) => importer.follow(path),
        None => importer.import(&files),
    };
    // Drop the importer first: its writer shares the error's `Arc`, which the conversion to `CliError` must unwrap.
    drop(importer);
    output.report(&report?);
    Ok(ExitReason::Ok)
}

impl RecordedLogArgs {
    fn importer(
        &self,
        options: &Arc<LogOptions>,
        ledger: &Ledger,
        output: &CliOutput,
    ) -> Result<Importer, CliError> {
        let importer = Importer::new(ledger, Arc::clone(options))?;
        let importer = importer
            .format(self.rows.format)
            .lenient(self.lenient)
            .again(self.again);
        Ok(if output.is_quiet() {
            importer
        } else {
            progress::shown(importer)
        })
    }
}

impl From<LogError> for CliError {
    fn from(error: LogError) -> Self {
        let (code, message) = (error.code(), error.to_string());
        let mut error = match error.into_records_error().and_then(Arc::into_inner) {
            Some(cause @ RecordsError::Append(AppendError::DurabilityUnknown(_))) => Self::from(
                cause,
            )
            .hint(
                "more may be recorded; check the end of `althing records find` before you continue",
            ),
            Some(cause) => cause.into(),
            None if code == codes::RECORD_SUBJECT => return Self::usage(code, message),
            None => return Self::new(ExitReason::Failure, code, message),
        };
        error.message = message;
        error
    }
}

/// Verifies an existing audit log and records its hash.
fn anchor_older(
    log: &OlderLogArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let file = File::open(&log.file).map_err(|error| CliError::file(&log.file, &error))?;
    let found = OlderLog::examine(BufReader::new(file)).map_err(|error| match error {
    OlderLogError::Io(error) => CliError::file(&log.file, &error),
    OlderLogError::BrokenChain(_) => {
        let message = format!("{}: {error}", log.file.display());
        let hint = "compare it with a backup; join a log of several files first, the oldest at the top";
        CliError::new(ExitReason::ChainBroken, "record.broken-chain", message).hint(hint)
    }
})?;

    session.view()?;
    let name = log.file.file_name().unwrap_or_default().to_string_lossy();
    found.record(&name, session.dir()?, session.wait(), session.now())?;
    output.report(&OlderLogReport(found));
    Ok(ExitReason::Ok)
}

/// The result of examining an older log.
#[derive(Serialize)]
#[serde(transparent)]
struct OlderLogReport(OlderLog);

impl CommandReport for OlderLogReport {
    const SCHEMA: &'static str = "althing.older-log/1";

    fn text(&self) -> String {
        let checked = match (&self.0.last_hash, self.0.format) {
            (Some(hash), _) => format!("every link; the last hash is {hash}"),
            (None, "pqc-ai-governance") => {
                "whether its entries agree: it has no hashes or signatures".to_owned()
            }
            (None, _) => "nothing: only the file's own hash is recorded".to_owned(),
        };
        let mut lines = vec![
            ("format", self.0.format.to_owned()),
            ("entries", self.0.entries.to_string()),
            ("sha256", self.0.sha256.to_string()),
            ("checked", checked),
        ];
        lines.extend(
            self.0
                .findings
                .iter()
                .map(|it| ("inconsistent", it.clone())),
        );
        fields(&lines).to_string()
    }
}
