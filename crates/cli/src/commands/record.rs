//! `althing record`: put a log of what models and agents did on a chain of its own, judged by the ledger.

mod input;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::PathBuf;

use clap::{Args, Subcommand};
use indexmap::IndexMap;
use serde::Serialize;

use super::check::context_of;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::statement_file::read_text;
use crate::style::{escaped, fields, plural};
use althing::Ledger;
use althing::ledger::LedgerOptions;
use althing::records::{
    LogForm, LogMember, OlderLog, OlderLogError, RecordKind, RecordedLog, Records,
};
use althing::values::id::Subject;

/// Records what models and agents did, from a log on standard input.
#[derive(Debug, Subcommand)]
pub enum RecordCommand {
    /// Answers of a model.
    #[command(after_long_help = help!(
        "  althing record prediction --subject did:example:triage --context environment=prod \\
      < predictions.jsonl
  tail -F predictions.jsonl | althing record prediction --subjects models.json --person patient

Each line is recorded as it stands, whatever it is, and can't be erased: try --dry-run first. Of each row below the first
field that a line has is taken out, unless you name another. A dot leads into an object, as in --person patient.id:

  --time           timestamp, @timestamp, time, ts, at, when
  --model          model, model_name, agent
  --model-version  model_version
  --request        request, request_id
  --person         person, patient, patient_id, user, user_id
  --tool           tool
  --about          about

models.json maps the names in the log to those that the group uses: {\"credit-lgbm\": \"did:example:credit\"}"
    ))]
    Prediction(RecordedLogArgs),
    /// Uses of a tool by an agent.
    #[command(after_long_help = help!(
        "  althing record action --subject did:example:booker --input arguments < actions.jsonl"
    ))]
    Action(RecordedLogArgs),
    /// Words on earlier records: overridden by a person, corrected, the true outcome.
    #[command(after_long_help = help!(
        "  echo '{\"about\":\"b1f6\",\"kind\":\"override\",\"by\":\"dr-lind\"}' | althing record follow-up"
    ))]
    FollowUp(RecordedLogArgs),
    /// A log that you kept until now: its hash, and what can be checked of it.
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
    /// The model or agent, as the group calls it: that of every line, whatever the line calls it.
    #[arg(long)]
    subject: Option<Subject>,
    /// A JSON object that maps names in the log to subjects.
    #[arg(long, value_name = "FILE", conflicts_with = "subject")]
    subjects: Option<PathBuf>,
    /// The circumstances, as in `althing check`.
    #[arg(long, value_name = "KEY=VALUE")]
    context: Vec<String>,
    /// The model's files, or their digest, where a grant is for these alone.
    #[arg(long, value_name = "PATH|SHA-256")]
    artifact: Option<String>,
    /// The field of each line with the time.
    #[arg(long, value_name = "FIELD")]
    time: Option<String>,
    /// The field with the name of the model or agent.
    #[arg(long, value_name = "FIELD")]
    model: Option<String>,
    /// The field with its version.
    #[arg(long, value_name = "FIELD")]
    model_version: Option<String>,
    /// The field with the input: its hash is kept instead of it.
    #[arg(long, value_name = "FIELD")]
    input: Option<String>,
    /// The field with the id of the request.
    #[arg(long, value_name = "FIELD")]
    request: Option<String>,
    /// The field with the person: a pseudonym is kept instead.
    #[arg(long, value_name = "FIELD")]
    person: Option<String>,
    /// The field with the tool.
    #[arg(long, value_name = "FIELD")]
    tool: Option<String>,
    /// The field with the request that a follow-up is about.
    #[arg(long, value_name = "FIELD")]
    about: Option<String>,
    /// Record nothing: show what is taken out of the first five lines, and what stays in clear as the output.
    #[arg(long)]
    dry_run: bool,
}

impl CommandReport for RecordedLog {
    const SCHEMA: &'static str = "althing.recorded/1";

    fn text(&self) -> String {
        let mut lines = vec![("recorded", plural(self.recorded as usize, "line"))];
        for (name, count) in [
            ("late", self.late),
            ("without a time", self.undated),
            ("without a request", self.without_request),
            ("without a person", self.without_person),
            ("too long, only hashed", self.cut),
            ("not UTF-8, read as Latin-1", self.latin1),
        ] {
            if count > 0 {
                lines.push((name, count.to_string()));
            }
        }
        let reasons = self.reasons.iter();
        let reasons = reasons.map(|(reason, count)| ("not allowed", format!("{count}, {reason}")));
        lines.extend(reasons);
        fields(&lines)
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
    let form = log.form(kind)?;
    if log.dry_run {
        return preview(&form, output);
    }
    // Once against what was seen of the ledger; from then on it is followed.
    let options = LedgerOptions {
        checked: Some(session.view()?.head),
        wait: session.wait(),
        clock: session.clock(),
        ..LedgerOptions::default()
    };
    let records = Records::open(&Ledger::open_with(session.dir()?, options)?)?;
    output.report(&input::record(records, form)?);
    Ok(ExitReason::Ok)
}

/// Shows how the first lines would be read.
fn preview(form: &LogForm, output: &CliOutput) -> Result<ExitReason, CliError> {
    let lines = io::stdin()
        .lock()
        .take(input::MAX_LINE_BYTES as u64)
        .split(b'\n');
    for line in lines.take(5) {
        let line = line.map_err(|error| CliError::file("-".as_ref(), &error))?;
        output.show(&LinePreview(form.preview(&line).into_iter().collect()))?;
    }
    Ok(ExitReason::Ok)
}

#[derive(Serialize)]
#[serde(transparent)]
struct LinePreview(IndexMap<&'static str, Option<String>>);

impl CommandReport for LinePreview {
    const SCHEMA: &'static str = "althing.line-preview/1";

    fn text(&self) -> String {
        let shown = |value: &Option<String>| escaped(value.as_deref().unwrap_or("(not found)"));
        let lines = self.0.iter().map(|(name, value)| (*name, shown(value)));
        fields(&lines.collect::<Vec<_>>()) + "\n"
    }
}

/// Records a log that was kept before.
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

/// Everything that was found of an older log.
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
                .map(|it| ("does not fit", it.clone())),
        );
        fields(&lines)
    }
}

impl RecordedLogArgs {
    /// The way to read the log.
    fn form(&self, kind: RecordKind) -> Result<LogForm, CliError> {
        if self.subject.is_none() && self.subjects.is_none() && kind != RecordKind::FollowUp {
            let message = "expected what the group calls the model or agent: --subject did:example:triage, or --subjects FILE \
                 for a log about several";
            return Err(CliError::usage("record.subject", message));
        }
        let subjects = match &self.subjects {
            Some(file) => serde_json::from_str(&read_text(file)?).map_err(|error| {
                let message = format!(
                    "{}: expected names with their subjects: {error}",
                    file.display()
                );
                CliError::usage("record.subjects", message)
            })?,
            None => BTreeMap::new(),
        };
        let members = [
            (LogMember::About, &self.about),
            (LogMember::Input, &self.input),
            (LogMember::Model, &self.model),
            (LogMember::Person, &self.person),
            (LogMember::Request, &self.request),
            (LogMember::Time, &self.time),
            (LogMember::Tool, &self.tool),
            (LogMember::Version, &self.model_version),
        ];
        let members = members.into_iter();
        let members = members.filter_map(|(member, name)| Some((member, name.clone()?)));
        Ok(LogForm {
            context: context_of(&self.context, self.artifact.as_deref())?,
            subjects,
            members: members.collect(),
            ..LogForm::new(kind, self.subject.clone())
        })
    }
}
