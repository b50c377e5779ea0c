//! Copies part of a ledger, for repair.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::backend::{Storage, StorageFile as _, copy, create_dirs};
use super::file::{FileStore, OpenOptions};
use super::layout::Layout;
use super::lock::LockTimeout;
use super::open::OpenError;
use crate::storage::files;

/// A part of a ledger that is to become a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentPiece {
    /// The number of its first line.
    pub first_seq: u64,
    /// Its length.
    pub bytes: u64,
}

/// Creates a ledger in `dir`, which must not exist, from consecutive pieces of `source` that consist of complete
/// batches. The copy is atomic and durable: until it is finished, it is named `DIR.partial` (TAIL-3). `prepare` can
/// add files to it there.
///
/// # Errors
/// [`OpenError`]; `Exists` if `dir` or an interrupted copy exists.
pub(crate) fn make_copy<S: Storage + Clone>(
    storage: &S,
    dir: &Path,
    source: impl Read,
    pieces: &[SegmentPiece],
    prepare: impl FnOnce(&Path) -> io::Result<()>,
) -> Result<(), OpenError> {
    let dir = &files::resolve(dir);
    let partial = partial(dir);
    for path in [dir, partial.as_path()] {
        if storage.exists(path).map_err(OpenError::io(path))? {
            let path = path.to_owned();
            return Err(OpenError::Exists { path });
        }
    }

    let layout = Layout::new(&partial);
    write(storage, &layout, source, pieces).map_err(OpenError::io(&partial))?;

    // Opening the copy for writing seals the segments that need it.
    let options = OpenOptions {
        wait: LockTimeout::No,
        ..OpenOptions::default()
    };
    drop(FileStore::open_on(storage.clone(), &partial, options)?);
    prepare(&partial).map_err(OpenError::io(&partial))?;
    storage
        .rename(&partial, dir)
        .and_then(|()| create_dirs(storage, dir))
        .map_err(OpenError::io(dir))
}

fn write<S: Storage>(
    storage: &S,
    layout: &Layout,
    mut source: impl Read,
    pieces: &[SegmentPiece],
) -> io::Result<()> {
    create_dirs(storage, &layout.ledger)?;
    for piece in pieces {
        let mut segment = storage.create_new(&layout.segment(piece.first_seq))?;
        copy(&mut source, &mut segment, piece.bytes, |_| {})?;
        segment.sync()?;
    }
    storage.sync_dir(&layout.ledger)
}

fn partial(dir: &Path) -> PathBuf {
    let mut name = dir.as_os_str().to_owned();
    name.push(".partial");
    name.into()
}
