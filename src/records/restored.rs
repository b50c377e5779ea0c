//! Finds what a restored backup of the person keys has brought back or lost.

use std::collections::BTreeSet;
use std::path::Path;

use super::book::RecordBook;
use super::persons::PersonKeys;
use super::sealing::slot_of;
use super::search::{has_any, reader};
use super::settings::Settings;
use super::{EventKind, RecordMark, RecordsError, StoredRecord};
use crate::chain::lines::LineReader;
use crate::storage::LockTimeout;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

pub(super) fn check(ledger: &Path, wait: LockTimeout) -> Result<Vec<String>, RecordsError> {
    // A key is written before its records, so the keys are opened after the records' end is fixed.
    let KeyUses { slots, erasures } = KeyUses::read(ledger)?;
    let keys = match PersonKeys::open(ledger, false) {
        Err(RecordsError::NoPersons(_)) if !slots.is_empty() => {
            let finding = "the person keys are missing, so no erasable content can be read; unless this is an auditor's \
                           copy, restore `records/persons`";
            return Ok(vec![finding.to_owned()]);
        }
        keys => keys?,
    };
    let mut findings = Vec::new();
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
    if keys.lacks_tombstones() {
        findings.push(
            "`records/forgotten` is missing or older than the person keys, so forgotten persons can come back; \
             restore its latest backup, or forget them all again, although this warning then stays"
                .to_owned(),
        );
    }
    if keys.has_undone(&erasures)? {
        findings.push(
            "the person keys predate an erasure that has no tombstone, so forgotten persons are readable again; \
             restore the latest `records/forgotten`, or forget them again"
                .to_owned(),
        );
    }
    let mut lost = BTreeSet::new();
    for (slot, person) in slots {
        // After a restore, another person may have been given the same slot.
        let is_present = (keys.key_in(slot)?)
            .is_some_and(|key| person.is_none_or(|person| person == key.pseudonym()));
        if !is_present && !keys.was_destroyed(slot)? {
            lost.insert(slot);
        }
    }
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

/// What the records say about the keys.
#[derive(Default)]
struct KeyUses {
    /// The key slots of erasable records, each with the pseudonym that its key must have.
    slots: BTreeSet<(u64, Option<Digest>)>,
    erasures: Vec<Timestamp>,
}

impl KeyUses {
    fn read(ledger: &Path) -> Result<Self, RecordsError> {
        let (mut uses, settings) = (Self::default(), Settings::load(ledger)?);
        if !settings.has_erasable && !settings.has_erasures {
            return Ok(uses);
        }
        let may_matter = has_any(&[RecordMark::Erasable.name(), EventKind::Erased.name()]);
        let files = reader(ledger)?;
        let mut lines = LineReader::new(files.reader());
        while let Some(raw) = lines.next_line()? {
            let record = may_matter(raw.bytes).then(|| StoredRecord::unhashed(raw.bytes));
            let Some(record) = record.flatten() else {
                continue;
            };
            if let Some(slot) = slot_of(&record) {
                let person = record
                    .person
                    .and_then(|person| person.trim_matches('"').parse().ok());
                uses.slots.insert((slot, person));
            }
            let erasure = record
                .event()
                .filter(|event| event.kind() == EventKind::Erased);
            uses.erasures.extend(erasure.map(|event| event.at()));
        }
        Ok(uses)
    }
}
