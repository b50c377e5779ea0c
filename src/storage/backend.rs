//! The disk abstraction that a file ledger uses for all I/O.

use std::fmt::Debug;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::Path;

use super::lock::{HeldLock, LockError, LockTimeout, WriterLock};
use crate::storage::files::{self, parent_of};

/// The disk operations that a file ledger needs. Tests implement it to inject faults.
pub trait Storage: Debug {
    /// An open file.
    type File: StorageFile + Send + 'static;

    /// A lock that is held as long as one may write.
    type Lock: HeldLock + Send + 'static;

    /// Takes the lock on `path` that only one holds at a time.
    ///
    /// # Errors
    /// If somebody else keeps holding it, or it can't be taken.
    fn lock(&self, path: &Path, wait: LockTimeout) -> Result<Self::Lock, LockError>;

    /// Makes one directory.
    ///
    /// # Errors
    /// If it exists or can't be made.
    fn create_dir(&self, path: &Path) -> io::Result<()>;

    /// Returns whether something exists at `path`.
    ///
    /// # Errors
    /// If that can't be told.
    fn exists(&self, path: &Path) -> io::Result<bool>;

    /// The names in a directory, in order; names that are no text are left out.
    ///
    /// # Errors
    /// If it can't be read.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// Opens a file for reading only.
    ///
    /// # Errors
    /// If it does not exist or can't be opened.
    fn open(&self, path: &Path) -> io::Result<Self::File>;

    /// Opens an existing file for reading and for writing at its end.
    ///
    /// # Errors
    /// If it does not exist or can't be opened.
    fn open_append(&self, path: &Path) -> io::Result<Self::File>;

    /// Makes a new file for writing at its end.
    ///
    /// # Errors
    /// If it exists or can't be made.
    fn create_new(&self, path: &Path) -> io::Result<Self::File>;

    /// The length of the file that now stands at `path`.
    ///
    /// # Errors
    /// If it does not exist or can't be examined.
    fn len(&self, path: &Path) -> io::Result<u64>;

    /// Puts a file in another's place.
    ///
    /// # Errors
    /// If it can't be renamed.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// If it can't be removed.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes what was created, renamed or removed in a directory survive a crash.
    ///
    /// # Errors
    /// If that can't be promised.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
}

/// An open file of a [`Storage`].
pub trait StorageFile: Read + Seek + Debug {
    /// Writes all of `bytes` at the end of the file.
    ///
    /// # Errors
    /// If writing fails; some of the bytes may have been written.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Makes the file's bytes and length survive a crash.
    ///
    /// # Errors
    /// If that can't be promised; nothing is then known of what was written.
    fn sync(&mut self) -> io::Result<()>;

    /// Cuts the file to `bytes`.
    ///
    /// # Errors
    /// If that fails.
    fn truncate(&mut self, bytes: u64) -> io::Result<()>;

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
        files::open(path)
    }

    fn open_append(&self, path: &Path) -> io::Result<File> {
        files::open_append(path)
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
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        super::stamps::append(self, bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        // Appending and cutting change the length, so syncing the data alone would save nothing.
        self.sync_all()
    }

    fn truncate(&mut self, bytes: u64) -> io::Result<()> {
        self.set_len(bytes)
    }

    fn file_len(&self) -> io::Result<u64> {
        self.metadata().map(|metadata| metadata.len())
    }

    fn has_hard_link(&self) -> io::Result<bool> {
        super::hard_links::is_shared(self)
    }
}

/// Makes `path` and whatever is missing above it, each entry synced into its parent.
pub(super) fn create_dirs<S: Storage>(storage: &S, path: &Path) -> io::Result<()> {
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

/// Copies `bytes` bytes from one file to the end of another and shows each chunk to `see`.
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
