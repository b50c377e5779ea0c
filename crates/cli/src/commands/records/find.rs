//! `althing records find` and `export`: records as JSON Lines, or as a table.

use std::collections::BTreeMap;
use std::sync::Arc;

use clap::{Args, ValueEnum};
use indexmap::IndexSet;

use super::{LogsArgs, RecordsOwnerArgs, verify_all};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CliOutput;
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::internal::records::flat;
use althing::records::{Assessor, ClockOffsets, OpenedRecord, RecordLog, RecordQuery, Retraction};
use althing::values::slug::Slug;
use althing::{Digest, GrantKind, State, SubjectName, Timestamp};
use althing_views::text::{csv_line, escaped};
use althing_views::wording::findings;

/// The maximum number of CSV columns, which is the limit of common spreadsheets.
const MAX_COLUMNS: usize = 16_384;

/// The field with what today's ledger says about a call.
const ASSESSMENT: &str = "assessment";
const RECORDED_AFTER_STOP: &str = "recorded_after_stop";

/// Arguments of `records find`.
#[derive(Debug, Args)]
pub struct FindArgs {
    /// Only this request and its follow-ups.
    #[arg(long)]
    request: Option<String>,
    /// Only the record with this hash, or the calls whose input has it. It is an error if there is none.
    #[arg(long, value_name = "SHA-256")]
    hash: Option<Digest>,
    /// Only this person's records and follow-ups.
    #[arg(long)]
    person: Option<String>,
    /// Only those of a model or agent, as the group calls it.
    #[arg(long)]
    subject: Option<SubjectName>,
    /// Only those of a model or agent, as its log calls it.
    #[arg(long, value_name = "NAME")]
    model: Option<String>,
    /// Only those that a grant allowed: its id, or the start of it.
    #[arg(long)]
    grant: Option<String>,
    /// Only those with this text in their output.
    #[arg(long)]
    text: Option<String>,
    /// Only what happened at this time or later.
    #[arg(long, value_name = "TIME", value_parser = althing_views::input::time)]
    since: Option<Timestamp>,
    /// Only what happened before this time.
    #[arg(long, value_name = "TIME", value_parser = althing_views::input::time)]
    until: Option<Timestamp>,
    #[command(flatten)]
    logs: LogsArgs,
}

/// Arguments of `records export`.
#[derive(Debug, Args)]
pub struct ExportRecordsArgs {
    /// The form of the export.
    #[arg(long, default_value = "jsonl")]
    format: RecordsFormat,
    #[command(flatten)]
    find: FindArgs,
    #[command(flatten)]
    owner: RecordsOwnerArgs,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum RecordsFormat {
    /// One JSON object a line.
    Jsonl,
    /// A table (RFC 4180), with a column for each field of the outputs.
    Csv,
}

/// Runs `althing records find`.
pub fn find(find: &FindArgs, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    Selection::new(find, session)?.print(output, |json, _| json + "\n")
}

/// Runs `althing records export`.
pub fn export(
    export: &ExportRecordsArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let verified = verify_all(&export.find.logs.dirs(session)?, &export.owner, session)?;
    let mut selection = Selection::new(&export.find, session)?;
    let has_several = verified.len() > 1;
    for (selected, log) in selection.logs.iter_mut().zip(verified) {
        selected.retractions = log.audit.retractions;
        selected.last = log.audit.verified.head.seq;
        selected.anchored = Some(log.audit.completeness.anchored);
        for line in findings::lines(&log.findings, &str::to_owned) {
            let mut text = escaped(&line.text);
            if has_several {
                text = format!("in the log `{}`: {text}", log.name);
            }
            if line.is_routine {
                output.note(&text);
            } else {
                session.warn(&text);
            }
        }
    }
    match export.format {
        RecordsFormat::Jsonl => selection.print(output, |json, _| json + "\n"),
        RecordsFormat::Csv => selection.print_table(output),
    }
}

/// The records that match the command's filters.
struct Selection<'a> {
    logs: Vec<SelectedLog>,
    query: RecordQuery,
    person: Option<&'a str>,
    hash: Option<Digest>,
    /// `None` if the ledger can't be read. Records can still be searched then.
    state: Option<Arc<State>>,
}

struct SelectedLog {
    log: RecordLog,
    /// Shown with each record if there are several logs.
    name: Option<Slug>,
    /// The number of the last record to include. An export sets this, to skip records appended after the verification.
    last: u64,
    /// The last record that an anchor covers, if the log was verified.
    anchored: Option<u64>,
    retractions: Vec<Retraction>,
    clock_offsets: ClockOffsets,
}

impl<'a> Selection<'a> {
    fn new(find: &'a FindArgs, session: &CliSession) -> Result<Self, CliError> {
        let (dirs, person) = (find.logs.dirs(session)?, find.person.as_deref());
        let (mut logs, mut is_known) = (Vec::new(), person.is_none());
        for log in dirs.iter().map(RecordLog::at) {
            if let Some(person) = person {
                is_known |= !log.pseudonyms(person)?.is_empty();
            }
            let name = if dirs.len() > 1 {
                Some(log.name(&session.view()?.state)?)
            } else {
                None
            };
            logs.push(SelectedLog {
                retractions: log.retractions()?,
                // Damage must not keep the search from showing the records before it.
                clock_offsets: log.clock_offsets().unwrap_or_default(),
                log,
                name,
                last: u64::MAX,
                anchored: None,
            });
        }
        if !is_known {
            session.warn(
                "no person has this name; they may be spelled differently or already forgotten",
            );
        }

        let grant = match &find.grant {
            Some(id) => Some(resolve::grant(
                &session.state(PastArgs::default())?.current,
                id,
            )?),
            None => None,
        };

        let subject = match &find.subject {
            // A bare name is a model, unless the group knows it only as an agent.
            Some(name) if name.subject(GrantKind::Model) != name.subject(GrantKind::Agent) => Some(
                name.subject(
                    name.resolve(&session.view()?.state)
                        .map_or(GrantKind::Model, |(kind, _)| kind),
                ),
            ),
            name => name.as_ref().map(|name| name.subject(GrantKind::Model)),
        };

        let query = RecordQuery {
            request: find.request.clone(),
            person: None,
            subject,
            model: find.model.clone(),
            grant,
            text: find.text.clone(),
            since: find.since,
            until: find.until,
        };

        let state = match session.state(PastArgs::default()) {
            Ok(present) => Some(present.current),
            Err(error) => {
                let cause = escaped(&error.message);
                session.warn(&format!(
                    "the calls have no assessment, because the ledger can't be read: {cause}"
                ));
                None
            }
        };

        Ok(Self {
            state,
            logs,
            query,
            person,
            hash: find.hash,
        })
    }

