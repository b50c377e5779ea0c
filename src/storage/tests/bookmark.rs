//! Incremental reading from a bookmark while a writer appends.

use super::*;
use crate::storage::backend::{Storage as _, StorageFile as _};
use crate::storage::faulty::PowerLoss;
use crate::storage::{Bookmark, LedgerFiles};

fn entries(dir: &Path, storage: &Faulty) -> LedgerFiles<Faulty> {
    LedgerFiles::of_dir_on(storage.clone(), dir)
}

/// Reads the bytes after a bookmark, and advances the bookmark past them.
fn read_on(entries: &LedgerFiles<Faulty>, bookmark: &mut Bookmark) -> Result<Vec<u8>, OpenError> {
    let mut bytes = Vec::new();
    let end = match entries.after(bookmark)? {
        None => return Ok(bytes),
        Some(news) => {
            news.appended().bytes.read_to_end(&mut bytes).unwrap();
            news.end.clone()
        }
    };
    *bookmark = end;
    Ok(bytes)
}

#[test]
fn an_incremental_reader_sees_every_batch_once() {
    let dir = tempfile::tempdir().unwrap();
    let storage = Faulty::default();
    let mut ledger = FileStore::create_on(storage.clone(), dir.path(), SMALL).unwrap();
    fill(&mut ledger, &[1]);
    let entries = entries(dir.path(), &storage);
    let (mut read, mut bookmark) = (contents(&ledger), ledger.bookmark());
    for size in [1, 2, 1, 5, 1, 1] {
        assert!(entries.end_at(&bookmark).unwrap());
        assert_eq!(read_on(&entries, &mut bookmark).unwrap(), b"");
        fill(&mut ledger, &[size]);
        assert!(!entries.end_at(&bookmark).unwrap(), "{size}");
        read.extend(read_on(&entries, &mut bookmark).unwrap());
        assert_eq!(read, contents(&ledger), "{size}");
        assert_eq!(bookmark, ledger.bookmark());
    }
    assert!(segments(dir.path()).len() > 3);
}

#[test]
fn a_part_of_a_batch_is_never_read() {
    let [first, next] = &batches(&[1, 2])[..] else {
        panic!("two batches");
    };
    let dir = dir_with(first);
    let mut bookmark = read(dir.path()).unwrap().bookmark(dir.path()).unwrap();
    let entries = entries(dir.path(), &Faulty::default());
    for cut in 1..next.len() {
        fs::write(segment(dir.path()), [first, &next[..cut]].concat()).unwrap();
        assert_eq!(read_on(&entries, &mut bookmark).unwrap(), b"", "{cut}");
    }
    fs::write(segment(dir.path()), [&first[..], next].concat()).unwrap();
    assert_eq!(read_on(&entries, &mut bookmark).unwrap(), *next);
}

#[test]
fn what_was_read_survives_a_loss_of_power_before_its_writer_has_synced_it() {
    for is_read in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let storage = Faulty::default();
        let mut ledger = FileStore::create_on(storage.clone(), dir.path(), AT_ONCE).unwrap();
        fill(&mut ledger, &[1]);
        let mut bookmark = ledger.bookmark();
        let next = batch(ledger.head(), 1);
        let mut file = storage.open_append(&segment(dir.path())).unwrap();
        file.append(next.bytes()).unwrap();
        if is_read {
            let entries = entries(dir.path(), &storage);
            assert_eq!(read_on(&entries, &mut bookmark).unwrap(), next.bytes());
        }
        storage.lose_power(PowerLoss::Takes);
        let left = fs::read(segment(dir.path())).unwrap();
        assert_eq!(left.ends_with(next.bytes()), is_read);
    }
}

#[test]
fn an_incremental_reader_refuses_a_replaced_or_damaged_ledger() {
    let whole = batches(&[1, 1, 1]);
    let start = whole[..2].concat();
    // The last line states another hash.
    let mut other = start.clone();
    other[start.len() - 4] ^= 1;
    let cases = [
        ([&start[..], b"{}\n"].concat(), "line.malformed"),
        ([&start[..], &whole[0]].concat(), "chain.sequence"),
        (start[..start.len() - 1].to_vec(), "ledger.io"),
        (other, "segment.other"),
    ];

    for (found, code) in cases {
        let dir = dir_with(&start);
        let mut bookmark = read(dir.path()).unwrap().bookmark(dir.path()).unwrap();
        let entries = entries(dir.path(), &Faulty::default());
        fs::write(segment(dir.path()), found).unwrap();
        let error = read_on(&entries, &mut bookmark).unwrap_err();
        assert_eq!(error.code(), code, "{error}");
    }
}
