//! Whether a host has heard from enough members' servers to know of every revocation.
//!
//! The members' servers can complete a revocation without the host, so the host's ledger alone does not prove that
//! there is none. Only members that have announced an address count. Otherwise a closed laptop could stop everyone's
//! models.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{CLOCK_TOLERANCE, Exchanges, Role};
use crate::rules::State;
use crate::storage::side_files::CONTACTS;
use crate::values::id::NodeId;
use crate::values::time::{Seconds, Timestamp};

/// An installation's last contacts with the group, by this machine's clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contacts {
    /// The term of `servers` and `inherited`. They are ignored in any other term.
    pub term: u64,
    /// On the host: each other member with an announced address.
    pub servers: BTreeMap<NodeId, Timestamp>,
    /// On the host: the strictest freshness limit of any grant, so that a health report need not read all grants.
    pub strictest: Option<Seconds>,
    /// On a replica whose host is overdue: that host's [`informed_at`](Self::informed_at).
    pub inherited: Option<Timestamp>,
    /// What the limit for an installation that is cut off counts from.
    #[serde(default)]
    pub exchanges: Exchanges,
}

impl Contacts {
    /// Reads the contacts in a ledger directory. A damaged file reads as empty, and is rewritten by the next poll.
    #[must_use]
    pub fn load(dir: &Path) -> Self {
        CONTACTS.load(dir).ok().flatten().unwrap_or_default()
    }

    /// Notes that a copy with this many entries has every decision up to `at`.
    pub fn date_copy(&mut self, entries: u64, at: Timestamp) {
        self.exchanges.exported_entries = Some(entries);
        self.exchanges.counts_from = self.exchanges.counts_from.max(Some(at));
    }

    /// Returns whether the clock has been set back since a time was stored.
    pub(super) fn has_future_times(&self, now: Timestamp) -> bool {
        let exchanges = &self.exchanges;
        let mut times = self
            .servers
            .values()
            .chain(exchanges.peers.values())
            .chain(&exchanges.synced_at)
            .chain(&exchanges.counts_from);
        times.any(|at| is_future(*at, now))
    }

    /// If the clock has been set back, restarts the count of the days out of touch. The times that are now in the future
    /// stay for a day, because this clock may be the one that is wrong.
    pub fn review_clock(&mut self, now: Timestamp) {
        if !self.has_future_times(now) {
            self.exchanges.set_back_at = None;
            return;
        }
        let set_back_at = self.exchanges.set_back_at.map_or(now, |at| at.min(now));
        self.exchanges.set_back_at = Some(set_back_at);
        if now < set_back_at.saturating_add(Seconds::DAY) {
            return;
        }

        let exchanges = &mut self.exchanges;
        let times = self
            .servers
            .values_mut()
            .chain(exchanges.peers.values_mut());
        for at in times.chain(&mut exchanges.synced_at) {
            *at = unless_future(*at, now);
        }
        exchanges.counts_from = exchanges.set_back_at.take();
    }

    /// The time since which servers with enough weight to revoke have all gone unheard. `None` if there are no such
    /// servers.
    #[must_use]
    pub fn informed_at(&self, role: Role, state: &State, now: Timestamp) -> Option<Timestamp> {
        match role {
            _ if self.term != state.term => return None,
            Role::Replica => return self.inherited,
            Role::Copy | Role::ClusterNode => return None,
            Role::Host => {}
        }

        let mut servers = Vec::new();
        for (id, at) in &self.servers {
            let at = unless_future(*at, now);
            servers.extend(
                state
                    .members
                    .present(*id)
                    .map(|member| (at, member.weight.get())),
            );
        }
        servers.sort_unstable();

        // A revocation takes more than half of the weight, whatever the policy says.
        let half = state.members.total_weight() / 2;
        let mut unheard = 0;
        servers.into_iter().find_map(|(at, weight)| {
            unheard += weight;
            (unheard > half).then_some(at)
        })
    }
}

/// A contact from before the clock was set back proves nothing.
pub(super) fn unless_future(at: Timestamp, now: Timestamp) -> Timestamp {
    if is_future(at, now) {
        Timestamp::EARLIEST
    } else {
        at
    }
}

fn is_future(at: Timestamp, now: Timestamp) -> bool {
    at > now.saturating_add(CLOCK_TOLERANCE)
}
