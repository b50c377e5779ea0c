//! The disk abstraction that a file ledger uses for all I/O.

use std::fmt::Debug;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::Path;

use super::lock::{HeldLock, LockError, LockTimeout, WriterLock};
use super::stalls::TimedWrite;
use crate::storage::files::{self, parent_of};

/// The disk operations that a file ledger needs. Tests implement it to inject faults.
pub trait Storage: Debug {
    /// An open file.
    type File: StorageFile + Send + 'static;

    /// The write lock, which is held until this value is dropped.
    type Lock: HeldLock + Send + 'static;

    /// Takes an exclusive lock on `path`.
    ///
    /// # Errors
    /// If another process holds the lock for longer than `wait`, or the lock file can't be used.
    fn lock(&self, path: &Path, wait: LockTimeout) -> Result<Self::Lock, LockError>;

    /// Makes one directory.
    ///
    /// # Errors
    /// If it exists or can't be made.
    fn create_dir(&self, path: &Path) -> io::Result<()>;

    /// Returns whether something exists at `path`.
    ///
    /// # Errors
    /// If the path can't be examined.
    fn exists(&self, path: &Path) -> io::Result<bool>;

    /// Returns the sorted names in a directory, skipping those that are not UTF-8.
    ///
    /// # Errors
    /// If it can't be read.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// Opens a file for reading only.
    ///
    /// # Errors
    /// If it does not exist or can't be opened.
    fn open(&self, path: &Path) -> io::Result<Self::File>;

    /// Opens an existing file for reading and appending.
    ///
    /// # Errors
    /// If it does not exist or can't be opened.
    fn open_append(&self, path: &Path) -> io::Result<Self::File>;

    /// Creates a new file for appending.
    ///
    /// # Errors
    /// If it exists or can't be made.
    fn create_new(&self, path: &Path) -> io::Result<Self::File>;

    /// Returns the length of the file that `path` names now.
    ///
    /// # Errors
    /// If it does not exist or can't be examined.
    fn len(&self, path: &Path) -> io::Result<u64>;

    /// Renames a file or directory, replacing the destination.
    ///
    /// # Errors
    /// If it can't be renamed.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// If it can't be removed.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Syncs a directory, so that creations, renames and removals in it survive a crash.
    ///
    /// # Errors
    /// If the directory can't be synced.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
}

/// An open file of a [`Storage`].
pub trait StorageFile: Read + Seek + Debug {
    /// Writes all of `bytes` at the end of the file.
    ///
    /// # Errors
    /// If writing fails; some of the bytes may have been written.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Syncs the file, so that its content and length survive a crash.
    ///
    /// # Errors
    /// If the sync fails. It is then unknown which of the written bytes reached the disk.
    fn sync(&mut self) -> io::Result<()>;

    /// Cuts the file to `bytes`.
    ///
    /// # Errors
    /// If that fails.
    fn truncate(&mut self, bytes: u64) -> io::Result<()>;

    /// Takes over the owner and permissions of the file that this one will replace.
    #[doc(hidden)]
    fn inherit_access(&self, _original: &Self)
    where
        Self: Sized,
    {
    }

    /// The length of the file.
    ///
    /// # Errors
    /// If it can't be examined.
    fn file_len(&self) -> io::Result<u64>;

    /// Whether the file has another name, so that it has to be reopened with [`Storage::open_append`] before a write.
    ///
    /// # Errors
    /// If it can't be examined.
    fn has_hard_link(&self) -> io::Result<bool> {
        Ok(false)
    }
}

/// The mode of new files: nobody but the owner may write to them, whatever the umask.
pub(super) const FILE_MODE: u32 = 0o644;

/// The real disk.
#[derive(Debug, Clone, Copy, Default)]
pub struct Disk;

impl Storage for Disk {
    type File = File;
    type Lock = WriterLock;

    fn lock(&self, path: &Path, wait: LockTimeout) -> Result<WriterLock, LockError> {
        WriterLock::acquire(path, wait)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        files::create_dir(path, 0o755)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        files::exists(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        files::list(dir)
    }

    fn open(&self, path: &Path) -> io::Result<File> {
        files::open(path).map_err(|error| files::inaccessible(path, error))
    }

    fn open_append(&self, path: &Path) -> io::Result<File> {
        files::open_append(path).map_err(|error| files::inaccessible(path, error))
    }

    fn create_new(&self, path: &Path) -> io::Result<File> {
        files::create_new(path, FILE_MODE)
    }

    fn len(&self, path: &Path) -> io::Result<u64> {
        files::len(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        files::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        files::remove(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        files::sync_dir(path)
    }
}

impl StorageFile for File {
    fn inherit_access(&self, original: &Self) {
        // A file system that refuses this gives every file the same permissions.
        let _ = super::hard_links::copy_access(original, self);
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let _timed = TimedWrite::if_receiving();
        super::stamps::append(self, bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        let _timed = TimedWrite::if_receiving();
        // Appending and cutting change the length, so syncing the data alone would save nothing.
        self.sync_all()
    }

    fn truncate(&mut self, bytes: u64) -> io::Result<()> {
        let _timed = TimedWrite::if_receiving();
        self.set_len(bytes)
    }

    fn file_len(&self) -> io::Result<u64> {
        self.metadata().map(|metadata| metadata.len())
    }

    fn has_hard_link(&self) -> io::Result<bool> {
        super::hard_links::is_shared(self)
    }
}

/// Creates `path` and any missing ancestors, and syncs the parent of each.
pub(crate) fn create_dirs<S: Storage>(storage: &S, path: &Path) -> io::Result<()> {
    if path.as_os_str().is_empty() {
        return Ok(());
    }

    let parent = parent_of(path);
    if storage.exists(path)? {
        // The process that created it may have ended before the sync. A parent that can't be opened
        // was not created by Althing.
        return match storage.sync_dir(parent) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
            synced => synced,
        };
    }

    create_dirs(storage, parent)?;
    match storage.create_dir(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => storage.sync_dir(parent),
    }
}

/// Appends `bytes` bytes of `from` to `to`, and passes each chunk to `see`.
pub(super) fn copy<R: Read, F: StorageFile>(
    from: &mut R,
    to: &mut F,
    bytes: u64,
    mut see: impl FnMut(&[u8]),
) -> io::Result<()> {
    const CHUNK: u64 = 1 << 20;
    let mut chunk = Vec::new();
    let mut left = bytes;
    while left > 0 {
        chunk.clear();
        let read = from.take(left.min(CHUNK)).read_to_end(&mut chunk)?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        see(&chunk);
        to.append(&chunk)?;
        left -= read as u64;
    }
    Ok(())
}
