//! Both sides of a peer's long poll: who may learn what from it, and taking the stops that its reply carries.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::node::NodeError;
use crate::node::facades::Replication;
use crate::node::peers::Peers;
use crate::peers::{OpenPoll, PollReply};
use crate::protocol::exchange::{Summary, tag_of};
use crate::protocol::facts::Facts;
use crate::protocol::queue::Queue;
use crate::protocol::role::Reason;
use crate::protocol::timers::head_start;
use crate::store::queue;
use crate::threads;
use althing::{Command, Digest, NodeId, State};

/// How often an installation that is pausing after a denial looks for a poll that depends on it.
const BETWEEN_LOOKS: Duration = Duration::from_millis(25);

impl<'a> Replication<'a> {
    /// This installation's summary, for a member that polls with the `ticket` from an earlier exchange with this
    /// process.
    pub fn news(&self, member: NodeId, ticket: Digest) -> Result<Summary, NodeError> {
        let is_member = self
            .node
            .directory
            .ledger
            .last_view()
            .is_some_and(|view| view.state.members.present(member).is_some());
        let summary = self.node.peers.summary();
        summary
            .filter(|_| is_member && self.node.peers.ticket(member) == Some(ticket))
            .ok_or_else(wrong_ticket)
    }

    /// As [`news`](Self::news). With the `token` from that exchange, the reply also has the statements that are new
    /// since the summary with the tag `seen`.
    pub fn answer_poll(
        &self,
        member: NodeId,
        ticket: Digest,
        token: Option<Digest>,
        seen: Option<Digest>,
    ) -> Result<PollReply, NodeError> {
        let summary = self.news(member, ticket)?;
        let Some((token, seen)) = token.zip(seen) else {
            return Ok(summary.into());
        };

        let view = self.node.directory.ledger.last_view();
        if view.and_then(|view| self.node.peers.poll_token(member, &view.state)) != Some(token) {
            return Err(wrong_ticket());
        }
        let reply = self.node.peers.published.lock().since(seen);
        Ok(reply.unwrap_or(summary.into()))
    }

    /// Notes that a member, or else a replica with a token, is waiting for news of stops. The caller has authenticated
    /// it.
    pub fn open_poll(&self, member: Option<NodeId>) -> OpenPoll<'a> {
        self.node.peers.open_polls.open(member)
    }
}

impl Peers {
    /// The credential with which a member polls this server process. It is part of a URL, which proxies log, so it
    /// gives access to hashes only.
    pub(super) fn ticket(&self, member: NodeId) -> Option<Digest> {
        Some(Digest::of(
            format!("{member} {}", self.directory.server.get()?.secret).as_bytes(),
        ))
    }

    /// The credential with which a member's polls get statements. It lasts only while the member's machine key does, so
    /// that a poll gives nothing to anyone who could not sign an exchange.
    pub(super) fn poll_token(&self, member: NodeId, state: &State) -> Option<Digest> {
        let key = state.members.present(member)?.head_key()?.fingerprint();
        let secret = self.directory.server.get()?.secret;
        Some(Digest::of(format!("{member} {key} {secret}").as_bytes()))
    }

    /// Takes the statements in the reply to a poll of the member `from`, and offers them to this server's own peers.
    pub(crate) fn receive_poll(&self, from: NodeId, reply: &PollReply) {
        if reply.statements.is_empty() {
            return;
        }
        let _turn = self.arrivals.take_turn(tag_of(&reply.statements));
        if !self.lacks_any(&reply.statements) {
            return;
        }

        let served = reply.pollers.iter().copied().chain([from]).collect();
        self.deny_first(&reply.statements, &reply.complete, &served);
        self.receive_stops(&reply.statements, &reply.complete);
        self.refresh_stop_news();
    }

    /// Denies what a peer's new stops deny, and then stores them.
    ///
    /// Storing a stop and telling every peer of it take far more work than the denial, so it pauses in between while
    /// the peer is still serving the members `served`. It does not pause if anyone else is waiting here for news.
    pub(super) fn deny_first(
        &self,
        statements: &[Command],
        complete: &[Digest],
        served: &BTreeSet<NodeId>,
    ) {
        let Ok(view) = self.directory.latest_view() else {
            return;
        };
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        let receive = |queue: &mut Queue| queue.receive(statements, complete, facts);
        let Some(denied) = queue::deny_new_stops(self.directory.dir(), facts, &receive) else {
            return;
        };

        let pause = head_start(view.state.members.iter().count());
        threads::retry(pause, BETWEEN_LOOKS, || {
            self.open_polls.has_others_than(served).then_some(())
        });

        // Store these verdicts rather than count again. The ledger may have moved on, and only a stored verdict lets
        // its denial be removed later.
        let view = self.directory.ledger.last_view().unwrap_or(view);
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        queue::change_stops(self.directory.dir(), facts, |queue| {
            queue.stops.merge(&denied)
        });
        self.mark_received();
    }
}

fn wrong_ticket() -> NodeError {
    Reason::Ticket.because("the ticket is not from this server process, or is for an earlier key")
}

#[cfg(test)]
mod tests;
