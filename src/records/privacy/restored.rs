//! Finds what a restored backup of the person keys has brought back or lost.

use std::collections::BTreeSet;
use std::path::Path;

use memchr::memmem::Finder;

use super::erasures::{Erasure, recover};
use super::persons::{PersonKey, PersonKeys};
use super::sealing::slot_of;
use super::tombstones::Tombstone;
use crate::chain::lines::LineReader;
use crate::records::log::book::RecordBook;
use crate::records::log::search::{has_any, reader, scan};
use crate::records::log::settings::Settings;
use crate::records::{EventKind, RecordEvent, RecordMark, RecordsError, StoredRecord};
use crate::storage::LockTimeout;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

const PERSON_FIELD: &str = r#""person":""#;

/// How many erasures a warning names.
const SHOWN: usize = 20;

pub(crate) fn check(ledger: &Path, wait: LockTimeout) -> Result<Vec<String>, RecordsError> {
    let settings = Settings::stored(ledger)?.map_or_else(|| Settings::unless_lost(ledger), Ok)?;
    let mut keys = match PersonKeys::open(ledger, false) {
        Err(RecordsError::NoPersons(_)) if settings.has_erasable => {
            let finding = "the person keys are missing, so no erasable content can be read; unless this is an auditor's \
                           copy, restore `records/persons`";
            return Ok(vec![finding.to_owned()]);
        }
        keys => keys?,
    };
    let KeyUses { lost, events } = KeyUses::read(ledger, &settings)?;

    let erasures = Vec::from_iter(events.iter().map(|event| Erasure::read(event, &keys)));
    let mut findings = Vec::new();
    if erasures.iter().any(|erasure| erasure.is_lost(&keys)) {
        let recovered = RecordBook::open(ledger, wait).and_then(|_lock| {
            keys = PersonKeys::open(ledger, true)?;
            recover(ledger, &mut keys)
        });
        findings.push(match recovered {
            Ok(()) => "`records/forgotten` lacked erasures, which have now been applied again from the records; delete older backups of the keys".to_owned(),
            Err(error) => format!("`records/forgotten` lacks erasures, so those persons can come back, and they cannot be applied again: {error}"),
        });
    }

    if keys.has_foreign_tombstones() {
        findings.push(
            "`records/forgotten` has erasures from another key file, which cannot be applied, so those persons can come \
             back; restore the keys that belong to it, or remove it and forget everyone again"
                .to_owned(),
        );
    } else if keys.has_restored_keys() {
        let applied =
            RecordBook::open(ledger, wait).and_then(|_lock| PersonKeys::open(ledger, true));
        findings.push(match applied {
            Ok(_) => "the person keys predated an erasure, which has now been applied again; delete that backup".to_owned(),
            Err(error) => format!("the person keys predate an erasure, and it cannot be applied again: {error}"),
        });
    }

    findings.extend(missing_tombstones(
        &keys,
        &erasures,
        &events,
        settings.last_erasure,
    )?);
    findings.extend(undone_erasures(ledger, &mut keys, &erasures)?);
    if !lost.is_empty() {
        findings.push(format!(
            "the person keys are older than the records, so the content of {} of the persons is unreadable \
             although they were not forgotten. A newer backup of `records/persons` brings them back, but lacks the \
             keys of persons who were first recorded since the restore, so export those persons first",
            lost.len()
        ));
    }
    Ok(findings)
}

/// Counts the persons whose keys are missing, although they were not forgotten.
pub(crate) fn count_lost_keys(ledger: &Path) -> Result<u64, RecordsError> {
    if let Err(RecordsError::None(_)) = reader(ledger) {
        return Ok(0);
    }
    let settings = Settings::stored(ledger)?.map_or_else(|| Settings::of_records(ledger), Ok)?;
    if settings.is_export {
        return Ok(0);
    }
    Ok(KeyUses::read(ledger, &settings)?.lost.len() as u64)
}

