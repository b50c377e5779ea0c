//! The database's part in a move: closing it for a final backup, and filling it from one.

use std::io;
use std::path::{Path, PathBuf};

use super::install::Staging;
use super::origin;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::filling::{check_finished, fill_database};
use crate::session::CliSession;
use crate::upstream::{first_line, local_data};
use althing::authorization::{Fault, Installation, Role};
use althing::internal::closing::{ClosingStatements, is_closed};
use althing::internal::files;
use althing::internal::filling::FillError;
use althing::internal::storage::LedgerReader;
use althing::storage::{LedgerFiles, Upstream, UpstreamError};
use althing::{Head, LedgerId};
use althing_hosting::internal::codes;
use althing_views::layout::escaped;

const ELSEWHERE: &str = "name an empty database, or another schema with ?schema=NAME in the URL";

/// Fetches the last entries, and asks before the database is closed.
pub fn prepare_to_close(database: &dyn Upstream, session: &CliSession) -> Result<(), CliError> {
    // This also enrols the database's machines, so that the new directory can't confirm a stop for them.
    let node = session.confirming_node()?;
    let state = session.view()?.state;
    if node.own_member(&state) != Some(state.host.node) {
        let message = "a final backup closes the database, so it needs the host's machine key";
        return Err(
            CliError::new(ExitReason::NoAuthority, codes::KEY_NOT_FOUND, message)
                .hint("run this on the server's machine, which also has its tokens and blocks"),
        );
    }

    super::verify_records(session.ledger_dir(), &state, session)?;
    session.confirm_loss(&format!(
        "Close {}? Every machine that reads it then stops its models.",
        database.name()
    ))
}

/// Closes the database of a disabled installation, with every entry in the cache. If the database certainly stays open,
/// the installation is enabled again.
///
/// The installation is disabled first, so that only the machine that began to close the database can repeat this. On
/// any other, a database that was closed after an election would become a second host.
pub fn close(database: &dyn Upstream, session: &CliSession) -> Result<(), CliError> {
    let dir = session.ledger_dir();
    let was_closed = database.check().is_err_and(|error| is_closed(&error));
    if !was_closed {
        let fetched = LedgerFiles::of_dir(dir).refresh_from(database, None, session.wait());
        fetched.map_err(|error| unfinished(error.into()))?;
    }

    let last = LedgerReader::open(dir)?
        .tip()
        .map_or(Head::GENESIS, |tip| tip.head);
    let Err(error) = database.close_ledger(Some(&last)) else {
        return Ok(());
    };
    let hint = match &error {
        _ if was_closed => return Err(unfinished(error.into())),
        UpstreamError::InUse { .. } => {
            "nothing was changed; repeat the command when nothing else is writing to the table or has it locked"
        }
        _ if error.is_refusal() => {
            "nothing was changed; repeat the command with the role that owns the table in the URL"
        }
        _ => return Err(unfinished(error.into())),
    };
    Installation::at(dir).clear(Fault::Moved);
    Err(CliError::from(error).hint(hint))
}

/// Fails unless the database is open, because an installation can't go on from a closed one.
pub fn check_reopened(database: &dyn Upstream) -> Result<(), CliError> {
    let Err(error) = database.check() else {
        return Ok(());
    };
    match database.closing_statements() {
        Some(ClosingStatements { reopen, .. }) if is_closed(&error) => {
            let hint = format!(
                "nothing was changed; if no copy from the final backup was ever started, run `{reopen}` in the \
                 database, and repeat the command"
            );
            Err(CliError::from(error)
                .hint(hint)
                .detail("reopen_database", reopen))
        }
        _ => Err(error.into()),
    }
}

/// Adds the advice for a final backup that has failed after its database may have been closed.
pub fn unfinished(error: CliError) -> CliError {
    error.hint("this installation stays disabled, and no entry is lost; remove the cause, and repeat the command")
}

/// Where to unpack a ledger that moves into the session's database: beside the place for its local data.
pub fn staging_place(ledger: LedgerId, session: &CliSession) -> Result<PathBuf, CliError> {
    Ok(place_for(ledger, session)?.with_extension("new"))
}

/// The directory for the local data.
fn place_for(ledger: LedgerId, session: &CliSession) -> Result<PathBuf, CliError> {
    let dir = local_data::future_dir(session.ledger_dir(), ledger)?;
    if is_occupied(&dir) {
        return Err(origin::unknown_copy(&dir, session));
    }
    Ok(dir)
}

/// Returns whether local data is in the way of a move. It may be set aside if it was disabled by a final backup, was left
/// by an interrupted move, or has only blocks.
pub fn is_occupied(dir: &Path) -> bool {
    let local = Installation::at(dir);
    local_data::is_in_use(dir) && !local.has(Fault::Moved) && !local.is_unfinished(0)
}

