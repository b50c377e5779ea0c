//! Recognizes calls that the log already has, when files overlap or a file was rewritten (REC-11).
//!
//! The chain is the only source, so there is no index to keep consistent with it. Each record
//! excuses one call: a file may hold two calls with the same time and request id.

#![allow(clippy::disallowed_types, reason = "the hashes are only looked up")]

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::ops::Range;
use std::path::PathBuf;

use indexmap::IndexSet;

use super::log_form::short;
use super::log_line::unquoted;
use super::row::Row;
use super::row_context::Question;
use super::subject_keys::{INVALID, RowValues};
use crate::chain::lines::ReadLineError;
use crate::ledger::Ledger;
use crate::records::LogMember::{About, Model, Person, Request, Tool};
use crate::records::privacy::persons::{PersonKey, PersonKeys};
use crate::records::privacy::sealing::slot_of;
use crate::records::store::book::{RecordBook, records_dir};
use crate::records::store::retraction::is_retracted;
use crate::records::{
    OpenedRecord, RecordKind, RecordLog, RecordMark, RecordsError, Retraction, StoredRecord,
};
use crate::storage::LedgerFiles;
use crate::values::digest::Digest;
use crate::values::scope::{Context, ScopeKey};
use crate::values::time::Timestamp;

/// How far rows may be out of order, or ahead of their recording, before the whole chain is read.
const SLACK_MICROS: u64 = 24 * 3_600 * 1_000_000;

/// Set in the hash of a record until it has excused a call. Clearing it in the first of equal hashes keeps their order.
const UNUSED: u64 = 1;

/// The most records with one identity that are compared with a call's amounts and person.
const MAX_COMPARED: usize = 1_024;

/// At least this many of the latest records of other writers are remembered. A follower may run for months.
const GENERATION: usize = 250_000;

/// What is remembered of a record.
#[derive(Clone, Copy)]
struct Known {
    /// The hash of its identity.
    hash: u64,
    /// The index of its context.
    context: u32,
    person: Owner,
    recorded_at: Timestamp,
}

/// Whom a record is about. A pseudonym is kept by its start.
#[derive(Clone, Copy)]
enum Owner {
    Nobody,
    /// The record is not erasable, so nothing shows whether this person was forgotten.
    Pseudonym(u32),
    /// The person still has this key.
    Remembered(u32),
    /// The key is gone. If it was only lost, a second record makes up for that.
    Forgotten,
    /// The key was destroyed without a tombstone, so only this record keeps the row from coming back.
    Unknown,
}

/// Whom a row is about.
struct RowPerson {
    pseudonyms: Vec<u32>,
    was_ever_forgotten: bool,
    is_erased: bool,
}

impl RowPerson {
    fn of(row: &Row<'_>, keys: &mut PersonKeys) -> Result<Option<Self>, RecordsError> {
        let Some(person) = row.get(Person).map(unquoted) else {
            return Ok(None);
        };
        Ok(Some(Self {
            pseudonyms: keys.pseudonyms(&person)?.iter().map(start_of).collect(),
            was_ever_forgotten: keys.is_forgotten_since(&person, Timestamp::EARLIEST),
            is_erased: keys.is_forgotten_since(&person, row.time.unwrap_or(Timestamp::EARLIEST)),
        }))
    }

    fn may_be(&self, owner: Owner) -> bool {
        match owner {
            Owner::Nobody => false,
            Owner::Pseudonym(start) => self.is_erased || self.pseudonyms.contains(&start),
            Owner::Remembered(start) => self.pseudonyms.contains(&start),
            Owner::Forgotten => self.was_ever_forgotten,
            Owner::Unknown => true,
        }
    }
}

#[derive(Hash)]
struct Identity<'a> {
    kind: RecordKind,
    micros: Option<u64>,
    /// The request, what a follow-up is about, the model, the tool and the subject.
    names: [Option<Cow<'a, str>>; 5],
    /// Only if the rest does not tell one call from another.
    output: Option<&'a str>,
}

impl Identity<'_> {
    const fn needs_output(&self) -> bool {
        self.micros.is_none()
            || self.names[0].is_none()
            || matches!(self.kind, RecordKind::FollowUp)
    }

    /// A row with only a time or only an id could as well come from another worker's log.
    const fn is_comparable(&self, is_rewritten: bool) -> bool {
        let has_id = self.names[0].is_some() || self.names[1].is_some();
        match self.micros {
            Some(_) => has_id || is_rewritten,
            None => has_id && is_rewritten,
        }
    }
}

/// The records from before one file is read, and those that others write meanwhile.
pub(crate) struct Repeats {
    ledger: PathBuf,
    last: u64,
    is_rewritten: bool,
    /// The records that they cover excuse no call.
    retractions: Vec<Retraction>,
    hasher: RandomState,
    /// Each is sorted by hash: the records up to `last`, and the previous and current generation of later ones.
    known: [Vec<Known>; 3],
    /// The last record that is this file's own, or in `unread` or `known`.
    seen: u64,
    unread: Vec<Range<u64>>,
    contexts: IndexSet<String>,
    /// `known` has the records that happened from `floor` on. None happened after `latest`.
    floor: Option<u64>,
    latest: u64,
}

