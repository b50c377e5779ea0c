//! Runs the shared conformance suite against each store.

use tempfile::TempDir;

use super::*;
use crate::storage::MemoryStore;
use crate::testing::stores::suite;

/// A ledger that keeps its directory alive.
struct Temporary {
    ledger: FileStore,
    _dir: TempDir,
}

impl EntryStore for Temporary {
    fn head(&self) -> &Head {
        self.ledger.head()
    }

    fn append(
        &mut self,
        expected: &Head,
        batch: &EncodedBatch,
    ) -> Result<(), crate::storage::AppendError> {
        self.ledger.append(expected, batch)
    }

    fn reader(&self) -> std::io::Result<Box<dyn std::io::Read + '_>> {
        self.ledger.reader()
    }
}

#[test]
fn the_memory_store_passes_the_conformance_suite() {
    suite(MemoryStore::new);
}

#[test]
fn the_file_store_passes_the_conformance_suite() {
    suite(|| {
        let dir = tempfile::tempdir().unwrap();
        let ledger = FileStore::create(&dir.path().join("deep/er")).unwrap();
        Temporary { ledger, _dir: dir }
    });
}

#[test]
fn a_memory_ledger_goes_on_from_its_bytes() {
    let mut ledger = MemoryStore::new();
    fill(&mut ledger, &[1, 2]);
    let mut same = MemoryStore::from_bytes(ledger.bytes().to_vec()).unwrap();
    assert_eq!(same, ledger);
    fill(&mut same, &[3]);

    let torn = ledger.bytes()[..ledger.bytes().len() - 1].to_vec();
    let refusal = MemoryStore::from_bytes(torn).unwrap_err();
    assert_eq!((refusal.code, refusal.seq), ("tail.torn", 2));

    let mut damaged = ledger.bytes().to_vec();
    damaged[10] ^= 1;
    let refusal = MemoryStore::from_bytes(damaged).unwrap_err();
    assert_eq!(
        (refusal.code, refusal.seq, refusal.offset),
        ("chain.hash", 1, 0)
    );
}
