//! Errors of the signing journal.

use std::io;
use std::path::PathBuf;

use crate::keys::private_files::PrivateFileError;
use crate::keys::{SignerError, SigningKeyError};
use crate::rules::statement::StatementError;
use crate::storage::files;
use crate::values::codes;
use crate::values::merkle::TreeRoot;

/// Why nothing was signed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JournalError {
    /// The key has signed something else in this scope.
    #[error(
        "this key has already signed \"{recorded}\" ({kind}) for {scope}, so it does \
         not sign \"{requested}\""
    )]
    AlreadySigned {
        /// The affected scope.
        scope: String,
        /// The domain tag of the recorded statement.
        kind: String,
        /// The intent that was signed earlier.
        recorded: String,
        /// The conflicting intent.
        requested: String,
    },
    /// The key has signed another tree of that size, or a larger one.
    #[error(
        "this key has already signed a checkpoint of {} entries, root {}, so it does \
         not sign one of {}, root {}", signed.size, signed.root, requested.size, requested.root
    )]
    CheckpointSigned {
        /// The largest tree that it has signed.
        signed: TreeRoot,
        /// The tree that it was asked to sign.
        requested: TreeRoot,
    },
    /// There is no proof that the tree extends the one that the key signed before.
    #[error(
        "this key has signed a checkpoint of {} entries, and there is no proof that the one of {} entries extends it", signed.size, requested.size
    )]
    NoConsistency {
        /// The largest tree that it has signed.
        signed: TreeRoot,
        /// The tree that it was asked to sign.
        requested: TreeRoot,
    },
    /// The key has already endorsed a host of this term.
    #[error(
        "this key has endorsed the host of term {term}, so it cannot sign for another host in that term or an \
         earlier one; a candidate reaches a later term by running `althing host stand` again"
    )]
    Promised {
        /// The term.
        term: u64,
    },
    /// A line of the journal can't be read, so it is unknown what the key has signed.
    #[error("{} line {line}: {problem}; not signing anything with this key", path.display())]
    Malformed {
        /// The journal.
        path: PathBuf,
        /// The line's number, from 1.
        line: u64,
        /// The problem with it.
        problem: String,
    },
    /// The file was replaced or cut off while it was in use.
    #[error("{} was replaced while it was in use", path.display())]
    Replaced {
        /// The journal.
        path: PathBuf,
    },
    /// The journal is that of another key.
    #[error("the signing journal belongs to another key")]
    WrongKey,
    /// The journal or its directory is open to other users.
    #[error("{} is open to other users; run: chmod {mode:o} {}", path.display(), path.display())]
    Permissions {
        /// The file or directory.
        path: PathBuf,
        /// The mode that it should have.
        mode: u32,
    },
    /// The statement can't be written.
    #[error(transparent)]
    Statement(#[from] StatementError),
    /// Signing failed.
    #[error(transparent)]
    Key(#[from] SigningKeyError),
    /// A signer program gave no signature.
    #[error("{}: {source}", program.display())]
    Signer {
        /// The program.
        program: PathBuf,
        /// How it failed.
        source: SignerError,
    },
    /// The system refused to read or write; nothing was signed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

impl JournalError {
    /// The stable error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::AlreadySigned { .. } | Self::CheckpointSigned { .. } => "already-signed",
            Self::Promised { .. } => "host.promised",
            Self::NoConsistency { .. } => "checkpoint.no-consistency",
            Self::Malformed { .. } => "journal.malformed",
            Self::Replaced { .. } => "journal.replaced",
            Self::WrongKey => "journal.wrong-key",
            Self::Permissions { .. } => "journal.permissions",
            Self::Statement(_) => "statement.malformed",
            Self::Key(_) => "key.crypto",
            Self::Signer { .. } => codes::KEY_SIGNER,
            Self::Io { source, .. } => files::code_or("journal.io", source),
        }
    }
}

impl From<PrivateFileError> for JournalError {
    fn from(error: PrivateFileError) -> Self {
        match error {
            PrivateFileError::Permissions { path, mode } => Self::Permissions { path, mode },
            PrivateFileError::Io { path, source } => Self::Io { path, source },
        }
    }
}
