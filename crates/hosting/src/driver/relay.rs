//! Carries out what [`Links`] decides: the polls of the peers, and the exchanges with them.
//!
//! Of the processes that share a directory, a server always polls, and so does the process that holds the poller's
//! lock. The rest see the results in the directory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::time::{Duration, Instant};

use crate::error::CopyError;
use crate::node::{ExchangeMode, Node, NodeError, UseLists};
use crate::peers::SyncMessage;
use crate::protocol::exchange::Summary;
use crate::protocol::links::{Effect, Input, Links, Peer, Reply, Urgency};
use crate::protocol::timers::Timer;
use crate::store::place::Lock;
use crate::store::queue;
use crate::threads::{StopSignal, Threads};
use crate::time::{self, Stamp};
use crate::transport::connection::{Connection, HostError};
use althing::internal::side_files::{CONFIRMATIONS, HOST, PEERS, PEERS_LOCK, PENDING_STOPS};
use althing::internal::stalls::Receiving;
use althing::{Digest, Head, NodeId};

/// How often the directory is examined for what other processes have stored.
const TICK: Duration = Duration::from_millis(100);

/// How often this process shows that it is polling, or checks whether another process is.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// The limit for one request, on top of a poll's wait.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The limit for a request that exists to get around a dead connection.
const SHORT_TIMEOUT: Duration = Duration::from_secs(3);

/// The pause between two polls of a peer that keeps having news, so that changes in quick succession arrive together.
const BETWEEN_POLLS: Duration = Duration::from_millis(10);

#[allow(clippy::large_enum_variant, reason = "each is handled as it arrives")]
enum RelayEvent {
    Input(Input),
    /// An exchange has ended, with the peer's last message or the time to wait before the next attempt.
    Exchanged(Peer, Result<Box<SyncMessage>, Timer>),
    Stopped,
}

/// A value that changes whenever the list of peers or the summary may have changed, apart from the confirmations.
#[derive(PartialEq)]
struct DirectoryStamp {
    head: Option<Head>,
    files: [Option<Stamp>; 3],
    unsaved_changes: u64,
}

impl DirectoryStamp {
    fn of(node: &Node) -> Self {
        let files = [PENDING_STOPS, PEERS, HOST];
        Self {
            head: node.ledger().view().ok().map(|view| view.head),
            files: files.map(|file| time::stamp(&file.path(node.directory.dir()))),
            unsaved_changes: queue::unsaved_changes(),
        }
    }
}

struct Relay {
    node: Arc<Node>,
    links: Links,
    started: Instant,
    events: Sender<RelayEvent>,
    last_messages: BTreeMap<Peer, SyncMessage>,
    /// The connection of each poll, which is shut down to end that poll.
    polls: BTreeMap<Peer, Connection>,
    threads: Threads,
    /// Held by the process that polls for the directory.
    lock: Option<Lock>,
    next_heartbeat: Instant,
    seen: Option<DirectoryStamp>,
    seen_confirmations: Option<Stamp>,
    store_contacts_at: Option<Duration>,
}

/// Runs until the signal comes.
pub(super) fn run(node: Arc<Node>, signal: &StopSignal) {
    let _receiving = Receiving::begin();
    node.peers.begin_relaying();
    let (events, received) = channel();
    let wake = events.clone();
    let mut relay = Relay {
        node,
        links: Links::default(),
        started: Instant::now(),
        events,
        last_messages: BTreeMap::new(),
        polls: BTreeMap::new(),
        threads: Threads::default(),
        lock: None,
        next_heartbeat: Instant::now(),
        seen: None,
        seen_confirmations: None,
        store_contacts_at: None,
    };

    let interrupt = move || drop(wake.send(RelayEvent::Stopped));
    signal.interrupting(interrupt, || {
        while !signal.is_stopped() {
            let timeout = relay.step();
            let first = received.recv_timeout(timeout);
            for event in first.into_iter().chain(received.try_iter()) {
                relay.handle(event);
            }
        }
    });
}

