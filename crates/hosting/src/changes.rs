//! Waiting for a change in a ledger directory that can change an answer.

use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::threads;

/// The pause where the kernel reports nothing: outside Linux, or once the user's inotify instances are used up.
const POLL: Duration = Duration::from_millis(100);

/// An entry is reported when it is written, which can be a moment before it may be read.
const SECOND_LOOK: Duration = Duration::from_millis(10);

/// Wakes a thread when any process appends an entry, or sets a block, a fault or a pending stop.
#[derive(Debug)]
pub struct Changes {
    dir: PathBuf,
    events: Option<OwnedFd>,
    /// Grows after each event, until it exceeds the caller's limit.
    pause: Duration,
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
        if kernel::wait(events, limit.min(self.pause)) {
            // A failover replaces the directory of the entries.
            kernel::watch(events, &self.dir);
            self.pause = SECOND_LOOK;
        } else {
            self.pause = self.pause.saturating_mul(4);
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

    use althing::side_files::ATTENDANT;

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

    /// Returns whether something that matters changed within `timeout`.
    pub(super) fn wait(events: &OwnedFd, timeout: Duration) -> bool {
        let (started, mut buffer) = (Instant::now(), [MaybeUninit::uninit(); 4096]);
        while let Some(left) = timeout.checked_sub(started.elapsed()) {
            let left = Timespec::try_from(left).ok();
            if poll(&mut [PollFd::new(events, PollFlags::IN)], left.as_ref()) == Ok(0) {
                break;
            }
            let (mut reader, mut matters) = (Reader::new(events, &mut buffer), false);
            while let Ok(event) = reader.next() {
                matters |= event.file_name().is_none_or(|name| {
                    let name = name.to_string_lossy();
                    name.ends_with(".jsonl")
                        || name.starts_with("local.v")
                        || ["ledger", ATTENDANT.name()].contains(&&*name)
                });
            }
            if matters {
                return true;
            }
        }
        false
    }
}

#[cfg(not(target_os = "linux"))]
mod kernel {
    use super::{Duration, OwnedFd, Path};

    pub(super) const fn open() -> Option<OwnedFd> {
        None
    }

    pub(super) const fn watch(_: &OwnedFd, _: &Path) -> bool {
        false
    }

    pub(super) const fn wait(_: &OwnedFd, _: Duration) -> bool {
        false
    }
}
