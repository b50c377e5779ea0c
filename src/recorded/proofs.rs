//! Merkle trees over the entries of a ledger's files.

use std::io;

use crate::chain::line::Line;
use crate::storage::LedgerFiles;
use crate::storage::backend::Storage;
use crate::values::merkle::{ConsistencyProof, ConsistencyProver, LeafHash, TreeRoot, WholeTree};

/// The leaves of the first `size` entries, which the ledger must have.
///
/// # Errors
/// If they can't be read, or one was changed.
pub fn leaves<S: Storage>(files: &LedgerFiles<S>, size: u64) -> io::Result<Vec<LeafHash>> {
    let leaves = files.range(1, size)?.map(|raw| {
        let raw = raw?;
        let line = Line::decode(&raw).ok().filter(Line::hash_matches);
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
    Ok(WholeTree::over(leaves(files, size)?).tree_root())
}

/// The proof that the first `to` entries continue the first `from`; `None` where there are fewer, or they can't be read.
#[must_use]
pub fn consistency<S: Storage>(
    files: &LedgerFiles<S>,
    from: u64,
    to: u64,
) -> Option<ConsistencyProof> {
    let mut prover = ConsistencyProver::new(from, to).ok()?;
    for leaf in leaves(files, to).ok()? {
        prover.push(leaf);
    }
    prover.finish().ok()
}
