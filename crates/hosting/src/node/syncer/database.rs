//! A node whose files are a cache of a database: its first start, and the statements that the database has not taken
//! yet. The [`Ledger`] reads the database.

use crate::error::CopyError;
use crate::node::NodeError;
use crate::node::syncer::Syncer;
use crate::protocol::codes;
use crate::protocol::role::Reason;
use crate::replica::Replica;
use althing::authorization::Fault;
use althing::storage::Upstream;
use althing::{Ledger, LedgerError, Timestamp};

/// Fetches the ledger if the cache has never been complete. Returns whether it did.
pub(in crate::node) fn fill_empty_cache(
    replica: &mut Replica,
    database: &dyn Upstream,
) -> Result<bool, NodeError> {
    let local = replica.copy.local();
    if let Some(view) = replica.copy.existing()?
        && !local.is_unfinished(view.head.seq)
    {
        return Ok(false);
    }

    if let Err(error) = database.check() {
        let reason = Reason::Guarded {
            code: error.code(),
            hint: "the first start needs the database: check that it is reachable, and has a ledger; on PostgreSQL, `althing init` or `althing import` puts one there",
        };
        return Err(reason.because(error));
    }
    let fetched = local.fill_cache(database, replica.settings.wait);
    fetched.map_err(LedgerError::from)?;

    if replica.copy.existing()?.is_some() {
        return Ok(true);
    }
    let reason = Reason::Guarded {
        code: codes::LEDGER_NOT_FOUND,
        hint: "store the signed founding as its first row with `Upstream::append`; on PostgreSQL, run `althing init` or `althing import`",
    };
    Err(reason.because(format!("{} has no ledger yet", database.name())))
}

/// Says how to recover if `error` is that the cache has an entry which replay refuses. That entry stays in the cache,
/// because it keeps a restarted node from answering.
pub(in crate::node) fn explain_refused_row(error: NodeError) -> NodeError {
    let cause = match &error {
        NodeError::Ledger(cause) => cause.as_ref(),
        NodeError::Copy(CopyError::Ledger(cause)) => cause,
        _ => return error,
    };
    let LedgerError::Replay(refusal) = cause else {
        return error;
    };

    let hint = if refusal.problem.is_of_a_newer_version() {
        Fault::UpgradeRequired.hint()
    } else {
        "if the store has that entry, remove its row and all later ones. Then rebuild the cache: close the node, delete \
         only the folder `ledger` inside its directory, and open it again (on the command line, `althing verify --forget`)"
    };
    let code = refusal.code();
    Reason::Guarded { code, hint }
        .because(format!("the store's cache can't be replayed: {refusal}"))
}

/// Until the database has been read, a cache is only known to be complete up to its last entry.
pub(in crate::node) fn date_cache_by_last_entry(ledger: &Ledger) {
    let complete_at = match ledger.last_view() {
        Some(view) if view.state.now <= ledger.now() => view.state.now,
        // A date in the future proves nothing.
        _ => Timestamp::EARLIEST,
    };
    ledger.date_cache(complete_at);
}

impl Syncer {
    /// Fails if the cache has an entry that replay refuses. Fetching a row verifies only its hash chain.
    pub(crate) fn check_cache(&self) -> Result<(), NodeError> {
        if !self.directory.is_cache {
            return Ok(());
        }
        match self.directory.ledger.view() {
            Err(error) if matches!(*error, LedgerError::Replay(_)) => {
                Err(explain_refused_row(error.into()))
            }
            // The read and the health report any other failure.
            _ => Ok(()),
        }
    }
}
