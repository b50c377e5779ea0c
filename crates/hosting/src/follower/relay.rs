//! Keeping in touch with the peers in the background: one long poll for each, and an exchange when they differ.
//!
//! Of the processes that share a directory, the server polls, and one other if the server doesn't. The rest see the
//! results in the directory.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use crate::connection::HostError;
use crate::error::CopyError;
use crate::node::{Node, NodeError, Peer};
use crate::peers::{Parcel, Summary};
use crate::place::Lock;
use crate::time::{self, Stamp};
use althing::side_files::{CONFIRMATIONS, HOST, PEERS, PEERS_LOCK, PENDING_STOPS};
use althing::{Digest, Head};

/// How often the directory is examined for what other processes have stored.
const TICK: Duration = Duration::from_millis(100);

/// The tick of a process that leaves the peers to another.
const IDLE: Duration = Duration::from_secs(1);

/// The limit for one request, on top of a poll's wait.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Entries usually come from the host within this time, which saves an exchange with every peer.
const LAG: Duration = Duration::from_millis(400);

/// Peers that report the same stops are asked one at a time, this far apart.
const STAGGER: Duration = Duration::from_millis(50);

/// How long an exchange that is under way holds up the next such peer. Without it, a busy machine would start ever more.
const PATIENCE: Duration = Duration::from_millis(250);

/// The pause after a failure. A starting host waits three seconds for its replicas.
const RETRY: Duration = Duration::from_secs(2);

/// The pause after a server turned a request down, as earlier releases do.
const RETRY_REFUSED: Duration = Duration::from_secs(30);

enum Event {
    Exchanged(Peer, Result<Box<Parcel>, Duration>),
    /// `None` if the poll has failed, which ends it.
    Polled(Peer, Option<Summary>),
    Fetched(Result<Digest, Duration>),
}

#[derive(Default)]
struct Link {
    /// The last reply, with the summary from the latest poll.
    theirs: Option<Parcel>,
    /// Both sides after the last exchange. They differ if one has something that the other refuses.
    settled: Option<(Summary, Summary)>,
    /// The stops that both sides last had in common.
    agreed: Option<Digest>,
    differs_since: Option<Instant>,
    is_exchanging: bool,
    is_polling: bool,
    retry_at: Option<Instant>,
}

struct Relay {
    node: Weak<Node>,
    events: Sender<Event>,
    links: BTreeMap<Peer, Link>,
    /// For a fleet, which has one server to ask: whether a request is under way, and the last tag.
    feed: (Link, Option<Digest>),
    /// When and with whom the last exchange began with a peer that had each set of stops.
    asked: BTreeMap<Digest, (Instant, Peer)>,
}

/// Runs until `is_stopped` or the node is dropped.
pub(super) fn run(node: Weak<Node>, is_stopped: impl Fn() -> bool) {
    let (events, received) = channel();
    let mut relay = Relay {
        node,
        events,
        links: BTreeMap::new(),
        feed: Default::default(),
        asked: BTreeMap::new(),
    };
    let (mut lock, mut touched, mut known) = (None, None::<Instant>, None);
    while let Some(node) = relay.node.upgrade().filter(|_| !is_stopped()) {
        let stamp = stamp(&node);
        let has_changed = known.as_ref().is_none_or(|(known, _)| *known != stamp);
        let is_due = touched.is_none_or(|touched| touched.elapsed() >= IDLE);
        if is_due && !node.is_alone() {
            lock = lock.or_else(|| Lock::attempt(node.dir(), PEERS_LOCK).ok()?);
            // Commands skip the peers while this is fresh, so it must not be before they have all been asked.
            lock.iter()
                .filter(|_| relay.is_in_touch())
                .for_each(Lock::touch);
        }
        touched = if is_due {
            Some(Instant::now())
        } else {
            touched
        };
        let is_active =
            node.instance().is_some() || lock.is_some() || !node.is_alone() && !node.is_polled();
        if is_active && (has_changed || is_due && relay.has_failures()) {
            node.announce();
            known = node.refresh_news().map(|mine| (stamp, mine));
            relay.set_peers(node.peer_list(true));
        }
        if let Some((_, mine)) = known.as_ref().filter(|_| is_active) {
            relay.start_due(&node, *mine);
        }
        drop(node);
        relay.wait(&received, if is_active { TICK } else { IDLE });
    }
}

