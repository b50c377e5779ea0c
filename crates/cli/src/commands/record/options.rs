//! The options of `althing record` that say how rows are read.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;

use crate::commands::check::context_of;
use crate::error::CliError;
use crate::statement_file::read_text;
use althing::records::{LogEncoding, LogMember, LogOptions, Preset, RecordKind};
use althing::values::scope::ScopeKey;
use althing::{GrantKind, SubjectName};
use althing_logs::{Format, LogError, Zone, read_draft};

/// How to read the rows of a log.
#[derive(Debug, Args)]
pub struct RowArgs {
    /// A file that says where the log keeps each field, and what its names mean. With --dry-run,
    /// a file that does not exist is drafted. The other options take precedence over its entries.
    #[arg(long, value_name = "FILE")]
    pub mapping: Option<PathBuf>,
    /// The model or agent of rows that name none that the group knows. [default: the one in each row]
    #[arg(long)]
    subject: Option<SubjectName>,
    /// A JSON object that maps names in the log to subjects.
    #[arg(long, value_name = "FILE", conflicts_with = "subject")]
    subjects: Option<PathBuf>,
    /// The context of every row, as in `althing check`. Repeatable.
    #[arg(long, value_name = "KEY=VALUE")]
    context: Vec<String>,
    /// Take a context key from a field with another name. Repeatable.
    #[arg(long, value_name = "KEY=FIELD", value_parser = parse_context_field)]
    context_field: Vec<(ScopeKey, String)>,
    /// Record only rows in which a field has this value. Repeatable; values of one field are alternatives.
    #[arg(long = "where", value_name = "FIELD=VALUE", value_parser = parse_filter)]
    filters: Vec<(String, String)>,
    /// The model's files or their digest, if the grant names them.
    #[arg(long, value_name = "PATH|SHA-256")]
    artifact: Option<String>,
    /// auto, jsonl, json, csv, tsv, or lines to take every line literally.
    #[arg(long, default_value = "auto")]
    pub format: Format,
    /// The encoding of a log without a byte order mark, such as windows-1252. [default: UTF-8]
    #[arg(long, value_name = "NAME")]
    encoding: Option<LogEncoding>,
    /// The platform that wrote the log: otel, litellm, mlflow, openai-batch, anthropic-batch,
    /// bedrock, sagemaker, langfuse or none. [default: detected]
    #[arg(long, value_name = "NAME")]
    preset: Option<Preset>,
    /// The field with the time.
    #[arg(long, value_name = "FIELD")]
    time: Option<String>,
    /// The zone of times without an offset, such as Europe/Berlin. [default: UTC]
    #[arg(long, value_name = "ZONE", allow_hyphen_values = true)]
    timezone: Option<Zone>,
    /// day-first, month-first, or a strftime pattern such as '%d/%m/%Y %H:%M'.
    #[arg(long, value_name = "FORMAT")]
    time_format: Option<String>,
    /// The field with the name of the model or agent.
    #[arg(long, value_name = "FIELD")]
    model: Option<String>,
    /// The field with its version.
    #[arg(long, value_name = "FIELD")]
    model_version: Option<String>,
    /// The field with the request id.
    #[arg(long, value_name = "FIELD")]
    request: Option<String>,
    /// The field with the person, which is replaced by a pseudonym.
    #[arg(long, value_name = "FIELD")]
    person: Option<String>,
    /// The field with the tool.
    #[arg(long, value_name = "FIELD")]
    tool: Option<String>,
    /// The field with the request that a follow-up is about.
    #[arg(long, value_name = "FIELD")]
    about: Option<String>,
    /// A field with input, which is replaced by its hash. Repeatable.
    #[arg(long, value_name = "FIELD")]
    input: Vec<String>,
    /// Leave a field out. Repeatable.
    #[arg(long, value_name = "FIELD")]
    drop: Vec<String>,
    /// Keep only this field in the output, and don't hash its text. Repeatable.
    #[arg(long, value_name = "FIELD")]
    keep: Vec<String>,
    /// Store no content of spans without a person, and warn of other rows without one.
    #[arg(long)]
    erasable: bool,
}

