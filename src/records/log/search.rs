//! Searches the records. For speed, a line is parsed only if a substring search shows that it may match.

use std::collections::BTreeSet;
use std::ops::Bound::{Included, Unbounded};
use std::path::Path;

use memchr::memmem::Finder;
use serde_json::json;

use super::book::records_dir;
use super::deletion::despite_pruning;
use crate::chain::lines::LineReader;
use crate::records::import::log_line::short;
use crate::records::import::spelling;
use crate::records::{ClockOffsets, RecordKind, RecordLog, RecordMark, RecordsError, StoredRecord};
use crate::rules::grants::CheckReason;
use crate::storage::{LedgerReader, OpenError};
use crate::values::digest::Digest;
use crate::values::id::{GrantId, Subject};
use crate::values::time::Timestamp;

/// The conditions that a record must all meet. The default matches every record.
#[derive(Debug, Clone, Default)]
pub struct RecordQuery {
    /// A request id, which matches the request's own records and the follow-ups about it.
    pub request: Option<String>,
    /// The pseudonym of a person: their records, and follow-ups about requests that are theirs alone.
    pub person: Option<Digest>,
    /// The model or agent, by its subject in the ledger.
    pub subject: Option<Subject>,
    /// The model or agent, by its name in the imported log.
    pub model: Option<String>,
    /// The grant that allowed the call.
    pub grant: Option<GrantId>,
    /// Text that the output contains, in any JSON escaping or Unicode normalization.
    pub text: Option<String>,
    /// The earliest time of the call (inclusive).
    pub since: Option<Timestamp>,
    /// The time before which the call happened (exclusive).
    pub until: Option<Timestamp>,
}

