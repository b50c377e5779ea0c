//! What a server does before its first answer, and for a host that can't reach it.

use crate::node::NodeError;
use crate::node::syncer::Syncer;
use crate::protocol::role::{Admission, Reason};
use althing::LedgerError;

impl Syncer {
    /// Examines the clock and the history before a server gives its first answer.
    pub(in crate::node) fn start_serving(&self) -> Result<(), NodeError> {
        self.writer.check_not_moved()?;
        let view = self.directory.ledger.view()?;
        self.writer.load_roster();
        self.peers.announce();

        if !self.directory.is_host() {
            return Ok(());
        }
        match self.writer.admission(&[])? {
            Admission::Refuse(reason) if !reason.is_temporary() => {
                Err(self.writer.declined(reason, &view.state))
            }
            // A server that is started on a copy begins to follow the host. The host's own directory never gets here,
            // whatever keys are given.
            Admission::Forward => match &view.state.host.url {
                Some(url) => self.writer.follow_winner(url.as_str()),
                None => Err(self.writer.declined(Reason::Copy, &view.state)),
            },
            _ => match (self.writer.write_deadlines(None), self.directory.pin()) {
                // Replicas can supply missing entries, but only to a running server.
                (_, Err(error))
                    if error.is_rollback()
                        && (self.directory.is_cache
                            || !self.writer.may_have_replicas(&view.state)) =>
                {
                    Err(error.into())
                }
                (Err(NodeError::Ledger(error)), _)
                    if matches!(*error, LedgerError::Behind | LedgerError::OtherHistory(_)) =>
                {
                    Ok(())
                }
                (written, _) => written,
            },
        }
    }

    /// Starts an exchange with a host that reports itself isolated, in case it can't open connections to the members'
    /// servers.
    pub(crate) fn reassure_host(&self) {
        if self.directory.is_announced()
            && !self.directory.is_host()
            && self.writer.isolation_of_host().is_some()
        {
            self.peers.exchange_with_followed();
        }
    }
}
