//! What stands in for HTTP: calls go straight to the other machine's [`Node`].

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use althing::ledger::proofs::{consistency, leaves};
use althing::rules::statements::HostElection;
use althing::rules::tree_head::TreeHead;
use althing::storage::LedgerFiles;
use althing::values::merkle::{ConsistencyProof, LeafHash};
use althing::{Action, Checkpoint, Command, Digest, KeyStore, LedgerError, NodeId, Timestamp};
use althing_hosting::internal::{Parcel, PeerRequest, ReplicaId, StopFeed};
use althing_hosting::{CopyError, HostConnection, HostError, Node, NodeError, RestoredEntries};

/// How a machine is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    /// `althing serve --url`
    Announced,
    /// `althing serve`, with an open port.
    Listening,
    /// `althing serve`, without an open port.
    Closed,
    /// Commands only.
    CommandLine,
    /// There is no ledger directory yet.
    Absent,
}

/// What a dishonest host accepts and then leaves out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Omission {
    Stops,
    BallotsOnStops,
}

pub struct Machine {
    pub dir: PathBuf,
    pub keys: KeyStore,
    /// The running server, or the last command.
    pub node: Mutex<Option<Arc<Node>>>,
    /// Seconds by which its clock is ahead.
    pub skew: AtomicI64,
    pub is_cut_off: AtomicBool,
    pub usage: Mutex<Usage>,
    pub omission: Mutex<Option<Omission>>,
}

#[derive(Default)]
pub struct Network {
    /// The members' machines, and then those of a fleet, which have a token and no key.
    pub machines: Vec<Machine>,
    pub ids: Vec<NodeId>,
    /// What every peer adds to its replies: a list's name, and an item.
    pub planted: Mutex<Vec<(&'static str, serde_json::Value)>>,
    /// If it is `Some`, collects the requests to peers as JSON.
    pub wiretap: Mutex<Option<Vec<String>>>,
    /// The true time, in POSIX seconds.
    pub time: AtomicI64,
    /// If positive, the number of the next reply that gets lost.
    pub lost_reply: AtomicI64,
    /// True once a host has served signatures on two conflicting histories of one term.
    pub has_forked: AtomicBool,
    pub served_heads: Mutex<Vec<TreeHead>>,
    pub longest_by_term: Mutex<BTreeMap<u64, Vec<LeafHash>>>,
}

impl Network {
    pub fn clock(&self, machine: usize) -> Timestamp {
        self.time_plus(self.machines[machine].skew.load(SeqCst))
    }

    pub fn time_plus(&self, seconds: i64) -> Timestamp {
        Timestamp::from_micros((self.time.load(SeqCst) + seconds) as u64 * 1_000_000).unwrap()
    }

    pub fn node(&self, machine: usize) -> Option<Arc<Node>> {
        self.machines[machine].node.lock().unwrap().clone()
    }

    pub fn usage(&self, machine: usize) -> Usage {
        *self.machines[machine].usage.lock().unwrap()
    }

    pub fn listens(&self, machine: usize) -> bool {
        matches!(self.usage(machine), Usage::Announced | Usage::Listening)
    }

    pub fn is_fleet(&self, machine: usize) -> bool {
        machine >= self.ids.len()
    }

    pub fn omission(&self, machine: usize) -> Option<Omission> {
        *self.machines[machine].omission.lock().unwrap()
    }

    pub fn set_omission(&self, machine: usize, omission: Option<Omission>) {
        *self.machines[machine].omission.lock().unwrap() = omission;
    }

    pub fn omits(&self, machine: usize, command: &Command) -> bool {
        let is_stop = |action: &Action| {
            action.revokes().is_some() || matches!(action, Action::EmergencyFreeze { .. })
        };
        match (self.omission(machine), command) {
            (Some(Omission::Stops), Command::Propose(signed)) => is_stop(&signed.content().action),
            (Some(_), Command::Vote(signed)) => {
                let view = self
                    .node(machine)
                    .and_then(|node| node.ledger().last_view());
                view.is_none_or(|view| {
                    let vote = view.state.proposals.named(&signed.content().proposal);
                    vote.is_none_or(|vote| is_stop(&vote.content.action))
                })
            }
            _ => false,
        }
    }

    pub fn connects(&self, from: usize, to: usize) -> bool {
        from == to
            || [from, to]
                .iter()
                .all(|end| !self.machines[*end].is_cut_off.load(SeqCst))
    }

