//! How far the clocks of two members may differ, and the times of files.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, SystemTime};

use althing::Timestamp;

/// The clock difference that is tolerated, in seconds.
pub(crate) const TOLERANCE: u64 = 60;

/// POSIX seconds, as checkpoint signatures state them.
pub(crate) const fn seconds(time: Timestamp) -> u64 {
    time.as_micros() / 1_000_000
}

pub(crate) fn from_seconds(seconds: u64) -> Timestamp {
    Timestamp::from_micros(seconds.saturating_mul(1_000_000)).unwrap_or(Timestamp::MAX)
}

pub(crate) const fn agree(one: Timestamp, other: Timestamp) -> bool {
    seconds(one).abs_diff(seconds(other)) <= TOLERANCE
}

/// How far `one` is ahead of `other`, in microseconds.
pub(crate) const fn difference(one: Timestamp, other: Timestamp) -> i64 {
    // Timestamps have fewer than 63 bits.
    one.as_micros() as i64 - other.as_micros() as i64
}

pub(crate) fn shifted(time: Timestamp, micros: i64) -> Timestamp {
    Timestamp::from_micros(time.as_micros().saturating_add_signed(micros)).unwrap_or(Timestamp::MAX)
}

/// Shows other processes that this one is still running.
pub(crate) fn touch(file: &File) -> io::Result<()> {
    file.set_modified(SystemTime::now())
}

/// The time since a file was touched. After the clock was set back, that is the size of the step.
pub(crate) fn age(path: &Path) -> Option<Duration> {
    let touched = path.symlink_metadata().ok()?.modified().ok()?;
    Some(touched.elapsed().unwrap_or_else(|ahead| ahead.duration()))
}

/// A file's inode and change time, and whether it has only just changed.
pub(crate) type Stamp = (u64, i64, i64, bool);

/// Changes whenever a file is replaced, or a directory's names change. Two changes within a kernel tick get the same
/// time, so it changes once more shortly afterwards.
pub(crate) fn stamp(path: &Path) -> Option<Stamp> {
    let found = path.metadata().ok()?;
    let since = found.modified().ok()?.elapsed();
    let is_new = since.is_ok_and(|since| since < Duration::from_millis(20));
    Some((found.ino(), found.ctime(), found.ctime_nsec(), is_new))
}
