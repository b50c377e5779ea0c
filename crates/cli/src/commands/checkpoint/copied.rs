//! The checkpoint in a copy, which shows that its ledger was not cut off.

use super::{HeldCheckpoint, read};
use crate::error::CliError;
use crate::session::CliSession;
use althing::Checkpoint;
use althing::ledger::LedgerView;
use althing::records::Finding;
use althing::side_files::CHECKPOINT;

/// What the checkpoints prove about a copy's ledger.
pub struct CheckpointCoverage {
    /// The checkpoint that proves most.
    pub held: Option<HeldCheckpoint>,
    /// The entries that no checkpoint of a majority covers.
    pub finding: Option<Finding>,
}

impl CheckpointCoverage {
    /// Verifies the copy's own checkpoint, and one that the reader has `given`.
    pub fn of(
        view: &LedgerView,
        given: Option<&Checkpoint>,
        session: &CliSession,
    ) -> Result<Self, CliError> {
        let path = CHECKPOINT.path(session.ledger_dir());
        let own = path.exists().then(|| read(&path)).transpose()?;
        let mut all = Vec::new();
        for checkpoint in own.iter().chain(given) {
            all.push(HeldCheckpoint::of(checkpoint, view, session)?);
        }

        let held = all
            .into_iter()
            .max_by_key(|held| (held.view.is_settled, held.view.size));
        let settled = held.as_ref().filter(|held| held.view.is_settled);
        let count = view.head.seq - settled.map_or(0, |held| held.view.size);
        Ok(Self {
            held,
            finding: (count > 0).then_some(Finding::NotCosigned { count }),
        })
    }
}
