//! `althing export --format segments`: a ledger's files.

use std::path::Path;

use super::{ExportLedgerArgs, check, records};
use crate::commands::import::append_all;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CliOutput;
use crate::session::{CliSession, open_copy};
use althing::authorization::Installation;
use althing::storage::{EntryStore as _, OpenOptions};

pub(super) fn run(
    export: &ExportLedgerArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let Some(dir) = &export.out else {
        return Err(CliError::usage(
            "export.no-directory",
            "expected a directory for the segments",
        ));
    };
    if export.records {
        records::run(dir, session, output)?;
    } else {
        let entries = write(dir, session, output)?;
        output.note(&format!("exported {entries} entries"));
        let blocks = Installation::at(session.ledger_dir()).blocks();
        if session.upstream().is_some() && blocks.is_ok_and(|blocks| !blocks.is_empty()) {
            session.warn(
                "the export lacks this machine's blocks. To move a host, use `althing backup FILE --final` and \
                 `althing restore FILE --moved` instead.",
            );
        }
    }
    Ok(ExitReason::Ok)
}

/// Verifies the ledger and writes its segment files to `dir`. Returns the number of entries.
pub(super) fn write(dir: &Path, session: &CliSession, output: &CliOutput) -> Result<u64, CliError> {
    check(session, output)?;
    let source = session.reader()?;
    let mut copy = open_copy(dir, OpenOptions::default())?;

    // Mark the directory as a copy before writing entries, so that an interrupted export can't be mistaken for the
    // host's ledger.
    let state = session.view().ok().map(|view| view.state);
    if !session.mark_copy(dir, state.as_deref())? {
        let entries = source.tip().map_or(0, |tip| tip.head.seq);
        Installation::at(dir)
            .mark_export(entries)
            .map_err(|error| CliError::file(dir, &error))?;
    }

    append_all(&source, &mut copy)?;
    Ok(copy.head().seq)
}
