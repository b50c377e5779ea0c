//! Proofs of inclusion and consistency: RFC 6962, section 2.1; verified as in RFC 9162, section 2.1.
//!
//! The subtrees that make up a proof are computed first, from the sizes alone. A prover then streams the leaves and
//! accumulates only those subtrees.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::{LeafHash, MAX_SIZE, MerkleAccumulator, TreeRoot, node_hash};
use crate::values::digest::Digest;

/// The reason why a proof can't be built.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    /// A tree larger than any ledger.
    #[error("expected a tree of 1 to {MAX_SIZE} leaves, found {found}")]
    Size {
        /// The size found.
        found: u64,
    },
    /// The leaf index is out of range.
    #[error("expected an index below {size}, found {found}")]
    Index {
        /// The size of the tree.
        size: u64,
        /// The index found.
        found: u64,
    },
    /// The older tree is empty or larger than the newer one.
    #[error("expected an older tree of 1 to {to} leaves, found {found}")]
    Order {
        /// The size of the newer tree.
        to: u64,
        /// The size of the older one.
        found: u64,
    },
    /// The proof has the wrong number of hashes for the sizes.
    #[error("expected {expected} hashes, found {found}")]
    Length {
        /// The expected number.
        expected: usize,
        /// Their number.
        found: usize,
    },
    /// The leaves ended before the tree did.
    #[error("expected {expected} leaves, found {found}")]
    Leaves {
        /// The size of the tree.
        expected: u64,
        /// Number of leaves.
        found: u64,
    },
}

/// A proof that a leaf is at a given index of a tree (CKPT-1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "InclusionParts", into = "InclusionParts")]
pub struct InclusionProof {
    index: u64,
    size: u64,
    path: Vec<Digest>,
}

impl InclusionProof {
    /// A proof from its parts; `path` from the leaf's sibling up.
    ///
    /// # Errors
    /// [`ProofError`] if the tree has no such leaf, or the path has the wrong length.
    pub fn new(index: u64, size: u64, path: Vec<Digest>) -> Result<Self, ProofError> {
        check_length(inclusion_subtrees(index, size)?.len(), path.len())?;
        Ok(Self { index, size, path })
    }

    /// The leaf's index, from 0.
    #[must_use]
    pub const fn index(&self) -> u64 {
        self.index
    }

    /// The size of the tree, in leaves.
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.size
    }

    /// The sibling hashes on the path from the leaf to the root, from the leaf up.
    #[must_use]
    pub fn path(&self) -> &[Digest] {
        &self.path
    }

    /// Returns whether this proves that `leaf` is at the index in `tree`.
    #[must_use]
    pub fn proves(&self, leaf: &LeafHash, tree: &TreeRoot) -> bool {
        self.size == tree.size && self.root_from(leaf) == tree.root
    }

    /// Computes the root from `leaf` and the sibling hashes.
    fn root_from(&self, leaf: &LeafHash) -> Digest {
        let up = |node, (side, sibling): (ProofSide, &Digest)| match side {
            ProofSide::Left => node_hash(sibling, &node),
            ProofSide::Right => node_hash(&node, sibling),
        };
        self.way().fold(*leaf.digest(), up)
    }

    /// The sibling hashes from the leaf up, each with its side.
    pub fn way(&self) -> impl Iterator<Item = (ProofSide, &Digest)> {
        let mut walk = PathWalk::new(self.index, self.size - 1);
        self.path.iter().map(move |sibling| (walk.step(), sibling))
    }
}

/// A proof that an older tree is a prefix of a newer one (CKPT-1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "ConsistencyParts", into = "ConsistencyParts")]
pub struct ConsistencyProof {
    from: u64,
    to: u64,
    path: Vec<Digest>,
}

impl ConsistencyProof {
    /// The most hashes that a proof between two sizes can have.
    pub const MAX_PATH: usize = 54;

    /// A proof from its parts, in the order of RFC 6962.
    ///
    /// # Errors
    /// [`ProofError`] if the sizes are out of order, or the path has the wrong length.
    pub fn new(from: u64, to: u64, path: Vec<Digest>) -> Result<Self, ProofError> {
        check_length(consistency_subtrees(from, to)?.len(), path.len())?;
        Ok(Self { from, to, path })
    }

    /// The size of the older tree, in leaves.
    #[must_use]
    pub const fn from(&self) -> u64 {
        self.from
    }

    /// The size of the newer tree, in leaves.
    #[must_use]
    pub const fn to(&self) -> u64 {
        self.to
    }

    /// The hashes, in the order of RFC 6962.
    #[must_use]
    pub fn path(&self) -> &[Digest] {
        &self.path
    }

