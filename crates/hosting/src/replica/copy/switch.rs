//! Replacing the local history with another one, after a failover.
//!
//! The other history is assembled and verified in `next/`, moved to `ledger-next/`, and exchanged with `ledger/` in one
//! system call. So a crash leaves the old history or the new one. The old one is kept as `ledger-of-term-N/`.
//! `replacement` decides whether the other history is acceptable.

use std::fs;
use std::io;
use std::path::Path;

use super::LedgerCopy;
use super::replacement::LocalHistory;
use crate::error::CopyError;
use crate::history::contains;
use crate::local_error::LocalError;
use crate::store::place::{self, Lock};
use crate::store::queue::StoredQueue;
use crate::transport::connection::HostConnection;
use althing::authorization::Fault;
use althing::chain::line::Line;
use althing::internal::authorization::host_signature;
use althing::internal::files;
use althing::internal::proofs::leaves;
use althing::internal::quorum::vouched_at;
use althing::internal::side_files::{CHECKPOINT, LAST_SHARED, OLD_HISTORY, SETTLED};
use althing::ledger::LedgerView;
use althing::storage::FileStore;
use althing::{Checkpoint, Command, Entry, LedgerError, MlDsaVerifier, Timestamp};

const STAGING: &str = "next";
const VERIFIED: &str = "ledger-next";
const LEDGER: &str = "ledger";

/// A history that is being assembled. Its directory is removed on drop.
pub(crate) struct Staged {
    pub(crate) copy: LedgerCopy,
    _lock: Lock,
}

impl Drop for Staged {
    fn drop(&mut self) {
        // The next attempt removes whatever is left.
        let _ = fs::remove_dir_all(&self.copy.dir);
    }
}

impl LedgerCopy {
    /// Adopts the history that ends in `shown`, if its host may replace the local one.
    pub(super) fn switch(
        &mut self,
        host: &dyn HostConnection,
        shown: &Checkpoint,
        view: &LedgerView,
        now: Timestamp,
    ) -> Result<(), CopyError> {
        let error = match self.verify_and_adopt(host, shown, view, now) {
            Ok(()) => return Ok(()),
            Err(CopyError::Ledger(error)) => self.diagnose(host, error),
            Err(CopyError::Io(error)) => self.diagnose(host, error.into()),
            Err(error) => error,
        };
        if matches!(
            error,
            CopyError::OtherHistory { .. } | CopyError::LostSettled(_)
        ) {
            self.local()
                .report(Fault::Fork, &view.tree_head(), &error.to_string());
        }
        Err(error)
    }

    fn verify_and_adopt(
        &mut self,
        host: &dyn HostConnection,
        shown: &Checkpoint,
        old: &LedgerView,
        now: Timestamp,
    ) -> Result<(), CopyError> {
        if let Some(fork) = self.proven_fork(host, shown, old) {
            return Err(fork);
        }

        let mut staged = self.stage()?;
        staged.copy.group = Some(old.state.ledger);
        staged.copy.fetch(host)?;
        let new = staged.copy.existing()?;
        let files = staged.copy.files();
        let is_signed = |new: &LedgerView| {
            shown.head().origin == new.tree_head().origin
                && vouched_at(shown, &new.state, &MlDsaVerifier).is_some()
                && contains(new, &files, shown.head().tree).unwrap_or(false)
        };
        let Some(new) = new.filter(is_signed) else {
            return Err(CopyError::unverified(
                "a different history that its host has not signed",
            ));
        };

        if !self.discards_history {
            let stored_head = |file| place::checkpoint(&self.dir, file).map(|it| *it.head());
            let local = LocalHistory {
                state: &old.state,
                signed: stored_head(CHECKPOINT),
                majority_cosigned: stored_head(SETTLED),
            };
            local.check_replacement(&new.state, shown.head(), |tree| {
                contains(&new, &files, tree)
            })?;
        }

        self.adopt(staged, old, now)
    }

    /// The error to return if the host has signed both histories in one term, and that can be proved.
    fn proven_fork(
        &self,
        host: &dyn HostConnection,
        shown: &Checkpoint,
        old: &LedgerView,
    ) -> Option<CopyError> {
        let is_same_term = shown.head().origin.term == old.state.term;
        if self.discards_history || !is_same_term || host_signature(shown, &old.state).is_none() {
            return None;
        }
        match self.two_histories(Some(host), shown, &old.state) {
            fork @ CopyError::OtherHistory { proof: Some(_) } => Some(fork),
            _ => None,
        }
    }

