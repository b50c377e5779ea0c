//! The Merkle tree of RFC 6962: roots, and proofs that anyone can check (CKPT-1).
//!
//! Althing uses two such trees. In the ledger's tree, each leaf is the 32 raw bytes of an `entry_hash`, and line `seq`
//! has index `seq − 1`. In the tree of live grants, each leaf is canonical JSON.
//!
//! It is implemented here because it has to be pure, never panic, check a proof's length before hashing, and build
//! proofs in one pass without holding the leaves in memory.

pub(crate) mod proof;
pub(crate) mod whole;

use std::sync::Arc;

use super::digest::Digest;

pub use proof::{ConsistencyProof, InclusionProof, ProofError, ProofSide};
pub(crate) use proof::{ConsistencyProver, InclusionProver};
pub(crate) use proof::{consistency_subtrees, inclusion_subtrees};
pub(crate) use whole::WholeTree;

/// The most leaves that a tree may have: as large as any integer that JSON carries exactly.
pub const MAX_SIZE: u64 = super::MAX_INTEGER;

/// The hash of a leaf, as a distinct type from its data and from inner nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeafHash(Digest);

impl LeafHash {
    /// The hash of a leaf with these data: `SHA-256(0x00 ‖ data)`.
    #[must_use]
    pub fn of(data: &[u8]) -> Self {
        Self(Digest::of(&[&[0x00], data].concat()))
    }

    /// The hash of the leaf of a line: its data are the 32 raw bytes of the line's hash (CKPT-1).
    #[must_use]
    pub fn of_entry(entry_hash: &Digest) -> Self {
        let mut bytes = [0x00; 33];
        bytes[1..].copy_from_slice(entry_hash.as_bytes());
        Self(Digest::of(&bytes))
    }

    /// Wraps thirty-two bytes that are already the hash of a leaf.
    #[must_use]
    pub const fn from_digest(digest: Digest) -> Self {
        Self(digest)
    }

    /// The hash.
    #[must_use]
    pub const fn digest(&self) -> &Digest {
        &self.0
    }
}

/// A tree's size and root. Both must come from the same trusted source, because a proof does not authenticate the size
/// (CKPT-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TreeRoot {
    /// Number of leaves.
    pub size: u64,
    /// The root over them.
    pub root: Digest,
}

/// Computes a tree's root incrementally, in logarithmic space.
///
/// It stores the roots of the perfect subtrees, one for each bit that is set in the size, largest first.
#[derive(Debug, Clone, Default)]
pub struct MerkleAccumulator {
    peaks: Vec<Digest>,
    size: u64,
    /// A ledger's tree also keeps the root of each block, so that a proof needs few of the leaves.
    blocks: Option<Arc<Vec<Digest>>>,
}

/// The number of leaves in a block.
pub(crate) const BLOCK_LEAVES: u64 = 256;

impl PartialEq for MerkleAccumulator {
    fn eq(&self, other: &Self) -> bool {
        self.size == other.size && self.peaks == other.peaks
    }
}

impl Eq for MerkleAccumulator {}

impl MerkleAccumulator {
    /// The empty tree.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Keeps the roots of blocks from now on. `earlier` has those of the complete blocks so far.
    pub(crate) fn with_blocks(mut self, earlier: Vec<Digest>) -> Self {
        self.blocks = Some(Arc::new(earlier));
        self
    }

    /// The roots of the complete blocks, in order. Empty unless [`with_blocks`](Self::with_blocks) was used.
    pub(crate) fn blocks(&self) -> &[Digest] {
        self.blocks.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Appends the leaf of a line.
    pub fn push(&mut self, entry_hash: &Digest) {
        self.push_leaf(LeafHash::of_entry(entry_hash));
    }

    /// Appends a leaf.
    pub fn push_leaf(&mut self, leaf: LeafHash) {
        let mut node = leaf.0;
        // As with a carry in binary addition, each trailing 1 bit of the size is a peak to merge with.
        for height in 1..=self.size.trailing_ones() {
            if let Some(left) = self.peaks.pop() {
                node = node_hash(&left, &node);
            }
            if height == BLOCK_LEAVES.ilog2()
                && let Some(blocks) = &mut self.blocks
                && blocks.len() as u64 == self.size / BLOCK_LEAVES
            {
                Arc::make_mut(blocks).push(node);
            }
        }
        self.peaks.push(node);
        self.size += 1;
    }

    /// Appends a perfect subtree by its root. It must be no larger than the tree's last peak.
    pub fn push_subtree(&mut self, root: Digest, leaves: u64) {
        self.peaks.push(root);
        self.size += leaves;
    }

    /// The roots of the perfect subtrees that make up the tree, each with its number of leaves, the largest first.
    pub fn peaks(&self) -> impl Iterator<Item = (Digest, u64)> {
        self.peaks.iter().copied().zip(peak_sizes(self.size))
    }

    /// Rebuilds the accumulator from its peaks.
    pub fn from_peaks(peaks: impl IntoIterator<Item = (Digest, u64)>) -> Self {
        let mut tree = Self::new();
        for (root, leaves) in peaks {
            tree.push_subtree(root, leaves);
        }
        tree
    }

    /// The root over all leaves so far; SHA-256 of nothing for the empty tree.
    #[must_use]
    pub fn root(&self) -> Digest {
        (self.peaks.iter().rev().copied())
            .reduce(|right, left| node_hash(&left, &right))
            .unwrap_or_else(|| Digest::of(b""))
    }

    /// The root with the size that it is for.
    #[must_use]
    pub fn tree_root(&self) -> TreeRoot {
        TreeRoot {
            size: self.size,
            root: self.root(),
        }
    }

    /// Returns how many leaves there are.
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.size
    }
}

/// The numbers of leaves of the perfect subtrees that make up a tree, the largest first.
pub(crate) fn peak_sizes(leaves: u64) -> impl Iterator<Item = u64> {
    let sizes = (0..u64::BITS).rev().map(|digit| 1 << digit);
    sizes.filter(move |size| leaves & size > 0)
}

/// The hash of an inner node: `SHA-256(0x01 ‖ left ‖ right)`.
#[must_use]
pub fn node_hash(left: &Digest, right: &Digest) -> Digest {
    let mut bytes = [0x01; 65];
    bytes[1..33].copy_from_slice(left.as_bytes());
    bytes[33..].copy_from_slice(right.as_bytes());
    Digest::of(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry_hash(number: u64) -> Digest {
        Digest::of(&number.to_be_bytes())
    }

    /// `MTH(D[n])` of RFC 6962, section 2.1, word for word.
    fn naive(leaves: &[Digest]) -> Digest {
        match leaves {
            [] => Digest::of(b""),
            [leaf] => *LeafHash::of_entry(leaf).digest(),
            _ => {
                let split = leaves.len().next_power_of_two() / 2;
                let (left, right) = leaves.split_at(split);
                node_hash(&naive(left), &naive(right))
            }
        }
    }

    #[test]
    fn the_root_is_the_recursive_definition_at_every_size() {
        let leaves: Vec<_> = (0..130).map(entry_hash).collect();
        let mut tree = MerkleAccumulator::new();
        for size in 0..leaves.len() {
            assert_eq!(tree.root(), naive(&leaves[..size]), "{size}");
            assert_eq!(tree.size(), size as u64);
            tree.push(&leaves[size]);
        }
    }
}
