//! Notices that a write to a local disk does not return.
//!
//! A thread that hangs in a write can neither receive a stop nor report a fault. So writes note their start in memory,
//! and each check looks at the oldest one. The write itself is left alone, because it may yet succeed.

use std::cell::Cell;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long a write may take.
pub const LIMIT: Duration = Duration::from_secs(20);

/// When each of this process's unfinished writes began.
static WRITES: Mutex<Vec<Instant>> = Mutex::new(Vec::new());

thread_local! {
    static IS_RECEIVING: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether a write that entries or stops have to wait for is overdue.
#[must_use]
pub fn is_stalled() -> bool {
    WRITES.lock().iter().any(|begun| begun.elapsed() >= LIMIT)
}

/// Times a write until it is dropped. Never hold one while waiting for the network or for another process.
#[derive(Debug)]
#[must_use]
pub struct TimedWrite(Instant);

impl TimedWrite {
    /// For a write that holds up entries or stops on any thread, if only through a lock.
    pub fn begin() -> Self {
        let now = Instant::now();
        WRITES.lock().push(now);
        Self(now)
    }

    /// For code that records, snapshots and exports use too.
    pub(super) fn if_receiving() -> Option<Self> {
        IS_RECEIVING.get().then(Self::begin)
    }
}

impl Drop for TimedWrite {
    fn drop(&mut self) {
        let mut writes = WRITES.lock();
        if let Some(index) = writes.iter().position(|begun| *begun == self.0) {
            writes.swap_remove(index);
        }
    }
}

/// Says whether this thread receives entries or stops, until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct Receiving(bool);

impl Receiving {
    /// Has this thread's writes timed.
    pub fn begin() -> Self {
        Self(IS_RECEIVING.replace(true))
    }

    /// For writes that may take long on a healthy disk.
    pub(crate) fn suspend() -> Self {
        Self(IS_RECEIVING.replace(false))
    }
}

impl Drop for Receiving {
    fn drop(&mut self) {
        IS_RECEIVING.set(self.0);
    }
}
