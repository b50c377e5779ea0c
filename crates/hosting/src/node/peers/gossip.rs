//! Chooses the peers, and runs the exchanges with them. `exchange` builds and reads the messages.
//!
//! This file also announces the server's address, publishes the summary that peers poll, and caches the machine keys
//! that sign for both.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use serde_json::value::to_raw_value;

use crate::error::CopyError;
use crate::local_error::LocalError;
use crate::node::peers::Peers;
use crate::node::peers::exchange::{ExchangeMode, summary};
use crate::node::peers::list_exchange::ListExchange;
use crate::node::peers::round_outcome::RoundOutcome;
use crate::node::timeouts::PEER_TIMEOUT;
use crate::node::{NodeError, Replication};
use crate::peers::{
    self, AddressBook, Announcement, PeerRequest, Publication, RequestHeader, StopFeed, SyncMessage,
};
use crate::protocol::clocks::HostLead;
use crate::protocol::exchange::Summary;
use crate::protocol::links::Peer;
use crate::protocol::role::Reason;
use crate::protocol::situation::Situation;
use crate::protocol::statements::proposal_of;
use crate::replica::Settings;
use crate::store::place::is_same_url;
use crate::time::difference;
use crate::transport;
use crate::transport::connection::{Connection, HostError};
use althing::internal::side_files::PEERS;
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::rules::statement::StatementContent;
use althing::{Digest, NodeId, Signed, State, Statement};

/// The maximum number of requests in one exchange. A long history takes several exchanges.
const MAX_ROUNDS: usize = 6;

impl Peers {
    /// The summary that the peers have last been told of.
    pub(in crate::node) fn summary(&self) -> Option<Summary> {
        Some(self.published.lock().latest()?.summary)
    }

    pub(in crate::node) fn mark_received(&self) {
        self.has_received.store(true, SeqCst);
    }

    /// Returns whether a peer has supplied a statement since the last call.
    pub(in crate::node) fn take_received(&self) -> bool {
        self.has_received.swap(false, SeqCst)
    }
}

impl Replication<'_> {
    /// Tells the group that this member has no server any more. Returns the address that it had.
    pub fn withdraw_address(&self) -> Result<Option<String>, NodeError> {
        let node = self.node;
        let state = &node.directory.ledger.view()?.state;
        let no_key = || SignError::NoMember { was_known: false };
        let book = node.directory.stored_book();
        let known = book.address_of(node.own_member(state).ok_or_else(no_key)?);
        let Some(url) = known.and_then(|known| known.content().address()) else {
            return Ok(None);
        };

        let signed = node
            .peers
            .sign_announcement(Some((Announcement::WITHDRAWN, known)), state)
            .ok_or_else(no_key)?;
        AddressBook::update(node.directory.dir(), |book| book.learn(&signed, state))?;
        node.peers.gossip(false);
        Ok(Some(url.to_owned()))
    }
}

impl Peers {
    /// Makes one exchange with every peer; a replica without a member's key asks the server that it follows. Former
    /// hosts without an announced address are included if `asks_everyone`. Returns whether a server was reached.
    pub(in crate::node) fn gossip(&self, asks_everyone: bool) -> bool {
        self.gossip_with(asks_everyone, ExchangeMode::Full)
    }

    pub(in crate::node) fn gossip_with(&self, asks_everyone: bool, mode: ExchangeMode) -> bool {
        if let Some((url, server)) = self.upstream(PEER_TIMEOUT) {
            return server
                .stops(None, self.directory.now())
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
            let executor = self.directory.settings.executor;
            has_reached |= executor
                .map(&peers, |peer| self.exchange_once(peer, mode))
                .contains(&true);
        }

        self.writer.store_contacts();
        has_reached
    }

    /// Makes an exchange with the followed server, even if the summaries are equal.
    pub(in crate::node) fn exchange_with_followed(&self) {
        for peer in self.peer_list(false) {
            if peer.is_followed {
                self.exchange_once(&peer, ExchangeMode::Full);
            }
        }
    }

    pub(crate) fn begin_relaying(&self) {
        self.is_relaying.store(true, SeqCst);
    }

