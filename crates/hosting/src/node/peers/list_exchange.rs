//! How the lists of used grants travel between peers.
//!
//! A request has a tag of its sender's lists. If that differs, the reply names the peer's lists, and further rounds trade
//! the missing ones. Those rounds follow the exchange proper, so a list never delays a stop, and their failure is none
//! of that exchange.

use serde_json::value::RawValue;

use crate::node::peers::Peers;
use crate::node::{ExchangeMode, NodeError};
use crate::peers::SyncMessage;
use crate::protocol::exchange::Budget;
use crate::protocol::facts::Facts;
use crate::protocol::links::Peer;
use crate::protocol::use_lists::ListDates;
use crate::store::use_lists::UseListStore;
use crate::transport::connection::Connection;
use althing::{Digest, State};

/// Each round takes at least four full lists each way, and the next exchange takes the rest.
const MAX_ROUNDS: usize = 6;

/// Trades the lists with peers.
pub(in crate::node) struct ListExchange<'a> {
    pub(in crate::node) peers: &'a Peers,
}

impl ListExchange<'_> {
    /// A hash that changes whenever the stored lists do.
    pub(in crate::node) fn tag(&self, state: &State) -> Digest {
        tag_of(&self.store(state).dates())
    }

    /// Stores the lists in a request, and adds to its reply what the sender needs.
    pub(in crate::node) fn answer(
        &self,
        request: &SyncMessage,
        reply: &mut SyncMessage,
        state: &State,
    ) {
        if request.use_tag.is_none() && request.use_dates.is_none() {
            return;
        }
        let store = self.receive(&request.use_lists, state);
        let own = store.dates();
        if request.use_tag == Some(tag_of(&own)) {
            return;
        }
        reply.use_dates = Some(own);
        if let Some(theirs) = &request.use_dates {
            reply.use_lists = missing_from(theirs, &store, Budget::for_lists(reply));
        }
    }

    /// Trades lists with a peer whose `last` reply has named its own.
    pub(in crate::node) fn trade(
        &self,
        peer: &Peer,
        connection: &Connection,
        last: &SyncMessage,
    ) -> Result<(), NodeError> {
        let peers = self.peers;
        let Some(mut theirs) = last.use_dates.clone() else {
            return Ok(());
        };
        for _ in 0..MAX_ROUNDS {
            let view = peers.directory.view_for_peers()?;
            let store = self.store(&view.state);
            let own = store.dates();
            if own == theirs {
                break;
            }

            let mut message = peers.pack(&view, Some(last), peer.member, ExchangeMode::Full);
            message.entries = None;
            message.use_dates = Some(own.clone());
            message.use_lists = missing_from(&theirs, &store, Budget::for_lists(&message));
            let reply = peers.round(peer, connection, &message, ExchangeMode::Full)?;

            let has_gained = self.receive(&reply.use_lists, &view.state).dates() != own;
            let Some(dates) = reply.use_dates else {
                break;
            };
            // Each side has refused what is left, and would do so again.
            if !has_gained && dates == theirs {
                break;
            }
            theirs = dates;
        }
        Ok(())
    }

    /// Stores the lists that are valid and new. Each is parsed by itself, so that a bad one costs no other.
    fn receive(&self, offered: &[Box<RawValue>], state: &State) -> UseListStore {
        let facts = Facts::new(state, self.peers.directory.now());
        let mut store = self.store(state);
        for text in offered {
            if let Ok(signed) = serde_json::from_str(text.get()) {
                // A list that can't be stored is offered again with the next exchange.
                let _ = store.admit(&signed, facts);
            }
        }
        store
    }

    fn store(&self, state: &State) -> UseListStore {
        UseListStore::open(
            self.peers.directory.dir(),
            Facts::new(state, self.peers.directory.now()),
        )
    }
}

fn tag_of(dates: &ListDates) -> Digest {
    let lines = dates.iter().map(|(signer, at)| format!("{signer} {at}\n"));
    Digest::of(String::from_iter(lines).as_bytes())
}

fn missing_from(
    theirs: &ListDates,
    store: &UseListStore,
    mut budget: Budget,
) -> Vec<Box<RawValue>> {
    let missing = store.ids().filter(|id| id.is_news_to(theirs));
    let signed = missing.filter_map(|id| store.read_signed(id));
    signed.take_while(|list| budget.fits(list)).collect()
}
