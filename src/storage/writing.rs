//! Writing a batch durably.

use std::thread;

use super::backend::StorageFile;
use super::seals::RunningHash;
use super::{AppendError, full_or};

/// From here on it takes longer to hash a batch than to start a thread that does so during the sync.
const BYTES_OF_THEIR_OWN_THREAD: usize = 256 << 10;

/// Writes and syncs a batch (WRITE-1). `hash` is that of the segment so far. Returns that behind the batch; `None` if it is
/// not known.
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
    if bytes.len() < BYTES_OF_THEIR_OWN_THREAD {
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
