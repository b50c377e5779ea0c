//! Compares the person and the context of a call with those of a record.
//!
//! Neither can be part of a hash: a person may have been erased since, and a later grant may name more keys.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::records::LogMember::Person;
use crate::records::import::encoding::as_first_recorded;
use crate::records::import::log_line::unquoted;
use crate::records::import::row::Row;
use crate::records::import::subject_keys::{INVALID, RowValues};
use crate::records::privacy::persons::{PersonKey, PersonKeys};
use crate::records::privacy::sealing::slot_of;
use crate::records::{RecordsError, StoredRecord};
use crate::values::digest::Digest;
use crate::values::scope::{Context, ScopeKey};
use crate::values::time::Timestamp;

/// The person whom a record is about. Only the first four bytes of a pseudonym are kept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Nobody,
    /// An earlier release wrote the record without encryption, so nothing shows whether this person was forgotten.
    Pseudonym(u32),
    /// The person still has this key.
    Remembered(u32),
    /// The key is gone. If it was lost rather than erased, the row is recorded again, which restores its content.
    Forgotten,
    /// The key was destroyed without a tombstone. The record matches any person, because nothing else keeps the erased
    /// row from being imported again.
    Unknown,
}

impl Owner {
    pub(super) fn of_record(
        record: &StoredRecord<'_>,
        keys: &PersonKeys,
        erased_slots: &BTreeSet<u64>,
    ) -> Result<Self, RecordsError> {
        let pseudonym = record
            .person
            .and_then(|person| unquoted(person).parse().ok());
        Ok(match slot_of(record) {
            Some(slot) if slot == PersonKey::NO_SLOT || erased_slots.contains(&slot) => {
                Self::Forgotten
            }
            Some(slot) if keys.is_overwritten(slot)? => Self::Unknown,
            Some(slot) if keys.key_in(slot)?.is_none() => Self::Forgotten,
            slot => Self::new(pseudonym, slot),
        })
    }

    /// The owner of a new record. `slot` is that of the key that encrypted it, if any.
    pub(super) fn new(pseudonym: Option<Digest>, slot: Option<u64>) -> Self {
        match (slot, pseudonym.as_ref().map(start_of)) {
            (Some(PersonKey::NO_SLOT), _) => Self::Forgotten,
            (Some(_), Some(start)) => Self::Remembered(start),
            (None, Some(start)) => Self::Pseudonym(start),
            (_, None) => Self::Nobody,
        }
    }
}

/// Whom a row is about.
pub(super) struct RowPerson {
    pseudonyms: Vec<u32>,
    was_ever_forgotten: bool,
    is_erased: bool,
}

impl RowPerson {
    pub(super) fn of(row: &Row<'_>, keys: &mut PersonKeys) -> Result<Option<Self>, RecordsError> {
        let Some(person) = row.get(Person).map(unquoted) else {
            return Ok(None);
        };
        let mut pseudonyms = keys.pseudonyms(&person)?;
        // An earlier release may have recorded this person under a misread name.
        let (saved, ..) = row.options.text_encoding().encode(&person);
        if *saved != *person.as_bytes() {
            pseudonyms.extend(keys.pseudonyms(&as_first_recorded(&saved))?);
        }
        Ok(Some(Self {
            pseudonyms: pseudonyms.iter().map(start_of).collect(),
            was_ever_forgotten: keys.is_forgotten_since(&person, Timestamp::EARLIEST),
            is_erased: keys.is_forgotten_since(&person, row.time.unwrap_or(Timestamp::EARLIEST)),
        }))
    }

    pub(super) fn may_be(&self, owner: Owner) -> bool {
        match owner {
            Owner::Nobody => false,
            Owner::Pseudonym(start) => self.is_erased || self.pseudonyms.contains(&start),
            Owner::Remembered(start) => self.pseudonyms.contains(&start),
            Owner::Forgotten => self.was_ever_forgotten,
            Owner::Unknown => true,
        }
    }
}

fn start_of(pseudonym: &Digest) -> u32 {
    let start = pseudonym.as_bytes().first_chunk();
    start.map_or(0, |bytes| u32::from_be_bytes(*bytes))
}

/// Joins the readable and the encrypted part of a record's context, each a JSON object, for a [`Comparison`].
pub(super) fn whole_context(readable: Option<&str>, hidden: Option<&str>) -> String {
    [readable, hidden].map(Option::unwrap_or_default).concat()
}

/// Compares a record's context with a row's. One request may call a tool twice in a second.
pub(super) struct Comparison<'a> {
    pub(super) recorded: &'a str,
    /// Returns whether a key was being extracted when the record was written, so that its absence means that the row
    /// lacked it.
    pub(super) was_read: &'a dyn Fn(&ScopeKey) -> bool,
    /// An edit may have removed or masked a value.
    pub(super) is_rewritten: bool,
    /// The context that was given for all rows also tells calls apart.
    pub(super) is_strict: bool,
}

impl Comparison<'_> {
    pub(super) fn differs(&self, given: &Context, values: &RowValues) -> bool {
        let parts = serde_json::Deserializer::from_str(self.recorded)
            .into_iter::<BTreeMap<ScopeKey, Cow<'_, str>>>();
        let recorded = BTreeMap::from_iter(parts.map_while(Result::ok).flatten());
        let number = |text: &str| text.parse::<f64>().ok().filter(|number| number.is_finite());
        let is_other = |(key, logged): &(ScopeKey, String)| match recorded.get(key) {
            _ if self.is_rewritten && logged == INVALID => false,
            None => (self.was_read)(key),
            Some(recorded) => match (number(recorded), number(logged)) {
                (Some(recorded), Some(logged)) => recorded != logged,
                _ if recorded == INVALID
                    && Context::default().set(key.as_str(), logged).is_err() =>
                {
                    false
                }
                _ => recorded != logged,
            },
        };

        let is_lacking = |key: &ScopeKey| {
            (self.was_read)(key)
                && given.get(key).is_none()
                && values.iter().all(|(logged, _)| logged != key)
        };
        let was_given_otherwise = |(key, recorded): (&ScopeKey, &Cow<'_, str>)| {
            given.get(key).is_some_and(|given| given != recorded)
                && values.iter().all(|(logged, _)| logged != key)
        };

        values.iter().any(is_other)
            || self.is_strict && recorded.iter().any(was_given_otherwise)
            || !self.is_rewritten && recorded.keys().any(is_lacking)
    }
}
