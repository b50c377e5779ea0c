//! The files of a record log, which only their owner and group may read.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::statvfs;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::records::RecordsError;
use crate::storage::backend::{Disk, Storage};
use crate::storage::lock::LockError;
use crate::storage::side_files::{self, Versioning};
use crate::storage::{AppendError, LockTimeout, files};

pub(crate) const FILE_MODE: u32 = 0o640;
pub(crate) const DIR_MODE: u32 = 0o750;
const MAX_RESERVE: u64 = 16 << 20;
pub(crate) const MAX_BYTES: u64 = 64 << 20;

/// Reads a versioned side file, if it exists. `advice` says what to do if it is damaged.
pub(crate) fn load<T: DeserializeOwned>(
    path: &Path,
    advice: &str,
) -> Result<Option<T>, RecordsError> {
    let loaded = side_files::load(&in_real_dir(path), Versioning::Enveloped, advice);
    Ok(loaded.map_err(AppendError::Io)?)
}

/// Replaces a versioned side file atomically and durably.
pub(crate) fn save(path: &Path, content: &impl Serialize) -> Result<(), RecordsError> {
    side_files::encode(content, Versioning::Enveloped)
        .and_then(|text| {
            side_files::write(
                &in_real_dir(path),
                FILE_MODE,
                text.as_bytes(),
                side_files::MAX_BYTES,
            )
        })
        .map_err(failed(path))
}

fn in_real_dir(path: &Path) -> PathBuf {
    files::resolve(files::parent_of(path)).join(path.file_name().unwrap_or_default())
}

/// Refuses `bytes` of records of calls if they would use the space that stops, erasures and pruning need.
pub(crate) fn check_reserve(dir: &Path, bytes: usize) -> Result<(), RecordsError> {
    // Some file systems don't report their size, and must still take records.
    let Some(disk) = statvfs(dir).ok().filter(|disk| disk.f_blocks > 0) else {
        return Ok(());
    };
    let reserve = MAX_RESERVE.min(disk.f_blocks.saturating_mul(disk.f_frsize) / 20);
    if disk.f_bavail.saturating_mul(disk.f_frsize) >= reserve + bytes as u64 {
        return Ok(());
    }
    let message = "the rest of the disk is reserved for stops; enlarge it, or delete past months with `althing records prune`";
    Err(AppendError::Full(io::Error::new(io::ErrorKind::StorageFull, message)).into())
}

pub(crate) fn failed(path: &Path) -> impl FnOnce(io::Error) -> RecordsError + '_ {
    move |error| {
        AppendError::Io(io::Error::new(
            error.kind(),
            format!("{}: {error}", path.display()),
        ))
        .into()
    }
}

/// The disk, with stricter permissions for new files than a ledger has.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PrivateDisk;

impl Storage for PrivateDisk {
    type File = File;
    type Lock = <Disk as Storage>::Lock;

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        files::create_dir(path, DIR_MODE)
    }

    fn create_new(&self, path: &Path) -> io::Result<File> {
        files::create_new(path, FILE_MODE)
    }

    fn lock(&self, path: &Path, wait: LockTimeout) -> Result<Self::Lock, LockError> {
        Disk.lock(path, wait)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        Disk.exists(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        Disk.list(dir)
    }

    fn open(&self, path: &Path) -> io::Result<File> {
        Disk.open(path)
    }

    fn open_append(&self, path: &Path) -> io::Result<File> {
        Disk.open_append(path)
    }

    fn len(&self, path: &Path) -> io::Result<u64> {
        Disk.len(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        Disk.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        Disk.remove(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        Disk.sync_dir(path)
    }
}