impl RecordQuery {
    /// Calls `see` with each matching record in a ledger directory, once and in order. Erasable content stays
    /// encrypted; [`RecordLog::search`](crate::records::RecordLog::search) decrypts it.
    ///
    /// # Errors
    /// [`RecordsError`] if the records can't be read or a matching record was changed, or the first error of `see`.
    pub fn search<E: From<RecordsError>>(
        &self,
        ledger: &Path,
        mut see: impl FnMut(&StoredRecord<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.search_fields(
            ledger,
            self.person.as_slice(),
            |_| true,
            |record| {
                let has_text = |text: &String| {
                    !record.has(RecordMark::Erasable) && spelling::contains(&record.output(), text)
                };
                if self.text.as_ref().is_none_or(has_text) {
                    see(record)
                } else {
                    Ok(())
                }
            },
        )
    }

    /// Applies every condition except the text. `persons` are the pseudonyms of one person, if any. A line that
    /// fails `may_be_wanted` is not parsed.
    pub(crate) fn search_fields<E: From<RecordsError>>(
        &self,
        ledger: &Path,
        persons: &[Digest],
        may_be_wanted: impl Fn(&[u8]) -> bool,
        mut see: impl FnMut(&StoredRecord<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut last_seen = 0;
        despite_pruning(ledger, || {
            let files = match reader(ledger) {
                Err(RecordsError::None(_)) => return Ok(()),
                files => files?,
            };

            let wanted = WantedFields::of(self, persons, &files)?;
            let has_needle = has_any(&wanted.needles());
            let may_match = |line: &[u8]| has_needle(line) && may_be_wanted(line);
            scan(&files, may_match, |record| {
                let is_in_time = self.since.is_none_or(|it| it <= record.happened_at)
                    && self.until.is_none_or(|it| record.happened_at < it);
                if is_in_time && record.line.seq > last_seen && wanted.are_in(record) {
                    see(record)?;
                    last_seen = record.line.seq;
                }
                Ok(())
            })
        })
    }
}

impl RecordLog {
    /// Searches the records for the stops at which this installation's clock was wrong, for
    /// [`Assessor::with_clock_offsets`](crate::records::Assessor::with_clock_offsets).
    ///
    /// # Errors
    /// [`RecordsError`] if the records can't be read.
    pub fn clock_offsets(&self) -> Result<ClockOffsets, RecordsError> {
        despite_pruning(&self.ledger, || {
            let mut offsets = ClockOffsets::default();
            let files = match reader(&self.ledger) {
                Err(RecordsError::None(_)) => return Ok(offsets),
                files => files?,
            };
            scan::<RecordsError>(&files, has_any(&["clock_ahead_ms"]), |record| {
                if let Some(event) = record.event() {
                    offsets.count(&event);
                }
                Ok(())
            })?;
            Ok(offsets)
        })
    }
}

/// The values of a query, JSON-encoded as they appear in a record's line.
struct WantedFields {
    request: Option<String>,
    persons: Vec<String>,
    subject: Option<String>,
    model: Option<String>,
    grant: Option<String>,
    /// The person's request ids. A follow-up may name only the request, and may be recorded before it.
    requests: BTreeSet<Vec<u8>>,
}

impl WantedFields {
    fn of(
        query: &RecordQuery,
        persons: &[Digest],
        files: &LedgerReader,
    ) -> Result<Self, RecordsError> {
        let name = |it: &String| json!(short(it.into())).to_string();
        let persons: Vec<_> = persons
            .iter()
            .map(|person| json!(person).to_string())
            .collect();
        let quoted: Vec<_> = persons.iter().map(String::as_str).collect();
        let requests = (!quoted.is_empty()).then(|| own_requests(&quoted, files));

        Ok(Self {
            request: query.request.as_ref().map(name),
            persons,
            subject: query.subject.as_ref().map(|it| json!(it).to_string()),
            model: query.model.as_ref().map(name),
            grant: query.grant.map(|it| json!(it).to_string()),
            requests: requests.transpose()?.unwrap_or_default(),
        })
    }

    /// Substrings of which every matching line contains at least one.
    fn needles(&self) -> Vec<&str> {
        if !self.persons.is_empty() && self.request.is_none() {
            return self
                .persons
                .iter()
                .map(String::as_str)
                .chain([RecordKind::FollowUp.name()])
                .collect();
        }
        let rarest_first = [&self.request, &self.grant, &self.model, &self.subject];
        let rarest = rarest_first.into_iter().find_map(Option::as_deref);
        vec![rarest.unwrap_or_default()]
    }

    fn are_in(&self, record: &StoredRecord<'_>) -> bool {
        let is = |wanted: &Option<String>, found| wanted.is_none() || wanted.as_deref() == found;
        let is_granted = record.reason == Some(CheckReason::Granted);
        // A follow-up that names another person is never shown to this person, unless the other may only be its author.
        let follows_person = record.kind == RecordKind::FollowUp
            && (record.person.is_none() || record.has(RecordMark::Authored))
            && record
                .about
                .is_some_and(|it| self.requests.contains(it.as_bytes()));

        (is(&self.request, record.request) || is(&self.request, record.about))
            && (self.persons.is_empty()
                || self
                    .persons
                    .iter()
                    .any(|person| record.person == Some(person))
                || follows_person)
            && is(&self.subject, record.subject)
            && is(&self.model, record.model)
            && is(&self.grant, record.grant.filter(|_| is_granted))
    }
}

/// The request ids that only this person's records have. If several persons share a request, it is unknown whom a
/// follow-up is about.
fn own_requests(persons: &[&str], files: &LedgerReader) -> Result<BTreeSet<Vec<u8>>, RecordsError> {
    let (mut own, mut shared) = (BTreeSet::<Vec<u8>>::new(), BTreeSet::new());
    scan::<RecordsError>(files, has_any(persons), |record| {
        own.extend(
            record
                .request
                .filter(|_| {
                    record
                        .person
                        .is_some_and(|person| persons.contains(&person))
                })
                .map(Vec::from),
        );
        Ok(())
    })?;

    // No JSON string is a prefix of another, so only the nearest id in sort order can be a prefix of `text`.
    let starts_with_own = |text: &[u8]| {
        let nearest = own
            .range::<[u8], _>((Unbounded, Included(text)))
            .next_back();
        nearest.is_some_and(|it| text.starts_with(it))
    };
    let name = Finder::new("\"request\":");
    let has_own = |line: &[u8]| {
        name.find_iter(line)
            .any(|at| starts_with_own(&line[at + name.needle().len()..]))
    };

    scan::<RecordsError>(files, has_own, |record| {
        let is_other = record
            .person
            .is_some_and(|person| !persons.contains(&person) && !record.has(RecordMark::Authored));
        shared.extend(record.request.filter(|_| is_other).map(Vec::from));
        Ok(())
    })?;
    Ok(&own - &shared)
}

/// Opens the records beside a ledger for reading.
pub(crate) fn reader(ledger: &Path) -> Result<LedgerReader, RecordsError> {
    let dir = records_dir(ledger);
    match LedgerReader::open_last_file(&dir) {
        Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {
            Err(RecordsError::None(dir))
        }
        opened => Ok(opened?),
    }
}

/// Returns a predicate for lines that contain any of the needles, in any field.
pub(crate) fn has_any(needles: &[&str]) -> impl Fn(&[u8]) -> bool + use<> {
    let finders: Vec<_> = needles
        .iter()
        .map(|needle| Finder::new(needle).into_owned())
        .collect();
    move |line| finders.iter().any(|it| it.find(line).is_some())
}

/// Calls `see` with each record whose raw line passes the quick test `may_be_wanted`.
pub(crate) fn scan<E: From<RecordsError>>(
    files: &LedgerReader,
    may_be_wanted: impl Fn(&[u8]) -> bool,
    mut see: impl FnMut(&StoredRecord<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let mut lines = LineReader::new(files.reader());
    while let Some(raw) = lines.next_line().map_err(RecordsError::from)? {
        if may_be_wanted(raw.bytes) {
            see(&StoredRecord::read(raw.bytes)?)?;
        }
    }
    Ok(())
}
