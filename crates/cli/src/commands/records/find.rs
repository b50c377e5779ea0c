//! `althing records find` and `export`: records as JSON Lines, or as a table.

use std::collections::BTreeMap;

use clap::{Args, ValueEnum};
use indexmap::IndexSet;

use super::{RecordsOwnerArgs, verified};
use crate::error::CliError;
use crate::output::CliOutput;
use crate::resolve;
use crate::session::CliSession;
use althing::records::{RecordQuery, StoredRecord, flat, pseudonym};
use althing::{Subject, Timestamp};
use althing_views::text::csv_line;

/// The most columns of a table: as many as a spreadsheet has.
const MAX_COLUMNS: usize = 16_384;

/// Arguments of `records find`.
#[derive(Debug, Args)]
pub struct FindArgs {
    /// Only those of a request, and what was said about it later.
    #[arg(long)]
    request: Option<String>,
    /// Only those about a person, and what was said about them later.
    #[arg(long)]
    person: Option<String>,
    /// Only those of a model or agent, as the group calls it.
    #[arg(long)]
    subject: Option<Subject>,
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
    #[arg(long, value_name = "TIME", value_parser = Timestamp::parse_rfc3339)]
    since: Option<Timestamp>,
    /// Only what happened before this time.
    #[arg(long, value_name = "TIME", value_parser = Timestamp::parse_rfc3339)]
    until: Option<Timestamp>,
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
    Selection::new(find, u64::MAX, session)?.print(output, |it| it.to_json() + "\n")
}

/// Runs `althing records export`.
pub fn export(
    export: &ExportRecordsArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let verified = verified(&export.owner, session)?;
    if let deleted @ 1.. = verified.deleted {
        session.warn(&format!(
            "records up to number {deleted} were pruned, and are in no export"
        ));
    }
    let selection = Selection::new(&export.find, verified.head.seq, session)?;
    match export.format {
        RecordsFormat::Jsonl => selection.print(output, |it| it.to_json() + "\n"),
        RecordsFormat::Csv => selection.print_table(output),
    }
}

/// The records that somebody asks for.
struct Selection<'a> {
    session: &'a CliSession,
    /// `None` where it names a person of whom nothing is known.
    query: Option<RecordQuery>,
    /// The last record that counts: more may come meanwhile.
    last: u64,
}

impl<'a> Selection<'a> {
    fn new(find: &FindArgs, last: u64, session: &'a CliSession) -> Result<Self, CliError> {
        let person = match &find.person {
            Some(name) => pseudonym(session.dir()?, name)?,
            None => None,
        };
        let grant = match &find.grant {
            Some(id) => Some(resolve::grant(&session.view()?.state, id)?),
            None => None,
        };
        let query = (person.is_some() == find.person.is_some()).then(|| RecordQuery {
            request: find.request.clone(),
            person,
            subject: find.subject.clone(),
            model: find.model.clone(),
            grant,
            text: find.text.clone(),
            since: find.since,
            until: find.until,
        });
        if query.is_none() {
            session.warn(
                "no person is known by exactly this name: it is spelt otherwise, new, or forgotten",
            );
        }
        Ok(Self {
            session,
            query,
            last,
        })
    }

    fn each(
        &self,
        mut see: impl FnMut(&StoredRecord<'_>) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        let Some(query) = &self.query else {
            return Ok(());
        };
        query.search(self.session.dir()?, |record| {
            if record.line.seq <= self.last {
                see(record)?;
            }
            Ok(())
        })
    }

    fn print(
        &self,
        output: &CliOutput,
        line_of: impl Fn(&StoredRecord<'_>) -> String,
    ) -> Result<(), CliError> {
        let mut text = String::new();
        self.each(|record| {
            text += &line_of(record);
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
        self.each(|record| {
            columns.extend(cells(record).map(|(name, _)| name));
            if columns.len() <= MAX_COLUMNS {
                return Ok(());
            }
            let number = record.line.seq;
            let message =
                format!("expected at most {MAX_COLUMNS} columns, found more by record {number}");
            Err(CliError::usage("records.columns", message)
                .hint("ask for fewer records, or for --format jsonl"))
        })?;
        output.text(&csv_line(columns.iter().map(String::as_str)))?;
        self.print(output, |record| {
            let cells: BTreeMap<String, String> = cells(record).collect();
            let cell = |name: &String| cells.get(name).map_or("", String::as_str);
            csv_line(columns.iter().map(cell))
        })
    }
}

/// The cells of a record by their columns: its own members, then those of its output. A second cell of one name is in `NAME#2`.
fn cells(record: &StoredRecord<'_>) -> impl Iterator<Item = (String, String)> {
    let own = flat("", &record.to_json()).into_iter();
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