/// Changes whenever the summary or the list of peers may have.
fn stamp(node: &Node) -> (Option<Head>, [Option<Stamp>; 4]) {
    let files = [PENDING_STOPS, PEERS, HOST, CONFIRMATIONS];
    (
        node.ledger().view().ok().map(|view| view.head),
        files.map(|file| time::stamp(&file.path(node.dir()))),
    )
}

impl Relay {
    fn is_in_touch(&self) -> bool {
        let has_answered = |link: &Link| link.theirs.is_some() || link.retry_at.is_some();
        self.links.values().all(has_answered) && (!self.links.is_empty() || self.feed.1.is_some())
    }

    /// A failed exchange can show that the followed server is not the host's.
    fn has_failures(&self) -> bool {
        self.links.values().any(|link| link.theirs.is_none())
    }

    fn set_peers(&mut self, peers: Vec<Peer>) {
        self.links.retain(|peer, _| peers.contains(peer));
        for peer in peers {
            self.links.entry(peer).or_default();
        }
    }

    fn start_due(&mut self, node: &Node, mine: Summary) {
        let now = Instant::now();
        self.asked.retain(|_, (at, peer)| {
            let is_under_way = self.links.get(peer).is_some_and(|link| link.is_exchanging);
            now - *at < if is_under_way { PATIENCE } else { STAGGER }
        });
        let is_ready =
            |link: &Link| !link.is_exchanging && link.retry_at.is_none_or(|at| at <= now);
        if self.links.is_empty() && is_ready(&self.feed.0) {
            let (seen, time) = (self.feed.1, node.now());
            self.feed.0.retry_at = Some(now + RETRY);
            self.feed.0.is_exchanging = node.upstream(TIMEOUT).is_some_and(|(url, server)| {
                spawn(&self.node, &self.events, move |node| {
                    let feed = server.stops(seen, time).map_err(NodeError::from);
                    let node = node.upgrade()?;
                    Some(Event::Fetched(
                        feed.and_then(|feed| node.receive_feed(&url, feed))
                            .map_err(pause),
                    ))
                })
            });
        }
        for (peer, link) in self.links.iter_mut().filter(|(_, link)| is_ready(link)) {
            if let Some(theirs) = link.theirs.as_ref().map(|theirs| theirs.summary) {
                if theirs.stops == mine.stops {
                    link.agreed = Some(mine.stops);
                }
                if theirs == mine || link.settled == Some((mine, theirs)) {
                    link.differs_since = None;
                    continue;
                }
                // Peers fetch what a server has gained as soon as their poll returns. If every server also pushed
                // it, each stop would take an exchange between every pair.
                let will_fetch = link.agreed == Some(theirs.stops) && node.is_announced();
                let is_urgent =
                    theirs.term != mine.term || theirs.stops != mine.stops && !will_fetch;
                let has_waited = now - *link.differs_since.get_or_insert(now) >= LAG;
                if !(is_urgent || has_waited) || self.asked.contains_key(&theirs.stops) {
                    continue;
                }
                self.asked.insert(theirs.stops, (now, peer.clone()));
            }
            let (peer, theirs) = (peer.clone(), link.theirs.clone());
            link.is_exchanging = spawn(&self.node, &self.events, move |node| {
                let reply = node.upgrade()?.exchange_with(&peer, theirs, TIMEOUT);
                Some(Event::Exchanged(peer, reply.map(Box::new).map_err(pause)))
            });
        }
    }