/// Finds signs of erasures that have left no tombstone anywhere.
fn missing_tombstones(
    keys: &PersonKeys,
    erasures: &[Erasure],
    events: &[RecordEvent],
    last_erasure: u64,
) -> Result<Vec<String>, RecordsError> {
    let mut findings = Vec::new();
    // Gaps in the numbering reveal erasures that the records lack too, as after they were pruned or restored.
    let recorded = erasures.iter().flat_map(|erasure| &erasure.tombstones);
    let numbers = BTreeSet::from_iter(
        keys.tombstones()
            .iter()
            .chain(recorded)
            .map(|stone| stone.number),
    );

    let last = keys.applied().max(last_erasure);
    if (numbers.range(1..=last.max(1)).count() as u64) < last {
        findings.push(
            "`records/forgotten` lacks erasures that the records don't have either, so forgotten persons can come back; \
             restore its latest backup, or forget them all again, although this warning then stays"
                .to_owned(),
        );
    }

    let earlier = events
        .iter()
        .filter(|event| event.detail().is_none())
        .count();
    if earlier > 0 && keys.destroyed_without_tombstone()? < earlier {
        findings.push(
            "the person keys predate an erasure by an earlier release, so forgotten persons are readable again; \
             forget them all again, although this warning then stays"
                .to_owned(),
        );
    }
    Ok(findings)
}

/// Finds forgotten persons whose earlier records are under a key that still exists.
fn undone_erasures(
    ledger: &Path,
    keys: &mut PersonKeys,
    erasures: &[Erasure],
) -> Result<Option<String>, RecordsError> {
    let returned = keys.returned()?;
    if returned.is_empty() {
        return Ok(None);
    }

    let field = Finder::new(PERSON_FIELD);
    let is_returned = |rest: &[u8]| {
        let person = rest.get(PERSON_FIELD.len()..PERSON_FIELD.len() + 64);
        let person = person.and_then(|hex| str::from_utf8(hex).ok()?.parse().ok());
        person.is_some_and(|person: Digest| returned.contains_key(&person))
    };
    let may_matter = |line: &[u8]| field.find_iter(line).any(|at| is_returned(&line[at..]));

    let mut undone = BTreeSet::<Tombstone>::new();
    scan::<RecordsError>(&reader(ledger)?, may_matter, |record| {
        let stone = person_of(record).and_then(|person| returned.get(&person));
        undone.extend(stone.filter(|stone| record.happened_at <= stone.at));
        Ok(())
    })?;

    // Report the time of the erasure, which the operator knows. Its tombstone may be dated later.
    let erased_at = |stone: &Tombstone| {
        let is_it = |erasure: &&Erasure| {
            erasure
                .tombstones
                .iter()
                .any(|other| other.tag == stone.tag)
        };
        erasures
            .iter()
            .rfind(is_it)
            .map_or(stone.at, |erasure| erasure.at)
    };

    let undone = BTreeSet::from_iter(undone.iter().map(erased_at));
    Ok((!undone.is_empty()).then(|| {
        format!(
            "the erasures of {} are not in force, so those persons' earlier records are readable again; forget them again",
            some_of(&undone)
        )
    }))
}

fn some_of(times: &BTreeSet<Timestamp>) -> String {
    let shown = Vec::from_iter(times.iter().take(SHOWN).map(ToString::to_string)).join(", ");
    match times.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} later ones"),
    }
}

fn person_of(record: &StoredRecord<'_>) -> Option<Digest> {
    record.person?.trim_matches('"').parse().ok()
}

/// What the records say about the keys.
#[derive(Default)]
struct KeyUses {
    /// The slots of the keys that records use, and that are missing although their persons were not forgotten.
    lost: BTreeSet<u64>,
    /// The events of the erasures.
    events: Vec<RecordEvent>,
}

impl KeyUses {
    fn read(ledger: &Path, settings: &Settings) -> Result<Self, RecordsError> {
        let mut uses = Self::default();
        if !settings.has_erasable && settings.last_erasure == 0 {
            return Ok(uses);
        }

        let may_matter = has_any(&[RecordMark::Erasable.name(), EventKind::Erased.name()]);
        // A key is written before its records, so in this order the file has every key that the records use.
        let files = reader(ledger)?;
        let keys = PersonKeys::open(ledger, false)?;
        let mut lines = LineReader::new(files.reader());
        while let Some(raw) = lines.next_line()? {
            let record = may_matter(raw.bytes).then(|| StoredRecord::unhashed(raw.bytes));
            let Some(record) = record.flatten() else {
                continue;
            };
            if let Some(slot) = slot_of(&record)
                && !uses.lost.contains(&slot)
                && is_lost(&keys, slot, person_of(&record))?
            {
                uses.lost.insert(slot);
            }
            uses.events.extend(Erasure::event_of(&record));
        }
        Ok(uses)
    }
}

fn is_lost(keys: &PersonKeys, slot: u64, person: Option<Digest>) -> Result<bool, RecordsError> {
    // After a restore, another person may have been given the same slot.
    let is_own = |key: PersonKey| person.is_none_or(|person| person == key.pseudonym());
    Ok(!keys.key_in(slot)?.is_some_and(is_own) && !keys.was_destroyed(slot)?)
}
