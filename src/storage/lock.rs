//! The write lock, which lets only one process at a time write to a ledger.

use std::fs::{File, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use super::backend::FILE_MODE;
use super::stalls::TimedWrite;
use crate::storage::{files, hard_links};

/// How long to wait for another writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockTimeout {
    /// Give up at once.
    No,
    /// Wait up to this long.
    For(Duration),
}

impl Default for LockTimeout {
    /// Two seconds: enough for a command that another process is just finishing.
    fn default() -> Self {
        Self::For(Duration::from_secs(2))
    }
}

/// The first delay between attempts to take the lock. It is short, because a writer holds the lock for about one sync.
const SHORTEST_PAUSE: Duration = Duration::from_micros(200);
const LONGEST_PAUSE: Duration = Duration::from_millis(5);

/// Why the lock was not taken.
#[derive(Debug)]
pub enum LockError {
    /// Another process holds it.
    InUse {
        /// Its process id, if it could be read.
        pid: Option<u32>,
    },
    /// The lock file can't be opened, locked or written.
    Io(io::Error),
}

/// A write lock.
///
/// It also records whether the last holder finished cleanly. That flag need not survive a power loss: it warns of data
/// that is only in the page cache, which a power loss clears too.
pub trait HeldLock: std::fmt::Debug {
    /// Returns whether the last holder called [`leave_in_order`](Self::leave_in_order). If not, it may have been killed
    /// during a write.
    fn was_left_in_order(&self) -> bool;

    /// Records that this holder finished cleanly, and releases the lock.
    fn leave_in_order(self);
}

/// An exclusive operating-system lock on a file. The file is never deleted, because two processes could then lock
/// different files with the same name. The lock is released on drop or when the process ends.
///
/// The file contains the holder's process id, and is emptied when the holder finishes cleanly.
#[derive(Debug)]
pub struct WriterLock {
    file: File,
    was_left_in_order: bool,
}

impl Drop for WriterLock {
    /// Unlocks explicitly. Closing the file is not enough, because a child that another thread has just forked shares
    /// the lock until it calls `exec`.
    fn drop(&mut self) {
        let _ = self.file.unlock();
    }
}

impl HeldLock for WriterLock {
    fn was_left_in_order(&self) -> bool {
        self.was_left_in_order
    }

    fn leave_in_order(self) {
        let _timed = TimedWrite::if_receiving();
        // If this fails, the next writer merely assumes a crash and makes a needless copy of the segment.
        let _ = self.file.set_len(0);
    }
}

impl WriterLock {
    /// Locks `path` and writes this process's id to it (FILE-3).
    ///
    /// Waiters queue first. A process that has just released the lock must queue again, so it can't starve the others.
    ///
    /// # Errors
    /// [`LockError`].
    pub fn acquire(path: &Path, wait: LockTimeout) -> Result<Self, LockError> {
        super::ownership::check_not_protected(path).map_err(LockError::Io)?;
        let deadline = match wait {
            LockTimeout::No => None,
            LockTimeout::For(duration) => Instant::now().checked_add(duration),
        };

        let queue = files::open_lock(&queue_path(path), FILE_MODE).map_err(LockError::Io)?;
        let is_first = try_lock_until(&queue, deadline).map_err(LockError::Io)?;

        // Only the process at the front of the queue opens the file to lock it, so that one may safely replace it.
        let mut file = loop {
            let mut file = files::open_lock(path, FILE_MODE).map_err(LockError::Io)?;
            if !is_first || !try_lock_until(&file, deadline).map_err(LockError::Io)? {
                let pid = holder(&mut file);
                return Err(LockError::InUse { pid });
            }
            if !hard_links::is_shared(&file).map_err(LockError::Io)? {
                break file;
            }
            hard_links::replace_with_copy(&file, path).map_err(LockError::Io)?;
        };
        queue.unlock().map_err(LockError::Io)?;

        let was_left_in_order = file.metadata().map_err(LockError::Io)?.len() == 0;
        write_pid(&mut file).map_err(LockError::Io)?;
        Ok(Self {
            file,
            was_left_in_order,
        })
    }
}

/// Tries to lock `file` until the deadline, or once if there is none. Returns whether it got the lock.
pub(super) fn try_lock_until(file: &File, deadline: Option<Instant>) -> io::Result<bool> {
    let mut pause = SHORTEST_PAUSE;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(true),
            Err(TryLockError::Error(error)) => return Err(error),
            Err(TryLockError::WouldBlock) => {}
        }
        if deadline.is_none_or(|deadline| Instant::now() >= deadline) {
            return Ok(false);
        }
        thread::sleep(pause);
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

fn queue_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".queue");
    name.into()
}

/// Overwrites the file without emptying it first, because an empty file means that the last holder finished cleanly.
fn write_pid(file: &mut File) -> io::Result<()> {
    let _timed = TimedWrite::if_receiving();
    let number = format!("{}\n", std::process::id());
    file.rewind()?;
    file.write_all(number.as_bytes())?;
    file.set_len(number.len() as u64)
}

/// Reads the lock holder's process id. It is only for error messages, since it may be missing, half written or, on some
/// systems, unreadable while the file is locked.
fn holder(file: &mut File) -> Option<u32> {
    let mut text = String::new();
    file.rewind().ok()?;
    file.take(16).read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}
