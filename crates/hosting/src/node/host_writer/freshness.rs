//! Tracks when this installation last heard from each member's server. From these [`Contacts`], the host and its
//! replicas know for how long they could have missed a revocation.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;

use crate::node::facades::Replication;
use crate::node::host_writer::HostWriter;
use crate::store::contacts;
use crate::time::difference;
use althing::authorization::{Fault, Role};
use althing::internal::authorization::Contacts;
use althing::{Head, NodeId, Seconds, State, Timestamp};

/// The longest time between two syncs or polls.
pub(crate) const HEARTBEAT: Duration = Duration::from_secs(5);
/// The shortest time between two syncs or polls, however strict a grant's freshness limit is.
const MIN_HEARTBEAT: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(in crate::node) struct Freshness {
    /// A cache of the strictest freshness limit among the live grants, with the head that it was computed for.
    strictest: Mutex<Option<(Head, Option<Seconds>)>>,
    /// The contacts that have not been stored yet.
    unstored: Mutex<BTreeMap<NodeId, Timestamp>>,
}

impl Replication<'_> {
    /// For how long this server could have missed a revocation, because the host is cut off from the members' servers
    /// or this server from the host. Its replicas are no better informed, so they are told.
    #[must_use]
    pub fn isolation(&self) -> Option<Duration> {
        self.node.writer.isolation_of_host().max(self.outage())
    }

    /// The age of the ledger, if this installation has noticed that it gets no new entries.
    fn outage(&self) -> Option<Duration> {
        if self.node.is_host() {
            return None;
        }
        let health = self.node.authorizer().ok()?.health();
        let cut_off = [
            Fault::Unreachable.name(),
            Fault::LoginRefused.name(),
            "no-quorum",
        ];
        if !cut_off.contains(&health.state()) && health.is_ready() {
            return None;
        }
        Some(Duration::from_secs(health.host_age()?.get()))
    }
}

impl HostWriter {
    /// For how long the host could have missed a revocation. `None` while it is only between two polls.
    pub(in crate::node) fn isolation_of_host(&self) -> Option<Duration> {
        let view = self.directory.ledger.last_view()?;
        let since = Contacts::load(self.directory.dir()).informed_at(
            self.directory.role(),
            &view.state,
            self.directory.now(),
        )?;
        let age = Duration::from_micros(difference(self.directory.now(), since).try_into().ok()?);
        (!self.directory.is_host() || age > self.heartbeat() * 3 / 2).then_some(age)
    }

    /// The time between two syncs or polls: a quarter of the strictest freshness limit, so that a healthy group never
    /// exceeds it.
    pub(crate) fn heartbeat(&self) -> Duration {
        let limits = self
            .strictest_grant()
            .into_iter()
            .chain(self.directory.ledger.max_staleness());
        let strictest = limits.min().unwrap_or(Seconds::DAY);
        (Duration::from_secs(strictest.get()) / 4).clamp(MIN_HEARTBEAT, HEARTBEAT)
    }

    fn strictest_grant(&self) -> Option<Seconds> {
        let view = self.directory.ledger.last_view()?;
        let mut known = self.freshness.strictest.lock();
        if let Some((head, limit)) = *known
            && head == view.head
        {
            return limit;
        }

        let grants = view
            .state
            .grants
            .ending_after(self.directory.ledger.now().min(view.state.now));
        let live = grants
            .into_iter()
            .filter(|(_, grant)| grant.ended.is_none());
        let limit = live.filter_map(|(_, grant)| grant.terms.fresh_within).min();
        *known = Some((view.head, limit));
        limit
    }

    /// Notes that a member's server has just reported its stops. `term` is the term that the server is in.
    pub(crate) fn note_contact(&self, member: NodeId, term: u64) {
        // A server that follows a later host no longer brings this installation the group's decisions.
        let view = self.directory.ledger.last_view();
        if view.is_some_and(|view| term <= view.state.term) {
            self.freshness
                .unstored
                .lock()
                .insert(member, self.directory.now());
        }
    }

    pub(crate) fn has_unstored_contacts(&self) -> bool {
        !self.freshness.unstored.lock().is_empty()
    }

    /// Stores the contacts, so that every process of this directory sees them.
    pub(crate) fn store_contacts(&self) {
        let mut unstored = self.freshness.unstored.lock();
        let heard = std::mem::take(&mut *unstored);
        let Some(view) = self.directory.ledger.last_view() else {
            return;
        };
        self.update_contacts(|contacts| {
            if self.directory.is_host() {
                self.update_servers(contacts, &heard, &view.state);
            } else if self.directory.role() == Role::Replica
                && let Some(member) = self.directory.own_member(&view.state)
            {
                contacts.exchanges.note_peers(member, heard);
            }
        });
    }

    /// Updates a host's contacts with the announced servers. A new server counts as contacted when its address is first
    /// seen.
    fn update_servers(
        &self,
        stored: &mut Contacts,
        heard: &BTreeMap<NodeId, Timestamp>,
        state: &State,
    ) {
        // A database's client depends on the host's server for that, unless it shares that server's directory.
        if self.directory.situation().is_database_client() && stored.servers.is_empty() {
            return;
        }

        if stored.term != state.term {
            stored.servers.clear();
        }
        let mut servers = BTreeMap::new();
        for (member, _) in self.directory.stored_book().servers(state) {
            if member != state.host.node {
                let last = heard.get(&member).or(stored.servers.get(&member));
                servers.insert(
                    member,
                    last.copied().unwrap_or_else(|| self.directory.now()),
                );
            }
        }

        let strictest = if servers.is_empty() {
            None
        } else {
            self.strictest_grant()
        };

        // A burst of exchanges is not worth a write for each.
        let is_close = |(new, old): (&Timestamp, &Timestamp)| {
            Duration::from_micros(difference(*new, *old).unsigned_abs()) < self.heartbeat() / 4
        };
        if strictest == stored.strictest
            && servers.keys().eq(stored.servers.keys())
            && servers.values().zip(stored.servers.values()).all(is_close)
        {
            return;
        }
        stored.term = state.term;
        stored.servers = servers;
        stored.strictest = strictest;
        stored.inherited = None;
    }

    /// Changes the stored contacts. The count of the days out of touch begins now if no time is stored yet, or if the
    /// clock has been set back.
    pub(in crate::node) fn update_contacts(&self, change: impl FnOnce(&mut Contacts)) {
        if self.directory.options.is_offline {
            return;
        }
        let has_source = self.directory.is_cache
            || matches!(self.directory.role(), Role::Replica | Role::ClusterNode);
        // If the write fails, the earlier times stay, so the installation only looks more isolated than it is.
        let _ = contacts::update(self.directory.dir(), |contacts| {
            contacts.review_clock(self.directory.now());
            let exchanges = &mut contacts.exchanges;
            if has_source {
                exchanges.synced_at.get_or_insert(self.directory.now());
            } else {
                // A host that becomes a replica again must not count from the time before it hosted.
                exchanges.synced_at = None;
                exchanges.peers.clear();
            }
            change(contacts);
        });
    }
}
