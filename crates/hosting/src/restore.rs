//! Returning entries to a host that was restored from a backup.
//!
//! The host accepts only entries that its own signature covers. Otherwise a member could write history, with dates of
//! its choice. Each request carries a consistency proof up to that signature, so it can be verified on its own.

use std::path::Path;
use std::time::Duration;

use crate::connection::HostConnection;
use crate::error::CopyError;
use crate::history::RestoredEntries;
use crate::installation::restored::lost_end;
use crate::place::known_checkpoint;
use crate::protocol::role::BEHIND_HINT;
use althing::ledger::LedgerView;
use althing::storage::LedgerFiles;

/// Sends the host what it has signed and lacks. Returns whether its ledger grew.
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
    let mut at_host = host.restore(&RestoredEntries::none_of(&known)).ok()??;
    // Another replica may have been faster.
    *has_grown = at_host >= view.head.seq;
    while at_host < size {
        let request = RestoredEntries::covered_by(&known, &files, at_host, view.head.seq)?;
        at_host = host
            .restore(&request)
            .ok()?
            .filter(|entries| *entries > at_host)?;
        *has_grown = true;
    }
    Some(())
}

/// Keeps a restored replica from syncing with a server that lacks entries which the replica has seen.
///
/// A host takes every request for entries as a report of how many the replica has. So this has to be the first request.
pub(crate) fn require_lost_entries(
    host: &dyn HostConnection,
    dir: &Path,
    view: &LedgerView,
) -> Result<(), CopyError> {
    let Some((term, size)) = lost_end(dir, view) else {
        return Ok(());
    };
    let has_enough = match host.entries(size, Duration::ZERO) {
        Ok(_) => true,
        Err(error) if error.code() == "entries.after" => false,
        Err(error) => return Err(error.into()),
    };
    // A majority chose where a later term continues.
    if has_enough || host.checkpoint()?.head().origin.term > term {
        return Ok(());
    }
    // The host needs what this replica does have, even if that is not everything.
    supply(host, dir, view);
    let detail = format!(
        "this replica had seen {size} entries before it was restored, and the server has fewer"
    );
    let hint = "wait for another replica to return them to the host; if nobody has them, run `althing join URL \
                --discard-history` here, and repeat what the group decided after the backup";
    Err(CopyError::coded("host.behind", detail, hint))
}

pub(crate) fn host_is_behind(at_host: u64, here: u64) -> CopyError {
    let detail = format!(
        "the server has only {at_host} of this replica's {here} entries; it may have been restored from a backup"
    );
    CopyError::coded("host.behind", detail, BEHIND_HINT)
}
