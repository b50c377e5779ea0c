//! Syncs data that the previous writer may have left only in the page cache.

use std::io;
use std::path::Path;

use super::backend::{Storage, StorageFile as _, copy};
use super::diagnosis::SegmentDiagnosis;
use super::file::OpenOptions;
use super::layout::{Layout, temporary};
use super::lock::HeldLock as _;
use super::open::{AcknowledgedLines, ExaminedSegments, examine_behind};

/// Examines a ledger for its writer, who must not rely on what only the page cache holds: the
/// last writer may have ended before its last sync.
pub(super) fn settle_and_examine<S: Storage>(
    storage: &S,
    layout: &Layout,
    lock: &S::Lock,
    options: &OpenOptions,
) -> io::Result<ExaminedSegments> {
    let covered = AcknowledgedLines {
        checkpoint: options.checkpoint,
        seen: options.acknowledged,
    };
    settle_between(storage, layout, lock, || {
        examine_behind(storage, layout, covered, options.known)
    })
}

/// Examines, makes durable, and examines what then stands there. What no crash leaves behind is not touched, and
/// not copied either, however long it is.
pub(super) fn settle_between<S: Storage>(
    storage: &S,
    layout: &Layout,
    lock: &S::Lock,
    examine: impl Fn() -> io::Result<ExaminedSegments>,
) -> io::Result<ExaminedSegments> {
    if !lock.was_left_in_order() || ends_in_hard_link(storage, layout)? {
        let found = examine()?;
        if matches!(found.diagnosis, SegmentDiagnosis::Refused(_)) {
            return Ok(found);
        }
    }
    settle(storage, layout, lock)?;
    examine()
}

/// Whether opening the last segment for writing would copy it.
fn ends_in_hard_link<S: Storage>(storage: &S, layout: &Layout) -> io::Result<bool> {
    match layout.segments(storage)?.last() {
        Some(last) => storage.open(&layout.segment(*last))?.has_hard_link(),
        None => Ok(false),
    }
}

/// Makes durable what only the page cache may hold (WRITE-2).
///
/// If the last writer did not leave in order, its last sync may have failed. Then another sync of
/// the same file can succeed without anything reaching the disk, so the file is replaced by a copy.
fn settle<S: Storage>(storage: &S, layout: &Layout, lock: &S::Lock) -> io::Result<()> {
    layout.remove_temporaries(storage)?;
    if let Some(last) = layout.segments(storage)?.last() {
        let path = layout.segment(*last);
        // What can't be written to is not replaced either.
        let mut file = storage.open_append(&path)?;
        if lock.was_left_in_order() {
            file.sync()?;
        } else {
            let bytes = storage.len(&path)?;
            drop(replace_by_copy(storage, &path, bytes)?);
        }
    }
    storage.sync_dir(&layout.ledger)?;
    storage.sync_dir(&layout.dir)
}

/// Puts a new, synced file with the first `bytes` bytes of the segment at `path` in its place. The
/// directory is the caller's to sync.
pub(super) fn replace_by_copy<S: Storage>(
    storage: &S,
    path: &Path,
    bytes: u64,
) -> io::Result<S::File> {
    let temporary = temporary(path);
    let copied = copy_prefix(storage, path, bytes, &temporary);
    if copied.is_err() && storage.exists(&temporary)? {
        // Half a copy only takes up room that may be what is missing.
        storage.remove(&temporary)?;
    }
    let file = copied?;
    storage.rename(&temporary, path)?;
    Ok(file)
}

fn copy_prefix<S: Storage>(
    storage: &S,
    path: &Path,
    bytes: u64,
    temporary: &Path,
) -> io::Result<S::File> {
    if storage.exists(temporary)? {
        storage.remove(temporary)?;
    }
    let mut old = storage.open(path)?;
    let mut new = storage.create_new(temporary)?;
    copy(&mut old, &mut new, bytes, |_| {})?;
    new.sync()?;
    Ok(new)
}
