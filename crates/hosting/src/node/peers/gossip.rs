//! Chooses the peers, and runs the exchanges with them. `exchange` builds and reads the messages.
//!
//! This file also announces the server's address, publishes the summary that peers poll, and caches the machine keys
//! that sign for both.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde_json::value::to_raw_value;

use super::exchange::{ExchangeMode, summary};
use super::list_exchange::ListExchange;
use super::{Node, NodeError, Replication};
use crate::error::CopyError;
use crate::local_error::LocalError;
use crate::peers::{
    self, AddressBook, Announcement, Arrivals, CachedBook, CachedStops, OpenPolls, PeerRequest,
    Publication, Published, RequestHeader, StopFeed, SyncMessage,
};
use crate::protocol::exchange::{SharedStops, Summary};
use crate::protocol::links::Peer;
use crate::protocol::role::Reason;
use crate::protocol::situation::Situation;
use crate::protocol::statements::proposal_of;
use crate::replica::Settings;
use crate::store::place::{followed_host, is_same_url};
use crate::time::difference;
use crate::transport::connection::{Connection, HostError};
use crate::{keyring, transport};
use althing::internal::side_files::PEERS;
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::rules::statement::StatementContent;
use althing::{Digest, NodeId, Signed, SigningKey, State, Statement};

/// The timeout for a peer while a user is waiting for the result.
pub(super) const TIMEOUT: Duration = Duration::from_millis(1_500);

/// The maximum number of requests in one exchange. A long history takes several exchanges.
const MAX_ROUNDS: usize = 6;

type MachineKeys = Arc<Vec<(NodeId, SigningKey)>>;

/// What this process remembers of its peers.
#[derive(Default)]
pub(super) struct Peers {
    keys: Mutex<Option<MachineKeys>>,
    book: Mutex<CachedBook>,
    stops: Mutex<CachedStops>,
    /// Followed addresses that turned out to be another member's server than the host's.
    relays: Mutex<BTreeSet<(NodeId, String)>>,
    has_announced: AtomicBool,
    /// True if this process polls in the background, where a hung peer delays no user.
    is_relaying: AtomicBool,
    /// The members that each peer serves, or why it could not be asked.
    pub(super) answers: Mutex<BTreeMap<Peer, Result<Vec<NodeId>, String>>>,
    pub(super) published: Mutex<Published>,
    pub(super) open_polls: OpenPolls,
    pub(super) arrivals: Arrivals,
    has_received: AtomicBool,
    /// Held while a command in a hurry stores a reply.
    unpacking: Mutex<()>,
    /// True if an exchange of [enrolments](ExchangeMode::Enrolments) has left other confirmations for later.
    pub(super) has_postponed: AtomicBool,
    /// True if this process has signed a list of used grants that its relay has not heard of.
    pub(super) has_new_use_list: AtomicBool,
    /// True if the last sync found the followed server waiting after a restore.
    pub(super) is_host_waiting: AtomicBool,
    /// The head, the tag of the pending stops and the period at the follower's last step.
    pub(super) judged: Mutex<Option<(Digest, Digest, u64)>>,
    /// When this process last got an answer from the host or a peer.
    pub(super) succeeded_at: Mutex<Option<Instant>>,
    /// The longest ledger that a peer has reported in a reply, which is not verified.
    pub(super) most_entries: AtomicU64,
    /// The term that each member last reported, which is not verified.
    pub(super) terms: Mutex<BTreeMap<NodeId, u64>>,
}

impl Peers {
    /// The summary that the peers have last been told of.
    pub(super) fn summary(&self) -> Option<Summary> {
        Some(self.published.lock().latest()?.summary)
    }

    pub(super) fn mark_received(&self) {
        self.has_received.store(true, SeqCst);
    }

    /// Returns whether a peer has supplied a statement since the last call.
    pub(super) fn take_received(&self) -> bool {
        self.has_received.swap(false, SeqCst)
    }
}

