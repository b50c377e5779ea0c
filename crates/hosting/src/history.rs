//! Reads entries from the ledger's files, and checks whether one history contains another. Replication, restores and
//! the exchange between peers all use this.

use std::io;
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use althing::chain::line::Line;
use althing::chain::verify::DatedHead;
use althing::internal::proofs::consistency;
use althing::internal::quorum::vouched_at;
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::replay::Replay;
use althing::rules::state::ProposalState;
use althing::rules::statements::{Founder, HostElection};
use althing::storage::LedgerFiles;
use althing::values::merkle::{ConsistencyProof, TreeRoot};
use althing::{Checkpoint, Command, Digest, Entry, Event, Head, NodeId, PublicKey, State};

/// Bytes of lines per request: well below the 1 MiB body limit of the server and of a default nginx.
const CHUNK: usize = 384 << 10;

/// Bytes of lines in one reply to a replica, unless a single batch is longer.
pub(crate) const REPLY_BYTES: usize = 1 << 20;

/// Entries with the proof that the host signed them, for a host that lost them or a peer that lacks them.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
pub struct RestoredEntries {
    /// A checkpoint that the host signed, as a signed note.
    checkpoint: String,
    /// Whole batches after the host's last entry. Empty to ask where that is.
    lines: String,
    /// The consistency proof from the end of `lines` to the checkpoint.
    proof: Vec<Digest>,
}

impl RestoredEntries {
    pub(crate) fn checkpoint(&self) -> Option<Checkpoint> {
        Checkpoint::parse(self.checkpoint.as_bytes()).ok()
    }

    /// One chunk of the batches after entry `after`, with the proof that `signed` covers them. Returns `None` if it
    /// covers no entry after `after`.
    pub(crate) fn covered_by(
        signed: &Checkpoint,
        files: &LedgerFiles,
        after: u64,
        head: u64,
    ) -> Option<Self> {
        let size = signed.head().tree.size;
        let (lines, end) = read_batches(files, after, size, head, CHUNK).ok()?;
        Some(Self {
            checkpoint: signed.to_string(),
            lines: String::from_utf8(lines)
                .ok()
                .filter(|lines| !lines.is_empty())?,
            proof: consistency(files, end, size)
                .map_or_else(Vec::new, |proof| proof.path().to_vec()),
        })
    }

    /// Only the checkpoint, to ask a host how many entries it has.
    pub(crate) fn none_of(signed: &Checkpoint) -> Self {
        Self {
            checkpoint: signed.to_string(),
            lines: String::new(),
            proof: Vec::new(),
        }
    }

    /// The lines and the state that they lead to, if they continue `view` and the host of that state has signed them.
    pub(crate) fn verified(&self, view: &LedgerView) -> Option<(&[u8], Arc<State>)> {
        let lines = Some(self.lines.as_bytes()).filter(|lines| !lines.is_empty())?;
        let checkpoint = self.checkpoint()?;
        let replayed = replay_after(view).finish_with(lines).ok()?;
        let (reached, signed) = (replayed.merkle.tree_root(), checkpoint.head().tree);
        let proof = ConsistencyProof::new(reached.size, signed.size, self.proof.clone());
        let is_covered =
            reached == signed || proof.is_ok_and(|proof| proof.proves(&reached, &signed));
        // The lines may include a change of the host or of its key.
        vouched_at(&checkpoint, &replayed.state, &MlDsaVerifier)?;
        let (origin, state) = (checkpoint.head().origin, replayed.state);
        (is_covered && (origin.ledger, origin.term) == (state.ledger, state.term))
            .then_some((lines, state))
    }
}

/// A point that the ledger is known to have reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(rename = "SeenPoint"))]
pub(crate) struct Seen {
    /// The number of failovers up to that point.
    pub(crate) term: u64,
    /// The number of entries at that point.
    pub(crate) entries: u64,
    /// The hash at that point.
    pub(crate) hash: SeenHash,
}

