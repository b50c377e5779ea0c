//! Syncs data that the previous writer may have left only in the page cache.

use std::io;
use std::path::Path;

use super::backend::{Storage, StorageFile as _, copy};
use super::diagnosis::SegmentDiagnosis;
use super::file::OpenOptions;
use super::layout::{Layout, temporary};
use super::lock::HeldLock as _;
use super::open::{AcknowledgedLines, ExaminedSegments, examine_skipping};

/// Makes a ledger durable and examines it, for a new writer. The previous writer may have died before its last sync,
/// and nothing may be built on bytes that are only in the page cache.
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
        examine_skipping(storage, layout, covered, options.known)
    })
}

/// Makes the ledger durable, and then calls `examine`. If that involves copying the last segment, the ledger is
/// examined beforehand too, so that a damaged one is refused without being changed or copied.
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

/// Flushes the last segment and the directories to disk (WRITE-2).
///
/// If the last writer did not finish cleanly, its last sync may have failed. Another sync of the same file could then
/// succeed without anything reaching the disk, so the file is replaced with a copy.
fn settle<S: Storage>(storage: &S, layout: &Layout, lock: &S::Lock) -> io::Result<()> {
    layout.remove_temporaries(storage)?;
    if let Some(last) = layout.segments(storage)?.last() {
        let path = layout.segment(*last);
        // Opening it for writing first ensures that a read-only segment is not replaced.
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

/// Replaces the segment at `path` with a synced copy of its first `bytes` bytes. The caller must sync the directory.
pub(super) fn replace_by_copy<S: Storage>(
    storage: &S,
    path: &Path,
    bytes: u64,
) -> io::Result<S::File> {
    replace_by_longer_copy(storage, path, bytes, |_| Ok(()))
}

/// As [`replace_by_copy`]. `extend` can append to the copy before it takes the file's place, and must sync what it adds.
pub(super) fn replace_by_longer_copy<S: Storage>(
    storage: &S,
    path: &Path,
    bytes: u64,
    extend: impl FnOnce(&mut S::File) -> io::Result<()>,
) -> io::Result<S::File> {
    let temporary = temporary(path);
    let copied = copy_prefix(storage, path, bytes, &temporary)
        .and_then(|mut file| extend(&mut file).map(|()| file));
    if copied.is_err() && storage.exists(&temporary)? {
        // A partial copy would keep a full disk full.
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
    new.inherit_access(&old);
    copy(&mut old, &mut new, bytes, |_| {})?;
    new.sync()?;
    Ok(new)
}
