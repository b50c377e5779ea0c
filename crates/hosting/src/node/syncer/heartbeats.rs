//! Which cluster nodes are running, and the checkpoint that their attestations add up to.
//!
//! An idle cluster decides nothing, so the ledger's age can't show whether a node is cut off. Each node therefore
//! broadcasts a heartbeat: its head as a checkpoint, attested with its voting key and cosigned with its machine key.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::heads::{merge, sign_head};
use crate::machine_key::MachineKey;
use crate::node::Node;
use crate::time::{TOLERANCE, from_seconds, seconds};
use althing::internal::quorum::{attestor, quorum_time};
use althing::internal::side_files::CHECKPOINT;
use althing::ledger::LedgerView;
use althing::ledger::signing::JournaledKey;
use althing::replay::UncheckedSignatures;
use althing::rules::tree_head::{Cosignature, TreeHead};
use althing::{Action, Checkpoint, Digest, MlDsaVerifier, NodeId, PublicKey, SigningKey, State};

const INTERVAL: Duration = Duration::from_secs(2);

/// A node that lacks more entries than this is still catching up, and can't take part yet.
const MAX_LAG: u64 = 100;

/// Room for a few signatures of the largest kind.
const MAX_BYTES: usize = 64 << 10;

/// Looks up one of this member's voting keys.
pub type FindVotingKey = Box<dyn Fn(&PublicKey) -> Option<SigningKey> + Send>;

pub(in crate::node) struct Heartbeats {
    member: NodeId,
    find_key: FindVotingKey,
    voting_keys: Vec<SigningKey>,
    machine_key: Option<JournaledKey>,
    sent: Option<(Instant, TreeHead)>,
    /// By the fingerprint of a voting key: the latest time that it has signed, and when that arrived.
    pub(in crate::node) heard: BTreeMap<Digest, (u64, Instant)>,
    latest: BTreeMap<NodeId, Checkpoint>,
    /// The stored checkpoint with the signatures that have arrived since, all verified.
    merged: Option<Checkpoint>,
    /// The stored checkpoint's head, time and number of signatures.
    stored: Option<(TreeHead, u64, usize)>,
}

/// The members' voting keys, and those that an open vote would register. A node shows that it is ready for a change
/// by attesting with the new key.
fn node_keys(state: &State) -> impl Iterator<Item = (NodeId, &PublicKey)> {
    let members = state.members.iter();
    let current = members.filter_map(|(id, member)| Some((id, member.voting_key()?)));
    let proposed = (state.proposals.open()).filter_map(|vote| match &vote.content.action {
        Action::AddNode(new) => Some((new.keys.node, &new.keys.voting_key)),
        Action::ReplaceKey { keys } => Some((keys.node, &keys.voting_key)),
        _ => None,
    });
    current.chain(proposed)
}

impl Heartbeats {
    pub(in crate::node) fn new(member: NodeId, find_key: FindVotingKey) -> Self {
        Self {
            member,
            find_key,
            voting_keys: Vec::new(),
            machine_key: None,
            sent: None,
            heard: BTreeMap::new(),
            latest: BTreeMap::new(),
            merged: None,
            stored: None,
        }
    }

    /// This node's heartbeat, if the head has changed or the interval has passed.
    pub(in crate::node) fn due(&mut self, node: &Node, view: &LedgerView) -> Option<String> {
        let (head, member) = (view.tree_head(), self.member);
        if (self.sent).is_some_and(|(at, sent)| sent == head && at.elapsed() < INTERVAL) {
            return None;
        }
        self.sent = Some((Instant::now(), head));

        let mut checkpoint =
            (self.cosign(node, view)).or_else(|| Checkpoint::unsigned(head).ok())?;
        let (signer, posix_seconds) = (attestor(member), seconds(node.directory.now()));
        for (_, public) in node_keys(&view.state).filter(|(id, _)| *id == member) {
            let is_wanted = |key: &&SigningKey| key.public_key() == public;
            if !self.voting_keys.iter().any(|key| is_wanted(&key)) {
                self.voting_keys.extend((self.find_key)(public));
            }
            if let Some(key) = self.voting_keys.iter().find(is_wanted) {
                let attestation = Cosignature {
                    signer,
                    posix_seconds,
                    signature: key
                        .sign_message(&head.message(signer, posix_seconds))
                        .ok()?,
                };
                // Two votes may name the same key.
                let _ = checkpoint.sign(&attestation, public);
            }
        }

        let text = checkpoint.to_string();
        self.receive(&text, node, view);
        Some(text)
    }

