//! The part of a receipt that shows how the members changed (RCPT-6).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::file::ReceiptEntry;
use super::{ReceiptFileError, SelectError, read_entries};
use crate::chain::checkpoint::Checkpoint;
use crate::chain::entry::Entry;
use crate::chain::lines::LineEnding;
use crate::replay::{ReplaySource, UncheckedSignatures};
use crate::rules::action::Action;
use crate::rules::kind::Decision;
use crate::rules::record::{GroupSummary, HeadSigner};
use crate::rules::statements::MemberKeys;
use crate::rules::{Event, State};
use crate::values::digest::Digest;
use crate::values::id::{NodeId, ProposalId};
use crate::values::key::SignatureVerifier;
use crate::values::merkle::{ConsistencyProof, ConsistencyProver, LeafHash, TreeRoot, WholeTree};

/// Returns whether an action changes who signs checkpoints, with which key or with what weight.
#[must_use]
pub fn changes_signers(action: &Action) -> bool {
    match action {
        Action::AddNode(_) | Action::RemoveNode { .. } | Action::ReplaceKey { .. } => true,
        Action::ChangeNode(change) => change.weight.is_some(),
        _ => false,
    }
}

/// The proposal whose effect this event is, if it adds, changes or removes a member or replaces its keys.
pub(super) const fn member_decision(event: &Event) -> Option<ProposalId> {
    match event {
        Event::NodeAdded { proposal_id, .. }
        | Event::NodeChanged { proposal_id, .. }
        | Event::NodeRemoved { proposal_id, .. }
        | Event::KeyReplaced { proposal_id, .. } => Some(*proposal_id),
        _ => None,
    }
}

/// The keys that an event gives to a member.
pub(super) fn registered_keys(event: &Event) -> Option<&MemberKeys> {
    match event {
        Event::KeyRotated(signed) => Some(&signed.content().keys),
        Event::NodeAdded { member, .. } => Some(&member.keys),
        Event::KeyReplaced { keys, .. } => Some(keys),
        _ => None,
    }
}

/// The history as it is written, not verified yet.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(rename = "MemberHistory"))]
#[serde(deny_unknown_fields)]
pub(super) struct History {
    /// Earlier checkpoints that members signed.
    checkpoints: Vec<EarlierCheckpoint>,
    /// The entries that changed the members or their keys.
    entries: Vec<ReceiptEntry>,
}

/// A checkpoint that covers a state record.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct EarlierCheckpoint {
    /// The checkpoint, as a signed note.
    checkpoint: String,
    /// Proves that the receipt's checkpoint extends this one.
    consistency: Vec<Digest>,
    /// The number of the state record.
    entry: u64,
    /// The members and freezes that its state record commits to.
    group: GroupSummary,
}

/// The members of a state record, and a checkpoint that covers it. Its signatures are not verified yet.
pub(super) struct RecordedGroup {
    pub(super) entry: u64,
    pub(super) members: Vec<HeadSigner>,
    pub(super) checkpoint: Checkpoint,
}

/// A history whose hashes and proofs are verified.
pub(super) struct ProvenHistory {
    /// In the order of the ledger.
    pub(super) entries: Vec<Entry>,
    /// By the number of the state record.
    pub(super) groups: BTreeMap<u64, RecordedGroup>,
}

impl History {
    pub(super) const fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Verifies that all entries and earlier checkpoints belong to the history that `last` covers.
    pub(super) fn prove(&self, last: &Checkpoint) -> Result<ProvenHistory, ReceiptFileError> {
        let entries = read_entries(&self.entries, last)?;
        if !entries.is_sorted_by(|one, next| one.seq < next.seq) {
            return Err(ReceiptFileError::History("its entries are out of order"));
        }
        let mut groups = BTreeMap::new();
        for earlier in &self.checkpoints {
            let group = earlier.prove(&entries, last)?;
            if groups.insert(group.entry, group).is_some() {
                return Err(ReceiptFileError::History(
                    "a state entry has two checkpoints",
                ));
            }
        }
        Ok(ProvenHistory { entries, groups })
    }

    /// Collects the changes of members up to `last`, and the checkpoints in `kept` that belong to this history. The
    /// caller has verified the ledger, so `verifier` only checks the checkpoints.
    pub(super) fn create(
        source: ReplaySource<'_>,
        last: &Checkpoint,
        kept: &[Checkpoint],
        verifier: &dyn SignatureVerifier,
    ) -> Result<Self, SelectError> {
        let size = last.head().tree.size;
        let (mut lines, mut replay) = source.start(&UncheckedSignatures);
        let mut selection = HistorySelection::default();
        let mut leaves = Vec::new();
        let mut candidates = Vec::new();

        while replay.head().seq < size
            && let Some(line) = lines.next_line()?
            && line.ending == LineEnding::LineFeed
        {
            let entry = replay.entry(line.bytes)?;
            let state = replay.state().ok_or(SelectError::OtherHistory)?;
            leaves.push(LeafHash::of_entry(&entry.hash));
            selection.take(&entry, line.bytes, state);
            let Some(record) = &selection.record else {
                continue;
            };
            for checkpoint in kept {
                if checkpoint.head().tree.size == entry.seq
                    && entry.seq < size
                    && checkpoint.head().origin.ledger == state.ledger
                {
                    let checkpoint = valid_signatures(checkpoint, &record.group, verifier);
                    candidates.extend(checkpoint.map(|checkpoint| (record.clone(), checkpoint)));
                }
            }
        }

        let tree = WholeTree::over(leaves.iter().copied());
        if tree.tree_root() != last.head().tree {
            return Err(SelectError::OtherHistory);
        }

        // Of several checkpoints for one state record, the one with the most signatures is inserted last.
        candidates.sort_by_key(|(_, checkpoint)| checkpoint.note().signatures().len());
        let mut checkpoints = BTreeMap::new();
        for (record, checkpoint) in candidates {
            // A failover may have dropped the history that it covers.
            let Some(consistency) =
                consistency(&checkpoint.head().tree, &leaves, &last.head().tree)
            else {
                continue;
            };
            selection.lines.insert(record.seq, record.line);
            let earlier = EarlierCheckpoint {
                checkpoint: checkpoint.to_string(),
                consistency,
                entry: record.seq,
                group: record.group,
            };
            checkpoints.insert(record.seq, earlier);
        }

        let entries = selection.lines.into_iter().map(|(seq, line)| {
            let proof = tree.prove(seq - 1).map_err(|_| SelectError::OtherHistory)?;
            let path = proof.path().to_vec();
            Ok(ReceiptEntry { line, path })
        });
        Ok(Self {
            checkpoints: checkpoints.into_values().collect(),
            entries: entries.collect::<Result<_, SelectError>>()?,
        })
    }
}

