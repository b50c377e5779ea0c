//! Delivering the statements that the ledger does not show yet.

use super::{CopyStatus, LedgerCopy, cosign};
use crate::connection::HostConnection;
use crate::error::CopyError;
use crate::fate::{self, Fate};
use crate::machine_key::MachineKey;
use crate::place::Lock;
use crate::stops::Pool;
use crate::time::from_seconds;
use crate::{dropped, outbox};
use althing::side_files::{DROPPED, PENDING_STOPS};
use althing::{Command, State, Timestamp};

/// The time by which to judge statements. A fast local clock must not make an open vote look closed.
pub(super) fn host_time(status: &CopyStatus, now: Timestamp) -> Timestamp {
    let signed = cosign::host_time(&status.checkpoint, &status.view.state);
    signed.map_or(now, |signed| now.min(from_seconds(signed + 1)))
}

impl LedgerCopy {
    /// Returns whether a current member's key is here. Others can't log in to deliver anything.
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
        for command in self.reconcile(host_time(status, now), now)? {
            match host.submit(&command) {
                Ok(_) => was_accepted = true,
                // The host's word discards nothing, and one statement that it turns down must not hold up the others.
                Err(error) if error.is_refusal() && !error.is_login_refused() => {}
                Err(error) => {
                    failure = Some(error);
                    break;
                }
            }
        }
        match failure {
            Some(error) if !was_accepted => Err(CopyError::Kept(error)),
            _ => Ok(was_accepted),
        }
    }

    /// Forgets what is recorded, and notes what never will be. Returns what to send, in order. `now` is the time that
    /// the host has reached, and `clock` this machine's.
    pub(crate) fn reconcile(
        &mut self,
        now: Timestamp,
        clock: Timestamp,
    ) -> Result<Vec<Command>, CopyError> {
        if outbox::sent(&self.dir)?.is_empty()
            && !DROPPED.exists(&self.dir)
            && !PENDING_STOPS.exists(&self.dir)
        {
            return Ok(Vec::new());
        }
        // The state is read under the lock, so that a history switch can't come in between.
        let _lock = Lock::side_files(&self.dir)?;
        let state = self.current()?.state;
        let all = outbox::in_term(&self.dir, state.term, now)?;
        let mut queue = dropped::reconcile(&self.dir, &state, now)?;
        let own: Vec<_> = all.iter().map(|sent| sent.command.clone()).collect();
        let pool = Pool::update_locked(&self.dir, &state, clock, |pool| {
            pool.admit(&own, &state, clock)
        });
        let (mut pooled, held_back) = (pool.to_send(&state, clock), pool.held_back(&state, clock));
        if !pooled.is_empty() && !self.is_member(&state) {
            pooled.clear();
        }
        for command in &pooled {
            if !queue.contains(command)
                && matches!(fate::of(command, now, &queue, &state, now), Fate::Awaited)
            {
                queue.push(command.clone());
            }
        }
        let mut kept = Vec::new();
        for sent in &all {
            let fate = fate::of(&sent.command, sent.sent_at, &queue, &state, now);
            let held = fate::proposal_of(&sent.command).and_then(|hash| held_back.get(&hash));
            let held = held.filter(|_| matches!(fate, Fate::Awaited | Fate::Lost(_)));
            match held.map_or(fate, |reason| Fate::Lost((*reason).to_owned())) {
                Fate::Recorded => continue,
                Fate::Lost(reason) => {
                    dropped::add_lost(&self.dir, &sent.command, &reason, now)?;
                    continue;
                }
                Fate::Awaited if !queue.contains(&sent.command) => queue.push(sent.command.clone()),
                Fate::Awaited | Fate::Deferred | Fate::Missing => {}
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
