//! `verify --forget`: accepting a history that contradicts the pinned head.

use std::path::Path;
use std::sync::Arc;

use super::CliSession;
use super::ledger::ledger_of;
use crate::error::CliError;
use crate::output::CliOutput;
use crate::upstream::local_data;
use althing::authorization::Installation;
use althing::internal::repair::{RepairError, repair};
use althing::internal::storage::LedgerReader;
use althing::ledger::LedgerView;
use althing::storage::{LedgerFiles, OpenError, Upstream};
use althing::{MlDsaVerifier, State};
use althing_views::layout::escaped;

impl CliSession {
    /// Forgets the pinned head after a deliberate change, and sets a database's cache aside to be fetched again.
    pub fn forget_all(&self, output: &CliOutput) -> Result<(), CliError> {
        if let Some(upstream) = self.source_database() {
            if !self.ledger.exists() {
                // A database restored at a new URL shares its cache with the old one.
                upstream.check()?;
                local_data::attach(upstream, &self.ledger)?;
            }
            self.keep_dropped_stops(upstream)?;
        }

        // The ledger here may never have been pinned under this path, for example if it is a repaired copy.
        let there = LedgerReader::open(&self.ledger).ok();
        let there = there.and_then(|reader| ledger_of(&reader).ok().flatten());
        let seen = self.memory().of_path(&self.ledger).ok().flatten();
        self.forget(there.or(seen.map(|seen| seen.ledger)))?;
        output.note("the pinned head was forgotten");

        if let Some(upstream) = self.source_database().filter(|_| self.ledger.exists()) {
            let kept = local_data::discard_cache(upstream, &self.ledger)?;
            let kept = escaped(&kept.display().to_string());
            output.note(&format!("the old cache is kept as {kept}"));
        }
        Ok(())
    }

    /// Keeps the revocations and freezes in force that the cache has and the database has lost. This comes before the
    /// cache is replaced, so that no check in between, and no crash, can allow their subjects.
    fn keep_dropped_stops(&self, upstream: &dyn Upstream) -> Result<(), CliError> {
        let Some(cached) = local_data::id_in(&self.ledger) else {
            return Ok(());
        };
        match local_data::id_at(upstream) {
            Ok(found) if found == Some(cached) => {}
            // The database holds a different ledger, or none. The cache is kept for its own ledger, and is compared
            // again if that ledger returns.
            Ok(_) => return Ok(()),
            Err(_) if upstream.check().is_err() => return Ok(()),
            Err(error) => return Err(error),
        }

        let scratch = tempfile::tempdir_in(&self.ledger)
            .map_err(|error| CliError::file(&self.ledger, &error))?;
        let fetched = scratch.path().join("database");
        match LedgerFiles::of_dir(&fetched).refresh_from(upstream, None, self.wait()) {
            // The rows before the damage have been fetched, and the verification that follows reports the rest.
            Err(OpenError::Upstream(error)) if error.is_of_history() => {}
            fetched => fetched?,
        }

        let old = last_valid_state(&self.ledger, &scratch.path().join("old"))?;
        let new = last_valid_state(&fetched, &scratch.path().join("new"))?;
        let (Some(old), Some(new)) = (old, new) else {
            return Ok(());
        };
        Installation::at(&self.ledger)
            .keep_dropped(&old, &new)
            .map_err(|error| CliError::file(&self.ledger, &error))
    }
}

/// The state after the last valid entry in `dir`, or `None` if there is none. Invalid entries may follow, for example
/// from someone with a stolen database password. The valid part is then copied to `scratch`.
fn last_valid_state(dir: &Path, scratch: &Path) -> Result<Option<Arc<State>>, CliError> {
    if let Ok(view) = LedgerView::open(dir, &MlDsaVerifier) {
        return Ok(Some(view.state));
    }
    match repair(dir, scratch, &MlDsaVerifier) {
        Ok(_) => Ok(Some(LedgerView::open(scratch, &MlDsaVerifier)?.state)),
        Err(RepairError::Nothing(_) | RepairError::Open(OpenError::NotInitialized { .. })) => {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}
