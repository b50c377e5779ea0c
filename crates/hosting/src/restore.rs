//! Returning entries to a host that was restored from a backup.
//!
//! The host accepts only entries that its own signature covers. Otherwise a member could write history, with dates of
//! its choice. Each request carries a consistency proof up to that signature, so it can be verified on its own.

use std::path::Path;

use crate::error::CopyError;
use crate::history::RestoredEntries;
use crate::local_error::LocalError;
use crate::store::installation::restored;
use crate::store::place::known_checkpoint;
use crate::transport::connection::HostConnection;
use althing::ledger::LedgerView;
use althing::storage::LedgerFiles;

/// Sends the host the entries that it has signed and lost. Returns whether its ledger grew.
pub(crate) fn supply(host: &dyn HostConnection, dir: &Path, view: &LedgerView) -> bool {
    let mut has_grown = false;
    // The sync that follows reports a host that is still behind.
    let _ = send_chunks(host, dir, view, &mut has_grown);
    has_grown
}

fn send_chunks(
    host: &dyn HostConnection,
    dir: &Path,
    view: &LedgerView,
    has_grown: &mut bool,
) -> Option<()> {
    let (known, files) = (known_checkpoint(dir)?, LedgerFiles::of_dir(dir));
    let size = known.head().tree.size;
    let mut at_host = host.restore(&RestoredEntries::none_of(&known)).ok()?;

    // Another replica may already have returned the entries.
    *has_grown = at_host >= view.head.seq;

    while at_host < size {
        let request = RestoredEntries::covered_by(&known, &files, at_host, view.head.seq)?;
        let restored = host.restore(&request).ok()?;
        if restored <= at_host {
            return None;
        }
        at_host = restored;
        *has_grown = true;
    }
    Some(())
}

/// Fails if this replica was restored and must not request entries from the host yet.
///
/// A host that is waiting after its own restore treats a request as the replica's report of how far the ledger went.
/// While both lack entries that the replica once had, that report would be false.
pub(crate) fn check_may_report(
    host: &dyn HostConnection,
    dir: &Path,
    view: &LedgerView,
) -> Result<(), CopyError> {
    let missing = restored::missing(dir, view)?;
    let Some(seen) = missing.filter(|seen| seen.entries > view.head.seq) else {
        return Ok(());
    };

    // A server refuses a proof that goes beyond its last entry.
    match host.consistency(view.head.seq, seen.entries) {
        Ok(_) => return Ok(()),
        Err(error) if error.is_refusal() => {}
        Err(error) => return Err(error.into()),
    }

    // A host that serves a checkpoint is not waiting. Its new entries may be revocations, so fetch them.
    let Err(error) = host.checkpoint(None) else {
        return Ok(());
    };

    // Return the entries that this replica does have, even though some are missing.
    supply(host, dir, view);
    Err(error.into())
}

pub(crate) fn host_is_behind(at_host: u64, here: u64) -> CopyError {
    LocalError::ServerBehind { at_host, here }.into()
}