impl Repeats {
    pub(crate) fn new(ledger: &Ledger, is_rewritten: bool) -> Result<Self, RecordsError> {
        let last = RecordBook::open(ledger.dir(), ledger.options().wait)?
            .tip()
            .head
            .seq;
        Ok(Self {
            ledger: ledger.dir().to_owned(),
            last,
            is_rewritten,
            retractions: RecordLog::at(ledger.dir()).retractions()?,
            hasher: RandomState::new(),
            known: Default::default(),
            seen: last,
            unread: Vec::new(),
            contexts: IndexSet::new(),
            floor: (last == 0).then_some(0),
            latest: 0,
        })
    }

    /// Takes note of other writers before this file adds records after `before`. Those up to `written` are on disk.
    pub(crate) fn catch_up(
        &mut self,
        before: u64,
        written: u64,
        keys: &PersonKeys,
    ) -> Result<(), RecordsError> {
        if self.seen < before {
            self.unread.push(self.seen + 1..before + 1);
            self.seen = before;
        }
        let ready = self
            .unread
            .partition_point(|range| range.end <= written + 1);
        for range in self.unread.drain(..ready).collect::<Vec<_>>() {
            if self.known[2].len() >= GENERATION {
                self.known[1] = std::mem::take(&mut self.known[2]);
            }
            let files = LedgerFiles::of_dir(&records_dir(&self.ledger));
            let segments = files.segments().map_err(ReadLineError::Io)?;
            let oldest = segments.first().map_or(1, |segment| segment.first_seq);
            let first = (range.start.max(oldest)).max(range.end.saturating_sub(GENERATION as u64));
            if first < range.end {
                self.load(2, (first, range.end - 1), 0..u64::MAX, keys)?;
            }
        }
        Ok(())
    }

    /// Counts the records that this file has added since [`catch_up`](Self::catch_up).
    pub(crate) const fn add_own(&mut self, count: u64) {
        self.seen += count;
    }

    /// Reads the records that this call, and those after it, could repeat.
    pub(crate) fn prepare(&mut self, row: &Row<'_>) -> Result<(), RecordsError> {
        if self.is_rewritten || row.time.is_some() && row.get(Request).or(row.get(About)).is_some()
        {
            self.cover(row.time)?;
        }
        Ok(())
    }

    fn cover(&mut self, time: Option<Timestamp>) -> Result<(), RecordsError> {
        let micros = time.map_or(0, Timestamp::as_micros);
        let (floor, ceiling) = match self.floor {
            Some(floor) if floor <= micros => return Ok(()),
            Some(floor) => (0, floor),
            None => (micros.saturating_sub(SLACK_MICROS), u64::MAX),
        };
        let files = LedgerFiles::of_dir(&records_dir(&self.ledger));
        let first = first_recorded_since(&files, floor.saturating_sub(SLACK_MICROS));
        let numbers = (first.map_err(ReadLineError::Io)?, self.last);
        let keys = PersonKeys::open(&self.ledger, false)?;
        self.load(0, numbers, floor..ceiling, &keys)?;
        self.floor = Some(floor);
        Ok(())
    }

    /// Adds the records from `first` to `last` that happened in a period to one of the lists.
    fn load(
        &mut self,
        list: usize,
        (first, last): (u64, u64),
        micros: Range<u64>,
        keys: &PersonKeys,
    ) -> Result<(), RecordsError> {
        let files = LedgerFiles::of_dir(&records_dir(&self.ledger));
        let erased_slots = keys.tombstones().iter().map(|stone| stone.slot);
        let erased_slots = erased_slots.chain([PersonKey::NO_SLOT]).collect();
        for line in files.range(first, last).map_err(ReadLineError::Io)? {
            if let Some(record) = StoredRecord::unhashed(&line.map_err(ReadLineError::Io)?)
                && micros.contains(&record.happened_at.as_micros())
                && !is_retracted(&record, &self.retractions)
                && let Some(known) = self.summarize(&record, keys, &erased_slots)?
            {
                self.known[list].push(known);
            }
        }
        self.known[list].sort_by_key(|known| known.hash);
        Ok(())
    }

