//! A replica of a ledger that another member writes.
//!
//! One sync is [`fetch`], then [`cosign`], then [`resend`]. Fetching comes first and depends on neither of the others,
//! so a revocation arrives even while this member can't sign. No lock on the ledger is held during a request.

mod cosign;
mod diagnose;
mod evidence;
mod fetch;
mod health;
mod omitted;
mod replacement;
mod resend;
mod submit;
mod switch;

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::CopyError;
use crate::store::queue;
use crate::store::statements::{SentStatement, sent};
use crate::transport::connection::HostConnection;
use althing::authorization::Installation;
use althing::chain::line::Head;
use althing::internal::ledger::ViewLoader;
use althing::keys::KeyStore;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerView, LedgerWriter};
use althing::storage::{FileStore, LedgerFiles, LockTimeout};
use althing::{Checkpoint, LedgerId, MlDsaVerifier, Timestamp};

pub(crate) use cosign::{check_not_future, check_offset};

/// A replica of a ledger that another member writes. It stores no entry that the rules refuse, and never drops an entry
/// that a majority has cosigned.
#[derive(Debug)]
pub struct LedgerCopy {
    pub(crate) dir: PathBuf,
    wait: LockTimeout,
    /// The key with which the member cosigns checkpoints; `None` for a read-only replica.
    pub key: Option<JournaledKey>,
    /// The id that the ledger must have, if it is known.
    pub group: Option<LedgerId>,
    /// The last entry up to which this machine has checked signatures.
    pub checked: Option<Head>,
    /// True once the local history has been replaced, as after a failover.
    pub began_anew: Cell<bool>,
    /// The key store in which to find the new key after `key` has been rotated.
    pub(crate) keys: Option<KeyStore>,
    /// True if the operator accepts the host's history whatever it lacks.
    pub(crate) discards_history: bool,
    /// True once this instance, as opposed to another process, has verified and adopted another history.
    pub(crate) has_switched: bool,
    pub(crate) view: Option<LedgerView>,
    /// Opened when there is something to store, and released in between.
    writer: Option<Writer>,
    /// The last stored checkpoint, whose signatures need no second check.
    verified: Option<Checkpoint>,
    /// A checkpoint that was dated too far ahead of this clock when it arrived.
    early: Option<Checkpoint>,
    pub(crate) loader: ViewLoader,
    /// True if opening must use neither the snapshot nor `checked`.
    pub(crate) verifies_all: bool,
}

/// A replica after a successful sync. It has every entry that the host has signed.
#[derive(Debug)]
pub struct CopyStatus {
    /// The ledger.
    pub view: LedgerView,
    /// The head that the host signed, with the signatures of members.
    pub checkpoint: Checkpoint,
    /// The member's statements that were sent in time and are not recorded.
    pub missing: Vec<SentStatement>,
}

/// A sync that fetched and verified everything.
#[derive(Debug)]
pub(crate) struct Synced {
    /// The replica after the sync.
    pub status: CopyStatus,
    /// Why this member did not cosign, or could not deliver its statements.
    pub warning: Option<CopyError>,
}

impl Synced {
    /// Treats the warning as a failure.
    fn strict(self) -> Result<CopyStatus, CopyError> {
        self.warning.map_or(Ok(self.status), Err)
    }
}

type Writer = LedgerWriter<FileStore>;

impl LedgerCopy {
    /// Creates a handle for the replica in `dir`, which need not exist yet.
    #[must_use]
    pub fn new(dir: &Path, key: Option<JournaledKey>, wait: LockTimeout) -> Self {
        Self {
            dir: dir.to_owned(),
            wait,
            key,
            group: None,
            checked: None,
            began_anew: Cell::new(false),
            keys: None,
            discards_history: false,
            has_switched: false,
            view: None,
            writer: None,
            verified: None,
            early: None,
            loader: ViewLoader::new(dir, Arc::new(MlDsaVerifier)),
            verifies_all: false,
        }
    }

    /// Fetches the host's new entries, verifies them against its signed checkpoint, and cosigns that checkpoint.
    ///
    /// # Errors
    /// [`CopyError`]. The entries that were stored before the failure stay, and can be read.
    pub fn sync(
        &mut self,
        host: &dyn HostConnection,
        now: Timestamp,
    ) -> Result<CopyStatus, CopyError> {
        self.refresh(host, now)?.strict()
    }

    /// Syncs, and records the outcome where authorization checks see it.
    pub(crate) fn refresh(
        &mut self,
        host: &dyn HostConnection,
        now: Timestamp,
    ) -> Result<Synced, CopyError> {
        let outcome = self.exchange(host, now);
        if host.has_given_up() && outcome.as_ref().is_err_and(CopyError::is_unreachable) {
            // The host may be healthy, so its health stays as it was.
            self.view
                .iter()
                .try_for_each(|view| self.check_membership(view))?;
            return outcome;
        }
        self.report_health(outcome, host.clock_offset())
    }

    /// Fetches, cosigns and resends, without updating the installation's health.
    pub(crate) fn exchange(
        &mut self,
        host: &dyn HostConnection,
        now: Timestamp,
    ) -> Result<Synced, CopyError> {
        if let Ok(Some(view)) = self.existing() {
            // Nothing about the outbox may stop the fetch. Resending reports the same failure.
            let _ = queue::migrate(&self.dir, view.state.term);
        }

        let mut synced = self.pull_and_cosign(host, now)?;
        let resent = self.resend(host, &synced.status, now);
        if matches!(resent, Ok(true)) {
            synced = self.pull_and_cosign(host, now)?;
        }

        let waiting = self.reconcile(resend::host_time(&synced.status, now), now);
        if let Ok(waiting) = &waiting {
            self.check_omitted(waiting, &synced.status);
        }

        match resent.and(waiting) {
            Ok(_) => synced.status.missing = sent(&self.dir)?,
            Err(error) => synced.warning = Some(error),
        }
        Ok(synced)
    }

    pub(crate) fn files(&self) -> LedgerFiles {
        LedgerFiles::of_dir(&self.dir)
    }

    pub(crate) fn local(&self) -> Installation {
        Installation::at(&self.dir)
    }
}
