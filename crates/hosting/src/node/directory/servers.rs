//! Which members have a server, and whether this installation's own is running.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;

use crate::node::directory::Directory;
use crate::node::facades::Replication;
use crate::store::installation::roster::Roster;
use crate::store::leases;
use crate::store::place::Lock;
use althing::internal::files;
use althing::internal::side_files::SERVER_LOCK;
use althing::{NodeId, State};

impl Replication<'_> {
    /// Shows other processes that a server runs in this directory, until the result is dropped.
    pub fn mark_served(&self) -> io::Result<File> {
        let lock = self.node.directory.server_lock()?;
        // Only the lock's owner can date it. Without the date, a late lease still corrects a confirmation.
        let _ = leases::note_server_start(&lock, self.node.directory.ledger.now());
        lock.lock_shared()?;
        Ok(lock)
    }

    /// The address at which the group expects this installation, if no server runs here.
    ///
    /// It asks a lock and not the address, which may be reachable only from outside.
    #[must_use]
    pub fn unserved_address(&self, state: &State) -> Option<String> {
        self.node.directory.unserved_address(state)
    }

    /// The address of this installation's server, if the group knows one.
    #[must_use]
    pub fn own_address(&self, state: &State) -> Option<String> {
        match &state.host.url {
            Some(url) if self.node.is_host() => Some(url.to_string()),
            _ => self.node.directory.announced_address(state),
        }
    }

    /// The current members that are known to have a server.
    #[must_use]
    pub fn members_with_servers(&self, state: &State) -> BTreeSet<NodeId> {
        let book = self.node.directory.stored_book();
        let mut members = BTreeSet::from_iter(book.servers(state).map(|(member, _)| member));
        if state.host.url.is_some() || self.node.directory.followed_url().is_some() {
            members.insert(state.host.node);
        }
        members
    }
}

impl Directory {
    pub(in crate::node) fn unserved_address(&self, state: &State) -> Option<String> {
        if self.server.get().is_some() {
            return None;
        }
        let url = self
            .announced_address(state)
            .or_else(|| self.address_for_replicas(state))?;
        (!self.is_served()).then_some(url)
    }

    /// The address that this installation has announced, if that is still its member's address.
    pub(in crate::node) fn announced_address(&self, state: &State) -> Option<String> {
        let book = self.stored_book();
        let url = book.announced_here.as_deref()?;
        let latest = book.address_of(self.own_member(state)?)?;
        (latest.content().address() == Some(url)).then(|| url.to_owned())
    }

    /// On a host with replicas, its address in the ledger. The server of a database may be on any other machine.
    fn address_for_replicas(&self, state: &State) -> Option<String> {
        let url = state.host.url.as_ref()?;
        if !self.is_host() || self.is_cache {
            return None;
        }
        let has_replicas = Roster::load(self.dir()).current(state).next().is_some();
        has_replicas.then(|| url.as_str().to_owned())
    }

    /// As [`has_server`](Self::has_server), for warnings, which an error must not raise.
    pub(in crate::node) fn is_served(&self) -> bool {
        self.has_server().unwrap_or(true)
    }

    /// Returns whether a server runs in this directory.
    pub(in crate::node) fn has_server(&self) -> io::Result<bool> {
        if self.server.get().is_some() {
            return Ok(true);
        }
        let is_held = || Lock::attempt(self.dir(), SERVER_LOCK).map(|lock| lock.is_none());
        if !is_held()? {
            return Ok(false);
        }
        // Another caller of this function holds the lock for a moment too, but unlike a server, it does not share it.
        let is_shared = self.server_lock()?.try_lock_shared().is_ok();
        Ok(is_shared && is_held()?)
    }

    fn server_lock(&self) -> io::Result<File> {
        files::open_lock(&SERVER_LOCK.path(self.dir()), 0o600)
    }
}
