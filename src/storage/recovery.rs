//! Setting a torn tail aside.
//!
//! The tail is copied to `quarantine/<offset>-<sha256>.tail` before it is cut off.

use std::io::{self, Seek as _, SeekFrom};
use std::path::Path;

use sha2::{Digest as _, Sha256};

use super::backend::{Storage, StorageFile, copy, create_dirs};
use super::diagnosis::TornTail;
use super::layout::{Layout, TEMPORARY};
use crate::values::digest::Digest;

/// Moves a segment's bytes after `keep_bytes` to the quarantine directory (TAIL-1).
///
/// The copy is durable before the segment is truncated, so a crash at any point leaves the tail in at least one place.
pub(super) fn set_aside<S: Storage>(
    storage: &S,
    layout: &Layout,
    segment: &mut S::File,
    keep_bytes: u64,
    tail: &TornTail,
) -> io::Result<()> {
    create_dirs(storage, &layout.quarantine)?;
    segment.seek(SeekFrom::Start(keep_bytes))?;
    keep_copy(storage, &layout.quarantine, segment, tail)?;
    segment.truncate(keep_bytes)?;
    segment.sync()
}

fn keep_copy<S: Storage>(
    storage: &S,
    quarantine: &Path,
    segment: &mut S::File,
    tail: &TornTail,
) -> io::Result<()> {
    let temporary = quarantine.join(format!("{:020}{TEMPORARY}", tail.offset));
    if storage.exists(&temporary)? {
        storage.remove(&temporary)?;
    }
    let mut kept = storage.create_new(&temporary)?;
    let mut hasher = Sha256::new();
    copy(segment, &mut kept, tail.bytes, |chunk| hasher.update(chunk))?;
    kept.sync()?;
    let sha256 = Digest::from_bytes(hasher.finalize().into());
    let name = format!("{:020}-{sha256}.tail", tail.offset);
    storage.rename(&temporary, &quarantine.join(name))?;
    storage.sync_dir(quarantine)
}
