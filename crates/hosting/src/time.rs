//! File timestamps, by which the processes of a directory notice changes and see that another is alive, and the steps
//! of the clock that distort them. The clock arithmetic of `protocol::clocks` is re-exported here.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use althing::Timestamp;
use althing::ledger::clock::system_time;
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub(crate) use crate::protocol::clocks::{TOLERANCE, agree, difference, from_seconds, seconds};

/// Shows other processes that this one is still running.
pub(crate) fn touch(file: &File) -> io::Result<()> {
    file.set_modified(SystemTime::now())
}

/// The time since a file was touched. After the clock was set back, that is the size of the step.
pub(crate) fn age(path: &Path) -> Option<Duration> {
    since_touch(&path.symlink_metadata().ok()?)
}

/// As [`age`], for a file that has been examined already.
pub(crate) fn since_touch(file: &Metadata) -> Option<Duration> {
    let touched = file.modified().ok()?;
    Some(touched.elapsed().unwrap_or_else(|ahead| ahead.duration()))
}

/// A file's inode and change time, and whether it has only just changed.
pub(crate) type Stamp = (u64, i64, i64, bool);

/// A value that changes whenever a file is replaced, or a directory's entries change. Two changes within one kernel
/// tick get the same time, so the stamp changes once more 20 ms later, which makes the caller look again.
pub(crate) fn stamp(path: &Path) -> Option<Stamp> {
    let found = path.metadata().ok()?;
    let since = found.modified().ok()?.elapsed();
    let is_new = since.is_ok_and(|since| since < Duration::from_millis(20));
    Some((found.ino(), found.ctime(), found.ctime_nsec(), is_new))
}

/// How the system clock is set, relative to the monotonic clock.
///
/// On Linux that clock stops during sleep, unlike `running_time`, so sleep counts as a jump. That is intended, because
/// a sleeping process can neither renew its lease nor end its work.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct ClockSetting {
    /// The monotonic clock starts again at each boot. Only Linux names its boots.
    boot: Option<Uuid>,
    /// The system time at which the monotonic clock was zero.
    origin: Timestamp,
}

impl ClockSetting {
    pub(crate) fn current() -> Self {
        static BOOT: LazyLock<Option<Uuid>> = LazyLock::new(|| {
            let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
            id.trim().parse().ok()
        });
        let awake = Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default();
        Self {
            origin: system_time().shifted(-(awake.as_micros() as i64)),
            boot: *BOOT,
        }
    }

    /// The microseconds by which the clock has jumped forward since, or back if negative.
    /// `None` after a reboot, when that is unknown.
    pub(crate) fn step_since(self) -> Option<i64> {
        let current = Self::current();
        let step = difference(current.origin, self.origin);
        // The two clocks can't be read at the same instant. Rounding keeps the date of an expiry the same in each round.
        let step = (step + 500_000).div_euclid(1_000_000) * 1_000_000;
        (current.boot == self.boot).then_some(step)
    }
}
