//! Counts the records that the Python package keeps on disk, one file each, in `STATE/spool/SERVER/QUEUE`.
//!
//! `SERVER` is a quoted URL or, if the package runs the server itself, the SHA-256 of the ledger directory's path.

use std::fs::{self, File, TryLockError};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use crate::storage::files;
use crate::values::digest::Digest;

/// Counts one queue of every spool that may be meant for `ledger`. A URL doesn't say which ledger it serves, so its
/// spool always counts.
pub(crate) fn count(state_directory: &Path, ledger: &Path, queue: &str) -> u64 {
    let own = fs::canonicalize(ledger).ok();
    let own = own.map(|path| Digest::of(path.as_os_str().as_bytes()));

    let mut count = 0;
    for (name, spool) in entries(&files::resolve(&state_directory.join("spool"))) {
        if name.parse().is_ok_and(|other| Some(other) != own) {
            continue;
        }
        for (name, path) in entries(&spool.join(queue)) {
            // A file gets its name, which begins with the time, once it is complete.
            let is_complete = name.starts_with(|first: char| first.is_ascii_digit());
            count += u64::from(is_complete && !is_reserved(&path));
        }
    }
    count
}

/// A directory that this user can't list holds none of their records. After a long outage, a spool has more files than
/// [`files::list`] accepts.
fn entries(dir: &Path) -> impl Iterator<Item = (String, PathBuf)> + use<> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.map(|entry| (entry.file_name().to_string_lossy().into(), entry.path()))
}

/// A locked file stands in for a call that is still running.
fn is_reserved(path: &Path) -> bool {
    let is_locked = |file: File| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
    files::open(path).is_ok_and(is_locked)
}
