//! Checks records against the anchor that their member signed into the ledger.
//!
//! Records do not say whose they are, and a truncated log matches no anchor. So verification
//! remembers the roots that it returned; an anchor over one of them identifies the log.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::book::records_dir;
use super::disk;
use super::search::has_any;
use crate::chain::line::Line;
use crate::chain::lines::LineReader;
use crate::records::{RecordAudit, RecordsError};
use crate::rules::state::State;
use crate::rules::statements::RecordsAnchor;
use crate::storage::LedgerReader;
use crate::storage::side_files::RESTORE;
use crate::values::digest::Digest;
use crate::values::merkle::{MerkleAccumulator, peak_sizes};
use crate::values::time::Timestamp;

pub(crate) const FILE: &str = "anchor.json";
const OPERATION: &str = "records_anchored";
const MAX_ROOTS: usize = 64;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct AnchorMemory {
    anchor: Option<RecordsAnchor>,
    roots: Vec<Digest>,
    /// The hash of the last record under each of those roots.
    #[serde(default)]
    last_hashes: BTreeMap<Digest, Digest>,
    /// The number of old records that a deletion record was found to account for.
    #[serde(default)]
    pruned: u64,
    /// The Merkle peaks under the anchored root and under the newest one. Earlier releases drop this field and those
    /// below.
    #[serde(default)]
    peaks: BTreeMap<Digest, Vec<Digest>>,
    /// The date of the first anchor that was extended without a full pass, unless there has been one since.
    #[serde(default)]
    resumed_since: Option<Timestamp>,
    /// The number of anchored records that the last full pass found to be lost in restores.
    #[serde(default)]
    lost: u64,
}

impl AnchorMemory {
    /// Returns an empty memory if the file is lost, which weakens verification only for callers that don't name the
    /// member.
    pub(crate) fn load(ledger: &Path) -> Self {
        disk::load(&records_dir(ledger).join(FILE), RESTORE)
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    /// Returns the latest anchor that is known to be about this log.
    pub(crate) fn latest<'a>(
        &self,
        state: &'a State,
        matching: &[RecordsAnchor],
    ) -> Option<&'a RecordsAnchor> {
        let anchors = state.records.values().flat_map(BTreeMap::values);
        let own = anchors.filter(|anchor| {
            let is_same_log =
                |known: &RecordsAnchor| known.node == anchor.node && known.log == anchor.log;
            // Roots are public once anchored. Another member must not claim this log by repeating one.
            let is_same_member = self
                .anchor
                .as_ref()
                .is_none_or(|known| known.node == anchor.node);
            self.anchor.as_ref().is_some_and(is_same_log)
                || is_same_member
                    && (self.roots.contains(&anchor.root) || matching.contains(anchor))
        });

        let member = own.clone().min_by_key(|anchor| anchor.anchored_at)?.node;
        own.filter(|anchor| anchor.node == member)
            .max_by_key(|anchor| (anchor.anchored_at, anchor.size))
    }

    /// Returns the hash of the last record that `anchor` covers, if it was made from a verification here.
    pub(crate) fn last_hash_of(&self, anchor: &RecordsAnchor) -> Option<Digest> {
        self.last_hashes.get(&anchor.root).copied()
    }

    /// Returns the tree of the records that `anchor` covers, if the remembered peaks hash to its root.
    pub(crate) fn tree_of(&self, anchor: &RecordsAnchor) -> Option<MerkleAccumulator> {
        let peaks = self.peaks.get(&anchor.root)?.iter().copied();
        let tree = MerkleAccumulator::from_peaks(peaks.zip(peak_sizes(anchor.size)));
        (tree.size() == anchor.size && tree.root() == anchor.root).then_some(tree)
    }

    pub(crate) const fn resumed_since(&self) -> Option<Timestamp> {
        self.resumed_since
    }

    pub(crate) const fn pruned(&self) -> u64 {
        self.pruned
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.lost
    }

    pub(crate) fn remember_pruned(ledger: &Path, pruned: u64) {
        let latest = Self::load(ledger);
        Self { pruned, ..latest }.save(ledger);
    }

    fn save(&self, ledger: &Path) {
        // The directory may be read-only, and verification must work there too.
        let _ = disk::save(&records_dir(ledger).join(FILE), self);
    }

    /// Remembers a successful full pass, unless the directory is read-only.
    pub(crate) fn update(self, ledger: &Path, state: &State, audit: &RecordAudit) {
        let verified = &audit.verified;
        let mut next = self.clone();
        next.anchor = self
            .latest(state, &verified.anchors)
            .cloned()
            .or(next.anchor);
        next.add_root(&audit.merkle, verified.head.hash);
        next.pruned = verified.deleted;
        next.resumed_since = None;
        next.lost = audit.completeness.lost;
        if next != self {
            next.save(ledger);
        }
    }

    /// Remembers that `tree` extends `anchor`, and that the records under the anchor were not read again.
    pub(crate) fn remember_resumed(
        ledger: &Path,
        anchor: &RecordsAnchor,
        tree: &MerkleAccumulator,
        last_hash: Digest,
    ) {
        let mut memory = Self::load(ledger);
        memory.anchor = Some(anchor.clone());
        memory.add_root(tree, last_hash);
        memory.resumed_since.get_or_insert(anchor.anchored_at);
        memory.save(ledger);
    }

    fn add_root(&mut self, tree: &MerkleAccumulator, last_hash: Digest) {
        let newest = tree.root();
        if !self.roots.contains(&newest) {
            self.roots.insert(0, newest);
            self.roots.truncate(MAX_ROOTS);
        }

        let anchored = self.anchor.as_ref().map(|anchor| anchor.root);
        self.last_hashes.insert(newest, last_hash);
        self.last_hashes
            .retain(|root, _| self.roots.contains(root) || anchored == Some(*root));
        self.peaks.retain(|root, _| anchored == Some(*root));
        self.peaks
            .insert(newest, tree.peaks().map(|(peak, _)| peak).collect());
    }
}

/// Returns the anchors in a ledger directory that later ones have replaced in `state`.
///
/// The rules can't check that an anchor extends the one before it. Without these, a member could rewrite old records
/// and anchor them again.
pub(crate) fn earlier(ledger: &Path, state: &State) -> Result<Vec<RecordsAnchor>, RecordsError> {
    #[derive(Deserialize)]
    struct Data {
        statement: RecordsAnchor,
    }

    let mut anchors = Vec::new();
    if state.records.is_empty() {
        return Ok(anchors);
    }
    // The directory of another machine's log may hold only records.
    let Ok(files) = LedgerReader::open_last_file(ledger) else {
        return Ok(anchors);
    };

    let may_be_anchor = has_any(&[OPERATION]);
    let mut lines = LineReader::new(files.reader());
    while let Some(raw) = lines.next_line()? {
        if may_be_anchor(raw.bytes)
            && let Ok(line) = Line::decode_envelope(raw.bytes)
            && line.operation == OPERATION
            && let Ok(Data { statement }) = serde_json::from_str(line.data)
            && statement.ledger == state.ledger
            && let Some(logs) = state.records.get(&statement.node)
            && logs
                .get(&statement.log)
                .is_some_and(|latest| latest.size > statement.size)
        {
            anchors.push(statement);
        }
    }
    Ok(anchors)
}
