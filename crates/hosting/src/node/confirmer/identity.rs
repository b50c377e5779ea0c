//! The id under which an installation signs confirmations. A copied or restored directory gets a new id, because it
//! can't account for the leases that the original has taken since. Only a move keeps the id.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{ConfirmationProgress, ConfirmationSigner};
use althing::Digest;
use althing::authorization::Authorizer;
use althing::internal::side_files::{CONFIRMING, CONFIRMING_LOCK};

/// What the operator says, at a restore, about the installation from which the backup was made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Original {
    /// It may still be running.
    #[default]
    Unknown,
    /// It is gone, with everything that it ran.
    Gone,
    /// Its final backup has disabled it, and this directory takes its place.
    Moved,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct Identity {
    pub(super) id: Uuid,
    /// Differs in every copy of the directory.
    directory: Uuid,
}

impl Identity {
    pub(super) fn of(dir: &Path, progress: &ConfirmationProgress) -> Option<Self> {
        // The lock file is never replaced, so its inode and creation time differ in a copy or a restore. A copy made
        // with hard links shares the lock file, but its directory is newer.
        let lock = CONFIRMING_LOCK.path(dir).symlink_metadata().ok()?;
        let born = [&lock, &dir.metadata().ok()?].map(|file| {
            let created = file.created().ok();
            let created = created.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
            created.unwrap_or_default().as_nanos()
        });
        let directory = id_from(&format!("{} {} {born:?}", progress.seed, lock.ino()));

        let id = match progress.identity {
            Some(last) if last.directory == directory || progress.original == Original::Moved => {
                last.id
            }
            _ => directory,
        };
        Some(Self { id, directory })
    }

    /// As [`of`](Self::of), and also stores the identity in `progress`, so that a backup knows which installation it
    /// came from.
    pub(super) fn adopt(dir: &Path, progress: &mut ConfirmationProgress) -> Option<Self> {
        progress.identity = Some(Self::of(dir, progress)?);
        progress.original = Original::Unknown;
        progress.identity
    }
}

pub(super) fn id_from(text: &str) -> Uuid {
    let hash = Digest::of(text.as_bytes());
    Uuid::from_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

/// Tells a restored directory what became of its original. Returns the id that the original signed as, if it is known.
pub fn set_original(dir: &Path, original: Original) -> io::Result<Option<Uuid>> {
    let Some(mut progress) = CONFIRMING.load::<ConfirmationProgress>(dir)? else {
        return Ok(None);
    };
    progress.original = original;
    if let Some(Identity { id, .. }) = progress.identity {
        if original == Original::Unknown {
            progress.restored_from.insert(id);
        } else {
            progress.restored_from.remove(&id);
        }
    }
    CONFIRMING.store(dir, &progress)?;
    Ok(progress
        .key
        .and(progress.identity)
        .map(|identity| identity.id))
}

impl ConfirmationSigner<'_> {
    /// Retires the original installation if the operator declared it gone at the restore, when nothing could be signed
    /// yet.
    pub(super) fn succeed_original(
        &mut self,
        authorizer: &Authorizer,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        if let (Original::Gone, Some(original)) = (progress.original, progress.identity)
            && original.id != self.installation
        {
            self.retire(original.id, authorizer, progress)?;
        }
        Identity::adopt(self.node.dir(), progress);
        Ok(())
    }
}
