//! Reads the records that were added after a certain place, without reading the earlier ones.

use std::path::Path;

use crate::protocol::leases::RecordPlace;
use crate::time::{Stamp, stamp};
use althing::records::{LOG, StoredRecord};
use althing::storage::LedgerFiles;

fn files(dir: &Path) -> LedgerFiles {
    LedgerFiles::of_dir(&dir.join(LOG))
}

/// A value that changes when records are added.
pub(crate) fn last_change(dir: &Path) -> Option<Stamp> {
    let last = files(dir).segments().ok()?.pop()?;
    stamp(&dir.join(LOG).join("ledger").join(last.name))
}

/// Calls `see` with each record after `place`, and returns the place of the last one.
///
/// Damage looks like the end of the log. `status` reports it, and it must not keep a stop from being confirmed.
pub(crate) fn read_after(
    dir: &Path,
    mut place: RecordPlace,
    mut see: impl FnMut(&StoredRecord<'_>),
) -> RecordPlace {
    let files = files(dir);
    let lines = first_after(&files, place).and_then(|first| files.range(first, u64::MAX).ok());
    for line in lines.into_iter().flatten().map_while(Result::ok) {
        if let Ok(record) = StoredRecord::read(&line) {
            see(&record);
            place = place.max(place_of(&record));
        }
    }
    place
}

const fn place_of(record: &StoredRecord<'_>) -> RecordPlace {
    RecordPlace {
        recorded_at: record.line.timestamp,
        record: record.line.seq,
    }
}

/// The number of the first record after `place`, which may be yet to come.
fn first_after(files: &LedgerFiles, place: RecordPlace) -> Option<u64> {
    let is_passed = |number: u64| {
        let line = files.range(number, number).ok()?.next()?.ok()?;
        Some(place_of(&StoredRecord::read(&line).ok()?) <= place)
    };

    // The log's length is unknown, so the step grows until it overshoots, and then shrinks again.
    let mut first = files.segments().ok()?.first()?.first_seq;
    let mut step = 1_u64;
    while is_passed(first.checked_add(step - 1)?) == Some(true) {
        first = first.checked_add(step)?;
        step = step.checked_mul(2)?;
    }
    while step > 1 {
        step /= 2;
        if is_passed(first + step - 1) == Some(true) {
            first += step;
        }
    }
    Some(first)
}
