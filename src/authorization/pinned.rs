//! Rollback protection: the last entry that this user saw of each ledger (CKPT-5, CKPT-8).
//!
//! A ledger can't show that it was truncated or restored from a backup, so the heads are kept outside it:
//!
//! ```text
//! ledgers/<ledger id>.json
//! paths/<SHA-256 of the ledger directory's path>.json
//! snapshots/<SHA-256 of the ledger directory's real path>/
//! ```

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{HeadError, Installation};
use crate::chain::line::{Head, Line};
use crate::storage::backend::Storage;
use crate::storage::stalls::TimedWrite;
use crate::storage::{LedgerFiles, files};
use crate::values::digest::Digest;
use crate::values::id::LedgerId;
use crate::values::time::Timestamp;
use crate::view::snapshot::SnapshotDir;

const MAX_BYTES: u64 = 4096;
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The pins that this process has written, and not synced yet.
static UNSYNCED: PinFiles = PinFiles(Mutex::new(BTreeSet::new()));
/// The pins that this process has found empty, and not warned of yet.
static EMPTIED: PinFiles = PinFiles(Mutex::new(BTreeSet::new()));

struct PinFiles(Mutex<BTreeSet<PathBuf>>);

impl PinFiles {
    fn take_under(&self, dir: &Path) -> BTreeSet<PathBuf> {
        let mut files = self.0.lock();
        let (taken, others) = files.iter().cloned().partition(|it| it.starts_with(dir));
        *files = others;
        taken
    }
}

/// The last entry that was seen of a ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PinnedHead {
    /// The ledger.
    pub ledger: LedgerId,
    /// The entry's number.
    pub seq: u64,
    /// The entry's hash.
    pub hash: Digest,
    /// The term in which it was written.
    #[serde(default)]
    pub term: u64,
    /// When it was seen.
    pub at: Timestamp,
    /// The version that verified all signatures up to it.
    #[serde(default)]
    checked_by: String,
    /// True as long as the ledger may have been seen only in copies.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_from_copy: bool,
}

impl PinnedHead {
    /// The head of a ledger that was verified at `at`.
    #[must_use]
    pub fn new(ledger: LedgerId, head: Head, term: u64, at: Timestamp) -> Self {
        let Head { seq, hash } = head;
        Self {
            ledger,
            seq,
            hash,
            term,
            at,
            checked_by: VERSION.to_owned(),
            is_from_copy: false,
        }
    }

    /// Returns whether this user has had an installation of the ledger. Anyone can send a copy of a look-alike group,
    /// so having read one is no reason to trust that group's receipts.
    #[doc(hidden)]
    #[must_use]
    pub const fn confers_trust(&self) -> bool {
        !self.is_from_copy
    }

    const fn position(&self) -> (u64, u64) {
        (self.term, self.seq)
    }

    /// The head for [`LedgerOptions::checked`](crate::ledger::LedgerOptions), if this version verified it.
    #[must_use]
    pub fn checked(&self) -> Option<Head> {
        (self.checked_by == VERSION).then(|| self.head())
    }

    pub(super) const fn head(&self) -> Head {
        Head {
            seq: self.seq,
            hash: self.hash,
        }
    }

    /// Verifies that the ledger in `files`, which ends at `found`, continues this head.
    pub(super) fn verify<S: Storage>(
        &self,
        found: &Self,
        files: &LedgerFiles<S>,
    ) -> Result<(), HeadError> {
        let verified = if self.ledger != found.ledger {
            Err(HeadError::other_ledger(self.ledger, found.ledger))
        } else if found.term > self.term {
            // A failover may drop entries. Replay has verified that a majority chose where the new host continues.
            Ok(())
        } else {
            verify_entry(self.head(), found.head(), files)
        };
        verified.map_err(|error| HeadError {
            message: format!("{error} (pinned {})", self.at),
            ..error
        })
    }
}

/// Verifies that the ledger in `files`, which ends at `head`, contains the entry `expected`.
pub(super) fn verify_entry<S: Storage>(
    expected: Head,
    head: Head,
    files: &LedgerFiles<S>,
) -> Result<(), HeadError> {
    if expected == head || expected.seq == 0 {
        return Ok(());
    }
    if head.seq < expected.seq {
        return Err(HeadError::truncated(expected.seq, head.seq));
    }

    let found = files
        .find(expected.seq)
        .map_err(|error| HeadError::unreadable(&error))?;
    if found.is_some_and(|(_, raw)| is_entry(&raw, expected)) {
        return Ok(());
    }
    let Head { seq, hash } = expected;
    Err(HeadError::inconsistent(&format!(
        "entry {seq} with the hash {hash}"
    )))
}

pub(super) fn is_entry(raw: &[u8], entry: Head) -> bool {
    Line::decode(raw).is_ok_and(|line| line.entry_hash == entry.hash && line.hash_matches())
}

