//! The content of an exchange between peers: what to send, and what to do with what arrives.

use crate::heads::{shorten, signers_tag};
use crate::history::{RestoredEntries, Seen, SeenHash, contains, recorded_statements};
use crate::node::NodeError;
use crate::node::facades::Replication;
use crate::node::host_writer::requests::no_member;
use crate::node::peers::Peers;
use crate::node::peers::list_exchange::ListExchange;
use crate::peers::{AddressBook, PeerRequest, StopFeed, SyncMessage};
use crate::protocol::election::newest_won;
use crate::protocol::exchange::{Budget, SharedStops, Summary, id_of, tag_of};
use crate::protocol::facts::Facts;
use crate::protocol::role::Reason;
use crate::protocol::versions::needs_upgrade;
use crate::replica::copy::check_not_future;
use crate::store::confirmations::{ENROLMENTS, Holdings};
use crate::store::installation::roster::ReplicaId;
use crate::store::place::{self, followed_host, is_same_url};
use crate::time::{agree, seconds};
use althing::authorization::{Fault, Role};
use althing::internal::confirmation::Confirmation;
use althing::internal::quorum::vouched_at;
use althing::internal::stalls::Receiving;
use althing::ledger::LedgerView;
use althing::rules::statements::HostElection;
use althing::{Checkpoint, Command, Digest, MlDsaVerifier, NodeId, Signed, State};

/// How far a request's date may be off, in seconds. A clock that is too wrong to cosign with must still pass stops on.
const REQUEST_WINDOW: u64 = 2 * 3_600;

/// Which confirmations an exchange carries. Each costs its receiver an fsync, and no denial depends on any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExchangeMode {
    /// All that either side lacks.
    Full,
    /// As `Full`, followed by the lists of used grants. Nothing on the way of a stop or a check asks for these.
    WithUseLists,
    /// Only enrolments and retirements, for a command that is in a hurry. Those can't wait, because this may be the
    /// installation's last contact before it confirms a stop. If it did not know of its member's other machines then, it
    /// would confirm for them too.
    Enrolments,
    /// None. A background process uses this to fetch a new stop, and follows it with a full exchange.
    Urgent,
}

impl ExchangeMode {
    pub(in crate::node) const fn is_full(self) -> bool {
        matches!(self, Self::Full | Self::WithUseLists)
    }
}

