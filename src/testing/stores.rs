//! A conformance suite for implementations of [`EntryStore`].

use crate::chain::line::{EncodedBatch, Head, NewEntry, encode_batch};
use crate::storage::{EntryStore, LockTimeout};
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

/// Tests a store against the requirements of [`EntryStore`]. `make` returns a new, empty store each time.
///
/// # Panics
/// If the store breaks a requirement. The message says which one, and what the store did instead.
#[track_caller]
pub fn suite<L: EntryStore>(mut make: impl FnMut() -> L) {
    let requirements: [(&str, Check<L>); 6] = [
        ("a new store is empty", starts_empty),
        ("appended bytes are kept unchanged", keeps_what_is_appended),
        (
            "an append that expects another head is refused",
            refuses_a_moved_head,
        ),
        (
            "a batch that continues another head is refused",
            refuses_a_batch_that_continues_another_head,
        ),
        (
            "a batch dated before the last entry is refused",
            refuses_a_batch_before_its_head,
        ),
        (
            "appends work again after release and resume",
            resumes_after_release,
        ),
    ];
    for (number, (requirement, check)) in (1..).zip(requirements) {
        if let Err(found) = check(&mut make()) {
            panic!("the store breaks requirement {number} of EntryStore ({requirement}): {found}");
        }
    }
}

/// The error says what the store did wrong.
type Checked = Result<(), String>;

type Check<L> = fn(&mut L) -> Checked;

fn starts_empty(store: &mut impl EntryStore) -> Checked {
    expect_batches(store, &[])
}

fn keeps_what_is_appended(store: &mut impl EntryStore) -> Checked {
    for size in [1, 3, 2] {
        append(store, size)?;
    }
    expect_batches(store, &[1, 3, 2])
}

fn refuses_a_moved_head(store: &mut impl EntryStore) -> Checked {
    append(store, 1)?;
    let late = batch(&Head::GENESIS, 2);
    expect_refusal(store, &Head::GENESIS, &late, "ledger.head-moved")?;
    expect_batches(store, &[1])?;

    // A refusal must not keep the store from taking the next batch.
    append(store, 2)
}

fn refuses_a_batch_that_continues_another_head(store: &mut impl EntryStore) -> Checked {
    append(store, 1)?;
    let head = *store.head();
    expect_refusal(store, &head, &batch(&Head::GENESIS, 1), "ledger.head-moved")?;
    expect_batches(store, &[1])
}

/// It would be a line that no verifier accepts.
fn refuses_a_batch_before_its_head(store: &mut impl EntryStore) -> Checked {
    append(store, 2)?;
    let head = *store.head();
    let early = encode_batch(&head, &[entry(1)]).unwrap();
    expect_refusal(store, &head, &early, "ledger.time")?;
    expect_batches(store, &[2])
}

fn resumes_after_release(store: &mut impl EntryStore) -> Checked {
    append(store, 2)?;
    store.release();
    match store.resume(LockTimeout::No) {
        Ok(None) => {}
        Ok(Some(_)) => return Err("resume returned bytes, although nobody else wrote".to_owned()),
        Err(error) => return Err(format!("resume failed: {error}")),
    }

    append(store, 1)?;
    expect_batches(store, &[2, 1])
}

fn append(store: &mut impl EntryStore, size: u64) -> Checked {
    let head = *store.head();
    store
        .append(&head, &batch(&head, size))
        .map_err(|error| format!("a valid append failed: {error}"))
}

fn expect_refusal(
    store: &mut impl EntryStore,
    expected: &Head,
    batch: &EncodedBatch,
    code: &str,
) -> Checked {
    match store.append(expected, batch) {
        Err(error) if error.code() == code => Ok(()),
        Err(error) => Err(format!("expected {code}, found {}: {error}", error.code())),
        Ok(()) => Err(format!("expected {code}, but the append succeeded")),
    }
}

/// Checks that the store holds exactly the batches of the given sizes.
fn expect_batches(store: &impl EntryStore, sizes: &[u64]) -> Checked {
    let head = sizes
        .iter()
        .fold(Head::GENESIS, |head, size| *batch(&head, *size).head());
    if *store.head() != head {
        return Err(format!("expected the head {head}, found {}", store.head()));
    }

    let mut bytes = Vec::new();
    store
        .reader()
        .and_then(|mut reader| reader.read_to_end(&mut bytes))
        .map_err(|error| format!("reading failed: {error}"))?;
    let appended = batches(sizes).concat();
    if bytes != appended {
        return Err(format!(
            "expected to read {:?}, found {:?}",
            String::from_utf8_lossy(&appended),
            String::from_utf8_lossy(&bytes)
        ));
    }
    Ok(())
}
