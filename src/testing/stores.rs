//! A conformance suite for implementations of [`EntryStore`].

use crate::chain::line::{EncodedBatch, Head, NewEntry, encode_batch};
use crate::storage::EntryStore;
use crate::values::time::Timestamp;

/// A placeholder entry for line `number`, valid only for the hash chain.
///
/// # Panics
/// If `number` seconds after the Unix epoch is not a valid timestamp.
#[must_use]
pub fn entry(number: u64) -> NewEntry {
    NewEntry {
        timestamp: Timestamp::from_micros(number * 1_000_000).unwrap(),
        operation: "vote_cast".into(),
        data: format!("{{\"text\":\"é{number}\"}}"),
    }
}

/// A batch of `size` lines after `head`, dated one second per line from the Unix epoch. The chain is valid, but the
/// rules would refuse the entries.
///
/// # Panics
/// If `size` is 0.
#[must_use]
pub fn batch(head: &Head, size: u64) -> EncodedBatch {
    let entries: Vec<_> = (1..=size).map(|index| entry(head.seq + index)).collect();
    encode_batch(head, &entries).unwrap()
}

/// The bytes of batches of the given sizes, one entry for each batch.
#[must_use]
pub fn batches(sizes: &[u64]) -> Vec<Vec<u8>> {
    let mut head = Head::GENESIS;
    let bytes_of = |size: &u64| {
        let batch = batch(&head, *size);
        head = *batch.head();
        batch.bytes().to_vec()
    };
    sizes.iter().map(bytes_of).collect()
}

/// Appends batches of the given sizes.
///
/// # Panics
/// If the store refuses a batch.
pub fn fill(ledger: &mut impl EntryStore, sizes: &[u64]) {
    for size in sizes {
        let head = *ledger.head();
        ledger.append(&head, &batch(&head, *size)).unwrap();
    }
}

/// All bytes of a ledger.
///
/// # Panics
/// If it can't be read.
#[must_use]
pub fn contents(ledger: &impl EntryStore) -> Vec<u8> {
    let mut bytes = Vec::new();
    ledger.reader().unwrap().read_to_end(&mut bytes).unwrap();
    bytes
}

/// Tests a store against the trait's contract. `make` returns a new, empty store each time.
///
/// # Panics
/// If the store breaks the contract.
pub fn suite<L: EntryStore>(mut make: impl FnMut() -> L) {
    starts_empty(make());
    keeps_what_is_appended(make());
    refuses_a_moved_head(make());
    refuses_a_batch_that_continues_another_head(make());
    refuses_a_batch_before_its_head(make());
    goes_on_after_others_had_their_turn(make());
}

fn starts_empty(ledger: impl EntryStore) {
    assert_eq!(*ledger.head(), Head::GENESIS);
    assert_eq!(contents(&ledger), b"");
}

fn keeps_what_is_appended(mut ledger: impl EntryStore) {
    fill(&mut ledger, &[1, 3, 2]);
    assert_eq!(ledger.head().seq, 6);
    assert_eq!(contents(&ledger), batches(&[1, 3, 2]).concat());
}

fn refuses_a_moved_head(mut ledger: impl EntryStore) {
    let late = batch(&Head::GENESIS, 2);
    fill(&mut ledger, &[1]);
    let before = (*ledger.head(), contents(&ledger));
    let error = ledger.append(&Head::GENESIS, &late).unwrap_err();
    assert_eq!(error.code(), "ledger.head-moved");
    assert_eq!((*ledger.head(), contents(&ledger)), before);
    fill(&mut ledger, &[2]);
}

fn refuses_a_batch_that_continues_another_head(mut ledger: impl EntryStore) {
    fill(&mut ledger, &[1]);
    let head = *ledger.head();
    let error = ledger.append(&head, &batch(&Head::GENESIS, 1)).unwrap_err();
    assert_eq!(error.code(), "ledger.head-moved");
    assert_eq!(contents(&ledger), batches(&[1]).concat());
}

/// It would be a line that no verifier accepts.
fn refuses_a_batch_before_its_head(mut ledger: impl EntryStore) {
    fill(&mut ledger, &[2]);
    let head = *ledger.head();
    let early = encode_batch(&head, &[entry(1)]).unwrap();
    let error = ledger.append(&head, &early).unwrap_err();
    assert_eq!(error.code(), "ledger.time");
    assert_eq!(contents(&ledger), batches(&[2]).concat());
}

fn goes_on_after_others_had_their_turn(mut ledger: impl EntryStore) {
    fill(&mut ledger, &[2]);
    ledger.release();
    let appended = ledger.resume(crate::storage::LockTimeout::No).unwrap();
    assert!(appended.is_none(), "nobody else wrote");
    drop(appended);
    fill(&mut ledger, &[1]);
    assert_eq!(contents(&ledger), batches(&[2, 1]).concat());
}