/// Returns whether the database has `ledger`, and its URL leads to this machine's local data for that. Local data
/// outlives a database that is dropped.
pub(super) fn is_attached(
    database: &dyn Upstream,
    ledger: LedgerId,
    session: &CliSession,
) -> Result<bool, CliError> {
    match database.check() {
        Err(error) if is_closed(&error) || error.is_missing_ledger() => Ok(false),
        Err(error) => Err(error.into()),
        Ok(()) => Ok(local_data::id_at(database)? == Some(ledger)
            && local_data::id_in(session.ledger_dir()) == Some(ledger)),
    }
}

/// Fills the database from an unpacked final backup. The local data is installed before the commit, so that this
/// machine never has the entries without the blocks. Any other backup is only the local data of a filled database.
pub fn move_in(
    database: &dyn Upstream,
    ledger: LedgerId,
    staging: &Staging,
    is_move: bool,
    session: &CliSession,
) -> Result<(), CliError> {
    let dir = place_for(ledger, session)?;
    let unpacked = staging.ledger();
    let install = || install_local_data(&unpacked, &dir, session);
    if is_move {
        let source = LedgerReader::open(&unpacked)?;
        check_finished(&unpacked, &source)?;
        fill_database(database, &source, session.wait(), install).map_err(|error| match error {
            FillError::OtherHistory(_) => other_database(database).hint(ELSEWHERE),
            error => error.into(),
        })?;
    } else {
        install().map_err(|error| CliError::file(&dir, &error))?;
    }

    local_data::attach(database, session.ledger_dir())?;
    Installation::at(dir).mark_finished();
    Ok(())
}

fn install_local_data(unpacked: &Path, dir: &Path, session: &CliSession) -> io::Result<()> {
    let new = Installation::at(unpacked);
    new.mark_unfinished(None)?;
    if dir.exists() {
        let old = Installation::at(dir);
        // A final backup has taken its blocks along, and they may have been lifted since.
        if !old.has(Fault::Moved) {
            new.copy_blocks(&old)?;
        }
        let kept = local_data::set_aside(dir)?;
        session.warn(&format!(
            "this machine's earlier local data is no longer used, and is kept as {}",
            escaped(&kept.display().to_string())
        ));
    }

    let dir = files::resolve(dir);
    files::rename(unpacked, &dir)?;
    files::sync_dir(files::parent_of(&dir))
}

/// Checks that the final backup that is unpacked in `dir` can fill the database.
pub fn check_can_fill(database: &dyn Upstream, dir: &Path) -> Result<(), CliError> {
    if Installation::at(dir).role() != Role::Host {
        return Err(not_a_move("this one is a replica's"));
    }
    match database.check() {
        Err(error) if is_closed(&error) => Err(CliError::from(error).hint(ELSEWHERE)),
        Err(error) if error.is_missing_ledger() => Ok(()),
        Err(error) => Err(error.into()),
        Ok(()) => match first_line(database)? {
            Some(found) if Some(&found) != local_data::first_line_in(dir).as_ref() => {
                Err(other_database(database).hint(ELSEWHERE))
            }
            _ => Ok(()),
        },
    }
}

/// Checks that the local data that is unpacked in `dir` belongs to the database's ledger.
pub fn check_same_ledger(database: &dyn Upstream, dir: &Path) -> Result<(), CliError> {
    if local_data::id_at(database)? != local_data::id_in(dir) {
        return Err(other_database(database).hint("restore the database first"));
    }
    Ok(())
}

/// Adds advice to the error of a database that has no ledger.
pub fn explain_empty(error: UpstreamError) -> CliError {
    if !error.is_missing_ledger() {
        return error.into();
    }
    CliError::from(error).hint(
        "restore the database first; to move a host into it, restore its `althing backup FILE --final` with --moved",
    )
}

/// The error for a directory's backup that may be out of date. A database has no wait, so it would allow at once what
/// was revoked since.
pub fn not_a_move(problem: &str) -> CliError {
    let message = format!("only a host's final backup can fill a database, and {problem}");
    CliError::new(ExitReason::Mismatch, "restore.other-database", message).hint(
        "run `althing backup FILE --final` on the host, and restore that with --moved; if the host is lost, restore \
         into a directory first",
    )
}

fn other_database(database: &dyn Upstream) -> CliError {
    let message = format!(
        "{} does not hold the ledger that this backup was kept for",
        database.name()
    );
    CliError::new(ExitReason::Mismatch, "restore.other-database", message)
}
