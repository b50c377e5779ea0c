//! `althing export`: export the history as JSON, HTML or segment files.

mod html;
mod records;
mod segments;
mod unfinished;

use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;

use clap::{Args, ValueEnum};

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::filling::entries_of;
use crate::output::CliOutput;
use crate::session::{CliSession, each_line};
use althing::audit::AuditLog;
use althing::chain::entry::Entry;
use althing::chain::line::Line;
use althing::internal::ledger::Pager;
use althing::internal::storage::LedgerReader;
use althing_hosting::internal::codes;
use althing_views::layout::escaped;

/// Arguments of `export`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing export --format audit-json > audit.json
  althing export --format jsonl > ledger.jsonl
  althing export --format html --checkpoint checkpoint.txt evidence.html
  althing export --format segments ./copy
  althing export --records ./audit

The HTML page is one file that needs no network, server or JavaScript. With JavaScript, the
reader's browser recomputes every hash."
))]
pub struct ExportLedgerArgs {
    /// audit-json: an array of {timestamp, operation, proposal_id, subject_id, kind, actor_did,
    /// decision, details}. jsonl: the ledger's own lines, byte for byte. html: a page for auditors.
    /// segments: a ledger's files, byte for byte.
    #[arg(
        long,
        default_value = "audit-json",
        default_value_if("records", "true", "segments")
    )]
    format: Format,
    /// Anchor this member's records, and copy them to a new DIR for an auditor, with the ledger, a checkpoint and the
    /// confirmations of stops. No keys are copied.
    #[arg(long)]
    records: bool,
    /// For html: a checkpoint to verify the ledger against and include in the page.
    #[arg(long, value_name = "FILE")]
    checkpoint: Option<PathBuf>,
    /// For html: the output file, or a directory for audit.html. [default: standard output] For segments: the
    /// output directory; a partial export is resumed.
    #[arg(value_name = "FILE|DIR")]
    out: Option<PathBuf>,
}

impl ExportLedgerArgs {
    /// Segments make a ledger that can answer checks.
    pub fn only_displays(&self) -> bool {
        self.format != Format::Segments
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    AuditJson,
    Jsonl,
    Html,
    Segments,
}

/// How much of the ledger `--format jsonl` holds in memory.
const BLOCK_BYTES: usize = 256 << 10;

/// Runs `althing export`.
pub fn run(
    export: &ExportLedgerArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    if export.records && export.format != Format::Segments {
        let message = "--records writes segments to a directory; leave out --format";
        return Err(CliError::usage("export.option", message));
    }

    let write = match export.format {
        Format::Html => return html::run(export, session, output),
        Format::Segments => return segments::run(export, session, output),
        Format::AuditJson => audit_json,
        Format::Jsonl => jsonl,
    };
    if export.out.is_some() || export.checkpoint.is_some() {
        return Err(CliError::usage(
            "export.option",
            "FILE|DIR applies to --format html and segments, and --checkpoint to html; other formats go to \
             standard output",
        ));
    }

    check(session, output)?;
    let entries = write(&session.reader()?, output)?;
    if !output.is_cut_off() {
        output.note(&format!("exported {entries} entries"));
    }
    Ok(ExitReason::Ok)
}

/// Refuses to export a ledger that does not verify. An unknown operation from a newer version only produces a note.
fn check(session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    match session.view() {
        Ok(_) => Ok(()),
        Err(failure) if failure.code == codes::EVENT_UNKNOWN => {
            output.note(&format!("not judged: {}", escaped(&failure.message)));
            Ok(())
        }
        Err(failure) => Err(failure),
    }
}

fn jsonl(reader: &LedgerReader, output: &CliOutput) -> Result<u64, CliError> {
    let mut source = BufReader::with_capacity(BLOCK_BYTES, reader.reader());
    while !output.is_cut_off() {
        let block = source
            .fill_buf()
            .map_err(|error| CliError::new(ExitReason::Failure, "ledger.io", error.to_string()))?;
        if block.is_empty() {
            break;
        }
        output.bytes(block)?;
        let length = block.len();
        source.consume(length);
    }
    Ok(entries_of(reader))
}

fn audit_json(reader: &LedgerReader, output: &CliOutput) -> Result<u64, CliError> {
    let mut entries = 0;
    let mut log = AuditLog::default();
    let mut pager = Pager::temporary();
    let mut separator = "[\n";

    each_line(reader, |raw| {
        let line = Line::decode(raw).map_err(|error| {
            CliError::new(ExitReason::ChainBroken, error.code(), error.to_string())
        })?;
        entries = line.seq;
        // Entries written by a newer version are skipped, because the audit log has no operation for them.
        let audited = Entry::read(&line).map(|entry| log.read_paged(&entry, &mut pager));
        for entry in audited.unwrap_or_default() {
            let text = serde_json::to_string(&entry).unwrap_or_default();
            output.text(&format!("{separator}{text}"))?;
            separator = ",\n";
        }
        Ok(!output.is_cut_off())
    })?;
    output.text("\n]\n")?;
    Ok(entries)
}
