//! The files of a record log, which only their owner and group may read.

use std::fs::File;
use std::io;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::records::RecordsError;
use crate::storage::backend::{Disk, Storage};
use crate::storage::lock::LockError;
use crate::storage::{AppendError, LockTimeout, files};

pub(crate) const FILE_MODE: u32 = 0o640;
pub(crate) const DIR_MODE: u32 = 0o750;
const VERSION: u32 = 1;
pub(crate) const MAX_BYTES: u64 = 64 << 20;

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u32,
    content: T,
}

/// Reads a versioned side file, if it exists.
pub(crate) fn load<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, RecordsError> {
    let read = || -> io::Result<_> {
        let path =
            files::resolve(files::parent_of(path)).join(path.file_name().unwrap_or_default());
        let Some(text) = files::read_if_there(&path, MAX_BYTES)? else {
            return Ok(None);
        };
        let file: Versioned<&serde_json::value::RawValue> = serde_json::from_str(&text)?;
        if file.version != VERSION {
            return Err(io::Error::other(
                "written by a newer version of Althing; upgrade this one",
            ));
        }
        Ok(Some(serde_json::from_str(file.content.get())?))
    };
    read().map_err(failed(path))
}

/// Replaces a versioned side file atomically and durably.
pub(crate) fn save(path: &Path, content: &impl Serialize) -> Result<(), RecordsError> {
    let text = serde_json::to_vec(&Versioned {
        version: VERSION,
        content,
    })
    .map_err(io::Error::from);
    let real = files::resolve(files::parent_of(path)).join(path.file_name().unwrap_or_default());
    text.and_then(|text| files::replace(&real, FILE_MODE, &text))
        .map_err(failed(path))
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
