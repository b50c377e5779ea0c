//! The id under which an installation signs confirmations. A copied or restored directory gets a new id, because it
//! can't account for the leases that the original has taken since. Only a move keeps the id.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::iter::successors;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::node::confirmations::progress::ConfirmationProgress;
use althing::Digest;
use althing::internal::confirmation::{Confirmation, MAX_INSTALLATIONS};
use althing::internal::side_files::{CONFIRMING, CONFIRMING_LOCK};
use althing::{LedgerId, NodeId, State};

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
pub(in crate::node) struct Identity {
    pub(in crate::node) id: Uuid,
    /// Differs in every copy of the directory.
    directory: Uuid,
}

impl Identity {
    pub(in crate::node) fn of(dir: &Path, progress: &ConfirmationProgress) -> Option<Self> {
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
    pub(in crate::node) fn adopt(dir: &Path, progress: &mut ConfirmationProgress) -> Option<Self> {
        progress.identity = Some(Self::of(dir, progress)?);
        progress.original = Original::Unknown;
        progress.identity
    }
}

pub(in crate::node) fn id_from(text: &str) -> Uuid {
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

/// `first`, and the ids that follow it with each return. They are derived, so that a crash can't lose one, and so that
/// all machines on a database choose the same.
pub(in crate::node) fn ids_from(first: Uuid) -> impl Iterator<Item = Uuid> {
    successors(Some(first), |id| Some(id_from(&format!("after {id}")))).take(MAX_INSTALLATIONS + 1)
}

pub(in crate::node) fn first_database_id(ledger: LedgerId) -> Uuid {
    id_from(&format!("database {ledger}"))
}

pub(in crate::node) fn is_database_id(id: Uuid, ledger: LedgerId) -> bool {
    ids_from(first_database_id(ledger)).any(|candidate| candidate == id)
}

/// The members whose machines on a database have enrolled. Of one installation's `enrolments`, the last counts.
pub(in crate::node) fn enrolled_on_databases(
    enrolments: &[Confirmation],
    state: &State,
) -> BTreeSet<NodeId> {
    let latest: BTreeMap<_, _> = enrolments
        .iter()
        .map(|it| ((it.member, it.installation), it.since))
        .collect();
    latest
        .into_iter()
        .filter(|((_, id), since)| since.is_some() && is_database_id(*id, state.ledger))
        .map(|((member, _), _)| member)
        .collect()
}
