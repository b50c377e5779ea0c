//! What goes wrong on the simulator's network in a life: lost replies, planted items and omitted stops.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering::SeqCst};

use althing::internal::proofs::leaves;
use althing::rules::tree_head::TreeHead;
use althing::storage::LedgerFiles;
use althing::values::merkle::LeafHash;
use althing::{Action, Checkpoint, Command, Signed, Statement};
use althing_hosting::internal::{PeerRequest, Replication, SyncMessage};
use althing_hosting::{HostError, HostLogin};
use althing_simulator::internal::{Faults, MachineNetwork, Wire};
pub use althing_simulator::internal::{MachineUse, machine_at, unreachable, url};

/// What a dishonest host accepts and then leaves out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Omission {
    Stops,
    BallotsOnStops,
}

#[derive(Default)]
pub struct Tampering {
    /// What every peer adds to its replies: a list's name, and an item.
    pub planted: Mutex<Vec<(&'static str, serde_json::Value)>>,
    /// If it is `Some`, collects the requests to peers as JSON.
    pub wiretap: Mutex<Option<Vec<String>>>,
    /// The number of statements that have been submitted to a server.
    pub submissions: AtomicI64,
    /// The number of signatures on the last checkpoint that a server has sent.
    pub signatures: AtomicUsize,
    /// Statements that reach the server just before the next submission.
    pub racing: Mutex<Vec<Command>>,
    /// If positive, the number of the next reply that gets lost.
    pub lost_reply: AtomicI64,
    /// True once a host has served signatures on two conflicting histories of one term.
    pub has_forked: AtomicBool,
    /// True if servers ask for a login or a token, as with `--access tokens`.
    pub checks_access: AtomicBool,
    /// The replicas whose tokens their servers no longer know.
    pub invalid_tokens: Mutex<BTreeSet<usize>>,
    /// True if servers are of a release without the exchange between peers.
    pub lacks_exchange: AtomicBool,
    /// True if an exchange gets the previous one's reply, and the server never sees the request.
    pub repeats_reply: AtomicBool,
    last_reply: Mutex<Option<SyncMessage>>,
    omissions: Mutex<BTreeMap<usize, Option<Omission>>>,
    served_heads: Mutex<Vec<TreeHead>>,
    longest_by_term: Mutex<BTreeMap<u64, Vec<LeafHash>>>,
}

impl Tampering {
    pub fn omission(&self, machine: usize) -> Option<Omission> {
        *self.omissions.lock().unwrap().get(&machine)?
    }

    pub fn set_omission(&self, machine: usize, omission: Option<Omission>) {
        self.omissions.lock().unwrap().insert(machine, omission);
    }

