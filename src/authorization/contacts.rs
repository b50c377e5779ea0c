//! Whether a host has heard from enough members' servers to know of every revocation.
//!
//! The members' servers can complete a revocation without the host, so the host's ledger alone does not prove that
//! there is none. Only members that have announced an address count. Otherwise a closed laptop could stop everyone's
//! models.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{CLOCK_TOLERANCE, Role};
use crate::rules::State;
use crate::side_files::CONTACTS;
use crate::values::id::NodeId;
use crate::values::time::{Seconds, Timestamp};

/// The host's last contacts with the members' servers, by this machine's clock. It is not part of the stable API.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contacts {
    /// The term in which the contacts were made. They are ignored in any other term.
    pub term: u64,
    /// On the host: each other member with an announced address.
    pub servers: BTreeMap<NodeId, Timestamp>,
    /// On the host: the strictest freshness limit of any grant, so that a health report need not read all grants.
    pub strictest: Option<Seconds>,
    /// On a replica whose host is overdue: that host's [`informed_at`](Self::informed_at).
    pub inherited: Option<Timestamp>,
}

impl Contacts {
    /// Reads the contacts in a ledger directory. A damaged file reads as empty, and is rewritten by the next poll.
    #[must_use]
    pub fn load(dir: &Path) -> Self {
        CONTACTS.load(dir).ok().flatten().unwrap_or_default()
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
            // A contact from before the clock was set back proves nothing.
            let is_credible = *at <= now.saturating_add(CLOCK_TOLERANCE);
            let at = if is_credible {
                *at
            } else {
                Timestamp::EARLIEST
            };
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
