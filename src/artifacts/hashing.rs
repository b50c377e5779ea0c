//! Hashes files on several cores.

use std::cmp::Reverse;
use std::fs::File;
use std::io::{self, Read as _};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use aws_lc_rs::digest;

use super::{about, is_dispensable};
use crate::values::digest::Digest;

/// This many hash faster than nearly any disk reads.
const MAX_THREADS: usize = 32;

const CHUNK_BYTES: usize = 256 << 10;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// A file to hash.
pub(super) struct SizedFile {
    /// Relative to the model's folder. A single file has the empty name.
    pub(super) name: String,
    pub(super) path: PathBuf,
    pub(super) bytes: u64,
}

/// Returns each file's hash, or `None` for one that is unreadable but dispensable. `progress` gets the bytes hashed so
/// far, on the caller's thread.
pub(super) fn hash_files(
    files: &[SizedFile],
    mut progress: impl FnMut(u64),
) -> io::Result<Vec<Option<Digest>>> {
    let queue = Queue::of(files);
    let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    thread::scope(|scope| {
        // Nothing is sent. The channel closes when the last thread ends.
        let (working, ended) = mpsc::channel::<()>();
        for _ in 0..cores.min(MAX_THREADS).min(files.len()) {
            let (queue, working) = (&queue, working.clone());
            thread::Builder::new().spawn_scoped(scope, move || {
                queue.work();
                drop(working);
            })?;
        }
        drop(working);
        while ended.recv_timeout(PROGRESS_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            progress(queue.hashed_bytes.load(Relaxed));
        }
        io::Result::Ok(())
    })?;

    if let Some(error) = queue.failure.into_inner() {
        return Err(error);
    }
    progress(queue.hashed_bytes.into_inner());
    Ok(queue.hashes.into_iter().map(OnceLock::into_inner).collect())
}

/// What the threads share.
struct Queue<'a> {
    files: &'a [SizedFile],
    /// The indexes of the files, the largest first, so that no thread begins a shard when the others are done.
    order: Vec<usize>,
    taken: AtomicUsize,
    hashed_bytes: AtomicU64,
    hashes: Vec<OnceLock<Digest>>,
    failure: OnceLock<io::Error>,
}

impl<'a> Queue<'a> {
    fn of(files: &'a [SizedFile]) -> Self {
        let mut order = Vec::from_iter(0..files.len());
        order.sort_by_key(|index| Reverse(files[*index].bytes));
        Self {
            files,
            order,
            taken: AtomicUsize::new(0),
            hashed_bytes: AtomicU64::new(0),
            hashes: vec![OnceLock::new(); files.len()],
            failure: OnceLock::new(),
        }
    }

    fn work(&self) {
        let mut chunk = vec![0; CHUNK_BYTES];
        while self.failure.get().is_none()
            && let Some(&index) = self.order.get(self.taken.fetch_add(1, Relaxed))
        {
            let file = &self.files[index];
            match self.hash(&file.path, &mut chunk) {
                Ok(hash) => {
                    self.hashes[index].get_or_init(|| hash);
                }
                Err(error) if is_dispensable(&file.name, &error) => {}
                Err(error) => {
                    self.failure.get_or_init(|| about(&file.path, &error));
                }
            }
        }
    }

    fn hash(&self, path: &Path, chunk: &mut [u8]) -> io::Result<Digest> {
        let mut file = File::open(path)?;
        let mut hash = digest::Context::new(&digest::SHA256);
        loop {
            let read = file.read(chunk)?;
            if read == 0 {
                let bytes = hash.finish().as_ref().try_into();
                return bytes.map(Digest::from_bytes).map_err(io::Error::other);
            }
            hash.update(&chunk[..read]);
            self.hashed_bytes.fetch_add(read as u64, Relaxed);
        }
    }
}
