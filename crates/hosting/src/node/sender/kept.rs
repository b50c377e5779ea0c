//! The statements that wait in the outbox of a database's client.

use std::slice;

use crate::node::NodeError;
use crate::node::sender::Sender;
use crate::store::statements::sent;
use althing::Command;

impl Sender {
    /// The statements in the outbox that can still be recorded, in order.
    fn kept_statements(&self) -> Result<Vec<Command>, NodeError> {
        let outbox = sent(self.directory.dir())?;
        if outbox.is_empty() {
            return Ok(Vec::new());
        }
        let now = self.directory.ledger.now();
        let mut outgoing = self
            .directory
            .with(&mut self.directory.replica(), |replica| {
                replica.copy.reconcile(now, now)
            })?;
        outgoing.retain(|command| outbox.iter().any(|kept| kept.command == *command));
        Ok(outgoing)
    }

    /// Delivers the statements that are kept in this directory because the database, or the host's server, could not
    /// take them.
    ///
    /// # Errors
    /// If they still can't be recorded.
    pub(in crate::node) fn deliver_kept(&self) -> Result<(), NodeError> {
        if !self.directory.situation().is_database_client() || self.directory.options.is_offline {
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
}
