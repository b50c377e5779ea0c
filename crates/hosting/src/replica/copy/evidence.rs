//! Proof that the host signed two histories.

use std::time::Duration;

use super::LedgerCopy;
use crate::error::CopyError;
use crate::store::place;
use crate::transport::connection::HostConnection;
use althing::authorization::Fault;
use althing::chain::line::Line;
use althing::internal::authorization::host_signature;
use althing::internal::proofs::{consistency, root_at};
use althing::internal::side_files::{CHECKPOINT, EVIDENCE};
use althing::internal::values::{ConsistencyProver, WholeTree};
use althing::rules::evidence::{ContradictingHeads, Evidence, SignedHead, TreeDivergence};
use althing::rules::tree_head::LedgerOrigin;
use althing::storage::LedgerFiles;
use althing::values::merkle::{LeafHash, TreeRoot};
use althing::{Checkpoint, Command, State};

impl LedgerCopy {
    /// Compares a checkpoint that another member has published with this replica's history, to detect a split view.
    ///
    /// # Errors
    /// [`CopyError::OtherHistory`] if the host has signed the checkpoint, and this replica's history contradicts it.
    pub fn compare(&self, published: &Checkpoint, state: &State) -> Result<(), CopyError> {
        let head = published.head();
        let origin = LedgerOrigin {
            ledger: state.ledger,
            term: state.term,
        };
        // A longer history is compared once this replica has caught up.
        let is_known = head.origin == origin && head.tree.size <= state.entries;
        if !is_known || host_signature(published, state).is_none() {
            return Ok(());
        }
        if root_at(&LedgerFiles::of_dir(&self.dir), head.tree.size)? == head.tree {
            return Ok(());
        }
        let error = self.two_histories(None, published, state);
        if matches!(error, CopyError::OtherHistory { proof: Some(_) }) {
            self.local().report(Fault::Fork, head, &error.to_string());
        }
        Err(error)
    }

    /// Returns the error for a fork, and stores the evidence that the host signed both histories, if there is any.
    pub(super) fn two_histories(
        &self,
        host: Option<&dyn HostConnection>,
        theirs: &Checkpoint,
        state: &State,
    ) -> CopyError {
        let heads = self.contradiction(host, theirs, state);
        let proof = heads.map(|heads| Command::Accuse(Box::new(Evidence::Heads(heads))));
        let text = proof.and_then(|proof| serde_json::to_string(&proof).ok());
        let kept = text.map(|text| EVIDENCE.write(&self.dir, &(text + "\n")));
        CopyError::OtherHistory {
            proof: matches!(kept, Some(Ok(()))).then(|| EVIDENCE.path(&self.dir)),
        }
    }

    /// Builds the evidence that the stored checkpoint and `theirs`, both signed by the host, contradict each other.
    fn contradiction(
        &self,
        host: Option<&dyn HostConnection>,
        theirs: &Checkpoint,
        state: &State,
    ) -> Option<ContradictingHeads> {
        let ours = place::checkpoint(&self.dir, CHECKPOINT)?;
        if ours.head().origin != theirs.head().origin {
            return None;
        }

        let (mine, other) = (ours.head().tree, theirs.head().tree);
        let divergence = if mine.size == other.size {
            None
        } else if other.size < mine.size {
            let files = LedgerFiles::of_dir(&self.dir);
            Some(TreeDivergence {
                path: consistency(&files, other.size, mine.size)?.path().to_vec(),
                root: root_at(&files, other.size).ok()?.root,
            })
        } else {
            Some(divergence_there(host?, mine.size, other.size)?)
        };

        let heads = ContradictingHeads {
            divergence,
            first: signed_head(&ours, state)?,
            node: state.host.node,
            origin: ours.head().origin,
            second: signed_head(theirs, state)?,
        };
        let heads = heads.ordered();
        heads.is_contradiction().then_some(heads)
    }
}

/// Downloads the host's first `to` entries, and proves which root its history has at size `from`.
fn divergence_there(host: &dyn HostConnection, from: u64, to: u64) -> Option<TreeDivergence> {
    let mut leaves = Vec::new();
    while (leaves.len() as u64) < to {
        let lines = host.entries(leaves.len() as u64, Duration::ZERO).ok()?;
        let lines = lines
            .split(|byte| *byte == b'\n')
            .filter(|it| !it.is_empty());
        let before = leaves.len();
        for line in lines {
            leaves.push(LeafHash::of_entry(&Line::decode(line).ok()?.entry_hash));
        }
        if leaves.len() == before {
            return None;
        }
    }

    let mut prover = ConsistencyProver::new(from, to).ok()?;
    let leaves = leaves.into_iter().take(usize::try_from(to).ok()?);
    leaves.clone().for_each(|leaf| prover.push(leaf));
    let start = leaves.take(usize::try_from(from).ok()?);
    Some(TreeDivergence {
        path: prover.finish().ok()?.path().to_vec(),
        root: WholeTree::over(start).tree_root().root,
    })
}

fn signed_head(checkpoint: &Checkpoint, state: &State) -> Option<SignedHead> {
    let signed = host_signature(checkpoint, state)?;
    let TreeRoot { size, root } = checkpoint.head().tree;
    Some(SignedHead {
        posix_seconds: signed.posix_seconds,
        root,
        signature: signed.signature,
        size,
    })
}
