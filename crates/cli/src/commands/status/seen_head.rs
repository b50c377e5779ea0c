//! The last head that the host has signed, for the status in JSON.

use serde::Serialize;

use althing::keys::MlDsaVerifier;
use althing::{State, Timestamp};

/// A head, and who has signed it.
#[derive(Serialize)]
pub(super) struct SeenHead {
    entries: u64,
    signed_at: Option<Timestamp>,
    members: Vec<String>,
    of: usize,
    /// True if the signers hold more than half of the weight.
    is_settled: bool,
}

impl SeenHead {
    pub(super) fn of(state: &State, checkpoint: &althing::Checkpoint) -> Option<Self> {
        let members = state.head_signers();
        let endorsement = checkpoint.endorsement(&members, &MlDsaVerifier).ok()?;
        let signers = endorsement.signers.iter();
        Some(Self {
            entries: checkpoint.head().tree.size,
            signed_at: signers
                .clone()
                .map(|it| it.1)
                .max()
                .and_then(|it| Timestamp::from_micros(it * 1_000_000)),
            members: signers
                .map(|(node, _)| state.members.name_of(*node))
                .collect(),
            of: members.len(),
            is_settled: endorsement.is_settled(),
        })
    }
}
