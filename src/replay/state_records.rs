//! Computes the state records of one replay without hashing every grant for each of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::rules::State;
use crate::rules::grants::Grants;
use crate::rules::record::{GroupSummary, HeldGrant, StateRecord};
use crate::values::digest::Digest;
use crate::values::id::GrantId;
use crate::values::merkle::{LeafHash, MerkleAccumulator};
use crate::values::time::Timestamp;

/// The tree of grants at the last state record.
#[derive(Default)]
pub(super) struct RecordCache {
    /// The grants that the tree was built from. Holding a reference forces the next change to clone them, so comparing
    /// pointers is enough to detect a change.
    grants: Option<Arc<Grants>>,
    next_expiry: Option<Timestamp>,
    /// The ids of the grants in the tree, in order.
    ids: Vec<GrantId>,
    /// A grant's leaf never changes.
    leaves: BTreeMap<GrantId, LeafHash>,
    tree: MerkleAccumulator,
    /// The members seldom change, and encoding their keys takes longer than replaying a vote.
    group: Option<(GroupSummary, Digest)>,
}

impl RecordCache {
    /// Returns the same as [`State::record`]. `state` must be a successor of the state in the previous call.
    pub(super) fn record(&mut self, state: &State) -> StateRecord {
        let is_same = |known: &Arc<Grants>| Arc::ptr_eq(known, &state.grants);
        let has_expired = self.next_expiry.is_some_and(|expiry| expiry <= state.now);
        if has_expired || !self.grants.as_ref().is_some_and(is_same) {
            self.update(state);
        }
        StateRecord {
            grants: self.tree.root(),
            grants_count: self.tree.size(),
            group: self.group_hash(state.group_summary()),
        }
    }

    /// Lets go of the last state's grants, and of the leaves of the grants that have ended.
    pub(super) fn shrink(&mut self) {
        self.grants = None;
        let held = BTreeSet::from_iter(&self.ids);
        self.leaves.retain(|id, _| held.contains(id));
    }

    fn group_hash(&mut self, group: GroupSummary) -> Digest {
        if let Some((known, hash)) = &self.group
            && *known == group
        {
            return *hash;
        }
        let hash = group.hash();
        self.group = Some((group, hash));
        hash
    }

    fn update(&mut self, state: &State) {
        let held = state.grants.ending_after(state.now);
        let ids: Vec<GrantId> = held.iter().map(|(id, _)| *id).collect();
        // The tree can only be appended to, so it is rebuilt if a grant has ended.
        if !ids.starts_with(&self.ids) {
            self.ids.clear();
            self.tree = MerkleAccumulator::new();
        }
        for (id, grant) in &held[self.ids.len()..] {
            let leaf = self.leaves.entry(*id);
            let leaf = leaf.or_insert_with(|| HeldGrant::new(*id, grant).leaf());
            self.tree.push_leaf(*leaf);
        }
        self.ids = ids;
        self.next_expiry = held.iter().filter_map(|(_, grant)| grant.expires_at).min();
        self.grants = Some(Arc::clone(&state.grants));
    }
}
