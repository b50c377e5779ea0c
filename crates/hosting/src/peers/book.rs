//! The addresses that this installation has learned, and the elections that it has to deliver.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::message::Announcement;
use crate::history;
use crate::store::place::{Lock, is_same_url};
use althing::chain::line::Line;
use althing::internal::side_files::PEERS;
use althing::ledger::LedgerView;
use althing::rules::statements::HostElection;
use althing::storage::LedgerFiles;
use althing::{Entry, Event, Host, NodeId, Signed, State};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct AddressBook {
    /// Each member's latest announcement.
    addresses: BTreeMap<NodeId, Signed<Announcement>>,
    /// The verified elections, by term.
    pub(crate) elections: BTreeMap<u64, HostElection>,
    /// The host of the first term. If the ledger names no address for it, this has the address at which it answered.
    first_host: Option<Host>,
    /// The term that the server at a former host's address was last seen in.
    pub(crate) acknowledged: BTreeMap<String, u64>,
    /// On a replica with a token: the address that it follows, and the member who answers there.
    pub(crate) upstream: Option<(String, Signed<Announcement>)>,
    /// The address that a server in this directory has last announced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) announced_here: Option<String>,
}

impl AddressBook {
    /// A damaged book reads as empty, since everything in it is learned again.
    pub(crate) fn load(dir: &Path) -> Self {
        PEERS.load(dir).ok().flatten().unwrap_or_default()
    }

    pub(crate) fn update(dir: &Path, change: impl Fn(&mut Self)) -> io::Result<()> {
        let changed = || {
            let before = Self::load(dir);
            let mut book = before.clone();
            change(&mut book);
            (book != before).then_some(book)
        };
        if changed().is_none() {
            return Ok(());
        }
        let _lock = Lock::side_files(dir)?;
        changed().map_or(Ok(()), |book| PEERS.store(dir, &book))
    }

    /// The member whose server a replica with a token follows.
    pub(crate) fn upstream(dir: &Path) -> Option<NodeId> {
        // Every sync asks, so the members' announcements are not parsed.
        #[derive(Deserialize)]
        struct Upstream {
            upstream: Option<(String, Signed<Announcement>)>,
        }
        let (_, announcement) = PEERS.load::<Upstream>(dir).ok()??.upstream?;
        Some(announcement.content().node)
    }

    /// Forgets whose server this replica follows, unless that server is at `url`.
    pub(crate) fn forget_upstream(dir: &Path, url: &str) -> io::Result<()> {
        Self::update(dir, |book| {
            drop(book.upstream.take_if(|(known, _)| !is_same_url(known, url)))
        })
    }

    /// The announcements of current members.
    pub(crate) fn addresses<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = &'a Signed<Announcement>> {
        self.addresses
            .values()
            .filter(|signed| state.members.present(signed.content().node).is_some())
    }

    /// The current members that have a server, with its address.
    pub(crate) fn servers<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = (NodeId, &'a str)> {
        let announced = self.addresses(state).map(Signed::content);
        let servers =
            announced.filter_map(|announced| Some((announced.node, announced.address()?)));
        // After a handover, the former host's address is the new host's.
        let is_hosts = |url: &str| {
            state
                .host
                .url
                .iter()
                .any(|host| is_same_url(host.as_str(), url))
        };
        servers.filter(move |(member, url)| *member == state.host.node || !is_hosts(url))
    }

    pub(crate) fn address_of(&self, member: NodeId) -> Option<&Signed<Announcement>> {
        self.addresses.get(&member)
    }

    /// Keeps an announcement if it is a current member's latest.
    pub(crate) fn learn(&mut self, signed: &Signed<Announcement>, state: &State) {
        let Announcement { at, node, url, .. } = signed.content();
        if self
            .addresses
            .get(node)
            .is_none_or(|known| known.content().at < *at)
            && url.is_some()
            && state.members.present(*node).is_some()
            && Announcement::is_valid(signed, state)
        {
            self.addresses.insert(*node, signed.clone());
        }
    }

    /// The hosts before the latest election that have not acknowledged it.
    pub(crate) fn former_hosts(&self) -> impl Iterator<Item = (NodeId, &str)> {
        let latest = self.elections.keys().next_back().copied().unwrap_or(0);
        let elected = self
            .elections
            .range(..latest)
            .map(|(_, election)| &election.statement.content().host);
        let hosts = self.first_host.iter().chain(elected);
        let hosts = hosts.filter_map(|host| Some((host.node, host.url.as_ref()?.as_str())));
        hosts.filter(move |(_, url)| self.acknowledged.get(*url).copied().unwrap_or(0) < latest)
    }

    /// Notes that `member` has answered at `url`. A first host that the ledger names without an address could otherwise
    /// never be told of its successor.
    pub(crate) fn note_answer(&mut self, member: NodeId, url: &str, state: &State) {
        if state.term == 0 && state.host.node == member && state.host.url.is_none() {
            self.first_host = Some(Host {
                node: member,
                url: url.parse().ok(),
            });
        }
    }

    /// Returns whether the ledger has an election that the book lacks.
    pub(crate) fn is_outdated(&self, state: &State) -> bool {
        state.term > 0 && (self.first_host.is_none() || !self.elections.contains_key(&state.term))
    }

    /// Reads the first host and all elections from the ledger.
    pub(crate) fn read_elections(dir: &Path, view: &LedgerView) -> io::Result<()> {
        let (files, mut elections) = (LedgerFiles::of_dir(dir), Vec::new());
        for raw in files.range(2, view.head.seq)? {
            if let Ok(line) = Line::decode(&raw?)
                && line.operation == "host_changed"
                && let Ok(Entry {
                    event: Event::HostChanged(election),
                    ..
                }) = Entry::read(&line)
            {
                elections.push((election.statement.content().term, *election));
            }
        }

        let first_host = history::entry(&files, 1).and_then(|entry| match entry.event {
            Event::LedgerCreated(genesis) => Some(genesis.statement.content().host.clone()),
            _ => None,
        });

        Self::update(dir, |book| {
            book.elections.extend(elections.iter().cloned());
            if book.first_host.is_none() {
                book.first_host.clone_from(&first_host);
            }
        })
    }
}
