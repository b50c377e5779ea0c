//! The content of an exchange between peers: what to send, and what to do with what arrives.

use std::collections::BTreeSet;

use super::list_exchange::ListExchange;
use super::parts::Replication;
use super::requests::no_member;
use super::{Node, NodeError};
use crate::heads::{shorten, signers_tag};
use crate::history::{RestoredEntries, Seen, SeenHash, contains, has_entry, recorded_statements};
use crate::peers::{AddressBook, Announcement, PeerRequest, StopFeed, SyncMessage};
use crate::protocol::election::newest_won;
use crate::protocol::exchange::{Budget, SharedStops, Summary, id_of, tag_of};
use crate::protocol::facts::Facts;
use crate::protocol::role::Reason;
use crate::protocol::versions::needs_upgrade;
use crate::replica::copy::check_not_future;
use crate::store::confirmations::{ENROLMENTS, Holdings};
use crate::store::installation::restored;
use crate::store::installation::roster::ReplicaId;
use crate::store::place::{self, followed_host, is_same_url};
use crate::store::statements::sent;
use crate::time::{agree, seconds};
use althing::authorization::{Fault, Role};
use althing::internal::confirmation::Confirmation;
use althing::internal::quorum::{is_attested, vouched_at};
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
    pub(super) const fn is_full(self) -> bool {
        matches!(self, Self::Full | Self::WithUseLists)
    }
}

