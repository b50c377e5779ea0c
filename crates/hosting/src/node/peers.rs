//! [`Peers`]: the exchanges with the other members' servers, and the fetching of entries from the host.

pub(super) mod acknowledgements;
pub(super) mod exchange;
pub(super) mod gossip;
pub(super) mod host;
pub(super) mod list_exchange;
mod packing;
pub(super) mod polling;
pub(super) mod reliance;
mod round_outcome;
pub(super) mod second_server;
pub(super) mod slow_host;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Instant;

use parking_lot::Mutex;

use crate::node::confirmations::Confirmations;
use crate::node::directory::Directory;
use crate::node::host_writer::HostWriter;
use crate::peers::{Arrivals, OpenPolls, Published};
use crate::protocol::links::Peer;
use crate::replica::Replica;
use acknowledgements::Acknowledgements;
use althing::NodeId;

/// Talks to other servers, and remembers what they have answered.
pub(crate) struct Peers {
    directory: Arc<Directory>,
    confirmations: Arc<Confirmations>,
    writer: Arc<HostWriter>,
    /// Stores the entries that peers supply, even while the replicas of `Syncer` and `Sender` wait for the host.
    receiver: Mutex<Replica>,
    pub(super) acknowledgements: Acknowledgements,
    /// Followed addresses that turned out to be another member's server than the host's.
    relays: Mutex<BTreeSet<(NodeId, String)>>,
    /// True if this process polls in the background, where a hung peer delays no user.
    is_relaying: AtomicBool,
    /// The members that each peer serves, or why it could not be asked.
    pub(super) answers: Mutex<BTreeMap<Peer, Result<Vec<NodeId>, String>>>,
    published: Mutex<Published>,
    open_polls: OpenPolls,
    arrivals: Arrivals,
    has_received: AtomicBool,
    /// Held while a command in a hurry stores a reply.
    unpacking: Mutex<()>,
    /// True if an exchange of [enrolments](ExchangeMode::Enrolments) has left other confirmations for later.
    pub(super) has_postponed: AtomicBool,
    /// True if this process has signed a list of used grants that its relay has not heard of.
    pub(super) has_new_use_list: AtomicBool,
    /// True if the last sync found the followed server waiting after a restore.
    pub(super) is_host_waiting: AtomicBool,
    /// When this process last got an answer from the host or a peer.
    succeeded_at: Mutex<Option<Instant>>,
    /// The longest ledger that a peer has reported in a reply, which is not verified.
    most_entries: AtomicU64,
    /// The term that each member last reported, which is not verified.
    terms: Mutex<BTreeMap<NodeId, u64>>,
}

impl Peers {
    pub(super) fn new(
        directory: &Arc<Directory>,
        confirmations: &Arc<Confirmations>,
        writer: &Arc<HostWriter>,
    ) -> Self {
        Self {
            directory: Arc::clone(directory),
            confirmations: Arc::clone(confirmations),
            writer: Arc::clone(writer),
            receiver: Mutex::new(directory.replica()),
            acknowledgements: Acknowledgements::default(),
            relays: Mutex::default(),
            is_relaying: AtomicBool::default(),
            answers: Mutex::default(),
            published: Mutex::default(),
            open_polls: OpenPolls::default(),
            arrivals: Arrivals::default(),
            has_received: AtomicBool::default(),
            unpacking: Mutex::default(),
            has_postponed: AtomicBool::default(),
            has_new_use_list: AtomicBool::default(),
            is_host_waiting: AtomicBool::default(),
            succeeded_at: Mutex::default(),
            most_entries: AtomicU64::default(),
            terms: Mutex::default(),
        }
    }

    /// Frees the state that its replica has read.
    pub(super) fn renew_replica(&self) {
        self.directory.renew(&mut self.receiver.lock());
    }
}
