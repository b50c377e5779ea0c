//! Writing a batch durably.

use std::thread;

use super::backend::StorageFile;
use super::seals::RunningHash;
use super::{AppendError, full_or};

/// A batch of at least this size is hashed on another thread during the sync. A smaller one is quicker to hash than a
/// thread is to start.
const PARALLEL_HASH_BYTES: usize = 256 << 10;

/// Writes and syncs a batch (WRITE-1). `hash` is the segment's running hash. Returns it with the batch added, or `None`
/// if it is unknown.
pub(super) fn write(
    file: &mut impl StorageFile,
    bytes: &[u8],
    hash: Option<RunningHash>,
) -> Result<Option<RunningHash>, AppendError> {
    let hashed = || {
        let mut hash = hash?;
        hash.update(bytes);
        Some(hash)
    };

    file.append(bytes)
        .map_err(|error| full_or(error, AppendError::DurabilityUnknown))?;
    let mut sync = || file.sync().map_err(AppendError::DurabilityUnknown);
    if bytes.len() < PARALLEL_HASH_BYTES {
        sync()?;
        return Ok(hashed());
    }

    thread::scope(|scope| {
        let hashing = thread::Builder::new().spawn_scoped(scope, hashed);
        sync()?;
        // Without the hash, the whole segment is read again when it is sealed.
        Ok(hashing.ok().and_then(|it| it.join().ok()?))
    })
}
