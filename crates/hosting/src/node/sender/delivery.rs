//! Works out who has a stop's ballots, from what the servers have replied. Every role and every message about a stop's
//! way to the other members uses this answer.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

use crate::node::facades::Replication;
use crate::node::peers::acknowledgements::key;
use crate::node::sender::Sender;
use crate::node::{NodeError, NodeReport};
use crate::protocol::delivery::{self, Selection, StopDelivery, UnrecordedStop};
use crate::protocol::facts::Facts;
use crate::protocol::links::Peer;
use crate::protocol::statements::{may_be_stop, proposal_of};
use crate::protocol::stops::{StopProgress, StopState};
use crate::store::installation::guards::has_replicas;
use crate::store::place::{is_node_running, is_same_url};
use crate::store::queue;
use althing::{Command, NodeId, State};

impl Replication<'_> {
    /// The names of the members whom a stop that is not in the ledger may not have reached.
    pub fn not_reached(
        &self,
        report: &NodeReport,
        stop: &StopProgress,
    ) -> Result<Vec<String>, NodeError> {
        let node = self.node;
        let unrecorded = node
            .sender
            .unrecorded_stops(Selection::Votes(&[stop.proposal]), None)?;
        Ok(node
            .sender
            .not_reached(report, slice::from_ref(stop), &unrecorded))
    }
}

impl Sender {
    /// Counts a follower as a sender of stops, for as long as it holds the result.
    pub(crate) fn register_follower(&self) -> Arc<()> {
        Arc::clone(&self.followers)
    }

    /// What the ledger lacks of the selected stops, as far as it concerns `member`.
    pub(in crate::node) fn unrecorded_stops(
        &self,
        selection: Selection<'_>,
        member: Option<NodeId>,
    ) -> Result<Vec<UnrecordedStop>, NodeError> {
        let view = self.directory.latest_view()?;
        let pool = queue::stops(self.directory.dir());
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        Ok(delivery::unrecorded(&pool, selection, member, facts))
    }

    /// The stops among `commands` that are pending here or recorded.
    pub(in crate::node) fn submitted_stops(&self, commands: &[Command]) -> Vec<UnrecordedStop> {
        let Ok(view) = self.directory.latest_view() else {
            return Vec::new();
        };
        // An ordinary vote should not pay for judging the pending stops.
        if !commands.iter().any(|it| may_be_stop(it, &view.state)) {
            return Vec::new();
        }
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        delivery::submitted(&queue::stops(self.directory.dir()), commands, facts)
    }

    pub(in crate::node) fn delivery_of(&self, stops: &[UnrecordedStop]) -> StopDelivery {
        let Some(view) = self.directory.ledger.last_view() else {
            return StopDelivery::Stranded;
        };
        if stops.is_empty() {
            return StopDelivery::Recorded;
        }

        let own = self.addresses_here(&view.state);
        let is_elsewhere = |url: &str| !own.iter().any(|own| is_same_url(own, url));
        let is_only_installation = self.peers.is_alone()
            && !self.directory.is_cache
            && !has_replicas(self.directory.dir());
        if is_only_installation || self.peers.acknowledgements.cover(stops, is_elsewhere) {
            return StopDelivery::Acknowledged;
        }

        if self.is_at_a_server(stops) || self.has_sending_process(stops) {
            return StopDelivery::Sending;
        }
        if Arc::strong_count(&self.followers) > 1 {
            return StopDelivery::Following;
        }
        StopDelivery::Stranded
    }

    /// Returns whether any server has listed `stops`, even the one in this directory.
    pub(super) fn is_at_a_server(&self, stops: &[UnrecordedStop]) -> bool {
        self.peers.acknowledgements.cover(stops, |_| true)
    }

    /// Returns whether a server or a cluster node in this directory can see `stops`. A wrapper does not count, because
    /// the stop may end it.
    pub(super) fn has_sending_process(&self, stops: &[UnrecordedStop]) -> bool {
        if self.directory.server.get().is_some() {
            return true;
        }
        let is_running =
            is_node_running(self.directory.dir()) || self.directory.has_server().unwrap_or(false);
        is_running && !self.is_only_in_memory(stops)
    }

    /// Returns whether a statement of `stops` would be lost if this process ended now, as on a full disk.
    pub(super) fn is_only_in_memory(&self, stops: &[UnrecordedStop]) -> bool {
        let Some(view) = self.directory.ledger.last_view() else {
            return true;
        };
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        let unsaved = queue::unsaved_statements(self.directory.dir(), facts);
        let mut unsaved = unsaved.iter().filter_map(proposal_of);
        unsaved.any(|hash| stops.iter().any(|stop| stop.hash == hash))
    }

    /// The addresses under which a server in this directory answers.
    fn addresses_here(&self, state: &State) -> Vec<String> {
        let mut addresses = Vec::from_iter(self.directory.stored_book().announced_here.clone());
        if self.directory.is_host() && !self.directory.is_cache {
            addresses.extend(state.host.url.as_ref().map(ToString::to_string));
        }
        addresses
    }

    /// The names of the members whom `stops` may not have reached. A member that has reported on all of them has been
    /// reached, by whatever way.
    pub(in crate::node) fn not_reached(
        &self,
        report: &NodeReport,
        stops: &[StopProgress],
        unrecorded: &[UnrecordedStop],
    ) -> Vec<String> {
        let is_pending = |stop: &StopProgress| {
            matches!(stop.state, StopState::Pending | StopState::Unrecordable)
        };
        let mut members = if !unrecorded.is_empty() || stops.iter().any(is_pending) {
            self.members_without(unrecorded)
        } else {
            // What a command records on the host stays there if neither the host's server nor a peer is up.
            match &report.reach {
                Some(reach) if self.directory.is_host() && !reach.problems.is_empty() => {
                    reach.not_reached.clone()
                }
                _ => Vec::new(),
            }
        };
        if members.is_empty() || stops.is_empty() {
            return members;
        }
        let Ok(authorizer) = self.directory.authorizer() else {
            return members;
        };

        let ids = BTreeSet::from_iter(stops.iter().map(|stop| stop.proposal));
        let confirmed = self.confirmations.known_stops(&authorizer, &ids);
        if confirmed.len() == ids.len() {
            members.retain(|member| !confirmed.iter().all(|stop| stop.has_report_from(member)));
        }
        members
    }

    /// The names of the members that neither run nor visit a server which has `stops`.
    fn members_without(&self, stops: &[UnrecordedStop]) -> Vec<String> {
        let everyone = vec!["the other members".to_owned()];
        match self.directory.cluster_status() {
            Some(Ok(cluster)) => return cluster.quorum.missing,
            Some(Err(_)) => return everyone,
            None => {}
        }
        let Some(view) = self.directory.ledger.last_view() else {
            return everyone;
        };
        let state = &view.state;

        let has_stops = |peer: &Peer| {
            self.peers
                .acknowledgements
                .cover(stops, |url| url == key(&peer.url))
        };
        let Some(reach) = self.reach_through(state, has_stops) else {
            // Without a member's machine key, a replica has no peers to tell.
            return if self.directory.is_host() {
                Vec::new()
            } else {
                everyone
            };
        };

        // `Reach` leaves the host out. Its models still have to stop.
        let mut members = reach.not_reached;
        let is_at_host = self
            .peers
            .has_answer_from(|peer| peer.member == state.host.node && has_stops(peer));
        if !self.directory.is_host() && !is_at_host {
            members.insert(0, state.members.name_of(state.host.node));
        }
        members
    }
}
