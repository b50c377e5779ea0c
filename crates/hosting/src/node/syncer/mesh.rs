//! What cluster nodes tell each other besides consensus: heartbeats, and the sync messages that other peers exchange
//! over HTTP.
//!
//! It is broadcast over the nodes' own connections, so pending stops and confirmations need neither a quorum nor a
//! server that the others can reach.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::node::syncer::heartbeats::{FindVotingKey, Heartbeats};
use crate::node::{ExchangeMode, Node};
use crate::peers::{PeerRequest, SyncMessage};
use crate::protocol::exchange::Summary;
use crate::store::queue;
use crate::time::{self, Stamp};
use althing::internal::side_files::{CONFIRMATIONS, PEERS, PENDING_STOPS};
use althing::ledger::LedgerView;
use althing::{Digest, Head, NodeId};

/// How often a node repeats what it has, in case a message was lost.
const REPEAT: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Message {
    Heartbeat(String),
    #[serde(rename = "parcel")]
    Sync(PeerRequest),
}

/// The tags of a node's stops, addresses and confirmations. Consensus takes care of the entries.
type Shared = (Digest, Digest, Option<Digest>);

const fn shared(summary: &Summary) -> Shared {
    (summary.stops, summary.addresses, summary.confirmations)
}

/// One node's side of the broadcast. It does no networking: its methods return the messages to send.
pub struct Mesh {
    node: Arc<Node>,
    member: NodeId,
    heartbeats: Heartbeats,
    /// The head, the file stamps and the count of unsaved changes at the last poll.
    seen: Option<(Head, [Option<Stamp>; 3], u64)>,
    /// The tags in the last unprompted broadcast, and when it was sent.
    told: Option<(Shared, Instant)>,
    /// For each member: this node's tags and the member's at the last reply, and whether it listed its confirmations.
    /// The tags may stay different if one side refuses something, so the same reply is not sent twice.
    answered: BTreeMap<NodeId, (Shared, Shared, bool)>,
}

impl Mesh {
    /// For the node of `member`, which attests with the keys that `find_key` returns.
    #[must_use]
    pub fn new(node: Arc<Node>, member: NodeId, find_key: FindVotingKey) -> Self {
        Self {
            node,
            member,
            heartbeats: Heartbeats::new(member, find_key),
            seen: None,
            told: None,
            answered: BTreeMap::new(),
        }
    }

    /// Returns whether `text` is for [`receive`](Self::receive), as opposed to being a command.
    #[must_use]
    pub fn is_message(text: &str) -> bool {
        text.starts_with("{\"heartbeat\"") || text.starts_with("{\"parcel\"")
    }

    /// When each voting key was last heard from, by its fingerprint.
    #[must_use]
    pub fn heard(&self) -> BTreeMap<Digest, Instant> {
        let heard = self.heartbeats.heard.iter();
        heard.map(|(key, (_, at))| (*key, *at)).collect()
    }

    /// Looks at the directory, and returns the messages that are due.
    pub fn poll(&mut self) -> Vec<String> {
        let Ok(view) = self.node.directory.ledger.view() else {
            return Vec::new();
        };
        let news = self.news(&view);
        let heartbeat = self
            .heartbeats
            .due(&self.node, &view)
            .map(Message::Heartbeat);
        let messages = news.iter().chain(&heartbeat);
        messages
            .filter_map(|message| serde_json::to_string(message).ok())
            .collect()
    }

    /// Processes an untrusted message, and returns the reply.
    pub fn receive(&mut self, text: &str) -> Option<String> {
        let view = self.node.directory.ledger.view().ok()?;
        match serde_json::from_str(text).ok()? {
            Message::Heartbeat(text) => {
                if self.heartbeats.receive(&text, &self.node, &view) {
                    self.told = None;
                }
                None
            }
            Message::Sync(request) => serde_json::to_string(&self.reply(&request, &view)?).ok(),
        }
    }

    fn news(&mut self, view: &LedgerView) -> Option<Message> {
        let files = [PENDING_STOPS, PEERS, CONFIRMATIONS];
        let seen = (
            view.head,
            files.map(|file| time::stamp(&file.path(self.node.directory.dir()))),
            queue::unsaved_changes(),
        );
        let before = self.seen.replace(seen);
        if before.is_none_or(|(head, ..)| head != view.head) {
            self.node.directory.refresh_stops();
            // A removal is reported as a fault, which every answer shows, so the error can be ignored.
            let _ = self.node.directory.replica().copy.check_membership(view);
        }

        if self.told.is_none_or(|(_, at)| at.elapsed() >= REPEAT) {
            self.told = None;
            self.answered.clear();
        } else if before == Some(seen) {
            return None;
        }

        let mine = shared(&self.node.peers.refresh_news()?);
        if self.told.is_some_and(|(told, _)| told == mine) {
            return None;
        }
        self.told = Some((mine, Instant::now()));
        self.sync_message(view, None)
    }

    fn reply(&mut self, request: &PeerRequest, view: &LedgerView) -> Option<Message> {
        let mut theirs = self.node.peers.open_request(request, &view.state).ok()?;
        self.node.peers.unpack(&theirs);

        let mine = self.node.peers.refresh_news()?;
        let sides = (
            shared(&mine),
            shared(&theirs.summary),
            theirs.confirmed.is_some(),
        );
        let from = request.header.content().from;
        if sides.0 == sides.1 || self.answered.insert(from, sides) == Some(sides) {
            return None;
        }

        // Consensus delivers the entries, so treat the peer as having all of them.
        (theirs.summary.entries, theirs.summary.head) = (view.head.seq, view.head.hash);
        self.sync_message(view, Some(&theirs))
    }

    /// Builds and signs a sync message. A broadcast has no single recipient, so it is addressed to its own sender.
    fn sync_message(&self, view: &LedgerView, theirs: Option<&SyncMessage>) -> Option<Message> {
        let mut message = self
            .node
            .peers
            .pack(view, theirs, self.member, ExchangeMode::Full);
        message.ballots.clear();
        let request = self.node.peers.sign_request(&message, self.member);
        request.ok().map(Message::Sync)
    }
}
