//! The two files of the queue's statements: the outbox for those that wait, and a list of those that were dropped.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::protocol::queue::{QueueStatus, Queued};
use crate::protocol::statements::{describe, is_anchor};
use althing::internal::side_files::{DROPPED, OUTBOX};
use althing::{Command, State, Timestamp};

/// A statement that was sent to the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SentStatement {
    /// The statement.
    pub command: Command,
    /// When it was first sent.
    pub sent_at: Timestamp,
}

impl SentStatement {
    /// Returns whether it is an anchor. Those wait after every restart of the host, and need nobody's attention.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_anchor(&self) -> bool {
        is_anchor(&self.command)
    }
}

/// A signed statement that the ledger does not show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DroppedStatement {
    command: Command,
    since: Timestamp,
    /// Why it needs a new signature; `None` while it is being resent.
    lost: Option<String>,
}

impl DroppedStatement {
    /// The statement.
    #[must_use]
    pub const fn command(&self) -> &Command {
        &self.command
    }

    /// Says who signed what, and what happens next.
    #[must_use]
    pub fn describe(&self, state: &State) -> String {
        let what = describe(&self.command, state);
        match &self.lost {
            Some(reason) => format!("{what} was lost and needs a new signature: {reason}"),
            None => format!("{what} is missing from the host's new history and is being resent"),
        }
    }
}

/// The statements that the replica in a directory has sent, and that are not known to be recorded.
///
/// # Errors
/// If they can't be read.
pub fn sent(dir: &Path) -> io::Result<Vec<SentStatement>> {
    Ok(OUTBOX.load(dir)?.unwrap_or_default())
}

/// The statements that the replica in `dir` is resending after a failover, or has given up on.
///
/// # Errors
/// If the list can't be read.
pub fn dropped_statements(dir: &Path) -> io::Result<Vec<DroppedStatement>> {
    Ok(DROPPED.load(dir)?.unwrap_or_default())
}

/// The content of both files.
#[derive(Debug, Default)]
pub(super) struct StatementFiles {
    pub(super) outbox: Vec<SentStatement>,
    pub(super) dropped: Vec<DroppedStatement>,
}

impl StatementFiles {
    pub(super) fn of(statements: &[Queued]) -> Self {
        let mut files = Self::default();
        for queued in statements {
            let command = queued.command.clone();
            let lost = match &queued.status {
                QueueStatus::Waiting => {
                    let sent_at = queued.since;
                    files.outbox.push(SentStatement { command, sent_at });
                    continue;
                }
                QueueStatus::Resending => None,
                QueueStatus::Lost(reason) => Some(reason.clone()),
            };
            files.dropped.push(DroppedStatement {
                command,
                since: queued.since,
                lost,
            });
        }
        files
    }

    pub(super) fn statements(&self) -> Vec<Queued> {
        let dropped = self.dropped.iter().map(|dropped| Queued {
            command: dropped.command.clone(),
            since: dropped.since,
            status: dropped
                .lost
                .clone()
                .map_or(QueueStatus::Resending, QueueStatus::Lost),
        });
        let waiting = self.outbox.iter().map(|sent| Queued {
            command: sent.command.clone(),
            since: sent.sent_at,
            status: QueueStatus::Waiting,
        });
        dropped.chain(waiting).collect()
    }
}