    /// Calls `see` with each record and its JSON.
    fn each(
        &self,
        mut see: impl FnMut(String, &OpenedRecord<'_>) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        let mut is_found = false;
        for selected in &self.logs {
            let state = self.state.as_deref();
            let mut assessor = state.map(|state| {
                Assessor::new(state, &selected.retractions)
                    .with_clock_offsets(&selected.clock_offsets)
            });
            let show = |record: &OpenedRecord<'_>| {
                if record.stored().line.seq > selected.last {
                    return Ok(());
                }
                is_found = true;
                see(self.json(selected, record, assessor.as_mut()), record)
            };
            let log = &selected.log;
            match self.hash {
                Some(hash) => log.search_hash(&self.query, self.person, hash, show)?,
                None => log.search(&self.query, self.person, show)?,
            }
        }

        match self.hash {
            Some(hash) if !is_found => {
                let message = format!("no matching record or input has the hash {hash}");
                Err(CliError::new(ExitReason::Failure, "records.unknown-hash", message).hint(
                    "the record may be on another machine, pruned or cut off, and `althing records verify` counts what is missing; \
                     the input of a person's record can be found only where its key is",
                ))
            }
            _ => Ok(()),
        }
    }

    fn json(
        &self,
        selected: &SelectedLog,
        record: &OpenedRecord<'_>,
        assessor: Option<&mut Assessor<'_>>,
    ) -> String {
        let stored = record.stored();
        let mut json = record.to_json();
        let mut append = |field: String| json.insert_str(json.len() - 1, &format!(",{field}"));
        if let Some(retraction) = selected.retractions.iter().find(|it| it.covers(stored)) {
            let reason = serde_json::json!(retraction.reason());
            append(format!("\"retracted\":{reason}"));
        }
        if let (Some(_), Some(anchored)) = (self.hash, selected.anchored) {
            append(format!("\"anchored\":{}", stored.line.seq <= anchored));
        }
        if let Some(found) = assessor.and_then(|assessor| assessor.assess(stored)) {
            if found.is_recorded_after_stop() {
                append(format!("\"{RECORDED_AFTER_STOP}\":true"));
            }
            append(format!("\"{ASSESSMENT}\":\"{}\"", found.assessment));
        }

        if let Some(name) = &selected.name {
            json.insert_str(1, &format!("\"log\":\"{name}\","));
        }
        json
    }

    fn print(
        &self,
        output: &CliOutput,
        line_of: impl Fn(String, &OpenedRecord<'_>) -> String,
    ) -> Result<(), CliError> {
        let mut text = String::new();
        self.each(|json, record| {
            text += &line_of(json, record);
            if text.len() > 1 << 20 {
                output.text(&std::mem::take(&mut text))?;
            }
            Ok(())
        })?;
        output.text(&text)
    }

    /// Reads the records twice: the columns are known only once all were seen.
    fn print_table(&self, output: &CliOutput) -> Result<(), CliError> {
        let mut columns: IndexSet<String> = IndexSet::new();
        self.each(|json, record| {
            columns.extend(cells(&json, record).map(|(name, _)| name));
            if columns.len() <= MAX_COLUMNS {
                return Ok(());
            }
            let number = record.stored().line.seq;
            let message =
                format!("expected at most {MAX_COLUMNS} columns, found more by record {number}");
            Err(CliError::usage("records.columns", message)
                .hint("ask for fewer records, or for --format jsonl"))
        })?;

        // These go last, so that the other columns are where earlier releases put them.
        for name in [RECORDED_AFTER_STOP, ASSESSMENT] {
            if columns.shift_remove(name) {
                columns.insert(name.to_owned());
            }
        }
        // A header without columns would be written as one empty, quoted name.
        if columns.is_empty() {
            return output.text("\n");
        }
        output.text(&csv_line(columns.iter().map(String::as_str)))?;
        self.print(output, |json, record| {
            let cells: BTreeMap<String, String> = cells(&json, record).collect();
            let cell = |name: &String| cells.get(name).map_or("", String::as_str);
            csv_line(columns.iter().map(cell))
        })
    }
}

/// A record's cells by column name: its own fields, then those of its output. A repeated name becomes `NAME#2`.
fn cells(json: &str, record: &OpenedRecord<'_>) -> impl Iterator<Item = (String, String)> {
    let own = flat("", json).into_iter();
    let own = own.filter(|(name, _)| name != "output");
    let mut counts = BTreeMap::new();
    let cells = own.chain(flat("output", &record.output()));
    cells.map(move |(name, value)| {
        match counts
            .entry(name.clone())
            .and_modify(|it| *it += 1)
            .or_insert(1)
        {
            1 => (name, value),
            count => (format!("{name}#{count}"), value),
        }
    })
}