impl Replication<'_> {
    /// Answers a peer's request with what the peer lacks.
    pub fn exchange(&self, request: &PeerRequest) -> Result<SyncMessage, NodeError> {
        let host_time = self.node.is_host().then(|| self.node.directory.now());
        let view = self.node.directory.view_for_peers()?;
        let (header, state) = (request.header.content(), &view.state);
        let message = self.node.peers.open_request(request, state)?;
        // A cluster's replicas address whichever node they follow as the host.
        let is_for_cluster = header.to == state.host.node && self.node.role() == Role::ClusterNode;
        if !is_for_cluster && !self.node.directory.speaks_for(header.to, state) {
            return Err(for_another());
        }

        // For the key that has signed this request, although the request may bring the entry that replaces that key.
        let poll_token = self.node.peers.poll_token(header.from, state);
        self.node.writer.heard_from(header.from, header.at, &view);
        self.node.peers.unpack(&message);
        self.node
            .peers
            .terms
            .lock()
            .insert(header.from, message.summary.term);

        let view = self.node.directory.view_for_peers()?;
        if !self.node.directory.speaks_for(header.from, &view.state) {
            let seen = message.seen.unwrap_or(Seen {
                term: message.summary.term,
                entries: message.summary.entries,
                hash: SeenHash::LastEntry(message.summary.head),
            });
            let replica = ReplicaId::Member(header.from);
            // Note the exact claim before the size, so that the size alone never ends a restored host's wait.
            self.node.writer.note_claim(&replica, seen);
            let entries = (seen.term <= view.state.term).then_some(seen.entries);
            self.node
                .writer
                .note_replica(&replica, Some(header.version.as_str()), entries);
        }

        if self.node.is_host() {
            // While the database is down, the ballots stay with the peer, which offers them again.
            if self.node.directory.ledger.view().is_ok() {
                self.node.writer.collect(&message.ballots)?;
                self.node.writer.note_delivery(header.from);
            }
            // A request stays valid for hours, so a replayed one must not count.
            if message.is_announced && agree(header.at, self.node.directory.now()) {
                self.node
                    .writer
                    .note_contact(header.from, message.summary.term);
            }
        }

        self.node.peers.refresh_stop_news();
        let mode = if message.is_urgent {
            ExchangeMode::Urgent
        } else {
            ExchangeMode::Full
        };
        let mut reply = SyncMessage {
            visitors: self.node.writer.served_members(&view.state),
            ticket: self.node.peers.ticket(header.from),
            poll_token,
            host_time,
            // The host collects ballots from requests only.
            ballots: Vec::new(),
            ..self
                .node
                .peers
                .pack(&view, Some(&message), header.from, mode)
        };
        ListExchange {
            peers: &self.node.peers,
        }
        .answer(&message, &mut reply, &view.state);
        Ok(reply)
    }

    /// The latest checkpoint. If its head and signers have the tag `seen`, the caller has the other members' signatures
    /// already, and gets only the host's and its own.
    pub fn checkpoint_for(
        &self,
        caller: Option<NodeId>,
        seen: Option<Digest>,
    ) -> Result<Checkpoint, NodeError> {
        let whole = self.node.checkpoint(None)?;
        if seen != Some(signers_tag(&whole, caller)) {
            return Ok(whole);
        }
        Ok(self.shortened(whole, caller))
    }

    /// Adds the signatures in `given` to the head. A caller that names itself gets back only the host's signature and its
    /// own, and learns of new signers with its next heartbeat.
    pub fn cosign(
        &self,
        caller: Option<NodeId>,
        given: Checkpoint,
    ) -> Result<Checkpoint, NodeError> {
        let whole = self.node.checkpoint(Some(given))?;
        if caller.is_none() {
            return Ok(whole);
        }
        Ok(self.shortened(whole, caller))
    }

    fn shortened(&self, whole: Checkpoint, caller: Option<NodeId>) -> Checkpoint {
        let view = self.node.directory.ledger.last_view();
        let short = view.and_then(|view| shorten(&whole, caller, &view.state));
        short.unwrap_or(whole)
    }

    /// The complete pending stops, for replicas with a token.
    pub fn stop_feed(&self) -> Result<StopFeed, NodeError> {
        let view = self.node.directory.view_for_peers()?;
        let (stops, mut budget) = (self.node.directory.shared_stops(&view), Budget::new());
        let statements = stops.feed(&view.state, |vote| {
            recorded_statements(vote, &self.node.directory.files())
        });

        let upstream = match self.node.directory.stored_book().upstream.clone() {
            Some((_, upstream)) => Some(upstream),
            None => self.node.peers.sign_announcement(None, &view.state),
        };
        let published = self.node.peers.published_confirmations();
        let summary = summary(&view, &stops, &self.node.directory.stored_book(), published);
        Ok(StopFeed {
            tag: summary.with_confirmations(stops.complete_tag),
            confirmations: self.node.confirmations.confirmations_tag(),
            statements: statements
                .into_iter()
                .filter(|command| budget.fits(command))
                .collect(),
            upstream,
        })
    }

    /// The tag of the [`stop_feed`](Self::stop_feed), as of the last change that was noticed.
    #[must_use]
    pub fn stop_feed_tag(&self) -> Option<Digest> {
        Some(self.node.peers.published.lock().latest()?.feed_tag())
    }
}

