//! Reads the records that the Python package keeps on disk, one file each, in `STATE/spool/SERVER/QUEUE`.
//!
//! `SERVER` is a quoted URL or, if the package runs the server itself, the SHA-256 of the ledger directory's path.

use std::fs::{self, File, TryLockError};
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use crate::storage::files;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The most files of a queue that are read.
const MOST_READ: usize = 200;

/// How much of a file is read. Its first line is the target of its request, and its second the body.
const MAX_READ_BYTES: u64 = 16 << 10;

pub(crate) fn count(state_directory: &Path, ledger: &Path, queue: &str) -> u64 {
    let files = complete_files(state_directory, ledger, queue);
    files.filter(|(_, path)| !is_reserved(path)).count() as u64
}

/// The newest requests that have been waiting for a server since `since` or later: when each was spooled, and its path
/// and query.
#[must_use]
pub fn spooled_requests(
    state_directory: &Path,
    ledger: &Path,
    since: Timestamp,
) -> Vec<(Timestamp, String)> {
    let dated = complete_files(state_directory, ledger, "waiting").filter_map(|(name, path)| {
        let nanos: u64 = name.split_once('-')?.0.parse().ok()?;
        let at = Timestamp::from_micros(nanos / 1_000)?;
        (at >= since).then_some((at, path))
    });
    let mut dated = Vec::from_iter(dated);
    dated.sort_unstable();

    let newest = dated.into_iter().rev().take(MOST_READ);
    let waiting = newest.filter(|(_, path)| !is_reserved(path));
    Vec::from_iter(waiting.filter_map(|(at, path)| {
        let file = files::open(&path).ok()?.take(MAX_READ_BYTES);
        Some((at, BufReader::new(file).lines().next()?.ok()?))
    }))
}

/// The bodies of the requests about leases, including those that stand in for calls that are still running.
#[must_use]
pub fn spooled_leases(state_directory: &Path, ledger: &Path) -> Vec<String> {
    let mut all = Vec::from_iter(complete_files(state_directory, ledger, "leases"));
    all.sort_unstable();

    let newest = all.into_iter().rev().take(MOST_READ);
    Vec::from_iter(newest.filter_map(|(_, path)| {
        let file = files::open(&path).ok()?.take(MAX_READ_BYTES);
        BufReader::new(file).lines().nth(1)?.ok()
    }))
}

/// The files of all queues, except those of calls that are still running.
pub fn spooled_files(state_directory: &Path, ledger: &Path) -> impl Iterator<Item = PathBuf> {
    let queues = ["waiting", "refused", "leases"].into_iter();
    let files = queues.flat_map(|queue| complete_files(state_directory, ledger, queue));
    files
        .map(|(_, path)| path)
        .filter(|path| !is_reserved(path))
}

/// One queue of every spool that may be meant for `ledger`. A URL doesn't say which ledger it serves, so its spool always
/// counts.
fn complete_files(
    state_directory: &Path,
    ledger: &Path,
    queue: &str,
) -> impl Iterator<Item = (String, PathBuf)> {
    let own = fs::canonicalize(ledger).ok();
    let own = own.map(|path| Digest::of(path.as_os_str().as_bytes()));

    entries(&files::resolve(&state_directory.join("spool")))
        .filter(move |(name, _)| !name.parse().is_ok_and(|other| Some(other) != own))
        .flat_map(move |(_, spool)| entries(&spool.join(queue)))
        // A file gets its name, which begins with the time, once it is complete.
        .filter(|(name, _)| name.starts_with(|first: char| first.is_ascii_digit()))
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
