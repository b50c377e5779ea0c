//! Waits for changes in a ledger directory that can affect the answer to a check, with inotify where it is available.

use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::threads;

/// The polling interval where inotify is not available: outside Linux, or once the user's instances are used up.
const POLL: Duration = Duration::from_millis(100);

/// How soon to wake the caller again after a new entry. The kernel reports the write a moment before the entry can be
/// read.
const SECOND_LOOK: Duration = Duration::from_millis(10);

/// Wakes a thread when any process appends an entry, or sets a block, a fault or a pending stop.
#[derive(Debug)]
pub struct Changes {
    dir: PathBuf,
    events: Option<OwnedFd>,
    /// The time until the next extra wake-up. A new entry resets it to [`SECOND_LOOK`], and it grows with each quiet
    /// wait.
    pause: Duration,
}

/// What kind of file has changed. Of several changes, the greatest is reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(
    not(target_os = "linux"),
    allow(dead_code, reason = "only Linux reports")
)]
enum FileChange {
    Marker,
    Entries,
}

impl Changes {
    pub(crate) fn of(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            events: kernel::open().filter(|events| kernel::watch(events, dir)),
            pause: SECOND_LOOK,
        }
    }

    /// Returns when something may have changed, and after `limit` at the latest.
    pub fn wait(&mut self, limit: Duration) {
        let Some(events) = &self.events else {
            return threads::sleep(limit.min(POLL));
        };
        let Some(change) = kernel::wait(events, limit.min(self.pause)) else {
            self.pause = self.pause.saturating_mul(4);
            return;
        };
        // A failover replaces the directory of the entries.
        kernel::watch(events, &self.dir);
        if change == FileChange::Entries {
            self.pause = SECOND_LOOK;
        }
    }
}

#[cfg(target_os = "linux")]
mod kernel {
    use std::mem::MaybeUninit;
    use std::os::fd::OwnedFd;
    use std::path::Path;
    use std::time::{Duration, Instant};

    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    use rustix::fs::inotify::{self, CreateFlags, Reader, WatchFlags};

    use super::FileChange;
    use althing::internal::side_files::ATTENDANT;

    pub(super) fn open() -> Option<OwnedFd> {
        inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).ok()
    }

    pub(super) fn watch(events: &OwnedFd, dir: &Path) -> bool {
        let names = WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVED_TO;
        // The kernel closes this file if the background worker is killed. It is missing while there is no worker.
        let _ = inotify::add_watch(events, ATTENDANT.path(dir), WatchFlags::CLOSE_WRITE);
        inotify::add_watch(events, dir, names).is_ok()
            && inotify::add_watch(events, dir.join("ledger"), names | WatchFlags::MODIFY).is_ok()
    }

    /// Waits for a change. Returns `None` if no relevant file changed within `timeout`.
    pub(super) fn wait(events: &OwnedFd, timeout: Duration) -> Option<FileChange> {
        let (started, mut buffer) = (Instant::now(), [MaybeUninit::uninit(); 4096]);
        while let Some(left) = timeout.checked_sub(started.elapsed()) {
            let left = Timespec::try_from(left).ok();
            if poll(&mut [PollFd::new(events, PollFlags::IN)], left.as_ref()) == Ok(0) {
                break;
            }

            let (mut reader, mut change) = (Reader::new(events, &mut buffer), None);
            while let Ok(event) = reader.next() {
                // An event without a name may be a queue overflow, so assume that entries were added.
                change = change.max(match event.file_name() {
                    Some(name) => change_of(&name.to_string_lossy()),
                    None => Some(FileChange::Entries),
                });
            }
            if change.is_some() {
                return change;
            }
        }
        None
    }

    fn change_of(name: &str) -> Option<FileChange> {
        if name.ends_with(".jsonl") || name == "ledger" {
            return Some(FileChange::Entries);
        }
        (name.starts_with("local.v") || name == ATTENDANT.name()).then_some(FileChange::Marker)
    }
}

#[cfg(not(target_os = "linux"))]
mod kernel {
    use super::{Duration, FileChange, OwnedFd, Path};

    pub(super) const fn open() -> Option<OwnedFd> {
        None
    }

    pub(super) const fn watch(_: &OwnedFd, _: &Path) -> bool {
        false
    }

    pub(super) const fn wait(_: &OwnedFd, _: Duration) -> Option<FileChange> {
        None
    }
}
