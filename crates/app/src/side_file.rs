//! Reads, writes and locks a file that is kept in the ledger directory but is not part of the ledger, such as the
//! invitations or the passkeys.

use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use althing::internal::{files, side_files};

#[derive(Debug)]
pub struct LocatedSideFile {
    dir: PathBuf,
    file: side_files::SideFile,
}

impl LocatedSideFile {
    pub fn new(dir: &Path, file: side_files::SideFile) -> Self {
        let dir = files::resolve(dir);
        Self { dir, file }
    }

    pub fn read<T: DeserializeOwned>(&self) -> io::Result<Option<T>> {
        self.file.load(&self.dir)
    }

    pub fn write(&self, content: &impl Serialize) -> io::Result<()> {
        self.file.store(&self.dir, content)
    }

    /// Keeps other threads and processes from changing the file until the result is dropped.
    pub fn lock(&self) -> io::Result<std::fs::File> {
        let path = self.file.path(&self.dir).with_extension("lock");
        let lock = files::open_lock(&path, 0o600)?;
        lock.lock()?;
        Ok(lock)
    }

    pub fn remove(&self) -> io::Result<()> {
        self.file.remove(&self.dir)
    }
}
