//! A node whose files are a cache of a database: its first start, and the statements that the database has not taken
//! yet. The [`Ledger`] reads the database.

use std::slice;

use super::{Node, NodeError};
use crate::protocol::codes;
use crate::protocol::role::Reason;
use crate::replica::Replica;
use crate::store::statements::sent;
use althing::storage::Upstream;
use althing::{Command, Ledger, LedgerError, Timestamp};

/// Fetches the ledger if the cache has no entries yet. Returns whether it did.
pub(super) fn fill_empty_cache(
    replica: &mut Replica,
    database: &dyn Upstream,
) -> Result<bool, NodeError> {
    if replica.copy.existing()?.is_some() {
        return Ok(false);
    }

    if let Err(error) = database.check() {
        let reason = Reason::Guarded {
            code: error.code(),
            hint: "the first start needs the database: check that it is reachable, and that `althing init` or `althing import` has put a ledger there",
        };
        return Err(reason.because(error));
    }
    let files = replica.copy.files();
    let fetched = files.refresh_from(database, None, replica.settings.wait);
    fetched.map_err(LedgerError::from)?;

    if replica.copy.existing()?.is_some() {
        return Ok(true);
    }
    let reason = Reason::Guarded {
        code: codes::LEDGER_NOT_FOUND,
        hint: "found a group there with `althing init`, or copy a ledger there with `althing import`",
    };
    Err(reason.because(format!("{} has no ledger yet", database.name())))
}

/// Until the database has been read, a cache is only known to be complete up to its last entry.
pub(super) fn date_cache_by_last_entry(ledger: &Ledger) {
    let complete_at = match ledger.last_view() {
        Some(view) if view.state.now <= ledger.now() => view.state.now,
        // A date in the future proves nothing.
        _ => Timestamp::EARLIEST,
    };
    ledger.date_cache(complete_at);
}

impl Node {
    /// Fetches the database's new entries, if there is a database. The outcome shows in the node's health.
    pub(crate) fn read_database(&self) -> Result<(), NodeError> {
        if !self.is_cache || self.options.is_offline {
            return Ok(());
        }
        match self.ledger.read_database() {
            // After a failover to another member, this directory follows the new host, and the database falls behind.
            Err(_) if !self.is_host() => Ok(()),
            read => Ok(read?),
        }
    }

    /// Fetches what other machines have written since the last poll, unless that would only wait for a database that is
    /// known to be down.
    pub(super) fn catch_up_with_database(&self) {
        if self.ledger.database_outage().is_none() {
            // The caller goes on with the cache, and the health reports the failure.
            let _ = self.read_database();
        }
    }

    /// Returns whether this is a command, a wrapper or a program that reaches the ledger through its database. Like a
    /// replica, it has to deliver its statements itself.
    pub(super) fn is_database_client(&self) -> bool {
        self.is_cache && self.server.is_none() && self.is_host()
    }

    /// Delivers the statements that are kept in this directory because the database, or the host's server, could not
    /// take them.
    ///
    /// # Errors
    /// If they still can't be recorded.
    pub(super) fn deliver_kept(&self) -> Result<(), NodeError> {
        if !self.is_database_client() || self.options.is_offline {
            return Ok(());
        }
        for command in self.kept_statements()? {
            match self.submit(slice::from_ref(&command)) {
                Err(error) if error.is_kept() => return Err(error),
                // The queue reports a refused statement as lost, and it must not hold up the others.
                _ => {}
            }
        }
        // This removes the recorded ones from the outbox.
        self.kept_statements().map(drop)
    }

    /// The statements in the outbox that can still be recorded, in order.
    fn kept_statements(&self) -> Result<Vec<Command>, NodeError> {
        let outbox = sent(self.dir())?;
        if outbox.is_empty() {
            return Ok(Vec::new());
        }
        let now = self.ledger.now();
        let mut outgoing = self.with(&mut self.replica(), |replica| {
            replica.copy.reconcile(now, now)
        })?;
        outgoing.retain(|command| outbox.iter().any(|kept| kept.command == *command));
        Ok(outgoing)
    }
}
