//! `althing export --format segments`: a ledger's files.

use std::path::Path;

use super::{ExportLedgerArgs, check, records};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::filling::{check_finished, date_copy, entries_of, fill_directory};
use crate::output::CliOutput;
use crate::session::CliSession;
use althing::authorization::Installation;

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
        date_export(dir, entries, session)?;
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

/// Makes an export as recent as this installation. It has no checkpoint, so its days out of touch would otherwise count
/// from the last entry, which is old in a quiet group.
fn date_export(dir: &Path, entries: u64, session: &CliSession) -> Result<(), CliError> {
    // A ledger that this version can't replay is exported all the same.
    let Ok(authorizer) = session.authorizer() else {
        return Ok(());
    };
    date_copy(
        dir,
        entries,
        authorizer.in_touch_at().unwrap_or(authorizer.now()),
    )
}

/// Verifies the ledger and writes its segment files to `dir`. Returns the number of entries.
fn write(dir: &Path, session: &CliSession, output: &CliOutput) -> Result<u64, CliError> {
    check(session, output)?;
    let source = session.reader()?;
    check_finished(session.ledger_dir(), &source)?;
    let entries = entries_of(&source);
    let state = session.view().ok().map(|view| view.state);

    // The directory is marked first, so that it can never be mistaken for the host's ledger.
    fill_directory(dir, &source, session.wait(), |_| {
        if session.mark_copy(dir, state.as_deref())? {
            return Ok(());
        }
        Installation::at(dir).mark_export(entries)
    })?;
    Ok(entries)
}