impl Peers {
    /// Verifies that a current member recently signed the request for this ledger, and returns its message.
    pub(in crate::node) fn open_request(
        &self,
        request: &PeerRequest,
        state: &State,
    ) -> Result<SyncMessage, NodeError> {
        let header = request.header.content();
        let key = state
            .members
            .present(header.from)
            .and_then(|member| member.head_key());
        let is_signed = key.is_some_and(|key| request.header.is_signed_by(key, &MlDsaVerifier));
        if !is_signed || header.parcel != Digest::of(request.parcel.get().as_bytes()) {
            return Err(no_member());
        }
        if header.ledger != state.ledger {
            return Err(for_another());
        }

        if seconds(header.at).abs_diff(seconds(self.directory.now())) > REQUEST_WINDOW {
            return Err(Reason::RequestClock.because(format!(
                "the request is dated {}: it is old, or one clock is wrong",
                header.at
            )));
        }

        let mut message: SyncMessage = serde_json::from_str(request.parcel.get())
            .map_err(|error| Reason::Malformed.because(error))?;
        // Refusing the whole request would cost its stops and ballots.
        if needs_upgrade(header.version.as_str()) {
            let is_enrolment =
                |signed: &Signed<Confirmation>| signed.content().proposal().is_none();
            message.confirmations.retain(is_enrolment);
        }
        Ok(message)
    }

    /// Lists the confirmations that are stored here, and adds those that the peer lacks.
    pub(super) fn pack_confirmations(
        &self,
        message: &mut SyncMessage,
        theirs: &SyncMessage,
        budget: &mut Budget,
    ) {
        let own = self.confirmations.holdings();
        message.confirmed = Some(Holdings::clone(&own)).filter(|has| budget.fits(has));
        if let Some(mut has) = theirs.confirmed.clone() {
            has.retain(|stop, ids| own.get(stop).is_none_or(|own| !own.is_subset(ids)));
            message.confirmations = self.confirmations.missing_from(&has, budget);
        }
    }

    /// As [`pack_confirmations`](Self::pack_confirmations), for the enrolments alone. A peer of any release answers only
    /// for the stops that the list names. The list is short enough for a first message, which saves a round trip.
    pub(super) fn pack_enrolments(
        &self,
        message: &mut SyncMessage,
        theirs: Option<&SyncMessage>,
        budget: &mut Budget,
    ) {
        let own = self
            .confirmations
            .holdings()
            .get(&ENROLMENTS)
            .cloned()
            .unwrap_or_default();
        let at_peer = theirs.and_then(|theirs| theirs.confirmed.as_ref()?.get(&ENROLMENTS));
        if at_peer == Some(&own) {
            return;
        }

        message.confirmed =
            Some(Holdings::from([(ENROLMENTS, own)])).filter(|has| budget.fits(has));
        if let Some(ids) = at_peer {
            let has = Holdings::from([(ENROLMENTS, ids.clone())]);
            message.confirmations = self.confirmations.missing_from(&has, budget);
        }
    }

    /// Stores the parts of a message that verify. The rest is ignored without blaming the sender, who may only be out
    /// of date.
    pub(in crate::node) fn unpack(&self, message: &SyncMessage) {
        let _receiving = Receiving::begin();
        // Stops go first, so that no denial waits for entries to be verified and stored.
        self.receive_stops(&message.stops, &message.complete);
        let _ = self.accept_elections(&message.elections);
        if let Some(entries) = &message.entries {
            let _ = self.accept_entries(entries);
            self.directory.refresh_stops();
            // The entries may have brought a ballot's proposal, or its signer.
            self.receive_stops(&message.stops, &message.complete);
        }

        self.confirmations
            .receive_confirmations(&message.confirmations);
        if let Some(view) = self
            .directory
            .ledger
            .last_view()
            .filter(|_| !message.addresses.is_empty())
        {
            let _ = AddressBook::update(self.directory.dir(), |book| {
                message
                    .addresses
                    .iter()
                    .for_each(|signed| book.learn(signed, &view.state))
            });
        }
    }

    pub(super) fn receive_stops(&self, statements: &[Command], complete: &[Digest]) {
        if self.lacks_any(statements) && self.directory.pool(statements, complete) {
            self.mark_received();
        }
    }