    fn witness(&self, host: usize, head: &TreeHead) {
        let mut seen = self.served_heads.lock().unwrap();
        let mut longest = self.longest_by_term.lock().unwrap();
        if seen.contains(head) {
            return;
        }
        seen.push(*head);
        let history = leaves(
            &LedgerFiles::of_dir(&self.machines[host].dir),
            head.tree.size,
        )
        .unwrap();
        let longest = longest.entry(head.origin.term).or_default();
        if history.starts_with(longest) {
            *longest = history;
        } else if !longest.starts_with(&history) {
            self.has_forked.store(true, SeqCst);
        }
    }
}

pub fn url(machine: usize) -> String {
    format!("https://{machine}.example")
}

pub fn machine_at(url: &str) -> usize {
    url["https://".len()..url.find('.').unwrap()]
        .parse()
        .unwrap()
}

pub fn unreachable(problem: &str) -> HostError {
    HostError::Unreachable {
        url: "there".to_owned(),
        problem: problem.to_owned(),
    }
}

/// Submits as the server does.
pub fn submit(node: &Node, command: &Command) -> Result<Vec<u64>, NodeError> {
    let entries = node.submit(std::slice::from_ref(command))?;
    Ok(entries.iter().map(|entry| entry.seq).collect())
}

pub struct Wire {
    pub network: Arc<Network>,
    pub from: usize,
    pub to: usize,
}

impl Wire {
    fn call<T>(&self, request: impl FnOnce(&Node) -> Result<T, NodeError>) -> Result<T, HostError> {
        let node = self
            .network
            .node(self.to)
            .filter(|_| self.network.listens(self.to))
            .filter(|_| self.network.connects(self.from, self.to));
        let reply = request(&*node.ok_or_else(|| unreachable("no connection"))?);
        if self.network.lost_reply.fetch_sub(1, SeqCst) == 1 {
            return Err(unreachable("the reply was lost"));
        }
        reply.map_err(|error| {
            let is_refusal = match &error {
                NodeError::Ledger(error) => matches!(**error, LedgerError::Refused(_)),
                NodeError::Copy(CopyError::Host(error)) => {
                    matches!(error, HostError::Refused { .. })
                }
                error => error.reason().is_some_and(|reason| !reason.is_temporary()),
            };
            if !is_refusal {
                return unreachable(&format!("{error} [{}] {:?}", error.code(), error.hint()));
            }
            HostError::Refused {
                url: url(self.to),
                code: error.code().to_owned(),
                detail: error.to_string(),
                hint: error.hint().map(str::to_owned),
            }
        })
    }

    /// A host that omits stops takes no part in the exchange either.
    fn check_relays(&self) -> Result<(), HostError> {
        let omission = self.network.omission(self.to);
        omission.map_or(Ok(()), |_| Err(unreachable("no answer")))
    }

    fn caller(&self) -> ReplicaId {
        match self.network.ids.get(self.from) {
            Some(member) => ReplicaId::Member(*member),
            None => ReplicaId::Token {
                id: format!("token-{}", self.from),
                name: "fleet".to_owned(),
            },
        }
    }

    fn signed(&self, cosigned: Option<Checkpoint>) -> Result<Checkpoint, HostError> {
        self.call(|node| {
            let checkpoint = node.checkpoint(cosigned)?;
            self.network.witness(self.to, checkpoint.head());
            Ok(checkpoint)
        })
    }
}

impl HostConnection for Wire {
    fn entries(&self, after: u64, _: Duration) -> Result<Vec<u8>, HostError> {
        self.call(|node| {
            if after > 0 {
                node.note_replica(&self.caller(), None, Some(after));
            }
            node.entries(after)
        })
    }

    fn checkpoint(&self) -> Result<Checkpoint, HostError> {
        self.signed(None)
    }

    fn cosign(&self, checkpoint: &Checkpoint) -> Result<Checkpoint, HostError> {
        self.signed(Some(checkpoint.clone()))
    }

    fn submit(&self, command: &Command) -> Result<Vec<u64>, HostError> {
        self.call(|node| match self.network.omits(self.to, command) {
            true => Ok(Vec::new()),
            false => submit(node, command),
        })
    }

    fn record_state(&self) -> Result<(), HostError> {
        self.submit(&Command::RecordState).map(drop)
    }

    fn consistency(&self, from: u64, to: u64) -> Result<ConsistencyProof, HostError> {
        let files = LedgerFiles::of_dir(&self.network.machines[self.to].dir);
        self.call(|_| Ok(consistency(&files, from, to)))?
            .ok_or_else(|| unreachable("no proof"))
    }

    fn candidacy(&self) -> Result<HostElection, HostError> {
        let election = self.call(Node::candidacy)?;
        election.ok_or_else(|| unreachable("no candidacy"))
    }

    fn elect(&self, election: &HostElection) -> Result<HostElection, HostError> {
        self.call(|node| node.elect(election))
    }

    fn restore(&self, entries: &RestoredEntries) -> Result<Option<u64>, HostError> {
        self.call(|node| node.restore(entries).map(Some))
    }

    fn instance(&self) -> Option<String> {
        self.call(|node| Ok(node.instance().map(str::to_owned)))
            .ok()?
    }

    fn exchange(&self, request: &PeerRequest) -> Result<Parcel, HostError> {
        if let Some(requests) = &mut *self.network.wiretap.lock().unwrap() {
            requests.push(serde_json::to_string(request).unwrap());
        }
        self.check_relays()?;
        let reply = self.call(|node| node.exchange(request))?;
        let planted = self.network.planted.lock().unwrap();
        if planted.is_empty() {
            return Ok(reply);
        }
        let mut reply = serde_json::to_value(reply).unwrap();
        for (list, item) in planted.iter() {
            reply[list].as_array_mut().unwrap().push(item.clone());
        }
        Ok(serde_json::from_str(&reply.to_string()).unwrap())
    }

    fn stops(&self, _: Option<Digest>, now: Timestamp) -> Result<StopFeed, HostError> {
        self.check_relays()?;
        self.call(|node| {
            node.note_replica(&self.caller(), None, None);
            node.heard_from_fleet(now);
            node.stop_feed()
        })
    }

    fn clock_offset(&self) -> Option<i64> {
        let skew = |machine: usize| self.network.machines[machine].skew.load(SeqCst);
        Some(skew(self.to) - skew(self.from))
    }
}
