//! The board's small files beside the ledger: versioned JSON that only its owner can read.

use std::io;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use althing::storage::files;

const VERSION: u32 = 1;
const MODE: u32 = 0o600;
const MAX_BYTES: u64 = 64 << 20;

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u32,
    #[serde(flatten)]
    content: T,
}

#[derive(Debug)]
pub(crate) struct SideFile(PathBuf);

impl SideFile {
    pub(crate) fn new(dir: &Path, name: &str) -> Self {
        Self(files::resolve(dir).join(name))
    }

    pub(crate) fn read<T: DeserializeOwned>(&self) -> io::Result<Option<T>> {
        let Some(text) = files::read_if_there(&self.0, MAX_BYTES)?.map(Zeroizing::new) else {
            return Ok(None);
        };
        // The version comes first, because a later one may have another shape.
        let Versioned {
            version,
            content: (),
        } = serde_json::from_str(&text)?;
        if version != VERSION {
            return Err(io::Error::other(format!(
                "version {version} needs a newer Althing"
            )));
        }
        Ok(Some(serde_json::from_str(&text)?))
    }

    pub(crate) fn write(&self, content: &impl Serialize) -> io::Result<()> {
        let text = Zeroizing::new(serde_json::to_vec(&Versioned {
            version: VERSION,
            content,
        })?);
        files::replace(&self.0, MODE, &text)
    }

    /// Keeps other threads and processes from changing the file until the result is dropped.
    pub(crate) fn lock(&self) -> io::Result<std::fs::File> {
        let lock = files::open_lock(&self.0.with_extension("lock"), MODE)?;
        lock.lock()?;
        Ok(lock)
    }

    pub(crate) fn remove(&self) -> io::Result<()> {
        files::remove_if_there(&self.0)
    }
}