impl Replication<'_> {
    /// Answers a peer's request with what the peer lacks.
    pub fn exchange(&self, request: &PeerRequest) -> Result<SyncMessage, NodeError> {
        let host_time = self.node.is_host().then(|| self.node.now());
        let view = self.node.view_for_peers()?;
        let (header, state) = (request.header.content(), &view.state);
        let message = self.node.open_request(request, state)?;
        // A cluster's replicas address whichever node they follow as the host.
        let is_for_cluster = header.to == state.host.node && self.node.role() == Role::ClusterNode;
        if !is_for_cluster && !self.node.speaks_for(header.to, state) {
            return Err(for_another());
        }

        // For the key that has signed this request, although the request may bring the entry that replaces that key.
        let poll_token = self.node.poll_token(header.from, state);
        self.node.heard_from(header.from, header.at, &view);
        self.node.unpack(&message);
        self.node
            .peers
            .terms
            .lock()
            .insert(header.from, message.summary.term);

        let view = self.node.view_for_peers()?;
        if !self.node.speaks_for(header.from, &view.state) {
            let seen = message.seen.unwrap_or(Seen {
                term: message.summary.term,
                entries: message.summary.entries,
                hash: SeenHash::LastEntry(message.summary.head),
            });
            let replica = ReplicaId::Member(header.from);
            // Note the exact claim before the size, so that the size alone never ends a restored host's wait.
            self.node.gate.lock().claims.note_exact(&replica, seen);
            let entries = (seen.term <= view.state.term).then_some(seen.entries);
            self.node
                .note_replica(&replica, Some(header.version.as_str()), entries);
        }

        if self.node.is_host() {
            // While the database is down, the ballots stay with the peer, which offers them again.
            if self.node.ledger.view().is_ok() {
                self.node.collect(&message.ballots)?;
                self.node.note_delivery(header.from);
            }
            // A request stays valid for hours, so a replayed one must not count.
            if message.is_announced && agree(header.at, self.node.now()) {
                self.node.note_contact(header.from, message.summary.term);
            }
        }

        self.node.refresh_stop_news();
        let mode = if message.is_urgent {
            ExchangeMode::Urgent
        } else {
            ExchangeMode::Full
        };
        let mut reply = SyncMessage {
            visitors: self.node.gate.lock().roster.peers(&view.state),
            ticket: self.node.ticket(header.from),
            poll_token,
            host_time,
            // The host collects ballots from requests only.
            ballots: Vec::new(),
            ..self.node.pack(&view, Some(&message), header.from, mode)
        };
        ListExchange { node: self.node }.answer(&message, &mut reply, &view.state);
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
        let view = self.node.ledger.last_view();
        let short = view.and_then(|view| shorten(&whole, caller, &view.state));
        short.unwrap_or(whole)
    }

    /// The complete pending stops, for replicas with a token.
    pub fn stop_feed(&self) -> Result<StopFeed, NodeError> {
        let view = self.node.view_for_peers()?;
        let (stops, mut budget) = (self.node.shared_stops(&view), Budget::new());
        let statements = stops.feed(&view.state, |vote| {
            recorded_statements(vote, &self.node.files())
        });

        let upstream = match self.node.stored_book().upstream.clone() {
            Some((_, upstream)) => Some(upstream),
            None => self.node.sign_announcement(None, &view.state),
        };
        let published = self.node.published_confirmations();
        let summary = summary(&view, &stops, &self.node.stored_book(), published);
        Ok(StopFeed {
            tag: summary.with_confirmations(stops.complete_tag),
            confirmations: self.node.confirmations_tag(),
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

impl Node {
    /// Verifies that a current member recently signed the request for this ledger, and returns its message.
    pub(super) fn open_request(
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

        if seconds(header.at).abs_diff(seconds(self.now())) > REQUEST_WINDOW {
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

    /// Builds a message for the member `to`, with what its last message `theirs` shows that it lacks. A first message,
    /// without `theirs`, carries no entries or confirmations.
    pub(super) fn pack(
        &self,
        view: &LedgerView,
        theirs: Option<&SyncMessage>,
        to: NodeId,
        mode: ExchangeMode,
    ) -> SyncMessage {
        let (state, book, mut budget) = (&view.state, self.book(view), Budget::new());
        let pooled = self.shared_stops(view);
        let is_urgent = mode == ExchangeMode::Urgent;
        let confirmations = if is_urgent {
            self.published_confirmations()
        } else {
            self.confirmations_tag()
        };
        let mut message = SyncMessage {
            summary: summary(view, &pooled, &book, confirmations),
            is_announced: self.is_announced(),
            is_urgent,
            // A file that can't be read must not hold up a stop.
            seen: restored::missing(self.dir(), view).unwrap_or_default(),
            has: BTreeSet::new(),
            is_diverged: false,
            elections: Vec::new(),
            entries: None,
            addresses: Vec::new(),
            stops: Vec::new(),
            complete: Vec::new(),
            ballots: Vec::new(),
            confirmed: None,
            confirmations: Vec::new(),
            use_tag: None,
            use_dates: None,
            use_lists: Vec::new(),
            host_time: None,
            visitors: Vec::new(),
            ticket: None,
            poll_token: None,
            answered: None,
        };

        let their_term = theirs.map_or(state.term, |theirs| theirs.summary.term);
        let later = book
            .elections
            .range(their_term.saturating_add(1)..)
            .rev()
            .map(|(_, election)| election);
        message.elections = later
            .filter(|election| budget.fits(election))
            .cloned()
            .collect();

        if state.members.present(to).is_none() && !self.follows_cluster(state) {
            // A former host that has left the group needs to learn of its successor, and nothing else.
            return message;
        }

        let ids = pooled
            .ids
            .iter()
            .cloned()
            .chain(book.addresses(state).map(id_of));
        message.has = ids.take(8_000).filter(|id| budget.fits(id)).collect();
        let is_new = |id: String| theirs.is_none_or(|theirs| !theirs.has.contains(&id));

        // If the histories have forked, assume that the peer has none of this ledger's entries.
        let mut common = view.head.seq;
        if let Some(theirs) = theirs {
            let summary = theirs.summary;
            message.is_diverged =
                summary.entries <= view.head.seq && !has_entry(view, &self.files(), summary.head());
            let has_forked = message.is_diverged || theirs.is_diverged;
            common = if has_forked { 0 } else { summary.entries };
        }

        let offer = pooled.offer(common, state, |vote| {
            recorded_statements(vote, &self.files())
        });
        // A peer that is behind still has the recorded statements as pending ones, and would send them back.
        for id in offer.urgent.iter().chain(&offer.others).map(id_of) {
            if !is_new(id.clone()) && !message.has.contains(&id) && budget.fits(&id) {
                message.has.insert(id);
            }
        }
        let fitting = |statements: Vec<Command>, budget: &mut Budget| -> Vec<Command> {
            let new = statements
                .into_iter()
                .filter(|command| is_new(id_of(command)));
            new.filter(|command| budget.fits(command)).collect()
        };

        message.complete = pooled.complete();
        message.complete.retain(|hash| budget.fits(hash));
        message.stops = fitting(offer.urgent, &mut budget);

        if let Some(theirs) =
            theirs.filter(|theirs| !message.is_diverged && theirs.summary.entries < view.head.seq)
        {
            let signed = place::known_checkpoint(self.dir()).filter(|_| !self.is_host());
            let entries = signed.and_then(|signed| {
                RestoredEntries::covered_by(
                    &shorten(&signed, None, state)?,
                    &self.files(),
                    theirs.summary.entries,
                    view.head.seq,
                )
            });
            message.entries = entries.filter(|entries| budget.fits(entries));
        }

        message.stops.extend(fitting(offer.others, &mut budget));
        if to == state.host.node && !self.is_host() {
            let kept = sent(self.dir())
                .unwrap_or_default()
                .into_iter()
                .map(|sent| sent.command);
            message.ballots = kept
                .filter(|command| matches!(command, Command::Vote(_)) && budget.fits(command))
                .collect();
        }

        let is_own = |signed: &Signed<Announcement>| self.speaks_for(signed.content().node, state);
        let addresses = book
            .addresses(state)
            .filter(|signed| theirs.is_some() || self.server.is_some() && is_own(signed));
        message.addresses = addresses
            .filter(|signed| is_new(id_of(*signed)) && budget.fits(signed))
            .cloned()
            .collect();

        match (mode, theirs) {
            (_, Some(theirs)) if theirs.summary.confirmations == confirmations => {}
            (ExchangeMode::Full | ExchangeMode::WithUseLists, Some(theirs)) => {
                self.pack_confirmations(&mut message, theirs, &mut budget)
            }
            (ExchangeMode::Enrolments, _) => {
                self.pack_enrolments(&mut message, theirs, &mut budget)
            }
            (ExchangeMode::Full | ExchangeMode::WithUseLists, None) | (ExchangeMode::Urgent, _) => {
            }
        }
        message
    }

    /// Lists the confirmations that are stored here, and adds those that the peer lacks.
    fn pack_confirmations(
        &self,
        message: &mut SyncMessage,
        theirs: &SyncMessage,
        budget: &mut Budget,
    ) {
        let own = self.holdings();
        message.confirmed = Some(Holdings::clone(&own)).filter(|has| budget.fits(has));
        if let Some(mut has) = theirs.confirmed.clone() {
            has.retain(|stop, ids| own.get(stop).is_none_or(|own| !own.is_subset(ids)));
            message.confirmations = self.missing_from(&has, budget);
        }
    }

    /// As [`pack_confirmations`](Self::pack_confirmations), for the enrolments alone. A peer of any release answers only
    /// for the stops that the list names. The list is short enough for a first message, which saves a round trip.
    fn pack_enrolments(
        &self,
        message: &mut SyncMessage,
        theirs: Option<&SyncMessage>,
        budget: &mut Budget,
    ) {
        let own = self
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
            message.confirmations = self.missing_from(&has, budget);
        }
    }

    /// Returns whether a cluster has attested the stored checkpoint in the current term.
    pub(super) fn follows_cluster(&self, state: &State) -> bool {
        place::known_checkpoint(self.dir()).is_some_and(|known| {
            known.head().origin.term == state.term && is_attested(&known, state)
        })
    }

    /// Stores the parts of a message that verify. The rest is ignored without blaming the sender, who may only be out
    /// of date.
    pub(super) fn unpack(&self, message: &SyncMessage) {
        let _receiving = Receiving::begin();
        // Stops go first, so that no denial waits for entries to be verified and stored.
        self.receive_stops(&message.stops, &message.complete);
        let _ = self.accept_elections(&message.elections);
        if let Some(entries) = &message.entries {
            let _ = self.accept_entries(entries);
            self.refresh_stops();
            // The entries may have brought a ballot's proposal, or its signer.
            self.receive_stops(&message.stops, &message.complete);
        }

        self.receive_confirmations(&message.confirmations);
        if let Some(view) = self
            .ledger
            .last_view()
            .filter(|_| !message.addresses.is_empty())
        {
            let _ = AddressBook::update(self.dir(), |book| {
                message
                    .addresses
                    .iter()
                    .for_each(|signed| book.learn(signed, &view.state))
            });
        }
    }

    pub(super) fn receive_stops(&self, statements: &[Command], complete: &[Digest]) {
        if self.lacks_any(statements) && self.pool(statements, complete) {
            self.peers.mark_received();
        }
    }

    /// Returns whether any of `statements` is not among the pending stops.
    pub(super) fn lacks_any(&self, statements: &[Command]) -> bool {
        let known = self.ledger.last_view().map(|view| self.shared_stops(&view));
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
        let (_changing, view) = (self.changing.lock(), self.ledger.view()?);
        let known = self.book(&view).elections.keys().next_back().copied();
        let facts = Facts::new(&view.state, self.now());
        let Some(election) = newest_won(elections, known, facts) else {
            return Ok(());
        };

        let change = election.statement.content();
        // Switch only if this installation hosts, follows the old host, or can't reach its server. A replica that
        // follows a working relay stays there, and the winner's other machines are redirected by their operator.
        let follows_loser = followed_host(self.dir())?.is_none_or(|followed| {
            self.local().has(Fault::Unreachable)
                || view
                    .state
                    .host
                    .url
                    .as_ref()
                    .is_some_and(|old| is_same_url(old.as_str(), &followed))
        });
        if let Some(url) = &change.host.url
            && follows_loser
            && self.role() != Role::Copy
            && !self.speaks_for(change.host.node, &view.state)
        {
            self.follow_winner(url.as_str())?;
        }

        Ok(AddressBook::update(self.dir(), |book| {
            drop(book.elections.insert(change.term, election.clone()))
        })?)
    }

    fn accept_entries(&self, offered: &RestoredEntries) -> Result<(), NodeError> {
        if self.role() != Role::Replica {
            return self.restore(offered).map(drop);
        }
        let (_changing, view) = (self.changing.lock(), self.ledger.view()?);
        let (Some((lines, state)), Some(signed)) = (offered.verified(&view), offered.checkpoint())
        else {
            return Ok(());
        };

        let followed = followed_host(self.dir())?;
        self.with(&mut self.receiver.lock(), |replica| {
            replica.copy.store(view.head, lines)?;
            let stored = replica.copy.current()?;
            // If the entries remove this member, this reports the fault, as a sync with the host would.
            let _ = replica.copy.check_membership(&stored);
            let at = vouched_at(&signed, &stored.state, &MlDsaVerifier).unwrap_or(u64::MAX);
            if contains(&stored, &replica.copy.files(), signed.head().tree)?
                && check_not_future(at, self.now()).is_ok()
                && !place::lacks_attestations(self.dir(), &signed, &stored.state)
            {
                replica.copy.keep_checkpoint(
                    vec![signed.clone()],
                    &signed,
                    &stored.state,
                    self.now(),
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
                    && !self.speaks_for(state.host.node, &state) =>
            {
                self.follow_winner(url.as_str())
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

pub(super) fn summary(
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
