//! Noticing a host that answers but leaves a valid statement out.

use std::collections::BTreeMap;

use super::{CopyStatus, LedgerCopy, cosign};
use crate::protocol::exchange::id_of;
use crate::protocol::statements::describe;
use crate::time::seconds;
use althing::Command;
use althing::authorization::Fault;
use althing::internal::side_files::OFFERED;

/// How long the host may take to record a statement, in seconds. A starting host takes three.
const LIMIT: u64 = 10;

impl LedgerCopy {
    /// Reports the fault if the host has left one of `waiting` unrecorded for too long, and otherwise clears it. Time
    /// is measured by the host's own signatures, so an outage is not an omission.
    pub(super) fn check_omitted(&self, waiting: &[Command], status: &CopyStatus) {
        let state = &status.view.state;
        let Some(signed) = cosign::host_time(&status.checkpoint, state) else {
            return;
        };
        if waiting.is_empty() && !OFFERED.exists(&self.dir) {
            return;
        }

        // A host that has just started may hold anchors back for a day, and no host takes a statement early.
        let is_due = |command: &&Command| {
            !matches!(command, Command::AnchorRecords(_))
                && command.dated().is_none_or(|at| seconds(at) <= signed)
        };

        let before: BTreeMap<String, u64> =
            OFFERED.load(&self.dir).ok().flatten().unwrap_or_default();
        let (mut offered, mut omitted) = (BTreeMap::new(), None);
        for command in waiting
            .iter()
            .filter(is_due)
            .filter(|_| self.is_member(state))
        {
            let since = before.get(&id_of(command)).copied().unwrap_or(signed);
            omitted = omitted.or((since + LIMIT <= signed).then_some(command));
            offered.insert(id_of(command), since);
        }

        match omitted {
            Some(command) => self.local().report(
                Fault::Omitted,
                &status.view.tree_head(),
                &describe(command, state),
            ),
            None => self.local().clear(Fault::Omitted),
        }

        // If the write fails, the time starts again with the next sync.
        if offered.is_empty() {
            let _ = OFFERED.remove(&self.dir);
        } else if offered != before {
            let _ = OFFERED.store(&self.dir, &offered);
        }
    }
}
