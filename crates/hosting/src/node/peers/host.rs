//! Fetches the host's new entries.

use std::sync::atomic::Ordering::SeqCst;

use crate::error::CopyError;
use crate::node::NodeError;
use crate::node::peers::Peers;
use crate::replica::Replica;

/// A sync that fetched and verified everything.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct SyncReport {
    /// Why this member did not cosign, or could not deliver its statements.
    pub warning: Option<NodeError>,
    /// True if a failover replaced this replica's last entries. See [`dropped_statements`](crate::dropped_statements).
    pub has_switched: bool,
}

impl Peers {
    pub(in crate::node) fn sync_host(
        &self,
        replica: &mut Replica,
    ) -> Result<SyncReport, NodeError> {
        // After a move, this key cosigns on another machine, with another journal.
        self.writer.check_not_moved()?;
        Ok(self.directory.with(replica, |replica| {
            let synced = replica.sync(self.directory.now());
            self.is_host_waiting.store(replica.is_host_waiting, SeqCst);
            let mut warning = match synced {
                Ok(synced) => {
                    self.note_success();
                    synced.warning
                }
                Err(error) if is_cut_short(replica, &error) => None,
                Err(error) => return Err(error),
            };
            warning.take_if(|warning| is_cut_short(replica, warning));
            if let Some((url, host)) = &replica.connection {
                self.directory.note_host_clock(url, host);
            }
            Ok(SyncReport {
                warning: warning.map(NodeError::from),
                has_switched: replica.copy.has_switched,
            })
        })?)
    }
}

/// Returns whether `error` only says that a stop has waited long enough for a [slow host](crate::node::peers::slow_host).
fn is_cut_short(replica: &Replica, error: &CopyError) -> bool {
    let connection = replica.connection.as_ref();
    replica.settings.allowance.is_some()
        && error.is_unreachable()
        && connection.is_some_and(|(_, host)| host.has_given_up())
}