impl Replication<'_> {
    /// Tells the group that this member has no server any more. Returns the address that it had.
    pub fn withdraw_address(&self) -> Result<Option<String>, NodeError> {
        let node = self.node;
        let state = &node.ledger.view()?.state;
        let no_key = || SignError::NoMember { was_known: false };
        let book = node.stored_book();
        let known = book.address_of(node.own_member(state).ok_or_else(no_key)?);
        let Some(url) = known.and_then(|known| known.content().address()) else {
            return Ok(None);
        };

        let signed = node
            .sign_announcement(Some((Announcement::WITHDRAWN, known)), state)
            .ok_or_else(no_key)?;
        AddressBook::update(node.dir(), |book| book.learn(&signed, state))?;
        node.gossip(false);
        Ok(Some(url.to_owned()))
    }
}

impl Node {
    /// Makes one exchange with every peer; a replica without a member's key asks the server that it follows. Former
    /// hosts without an announced address are included if `asks_everyone`. Returns whether a server was reached.
    pub(super) fn gossip(&self, asks_everyone: bool) -> bool {
        self.gossip_with(asks_everyone, ExchangeMode::Full)
    }

    pub(super) fn gossip_with(&self, asks_everyone: bool, mode: ExchangeMode) -> bool {
        if let Some((url, server)) = self.upstream(TIMEOUT) {
            return server
                .stops(None, self.now())
                .map(|feed| self.receive_feed(&url, feed, mode))
                .is_ok();
        }

        let mut has_reached = false;
        let mut asked = BTreeSet::new();
        // The first answers may name more peers.
        for _ in 0..2 {
            let peers: Vec<_> = self
                .peer_list(asks_everyone)
                .into_iter()
                .filter(|peer| asked.insert(peer.clone()))
                .collect();
            let executor = self.settings.executor;
            has_reached |= executor
                .map(&peers, |peer| self.exchange_once(peer, mode))
                .contains(&true);
        }

        self.store_contacts();
        has_reached
    }

    /// Makes an exchange with the followed server, even if the summaries are equal.
    pub(super) fn exchange_with_followed(&self) {
        for peer in self.peer_list(false) {
            if peer.is_followed {
                self.exchange_once(&peer, ExchangeMode::Full);
            }
        }
    }

    pub(crate) fn begin_relaying(&self) {
        self.peers.is_relaying.store(true, SeqCst);
    }

    /// Runs one exchange with a peer, and notes the outcome for `status`. Returns whether the peer was reached.
    fn exchange_once(&self, peer: &Peer, mode: ExchangeMode) -> bool {
        let connection = match self.connect_to_peer(peer, TIMEOUT) {
            Ok(connection) => connection,
            Err(error) => {
                self.note_unreachable(peer, &error);
                return false;
            }
        };
        match self.exchange_with(peer, &connection, None, &[], mode) {
            Ok(_) => true,
            // The followed server may be a relay.
            Err(NodeError::Copy(CopyError::Host(error))) if peer.is_followed => {
                error.code() == Reason::Recipient.code()
            }
            Err(_) => false,
        }
    }

    /// Notes that a peer's address can't be used.
    pub(crate) fn note_unreachable(&self, peer: &Peer, error: &HostError) {
        self.peers
            .answers
            .lock()
            .insert(peer.clone(), Err(error.to_string()));
    }

    /// Returns whether this is a host that knows of no peer.
    pub(crate) fn is_alone(&self) -> bool {
        if PEERS.exists(self.dir()) || !self.is_host() {
            return false;
        }
        let view = self.ledger.last_view();
        view.is_none_or(|view| self.named_host(&view.state).is_none())
    }

    pub(super) fn followed_url(&self) -> Option<String> {
        followed_host(self.dir()).ok()?
    }

    /// Returns whether the peers have an address at which to poll this process.
    pub(crate) fn is_announced(&self) -> bool {
        self.peers.has_announced.load(SeqCst)
    }

    /// Connects to the followed server, if this is a replica without the key of a current member.
    pub(crate) fn upstream(&self, timeout: Duration) -> Option<(String, Connection)> {
        let url = self.followed_url()?;
        if self.own_member(&self.ledger.last_view()?.state).is_some() {
            return None;
        }
        let server = self.settings.within(timeout).connect(&url).ok()?;
        Some((url, server))
    }

