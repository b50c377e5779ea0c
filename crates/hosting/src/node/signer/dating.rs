//! Chooses the date of a new statement, and refuses to sign while the clock is known to be wrong.

use crate::node::NodeError;
use crate::node::signer::Signer;
use crate::protocol::codes;
use crate::protocol::role::{Admission, Reason};
use crate::replica::copy::check_offset;
use crate::store::place;
use crate::time::{from_seconds, seconds};
use althing::Timestamp;
use althing::authorization::Fault;
use althing::plan::Intent;

impl Signer {
    pub(in crate::node) fn signing_time(&self) -> Result<Timestamp, NodeError> {
        if self.directory.local().has(Fault::Restored) {
            return Err(self
                .writer
                .declined(Reason::Restored, &self.directory.latest_view()?.state));
        }
        let now = self.directory.ledger.now();
        if self.directory.options.given_time.is_some() || self.directory.options.is_offline {
            return Ok(now);
        }

        let Some(url) = place::followed_host(self.directory.dir())? else {
            return match self.writer.admission(&[])? {
                Admission::Refuse(Reason::Clock) => Err(self
                    .writer
                    .declined(Reason::Clock, &self.directory.latest_view()?.state)),
                _ => Ok(now),
            };
        };

        let local = self.directory.local();
        if local.has(Fault::Unreachable) || local.has(Fault::LoginRefused) {
            return Ok(now);
        }

        let offset = self.directory.host_clock_offset(&url)?;
        check_offset(offset)?;
        let now = self.directory.ledger.now();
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
                self.directory.ledger.now()
            }
            // A restore must not prevent a stop either: the peer that it waits for may be the reason for the stop.
            Err(error) if error.reason() == Some(Reason::Restored) => self.directory.ledger.now(),
            time => time?,
        };
        // Date the stop after the last entry. With an earlier date, it could count as already lifted, or miss the
        // latest grant.
        match self.directory.ledger.last_view() {
            Some(view) if !self.directory.is_host() => Ok(now.max(view.state.now.next())),
            Some(view) if view.state.now > now && self.directory.options.given_time.is_none() => {
                Ok(view.state.now.next())
            }
            _ => Ok(now),
        }
    }

    pub(super) fn time_for(&self, intent: &Intent) -> Result<Timestamp, NodeError> {
        self.directory.check_given_time()?;
        if intent.is_stop() {
            self.stop_time()
        } else if intent.is_for_file && self.directory.is_host() {
            // The host's clock is judged when the file is submitted.
            Ok(self.directory.ledger.now())
        } else {
            self.signing_time()
        }
    }
}