/// The hash that identifies a point in the ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum SeenHash {
    LastEntry(Digest),
    /// A signing journal stores only Merkle roots.
    MerkleRoot(Digest),
}

impl Seen {
    /// Returns whether the ledger contains this point. Comparing sizes is not enough: after a failover or a fork, a
    /// ledger can reach the same size with different entries.
    pub(crate) fn is_in(self, view: &LedgerView, dir: &Path) -> bool {
        let files = LedgerFiles::of_dir(dir);
        let size = self.entries;
        match self.hash {
            SeenHash::LastEntry(hash) => has_entry(view, &files, Head { seq: size, hash }),
            SeenHash::MerkleRoot(root) => {
                contains(view, &files, TreeRoot { size, root }).unwrap_or(false)
            }
        }
    }
}

/// Returns whether the history in `files`, which ends at `view`, starts with `tree`.
pub(crate) fn contains(view: &LedgerView, files: &LedgerFiles, tree: TreeRoot) -> io::Result<bool> {
    if tree.size >= view.head.seq {
        return Ok(view.merkle.tree_root() == tree);
    }
    Ok(view.root_at(files, tree.size)? == tree)
}

/// Returns whether the history in `files`, which ends at `view`, has this entry.
pub(crate) fn has_entry(view: &LedgerView, files: &LedgerFiles, wanted: Head) -> bool {
    let is_earlier = || {
        wanted.seq < view.head.seq
            && entry(files, wanted.seq).is_some_and(|found| found.head() == wanted)
    };
    wanted == view.head || wanted == Head::GENESIS || is_earlier()
}

pub(crate) fn entry(files: &LedgerFiles, seq: u64) -> Option<Entry> {
    let (_, raw) = files.find(seq).ok()??;
    decode(&raw).ok()
}

fn decode(raw: &[u8]) -> io::Result<Entry> {
    let line = Line::decode(raw).map_err(io::Error::other)?;
    Entry::read(&line).map_err(io::Error::other)
}

/// Finds the entry after entry `known` that records `command`, and returns it with the entries of its effects.
pub(crate) fn entries_of(files: &LedgerFiles, command: &Command, known: u64) -> Vec<Entry> {
    let records = |entry: &Entry| Command::that_causes(&entry.event).as_ref() == Some(command);
    let later = (known.saturating_add(1)..).map_while(|seq| entry(files, seq));
    let mut later = later.skip_while(|entry| !records(entry));
    let Some(first) = later.next() else {
        return Vec::new();
    };
    let at = first.timestamp;
    let effects = later.take_while(|entry| !entry.event.is_cause() && entry.timestamp == at);
    [first].into_iter().chain(effects).collect()
}

pub(crate) fn tip(view: &LedgerView) -> DatedHead {
    DatedHead {
        head: view.head,
        timestamp: Some(view.state.now),
    }
}

/// A replay, in memory, of lines that continue `view`.
pub(crate) fn replay_after(view: &LedgerView) -> Replay<'static> {
    let (state, merkle) = (Arc::clone(&view.state), view.merkle.clone());
    Replay::after(&MlDsaVerifier, state, merkle, tip(view), 0)
}

/// Reads whole batches after entry `after` of a ledger that ends at `head`, until they include entry `until` or fill
/// `limit` bytes. Returns them with the number of their last entry.
pub(crate) fn read_batches(
    files: &LedgerFiles,
    after: u64,
    until: u64,
    head: u64,
    limit: usize,
) -> io::Result<(Vec<u8>, u64)> {
    let (mut lines, mut last) = (Vec::new(), after);
    if after >= until {
        return Ok((lines, last));
    }

    for raw in files.range(after + 1, head)? {
        let raw = raw?;
        let ends_batch = Line::decode(&raw)
            .map_err(io::Error::other)?
            .batch
            .is_last();

        lines.extend(raw);
        lines.push(b'\n');
        last += 1;
        if ends_batch && (last >= until || lines.len() >= limit) {
            break;
        }
    }
    Ok((lines, last))
}