    /// Returns whether any of `statements` is not among the pending stops.
    pub(super) fn lacks_any(&self, statements: &[Command]) -> bool {
        let known = self
            .directory
            .ledger
            .last_view()
            .map(|view| self.directory.shared_stops(&view));
        statements.iter().any(|command| {
            known
                .as_ref()
                .is_none_or(|known| !known.ids.contains(&id_of(command)))
        })
    }

    fn accept_elections(&self, elections: &[HostElection]) -> Result<(), NodeError> {
        if elections.is_empty() {
            return Ok(());
        }
        let (_changing, view) = (
            self.directory.changing.lock(),
            self.directory.ledger.view()?,
        );
        let known = self
            .directory
            .book(&view)
            .elections
            .keys()
            .next_back()
            .copied();
        let facts = Facts::new(&view.state, self.directory.now());
        let Some(election) = newest_won(elections, known, facts) else {
            return Ok(());
        };

        let change = election.statement.content();
        // Switch only if this installation hosts, follows the old host, or can't reach its server. A replica that
        // follows a working relay stays there, and the winner's other machines are redirected by their operator.
        let follows_loser = followed_host(self.directory.dir())?.is_none_or(|followed| {
            self.directory.local().has(Fault::Unreachable)
                || view
                    .state
                    .host
                    .url
                    .as_ref()
                    .is_some_and(|old| is_same_url(old.as_str(), &followed))
        });
        if let Some(url) = &change.host.url
            && follows_loser
            && self.directory.role() != Role::Copy
            && !self.directory.speaks_for(change.host.node, &view.state)
        {
            self.writer.follow_winner(url.as_str())?;
        }

        Ok(AddressBook::update(self.directory.dir(), |book| {
            drop(book.elections.insert(change.term, election.clone()))
        })?)
    }

    fn accept_entries(&self, offered: &RestoredEntries) -> Result<(), NodeError> {
        if self.directory.role() != Role::Replica {
            return self.writer.restore(offered).map(drop);
        }
        let (_changing, view) = (
            self.directory.changing.lock(),
            self.directory.ledger.view()?,
        );
        let (Some((lines, state)), Some(signed)) = (offered.verified(&view), offered.checkpoint())
        else {
            return Ok(());
        };

        let followed = followed_host(self.directory.dir())?;
        self.directory.with(&mut self.receiver.lock(), |replica| {
            replica.copy.store(view.head, lines)?;
            let stored = replica.copy.current()?;
            // If the entries remove this member, this reports the fault, as a sync with the host would.
            let _ = replica.copy.check_membership(&stored);
            let at = vouched_at(&signed, &stored.state, &MlDsaVerifier).unwrap_or(u64::MAX);
            if contains(&stored, &replica.copy.files(), signed.head().tree)?
                && check_not_future(at, self.directory.now()).is_ok()
                && !place::lacks_attestations(self.directory.dir(), &signed, &stored.state)
            {
                replica.copy.keep_checkpoint(
                    vec![signed.clone()],
                    &signed,
                    &stored.state,
                    self.directory.now(),
                )?;
            }
            Ok(())
        })?;

        let followed_loser = followed
            .zip(view.state.host.url.as_ref())
            .is_some_and(|(followed, old)| is_same_url(old.as_str(), &followed));
        match &state.host.url {
            Some(url)
                if state.term > view.state.term
                    && followed_loser
                    && !self.directory.speaks_for(state.host.node, &state) =>
            {
                self.writer.follow_winner(url.as_str())
            }
            _ => Ok(()),
        }
    }
}

fn for_another() -> NodeError {
    Reason::Recipient.because(
        "the request is for another member or ledger, or this server lacks its current machine key",
    )
}

pub(in crate::node) fn summary(
    view: &LedgerView,
    stops: &SharedStops,
    book: &AddressBook,
    confirmations: Option<Digest>,
) -> Summary {
    Summary {
        term: view.state.term,
        entries: view.head.seq,
        head: view.head.hash,
        stops: stops.tag,
        addresses: tag_of(book.addresses(&view.state)),
        confirmations,
    }
}
