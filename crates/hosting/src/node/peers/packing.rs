//! Fills a message to a peer, with the most urgent first, until its budget is spent.

use super::Peers;
use super::exchange::{ExchangeMode, summary};
use crate::heads::shorten;
use crate::history::{RestoredEntries, has_entry, recorded_statements};
use crate::node::directory::Directory;
use crate::peers::{AddressBook, Announcement, SyncMessage};
use crate::protocol::exchange::{Budget, SharedStops, id_of};
use crate::store::installation::restored;
use crate::store::place;
use crate::store::statements::sent;
use althing::ledger::LedgerView;
use althing::{Command, NodeId, Signed};

/// The most statements and addresses that a message lists as known.
const MAX_LISTED: usize = 8_000;

impl Peers {
    /// Builds a message for the member `to`, with what its last message `theirs` shows that it lacks. A first message,
    /// without `theirs`, carries no entries or confirmations.
    pub(in crate::node) fn pack(
        &self,
        view: &LedgerView,
        theirs: Option<&SyncMessage>,
        to: NodeId,
        mode: ExchangeMode,
    ) -> SyncMessage {
        let state = &view.state;
        let book = self.directory.book(view);
        let pooled = self.directory.shared_stops(view);
        let is_urgent = mode == ExchangeMode::Urgent;
        let confirmations = if is_urgent {
            self.published_confirmations()
        } else {
            self.confirmations.confirmations_tag()
        };
        let mut draft = Draft {
            directory: &self.directory,
            view,
            theirs,
            budget: Budget::new(),
            message: SyncMessage {
                is_announced: self.directory.is_announced()
                    || self.directory.announced_address(&view.state).is_some(),
                is_urgent,
                // A file that can't be read must not hold up a stop.
                seen: restored::missing(self.directory.dir(), view).unwrap_or_default(),
                ..SyncMessage::empty(summary(view, &pooled, &book, confirmations))
            },
        };

        draft.add_elections(&book);
        if state.members.present(to).is_none() && !self.directory.follows_cluster(state) {
            // A former host that has left the group needs to learn of its successor, and nothing else.
            return draft.message;
        }
        draft.list_known(&pooled, &book);
        draft.add_stops_and_entries(&pooled);
        if to == state.host.node && !self.directory.is_host() {
            draft.add_kept_ballots();
        }
        draft.add_addresses(&book);

        let Draft {
            mut message,
            mut budget,
            ..
        } = draft;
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
}

/// A message that is being filled.
struct Draft<'a> {
    directory: &'a Directory,
    view: &'a LedgerView,
    /// The peer's last message.
    theirs: Option<&'a SyncMessage>,
    budget: Budget,
    message: SyncMessage,
}

impl Draft<'_> {
    fn is_new(&self, id: &str) -> bool {
        self.theirs.is_none_or(|theirs| !theirs.has.contains(id))
    }

    fn add_elections(&mut self, book: &AddressBook) {
        let own_term = self.view.state.term;
        let their_term = self.theirs.map_or(own_term, |theirs| theirs.summary.term);
        for (_, election) in book.elections.range(their_term.saturating_add(1)..).rev() {
            if self.budget.fits(election) {
                self.message.elections.push(election.clone());
            }
        }
    }

    fn list_known(&mut self, pooled: &SharedStops, book: &AddressBook) {
        let addresses = book.addresses(&self.view.state).map(id_of);
        let ids = pooled.ids.iter().cloned().chain(addresses).take(MAX_LISTED);
        self.message.has = ids.filter(|id| self.budget.fits(id)).collect();
    }

    /// The urgent stops go before the entries, and the other stops after them.
    fn add_stops_and_entries(&mut self, pooled: &SharedStops) {
        let common = self.compare_histories();
        let offer = pooled.offer(common, &self.view.state, |vote| {
            recorded_statements(vote, &self.directory.files())
        });
        // A peer that is behind still has the recorded statements as pending ones, and would send them back.
        for id in offer.urgent.iter().chain(&offer.others).map(id_of) {
            if !self.is_new(&id) && !self.message.has.contains(&id) && self.budget.fits(&id) {
                self.message.has.insert(id);
            }
        }
        self.message.complete = pooled.complete();
        self.message.complete.retain(|hash| self.budget.fits(hash));

        self.add_stops(offer.urgent);
        let entries = self.entries_that_they_lack();
        self.message.entries = entries.filter(|entries| self.budget.fits(entries));
        self.add_stops(offer.others);
    }

    /// Notes whether the peer's history differs, and returns how many of this ledger's entries it has.
    fn compare_histories(&mut self) -> u64 {
        let Some(theirs) = self.theirs else {
            return self.view.head.seq;
        };
        let summary = theirs.summary;
        self.message.is_diverged = summary.entries <= self.view.head.seq
            && !has_entry(self.view, &self.directory.files(), summary.head());
        // If the histories have forked, assume that the peer has none.
        if self.message.is_diverged || theirs.is_diverged {
            0
        } else {
            summary.entries
        }
    }

    fn add_stops(&mut self, statements: Vec<Command>) {
        for statement in statements {
            if self.is_new(&id_of(&statement)) && self.budget.fits(&statement) {
                self.message.stops.push(statement);
            }
        }
    }

    fn entries_that_they_lack(&self) -> Option<RestoredEntries> {
        let their_entries = self.theirs?.summary.entries;
        let own_entries = self.view.head.seq;
        if self.message.is_diverged || their_entries >= own_entries || self.directory.is_host() {
            return None;
        }
        let signed = place::known_checkpoint(self.directory.dir())?;
        let signed = shorten(&signed, None, &self.view.state)?;
        RestoredEntries::covered_by(&signed, &self.directory.files(), their_entries, own_entries)
    }

    fn add_kept_ballots(&mut self) {
        for kept in sent(self.directory.dir()).unwrap_or_default() {
            if matches!(kept.command, Command::Vote(_)) && self.budget.fits(&kept.command) {
                self.message.ballots.push(kept.command);
            }
        }
    }

    fn add_addresses(&mut self, book: &AddressBook) {
        for signed in book.addresses(&self.view.state) {
            if self.offers(signed) && self.is_new(&id_of(signed)) && self.budget.fits(signed) {
                self.message.addresses.push(signed.clone());
            }
        }
    }

    /// A first message has only a server's own address.
    fn offers(&self, address: &Signed<Announcement>) -> bool {
        let is_server = self.directory.server.get().is_some();
        let member = address.content().node;
        self.theirs.is_some() || is_server && self.directory.speaks_for(member, &self.view.state)
    }
}