fn parse_context_field(
    text: &str,
) -> Result<(ScopeKey, String), Box<dyn std::error::Error + Send + Sync>> {
    let (key, path) = text
        .split_once('=')
        .ok_or("expected KEY=FIELD, such as amount=order.total")?;
    Ok((key.parse()?, path.to_owned()))
}

fn parse_filter(text: &str) -> Result<(String, String), &'static str> {
    let (path, value) = text
        .split_once('=')
        .ok_or("expected FIELD=VALUE, such as event=prediction")?;
    Ok((path.to_owned(), value.to_owned()))
}

impl RowArgs {
    /// Builds the library's options.
    pub fn options(&self, kind: RecordKind) -> Result<LogOptions, CliError> {
        match self.options_for_preview(kind)? {
            (options, None) => Ok(options),
            (_, Some(placeholder)) => Err(placeholder),
        }
    }

    /// Builds the options, accepting a draft mapping that still has placeholders. The error for the first placeholder
    /// is returned alongside them.
    pub fn options_for_preview(
        &self,
        kind: RecordKind,
    ) -> Result<(LogOptions, Option<CliError>), CliError> {
        let options = self.without_mapping(kind)?;
        let Some(path) = &self.mapping else {
            return Ok((options, None));
        };
        let text = read_text(path).map_err(|error| match path.exists() {
            true => error,
            false => error.hint("add --dry-run to draft this mapping from the log"),
        })?;
        let in_file =
            |error: LogError| CliError::usage(error.code(), format!("{}: {error}", path.display()));
        let (mapping, placeholder) = read_draft(&text).map_err(in_file)?;
        Ok((options.mapping(mapping), placeholder.map(in_file)))
    }

    /// Builds the options that a draft starts from.
    pub fn without_mapping(&self, kind: RecordKind) -> Result<LogOptions, CliError> {
        let preset = self.preset.unwrap_or(self.format.default_preset());
        let mut options = self
            .subjects_and_fields(kind)?
            .preset(preset)
            .erasable(self.erasable);
        options = self.input.iter().fold(options, LogOptions::hash_input);
        options = self.drop.iter().fold(options, LogOptions::drop_field);
        options = self.keep.iter().fold(options, LogOptions::keep_field);
        for (key, path) in &self.context_field {
            options = options.context_field(key.clone(), path);
        }
        for (path, value) in &self.filters {
            options = options.filter(path, value);
        }
        if let Some(format) = &self.time_format {
            options = options.time_format(format);
        }
        if let Some(encoding) = self.encoding {
            options = options.encoding(encoding);
        }
        if let Some(zone) = self.timezone.clone() {
            options = zone.apply_to(options);
        }
        Ok(options)
    }

    fn subjects_and_fields(&self, kind: RecordKind) -> Result<LogOptions, CliError> {
        let subjects: BTreeMap<String, SubjectName> = match &self.subjects {
            Some(file) => serde_json::from_str(&read_text(file)?).map_err(|error| {
                let message = format!(
                    "{}: expected an object that maps names to subjects: {error}",
                    file.display()
                );
                CliError::usage("record.subjects", message)
            })?,
            None => BTreeMap::new(),
        };

        let fields = [
            (LogMember::About, &self.about),
            (LogMember::Model, &self.model),
            (LogMember::Person, &self.person),
            (LogMember::Request, &self.request),
            (LogMember::Time, &self.time),
            (LogMember::Tool, &self.tool),
            (LogMember::Version, &self.model_version),
        ];
        let grant = if kind == RecordKind::Action {
            GrantKind::Agent
        } else {
            GrantKind::Model
        };

        let subject = self.subject.as_ref().map(|name| name.subject(grant));
        let context = context_of(&self.context, self.artifact.as_deref())?;
        let mut options = LogOptions::new(kind, subject).context(context);
        for (logged, name) in subjects {
            options = options.name(logged, &name.subject(grant));
        }
        for (role, path) in fields {
            if let Some(path) = path {
                options = options.field(role, path);
            }
        }
        Ok(options)
    }
}