    /// Returns whether `newer` continues `older`. Sizes must be the proof's own.
    #[must_use]
    pub fn proves(&self, older: &TreeRoot, newer: &TreeRoot) -> bool {
        let sizes_match = (self.from, self.to) == (older.size, newer.size);
        sizes_match && self.roots_from(&older.root) == (older.root, newer.root)
    }

    /// Computes the roots of the older and the newer tree from the path. If the older tree is a complete subtree of the
    /// newer one, the path leaves out its root, and `older` is used.
    fn roots_from(&self, older: &Digest) -> (Digest, Digest) {
        let (mut path, mut walk) = (self.path.iter(), PathWalk::new(self.from - 1, self.to - 1));
        walk.skip_complete();
        let start = if self.from.is_power_of_two() || self.from == self.to {
            *older
        } else {
            path.next().copied().unwrap_or(Digest::ZERO)
        };
        path.fold((start, start), |(old, new), sibling| match walk.step() {
            ProofSide::Left => (node_hash(sibling, &old), node_hash(sibling, &new)),
            ProofSide::Right => (old, node_hash(&new, sibling)),
        })
    }
}

/// The side of a sibling hash in an inclusion proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProofSide {
    /// It is the left input of the parent's hash.
    Left,
    /// It is the right input.
    Right,
}

/// A walk from a leaf up to the root. It tracks the indexes of the current node and of the last node on its level.
struct PathWalk {
    index: u64,
    last: u64,
}

impl PathWalk {
    const fn new(index: u64, last: u64) -> Self {
        Self { index, last }
    }

    /// Goes up while this is a right child: to the top of the perfect subtree that ends here.
    fn skip_complete(&mut self) {
        let levels = self.index.trailing_ones();
        self.up(levels);
    }

    /// Goes up past the next sibling, and returns the side that the sibling is on.
    fn step(&mut self) -> ProofSide {
        if self.index & 1 == 1 || self.index == self.last {
            // The last node of a level may have no sibling, and is then promoted unchanged until it has one.
            let lonely = self.index.trailing_zeros();
            self.up(lonely);
            self.up(1);
            ProofSide::Left
        } else {
            self.up(1);
            ProofSide::Right
        }
    }

    fn up(&mut self, levels: u32) {
        self.index = self.index.checked_shr(levels).unwrap_or(0);
        self.last = self.last.checked_shr(levels).unwrap_or(0);
    }
}

/// Makes an inclusion proof from the leaves, in order.
#[derive(Debug, Clone)]
pub struct InclusionProver {
    index: u64,
    subtrees: Subtrees,
}

impl InclusionProver {
    /// A prover for the leaf at `index` in a tree of `size` leaves.
    ///
    /// # Errors
    /// [`ProofError`] if the tree has no such leaf.
    pub fn new(index: u64, size: u64) -> Result<Self, ProofError> {
        let subtrees = Subtrees::new(inclusion_subtrees(index, size)?, size);
        Ok(Self { index, subtrees })
    }

    /// Adds the next leaf. Leaves beyond the tree's size are ignored.
    pub fn push(&mut self, leaf: LeafHash) {
        self.subtrees.push(leaf);
    }

    /// Adds the next leaves as one perfect subtree. They must precede the leaf that is being proved.
    pub(crate) fn push_subtree(&mut self, root: Digest, leaves: u64) {
        let next = self.subtrees.seen;
        if let Some(tree) = self.subtrees.growing_at(next) {
            tree.push_subtree(root, leaves);
        }
        self.subtrees.seen += leaves;
    }

    /// The proof.
    ///
    /// # Errors
    /// [`ProofError::Leaves`] if there were too few.
    pub fn finish(self) -> Result<InclusionProof, ProofError> {
        let size = self.subtrees.size;
        InclusionProof::new(self.index, size, self.subtrees.roots()?)
    }
}

/// Makes a consistency proof from the newer tree's leaves, in order.
#[derive(Debug, Clone)]
pub struct ConsistencyProver {
    from: u64,
    subtrees: Subtrees,
}

impl ConsistencyProver {
    /// Starts a proof that the first `from` leaves are a prefix of a tree with `to` leaves.
    ///
    /// # Errors
    /// [`ProofError`] if `from` is 0 or larger than `to`.
    pub fn new(from: u64, to: u64) -> Result<Self, ProofError> {
        let subtrees = Subtrees::new(consistency_subtrees(from, to)?, to);
        Ok(Self { from, subtrees })
    }

    /// Adds the next leaf. Leaves beyond the tree's size are ignored.
    pub fn push(&mut self, leaf: LeafHash) {
        self.subtrees.push(leaf);
    }

    /// The proof.
    ///
    /// # Errors
    /// [`ProofError::Leaves`] if there were too few.
    pub fn finish(self) -> Result<ConsistencyProof, ProofError> {
        let size = self.subtrees.size;
        ConsistencyProof::new(self.from, size, self.subtrees.roots()?)
    }
}

