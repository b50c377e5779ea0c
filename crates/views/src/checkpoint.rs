//! A checkpoint and its signers.

use serde::Serialize;

use super::nodes::NodeName;
use althing::chain::checkpoint::CheckpointEndorsement;
use althing::{Checkpoint, Digest, NodeId, State};

/// A checkpoint that was verified against its ledger.
#[derive(Debug, Clone, Serialize)]
pub struct CheckpointView {
    /// The signed note.
    pub checkpoint: String,
    /// The number of entries that it covers.
    pub size: u64,
    /// The Merkle root over those entries.
    pub root: Digest,
    /// True if more than half of the weight has signed it.
    pub is_settled: bool,
    /// The weight that signed it.
    pub signed_weight: u64,
    /// The weight of all members.
    pub total_weight: u64,
    /// The members that signed it.
    pub signers: Vec<CheckpointSigner>,
}

/// A member that signed a checkpoint.
#[derive(Debug, Clone, Serialize)]
pub struct CheckpointSigner {
    /// The member.
    pub node: NodeName,
    /// Its weight.
    pub weight: u64,
    /// The time stated in its signature, in seconds since the Unix epoch.
    pub posix_seconds: u64,
}

impl CheckpointView {
    /// A checkpoint with its signers' weights in `then`, the state as of its last entry.
    #[must_use]
    pub fn of(checkpoint: &Checkpoint, endorsement: &CheckpointEndorsement, then: &State) -> Self {
        let signer = |(id, posix_seconds): &(NodeId, u64)| CheckpointSigner {
            node: NodeName::of(then, *id),
            weight: then
                .members
                .get(*id)
                .map_or(0, |member| member.weight.get()),
            posix_seconds: *posix_seconds,
        };
        Self {
            checkpoint: checkpoint.to_string(),
            size: checkpoint.head().tree.size,
            root: checkpoint.head().tree.root,
            is_settled: endorsement.is_settled(),
            signed_weight: endorsement.signed_weight,
            total_weight: endorsement.total_weight,
            signers: endorsement.signers.iter().map(signer).collect(),
        }
    }
}
