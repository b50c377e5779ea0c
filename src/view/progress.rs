//! Progress reports for long reads of a ledger, and their cancellation.

use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The progress of a long operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// Part of the ledger has been replayed.
    Replayed {
        /// The bytes so far.
        bytes: u64,
        /// The number of bytes to replay in all.
        total: u64,
    },
    /// A replica has this many entries so far.
    Fetched(u64),
    /// The operation has ended, successfully or not.
    Ended,
}

/// Receives progress.
pub type OnProgress = Arc<dyn Fn(Progress) + Send + Sync>;

/// Ends a long read whose result nobody is waiting for any more. Clones share the flag.
#[derive(Debug, Clone, Default)]
pub struct Cancellation(Arc<AtomicBool>);

impl Cancellation {
    /// Makes every later [`check`](Self::check) fail.
    pub fn cancel(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Call this between the steps of the work.
    ///
    /// # Errors
    /// If the work has been cancelled.
    pub fn check(&self) -> io::Result<()> {
        if self.0.load(Ordering::Relaxed) {
            return Err(io::Error::other("the work was cancelled"));
        }
        Ok(())
    }

    /// Returns a reader that fails once the work has been cancelled.
    pub fn guard(&self, source: impl Read) -> impl Read {
        Watched::new(source, u64::MAX, |_| self.check())
    }
}

/// Receives a replay's progress, and can cancel the replay by returning an error.
pub(super) type Watcher<'a> = &'a dyn Fn(Progress) -> io::Result<()>;

/// Reads the first `total` bytes of a source, and reports the progress to a watcher.
pub(crate) struct Watched<R, W> {
    source: io::Take<R>,
    total: u64,
    watcher: W,
}

impl<R: Read, W> Watched<R, W> {
    pub(crate) fn new(source: R, total: u64, watcher: W) -> Self {
        Self {
            source: source.take(total),
            total,
            watcher,
        }
    }
}

impl<R: Read, W: Fn(Progress) -> io::Result<()>> Read for Watched<R, W> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        (self.watcher)(Progress::Replayed {
            bytes: self.total - self.source.limit(),
            total: self.total,
        })?;
        self.source.read(buffer)
    }
}
