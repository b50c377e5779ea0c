//! Delivering the statements that the ledger does not show yet.

use super::{CopyStatus, LedgerCopy, cosign};
use crate::fate::{self, Fate};
use crate::outbox::{self, SentStatement};
use crate::place::Lock;
use crate::time::from_seconds;
use crate::{CopyError, HostConnection, dropped};
use althing::{Command, Timestamp};

/// The time by which to judge statements. A fast local clock must not make an open vote look closed.
pub(super) fn host_time(status: &CopyStatus, now: Timestamp) -> Timestamp {
    let signed = cosign::host_time(&status.checkpoint, &status.view.state);
    signed.map_or(now, |signed| now.min(from_seconds(signed + 1)))
}

impl LedgerCopy {
    /// Makes statements durable before they are sent.
    pub(crate) fn enqueue(
        &mut self,
        commands: &[Command],
        now: Timestamp,
    ) -> Result<(), CopyError> {
        let term = self.existing()?.map_or(0, |view| view.state.term);
        let _lock = Lock::side_files(&self.dir)?;
        let mut sent = outbox::in_term(&self.dir, term, now)?;
        for command in commands {
            sent.retain(|earlier| !fate::is_replaced(&earlier.command, command));
            sent.push(SentStatement {
                command: command.clone(),
                sent_at: now,
            });
        }
        outbox::set_term(&self.dir, term)?;
        Ok(outbox::keep(&self.dir, &sent)?)
    }

    /// Sends everything that could still be recorded. Returns whether the host accepted any of it.
    pub(super) fn resend(
        &mut self,
        host: &dyn HostConnection,
        status: &CopyStatus,
        now: Timestamp,
    ) -> Result<bool, CopyError> {
        let (mut was_accepted, mut failure) = (false, None);
        for command in self.reconcile(host_time(status, now))? {
            match host.submit(&command) {
                Ok(_) => was_accepted = true,
                // One statement that is dated ahead must not hold up the others.
                Err(error) if error.code() == "statement.future" => failure = Some(error),
                Err(error) if error.is_transient() => {
                    failure = Some(error);
                    break;
                }
                // The host's word discards nothing: the local ledger shows whether the rules refuse it.
                Err(_) => {}
            }
        }
        match failure {
            Some(error) if !was_accepted => Err(CopyError::Kept(error)),
            _ => Ok(was_accepted),
        }
    }

    /// Forgets what is recorded, and notes what never will be. Returns what to send, in order.
    pub(crate) fn reconcile(&mut self, now: Timestamp) -> Result<Vec<Command>, CopyError> {
        if outbox::sent(&self.dir)?.is_empty() && !dropped::exist(&self.dir) {
            return Ok(Vec::new());
        }
        // The state is read under the lock, so that a history switch can't come in between.
        let _lock = Lock::side_files(&self.dir)?;
        let state = self.current()?.state;
        let all = outbox::in_term(&self.dir, state.term, now)?;
        let mut queue = dropped::reconcile(&self.dir, &state, now)?;
        let mut kept = Vec::new();
        for sent in &all {
            match fate::of(&sent.command, sent.sent_at, &queue, &state, now) {
                Fate::Recorded => continue,
                Fate::Lost(reason) => {
                    dropped::add_lost(&self.dir, &sent.command, &reason, now)?;
                    continue;
                }
                Fate::Awaited => queue.push(sent.command.clone()),
                Fate::Missing => {}
            }
            kept.push(sent.clone());
        }
        if kept != all {
            outbox::keep(&self.dir, &kept)?;
        }
        fate::stops_first(&mut queue, &state);
        Ok(queue)
    }
}