    /// Runs one exchange with a peer, and notes the outcome for `status`. Returns whether the peer was reached.
    fn exchange_once(&self, peer: &Peer, mode: ExchangeMode) -> bool {
        let connection = match self.connect_to_peer(peer, PEER_TIMEOUT) {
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
        self.answers
            .lock()
            .insert(peer.clone(), Err(error.to_string()));
    }

    /// Returns whether this is a host that knows of no peer.
    pub(crate) fn is_alone(&self) -> bool {
        if PEERS.exists(self.directory.dir()) || !self.directory.is_host() {
            return false;
        }
        let view = self.directory.ledger.last_view();
        view.is_none_or(|view| self.named_host(&view.state).is_none())
    }

    /// Connects to the followed server, if this is a replica without the key of a current member.
    pub(crate) fn upstream(&self, timeout: Duration) -> Option<(String, Connection)> {
        let url = self.directory.followed_url()?;
        if self
            .directory
            .own_member(&self.directory.ledger.last_view()?.state)
            .is_some()
        {
            return None;
        }
        let server = self.directory.settings.within(timeout).connect(&url).ok()?;
        Some((url, server))
    }

    fn has_peers(&self) -> bool {
        match self.directory.situation() {
            Situation::HostServer
            | Situation::HostClient
            | Situation::DatabaseClient
            | Situation::Replica => true,
            // The node's broadcast is the usual way. The peers still bring stops if the node hangs, is cut off or is down.
            Situation::ClusterNode => {
                self.directory.server.get().is_some()
                    || self.is_relaying.load(SeqCst)
                    || !self.directory.has_attesting_node()
            }
            Situation::Copy | Situation::DatabaseCopy => false,
        }
    }

    /// The host's address in the ledger, if the server there is a peer of this node.
    fn named_host<'a>(&self, state: &'a State) -> Option<&'a str> {
        let url = state.host.url.as_ref()?.as_str();
        let is_peer = match self.directory.situation() {
            Situation::Replica => self.directory.followed_url().is_some(),
            Situation::DatabaseClient | Situation::DatabaseCopy => true,
            // The former host's server has to be told of an election that its member did not sign.
            Situation::ClusterNode => !self.directory.speaks_for(state.host.node, state),
            Situation::HostServer | Situation::HostClient | Situation::Copy => false,
        };
        is_peer.then_some(url)
    }

    /// The servers to exchange with.
    pub(crate) fn peer_list(&self, with_former_hosts: bool) -> Vec<Peer> {
        let Some(view) = self
            .directory
            .ledger
            .last_view()
            .filter(|view| !self.is_alone() || view.state.term > 0)
        else {
            return Vec::new();
        };
        let (state, followed) = (&view.state, self.directory.followed_url());
        if !self.has_peers() || self.directory.own_member(state).is_none() {
            return Vec::new();
        }

        let book = self.directory.book(&view);
        let announced = book.servers(state);
        let former = book.former_hosts().filter(|_| with_former_hosts);
        // The followed server counts as the host's, unless it has turned out to be a relay.
        let named = self.named_host(state);
        let is_relay = |url: &str| {
            self.relays
                .lock()
                .contains(&(state.host.node, url.to_owned()))
        };
        let host = followed
            .as_deref()
            .filter(|url| !is_relay(url))
            .or(named)
            .map(|url| (state.host.node, url));

        let own = self
            .directory
            .server
            .get()
            .map(|server| server.url.as_deref().unwrap_or_default());
        let is_host = self.directory.is_host();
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
        self.connect_to_peer_with(peer, &self.directory.settings.within(timeout))
    }

    pub(in crate::node) fn connect_to_peer_with(
        &self,
        peer: &Peer,
        settings: &Settings,
    ) -> Result<Connection, HostError> {
        let named = self
            .directory
            .ledger
            .last_view()
            .and_then(|view| Some(view.state.host.url.as_ref()?.to_string()));
        let is_named = named
            .as_ref()
            .is_some_and(|url| is_same_url(url, &peer.url));
        let own = self
            .directory
            .server
            .get()
            .and_then(|server| server.url.clone())
            .filter(|_| self.directory.is_host());

        let is_local =
            |url: String| transport::parse(&url).is_ok_and(|uri| transport::is_loopback(&uri));
        let is_host_local = named
            .or_else(|| self.directory.followed_url())
            .or(own)
            .is_some_and(is_local);

        // The group has named this address, and a replica would follow it.
        let is_hosts = self.directory.situation().is_database_client() && is_named;
        let allows_private = self.directory.options.allows_private_peers
            || peer.is_followed
            || is_hosts
            || is_host_local;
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
        if outcome.is_err() && self.directory.has_given_up() {
            // The user has ended the wait, which says nothing about the peer.
            return outcome;
        }
        let answer = outcome.as_ref().map(|message| message.visitors.clone());
        self.answers
            .lock()
            .insert(peer.clone(), answer.map_err(ToString::to_string));
        if let (Ok(SyncMessage { summary, .. }), Some(view)) =
            (&outcome, self.directory.ledger.last_view())
        {
            self.note_success();
            self.terms.lock().insert(peer.member, summary.term);
            self.writer.note_contact(peer.member, summary.term);

            let is_former =
                |book: &AddressBook| book.former_hosts().any(|(_, url)| url == peer.url);
            if peer.is_followed || is_former(&self.directory.stored_book()) {
                let _ = AddressBook::update(self.directory.dir(), |book| {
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
            let _ = ListExchange { peers: self }.trade(peer, connection, last);
        }
        outcome
    }

    /// Warns if a member reports a later term whose election can't be verified here, as when a key rotation or a change
    /// of members was recorded during the election. One member's claim must not depose a host, so the operator decides.
    pub(in crate::node) fn unconfirmed_term(&self) -> Option<NodeError> {
        let state = &self.directory.ledger.last_view()?.state;
        let (member, term) = self
            .terms
            .lock()
            .iter()
            .filter(|(member, term)| {
                **term > state.term && state.members.present(**member).is_some()
            })
            .map(|(member, term)| (*member, *term))
            .max_by_key(|(_, term)| *term)?;

        let is_verified = self.directory.stored_book().elections.contains_key(&term);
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
        let is_command = self.directory.server.get().is_none() && !self.is_relaying.load(SeqCst);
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
                    self.relays.lock().insert((peer.member, peer.url.clone()));
                }
            })?;
        if mode == ExchangeMode::Urgent && !reply.stops.is_empty() {
            let served = reply.visitors.iter().copied().chain([peer.member]);
            self.deny_first(&reply.stops, &reply.complete, &served.collect());
        }
        // Every peer sends the same missed stops. Side by side, each thread would verify and store them all.
        let turn = (mode == ExchangeMode::Enrolments).then(|| self.unpacking.lock());
        self.unpack(&reply);
        drop(turn);
        self.most_entries.fetch_max(reply.summary.entries, SeqCst);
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
        let view = self.directory.view_for_peers()?;
        let mut message = self.opening_message(&view, peer, theirs.as_ref(), stops, mode);
        let wants_lists = mode == ExchangeMode::WithUseLists;
        let use_tag = wants_lists.then(|| ListExchange { peers: self }.tag(&view.state));

        let mut rounds = 1..MAX_ROUNDS;
        let mut last = None;
        loop {
            message.use_tag = use_tag;
            let mut reply = self.round(peer, connection, &message, mode)?;

            let next = self.pack(
                &*self.directory.view_for_peers()?,
                Some(&reply),
                peer.member,
                mode,
            );
            let outcome = RoundOutcome::of(mode, message.summary, &reply, &next, last);
            last = Some(reply.summary);
            if outcome.has_left_out && mode == ExchangeMode::Enrolments {
                self.has_postponed.store(true, SeqCst);
            }
            if !outcome.needs_another || rounds.next().is_none() {
                // The caller keeps the reply as a description of the peer, so drop its payload.
                (reply.elections, reply.entries, reply.addresses, reply.stops) = Default::default();
                (reply.confirmed, reply.confirmations) = Default::default();
                if outcome.is_answered {
                    reply.answered = Some(next.summary);
                }
                return Ok(reply);
            }

            message = next;
        }
    }

    /// Measures how far the host's clock is ahead of this one.
    pub(in crate::node) fn clock_offset(&self) -> Option<HostLead> {
        if self.directory.is_host() {
            return Some(HostLead::NONE);
        }
        let view = self.directory.ledger.last_view()?;
        let mut peers = self.peer_list(false);
        peers.retain(|peer| peer.member == view.state.host.node);

        peers.iter().find_map(|peer| {
            let connection = self.connect_to_peer(peer, PEER_TIMEOUT).ok()?;
            let request = self.sign_request(
                &self.pack(&view, None, peer.member, ExchangeMode::Urgent),
                peer.member,
            );
            let request = request.ok()?;
            let sample = |_| {
                let sent_at = self.directory.now();
                let host_time = connection.exchange(&request).ok()?.host_time?;
                Some(HostLead {
                    at_least: difference(host_time, self.directory.now()),
                    at_most: difference(host_time, sent_at),
                })
            };
            // Take two samples, because the first includes the handshake.
            (0..2).map_while(sample).reduce(HostLead::narrowed)
        })
    }

    pub(in crate::node) fn sign_request(
        &self,
        message: &SyncMessage,
        to: NodeId,
    ) -> Result<PeerRequest, NodeError> {
        let (view, message) = (
            self.directory.view_for_peers()?,
            to_raw_value(message).map_err(std::io::Error::from)?,
        );

        let from = self
            .directory
            .own_member(&view.state)
            .ok_or(SignError::NoMember { was_known: false })?;

        let header = peers::VERSION.parse().ok().and_then(|version| {
            let digest = Digest::of(message.get().as_bytes());
            self.sign(
                from,
                &view.state,
                RequestHeader {
                    at: self.directory.now(),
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

        let view = self.directory.ledger.view()?;
        if let Some(upstream) = feed
            .upstream
            .filter(|signed| Announcement::is_valid(signed, &view.state))
        {
            let is_known = |(known, signed): &(String, Signed<Announcement>)| {
                known == url && signed.content().node == upstream.content().node
            };
            AddressBook::update(self.directory.dir(), |book| {
                if !book.upstream.as_ref().is_some_and(is_known) {
                    book.upstream = Some((url.to_owned(), upstream.clone()));
                }
            })?;
            self.directory.replica().copy.check_membership(&view)?;
        }

        if feed.confirmations.is_some()
            && feed.confirmations != self.confirmations.confirmations_tag()
        {
            let stops = if mode.is_full() {
                self.confirmations.compared_stops()
            } else {
                self.has_postponed.store(true, SeqCst);
                Vec::new()
            };
            // This always brings the enrolments. If it fails, the next feed triggers another attempt.
            let _ = self.confirmations.fetch_confirmations(&stops);
        }
        Ok(feed.tag)
    }

    /// Recomputes this installation's summary, and wakes the server's long polls if it has changed.
    pub(crate) fn refresh_news(&self) -> Option<Summary> {
        // List the confirmations before taking the lock, so that news of a stop never waits for the listing.
        let confirmations = self.confirmations.confirmations_tag();
        self.publish(|_| confirmations)
    }

    /// As [`refresh_news`](Self::refresh_news), but without looking for new confirmations.
    pub(crate) fn refresh_stop_news(&self) -> Option<Summary> {
        self.publish(|known| {
            known.map_or_else(
                || self.confirmations.confirmations_tag(),
                |it| it.confirmations,
            )
        })
    }

    /// The tag of the confirmations that the peers have last been told of.
    pub(super) fn published_confirmations(&self) -> Option<Digest> {
        match self.summary() {
            Some(summary) => summary.confirmations,
            None => self.confirmations.confirmations_tag(),
        }
    }

    fn publish(
        &self,
        confirmations: impl FnOnce(Option<Summary>) -> Option<Digest>,
    ) -> Option<Summary> {
        // Under the lock, so that an older summary can't replace a newer one.
        let mut published = self.published.lock();
        let view = self.directory.view_for_peers().ok()?;
        let stops = self.directory.shared_stops(&view);
        let confirmations = confirmations(published.latest().map(|latest| latest.summary));
        let summary = summary(&view, &stops, &self.directory.stored_book(), confirmations);

        let publication = Publication {
            summary,
            stops,
            pollers: self.open_polls.members(),
        };
        if published.add(publication)
            && let Some(notify) = self
                .directory
                .server
                .get()
                .and_then(|server| server.on_news.as_ref())
        {
            notify();
        }
        Some(summary)
    }

    /// Signs this server's address, unless the book has it under the current key.
    pub(crate) fn announce(&self) -> Option<()> {
        let url = self
            .directory
            .server
            .get()?
            .url
            .as_deref()
            .filter(|url| transport::parse(url).is_ok())?;

        let view = self.directory.ledger.last_view()?;
        let known = self
            .directory
            .stored_book()
            .address_of(self.directory.own_member(&view.state)?)
            .cloned();
        let is_current = |known: &Signed<Announcement>| {
            // Another server of this member may have announced itself since. Don't announce again, or the two would
            // keep replacing each other.
            let is_meant = known
                .content()
                .address()
                .is_some_and(|known| known == url || self.directory.is_announced());
            is_meant && Announcement::is_valid(known, &view.state)
        };

        if !known.as_ref().is_some_and(is_current) {
            let signed = self.sign_announcement(Some((url, known.as_ref())), &view.state)?;
            AddressBook::update(self.directory.dir(), |book| {
                book.learn(&signed, &view.state)
            })
            .ok()?;
        }

        if !self.directory.has_announced.swap(true, SeqCst) {
            // Without this note, the status only fails to report that the server is down.
            let _ = AddressBook::update(self.directory.dir(), |book| {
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
            .directory
            .own_member(state)
            .or_else(|| Some(self.directory.machine_keys(state).first()?.0))?;

        let previous = address.and_then(|(_, known)| Some(known?.content().at.next()));
        let url = address.map(|(url, _)| url.parse()).transpose().ok()?;

        self.sign(
            node,
            state,
            Announcement {
                at: previous.map_or(self.directory.now(), |at| at.max(self.directory.now())),
                ledger: state.ledger,
                node,
                url,
            },
        )
    }

    pub(in crate::node) fn sign<T: StatementContent>(
        &self,
        member: NodeId,
        state: &State,
        content: T,
    ) -> Option<Signed<T>> {
        let keys = self.directory.machine_keys(state);
        let (_, key) = keys.iter().find(|(owner, _)| *owner == member)?;
        key.sign(Statement::new(content).ok()?).ok()
    }
}