    fn wait(&mut self, received: &Receiver<Event>, timeout: Duration) {
        let timeout = if self.asked.is_empty() {
            timeout
        } else {
            STAGGER
        };
        for event in received
            .recv_timeout(timeout)
            .into_iter()
            .chain(received.try_iter())
        {
            self.handle(event);
        }
    }

    fn handle(&mut self, event: Event) -> Option<()> {
        let retry = |pause| Some(Instant::now() + pause);
        match event {
            Event::Fetched(tag) => {
                // Even a server that answers at once is not asked in a tight loop.
                self.feed.0 = Link {
                    retry_at: retry(tag.err().unwrap_or(STAGGER)),
                    ..Link::default()
                };
                self.feed.1 = tag.ok();
            }
            Event::Exchanged(peer, Err(pause)) => {
                let link = self.links.get_mut(&peer)?;
                *link = Link {
                    retry_at: retry(pause),
                    is_polling: link.is_polling,
                    ..Link::default()
                };
            }
            Event::Exchanged(peer, Ok(reply)) => {
                let (node, link) = (self.node.upgrade()?, self.links.get_mut(&peer)?);
                let is_polling =
                    link.is_polling || poll(&node, &peer, &reply, &self.events).is_some();
                *link = Link {
                    settled: reply.answered.map(|mine| (mine, reply.summary)),
                    theirs: is_polling.then_some(*reply),
                    retry_at: retry(if is_polling { STAGGER } else { RETRY_REFUSED }),
                    is_polling,
                    ..Link::default()
                };
            }
            Event::Polled(peer, Some(summary)) => {
                self.links.get_mut(&peer)?.theirs.as_mut()?.summary = summary
            }
            Event::Polled(peer, None) => {
                let link = self.links.get_mut(&peer)?;
                (link.theirs, link.is_polling, link.retry_at) = (None, false, retry(RETRY / 4));
            }
        }
        Some(())
    }
}

fn pause(error: NodeError) -> Duration {
    match error {
        NodeError::Copy(CopyError::Host(HostError::Unreachable { .. })) => RETRY,
        // A member that was admitted or changed its key a moment ago is known as soon as the entry arrives.
        NodeError::Copy(CopyError::Host(error))
            if !error.is_login_refused() && error.is_refusal() =>
        {
            RETRY_REFUSED
        }
        _ => RETRY * 2,
    }
}

/// Returns whether the thread has started.
fn spawn(
    node: &Weak<Node>,
    events: &Sender<Event>,
    work: impl FnOnce(&Weak<Node>) -> Option<Event> + Send + 'static,
) -> bool {
    let (node, events) = (node.clone(), events.clone());
    let run = move || work(&node).and_then(|event| events.send(event).ok());
    thread::Builder::new()
        .name("peer".into())
        .spawn(run)
        .is_ok()
}

/// Starts reporting each change of the peer's summary. The thread doesn't keep the node open.
fn poll(node: &Arc<Node>, peer: &Peer, reply: &Parcel, events: &Sender<Event>) -> Option<()> {
    let (member, ticket) = (
        node.own_member(&node.ledger().last_view()?.state)?,
        reply.ticket?,
    );
    let connection = node.connect_to_peer(peer, TIMEOUT).ok()?;
    let (peer, sender, mut seen) = (peer.clone(), events.clone(), reply.summary);
    let repeat = move |node: &Weak<Node>| {
        while let Ok(summary) = connection.news(member, ticket, seen.tag()) {
            let is_wanted = summary != seen || node.upgrade()?.peer_list(true).contains(&peer);
            if !is_wanted
                || sender
                    .send(Event::Polled(peer.clone(), Some(summary)))
                    .is_err()
            {
                break;
            }
            thread::sleep(if summary == seen { TICK } else { STAGGER / 5 });
            seen = summary;
        }
        Some(Event::Polled(peer, None))
    };
    spawn(&Arc::downgrade(node), events, repeat).then_some(())
}