/// A directory of pinned heads and snapshots. Keep it private, and out of the ledger's backups. See
/// [`Ledger::pin`](crate::Ledger::pin).
#[derive(Debug, Clone)]
pub struct PinnedHeads {
    dir: PathBuf,
}

impl PinnedHeads {
    /// The heads in `dir`, which is created when the first one is pinned.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self { dir: dir.into() }
    }

    /// The head that was last seen in the ledger directory `path`.
    ///
    /// # Errors
    /// `state.malformed` or `state.unreadable`: a head that can't be read might contradict the ledger.
    pub fn of_path(&self, path: &Path) -> Result<Option<PinnedHead>, HeadError> {
        load(&self.path_file(path))
    }

    /// The head that was last seen of a ledger, in any directory.
    ///
    /// # Errors
    /// As [`of_path`](Self::of_path).
    pub fn of_ledger(&self, ledger: LedgerId) -> Result<Option<PinnedHead>, HeadError> {
        load(&self.ledger_file(ledger))
    }

    /// Verifies that the ledger in `files`, which ends at `found`, continues the heads pinned for it and for `path`.
    ///
    /// # Errors
    /// A [mismatch](HeadError::is_mismatch), or as [`of_path`](Self::of_path).
    pub fn verify<S: Storage>(
        &self,
        path: &Path,
        found: &PinnedHead,
        files: &LedgerFiles<S>,
    ) -> Result<(), HeadError> {
        let pinned = self.applicable(path, found.ledger)?;
        pinned
            .iter()
            .try_for_each(|pinned| pinned.verify(found, files))
    }

    pub(crate) fn applicable(
        &self,
        path: &Path,
        ledger: LedgerId,
    ) -> Result<Vec<PinnedHead>, HeadError> {
        Ok(self
            .of_path(path)?
            .into_iter()
            .chain(self.of_ledger(ledger)?)
            .collect())
    }

    /// Pins a verified head, unless a later one is pinned already.
    ///
    /// # Errors
    /// `state.unwritable`, or as [`of_path`](Self::of_path).
    pub fn advance(&self, path: &Path, head: &PinnedHead) -> Result<(), HeadError> {
        let is_copy = Installation::at(path).is_marked_copy();
        advance_file(self.path_file(path), head, is_copy)?;
        // The sender of a copy can leave out its marks.
        advance_file(self.ledger_file(head.ledger), head, true)
    }

    /// Removes the heads of a path and of a ledger, and the snapshot, after a deliberate rollback.
    ///
    /// # Errors
    /// If a file can't be removed.
    pub fn forget(&self, path: &Path, ledger: Option<LedgerId>) -> io::Result<()> {
        SnapshotDir(self.snapshot_dir(path)).discard()?;
        files::remove_if_there(&self.path_file(path))?;
        // An open ledger knows its directory by the resolved path.
        files::remove_if_there(&self.path_file(&files::resolve(path)))?;
        ledger.map_or(Ok(()), |ledger| {
            files::remove_if_there(&self.ledger_file(ledger))
        })
    }

    fn ledger_file(&self, ledger: LedgerId) -> PathBuf {
        self.dir.join("ledgers").join(format!("{ledger}.json"))
    }

    /// Symlinks are not resolved, so that the pin is still found when a link to the ledger dangles.
    fn path_file(&self, path: &Path) -> PathBuf {
        let name = name_of(path);
        self.dir.join("paths").join(format!("{name}.json"))
    }
}

#[doc(hidden)]
impl PinnedHeads {
    /// The user's state directory.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Notes that this user has an installation of a ledger, so that its pin [confers trust](PinnedHead::confers_trust).
    pub fn trust(&self, head: &PinnedHead) -> Result<(), HeadError> {
        advance_file(self.ledger_file(head.ledger), head, false)
    }

    /// As [`verify`](Self::verify), but a rollback is not an error: this returns the latest pinned head that the ledger
    /// lacks.
    pub fn missing_from<S: Storage>(
        &self,
        path: &Path,
        found: &PinnedHead,
        files: &LedgerFiles<S>,
    ) -> Result<Option<PinnedHead>, HeadError> {
        let mut missing = Vec::new();
        for pinned in self.applicable(path, found.ledger)? {
            match pinned.verify(found, files) {
                Err(error) if error.is_rollback() => missing.push(pinned),
                verified => verified?,
            }
        }
        Ok(missing.into_iter().max_by_key(|head| (head.term, head.seq)))
    }

    /// Compares a copy that is only displayed with the head that was last seen of its ledger, in any directory. Returns
    /// that head if the copy is older.
    ///
    /// # Errors
    /// A [mismatch](HeadError::is_mismatch) if the copy is not older and lacks that head, or as
    /// [`of_path`](Self::of_path).
    pub fn compare_copy<S: Storage>(
        &self,
        found: &PinnedHead,
        files: &LedgerFiles<S>,
    ) -> Result<Option<PinnedHead>, HeadError> {
        match self.of_ledger(found.ledger)? {
            Some(seen) if found.position() < seen.position() => Ok(Some(seen)),
            Some(seen) => seen.verify(found, files).map(|()| None),
            None => Ok(None),
        }
    }

