//! The limit that applies unless the operator sets one: an installation that has been out of touch for seven days
//! allows nothing.
//!
//! The operator's limit counts from the host's last signature. This one also counts the peers, because one dead host
//! must not stop everybody's models.

use chrono::{DateTime, Utc};

use super::{Authorizer, ISOLATION_HINT};
use crate::authorization::contacts::unless_future;
use crate::authorization::{Role, Unavailable};
use crate::values::codes;
use crate::values::time::format::duration;
use crate::values::time::{Seconds, Timestamp};

const LIMIT: Seconds = Seconds::days(7);

/// A replica that reaches nobody can't win a failover, which the usual hint suggests.
const REPLICA_HINT: &str = "restore the connection to the host or to the other members' servers; if the group has \
                            elected another host, run `althing join` with its address. In an emergency, `althing \
                            override --for 4h --reason TEXT` allows what was last approved";

#[doc(hidden)]
impl Authorizer {
    /// When this installation last would have heard of a revocation. `None` if it can't have missed one, or if the count
    /// has yet to begin.
    #[must_use]
    pub fn in_touch_at(&self) -> Option<Timestamp> {
        let contacts = &self.local.facts.contacts;
        let exchanges = &contacts.exchanges;
        let counts_from = match contacts.has_future_times(self.clock) {
            true => exchanges.set_back_at?,
            false => exchanges.counts_from.unwrap_or(Timestamp::EARLIEST),
        };

        // `EARLIEST` stands for a ledger whose dates are all in the future.
        let confirmed = self.confirmed.filter(|at| *at != Timestamp::EARLIEST);
        let synced_at = exchanges.synced_at.map(|at| unless_future(at, self.clock));
        let reached_at = match self.local.role {
            Role::Replica => {
                synced_at.max(exchanges.half_answered_at(&self.view.state, self.clock))
            }
            Role::ClusterNode => synced_at.max(confirmed),
            Role::Copy if exchanges.exported_entries >= Some(self.view.head.seq) => {
                Some(counts_from)
            }
            Role::Copy => synced_at.max(confirmed).max(self.local.copied_at),
            // A host has `confirmed` only if it reads a database.
            Role::Host if self.confirmed.is_none() => self.informed_at(),
            Role::Host => {
                let read_at = synced_at.max(confirmed);
                read_at.into_iter().chain(self.informed_at()).min()
            }
        }?;
        Some(reached_at.max(counts_from).min(self.clock))
    }

    /// Returns whether grants are unavailable until this installation gets in touch with the group.
    #[must_use]
    pub fn is_cut_off(&self) -> bool {
        self.unreadable.is_none()
            && self.override_until(self.clock).is_none()
            && self.cut_off_at().is_some_and(|end| self.clock > end)
    }

    /// The same authorizer without the limit, for describing a copy to an auditor. Never decide a request with it.
    #[must_use]
    pub fn ignoring_cut_off(&self) -> Self {
        let mut unlimited = self.clone();
        unlimited.ignores_cut_off = true;
        unlimited
    }

    /// The last time at which grants are available without another contact. `None` if the operator has set a limit.
    pub(in crate::authorization) fn cut_off_at(&self) -> Option<Timestamp> {
        if self.local.max_staleness.is_some() || self.ignores_cut_off {
            return None;
        }
        Some(self.in_touch_at()?.saturating_add(LIMIT))
    }

    pub(super) fn check_in_touch(&self, at: Timestamp) -> Result<(), Unavailable> {
        if self.cut_off_at().is_none_or(|end| at <= end) {
            return Ok(());
        }
        let Some(since) = self.in_touch_at() else {
            return Ok(());
        };

        let mut message = format!(
            "this installation was last in touch with the group at {}, and allows nothing more than {} after that",
            to_the_minute(since),
            duration(LIMIT)
        );
        let mut hint = match self.local.role {
            Role::Replica => REPLICA_HINT,
            _ => self.staleness_hint(),
        };
        if self.local.role == Role::Host && self.informed_at().is_some_and(|it| it <= since) {
            message = format!("{message}; {}", self.isolation(since, at));
            hint = ISOLATION_HINT;
        }
        Err(Unavailable::new(codes::HOST_SILENT, message, hint))
    }
}

pub(in crate::authorization) fn to_the_minute(at: Timestamp) -> String {
    let instant = DateTime::<Utc>::from(at);
    instant.format("%Y-%m-%d %H:%M UTC").to_string()
}
