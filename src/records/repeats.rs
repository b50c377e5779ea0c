//! Recognizes calls that the log already has, when files overlap or a file was rewritten (REC-11).
//!
//! The chain is the only source, so there is no index to keep consistent with it. Each record
//! excuses one call: a file may hold two calls with the same time and request id.

#![allow(clippy::disallowed_types, reason = "the hashes are only looked up")]

use std::borrow::Cow;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::path::PathBuf;

use indexmap::IndexSet;

use super::LogMember::{About, Model, Request, Tool};
use super::book::{RecordBook, records_dir};
use super::log_form::short;
use super::log_line::unquoted;
use super::persons::PersonKeys;
use super::row::Row;
use super::row_context::RowValues;
use super::{OpenedRecord, RecordKind, RecordMark, RecordsError, StoredRecord};
use crate::chain::lines::ReadLineError;
use crate::ledger::Ledger;
use crate::storage::LedgerFiles;
use crate::values::id::Subject;
use crate::values::time::Timestamp;

/// How far rows may be out of order, or ahead of their recording, before the whole chain is read.
const SLACK_MICROS: u64 = 24 * 3_600 * 1_000_000;

/// Set in the hash of a record until it has excused a call. Clearing it in the first of equal hashes keeps their order.
const UNUSED: u64 = 1;

/// The most records with one identity that are compared with a call's amounts.
const MAX_COMPARED: usize = 1_024;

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

/// The records from before one file is read.
pub(super) struct Repeats {
    ledger: PathBuf,
    last: u64,
    is_rewritten: bool,
    hasher: RandomState,
    /// The hash of each record's identity, and the index of its context.
    sorted: Vec<(u64, usize)>,
    contexts: IndexSet<String>,
    /// `sorted` has the records that happened from `floor` on. None happened after `latest`.
    floor: Option<u64>,
    latest: u64,
}

impl Repeats {
    /// Returns `None` if there are no records.
    pub(super) fn new(ledger: &Ledger, is_rewritten: bool) -> Result<Option<Self>, RecordsError> {
        let last = RecordBook::open(ledger.dir(), ledger.options().wait)?
            .tip()
            .head
            .seq;
        Ok((last > 0).then(|| Self {
            ledger: ledger.dir().to_owned(),
            last,
            is_rewritten,
            hasher: RandomState::new(),
            sorted: Vec::new(),
            contexts: IndexSet::new(),
            floor: None,
            latest: 0,
        }))
    }

    /// Reads the records that this call, and those after it, could repeat.
    pub(super) fn prepare(&mut self, row: &Row<'_>) -> Result<(), RecordsError> {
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
        let lines = first.and_then(|first| files.range(first, self.last));
        let keys = PersonKeys::open(&self.ledger, false)?;
        for line in lines.map_err(ReadLineError::Io)? {
            if let Some(record) = StoredRecord::unhashed(&line.map_err(ReadLineError::Io)?)
                && (floor..ceiling).contains(&record.happened_at.as_micros())
            {
                self.add(&record, &keys)?;
            }
        }
        self.sorted.sort_unstable();
        self.floor = Some(floor);
        Ok(())
    }

    fn add(&mut self, record: &StoredRecord<'_>, keys: &PersonKeys) -> Result<(), RecordsError> {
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
            return Ok(());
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
        self.sorted.push((hash, index));
        self.latest = self.latest.max(micros);
        Ok(())
    }

    /// Returns whether a record of this call exists that has not excused another one.
    pub(super) fn take(
        &mut self,
        row: &Row<'_>,
        subject: Option<&Subject>,
        values: &RowValues,
    ) -> Result<bool, RecordsError> {
        let micros = row.time.map(Timestamp::as_micros);
        if self.floor.is_some() && micros > Some(self.latest) && self.floor <= micros {
            return Ok(false);
        }
        let name = |role| row.get(role).map(|value| short(unquoted(value)));
        let subject = subject.map(|subject| subject.as_str().into());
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
        let start = self.sorted.partition_point(|(known, _)| *known < hash);
        let equal = self.sorted[start..].iter().take(MAX_COMPARED);
        let found = (equal.take_while(|(known, _)| *known == hash))
            .position(|(_, context)| !has_other_amount(&self.contexts[*context], values));
        if let Some(offset) = found {
            self.sorted.swap(start, start + offset);
            self.sorted[start].0 &= !UNUSED;
        }
        Ok(found.is_some())
    }
}

/// Returns whether a record's context has another number than a row. One request may call a tool twice in a second.
fn has_other_amount(context: &str, values: &RowValues) -> bool {
    values.iter().any(|(key, value)| {
        let recorded = || {
            let context: serde_json::Value = serde_json::from_str(context).ok()?;
            context[key.as_str()].as_str()?.parse::<f64>().ok()
        };
        let logged = value
            .parse::<f64>()
            .ok()
            .filter(|number| number.is_finite());
        logged.is_some_and(|logged| recorded().is_some_and(|recorded| recorded != logged))
    })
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