    /// Pins the head of a [compared](Self::compare_copy) copy by its ledger alone. An installation's pin stays as it
    /// is, or a copy with entries that the group never recorded would make that installation look rolled back.
    ///
    /// # Errors
    /// As [`advance`](Self::advance).
    pub fn advance_copy(&self, head: &PinnedHead) -> Result<(), HeadError> {
        if self
            .of_ledger(head.ledger)?
            .is_some_and(|seen| seen.confers_trust())
        {
            return Ok(());
        }
        advance_file(self.ledger_file(head.ledger), head, true)
    }

    /// Makes the heads that this process has pinned durable. It is a step of its own, so that no denial waits for it.
    pub fn sync(&self) -> Result<(), HeadError> {
        for file in UNSYNCED.take_under(&self.dir) {
            let _timed = TimedWrite::begin();
            let synced = files::open(&file).and_then(|pin| pin.sync_all());
            match synced.and_then(|()| files::sync_dir(files::parent_of(&file))) {
                // The pin has been forgotten since.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                synced => synced.map_err(|error| failure("state.unwritable", &file, error))?,
            }
        }
        Ok(())
    }

    /// A warning for each pin that was found empty since the last call.
    pub fn take_warnings(&self) -> impl Iterator<Item = String> + use<> {
        EMPTIED.take_under(&self.dir).into_iter().map(|file| {
            let file = file.display();
            format!("the pinned head {file} was empty, as after a power cut, so it could not reveal a rollback")
        })
    }

    /// The directory for the snapshot of the ledger directory `path`.
    #[must_use]
    pub fn snapshot_dir(&self, path: &Path) -> PathBuf {
        let name = name_of(&files::resolve(path));
        self.dir.join("snapshots").join(name.to_string())
    }

    /// Removes the snapshots whose ledgers are gone, and those that a killed process left unfinished. The pinned heads
    /// stay, so that an older ledger in the same place is still detected.
    pub fn remove_abandoned_snapshots(&self) {
        let dir = self.dir.join("snapshots");
        for name in files::list(&dir).unwrap_or_default() {
            if name.parse::<Digest>().is_ok() {
                let snapshot = SnapshotDir(dir.join(name));
                // A file that can't be removed only wastes space.
                let _ = snapshot.remove_if_abandoned();
                let _ = snapshot.remove_abandoned_draft();
            }
        }
    }
}

fn advance_file(file: PathBuf, head: &PinnedHead, is_copy: bool) -> Result<(), HeadError> {
    let known = load(&file)?;
    let latest = match &known {
        Some(known) if known.position() >= head.position() => known,
        _ => head,
    };
    let next = PinnedHead {
        is_from_copy: is_copy && known.as_ref().is_none_or(|known| known.is_from_copy),
        ..latest.clone()
    };
    if known.as_ref() != Some(&next) {
        store(&file, &next).map_err(|error| failure("state.unwritable", &file, error))?;
        UNSYNCED.0.lock().insert(file);
    }
    Ok(())
}

fn name_of(path: &Path) -> Digest {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    Digest::of(path.as_os_str().as_bytes())
}

fn failure(code: &'static str, file: &Path, error: impl std::fmt::Display) -> HeadError {
    let message = format!("{}: {error}", file.display());
    HeadError { code, message }
}

fn load(file: &Path) -> Result<Option<PinnedHead>, HeadError> {
    let text = files::read_if_there(file, MAX_BYTES).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => failure("state.malformed", file, error),
        _ => failure("state.unreadable", file, error),
    })?;
    // A power cut between the rename and the sync leaves a file without content, or with zeros in its place.
    if text
        .as_ref()
        .is_some_and(|it| it.bytes().all(|byte| byte == 0))
    {
        EMPTIED.0.lock().insert(file.to_owned());
        return Ok(None);
    }
    // A pin from the first release belongs to a ledger that has to be migrated, and does not apply to the migrated
    // ledger.
    let text = text.filter(|text| !text.starts_with(r#"{"origin":"althing/v1/"#));
    let head = text.map(|text| serde_json::from_str(&text)).transpose();
    head.map_err(|error| failure("state.malformed", file, error))
}

#[allow(
    clippy::disallowed_methods,
    reason = "concurrent writers need distinct temporary names"
)]
fn store(file: &Path, head: &PinnedHead) -> io::Result<()> {
    let _timed = TimedWrite::begin();
    files::create_state_dirs(files::parent_of(file))?;
    let text = serde_json::to_string(head)? + "\n";
    let temporary = file.with_extension(format!("{}.tmp", uuid::Uuid::new_v4()));
    let written = files::create_new(&temporary, 0o600)?.write_all(text.as_bytes());
    written
        .and_then(|()| files::rename(&temporary, file))
        .inspect_err(|_| {
            let _ = files::remove(&temporary);
        })
}
