//! Sending new statements to the host.
//!
//! A statement leaves the outbox only when this replica's own ledger shows it or its own rules refuse it. The host's
//! reply alone never removes a statement, because the host is not trusted.

use std::slice;

use super::{CopyStatus, LedgerCopy, resend};
use crate::error::CopyError;
use crate::history;
use crate::local_error::LocalError;
use crate::protocol::codes;
use crate::protocol::facts::Facts;
use crate::protocol::statements::{StatementProspect, is_recorded, prospect};
use crate::store::place;
use crate::store::queue;
use crate::transport::connection::{HostConnection, HostError};
use althing::{Command, Entry, Timestamp};

/// The entries that followed from one statement, or why there are none.
pub(crate) type SubmitResult = Result<Vec<Entry>, CopyError>;

impl LedgerCopy {
    /// Submits a statement to the host, and returns the entries that it produced.
    ///
    /// # Errors
    /// [`CopyError`]; `host.kept` if the host could not be reached, or could not write.
    pub fn submit(
        &mut self,
        host: &dyn HostConnection,
        command: &Command,
        now: Timestamp,
    ) -> Result<(CopyStatus, Vec<Entry>), CopyError> {
        let (status, mut outcomes) = self.submit_each(host, slice::from_ref(command), now)?;
        Ok((status, outcomes.pop().transpose()?.unwrap_or_default()))
    }

    /// Stores all statements before it sends the first, so that no failure separates a proposal from its ballot.
    pub(crate) fn submit_each(
        &mut self,
        host: &dyn HostConnection,
        commands: &[Command],
        now: Timestamp,
    ) -> Result<(CopyStatus, Vec<SubmitResult>), CopyError> {
        let before = self.existing()?;
        let term = before.as_ref().map_or(0, |view| view.state.term);
        let known = before.map_or(0, |view| view.head.seq);
        queue::change(&self.dir, |queue| queue.accept(commands, term, now))?;

        let mut replies = Vec::new();
        for command in commands {
            replies.push(match host.submit(command) {
                Ok(numbers) => Ok(Ok(numbers)),
                Err(error) if !error.is_refusal() => return Err(CopyError::kept(error)),
                Err(refusal) => match self.confirms_refusal(host, command, known, now) {
                    Ok(true) => Err(refusal),
                    Ok(false) => Ok(Err(refusal)),
                    Err(_) => return Err(CopyError::kept(refusal)),
                },
            });
        }

        let status = self.refresh_after_submitting(host, now)?;
        let outcome =
            |(command, reply): (&Command, Result<Result<Vec<u64>, HostError>, HostError>)| {
                let is_waiting = status.missing.iter().any(|sent| sent.command == *command);
                match reply? {
                    Err(refusal) if is_waiting || !is_recorded(command, &status.view.state) => {
                        Err(CopyError::kept(refusal))
                    }
                    Ok(_) if is_waiting => Err(CopyError::Dropped),
                    numbers => {
                        let numbers = numbers.unwrap_or_default();
                        if numbers.is_empty() {
                            // Another process that shares the outbox may have delivered it first.
                            return Ok(history::entries_of(&self.files(), command, known));
                        }
                        Ok(numbers
                            .into_iter()
                            .filter_map(|seq| history::entry(&self.files(), seq))
                            .collect())
                    }
                }
            };
        let outcomes = commands.iter().zip(replies).map(outcome).collect();
        Ok((status, outcomes))
    }

    /// Returns whether the local rules also refuse a statement that the host refused, and if so removes it from the
    /// outbox. A statement that was recorded after entry `known` does not count as refused, although the rules refuse a
    /// key rotation once it is recorded.
    fn confirms_refusal(
        &mut self,
        host: &dyn HostConnection,
        command: &Command,
        known: u64,
        now: Timestamp,
    ) -> Result<bool, CopyError> {
        let status = self.pull_and_cosign(host, now)?.status;
        if !history::entries_of(&self.files(), command, known).is_empty() {
            return Ok(false);
        }

        let facts = Facts::new(&status.view.state, now);
        let queue = queue::load(&self.dir);
        let at_host = facts.at(resend::host_time(&status, now));
        let prospect = prospect(command, now, &queue.recordable_stops(facts), at_host);
        let is_refused = !matches!(
            prospect,
            StatementProspect::Awaited | StatementProspect::Deferred
        ) || queue.objection(command, facts).is_some();

        if is_refused {
            queue::change(&self.dir, |queue| queue.answered(command))?;
        }
        Ok(is_refused)
    }

    fn refresh_after_submitting(
        &mut self,
        host: &dyn HostConnection,
        now: Timestamp,
    ) -> Result<CopyStatus, CopyError> {
        match self.refresh(host, now) {
            Ok(synced) => Ok(synced.status),
            // The statement may have replaced the host's own key. That must not read as a refusal.
            Err(CopyError::Host(error)) if error.code() == codes::KEY_NO_MEMBER => {
                Err(LocalError::HostCannotSign.into())
            }
            // The vote that removes this member is recorded although nothing can be fetched after it.
            Err(error) if error.code() == codes::REPLICA_REMOVED => self.last_status().ok_or(error),
            // The statements stay in the outbox until the replica shows them.
            Err(error @ (CopyError::Host(_) | CopyError::Local(_))) => Err(CopyError::kept(error)),
            Err(error) => Err(error),
        }
    }

    fn last_status(&self) -> Option<CopyStatus> {
        Some(CopyStatus {
            view: self.view.clone()?,
            checkpoint: place::known_checkpoint(&self.dir)?,
            missing: Vec::new(),
        })
    }
}
