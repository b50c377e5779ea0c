//! The member's machine keys, the peers' addresses and the pending stops, each read once and kept until it changes.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use crate::keyring;
use crate::node::directory::Directory;
use crate::peers::AddressBook;
use crate::protocol::exchange::SharedStops;
use althing::ledger::LedgerView;
use althing::{NodeId, SigningKey, State};

pub(super) type MachineKeys = Arc<Vec<(NodeId, SigningKey)>>;

impl Directory {
    /// Returns whether the peers have an address at which to poll this process.
    pub(crate) fn is_announced(&self) -> bool {
        self.has_announced.load(SeqCst)
    }

    /// Returns whether this installation is `member`'s.
    pub(in crate::node) fn speaks_for(&self, member: NodeId, state: &State) -> bool {
        member == state.host.node && self.is_host()
            || self
                .machine_keys(state)
                .iter()
                .any(|(owner, _)| *owner == member)
    }

    pub(in crate::node) fn own_member(&self, state: &State) -> Option<NodeId> {
        let keys = self.machine_keys(state);
        let present = keys
            .iter()
            .map(|(member, _)| *member)
            .filter(|member| state.members.present(*member).is_some());
        present.min_by_key(|member| (*member == state.host.node) != self.is_host())
    }

    pub(in crate::node) fn shared_stops(&self, view: &LedgerView) -> Arc<SharedStops> {
        self.stops.lock().load(self.dir(), view, self.ledger.now())
    }

    pub(in crate::node) fn stored_book(&self) -> Arc<AddressBook> {
        self.book.lock().load(self.dir())
    }

    /// The machine keys that are here, with their members, including those who have left.
    pub(in crate::node) fn machine_keys(&self, state: &State) -> MachineKeys {
        let mut cached = self.keys.lock();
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

    /// The address book, after adding any elections that only the ledger has.
    pub(in crate::node) fn book(&self, view: &LedgerView) -> Arc<AddressBook> {
        if self.stored_book().is_outdated(&view.state) {
            let _ = AddressBook::read_elections(self.dir(), view);
        }
        self.stored_book()
    }

    pub(in crate::node) fn has_member_key(&self) -> bool {
        let view = self.ledger.last_view();
        view.is_some_and(|view| self.own_member(&view.state).is_some())
    }
}