/// The election that began the term of the entry `head`; `None` in the first term.
pub(crate) fn last_election(files: &LedgerFiles, head: u64) -> io::Result<Option<HostElection>> {
    let mut last = None;
    for raw in files.range(1, head)? {
        let raw = raw?;
        let line = Line::decode(&raw).map_err(io::Error::other)?;
        if line.operation == "host_changed"
            && let Event::HostChanged(election) = decode(&raw)?.event
        {
            last = Some(*election);
        }
    }
    Ok(last)
}

/// The end of the batch that began the term of the entry `head`; `None` in the first term.
pub(crate) fn start_of_term(files: &LedgerFiles, head: u64) -> io::Result<Option<Head>> {
    let mut start = None;
    let mut is_in_batch = false;
    for raw in files.range(1, head)? {
        let raw = raw?;
        let line = Line::decode(&raw).map_err(io::Error::other)?;
        is_in_batch |= line.operation == "host_changed";
        if is_in_batch && line.batch.is_last() {
            is_in_batch = false;
            start = Some(Head {
                seq: line.seq,
                hash: line.entry_hash,
            });
        }
    }
    Ok(start)
}

/// Every key with which `member` has signed heads, up to the entry `head`.
pub(crate) fn head_keys_of(
    member: NodeId,
    files: &LedgerFiles,
    head: u64,
) -> io::Result<Vec<PublicKey>> {
    let mut found = Vec::new();
    for raw in files.range(1, head)? {
        let entry = decode(&raw?)?;
        let keys = match &entry.event {
            Event::LedgerCreated(genesis) => {
                let founders = genesis.statement.content().founders.iter();
                let own = founders.filter(|founder| founder.node() == member);
                found.extend(
                    own.map(|it| it.machine_key.as_ref().unwrap_or(&it.voting_key).clone()),
                );
                continue;
            }
            Event::NodeAdded { member, .. } => &member.keys,
            Event::KeyRotated(rotation) => &rotation.content().keys,
            Event::KeyReplaced { keys, .. } => keys,
            _ => continue,
        };

        if keys.node == member {
            found.push(
                keys.machine_key
                    .as_ref()
                    .unwrap_or(&keys.voting_key)
                    .clone(),
            );
        }
    }
    Ok(found)
}

/// Finds the entry, up to `head`, that replaced `key` as the key with which a member signs heads.
pub(crate) fn rotation_of(
    key: &PublicKey,
    files: &LedgerFiles,
    head: u64,
) -> io::Result<Option<u64>> {
    let signs_heads =
        |machine: &Option<PublicKey>, voting: &PublicKey| machine.as_ref().unwrap_or(voting) == key;
    let mut owner = None;
    for raw in files.range(1, head)? {
        let entry = decode(&raw?)?;
        let keys = match &entry.event {
            Event::LedgerCreated(genesis) => {
                let mut founders = genesis.statement.content().founders.iter();
                let founder = founders.find(|it| signs_heads(&it.machine_key, &it.voting_key));
                owner = founder.map(Founder::node);
                continue;
            }
            Event::NodeAdded { member, .. } => &member.keys,
            Event::KeyRotated(rotation) => &rotation.content().keys,
            Event::KeyReplaced { keys, .. } => keys,
            _ => continue,
        };

        if owner == Some(keys.node) {
            return Ok(Some(entry.seq));
        }
        if signs_heads(&keys.machine_key, &keys.voting_key) {
            owner = Some(keys.node);
        }
    }
    Ok(None)
}

/// The signed proposal and ballots of a recorded vote.
pub(crate) fn recorded_statements(vote: &ProposalState, files: &LedgerFiles) -> Vec<Command> {
    let proposal = entry(files, vote.entry).and_then(|entry| Command::that_causes(&entry.event));
    let ballots = vote
        .electorate
        .values()
        .filter_map(|elector| elector.vote.as_ref());
    let ballots = ballots
        .filter(|cast| !cast.is_contradicted)
        .map(|cast| Command::Vote(cast.signed()));
    proposal.into_iter().chain(ballots).collect()
}