    fn has_peers(&self) -> bool {
        match self.situation() {
            Situation::HostServer
            | Situation::HostClient
            | Situation::DatabaseClient
            | Situation::Replica => true,
            // The node's broadcast is the usual way. The peers still bring stops if the node hangs, is cut off or is down.
            Situation::ClusterNode => {
                self.server.is_some()
                    || self.peers.is_relaying.load(SeqCst)
                    || !self.has_attesting_node()
            }
            Situation::Copy | Situation::DatabaseCopy => false,
        }
    }

    /// The host's address in the ledger, if the server there is a peer of this node.
    fn named_host<'a>(&self, state: &'a State) -> Option<&'a str> {
        let url = state.host.url.as_ref()?.as_str();
        let is_peer = match self.situation() {
            Situation::Replica => self.followed_url().is_some(),
            Situation::DatabaseClient | Situation::DatabaseCopy => true,
            // The former host's server has to be told of an election that its member did not sign.
            Situation::ClusterNode => !self.speaks_for(state.host.node, state),
            Situation::HostServer | Situation::HostClient | Situation::Copy => false,
        };
        is_peer.then_some(url)
    }

    /// The servers to exchange with.
    pub(crate) fn peer_list(&self, with_former_hosts: bool) -> Vec<Peer> {
        let Some(view) = self
            .ledger
            .last_view()
            .filter(|view| !self.is_alone() || view.state.term > 0)
        else {
            return Vec::new();
        };
        let (state, followed) = (&view.state, self.followed_url());
        if !self.has_peers() || self.own_member(state).is_none() {
            return Vec::new();
        }

        let book = self.book(&view);
        let announced = book.servers(state);
        let former = book.former_hosts().filter(|_| with_former_hosts);
        // The followed server counts as the host's, unless it has turned out to be a relay.
        let named = self.named_host(state);
        let is_relay = |url: &str| {
            self.peers
                .relays
                .lock()
                .contains(&(state.host.node, url.to_owned()))
        };
        let host = followed
            .as_deref()
            .filter(|url| !is_relay(url))
            .or(named)
            .map(|url| (state.host.node, url));

        let own = self
            .server
            .as_ref()
            .map(|server| server.url.as_deref().unwrap_or_default());
        let is_host = self.is_host();
        let mut peers: Vec<Peer> = Vec::new();
        for (member, url) in announced.chain(host).chain(former) {
            let is_own = own
                .is_some_and(|own| is_same_url(own, url) || is_host && member == state.host.node);
            if !is_own
                && !peers
                    .iter()
                    .any(|peer| peer.member == member && is_same_url(&peer.url, url))
            {
                let is_followed = followed
                    .as_ref()
                    .is_some_and(|followed| is_same_url(followed, url));
                peers.push(Peer {
                    member,
                    url: url.to_owned(),
                    is_followed,
                });
            }
        }
        peers
    }

    pub(crate) fn connect_to_peer(
        &self,
        peer: &Peer,
        timeout: Duration,
    ) -> Result<Connection, HostError> {
        self.connect_to_peer_with(peer, &self.settings.within(timeout))
    }

    pub(super) fn connect_to_peer_with(
        &self,
        peer: &Peer,
        settings: &Settings,
    ) -> Result<Connection, HostError> {
        let named = self
            .ledger
            .last_view()
            .and_then(|view| Some(view.state.host.url.as_ref()?.to_string()));
        let is_named = named
            .as_ref()
            .is_some_and(|url| is_same_url(url, &peer.url));
        let own = self
            .server
            .as_ref()
            .and_then(|server| server.url.clone())
            .filter(|_| self.is_host());

        let is_local =
            |url: String| transport::parse(&url).is_ok_and(|uri| transport::is_loopback(&uri));
        let is_host_local = named
            .or_else(|| self.followed_url())
            .or(own)
            .is_some_and(is_local);

        // The group has named this address, and a replica would follow it.
        let is_hosts = self.situation().is_database_client() && is_named;
        let allows_private =
            self.options.allows_private_peers || peer.is_followed || is_hosts || is_host_local;
        settings.connect_to_peer(&peer.url, allows_private)
    }

    /// Exchanges messages with one peer until neither side has more to send. `theirs` is the peer's last message from
    /// an earlier exchange. Without it, a command sends only the statements on `stops` unasked. Returns the peer's new
    /// last message.
    pub(crate) fn exchange_with(
        &self,
        peer: &Peer,
        connection: &Connection,
        theirs: Option<SyncMessage>,
        stops: &[Digest],
        mode: ExchangeMode,
    ) -> Result<SyncMessage, NodeError> {
        let outcome = self.trade(peer, connection, theirs, stops, mode);
        if outcome.is_err() && self.has_given_up() {
            // The user has ended the wait, which says nothing about the peer.
            return outcome;
        }
        let answer = outcome.as_ref().map(|message| message.visitors.clone());
        self.peers
            .answers
            .lock()
            .insert(peer.clone(), answer.map_err(ToString::to_string));
        if let (Ok(SyncMessage { summary, .. }), Some(view)) = (&outcome, self.ledger.last_view()) {
            self.note_success();
            self.peers.terms.lock().insert(peer.member, summary.term);
            self.note_contact(peer.member, summary.term);

            let is_former =
                |book: &AddressBook| book.former_hosts().any(|(_, url)| url == peer.url);
            if peer.is_followed || is_former(&self.stored_book()) {
                let _ = AddressBook::update(self.dir(), |book| {
                    if peer.is_followed {
                        book.note_answer(peer.member, &peer.url, &view.state);
                    }
                    if is_former(book) {
                        book.acknowledged.insert(peer.url.clone(), summary.term);
                    }
                });
            }
        }
        if let (Ok(last), ExchangeMode::WithUseLists) = (&outcome, mode) {
            // The next exchange tries again, and until then the older lists say how old they are.
            let _ = ListExchange { node: self }.trade(peer, connection, last);
        }
        outcome
    }

    /// Warns if a member reports a later term whose election can't be verified here, as when a key rotation or a change
    /// of members was recorded during the election. One member's claim must not depose a host, so the operator decides.
    pub(super) fn unconfirmed_term(&self) -> Option<NodeError> {
        let state = &self.ledger.last_view()?.state;
        let (member, term) = self
            .peers
            .terms
            .lock()
            .iter()
            .filter(|(member, term)| {
                **term > state.term && state.members.present(**member).is_some()
            })
            .map(|(member, term)| (*member, *term))
            .max_by_key(|(_, term)| *term)?;

        let is_verified = self.stored_book().elections.contains_key(&term);
        let member = state.members.name_of(member);
        (!is_verified).then(|| LocalError::UnconfirmedFailover { member, term }.into())
    }

    /// The first message of an exchange. The arguments are those of [`exchange_with`](Self::exchange_with).
    fn opening_message(
        &self,
        view: &LedgerView,
        peer: &Peer,
        theirs: Option<&SyncMessage>,
        stops: &[Digest],
        mode: ExchangeMode,
    ) -> SyncMessage {
        let mut message = self.pack(view, theirs, peer.member, mode);
        // The peer may be fetching the entries from the host at this moment.
        message.entries = None;
        // A server leaves no stop out, because the host takes its request as proof that it has missed none.
        let is_command = self.server.is_none() && !self.peers.is_relaying.load(SeqCst);
        if theirs.is_none() && is_command {
            // The peer usually has the other stops, and its reply shows which it lacks.
            let is_meant = |hash| stops.contains(&hash);
            message
                .stops
                .retain(|it| proposal_of(it).is_some_and(is_meant));
            message.complete.retain(|hash| is_meant(*hash));
        }
        message
    }

    /// Sends one message, and stores what the reply brings.
    pub(super) fn round(
        &self,
        peer: &Peer,
        connection: &Connection,
        message: &SyncMessage,
        mode: ExchangeMode,
    ) -> Result<SyncMessage, NodeError> {
        let reply = connection
            .exchange(&self.sign_request(message, peer.member)?)
            .inspect_err(|error| {
                if peer.is_followed && error.code() == Reason::Recipient.code() {
                    self.peers
                        .relays
                        .lock()
                        .insert((peer.member, peer.url.clone()));
                }
            })?;
        if mode == ExchangeMode::Urgent && !reply.stops.is_empty() {
            let served = reply.visitors.iter().copied().chain([peer.member]);
            self.deny_first(&reply.stops, &reply.complete, &served.collect());
        }
        // Every peer sends the same missed stops. Side by side, each thread would verify and store them all.
        let turn = (mode == ExchangeMode::Enrolments).then(|| self.peers.unpacking.lock());
        self.unpack(&reply);
        drop(turn);
        self.peers
            .most_entries
            .fetch_max(reply.summary.entries, SeqCst);
        self.note_reply(&peer.url, &reply);
        Ok(reply)
    }

    fn trade(
        &self,
        peer: &Peer,
        connection: &Connection,
        theirs: Option<SyncMessage>,
        stops: &[Digest],
        mode: ExchangeMode,
    ) -> Result<SyncMessage, NodeError> {
        let view = self.view_for_peers()?;
        let mut message = self.opening_message(&view, peer, theirs.as_ref(), stops, mode);
        let wants_lists = mode == ExchangeMode::WithUseLists;
        let use_tag = wants_lists.then(|| ListExchange { node: self }.tag(&view.state));

        let mut rounds = 1..MAX_ROUNDS;
        let mut last = None;
        loop {
            message.use_tag = use_tag;
            let mut reply = self.round(peer, connection, &message, mode)?;

            let next = self.pack(&*self.view_for_peers()?, Some(&reply), peer.member, mode);
            let has_left_out =
                !mode.is_full() && next.summary.confirmations != reply.summary.confirmations;
            let mut wanted = reply.summary;
            if has_left_out && mode == ExchangeMode::Enrolments {
                self.peers.has_postponed.store(true, SeqCst);
                // Once the enrolments agree, the other confirmations are no reason for another round.
                if next.confirmed.is_none() {
                    wanted.confirmations = next.summary.confirmations;
                }
            }
            let has_gained =
                reply.has_content() && next.summary != message.summary && next.summary != wanted;
            // If the peer's summary has not changed, it refused what it was sent, and another round would send the
            // same.
            let is_stuck = last.replace(reply.summary) == Some(reply.summary);
            let has_more = next.has_content() || next.is_diverged || next.confirmed.is_some();
            let owes = has_more && !is_stuck;
            if !(has_gained || owes) || rounds.next().is_none() {
                // The caller keeps the reply as a description of the peer, so drop its payload.
                (reply.elections, reply.entries, reply.addresses, reply.stops) = Default::default();
                (reply.confirmed, reply.confirmations) = Default::default();
                // What was stored here during the last round has not been offered yet.
                if !(owes || has_left_out) && next.summary == message.summary {
                    reply.answered = Some(next.summary);
                }
                return Ok(reply);
            }

            message = next;
        }
    }

    /// Measures how far the host's clock is ahead of this one, in microseconds. The result is too high by at most a
    /// round trip.
    pub(super) fn clock_offset(&self) -> Option<i64> {
        if self.is_host() {
            return Some(0);
        }
        let view = self.ledger.last_view()?;
        let mut peers = self.peer_list(false);
        peers.retain(|peer| peer.member == view.state.host.node);

        peers.iter().find_map(|peer| {
            let connection = self.connect_to_peer(peer, TIMEOUT).ok()?;
            let request = self.sign_request(
                &self.pack(&view, None, peer.member, ExchangeMode::Urgent),
                peer.member,
            );
            let request = request.ok()?;
            let sample = |_| {
                let sent_at = self.now();
                let host_time = connection.exchange(&request).ok()?.host_time?;
                Some(difference(host_time, sent_at))
            };
            // Take two samples, because the first includes the handshake.
            (0..2).map_while(sample).min()
        })
    }

    pub(super) fn sign_request(
        &self,
        message: &SyncMessage,
        to: NodeId,
    ) -> Result<PeerRequest, NodeError> {
        let (view, message) = (
            self.view_for_peers()?,
            to_raw_value(message).map_err(std::io::Error::from)?,
        );

        let from = self
            .own_member(&view.state)
            .ok_or(SignError::NoMember { was_known: false })?;

        let header = peers::VERSION.parse().ok().and_then(|version| {
            let digest = Digest::of(message.get().as_bytes());
            self.sign(
                from,
                &view.state,
                RequestHeader {
                    at: self.now(),
                    from,
                    ledger: view.state.ledger,
                    parcel: digest,
                    to,
                    version,
                },
            )
        });

        Ok(PeerRequest {
            header: header.ok_or(SignError::NoMember { was_known: true })?,
            parcel: message,
        })
    }

    /// Takes the complete stops of the server at `url`, and learns whose server it is. Returns the feed's tag.
    pub(crate) fn receive_feed(
        &self,
        url: &str,
        feed: StopFeed,
        mode: ExchangeMode,
    ) -> Result<Digest, NodeError> {
        let complete: Vec<_> = feed.statements.iter().filter_map(proposal_of).collect();
        self.receive_stops(&feed.statements, &complete);
        self.note_success();

        let view = self.ledger.view()?;
        if let Some(upstream) = feed
            .upstream
            .filter(|signed| Announcement::is_valid(signed, &view.state))
        {
            let is_known = |(known, signed): &(String, Signed<Announcement>)| {
                known == url && signed.content().node == upstream.content().node
            };
            AddressBook::update(self.dir(), |book| {
                if !book.upstream.as_ref().is_some_and(is_known) {
                    book.upstream = Some((url.to_owned(), upstream.clone()));
                }
            })?;
            self.replica().copy.check_membership(&view)?;
        }

        if feed.confirmations.is_some() && feed.confirmations != self.confirmations_tag() {
            let stops = if mode.is_full() {
                self.compared_stops()
            } else {
                self.peers.has_postponed.store(true, SeqCst);
                Vec::new()
            };
            // This always brings the enrolments. If it fails, the next feed triggers another attempt.
            let _ = self.fetch_confirmations(&stops);
        }
        Ok(feed.tag)
    }

    /// Recomputes this installation's summary, and wakes the server's long polls if it has changed.
    pub(crate) fn refresh_news(&self) -> Option<Summary> {
        // List the confirmations before taking the lock, so that news of a stop never waits for the listing.
        let confirmations = self.confirmations_tag();
        self.publish(|_| confirmations)
    }

    /// As [`refresh_news`](Self::refresh_news), but without looking for new confirmations.
    pub(crate) fn refresh_stop_news(&self) -> Option<Summary> {
        self.publish(|known| known.map_or_else(|| self.confirmations_tag(), |it| it.confirmations))
    }

    /// The tag of the confirmations that the peers have last been told of.
    pub(super) fn published_confirmations(&self) -> Option<Digest> {
        match self.peers.summary() {
            Some(summary) => summary.confirmations,
            None => self.confirmations_tag(),
        }
    }

    fn publish(
        &self,
        confirmations: impl FnOnce(Option<Summary>) -> Option<Digest>,
    ) -> Option<Summary> {
        // Under the lock, so that an older summary can't replace a newer one.
        let mut published = self.peers.published.lock();
        let view = self.view_for_peers().ok()?;
        let stops = self.shared_stops(&view);
        let confirmations = confirmations(published.latest().map(|latest| latest.summary));
        let summary = summary(&view, &stops, &self.stored_book(), confirmations);

        let publication = Publication {
            summary,
            stops,
            pollers: self.peers.open_polls.members(),
        };
        if published.add(publication)
            && let Some(notify) = self
                .server
                .as_ref()
                .and_then(|server| server.on_news.as_ref())
        {
            notify();
        }
        Some(summary)
    }

    /// Signs this server's address, unless the book has it under the current key.
    pub(crate) fn announce(&self) -> Option<()> {
        let url = self
            .server
            .as_ref()?
            .url
            .as_deref()
            .filter(|url| transport::parse(url).is_ok())?;

        let view = self.ledger.last_view()?;
        let known = self
            .stored_book()
            .address_of(self.own_member(&view.state)?)
            .cloned();
        let is_current = |known: &Signed<Announcement>| {
            // Another server of this member may have announced itself since. Don't announce again, or the two would
            // keep replacing each other.
            let is_meant = known
                .content()
                .address()
                .is_some_and(|known| known == url || self.is_announced());
            is_meant && Announcement::is_valid(known, &view.state)
        };

        if !known.as_ref().is_some_and(is_current) {
            let signed = self.sign_announcement(Some((url, known.as_ref())), &view.state)?;
            AddressBook::update(self.dir(), |book| book.learn(&signed, &view.state)).ok()?;
        }

        if !self.peers.has_announced.swap(true, SeqCst) {
            // Without this note, the status only fails to report that the server is down.
            let _ = AddressBook::update(self.dir(), |book| {
                book.announced_here = Some(url.to_owned());
            });
        }
        Some(())
    }

    /// Signs an announcement. `address` is the new address with the announcement that it replaces, after which it is
    /// dated. Without an address, the announcement only says whose server this is.
    pub(super) fn sign_announcement(
        &self,
        address: Option<(&str, Option<&Signed<Announcement>>)>,
        state: &State,
    ) -> Option<Signed<Announcement>> {
        let node = self
            .own_member(state)
            .or_else(|| Some(self.machine_keys(state).first()?.0))?;

        let previous = address.and_then(|(_, known)| Some(known?.content().at.next()));
        let url = address.map(|(url, _)| url.parse()).transpose().ok()?;

        self.sign(
            node,
            state,
            Announcement {
                at: previous.map_or(self.now(), |at| at.max(self.now())),
                ledger: state.ledger,
                node,
                url,
            },
        )
    }

    /// The address book, after adding any elections that only the ledger has.
    pub(super) fn book(&self, view: &LedgerView) -> Arc<AddressBook> {
        if self.stored_book().is_outdated(&view.state) {
            let _ = AddressBook::read_elections(self.dir(), view);
        }
        self.stored_book()
    }

    pub(super) fn shared_stops(&self, view: &LedgerView) -> Arc<SharedStops> {
        self.peers
            .stops
            .lock()
            .load(self.dir(), view, self.ledger.now())
    }

    pub(super) fn stored_book(&self) -> Arc<AddressBook> {
        self.peers.book.lock().load(self.dir())
    }

    pub(super) fn sign<T: StatementContent>(
        &self,
        member: NodeId,
        state: &State,
        content: T,
    ) -> Option<Signed<T>> {
        let keys = self.machine_keys(state);
        let (_, key) = keys.iter().find(|(owner, _)| *owner == member)?;
        key.sign(Statement::new(content).ok()?).ok()
    }

    /// The current member whose installation this is. A replica that also holds the host's key is the other member's.
    #[must_use]
    pub fn own_member(&self, state: &State) -> Option<NodeId> {
        let keys = self.machine_keys(state);
        let present = keys
            .iter()
            .map(|(member, _)| *member)
            .filter(|member| state.members.present(*member).is_some());
        present.min_by_key(|member| (*member == state.host.node) != self.is_host())
    }

    /// Returns whether this installation is `member`'s.
    pub(super) fn speaks_for(&self, member: NodeId, state: &State) -> bool {
        member == state.host.node && self.is_host()
            || self
                .machine_keys(state)
                .iter()
                .any(|(owner, _)| *owner == member)
    }

    /// The machine keys that are here, with their members, including those who have left.
    fn machine_keys(&self, state: &State) -> MachineKeys {
        let mut cached = self.peers.keys.lock();
        let is_current = |(member, key): &(NodeId, SigningKey)| {
            state
                .members
                .get(*member)
                .and_then(|member| member.head_key())
                == Some(key.public_key())
        };
        if let Some(keys) = cached
            .as_ref()
            .filter(|keys| !keys.is_empty() && keys.iter().all(is_current))
        {
            return Arc::clone(keys);
        }

        let stored = self.settings.keys.iter().flat_map(keyring::login_keys);
        let owned = stored.filter_map(|key| {
            let (member, _) = state
                .members
                .ever()
                .find(|(_, member)| member.head_key() == Some(key.public_key()))?;
            Some((member, key))
        });
        Arc::clone(cached.insert(Arc::new(owned.collect())))
    }
}