    fn witness(&self, dir: &Path, head: &TreeHead) {
        let mut seen = self.served_heads.lock().unwrap();
        let mut longest = self.longest_by_term.lock().unwrap();
        if seen.contains(head) {
            return;
        }
        seen.push(*head);
        let history = leaves(&LedgerFiles::of_dir(dir), head.tree.size).unwrap();
        let longest = longest.entry(head.origin.term).or_default();
        if history.starts_with(longest) {
            *longest = history;
        } else if !longest.starts_with(&history) {
            self.has_forked.store(true, SeqCst);
        }
    }
}

pub fn omits(network: &MachineNetwork<Tampering>, machine: usize, command: &Command) -> bool {
    let is_stop = |action: &Action| {
        action.revokes().is_some() || matches!(action, Action::EmergencyFreeze { .. })
    };
    match (network.omission(machine), command) {
        (Some(Omission::Stops), Command::Propose(signed)) => is_stop(&signed.content().action),
        (Some(_), Command::Vote(signed)) => {
            let view = network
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

/// A login with each of the client's keys.
fn logins(wire: &Wire<Tampering>) -> impl Iterator<Item = Signed<HostLogin>> {
    let keys = &wire.network.machines[wire.from].keys;
    keys.list().unwrap().into_iter().map(|stored| {
        let key = keys.load(&stored.name, || Ok(None)).unwrap();
        let login = HostLogin {
            at: wire.network.clock(wire.from),
            audience: String::new(),
            key: key.public_key().clone(),
        };
        key.sign(Statement::new(login).unwrap()).unwrap()
    })
}

impl Faults for Tampering {
    fn check_access(wire: &Wire<Self>) -> Result<(), HostError> {
        let network = &wire.network;
        if !network.checks_access.load(SeqCst) {
            return Ok(());
        }

        let (is_accepted, code) = if network.is_fleet(wire.from) {
            let invalid = network.invalid_tokens.lock().unwrap();
            (!invalid.contains(&wire.from), "access.token-invalid")
        } else {
            // Signing a login for every request would take most of the time.
            let view = network.node(wire.to).unwrap().ledger().view().unwrap();
            let member = view.state.members.get(network.ids[wire.from]).unwrap();
            let keys = network.machines[wire.from].keys.list().unwrap();
            let is_member = keys
                .iter()
                .any(|it| member.head_key() == Some(&it.export.key));
            (is_member, "session.no-member")
        };
        is_accepted.then_some(()).ok_or_else(|| HostError::Refused {
            url: url(wire.to),
            code: code.to_owned(),
            detail: "turned away".to_owned(),
            hint: None,
        })
    }

    fn last_lines(wire: &Wire<Self>, after: u64) -> Option<Vec<u8>> {
        Self::check_access(wire).err()?;
        let server = wire.network.node(wire.to)?;
        let read = |login| {
            Replication::of(&server)
                .entries_until_removal(&login, after)
                .ok()
        };
        logins(wire)
            .find_map(read)
            .filter(|lines| !lines.is_empty())
    }

    fn delivers_reply(wire: &Wire<Self>) -> bool {
        wire.network.lost_reply.fetch_sub(1, SeqCst) != 1
    }

    fn omits(wire: &Wire<Self>, command: &Command) -> bool {
        wire.network.submissions.fetch_add(1, SeqCst);
        let racing = std::mem::take(&mut *wire.network.racing.lock().unwrap());
        if !racing.is_empty() {
            wire.network.node(wire.to).unwrap().submit(&racing).unwrap();
        }
        omits(&wire.network, wire.to, command)
    }

    /// A host that omits stops takes no part in the exchange either.
    fn relays(wire: &Wire<Self>) -> bool {
        wire.network.omission(wire.to).is_none()
    }

    fn shown_checkpoint(wire: &Wire<Self>, checkpoint: Checkpoint) -> Checkpoint {
        let network = &wire.network;
        network
            .signatures
            .store(checkpoint.note().signatures().len(), SeqCst);
        network.witness(network.dir(wire.to), checkpoint.head());
        checkpoint
    }

    fn exchange(
        &self,
        request: &PeerRequest,
        send: impl FnOnce() -> Result<SyncMessage, HostError>,
    ) -> Result<SyncMessage, HostError> {
        if let Some(requests) = &mut *self.wiretap.lock().unwrap() {
            requests.push(serde_json::to_string(request).unwrap());
        }
        if self.lacks_exchange.load(SeqCst) {
            return Err(HostError::Refused {
                url: String::new(),
                code: "request.unknown-path".to_owned(),
                detail: "no such route".to_owned(),
                hint: None,
            });
        }
        if self.repeats_reply.load(SeqCst) {
            return Ok(self.last_reply.lock().unwrap().clone().unwrap());
        }
        let reply = send()?;
        *self.last_reply.lock().unwrap() = Some(reply.clone());
        let planted = self.planted.lock().unwrap();
        if planted.is_empty() {
            return Ok(reply);
        }
        let mut reply = serde_json::to_value(reply).unwrap();
        for (list, item) in planted.iter() {
            // An empty list may have been left out.
            let mut items = reply[list].as_array().cloned().unwrap_or_default();
            items.push(item.clone());
            reply[list] = items.into();
        }
        Ok(serde_json::from_str(&reply.to_string()).unwrap())
    }
}
