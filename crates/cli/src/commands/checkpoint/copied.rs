//! The checkpoints in copies, which show that a ledger was not cut off.

use super::{HeldCheckpoint, read};
use crate::error::CliError;
use crate::session::CliSession;
use althing::internal::records::Finding;
use althing::internal::side_files::CHECKPOINT;
use althing::ledger::LedgerView;

impl HeldCheckpoint {
    /// Verifies a copy against its own checkpoint, if it has one.
    pub fn of_copy(view: &LedgerView, session: &CliSession) -> Result<Option<Self>, CliError> {
        let path = CHECKPOINT.path(session.ledger_dir());
        if !path.exists() {
            return Ok(None);
        }
        Self::of(&read(&path)?, view, session).map(Some)
    }
}

/// What checkpoints of one history prove about it.
#[derive(Default)]
pub struct CheckpointCoverage {
    best: Option<HeldCheckpoint>,
}

impl CheckpointCoverage {
    pub fn add(&mut self, held: HeldCheckpoint) {
        let strength = |held: &HeldCheckpoint| (held.view.is_settled, held.view.size);
        if self
            .best
            .as_ref()
            .is_none_or(|best| strength(best) < strength(&held))
        {
            self.best = Some(held);
        }
    }

    /// The finding about those of the history's `entries` that no checkpoint of a majority covers.
    pub fn finding(&self, entries: u64) -> Option<Finding> {
        let settled = self.best.as_ref().filter(|held| held.view.is_settled);
        let count = entries.saturating_sub(settled.map_or(0, |held| held.view.size));
        (count > 0).then_some(Finding::NotCosigned { count })
    }

    /// The checkpoint that proves most.
    pub fn into_best(self) -> Option<HeldCheckpoint> {
        self.best
    }
}
