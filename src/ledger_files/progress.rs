//! Telling someone who waits how far a long read has got.

use std::io::{self, Read};
use std::sync::Arc;

/// A step of something that may take long. Not part of the stable API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// So many bytes of the ledger have been replayed.
    Replayed {
        /// The bytes so far.
        bytes: u64,
        /// All bytes.
        total: u64,
    },
    /// A replica has this many entries so far.
    Fetched(u64),
    /// It has ended, well or not.
    Ended,
}

/// Receives progress. Not part of the stable API.
pub type OnProgress = Arc<dyn Fn(Progress) + Send + Sync>;

/// Hears of a replay's progress, and may end it with an error.
pub(super) type Watcher<'a> = &'a dyn Fn(Progress) -> io::Result<()>;

/// The first `total` bytes of a source, which tell a watcher as they are read.
pub(super) struct Watched<'a, R> {
    source: io::Take<R>,
    total: u64,
    watcher: Watcher<'a>,
}

impl<'a, R: Read> Watched<'a, R> {
    pub(super) fn new(source: R, total: u64, watcher: Watcher<'a>) -> Self {
        Self {
            source: source.take(total),
            total,
            watcher,
        }
    }
}

impl<R: Read> Read for Watched<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        (self.watcher)(Progress::Replayed {
            bytes: self.total - self.source.limit(),
            total: self.total,
        })?;
        self.source.read(buffer)
    }
}
