//! Files and directories that only their owner may read or change.

use std::fs::{self, File, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{StatVfsMountFlags, statvfs};

use crate::storage::{files, shared_volume};

/// The mode of a private directory.
const DIR_MODE: u32 = 0o700;
/// The mode of a private file.
pub(crate) const FILE_MODE: u32 = 0o600;
/// The mode bits of group and others.
const FOREIGN_BITS: u32 = 0o077;
const FOREIGN_WRITE_BITS: u32 = 0o022;
const GROUP_READ_BIT: u32 = 0o040;

/// A private file or directory can't be used.
///
/// It has no message of its own, because each caller converts it into its own error type.
#[derive(Debug)]
pub(crate) enum PrivateFileError {
    /// Group or others have access; `mode` is what it should be.
    Permissions { path: PathBuf, mode: u32 },
    /// An I/O operation failed.
    Io { path: PathBuf, source: io::Error },
}

/// Attaches the path to an I/O error.
pub(crate) fn io_error(path: &Path) -> impl FnOnce(io::Error) -> PrivateFileError + '_ {
    |source| PrivateFileError::Io {
        path: path.to_owned(),
        source,
    }
}

fn check_mode(path: &Path, metadata: &Metadata, mode: u32) -> Result<(), PrivateFileError> {
    if metadata.mode() & FOREIGN_BITS == 0 {
        return Ok(());
    }
    Err(PrivateFileError::Permissions {
        path: path.to_owned(),
        mode,
    })
}

/// Checks that a directory is private; a missing one holds nothing that could leak.
pub(crate) fn check_dir(path: &Path) -> Result<(), PrivateFileError> {
    match shared_volume::reclaim_dir(path) {
        Ok(metadata) => check_mode(path, &metadata, DIR_MODE),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(io_error(path)(error)),
    }
}

/// Durably creates a private directory if it is missing, and checks that it is private.
pub(crate) fn ensure_dir(path: &Path) -> Result<(), PrivateFileError> {
    if !fs::exists(path).map_err(io_error(path))? {
        files::create_private_dirs(path).map_err(io_error(path))?;
        sync_parent(path)?;
    }
    check_dir(path)
}

/// Syncs the directory that holds `path`.
pub(super) fn sync_parent(path: &Path) -> Result<(), PrivateFileError> {
    let parent = files::parent_of(path);
    files::sync_dir(parent).map_err(io_error(parent))
}

/// Opens a private file for reading.
pub(super) fn open(path: &Path) -> Result<File, PrivateFileError> {
    checked(path, files::open(path))
}

/// Opens a private file for reading and appending, and creates it durably where it is missing.
pub(super) fn open_append(path: &Path) -> Result<File, PrivateFileError> {
    let file = checked(path, files::open_append_or_create(path, FILE_MODE))?;
    sync_parent(path)?;
    Ok(file)
}

/// Refuses a file that was just opened unless it is private.
pub(crate) fn checked(path: &Path, opened: io::Result<File>) -> Result<File, PrivateFileError> {
    let file = opened.map_err(io_error(path))?;
    // The mode is read from the open file, because the path may name a different one by now.
    let metadata = shared_volume::reclaim(&file, path).map_err(io_error(path))?;
    check_mode(path, &metadata, FILE_MODE)?;
    Ok(file)
}

/// Checks that no other user can replace the keys in a directory; a missing one has none.
pub(super) fn check_key_dir(path: &Path) -> Result<(), PrivateFileError> {
    let metadata = match shared_volume::reclaim_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        metadata => metadata.map_err(io_error(path))?,
    };
    // The root of a Kubernetes secret volume has mode 1777, on a read-only mount.
    let is_read_only =
        || statvfs(path).is_ok_and(|mount| mount.f_flag.contains(StatVfsMountFlags::RDONLY));
    if metadata.mode() & FOREIGN_WRITE_BITS == 0 || is_read_only() {
        return Ok(());
    }
    check_mode(path, &metadata, DIR_MODE)
}

/// Opens a private key. Its group may read it, which is how secret mounts give a service access.
pub(super) fn open_key(path: &Path) -> Result<File, PrivateFileError> {
    let real = files::resolve(path);
    let file = files::open(&real).map_err(io_error(path))?;
    let metadata = shared_volume::reclaim(&file, &real).map_err(io_error(path))?;
    if metadata.mode() & FOREIGN_BITS != GROUP_READ_BIT {
        check_mode(path, &metadata, FILE_MODE)?;
    }
    Ok(file)
}

/// New files that are removed again unless all of them could be written.
#[derive(Default)]
pub(super) struct NewFiles {
    created: Vec<PathBuf>,
}

impl NewFiles {
    /// Creates a private file, which must not exist, and makes its content durable.
    pub(super) fn write(&mut self, path: &Path, content: &[u8]) -> Result<(), PrivateFileError> {
        let mut file = files::create_new(path, FILE_MODE).map_err(io_error(path))?;
        self.created.push(path.to_owned());
        file.write_all(content)
            .and_then(|()| file.sync_all())
            .map_err(io_error(path))
    }

    /// Syncs the files' directories, and keeps the files from being removed on drop.
    pub(super) fn keep(mut self) -> Result<(), PrivateFileError> {
        for path in &self.created {
            sync_parent(path)?;
        }
        self.created.clear();
        Ok(())
    }
}

impl Drop for NewFiles {
    fn drop(&mut self) {
        for path in &self.created {
            // A failure to clean up is ignored, so that it does not hide the original error.
            let _ = files::remove(path);
        }
    }
}
