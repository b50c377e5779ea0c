//! The user's state directory: pinned heads, and the last entry that `althing status` showed.

use std::path::{Path, PathBuf};

use super::error::CliError;
use super::exit::ExitReason;
use althing::authorization::{HeadError, PinnedHead, PinnedHeads};
use althing::internal::files;
use althing::values::id::LedgerId;
use althing_hosting::internal::{codes, state_directory};

/// The state directory, or the reason why there is none.
pub struct StateDirectory(Result<PathBuf, String>);

impl StateDirectory {
    /// Uses `dir` as the state directory, or else the default one. If this user can't access it, they are treated as
    /// having no state directory.
    pub fn new(dir: Option<PathBuf>) -> Self {
        Self(state_directory(dir))
    }

    /// The directory, if there can be one.
    pub fn dir(&self) -> Option<&Path> {
        self.0.as_deref().ok()
    }

    /// The pinned heads, if there is a state directory.
    pub fn heads(&self) -> Option<PinnedHeads> {
        self.dir().map(PinnedHeads::new)
    }

    /// Why no head can be pinned, if none can.
    pub fn problem(&self) -> Option<&str> {
        self.0.as_ref().err().map(String::as_str)
    }

    /// Runs `work` on the pinned heads, if there are any.
    pub fn with_heads<T: Default>(
        &self,
        work: impl FnOnce(PinnedHeads) -> Result<T, HeadError>,
    ) -> Result<T, CliError> {
        let result = self.heads().map(work).transpose();
        Ok(result?.unwrap_or_default())
    }

    /// The head pinned for the directory `ledger`.
    pub fn of_path(&self, ledger: &Path) -> Result<Option<PinnedHead>, CliError> {
        self.with_heads(|heads| heads.of_path(ledger))
    }

    /// Returns whether this user has had an installation of a ledger, and so need not name it to verify its receipts.
    pub fn trusts(&self, ledger: LedgerId) -> Result<bool, CliError> {
        let pinned = self.with_heads(|heads| heads.of_ledger(ledger))?;
        Ok(pinned.is_some_and(|head| head.confers_trust()))
    }

    /// Removes the heads pinned for a directory and for a ledger.
    pub fn forget(&self, ledger: &Path, id: Option<LedgerId>) -> Result<(), CliError> {
        self.dir().map_or(Ok(()), |dir| {
            PinnedHeads::new(dir)
                .forget(ledger, id)
                .map_err(|error| CliError::file(dir, &error))
        })
    }

    /// The last entry that `althing status` showed.
    pub fn looked_at(&self, ledger: LedgerId) -> Option<althing::Head> {
        let text = files::read_if_there(&self.look_file(ledger)?, 4096).ok()??;
        let PinnedHead { seq, hash, .. } = serde_json::from_str(&text).ok()?;
        Some(althing::Head { seq, hash })
    }

    /// Stores the last entry that `althing status` showed. If that fails, the next status repeats the same news.
    pub fn note_look(&self, read: &PinnedHead) {
        let write = |file: PathBuf| {
            files::create_state_dirs(files::parent_of(&file))?;
            files::replace(&file, 0o600, &serde_json::to_vec(read)?)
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
    CliError::new(ExitReason::Mismatch, codes::CHECKPOINT_TRUNCATED, message).hint(
        "put the ledger's files back, uncompressed, or repeat an interrupted `althing restore`; if the ledger was \
         removed on purpose, run `althing verify --forget`, or `althing init --forget` to found a new one here",
    )
}

impl From<HeadError> for CliError {
    fn from(error: HeadError) -> Self {
        let (exit, hint) = if error.is_mismatch() {
            (
                ExitReason::Mismatch,
                "get the complete ledger from another member; after a deliberate rollback, `althing verify --forget` \
                 accepts this one",
            )
        } else {
            (
                ExitReason::Failure,
                "`althing verify --forget` pins the ledger as it is now; --state DIR selects another state directory",
            )
        };
        Self::new(exit, error.code(), error.to_string()).hint(hint)
    }
}