/// Accumulates the root of each subtree in a proof while the leaves are streamed in.
#[derive(Debug, Clone)]
struct Subtrees {
    growing: Vec<(Range<u64>, MerkleAccumulator)>,
    size: u64,
    seen: u64,
}

impl Subtrees {
    fn new(ranges: Vec<Range<u64>>, size: u64) -> Self {
        let start = |range| (range, MerkleAccumulator::new());
        Self {
            growing: ranges.into_iter().map(start).collect(),
            size,
            seen: 0,
        }
    }

    fn push(&mut self, leaf: LeafHash) {
        if self.seen == self.size {
            return;
        }
        if let Some(tree) = self.growing_at(self.seen) {
            tree.push_leaf(leaf);
        }
        self.seen += 1;
    }

    fn growing_at(&mut self, index: u64) -> Option<&mut MerkleAccumulator> {
        let mut growing = self.growing.iter_mut();
        let found = growing.find(|(range, _)| range.contains(&index));
        found.map(|(_, tree)| tree)
    }

    fn roots(&self) -> Result<Vec<Digest>, ProofError> {
        if self.seen < self.size {
            return Err(ProofError::Leaves {
                expected: self.size,
                found: self.seen,
            });
        }
        Ok(self.growing.iter().map(|(_, tree)| tree.root()).collect())
    }
}

/// `PATH(m, D[n])` of RFC 6962, section 2.1.1: the sibling subtrees on the path to a leaf, from the leaf up.
pub(crate) fn inclusion_subtrees(index: u64, size: u64) -> Result<Vec<Range<u64>>, ProofError> {
    check_size(size)?;
    if index >= size {
        return Err(ProofError::Index { size, found: index });
    }

    let (mut subtrees, mut here) = (Vec::new(), 0..size);
    while here.end - here.start > 1 {
        let (left, right) = split(&here);
        let (near, far) = if left.contains(&index) {
            (left, right)
        } else {
            (right, left)
        };
        subtrees.push(far);
        here = near;
    }

    subtrees.reverse();
    Ok(subtrees)
}

/// `PROOF(m, D[n])` of RFC 6962, section 2.1.2.
pub(crate) fn consistency_subtrees(from: u64, to: u64) -> Result<Vec<Range<u64>>, ProofError> {
    check_size(to)?;
    if from == 0 || from > to {
        return Err(ProofError::Order { to, found: from });
    }

    let (mut subtrees, mut here) = (Vec::new(), 0..to);
    while from < here.end {
        let (left, right) = split(&here);
        let (near, far) = if from <= left.end {
            (left, right)
        } else {
            (right, left)
        };
        subtrees.push(far);
        here = near;
    }

    // A range that starts at the first leaf is the whole older tree, whose root the verifier already has.
    if here.start > 0 {
        subtrees.push(here);
    }
    subtrees.reverse();
    Ok(subtrees)
}

/// Splits a range of leaves as RFC 6962 does: the left part has the largest power of two below the range's length.
fn split(range: &Range<u64>) -> (Range<u64>, Range<u64>) {
    let leaves = range.end - range.start;
    let middle = range.start + leaves.next_power_of_two() / 2;
    (range.start..middle, middle..range.end)
}

const fn check_size(size: u64) -> Result<(), ProofError> {
    if size == 0 || size > MAX_SIZE {
        return Err(ProofError::Size { found: size });
    }
    Ok(())
}

const fn check_length(expected: usize, found: usize) -> Result<(), ProofError> {
    if expected != found {
        return Err(ProofError::Length { expected, found });
    }
    Ok(())
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct InclusionParts {
    index: u64,
    path: Vec<Digest>,
    size: u64,
}

impl TryFrom<InclusionParts> for InclusionProof {
    type Error = ProofError;

    fn try_from(parts: InclusionParts) -> Result<Self, Self::Error> {
        Self::new(parts.index, parts.size, parts.path)
    }
}

impl From<InclusionProof> for InclusionParts {
    fn from(proof: InclusionProof) -> Self {
        Self {
            index: proof.index,
            path: proof.path,
            size: proof.size,
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ConsistencyParts {
    from: u64,
    path: Vec<Digest>,
    to: u64,
}

impl TryFrom<ConsistencyParts> for ConsistencyProof {
    type Error = ProofError;

    fn try_from(parts: ConsistencyParts) -> Result<Self, Self::Error> {
        Self::new(parts.from, parts.to, parts.path)
    }
}

impl From<ConsistencyProof> for ConsistencyParts {
    fn from(proof: ConsistencyProof) -> Self {
        Self {
            from: proof.from,
            path: proof.path,
            to: proof.to,
        }
    }
}