    pub(crate) fn stage(&self) -> io::Result<Staged> {
        let (lock, dir) = (Lock::staging(&self.dir)?, self.dir.join(STAGING));
        if files::exists(&dir)? {
            fs::remove_dir_all(&dir)?;
        }
        Ok(Staged {
            copy: Self::new(&dir, None, self.wait),
            _lock: lock,
        })
    }

    /// Puts a verified history in the place of `old`.
    pub(crate) fn adopt(
        &mut self,
        mut staged: Staged,
        old: &LedgerView,
        now: Timestamp,
    ) -> Result<(), CopyError> {
        let new = staged.copy.current()?;
        let _side_files = Lock::side_files(&self.dir)?;
        let write_lock = FileStore::open(&self.dir, self.wait).map_err(LedgerError::from)?;
        if write_lock.tip().head != old.head {
            let found = self.current()?;
            if contains(&found, &self.files(), new.merkle.tree_root())? {
                // Another process has made the same switch.
                return Ok(());
            }
            return Err(LocalError::SwitchOvertaken.into());
        }

        // Store the decisions and statements that the switch drops before switching, so that no crash can lose a
        // revocation.
        self.local().keep_dropped(&old.state, &new.state)?;
        let (shared, lost) = self.statements_missing_from(&staged.copy, old, &new)?;
        LAST_SHARED.store(&self.dir, &shared)?;
        let mut stored = StoredQueue::open(&self.dir);
        stored.queue.recover(&lost, &old.state, now);
        stored.save_statements()?;

        if self.discards_history {
            CHECKPOINT.remove(&self.dir)?;
            SETTLED.remove(&self.dir)?;
        }

        let (verified, ledger) = (self.dir.join(VERIFIED), self.dir.join(LEDGER));
        if files::exists(&verified)? {
            self.set_aside(&verified, "ledger-interrupted")?;
        }
        fs::rename(staged.copy.dir.join(LEDGER), &verified)?;
        files::sync_dir(&self.dir)?;

        self.view = None;
        self.writer = None;
        self.checked = Some(new.head);
        self.began_anew.set(true);
        self.has_switched = true;

        let archive = format!("{OLD_HISTORY}{}", old.state.term);
        if exchange(&verified, &ledger).is_ok() {
            self.set_aside(&verified, &archive)?;
        } else {
            // This file system has no atomic exchange. Between the two renames there is no ledger, so checks allow
            // nothing.
            self.set_aside(&ledger, &archive)?;
            self.finish_interrupted_switch()?;
        }
        Ok(files::sync_dir(&self.dir)?)
    }

    pub(super) fn finish_interrupted_switch(&self) -> io::Result<()> {
        let (verified, ledger) = (self.dir.join(VERIFIED), self.dir.join(LEDGER));
        if verified.exists() && !ledger.exists() {
            fs::rename(verified, ledger)?;
        }
        Ok(())
    }

    /// Renames a history without overwriting an earlier one: each may be evidence.
    fn set_aside(&self, history: &Path, name: &str) -> io::Result<()> {
        let (mut target, mut number) = (self.dir.join(name), 1);
        while files::exists(&target)? {
            number += 1;
            target = self.dir.join(format!("{name}.{number}"));
        }
        fs::rename(history, target)
    }

    /// The last entry that both histories share, and the signed statements after it.
    fn statements_missing_from(
        &self,
        other: &Self,
        old: &LedgerView,
        new: &LedgerView,
    ) -> io::Result<(u64, Vec<Command>)> {
        let (files, size) = (self.files(), old.head.seq.min(new.head.seq));
        let pairs = leaves(&files, size)?
            .into_iter()
            .zip(leaves(&other.files(), size)?);
        let shared = pairs.take_while(|(ours, theirs)| ours == theirs).count() as u64;

        let mut statements = Vec::new();
        for raw in files.range(shared + 1, old.head.seq)? {
            let raw = raw?;
            let line = Line::decode(&raw).map_err(io::Error::other)?;
            let entry = Entry::read(&line).map_err(io::Error::other)?;
            statements.extend(Command::that_causes(&entry.event));
        }

        statements
            .retain(|command| !matches!(command, Command::RecordState | Command::ChangeHost(_)));
        Ok((shared, statements))
    }
}

#[cfg(any(target_os = "linux", target_os = "macos"))]
fn exchange(one: &Path, other: &Path) -> io::Result<()> {
    use rustix::fs::{CWD, RenameFlags, renameat_with};
    Ok(renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE)?)
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
fn exchange(_one: &Path, _other: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}
