//! Signing this installation's list of the grants that it uses, and reading the group's lists.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::Ordering::SeqCst;

use uuid::Uuid;

use crate::node::facades::{EnforcementPoints, Replication};
use crate::node::{Node, NodeError};
use crate::protocol::facts::Facts;
use crate::protocol::use_lists::{GroupUse, LocalUse, UseList};
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS};
use crate::store::installation::roster::Roster;
use crate::store::listed_replicas;
use crate::store::use_lists::UseListStore;
use althing::authorization::{Fault, Role};
use althing::internal::side_files::CONFIRMING;
use althing::{NodeId, State};

/// The lists in which the members share the grants that they use.
#[derive(Debug, Clone, Copy)]
pub struct UseLists<'a> {
    pub(in crate::node) node: &'a Node,
}

impl<'a> UseLists<'a> {
    /// Wraps `node` to sign and read lists.
    #[must_use]
    pub const fn of(node: &'a Node) -> Self {
        Self { node }
    }
}

impl UseLists<'_> {
    /// Returns whether this process has signed a list since the last call that the peers need at once.
    pub(crate) fn take_news(&self) -> bool {
        self.node.peers.has_new_use_list.swap(false, SeqCst)
    }

    /// Signs a list of what was `found`, unless the last one will do. A server then takes it to its peers.
    pub fn share(&self, mut found: LocalUse) -> Result<(), NodeError> {
        let view = self.node.directory.ledger.view()?;
        found.is_partial |= self.has_unseen_work(&view.state);
        self.sign(&view.state, |_| Some(found))
    }

    /// Takes back this installation's last list, if it has ever shared one. That list would otherwise pass for the
    /// whole truth for hours.
    pub fn withdraw(&self) -> Result<(), NodeError> {
        let view = self.node.directory.ledger.view()?;
        self.sign(&view.state, |last| {
            let withdrawn = LocalUse::withdrawn();
            (last?.local_use() != withdrawn).then_some(withdrawn)
        })
    }

    /// `content` is given this installation's last list.
    fn sign(
        &self,
        state: &State,
        content: impl FnOnce(Option<&UseList>) -> Option<LocalUse>,
    ) -> Result<(), NodeError> {
        let node = self.node;
        let Some((member, installation)) = self.signer(state) else {
            return Ok(());
        };
        let facts = Facts::new(state, node.directory.now());
        let mut store = UseListStore::open(node.directory.dir(), facts);
        let own = store
            .ids()
            .find(|id| id.member == member && id.installation == installation);
        let last = own.and_then(|id| store.read(id));

        let Some(found) = content(last.as_ref()) else {
            return Ok(());
        };
        let Some(list) = UseList::due(found, member, installation, last.as_ref(), facts) else {
            return Ok(());
        };
        let is_news = list.is_news_after(last.as_ref());
        let signed = node.peers.sign(member, state, list);
        let signed = signed.ok_or_else(|| io::Error::other("the machine key can't sign"))?;
        if store.admit(&signed, facts)? && is_news {
            node.peers.has_new_use_list.store(true, SeqCst);
        }
        Ok(())
    }

    /// The member and the id under which this installation signs. A copy, and one that is restored or has moved, has
    /// no work to speak for.
    fn signer(&self, state: &State) -> Option<(NodeId, Uuid)> {
        let node = self.node;
        let is_in_service = node.role() != Role::Copy
            && !node.directory.local().has(Fault::Restored)
            && !node.directory.local().has(Fault::Moved);
        if !is_in_service || !CONFIRMING.exists(node.directory.dir()) {
            return None;
        }
        node.own_member(state)
            .zip(node.confirmations.installation_id())
    }

    /// Returns whether work that this installation answers for may leave no evidence in its directory. A replica with
    /// a token keeps its recorded calls to itself, and a database's machines know nothing of each other.
    fn has_unseen_work(&self, state: &State) -> bool {
        let node = self.node;
        let roster = Roster::load(node.directory.dir());
        let is_followed = roster.current(state).any(|(_, member)| member.is_none());
        let has_listed_replica = match listed_replicas::load(node.directory.dir()) {
            Ok(listed) => listed.values().any(|it| it.retired_at.is_none()),
            Err(_) => true,
        };
        is_followed
            || has_listed_replica
            || node.confirmer.is_on_database()
            || !EnforcementPoints::of(node).is_confirming()
    }

    /// The lists that are stored here; `None` if there are none. This asks nobody.
    #[must_use]
    pub fn load(&self, state: &State) -> Option<GroupUse> {
        let node = self.node;
        let store = UseListStore::open(
            node.directory.dir(),
            Facts::new(state, node.directory.now()),
        );
        let mut lists = Vec::from_iter(store.ids().filter_map(|id| store.read(id)));
        if lists.is_empty() {
            return None;
        }
        // People know the members in the order in which they joined.
        lists.sort_by_cached_key(|list| state.members.iter().position(|it| it.0 == list.member));

        let servers = Replication::of(node).members_with_servers(state);
        let mut installations =
            BTreeMap::from_iter(servers.into_iter().map(|it| (it, BTreeSet::new())));
        for ((member, installation), is_retired) in self.enrolments(state) {
            if is_retired {
                lists.retain(|list| (list.member, list.installation) != (member, installation));
            } else {
                let enrolled: &mut BTreeSet<_> = installations.entry(member).or_default();
                enrolled.insert(installation);
            }
        }
        Some(GroupUse {
            lists,
            installations,
            here: self.signer(state),
            has_unseen_work: self.has_unseen_work(state),
        })
    }

    /// The current members' installations, each with whether it is retired. An enrolment under an earlier key counts
    /// too, because its installation may still be running.
    fn enrolments(&self, state: &State) -> BTreeMap<(NodeId, Uuid), bool> {
        let store = ConfirmationStore::open(self.node.directory.dir());
        let mut found = BTreeMap::new();
        for (member, _) in state.members.iter() {
            let names = store.names_by(member, ENROLMENTS);
            for signed in names.filter_map(|name| store.read(name)) {
                let enrolment = signed.content();
                found.insert((member, enrolment.installation), enrolment.since.is_none());
            }
        }
        found
    }
}