    /// Returns `None` if no call could be compared with the record.
    fn summarize(
        &mut self,
        record: &StoredRecord<'_>,
        keys: &PersonKeys,
        erased_slots: &BTreeSet<u64>,
    ) -> Result<Option<Known>, RecordsError> {
        let micros = record.happened_at.as_micros();
        let names = [
            record.request,
            record.about,
            record.model,
            record.tool,
            record.subject,
        ];
        let identity = Identity {
            kind: record.kind,
            micros: (!record.has(RecordMark::Undated)).then_some(micros),
            names: names.map(|name| name.map(unquoted)),
            output: None,
        };
        if !identity.is_comparable(self.is_rewritten) {
            return Ok(None);
        }
        let opened = identity
            .needs_output()
            .then(|| OpenedRecord::new(record, Some(keys)))
            .transpose()?;
        let output = opened.as_ref().map(OpenedRecord::output);
        let output = output.as_deref();
        let hash = self.hasher.hash_one(Identity { output, ..identity }) | UNUSED;
        let context = record.context.unwrap_or_default();
        let known = self.contexts.get_index_of(context);
        let index = known.unwrap_or_else(|| self.contexts.insert_full(context.to_owned()).0);
        self.latest = self.latest.max(micros);
        let pseudonym = record
            .person
            .and_then(|person| unquoted(person).parse().ok());
        let person = match (slot_of(record), pseudonym.as_ref().map(start_of)) {
            (Some(slot), _) if erased_slots.contains(&slot) => Owner::Forgotten,
            (Some(slot), _) if keys.is_overwritten(slot)? => Owner::Unknown,
            (Some(slot), _) if keys.key_in(slot)?.is_none() => Owner::Forgotten,
            (Some(_), Some(start)) => Owner::Remembered(start),
            (None, Some(start)) => Owner::Pseudonym(start),
            (_, None) => Owner::Nobody,
        };
        Ok(Some(Known {
            hash,
            context: u32::try_from(index).unwrap_or(u32::MAX),
            person,
            recorded_at: record.line.timestamp,
        }))
    }

    /// Returns whether a record of this call exists that has not excused another one.
    pub(crate) fn take(
        &mut self,
        row: &Row<'_>,
        question: &Question,
        given: &Context,
        keys: &mut PersonKeys,
    ) -> Result<bool, RecordsError> {
        let micros = row.time.map(Timestamp::as_micros);
        if self.floor == Some(0) && self.contexts.is_empty()
            || self.floor.is_some() && micros > Some(self.latest) && self.floor <= micros
        {
            return Ok(false);
        }
        let (subject_keys, values) = (&question.keys, &question.values);
        let name = |role| row.get(role).map(|value| short(unquoted(value)));
        let subject = subject_keys
            .subject
            .as_ref()
            .map(|subject| subject.as_str().into());
        let identity = Identity {
            kind: row.kind,
            micros,
            names: [name(Request), name(About), name(Model), name(Tool), subject],
            output: None,
        };
        if !identity.is_comparable(self.is_rewritten) {
            return Ok(false);
        }
        self.cover(row.time)?;
        let mut buffer = String::new();
        let output = identity.needs_output().then(|| row.output(&mut buffer));
        let hash = self.hasher.hash_one(Identity { output, ..identity }) | UNUSED;
        let mut persons = None;
        for sorted in &mut self.known {
            let start = sorted.partition_point(|known| known.hash < hash);
            let equal = &mut sorted[start..];
            if equal.first().is_none_or(|known| known.hash != hash) {
                continue;
            }
            // A rewritten log may have had a name blanked out, and its row must not come back under that.
            if persons.is_none() && !self.is_rewritten {
                persons = Some(RowPerson::of(row, keys)?);
            }
            let persons = persons.as_ref().and_then(Option::as_ref);
            let is_same = |known: &Known| {
                let comparison = Comparison {
                    recorded: &self.contexts[known.context as usize],
                    was_read: &|key| subject_keys.was_read(key, known.recorded_at),
                    is_rewritten: self.is_rewritten,
                };
                persons.is_none_or(|own| own.may_be(known.person))
                    && !comparison.differs(given, values)
            };
            let compared = equal.iter().take(MAX_COMPARED);
            let found = compared
                .take_while(|known| known.hash == hash)
                .position(is_same);
            if let Some(offset) = found {
                equal.swap(0, offset);
                equal[0].hash &= !UNUSED;
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn start_of(pseudonym: &Digest) -> u32 {
    let start = pseudonym.as_bytes().first_chunk();
    start.map_or(0, |bytes| u32::from_be_bytes(*bytes))
}

/// Compares a record's context with a row's. One request may call a tool twice in a second.
struct Comparison<'a> {
    recorded: &'a str,
    /// Whether the record lacks a key only if its row did.
    was_read: &'a dyn Fn(&ScopeKey) -> bool,
    /// An edit may have removed or masked a value.
    is_rewritten: bool,
}

impl Comparison<'_> {
    fn differs(&self, given: &Context, values: &RowValues) -> bool {
        let recorded: BTreeMap<ScopeKey, Cow<'_, str>> =
            serde_json::from_str(self.recorded).unwrap_or_default();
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
        values.iter().any(is_other) || !self.is_rewritten && recorded.keys().any(is_lacking)
    }
}

/// Returns the first record of the last file that began before a time.
fn first_recorded_since(files: &LedgerFiles, micros: u64) -> io::Result<u64> {
    let mut first = 1;
    for segment in files.segments()?.iter().rev() {
        first = segment.first_seq;
        let line = files.find(first)?.map(|(_, line)| line).unwrap_or_default();
        if StoredRecord::unhashed(&line)
            .is_some_and(|record| record.line.timestamp.as_micros() < micros)
        {
            break;
        }
    }
    Ok(first)
}
