//! What this process knows of the servers' copies of its pending stops.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use crate::node::peers::Peers;
use crate::peers::SyncMessage;
use crate::protocol::delivery::{Listing, UnrecordedStop};
use crate::protocol::exchange::id_of;

#[derive(Default)]
pub(in crate::node) struct Acknowledgements {
    /// By the server's address.
    listings: Mutex<BTreeMap<String, Listing>>,
    /// The addresses that have replied since the last attempt to send a stop began.
    answering: Mutex<BTreeSet<String>>,
}

impl Acknowledgements {
    pub(in crate::node) fn begin_attempt(&self) {
        self.answering.lock().clear();
    }

    pub(in crate::node) fn is_answering(&self, url: &str) -> bool {
        self.answering.lock().contains(key(url))
    }

    /// Returns whether each of `stops` is at a server whose address `counts`.
    pub(in crate::node) fn cover(
        &self,
        stops: &[UnrecordedStop],
        counts: impl Fn(&str) -> bool,
    ) -> bool {
        let listings = self.listings.lock();
        stops.iter().all(|stop| {
            let mut servers = listings.iter();
            servers.any(|(url, listing)| listing.has(stop) && counts(url))
        })
    }
}

pub(in crate::node) fn key(url: &str) -> &str {
    url.trim_end_matches('/')
}

impl Peers {
    pub(super) fn note_reply(&self, url: &str, reply: &SyncMessage) {
        let mut ids = reply.has.clone();
        ids.extend(reply.stops.iter().map(id_of));
        let complete = BTreeSet::from_iter(reply.complete.iter().copied());
        self.note_listing(url, Listing { ids, complete });
    }

    /// Adds to what the server at `url` is known to have. It stops listing a statement once it has recorded it.
    pub(in crate::node) fn note_listing(&self, url: &str, new: Listing) {
        let Some(view) = self.directory.ledger.last_view() else {
            return;
        };
        let pending = self.directory.shared_stops(&view);
        let complete = pending.complete();

        let mut listings = self.acknowledgements.listings.lock();
        let known = listings.entry(key(url).to_owned()).or_default();
        known.ids.extend(new.ids);
        known.ids.retain(|id| pending.ids.contains(id));
        known.complete.extend(new.complete);
        known.complete.retain(|hash| complete.contains(hash));
        drop(listings);

        self.acknowledgements
            .answering
            .lock()
            .insert(key(url).to_owned());
        self.directory.notify_watcher();
    }
}