impl Relay {
    /// Starts what is due, and returns how long to wait for the next event.
    fn step(&mut self) -> Duration {
        let is_heartbeat = Instant::now() >= self.next_heartbeat;
        if is_heartbeat {
            self.next_heartbeat = Instant::now() + HEARTBEAT;
            self.claim_directory();
        }
        let node = &self.node;
        let has_duty = node.directory.instance().is_some() || self.lock.is_some();
        if !has_duty && (node.peers.is_alone() || node.peers.is_polled()) {
            return HEARTBEAT;
        }

        let stamp = Some(DirectoryStamp::of(node));
        let confirmations = time::stamp(&CONFIRMATIONS.path(node.directory.dir()));
        // The stops decide which confirmations are compared.
        if stamp != self.seen || confirmations != self.seen_confirmations {
            self.seen_confirmations = confirmations;
            self.links
                .handle(Input::ConfirmationsChanged, self.started.elapsed());
        }

        if UseLists::of(node).take_news() {
            self.links
                .handle(Input::UseListSigned, self.started.elapsed());
        }

        // A failed exchange can show that the followed server is not the host's.
        if stamp != self.seen || is_heartbeat && self.links.has_gaps() {
            node.peers.announce();
            if let Some(summary) = node.peers.refresh_stop_news() {
                self.report_local(summary);
                self.seen = stamp;
            }
        }

        let now = self.started.elapsed();
        for effect in self.links.due(now) {
            self.carry_out(effect);
        }
        // The replies to one round of probes arrive together, and share a write.
        if self.node.writer.has_unstored_contacts()
            && now >= *self.store_contacts_at.get_or_insert(now + TICK / 2)
        {
            self.store_contacts_at = None;
            self.node.writer.store_contacts();
        }

        let timeout = self.links.next_timeout(now);
        timeout.map_or(TICK, |at| TICK.min(at - now))
    }

    fn report_local(&mut self, summary: Summary) {
        let (members, stops) = self.node.syncer.members_and_stops();
        self.links
            .handle(Input::Ledger { members, stops }, self.started.elapsed());
        let peers = self.node.peers.peer_list(true);
        let heartbeat =
            (self.node.is_host() && !peers.is_empty()).then(|| self.node.writer.heartbeat());
        self.links
            .handle(Input::Heartbeat(heartbeat), self.started.elapsed());
        // An address may have been announced or withdrawn.
        self.node.writer.store_contacts();

        let local = Input::Local {
            summary,
            peers,
            is_announced: self.node.directory.is_announced(),
        };
        self.links.handle(local, self.started.elapsed());
    }

    /// Takes the poller's lock if it is free, and keeps it fresh. Commands skip the peers while the lock is fresh, so
    /// it is touched only while a peer answers, and only while all the peers' stops are stored.
    fn claim_directory(&mut self) {
        let dir = self.node.directory.dir();
        if self.node.peers.is_alone() {
            return;
        }
        if self.lock.is_none() {
            let taken = Lock::attempt(dir, PEERS_LOCK).ok().flatten();
            self.lock = taken.inspect(Lock::untouch);
        }
        if !self.links.is_in_touch() {
            return;
        }

        self.node.peers.note_success();
        if let Some(lock) = &self.lock
            && !queue::has_unsaved(dir)
        {
            lock.mark(self.member().is_some());
            lock.touch();
        }
    }

    fn handle(&mut self, event: RelayEvent) {
        let input = match event {
            RelayEvent::Stopped => return,
            RelayEvent::Input(input) => input,
            RelayEvent::Exchanged(peer, Err(pause)) => Input::Exchanged(peer, Err(pause)),
            RelayEvent::Exchanged(peer, Ok(message)) => {
                let reply = Reply {
                    theirs: message.summary,
                    mine: message.answered,
                    ticket: message.ticket,
                };
                self.last_messages.insert(peer.clone(), *message);
                Input::Exchanged(peer, Ok(reply))
            }
        };

        if let Input::Polled(peer, summary)
        | Input::Probed {
            peer,
            found: summary,
            ..
        } = &input
            && let Some(message) = self.last_messages.get_mut(peer)
        {
            message.summary = *summary;
        }
        self.links.handle(input, self.started.elapsed());
    }

    fn carry_out(&mut self, effect: Effect) {
        let (has_started, failure) = match effect {
            Effect::Exchange { peer, urgency } => (
                self.exchange(peer.clone(), urgency),
                Input::Exchanged(peer, Err(Timer::Failed)),
            ),
            Effect::StartPolling { peer, ticket, seen } => (
                self.poll(peer.clone(), ticket, seen),
                Input::PollEnded(peer),
            ),
            Effect::FetchFeed { seen } => (
                self.fetch_feed(seen),
                Input::FeedFetched(Err(Timer::Unreachable)),
            ),
            Effect::Probe {
                peer,
                ticket,
                before,
            } => {
                // A probe that can't start is not reported, because the next one follows anyway.
                self.probe(peer, ticket, before);
                return;
            }
            Effect::PublishConfirmations => {
                if let Some(summary) = self.node.peers.refresh_news() {
                    self.report_local(summary);
                }
                return;
            }
            Effect::StopPolling(peer) => {
                self.last_messages.remove(&peer);
                if let Some(connection) = self.polls.remove(&peer) {
                    connection.shut_down();
                }
                return;
            }
        };

        if has_started.is_none() {
            self.links.handle(failure, self.started.elapsed());
        }
    }