    /// Signs the head with the machine key. Returns `None` if the key is not here or its journal refuses, as during an
    /// election. The node still takes part in the cluster.
    fn cosign(&mut self, node: &Node, view: &LedgerView) -> Option<Checkpoint> {
        let public = view.state.members.present(self.member)?.head_key()?;
        let open = (self.machine_key.take()).filter(|key| key.key.public_key() == public);
        let mut key = open.or_else(|| {
            let stored = MachineKey::of(node.directory.settings.keys.as_ref()?, public);
            stored.ok()??.open().ok()
        })?;
        let signed = sign_head(
            &mut key,
            &view.tree_head(),
            view,
            node.directory.dir(),
            node.directory.now(),
        )
        .ok()?;
        self.machine_key = Some(key);
        Some(signed)
    }

    /// Processes an untrusted heartbeat. Returns whether it comes from a node that is new or has been silent.
    pub(in crate::node) fn receive(&mut self, text: &str, node: &Node, view: &LedgerView) -> bool {
        let parsed = (text.len() <= MAX_BYTES).then(|| Checkpoint::parse(text.as_bytes()));
        let Some(Ok(checkpoint)) = parsed else {
            return false;
        };
        let (head, now) = (*checkpoint.head(), seconds(node.directory.now()));
        if head.origin != view.tree_head().origin || head.tree.size + MAX_LAG < view.head.seq {
            return false;
        }

        let mut is_back = false;
        for (member, key) in node_keys(&view.state) {
            let Some(signed) = checkpoint.cosignature_of(attestor(member), key) else {
                continue;
            };
            let (stated, last) = (signed.posix_seconds, self.heard.get(&key.fingerprint()));
            // If this clock was set back, the last accepted time is in the future, and must not block newer heartbeats.
            let last = last.copied().filter(|(last, _)| *last <= now + TOLERANCE);
            if stated.abs_diff(now) > TOLERANCE
                || last.is_some_and(|(last, _)| stated < last)
                || !head.is_signed_by(&signed, key, &MlDsaVerifier)
            {
                continue;
            }

            // Only a newer time counts, so that a replayed heartbeat can't make a dead node look alive.
            if last.is_none_or(|(last, _)| stated > last) {
                is_back |= last.is_none_or(|(_, at)| at.elapsed() > INTERVAL * 2);
                (self.heard).insert(key.fingerprint(), (stated, Instant::now()));
            }

            let size = |known: &Checkpoint| known.head().tree.size;
            if last.is_none_or(|(last, _)| stated > last)
                || self.latest.get(&member).map(size) < Some(head.tree.size)
            {
                self.latest.insert(member, checkpoint.clone());
            }
        }

        self.store(node, view);
        is_back
    }

    /// Stores the checkpoint of this node's head once a quorum has attested it. Checks and replicas take its time for
    /// the ledger's age.
    fn store(&mut self, node: &Node, view: &LedgerView) -> Option<()> {
        let (head, state) = (view.tree_head(), &view.state);
        let mut all: Vec<_> = self.latest.values().cloned().collect();
        all.retain(|checkpoint| *checkpoint.head() == head);
        let merged = merge(
            &head,
            self.merged.as_ref(),
            &all,
            state,
            node.directory.now(),
        )
        .ok()?;
        let merged = self.merged.insert(merged);
        let at = quorum_time(merged, state, &UncheckedSignatures)?;
        let summary = Some((head, at, merged.note().signatures().len()));
        // If the write fails, the stored checkpoint ages, which the health report shows.
        if self.stored != summary
            && CHECKPOINT
                .write(node.directory.dir(), &merged.to_string())
                .is_ok()
        {
            self.stored = summary;
            node.syncer.note_sync(from_seconds(at));
        }
        Some(())
    }
}
