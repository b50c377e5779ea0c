//! A file that a state's pages are appended to.

use std::fs::File;
use std::io;
use std::sync::Arc;

use uuid::Uuid;

use super::pages::{self, PageFile, Rebuild};
use crate::rules::State;
use crate::rules::paging::paged::PageRef;
use crate::storage::files;
use crate::storage::stalls::Receiving;

/// No temporary file is begun on a disk with less free space, because the ledger may be on the same one.
const MIN_FREE_BYTES: u64 = 256 << 20;

pub(crate) struct PageLog {
    file: File,
    /// The lock of the snapshot that the file belongs to.
    _lock: Option<File>,
}

impl PageLog {
    pub(super) const fn of_snapshot(file: File, lock: File) -> Self {
        Self {
            file,
            _lock: Some(lock),
        }
    }

    pub(crate) fn temporary() -> io::Result<Self> {
        Ok(Self {
            file: temporary_file()?,
            _lock: None,
        })
    }

    /// The size of the pages so far.
    pub(crate) fn bytes(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Appends the pages of `state` that are not in this file yet, and returns the root page.
    pub(super) fn append(&mut self, state: &State) -> io::Result<PageRef> {
        pages::append(&mut self.file, state)
    }

    /// Appends the pages of `state`, and returns an equal state that reads them from this file. It fails once the file
    /// has taken half of the space that was free.
    pub(crate) fn page_out(&mut self, state: &State) -> io::Result<State> {
        let length = self.bytes()?;
        if free_bytes(&self.file)? < length {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let root = match self.append(state) {
            Ok(root) => root,
            Err(error) => {
                // Nothing refers to the new pages, and they may have filled the disk.
                self.file.set_len(length)?;
                return Err(error);
            }
        };

        // A lost page is not rebuilt here. The caller repeats the replay, or reports the error.
        let pages = self.open_pages(Box::new(|| None))?;
        let state = pages.read_state(&root);
        state.ok_or_else(|| io::Error::other("a new page can't be read back"))
    }

    /// Opens the pages that have been written so far. They stay readable after the file is renamed or removed.
    pub(crate) fn open_pages(&self, rebuild: Rebuild) -> io::Result<Arc<PageFile>> {
        PageFile::new(self.file.try_clone()?, rebuild).map(Arc::new)
    }
}

/// Creates a file without a name in the system's temporary directory, so that it is gone once it is closed.
#[allow(clippy::disallowed_methods, reason = "the name must be unpredictable")]
pub(super) fn temporary_file() -> io::Result<File> {
    let _untimed = Receiving::suspend();
    let name = format!("althing-pages-{}", Uuid::new_v4());
    let path = files::resolve(&std::env::temp_dir()).join(name);
    let file = files::create_new(&path, 0o600)?;
    files::remove(&path)?;
    if free_bytes(&file)? < MIN_FREE_BYTES {
        return Err(io::ErrorKind::StorageFull.into());
    }
    Ok(file)
}

fn free_bytes(file: &File) -> io::Result<u64> {
    let disk = rustix::fs::fstatvfs(file)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}