    /// Runs requests on a thread of their own, and reports how they ended.
    fn request(
        &mut self,
        connection: Connection,
        work: impl FnOnce(&Node, &Connection, &StopSignal) -> Option<RelayEvent> + Send + 'static,
    ) -> Option<()> {
        let node = Arc::clone(&self.node);
        let events = self.events.clone();
        let run = move |signal: &StopSignal| {
            let same = Arc::clone(&connection);
            let interrupt = move || same.shut_down();
            if let Some(event) = signal.interrupting(interrupt, || work(&node, &connection, signal))
            {
                // Sending fails only if the relay has ended.
                let _ = events.send(event);
            }
        };
        self.threads.spawn("peer", run).ok()
    }

    fn exchange(&mut self, peer: Peer, urgency: Urgency) -> Option<()> {
        let mut last = self.last_messages.remove(&peer);
        if urgency == Urgency::First {
            last = None;
        }
        let connection = match self.node.peers.connect_to_peer(&peer, TIMEOUT) {
            Ok(connection) => connection,
            Err(error) => {
                self.node.peers.note_unreachable(&peer, &error);
                return None;
            }
        };
        self.request(connection, move |node, connection, _| {
            let mode = match urgency {
                Urgency::Now => ExchangeMode::Urgent,
                Urgency::Soon | Urgency::Background => ExchangeMode::Full,
                Urgency::First | Urgency::UseLists => ExchangeMode::WithUseLists,
            };
            let reply = node.peers.exchange_with(&peer, connection, last, &[], mode);
            Some(RelayEvent::Exchanged(
                peer,
                reply.map(Box::new).map_err(pause_after),
            ))
        })
    }

    fn poll(&mut self, peer: Peer, ticket: Digest, mut seen: Summary) -> Option<()> {
        let member = self.member()?;
        let connection = self.node.peers.connect_to_peer(&peer, TIMEOUT).ok()?;
        self.polls.insert(peer.clone(), Arc::clone(&connection));
        let events = self.events.clone();
        let token = self.last_messages.get(&peer).and_then(|it| it.poll_token);
        self.request(connection, move |node, connection, signal| {
            while let Ok(reply) = connection.poll(member, ticket, token, seen.tag()) {
                // Before the summary is reported, so that an exchange follows only for what the reply left out.
                node.peers.receive_poll(peer.member, &reply);
                let summary = reply.summary;
                let polled = RelayEvent::Input(Input::Polled(peer.clone(), summary));
                events.send(polled).ok()?;
                // A replica with an address sends no probes. The host does, because its limits can be seconds.
                if !node.is_host() {
                    node.writer.note_contact(peer.member, summary.term);
                }
                // A server that is shutting down answers at once.
                let pause = if summary == seen { TICK } else { BETWEEN_POLLS };
                signal.pause(pause).then_some(())?;
                seen = summary;
            }
            Some(RelayEvent::Input(Input::PollEnded(peer)))
        })
    }

    fn probe(&mut self, peer: Peer, ticket: Digest, before: Summary) -> Option<()> {
        let member = self.member()?;
        let connection = self.node.peers.connect_to_peer(&peer, SHORT_TIMEOUT).ok()?;
        self.request(connection, move |node, connection, _| {
            // No summary has this tag, so the peer answers at once.
            let found = connection
                .poll(member, ticket, None, Digest::of(b""))
                .ok()?
                .summary;
            node.writer.note_contact(peer.member, found.term);
            Some(RelayEvent::Input(Input::Probed {
                peer,
                before,
                found,
            }))
        })
    }

    fn fetch_feed(&mut self, seen: Option<Digest>) -> Option<()> {
        let (url, connection) = self.node.peers.upstream(SHORT_TIMEOUT)?;
        self.request(connection, move |node, connection, _| {
            let feed = connection
                .stops(seen, node.directory.now())
                .map_err(NodeError::from);
            let tag = feed.and_then(|feed| node.peers.receive_feed(&url, feed, ExchangeMode::Full));
            Some(RelayEvent::Input(Input::FeedFetched(
                tag.map_err(pause_after),
            )))
        })
    }

    fn member(&self) -> Option<NodeId> {
        self.node.own_member(&self.node.ledger().last_view()?.state)
    }
}

fn pause_after(error: NodeError) -> Timer {
    match error {
        NodeError::Copy(CopyError::Host(HostError::Unreachable { .. })) => Timer::Unreachable,
        NodeError::Copy(CopyError::Host(error))
            if error.is_refusal() && !error.is_login_refused() =>
        {
            Timer::Refused
        }
        NodeError::Copy(CopyError::Local(_)) => Timer::Refused,
        _ => Timer::Failed,
    }
}
