//! Merkle trees over the entries of a ledger's files.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::ops::Range;

use super::LedgerView;
use crate::chain::line::Line;
use crate::storage::LedgerFiles;
use crate::storage::backend::Storage;
use crate::values::digest::Digest;
use crate::values::merkle::{
    BLOCK_LEAVES, ConsistencyProof, InclusionProof, LeafHash, MerkleAccumulator, TreeRoot,
    consistency_subtrees, inclusion_subtrees,
};

/// Returns the Merkle leaves of the first `size` entries, which the ledger must have.
///
/// # Errors
/// If they can't be read, or one was changed.
pub fn leaves<S: Storage>(files: &LedgerFiles<S>, size: u64) -> io::Result<Vec<LeafHash>> {
    leaves_in(files, 0..size)
}

fn leaves_in<S: Storage>(files: &LedgerFiles<S>, range: Range<u64>) -> io::Result<Vec<LeafHash>> {
    let leaves = files.range(range.start + 1, range.end)?.map(|raw| {
        let raw = raw?;
        // Parsing the data is unnecessary: the hash covers it, and it was verified when the entry was replayed.
        let line = Line::decode_envelope(&raw).ok().filter(Line::hash_matches);
        let line = line.ok_or_else(|| io::Error::other("a line was changed"))?;
        Ok(LeafHash::of_entry(&line.entry_hash))
    });
    leaves.collect()
}

/// The root over the first `size` entries.
///
/// # Errors
/// As [`leaves`].
pub fn root_at<S: Storage>(files: &LedgerFiles<S>, size: u64) -> io::Result<TreeRoot> {
    Tree::new(files, &[], size).tree_root()
}

/// Returns the proof that the first `to` entries extend the first `from`; `None` if the ledger has too few entries, or
/// they can't be read.
#[must_use]
pub fn consistency<S: Storage>(
    files: &LedgerFiles<S>,
    from: u64,
    to: u64,
) -> Option<ConsistencyProof> {
    Tree::new(files, &[], to).consistency(from)
}

#[doc(hidden)]
impl LedgerView {
    /// As [`root_at`], for this view's files. It reads only the last few of those entries.
    pub fn root_at<S: Storage>(&self, files: &LedgerFiles<S>, size: u64) -> io::Result<TreeRoot> {
        Tree::new(files, self.merkle.blocks(), size).tree_root()
    }

    /// Proves that the leaf at `index` is in the tree of the first `size` entries. It reads only the entries near those
    /// two. Returns `None` if there is no such leaf, or they can't be read.
    #[must_use]
    pub fn inclusion<S: Storage>(
        &self,
        files: &LedgerFiles<S>,
        index: u64,
        size: u64,
    ) -> Option<InclusionProof> {
        let subtrees = inclusion_subtrees(index, size).ok()?;
        let path = Tree::new(files, self.merkle.blocks(), size).roots(subtrees)?;
        InclusionProof::new(index, size, path).ok()
    }

    /// As [`consistency`], for this view's files. It reads only the entries near `from` and `to`.
    #[must_use]
    pub fn consistency<S: Storage>(
        &self,
        files: &LedgerFiles<S>,
        from: u64,
        to: u64,
    ) -> Option<ConsistencyProof> {
        Tree::new(files, self.merkle.blocks(), to).consistency(from)
    }
}

/// The Merkle tree over a ledger's first `size` entries. A block of leaves is read from the files only if its root is
/// not in `known`, or only part of it is needed.
struct Tree<'a, S: Storage> {
    files: &'a LedgerFiles<S>,
    known: &'a [Digest],
    size: u64,
    /// The leaves of the blocks that were read, by the index of each block's first leaf.
    read: BTreeMap<u64, Vec<LeafHash>>,
}

impl<'a, S: Storage> Tree<'a, S> {
    const fn new(files: &'a LedgerFiles<S>, known: &'a [Digest], size: u64) -> Self {
        Self {
            files,
            known,
            size,
            read: BTreeMap::new(),
        }
    }

    fn tree_root(mut self) -> io::Result<TreeRoot> {
        let size = self.size;
        let root = self.root(0..size)?;
        Ok(TreeRoot { size, root })
    }

    fn consistency(mut self, from: u64) -> Option<ConsistencyProof> {
        let path = self.roots(consistency_subtrees(from, self.size).ok()?)?;
        ConsistencyProof::new(from, self.size, path).ok()
    }

    fn roots(&mut self, subtrees: Vec<Range<u64>>) -> Option<Vec<Digest>> {
        let subtrees = subtrees.into_iter();
        subtrees.map(|subtree| self.root(subtree).ok()).collect()
    }

    /// Returns a subtree's root. A subtree either lies within one block or starts at a block boundary, so its root can
    /// be computed from the roots of its parts in each block.
    fn root(&mut self, subtree: Range<u64>) -> io::Result<Digest> {
        let mut parts = MerkleAccumulator::new();
        for start in subtree.clone().step_by(BLOCK_LEAVES as usize) {
            let end = subtree.end.min(start.saturating_add(BLOCK_LEAVES));
            parts.push_leaf(LeafHash::from_digest(self.root_in_block(start..end)?));
        }
        Ok(parts.root())
    }

    fn root_in_block(&mut self, part: Range<u64>) -> io::Result<Digest> {
        let length = part.end - part.start;
        let index = usize::try_from(part.start / BLOCK_LEAVES).ok();
        if length == BLOCK_LEAVES
            && let Some(root) = index.and_then(|index| self.known.get(index))
        {
            return Ok(*root);
        }

        let skipped = part.start % BLOCK_LEAVES;
        let first = part.start - skipped;
        let block = first..self.size.min(first.saturating_add(BLOCK_LEAVES));
        let leaves = match self.read.entry(first) {
            Entry::Occupied(leaves) => leaves.into_mut(),
            Entry::Vacant(place) => place.insert(leaves_in(self.files, block)?),
        };

        let mut tree = MerkleAccumulator::new();
        for leaf in leaves.iter().skip(skipped as usize).take(length as usize) {
            tree.push_leaf(*leaf);
        }
        Ok(tree.root())
    }
}
