//! Delivering the statements that the ledger does not show yet.

use super::{CopyStatus, LedgerCopy, cosign};
use crate::error::CopyError;
use crate::machine_key::MachineKey;
use crate::protocol::facts::Facts;
use crate::protocol::statements::{is_anchor, is_recorded};
use crate::store::place::Lock;
use crate::store::queue::{StoredQueue, has_stops};
use crate::store::statements::sent;
use crate::time::from_seconds;
use crate::transport::connection::HostConnection;
use althing::internal::side_files::DROPPED;
use althing::{Command, State, Timestamp};

/// The time by which to judge statements. A fast local clock must not make an open vote look closed.
pub(super) fn host_time(status: &CopyStatus, now: Timestamp) -> Timestamp {
    let signed = cosign::host_time(&status.checkpoint, &status.view.state);
    signed.map_or(now, |signed| now.min(from_seconds(signed + 1)))
}

impl LedgerCopy {
    /// Returns whether a current member's key is here. Without one, a replica can't log in to deliver statements.
    pub(super) fn is_member(&self, state: &State) -> bool {
        let stored = |keys| matches!(MachineKey::of_member(keys, state), Ok(Some(_)));
        self.key.is_some() || self.keys.as_ref().is_some_and(stored)
    }

    /// Sends everything that could still be recorded. Returns whether the host accepted any of it.
    pub(super) fn resend(
        &mut self,
        host: &dyn HostConnection,
        status: &CopyStatus,
        now: Timestamp,
    ) -> Result<bool, CopyError> {
        let (mut was_accepted, mut failure) = (false, None);
        let mut is_holding_anchors = false;
        for command in self.reconcile(host_time(status, now), now)? {
            // A later anchor must not overtake an earlier one, which it would supersede.
            if is_holding_anchors && is_anchor(&command) {
                continue;
            }
            if self
                .view
                .as_ref()
                .is_some_and(|view| is_recorded(&command, &view.state))
            {
                continue;
            }
            match host.submit(&command) {
                Ok(entries) => {
                    was_accepted = true;
                    if entries.is_empty() {
                        // Someone else has delivered it, and probably the rest. The caller's fetch reports a failure.
                        let _ = self.fetch(host);
                    }
                }
                // A refused statement stays queued, because the host is not trusted, and must not hold up the others.
                Err(error) if error.is_refusal() && !error.is_login_refused() => {}
                // A host that has just started may hold anchors back for a day. The status warns after a week.
                Err(error) if is_anchor(&command) && !error.is_login_refused() => {
                    is_holding_anchors = true
                }
                Err(error) => {
                    failure = Some(error);
                    break;
                }
            }
        }
        match failure {
            Some(error) if !was_accepted => Err(CopyError::kept(error)),
            _ => Ok(was_accepted),
        }
    }

    /// Removes the recorded statements from the queue, marks those that can never be recorded as lost, and returns the
    /// statements to send, in order. `host_time` is the time that the host has reached, and `now` is this machine's.
    pub(crate) fn reconcile(
        &mut self,
        host_time: Timestamp,
        now: Timestamp,
    ) -> Result<Vec<Command>, CopyError> {
        let dir = self.dir.clone();
        let is_empty = sent(&dir)?.is_empty() && !DROPPED.exists(&dir);
        if is_empty && !has_stops(&dir, &self.current()?.state) {
            return Ok(Vec::new());
        }

        // The state is read under the lock, so that a history switch can't come in between.
        let _lock = Lock::side_files(&dir)?;
        let state = self.current()?.state;
        let facts = Facts::new(&state, now);
        let mut stored = StoredQueue::open(&dir);
        stored.queue.receive(&[], &[], facts);
        stored.settle_stops(facts);
        stored.check_readable()?;

        let mut outgoing = stored.queue.reconcile(facts, host_time);
        let is_own = |command: &Command| {
            let mut own = stored.queue.statements.iter();
            own.any(|queued| queued.command == *command)
        };
        if !outgoing.iter().all(is_own) && !self.is_member(&state) {
            outgoing.retain(is_own);
        }

        stored.save_statements()?;
        Ok(outgoing)
    }
}
