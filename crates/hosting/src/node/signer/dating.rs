//! Chooses the date of a new statement, and refuses to sign while the clock is known to be wrong.

use crate::node::{Node, NodeError};
use crate::protocol::codes;
use crate::protocol::role::{Admission, Reason};
use crate::replica::copy::check_offset;
use crate::store::installation::guards::has_replicas;
use crate::store::place;
use crate::time::{age, from_seconds, seconds};
use althing::authorization::Fault;
use althing::internal::side_files::ATTENDANT;
use althing::plan::Intent;
use althing::{Seconds, Timestamp};

impl Node {
    /// The date for a statement that this installation signs.
    ///
    /// # Errors
    /// If its clock is known to be wrong. A ballot dated far ahead would outrank the member's later ones. Also
    /// after a restore, until its peers have reported.
    pub fn signing_time(&self) -> Result<Timestamp, NodeError> {
        if self.local().has(Fault::Restored) {
            return Err(self.declined(Reason::Restored, &self.latest_view()?.state));
        }
        let now = self.ledger.now();
        if self.options.given_time.is_some() || self.options.is_offline {
            return Ok(now);
        }

        let Some(url) = place::followed_host(self.dir())? else {
            return match self.admission(&[])? {
                Admission::Refuse(Reason::Clock) => {
                    Err(self.declined(Reason::Clock, &self.latest_view()?.state))
                }
                _ => Ok(now),
            };
        };

        let local = self.local();
        if local.has(Fault::Unreachable) || local.has(Fault::LoginRefused) {
            return Ok(now);
        }

        let offset = self.host_clock_offset(&url)?;
        check_offset(offset)?;
        let now = self.ledger.now();
        Ok(match offset {
            // The host waits only a few seconds for a statement from its future.
            Some(offset @ ..-10) => from_seconds(seconds(now).saturating_add_signed(offset)),
            _ => now,
        })
    }

    /// As [`signing_time`](Node::signing_time), but falls back to this installation's clock where that would fail.
    /// Otherwise a host could prevent a stop by stating a different time.
    fn stop_time(&self) -> Result<Timestamp, NodeError> {
        let now = match self.signing_time() {
            Err(error)
                if error.code() == codes::CLOCK_SKEWED || error.reason() == Some(Reason::Clock) =>
            {
                self.ledger.now()
            }
            // A restore must not prevent a stop either: the peer that it waits for may be the reason for the stop.
            Err(error) if error.reason() == Some(Reason::Restored) => self.ledger.now(),
            time => time?,
        };
        // Date the stop after the last entry. With an earlier date, it could count as already lifted, or miss the
        // latest grant.
        match self.ledger.last_view() {
            Some(view) if !self.is_host() => Ok(now.max(view.state.now.next())),
            Some(view) if view.state.now > now && self.options.given_time.is_none() => {
                Ok(view.state.now.next())
            }
            _ => Ok(now),
        }
    }

    pub(super) fn time_for(&self, intent: &Intent) -> Result<Timestamp, NodeError> {
        self.check_given_time()?;
        if intent.is_stop() {
            self.stop_time()
        } else if intent.is_for_file && self.is_host() {
            // The host's clock is judged when the file is submitted.
            Ok(self.ledger.now())
        } else {
            self.signing_time()
        }
    }

    /// Returns whether the caller gave a time that is well past both the clock and the last entry.
    pub(super) fn is_dated_ahead(&self) -> bool {
        let (Some(given), Some(view)) = (self.options.given_time, self.ledger.last_view()) else {
            return false;
        };
        given
            > self
                .now()
                .max(view.state.now)
                .saturating_add(Seconds::FIVE_MINUTES)
    }

    /// Refuses a given time in the future, except for a rehearsal on a ledger that no other process or replica uses. An
    /// entry with that time would close the open votes, and no entry could follow until then.
    pub(in crate::node) fn check_given_time(&self) -> Result<(), NodeError> {
        if !self.is_dated_ahead() {
            return Ok(());
        }
        // A running server or wrapper keeps touching this file.
        let is_served = age(&ATTENDANT.path(self.dir()))
            .is_some_and(|age| age.as_secs() < Seconds::MINUTE.get());
        if self.is_host() && !is_served && !has_replicas(self.dir()) {
            return Ok(());
        }

        let reason = Reason::Guarded {
            code: "clock.given-ahead",
            hint: "leave --now out; `check --at` answers for a later time, and rehearsals need a ledger of their own",
        };
        Err(reason.because(
            "the given time is ahead of the clock: an entry with it would close the open votes, and halt this shared ledger until then",
        ))
    }
}
