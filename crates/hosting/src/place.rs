//! Small files beside a copy: whom it follows, and what was signed.

use std::fs::File;
use std::io;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use althing::authorization::{Installation, host_signature};
use althing::storage::files;
use althing::{Checkpoint, State, Timestamp};

/// The file that makes a ledger's directory a copy.
const HOST: &str = "host.json";

/// The last head that the host signed, with all signatures that were seen.
pub(crate) const CHECKPOINT: &str = "checkpoint.txt";

/// The last one that members with more than half of the weight signed.
pub(crate) const SETTLED: &str = "settled.txt";

/// The most bytes of such a file.
const MAX_BYTES: u64 = 256 << 20;

const MODE: u32 = 0o600;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FollowedHost {
    url: String,
}

/// The address of the host that the ledger in `dir` is a copy from; `None` where it is none.
///
/// # Errors
/// If the file that says so can't be read.
pub fn followed_host(dir: &Path) -> io::Result<Option<String>> {
    let text = read(dir, HOST)?;
    let host = text.map(|text| serde_json::from_str::<FollowedHost>(&text));
    Ok(host.transpose()?.map(|host| host.url))
}

/// Makes the ledger in `dir` a copy of what a host writes; with `None` it is written here.
///
/// # Errors
/// If that can't be written down.
pub fn set_followed_host(dir: &Path, url: Option<&str>) -> io::Result<()> {
    match url {
        Some(url) => {
            let host = FollowedHost {
                url: url.to_owned(),
            };
            write(dir, HOST, &serde_json::to_string(&host)?)
        }
        None => {
            Installation::at(dir).mark_host();
            remove(dir, HOST)
        }
    }
}

/// The last head that the host of the ledger in `dir` signed, as far as is known here.
#[must_use]
pub fn known_checkpoint(dir: &Path) -> Option<Checkpoint> {
    checkpoint(dir, CHECKPOINT)
}

/// The time up to which the ledger in `dir` is known: that of the host's last signature, where it is a copy. `None` where
/// it is written here.
#[must_use]
pub fn vouched_until(dir: &Path, state: &State) -> Option<Timestamp> {
    // What can't be read is taken for a copy of which nothing is known.
    if matches!(followed_host(dir), Ok(None)) {
        return None;
    }
    let checkpoint = known_checkpoint(dir);
    let signed = checkpoint.and_then(|it| host_signature(&it, state));
    let signed = signed.and_then(|it| Timestamp::from_micros(it.posix_seconds * 1_000_000));
    Some(signed.unwrap_or(state.now))
}

pub(crate) fn checkpoint(dir: &Path, name: &str) -> Option<Checkpoint> {
    let text = read(dir, name).ok().flatten()?;
    Checkpoint::parse(text.as_bytes()).ok()
}

pub(crate) fn read(dir: &Path, name: &str) -> io::Result<Option<String>> {
    files::read_if_there(&dir.join(name), MAX_BYTES)
}

/// Puts a text in its place as a whole.
pub(crate) fn write(dir: &Path, name: &str, text: &str) -> io::Result<()> {
    files::replace(&dir.join(name), MODE, text.as_bytes())
}

/// The format of the files that [`load`] and [`store`] handle.
const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u32,
    content: T,
}

/// Reads a versioned file; `None` if it doesn't exist.
pub(crate) fn load<T: DeserializeOwned>(dir: &Path, name: &str) -> io::Result<Option<T>> {
    let Some(text) = read(dir, name)?.map(zeroize::Zeroizing::new) else {
        return Ok(None);
    };
    let invalid = |problem: &str| {
        let message = format!("{}: {problem}", dir.join(name).display());
        io::Error::new(io::ErrorKind::InvalidData, message)
    };
    // The parser's message could quote a secret.
    let damaged = |_| invalid("the file is damaged; restore it from a backup or remove it");
    let header: Versioned<serde::de::IgnoredAny> = serde_json::from_str(&text).map_err(damaged)?;
    if header.version != VERSION {
        return Err(invalid("a newer version wrote this file; upgrade Althing"));
    }
    let file: Versioned<T> = serde_json::from_str(&text).map_err(damaged)?;
    Ok(Some(file.content))
}

/// Replaces a versioned file atomically.
pub(crate) fn store(dir: &Path, name: &str, content: &impl Serialize) -> io::Result<()> {
    let version = VERSION;
    let text = serde_json::to_string(&Versioned { version, content })?;
    write(dir, name, &zeroize::Zeroizing::new(text))
}

pub(crate) fn remove(dir: &Path, name: &str) -> io::Result<()> {
    files::remove_if_there(&dir.join(name))
}

/// An exclusive lock between the processes that share a ledger directory.
pub(crate) struct Lock(File);

impl Lock {
    /// Guards a read-modify-write of the side files. It is never held during a request.
    pub(crate) fn side_files(dir: &Path) -> io::Result<Self> {
        Self::acquire(&dir.join("replica.lock"))
    }

    /// Guards the directory in which another history is assembled.
    pub(crate) fn staging(dir: &Path) -> io::Result<Self> {
        Self::acquire(&dir.join("next.lock"))
    }

    fn acquire(path: &Path) -> io::Result<Self> {
        let (file, start) = (files::open_lock(path, MODE)?, Instant::now());
        loop {
            match file.try_lock().map_err(io::Error::from) {
                Ok(()) => return Ok(Self(file)),
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                Err(error) if start.elapsed() > Duration::from_secs(10) => {
                    let message = format!("another process holds {}", path.display());
                    return Err(io::Error::new(error.kind(), message));
                }
                Err(_) => thread::sleep(Duration::from_millis(2)),
            }
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough: a child process that is just being started shares the descriptor.
        let _ = self.0.unlock();
    }
}
