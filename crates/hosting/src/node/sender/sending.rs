//! Sends a stop's ballots to every server at once, and afterwards has the host record them.
//!
//! Short timeouts exist so that a slow server can't delay a stop which another could carry. While no server has the
//! ballots, there is nothing to choose, so each gets as long as a follower would give it.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::node::sender::Sender;
use crate::node::timeouts::BRIEF;
use crate::node::timeouts::PEER_TIMEOUT;
use crate::node::{ExchangeMode, NodeError};
use crate::protocol::delivery::{Listing, UnrecordedStop};
use crate::protocol::exchange::id_of;
use crate::protocol::facts::Facts;
use crate::protocol::links::Peer;
use crate::protocol::role::Admission;
use crate::protocol::statements::proposal_of;
use crate::replica::{Replica, Settings};
use crate::store::place::is_same_url;
use crate::store::queue;
use crate::threads::{self, Executor};
use crate::transport::breaker::Contact;
use crate::transport::connection::Connection;
use althing::Command;

/// How long a server may stay silent while a stop depends on it.
const PATIENT: Duration = Duration::from_secs(10);

/// How often a wait is reconsidered.
const TICK: Duration = Duration::from_millis(10);

/// A server that may take a stop.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Recipient {
    Peer(Peer),
    /// The host, for an installation that has no member's machine key, and so no peers.
    Host(String),
}

/// One attempt to give stops to all servers.
struct Attempt<'a> {
    sender: &'a Sender,
    stops: &'a [UnrecordedStop],
    host: Option<String>,
    /// True if another process here goes on sending, so that nothing depends on this attempt.
    has_sender: bool,
}

impl Attempt<'_> {
    fn recipients(&self) -> Vec<Recipient> {
        let peers = self.sender.peers.peer_list(false);
        let host = self.host.iter();
        let unlisted = host.filter(|url| !peers.iter().any(|peer| is_same_url(&peer.url, url)));
        let mut recipients = Vec::from_iter(unlisted.cloned().map(Recipient::Host));
        recipients.extend(peers.into_iter().map(Recipient::Peer));
        recipients
    }

    fn is_acknowledged(&self) -> bool {
        let acknowledgements = &self.sender.peers.acknowledgements;
        acknowledgements.cover(self.stops, |url| acknowledgements.is_answering(url))
    }

    fn is_recorded(&self) -> bool {
        let view = self.sender.directory.ledger.last_view();
        view.is_some_and(|view| self.stops.iter().all(|stop| stop.is_in(&view.state)))
    }

    /// Returns whether the stops no longer depend on any one server.
    fn is_safe(&self) -> bool {
        self.is_acknowledged() || self.is_recorded()
    }

    fn send_to(&self, recipient: &Recipient) {
        let peer = match recipient {
            Recipient::Host(url) => return self.submit_to(url),
            Recipient::Peer(peer) => peer,
        };
        let is_unreachable = matches!(
            self.exchange_with(peer),
            Err(NodeError::Copy(error)) if error.is_unreachable()
        );
        // The followed server may be a relay, or of a release without exchanges.
        if peer.is_followed && !is_unreachable && !self.is_safe() {
            self.submit_to(&peer.url);
        }
    }

    fn exchange_with(&self, peer: &Peer) -> Result<(), NodeError> {
        let sender = self.sender;
        let connection = sender
            .peers
            .connect_to_peer_with(peer, &sender.patient_settings())
            .inspect_err(|error| sender.peers.note_unreachable(peer, error))?;
        let hashes = Vec::from_iter(self.stops.iter().map(|stop| stop.hash));
        // More ballots may follow, such as those on identical stops, so the confirmations have to wait.
        let mode = ExchangeMode::Enrolments;
        self.while_needed(&peer.url, &connection, || {
            sender
                .peers
                .exchange_with(peer, &connection, None, &hashes, mode)
                .map(drop)
        })
    }

    /// Submits the statements one by one. A failure only means that this server is not known to have them.
    fn submit_to(&self, url: &str) {
        let sender = self.sender;
        let settings = sender.patient_settings();
        let Ok(server) = settings.connect(url) else {
            return;
        };
        self.while_needed(url, &server, || {
            let mut listing = Listing::default();
            let mut has_replied = false;
            for statement in self.stops.iter().flat_map(|stop| &stop.statements) {
                let sent_at = Instant::now();
                match server.submit(statement) {
                    Ok(entries) => {
                        has_replied = true;
                        if !entries.is_empty() {
                            listing.ids.insert(id_of(statement));
                        }
                    }
                    Err(_) if sent_at.elapsed() >= settings.timeout => return,
                    // A server that can't reach its own host reports an error, although it keeps the statement.
                    Err(_) => {}
                }
            }

            if !self.stops.iter().all(|stop| listing.has(stop))
                && let Ok(feed) = server.stops(None, sender.directory.now())
            {
                has_replied = true;
                let complete = feed.statements.iter().filter_map(proposal_of);
                listing.complete.extend(complete);
            }
            if has_replied {
                sender.peers.note_listing(url, listing);
            }
        });
    }

    /// Runs `requests`, and cuts them off if the server is still silent after a short timeout, and no longer needed.
    fn while_needed<T>(&self, url: &str, server: &Connection, requests: impl FnOnce() -> T) -> T {
        let started = Instant::now();
        let limit = match self.sender.directory.breaker() {
            Some(breaker) => {
                breaker.timeout(url.trim_end_matches('/'), PEER_TIMEOUT, true, started)
            }
            None => PEER_TIMEOUT,
        };
        let is_needless = || {
            started.elapsed() >= limit
                && !self.sender.peers.acknowledgements.is_answering(url)
                && (self.has_sender || self.is_safe())
        };
        self.sender.cut_off_when(url, server, is_needless, requests)
    }
}

