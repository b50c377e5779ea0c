//! Checks records against the anchor that their member signed into the ledger.
//!
//! Records do not say whose they are, and a truncated log matches no anchor. So verification
//! remembers the roots that it returned; an anchor over one of them identifies the log.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::book::records_dir;
use super::disk;
use crate::records::VerifiedRecords;
use crate::rules::state::State;
use crate::rules::statements::RecordsAnchor;
use crate::values::digest::Digest;

const FILE: &str = "anchor.json";
const MAX_ROOTS: usize = 64;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct AnchorMemory {
    anchor: Option<RecordsAnchor>,
    roots: Vec<Digest>,
}

impl AnchorMemory {
    /// Returns an empty memory if the file is lost, which weakens verification only for callers that don't name the
    /// member.
    pub(crate) fn load(ledger: &Path) -> Self {
        disk::load(&records_dir(ledger).join(FILE))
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

    /// Remembers a successful verification, unless the directory is read-only.
    pub(crate) fn update(self, ledger: &Path, state: &State, verified: &VerifiedRecords) {
        let mut next = self.clone();
        next.anchor = self
            .latest(state, &verified.anchors)
            .cloned()
            .or(next.anchor);
        if !next.roots.contains(&verified.tree.root) {
            next.roots.insert(0, verified.tree.root);
            next.roots.truncate(MAX_ROOTS);
        }
        if next != self {
            let _ = disk::save(&records_dir(ledger).join(FILE), &next);
        }
    }
}
