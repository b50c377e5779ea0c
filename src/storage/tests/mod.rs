//! Tests of the stores, and their shared helpers.

mod bookmark;
mod crash;
mod damage;
mod faults;
mod file;
mod prefix;
mod segments;
mod suite;
mod torn;
mod unread;

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::faulty::Faulty;
use super::{EntryStore, FileStore, KnownPart, LedgerReader, LockTimeout, OpenError, OpenOptions};
use crate::chain::line::{EncodedBatch, Head};
use crate::testing::stores::{batch, batches, contents, fill};
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

fn segment(dir: &Path) -> PathBuf {
    dir.join("ledger/00000000000000000001.jsonl")
}

/// A directory whose ledger file holds `bytes`.
fn dir_with(bytes: &[u8]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("ledger")).unwrap();
    fs::write(segment(dir.path()), bytes).unwrap();
    dir
}

const AT_ONCE: OpenOptions = OpenOptions {
    wait: LockTimeout::No,
    checkpoint: None,
    acknowledged: None,
    known: KnownPart::Nothing,
    segment_bytes: OpenOptions::SEGMENT_BYTES,
};

/// Segments that hold two lines.
const SMALL: OpenOptions = OpenOptions {
    segment_bytes: 700,
    ..AT_ONCE
};

/// Returns the quarantined tails with their offsets in the ledger, in order.
fn set_aside(dir: &Path) -> Vec<(u64, Vec<u8>)> {
    let kept = fs::read_dir(dir.join("quarantine")).into_iter().flatten();
    let mut tails: Vec<_> = kept
        .map(|item| item.unwrap().path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "tail"))
        .map(|path| {
            let bytes = fs::read(&path).unwrap();
            let name = path.file_stem().unwrap().to_str().unwrap();
            let (offset, sha256) = name.split_once('-').unwrap();
            assert_eq!(Digest::of(&bytes).to_string(), sha256);
            (offset.parse().unwrap(), bytes)
        })
        .collect();
    tails.sort();
    tails
}

/// All segments of a ledger, in order.
fn segments(dir: &Path) -> Vec<PathBuf> {
    let mut found: Vec<_> = fs::read_dir(dir.join("ledger"))
        .unwrap()
        .map(|item| item.unwrap().path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "jsonl"))
        .collect();
    found.sort();
    found
}

/// A ledger of three segments, with lines 1 and 2, 3 and 4, and 5. Lines 3 and 4 are one batch.
fn three_segments() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let mut ledger = FileStore::create_on(Faulty::default(), dir.path(), SMALL).unwrap();
    fill(&mut ledger, &[1, 1, 2, 1]);
    assert_eq!(segments(dir.path()).len(), 3);
    dir
}

/// Opens the ledger on a storage that skips real syncs.
fn open(dir: &Path) -> Result<FileStore<Faulty>, OpenError> {
    FileStore::open_on(Faulty::default(), dir, AT_ONCE)
}

fn read(dir: &Path) -> Result<LedgerReader<Faulty>, OpenError> {
    LedgerReader::open_on(Faulty::default(), dir)
}
