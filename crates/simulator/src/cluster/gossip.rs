//! The network between cluster nodes, and the resending that Tendermint relies on.
//!
//! Real nodes keep announcing their heights and rebroadcasting their votes. The simulator knows what each node lacks,
//! and sends only that, so a long outage costs nothing.

use std::rc::Rc;

use althing::internal::cluster::ConsensusMessage;

use super::{ClusterEvent, Message};
use crate::scenario::Behaviour;
use crate::trace::ArrowKind;
use crate::world::{Happening, SECOND, World};

/// A real node announces its height this often.
const RESEND: u64 = 2 * SECOND;

impl World<'_> {
    /// Sends an event to another node, after `after` microseconds plus the network's latency. `label` is the height and
    /// the kind of arrow in the report's diagram.
    pub(super) fn transmit(
        &mut self,
        (from, to): (usize, usize),
        after: u64,
        label: (u64, ArrowKind),
        event: ClusterEvent,
    ) {
        let is_lost = !self.links.reachable(from).contains(to) || self.loses();
        let longest = u64::from(self.latency_ms()) * 1_000;
        let delay =
            (!is_lost).then(|| after + longest / 4 + self.random.below(longest - longest / 4));
        self.trace.arrow(label, (from, to), self.now, delay);
        if let Some(delay) = delay {
            self.schedule(delay, to, Happening::Cluster(event));
        }
    }

    pub(super) fn relay(&mut self, from: usize, signed: ConsensusMessage) {
        let (label, signed) = ((signed.0.height, ArrowKind::Resent), Rc::new(signed));
        for to in self.others(from).iter() {
            self.transmit(
                (from, to),
                0,
                label,
                ClusterEvent::Relayed(Rc::clone(&signed)),
            );
        }
    }

    pub(super) fn plan_resend(&mut self, member: usize) {
        if !std::mem::replace(&mut self.cluster.nodes[member].will_resend, true) {
            self.schedule(RESEND, member, Happening::Cluster(ClusterEvent::Resend));
        }
    }

    /// Lets every node look for peers that have missed something.
    pub(crate) fn reconnect(&mut self) {
        (0..self.members.len()).for_each(|member| self.plan_resend(member));
    }

    /// Sends each reachable peer what it lacks, and schedules another attempt if anything was sent.
    pub(super) fn resend(&mut self, from: usize) {
        // A silent member sends nothing, except a proposal that the scenario gives it.
        let is_silent = self.members[from].behaviour == Behaviour::Silent;
        for to in self.links.reachable(from).without(from).iter() {
            let height = self.cluster.nodes[to].height();
            let mut events = self.missing(from, to);
            events.retain(|event| !is_silent || matches!(event, ClusterEvent::Command(_)));
            for event in events {
                self.transmit((from, to), 0, (height, ArrowKind::Resent), event);
                self.plan_resend(from);
            }
        }
    }

    /// What `from` has and `to` lacks: later decisions if `to` is lagging, and otherwise commands and messages.
    fn missing(&self, from: usize, to: usize) -> Vec<ClusterEvent> {
        let (node, peer) = (&self.cluster.nodes[from], &self.cluster.nodes[to]);
        if let Some(later @ [next, ..]) = node.decided.get(peer.decided.len()..) {
            let continues = next.value.previous == *peer.writer.head();
            return Vec::from_iter(continues.then(|| ClusterEvent::Decisions(later.to_vec())));
        }
        if node.writer.head() != peer.writer.head() {
            return Vec::new();
        }

        let commands = node.mempool.iter().filter(|(command, is_own)| {
            *is_own && !peer.has(command) && self.admits(from, command).unwrap_or(false)
        });
        let commands = commands.map(|(command, _)| ClusterEvent::Command(Rc::clone(command)));
        let mut events: Vec<ClusterEvent> = commands.collect();

        let unseen = node.log.iter().filter(|(message, audience)| {
            audience.contains(to) && !message.seen.get().contains(to)
        });
        let unseen: Vec<Rc<Message>> = unseen.map(|(message, _)| Rc::clone(message)).collect();
        if !unseen.is_empty() {
            events.push(ClusterEvent::Messages(unseen));
        } else if let (Some(ours), Some(theirs)) = (&node.driver, &peer.driver)
            && node.height() == peer.height()
        {
            // A peer that has counted an equivocator's other vote can't assemble the polka (a quorum of prevotes) from
            // single votes, so it needs the certificate.
            let polkas = ours.polka_certificates().iter();
            let polkas = polkas.filter(|polka| {
                theirs
                    .polka_certificate(polka.round, &polka.value_id)
                    .is_none()
            });
            events.extend(polkas.cloned().map(ClusterEvent::Polka));
        }
        events
    }
}
