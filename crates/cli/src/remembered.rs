//! The user's state directory: pinned heads, and the last entry that `althing status` showed.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use super::error::CliError;
use super::exit::ExitReason;
use althing::authorization::{HeadError, PinnedHead, PinnedHeads};
use althing::chain::line::Head;
use althing::rules::State;
use althing::storage::LedgerFiles;
use althing::storage::files;
use althing::values::id::LedgerId;
use althing::values::time::Timestamp;

/// The state directory, or the reason why there is none.
pub struct LedgerMemory(Result<PathBuf, String>);

/// A ledger as it was just read: every link from its first entry to its head holds.
#[derive(Debug, Clone, Copy)]
pub struct ReadLedger {
    /// The ledger.
    pub ledger: LedgerId,
    /// Its last entry.
    pub head: Head,
    /// The term of its host; none where the rules have judged nothing.
    pub term: Option<u64>,
}

impl ReadLedger {
    /// Returns what was read where it led to `state`.
    pub const fn of(state: &State, head: Head) -> Self {
        Self {
            ledger: state.ledger,
            head,
            term: Some(state.term),
        }
    }

    fn to_pinned(self, at: Timestamp) -> PinnedHead {
        PinnedHead::new(self.ledger, self.head, self.term.unwrap_or_default(), at)
    }
}

impl LedgerMemory {
    /// Returns what is remembered below `dir`, which need not exist. A place that this user can't reach holds
    /// nothing of theirs.
    pub fn new(dir: Option<PathBuf>) -> Self {
        use io::ErrorKind::{NotADirectory, PermissionDenied};
        let Some(dir) = dir else {
            return Self(Err("there is no home directory".to_owned()));
        };
        match fs::metadata(&dir) {
            Ok(found) if !found.is_dir() => {
                Self(Err(format!("{} is not a directory", dir.display())))
            }
            Err(error) if matches!(error.kind(), NotADirectory | PermissionDenied) => {
                Self(Err(format!("{}: {error}", dir.display())))
            }
            _ => Self(Ok(dir)),
        }
    }

    /// The directory, where there can be one.
    pub fn dir(&self) -> Option<&Path> {
        self.0.as_deref().ok()
    }

    /// The pinned heads, if there is a state directory.
    pub fn heads(&self) -> Option<PinnedHeads> {
        self.dir().map(PinnedHeads::new)
    }

    fn with_heads<T: Default>(
        &self,
        work: impl FnOnce(PinnedHeads) -> Result<T, HeadError>,
    ) -> Result<T, CliError> {
        let result = self.heads().map(work).transpose();
        result.map(Option::unwrap_or_default).map_err(|error| {
            let hint = if error.is_mismatch() {
                "get the complete ledger from another member; after a deliberate rollback, `althing verify --forget` \
                 accepts this one"
            } else {
                "`althing verify --forget` pins the ledger as it is now; --state DIR selects another state directory"
            };
            CliError::from(error).hint(hint)
        })
    }

    /// The head pinned for the directory `ledger`.
    pub fn of_path(&self, ledger: &Path) -> Result<Option<PinnedHead>, CliError> {
        self.with_heads(|heads| heads.of_path(ledger))
    }

    /// The head pinned for a ledger, in any directory.
    pub fn of_ledger(&self, ledger: LedgerId) -> Result<Option<PinnedHead>, CliError> {
        self.with_heads(|heads| heads.of_ledger(ledger))
    }

    /// Verifies what was read from `entries` against the heads pinned for it and for the directory `ledger`.
    pub fn check(
        &self,
        ledger: &Path,
        read: &ReadLedger,
        entries: &LedgerFiles,
    ) -> Result<(), CliError> {
        self.with_heads(|heads| heads.verify(ledger, &read.to_pinned(Timestamp::EARLIEST), entries))
    }

    /// Pins the head of a verified ledger, or says why it can't.
    pub fn remember(&self, ledger: &Path, read: &ReadLedger, at: Timestamp) -> Result<(), String> {
        let heads = PinnedHeads::new(self.0.clone()?);
        heads
            .advance(ledger, &read.to_pinned(at))
            .map_err(|error| error.to_string())
    }

    /// Removes the heads pinned for a directory and for a ledger.
    pub fn forget(&self, ledger: &Path, id: Option<LedgerId>) -> Result<(), CliError> {
        self.dir().map_or(Ok(()), |dir| {
            PinnedHeads::new(dir)
                .forget(ledger, id)
                .map_err(|error| CliError::file(dir, &error))
        })
    }

    /// The number of the last entry that `althing status` showed.
    pub fn looked_at(&self, ledger: LedgerId) -> Option<u64> {
        let text = files::read_if_there(&self.look_file(ledger)?, 4096).ok()??;
        Some(serde_json::from_str::<PinnedHead>(&text).ok()?.seq)
    }

    /// Notes what `althing status` showed. If that fails, the next one shows it again.
    pub fn note_look(&self, read: &ReadLedger, at: Timestamp) {
        let write = |file: PathBuf| {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(files::parent_of(&file))?;
            files::replace(&file, 0o600, &serde_json::to_vec(&read.to_pinned(at))?)
        };
        let _ = self.look_file(read.ledger).map(write);
    }

    fn look_file(&self, ledger: LedgerId) -> Option<PathBuf> {
        Some(self.dir()?.join("looks").join(format!("{ledger}.json")))
    }
}

/// The error for a directory that has a pinned head but no ledger.
pub fn gone(pinned: &PinnedHead) -> CliError {
    let PinnedHead { seq, at, .. } = pinned;
    let message =
        format!("expected {seq} entries or more, as on {at}, found none: its files are gone");
    CliError::new(ExitReason::Mismatch, "checkpoint.truncated", message).hint(
        "restore the ledger's files, uncompressed; if it was removed on purpose, run `althing verify --forget`, or \
         `althing init --forget` to found a new one here",
    )
}

impl From<HeadError> for CliError {
    fn from(error: HeadError) -> Self {
        let exit = if error.is_mismatch() {
            ExitReason::Mismatch
        } else {
            ExitReason::Failure
        };
        Self::new(exit, error.code(), error.to_string())
    }
}