impl Sender {
    /// Offers `stops` to the host and to every peer. [`delivery_of`](Self::delivery_of) then says who has them.
    pub(in crate::node) fn send_stops(&self, stops: &[UnrecordedStop]) {
        if stops.is_empty() || self.directory.options.is_offline {
            return;
        }
        // A server leaves this to its background thread, so that no request waits for a peer.
        let has_thread = self.directory.server.get().is_some()
            && self.directory.settings.executor == Executor::Threads;
        if has_thread {
            self.peers.refresh_stop_news();
            if !self.is_only_in_memory(stops) {
                return;
            }
        }

        let attempt = Attempt {
            sender: self,
            stops,
            host: self.forwarding_url(),
            has_sender: self.has_sending_process(stops),
        };
        self.peers.acknowledgements.begin_attempt();
        self.directory.notify_watcher();

        let mut asked = BTreeSet::new();
        // The first answers may name more peers.
        for _ in 0..2 {
            let mut recipients = attempt.recipients();
            recipients.retain(|recipient| asked.insert(recipient.clone()));
            let executor = self.directory.settings.executor;
            executor.map(&recipients, |recipient| attempt.send_to(recipient));
        }
        self.writer.store_contacts();
    }

    /// Has the host record the stops in the outbox, and fetches the entries. A slow host gets all the time that it needs
    /// only if `may_take_long`, because it has the ballots already.
    pub(in crate::node) fn record_at_host(&self, may_take_long: bool) -> Result<(), NodeError> {
        let Some(url) = self.forwarding_url() else {
            return Ok(());
        };
        let statements = self.stops_in_outbox()?;
        if statements.is_empty() || self.directory.has_given_up() {
            return Ok(());
        }

        let settings = if self.peers.acknowledgements.is_answering(&url) {
            self.patient_settings()
        } else {
            self.directory.settings.within(BRIEF)
        };
        let host = settings.connect(&url)?;
        let started = Instant::now();
        let is_late = || !may_take_long && started.elapsed() >= PATIENT;
        let submitted = self.cut_off_when(&url, &host, is_late, || {
            self.directory
                .with(&mut self.directory.replica(), |replica| {
                    replica
                        .copy
                        .submit_each(host.as_ref(), &statements, self.directory.now())
                })
        });
        self.directory.refresh_stops();
        self.directory.pin_if_new();

        let (_, outcomes) = submitted?;
        for outcome in outcomes {
            outcome?;
        }
        Ok(())
    }

    /// Syncs with a followed server that was too slow for a brief sync.
    pub(in crate::node) fn sync_patiently(&self) -> Result<(), NodeError> {
        let mut replica = Replica::new(self.patient_settings());
        let (url, host) = replica.followed()?;
        let synced =
            self.cut_off_when(&url, &host, || false, || self.peers.sync_host(&mut replica));
        self.directory.refresh_stops();
        synced.map(drop)
    }

    /// The statements of pending stops that were signed here, and that the ledger would take.
    fn stops_in_outbox(&self) -> Result<Vec<Command>, NodeError> {
        let view = self.directory.latest_view()?;
        let queue = queue::load(self.directory.dir());
        let own = queue.waiting_commands();
        let mut statements =
            queue.recordable_stops(Facts::new(&view.state, self.directory.ledger.now()));
        statements.retain(|statement| own.contains(statement));
        Ok(statements)
    }

    /// The server to which this installation sends its statements, unless it records them itself.
    pub(super) fn forwarding_url(&self) -> Option<String> {
        if let Some(url) = self.directory.followed_url() {
            return Some(url);
        }
        // A copy sends to the host without following it.
        if !matches!(self.writer.admission(&[]), Ok(Admission::Forward)) {
            return None;
        }
        Some(
            self.directory
                .ledger
                .last_view()?
                .state
                .host
                .url
                .as_ref()?
                .to_string(),
        )
    }

    fn patient_settings(&self) -> Settings {
        Settings {
            is_patient: true,
            ..self
                .directory
                .settings
                .within(self.directory.settings.timeout.min(PATIENT))
        }
    }

    /// Runs `requests` to the server at `url`, and cuts them off once `should_end`, or the watcher gives up.
    pub(super) fn cut_off_when<T>(
        &self,
        url: &str,
        server: &Connection,
        should_end: impl Fn() -> bool + Sync,
        requests: impl FnOnce() -> T,
    ) -> T {
        let sent_at = Instant::now();
        let outcome = threads::watched(requests, |signal| {
            while signal.pause(TICK) {
                if self.directory.has_given_up() || should_end() {
                    return server.shut_down();
                }
            }
        });

        // The rest of the command must not wait for a server that its user has given up on.
        if let Some(breaker) = self.directory.breaker()
            && self.directory.has_given_up()
        {
            let contact = Contact {
                has_replied: false,
                sent_at,
                ended_at: Instant::now(),
            };
            breaker.note(url.trim_end_matches('/'), contact);
        }
        outcome
    }
}