impl EarlierCheckpoint {
    fn prove(
        &self,
        entries: &[Entry],
        last: &Checkpoint,
    ) -> Result<RecordedGroup, ReceiptFileError> {
        let checkpoint = Checkpoint::parse(self.checkpoint.as_bytes())?;
        let (older, newer) = (checkpoint.head(), last.head());
        let proof =
            ConsistencyProof::new(older.tree.size, newer.tree.size, self.consistency.clone());
        if older.origin.ledger != newer.origin.ledger
            || !proof.is_ok_and(|proof| proof.proves(&older.tree, &newer.tree))
        {
            return Err(ReceiptFileError::History(
                "an earlier checkpoint is of another history",
            ));
        }

        let found = entries.binary_search_by_key(&self.entry, |entry| entry.seq);
        let event = found.ok().map(|index| &entries[index].event);
        let is_recorded = matches!(event, Some(Event::StateRecorded(record)) if record.group == self.group.hash());
        if !is_recorded || self.entry > older.tree.size {
            return Err(ReceiptFileError::History(
                "an earlier checkpoint does not cover a state entry of its members",
            ));
        }

        Ok(RecordedGroup {
            entry: self.entry,
            members: self.group.members.clone(),
            checkpoint,
        })
    }
}

/// The lines that a verifier needs, gathered in one pass over the ledger.
#[derive(Default)]
struct HistorySelection {
    /// By entry number.
    lines: BTreeMap<u64, String>,
    /// The proposals that would change the signers, until they take effect.
    votes: BTreeMap<ProposalId, Vote>,
    /// Whether such a proposal has taken effect. Until then, state records are of no use to a verifier.
    has_decided: bool,
    /// The last state record since the last such decision.
    record: Option<Record>,
}

struct Vote {
    proposal: (u64, String),
    approvals: BTreeMap<NodeId, (u64, String)>,
}

#[derive(Clone)]
struct Record {
    seq: u64,
    line: String,
    group: GroupSummary,
}

impl HistorySelection {
    fn take(&mut self, entry: &Entry, line: &[u8], state: &State) {
        let text = || String::from_utf8_lossy(line).into_owned();
        match (&entry.event, entry.event.proposal()) {
            (Event::ProposalCreated(signed), Some(id))
                if changes_signers(&signed.content().action) =>
            {
                let vote = Vote {
                    proposal: (entry.seq, text()),
                    approvals: BTreeMap::new(),
                };
                self.votes.insert(id, vote);
            }
            (Event::VoteCast(signed), Some(id)) => {
                let ballot = signed.content();
                if let Some(vote) = self.votes.get_mut(&id) {
                    vote.approvals.remove(&ballot.voter);
                    if ballot.decision == Decision::Approve {
                        vote.approvals.insert(ballot.voter, (entry.seq, text()));
                    }
                }
            }
            (Event::KeyRotated(_), _) => {
                self.lines.insert(entry.seq, text());
            }
            (Event::StateRecorded(_), _) if self.has_decided => {
                self.record = Some(Record {
                    seq: entry.seq,
                    line: text(),
                    group: state.group_summary(),
                });
            }
            (event, _) => {
                if let Some(vote) = member_decision(event).and_then(|id| self.votes.remove(&id)) {
                    self.lines.extend([vote.proposal, (entry.seq, text())]);
                    self.lines.extend(vote.approvals.into_values());
                    self.has_decided = true;
                    self.record = None;
                }
            }
        }
    }
}

/// Returns the checkpoint with only the signatures that verify under a state record's keys, or `None` if there are
/// none. The checkpoint may come from another server, and one bad signature would invalidate the whole receipt.
fn valid_signatures(
    checkpoint: &Checkpoint,
    group: &GroupSummary,
    verifier: &dyn SignatureVerifier,
) -> Option<Checkpoint> {
    let head = checkpoint.head();
    let mut valid = Checkpoint::unsigned(*head).ok()?;
    for member in &group.members {
        if let Some(signature) = checkpoint.cosignature_of(member.node, &member.key)
            && head.is_signed_by(&signature, &member.key, verifier)
        {
            valid.sign(&signature, &member.key).ok()?;
        }
    }
    (!valid.note().signatures().is_empty()).then_some(valid)
}

/// The proof that `newer`, the tree over `leaves`, extends `older`; `None` if it does not.
fn consistency(older: &TreeRoot, leaves: &[LeafHash], newer: &TreeRoot) -> Option<Vec<Digest>> {
    let mut prover = ConsistencyProver::new(older.size, newer.size).ok()?;
    for leaf in leaves {
        prover.push(*leaf);
    }
    let proof = prover.finish().ok()?;
    proof.proves(older, newer).then(|| proof.path().to_vec())
}
