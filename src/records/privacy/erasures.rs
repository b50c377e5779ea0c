//! The records' copy of the tombstones, from which lost ones are recovered (REC-10).
//!
//! Each erasure is also recorded as an event, so restoring an old backup of the tombstone file does not undo it.

use std::path::Path;

use super::persons::{PersonKey, PersonKeys};
use super::tombstones::Tombstone;
use crate::records::log::book::RecordBook;
use crate::records::log::deletion::despite_pruning;
use crate::records::log::search::{has_any, reader, scan};
use crate::records::log::settings::Settings;
use crate::records::{EventKind, RecordEvent, RecordsError, StoredRecord};
use crate::storage::LockTimeout;
use crate::values::digest::Digest;
use crate::values::time::{Seconds, Timestamp};

/// A recorded erasure.
pub(crate) struct Erasure {
    pub(crate) at: Timestamp,
    /// Empty if an earlier release recorded it, or it belongs to another key file.
    pub(crate) tombstones: Vec<Tombstone>,
}

impl Erasure {
    pub(crate) fn event_of(record: &StoredRecord<'_>) -> Option<RecordEvent> {
        record
            .event()
            .filter(|event| event.kind() == EventKind::Erased)
    }

    pub(crate) fn read(event: &RecordEvent, keys: &PersonKeys) -> Self {
        let tombstones = event.detail().and_then(|detail| decode(detail, keys));
        Self {
            at: event.at(),
            tombstones: tombstones.unwrap_or_default(),
        }
    }

    /// Returns whether the tombstone file lacks any of this erasure's tombstones.
    pub(crate) fn is_lost(&self, keys: &PersonKeys) -> bool {
        self.tombstones
            .iter()
            .any(|stone| !keys.tombstones().has(stone))
    }
}

/// Destroys a person's keys and records that. Returns whether there were any.
pub(crate) fn erase(
    ledger: &Path,
    person: &str,
    wait: LockTimeout,
    now: Timestamp,
) -> Result<bool, RecordsError> {
    // This reads the whole log, so it comes before the lock. An erasure in between stores its own tombstones.
    let mut found = Found {
        until: now,
        tombstones: Vec::new(),
    };
    // Damaged records must not prevent an erasure.
    let _ = found.search(ledger, person, now);

    let mut book = RecordBook::open(ledger, wait)?;
    let mut keys = PersonKeys::open(ledger, true)?;
    // Recover lost tombstones first, or the new tombstone's higher number would hide the gap.
    let _ = add_lost(found.tombstones, &mut keys);
    let last = Settings::load(ledger).map_or(0, |settings| settings.last_erasure);
    let stones = keys.destroy(person, found.until, last)?;

    let event = RecordEvent::new(EventKind::Erased, now).with_detail(encode(&stones, &keys));
    event.write(&mut book, now)?;
    let settings = Settings {
        last_erasure: keys.applied(),
        ..Settings::load_for_writing(ledger)?
    };
    settings.save(ledger)?;
    Ok(stones.iter().any(|stone| stone.slot != PersonKey::NO_SLOT))
}

/// What an erasure needs from the records.
struct Found {
    /// The time that it has to cover. A source whose clock or time zone is ahead can have dated the person's rows later
    /// than now, though not by more than a day.
    until: Timestamp,
    /// Those of earlier erasures.
    tombstones: Vec<Tombstone>,
}

impl Found {
    fn search(&mut self, ledger: &Path, person: &str, now: Timestamp) -> Result<(), RecordsError> {
        let mut keys = PersonKeys::open(ledger, false)?;
        let pseudonyms = Vec::from_iter(keys.pseudonyms(person)?.iter().map(Digest::to_string));
        let mut needles = Vec::from_iter(pseudonyms.iter().map(String::as_str));
        needles.push(EventKind::Erased.name());
        let has_needle = has_any(&needles);
        // A damaged record must not hide the erasures after it.
        let is_wanted = |line: &[u8]| has_needle(line) && StoredRecord::read(line).is_ok();

        despite_pruning(ledger, || {
            self.tombstones.clear();
            scan(&reader(ledger)?, is_wanted, |record| {
                self.tombstones.extend(tombstones_in(record, &keys));
                let is_own = |name: &str| pseudonyms.iter().any(|own| name.contains(own));
                if record.person.is_some_and(is_own)
                    && record.happened_at < now.saturating_add(Seconds::DAY)
                {
                    self.until = self.until.max(record.happened_at);
                }
                Ok(())
            })
        })
    }
}

/// Opens the keys for recording. It fails if tombstones are missing and can't be recovered, because erased rows would
/// then be recorded in readable form again.
pub(crate) fn keys_for_writing(
    ledger: &Path,
    settings: &Settings,
) -> Result<PersonKeys, RecordsError> {
    let mut keys = PersonKeys::open(ledger, true)?;
    let expected = keys.applied().max(settings.last_erasure);
    if keys.tombstones().last_number() < expected {
        recover(ledger, &mut keys)?;
        keys.tombstones().check_has(expected)?;
    }
    Ok(keys)
}

/// Adds and applies the recorded tombstones that the file lacks. The caller holds the write lock.
pub(super) fn recover(ledger: &Path, keys: &mut PersonKeys) -> Result<(), RecordsError> {
    let files = match reader(ledger) {
        Err(RecordsError::None(_)) => return Ok(()),
        files => files?,
    };
    let mut recorded = Vec::new();
    scan::<RecordsError>(&files, has_any(&[EventKind::Erased.name()]), |record| {
        recorded.extend(tombstones_in(record, keys));
        Ok(())
    })?;
    add_lost(recorded, keys)
}

fn tombstones_in(record: &StoredRecord<'_>, keys: &PersonKeys) -> Vec<Tombstone> {
    let erasure = Erasure::event_of(record).map(|event| Erasure::read(&event, keys));
    erasure.map(|it| it.tombstones).unwrap_or_default()
}

fn add_lost(mut lost: Vec<Tombstone>, keys: &mut PersonKeys) -> Result<(), RecordsError> {
    lost.retain(|stone| !keys.tombstones().has(stone));
    if lost.is_empty() {
        return Ok(());
    }
    keys.add_tombstones(&lost)
}

/// Encodes tombstones as `NUMBER TIME TAG… MAC`. Any program can record an event, so the MAC proves that the holder of
/// the key file made this one. The slots are left out, because they would show whose records were erased.
fn encode(stones: &[Tombstone], keys: &PersonKeys) -> String {
    let Some(first) = stones.first() else {
        return String::new();
    };
    let tags = stones
        .iter()
        .map(|stone| format!(" {}", Digest::from_bytes(stone.tag)));
    let text = format!("{} {}{}", first.number, first.at, String::from_iter(tags));
    format!("{text} {}", keys.authenticate(&text))
}

fn decode(detail: &str, keys: &PersonKeys) -> Option<Vec<Tombstone>> {
    let (text, mac) = detail.rsplit_once(' ')?;
    if mac != keys.authenticate(text).to_string() {
        return None;
    }
    let mut words = text.split(' ');
    let (number, at) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    let stone = |tag: &str| {
        let tag = *tag.parse::<Digest>().ok()?.as_bytes();
        Some(Tombstone {
            tag,
            number,
            at,
            slot: PersonKey::NO_SLOT,
        })
    };
    words.map(stone).collect()
}
