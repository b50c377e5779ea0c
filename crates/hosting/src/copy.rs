//! A replica of a ledger that another member writes.
//!
//! One sync is [`fetch`], then [`cosign`], then [`resend`]. Fetching comes first and depends on neither of the others,
//! so a revocation arrives even while this member can't sign. No lock on the ledger is held during a request.

mod cosign;
mod diagnose;
mod evidence;
mod fetch;
mod health;
mod resend;
mod switch;

use std::cell::Cell;
use std::io;
use std::path::{Path, PathBuf};
use std::slice;

use crate::heads::LeafCache;
use crate::outbox::{self, SentStatement};
use crate::{CopyError, HostConnection};
use althing::authorization::Installation;
use althing::chain::line::{Head, Line};
use althing::keys::KeyStore;
use althing::ledger::proofs::root_at;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerView, LedgerWriter};
use althing::storage::{FileStore, LedgerFiles, LockTimeout};
use althing::values::merkle::TreeRoot;
use althing::{Checkpoint, Command, Entry, LedgerId, Timestamp};

pub(crate) use cosign::check_offset;
pub(crate) use diagnose::replay_after;

/// A copy of a ledger that another member writes. It takes nothing over that the rules refuse, and gives up nothing that
/// more than half of the weight has signed.
#[derive(Debug)]
pub struct LedgerCopy {
    pub(crate) dir: PathBuf,
    wait: LockTimeout,
    /// The key that signs heads for the member; none for who only reads.
    pub key: Option<JournaledKey>,
    /// The group whose ledger it has to be.
    pub group: Option<LedgerId>,
    /// The last entry up to which this machine has checked signatures.
    pub checked: Option<Head>,
    /// True once the history of another host has taken the place of what was here.
    pub began_anew: Cell<bool>,
    /// Where to find the successor of `key`.
    pub(crate) keys: Option<KeyStore>,
    /// True if the operator accepts the host's history whatever it lacks.
    pub(crate) discards_history: bool,
    /// True once this value itself has verified and adopted another history.
    pub(crate) has_switched: bool,
    pub(crate) view: Option<LedgerView>,
    /// Opened when there is something to store, and released in between.
    writer: Option<Writer>,
    /// The last stored checkpoint, whose signatures need no second check.
    verified: Option<Checkpoint>,
    leaves: LeafCache,
}

/// A copy that holds everything that the host has signed.
#[derive(Debug)]
pub struct CopyStatus {
    /// The ledger.
    pub view: LedgerView,
    /// The head that the host signed, with the signatures of members.
    pub checkpoint: Checkpoint,
    /// Statements of the member that were sent in time and are not recorded.
    pub missing: Vec<SentStatement>,
}

/// A sync that fetched and verified everything.
#[derive(Debug)]
pub struct Synced {
    /// The replica after the sync.
    pub status: CopyStatus,
    /// Why this member did not cosign, or could not deliver its statements.
    pub warning: Option<CopyError>,
}

impl Synced {
    /// Treats the warning as a failure.
    ///
    /// # Errors
    /// The warning.
    pub fn strict(self) -> Result<CopyStatus, CopyError> {
        self.warning.map_or(Ok(self.status), Err)
    }
}

type Writer = LedgerWriter<FileStore>;

impl LedgerCopy {
    /// The copy in `dir`, which need not exist yet.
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
            leaves: LeafCache::default(),
        }
    }

    /// Takes over what the host has written, holds it to what it signed, and signs that.
    ///
    /// # Errors
    /// [`CopyError`]. Whatever was taken over before stays, and can be read.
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
        self.report_health(outcome, host.clock_offset())
    }

    pub(crate) fn exchange(
        &mut self,
        host: &dyn HostConnection,
        now: Timestamp,
    ) -> Result<Synced, CopyError> {
        if let Ok(Some(view)) = self.existing() {
            // Nothing about the outbox may stop the fetch. Resending reports the same failure.
            let _ = outbox::migrate(&self.dir, view.state.term);
        }
        let mut synced = self.pull_and_cosign(host, now)?;
        let resent = self.resend(host, &synced.status, now);
        if matches!(resent, Ok(true)) {
            synced = self.pull_and_cosign(host, now)?;
        }
        match resent.and_then(|_| self.reconcile(resend::host_time(&synced.status, now))) {
            Ok(_) => synced.status.missing = outbox::sent(&self.dir)?,
            Err(error) => synced.warning = Some(error),
        }
        Ok(synced)
    }

    /// Has a statement recorded, and returns the entries that followed from it.
    ///
    /// # Errors
    /// [`CopyError`]; `host.kept` where the host could not be reached, or could not write.
    pub fn submit(
        &mut self,
        host: &dyn HostConnection,
        command: &Command,
        now: Timestamp,
    ) -> Result<(CopyStatus, Vec<Entry>), CopyError> {
        self.enqueue(slice::from_ref(command), now)?;
        let numbers = match host.submit(command) {
            Err(error) if error.is_transient() => return Err(CopyError::Kept(error)),
            Err(refused) => {
                outbox::remove(&self.dir, command)?;
                return Err(refused.into());
            }
            Ok(numbers) => numbers,
        };
        let status = match self.refresh(host, now) {
            // The statement stays in the outbox until the replica shows it.
            Err(CopyError::Host(error)) if error.is_transient() => {
                return Err(CopyError::Kept(error));
            }
            // The statement may have replaced the host's own key. That must not read as a refusal.
            Err(CopyError::Host(error)) if error.code() == "key.no-member" => {
                return Err(CopyError::coded(
                    "host.unsigned",
                    "the host recorded the statement, but can't sign checkpoints with the key that it has",
                    "don't sign again. After a key rotation, copy the new key's two files from `machines` in your key \
                     directory to `machines` in the host's; otherwise start a failover with `althing host stand`",
                ));
            }
            // The vote that removes this member is recorded although nothing can be fetched after it.
            Err(error) if error.code() == health::REMOVED => self.last_status().ok_or(error)?,
            synced => synced?.status,
        };
        if status.missing.iter().any(|sent| sent.command == *command) {
            return Err(CopyError::Dropped);
        }
        let entries = numbers.into_iter().filter_map(|seq| self.entry(seq));
        Ok((status, entries.collect()))
    }

    fn last_status(&self) -> Option<CopyStatus> {
        Some(CopyStatus {
            view: self.view.clone()?,
            checkpoint: crate::known_checkpoint(&self.dir)?,
            missing: Vec::new(),
        })
    }

    fn entry(&self, seq: u64) -> Option<Entry> {
        let (_, raw) = self.files().find(seq).ok()??;
        Entry::read(&Line::decode(&raw).ok()?).ok()
    }

    pub(crate) fn files(&self) -> LedgerFiles {
        LedgerFiles::of_dir(&self.dir)
    }

    pub(crate) fn local(&self) -> Installation {
        Installation::at(&self.dir)
    }
}

/// Returns whether the history in `files`, which ends at `view`, starts with `tree`.
pub(crate) fn contains(view: &LedgerView, files: &LedgerFiles, tree: TreeRoot) -> io::Result<bool> {
    if tree.size >= view.head.seq {
        return Ok(view.merkle.tree_root() == tree);
    }
    Ok(root_at(files, tree.size)? == tree)
}
