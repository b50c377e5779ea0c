//! Finding records. Only lines in which the wanted bytes occur are read as records.

use std::collections::BTreeSet;
use std::path::Path;

use memchr::memmem::Finder;
use serde_json::json;

use super::book::records_dir;
use super::log_form::short;
use super::{RecordKind, RecordsError, StoredRecord};
use crate::chain::lines::LineReader;
use crate::rules::grants::CheckReason;
use crate::storage::{LedgerReader, OpenError};
use crate::values::digest::Digest;
use crate::values::id::{GrantId, Subject};
use crate::values::time::Timestamp;

/// Conditions that a record has to meet, all of them. The default finds every record.
#[derive(Debug, Clone, Default)]
pub struct RecordQuery {
    /// The request: its own records, and follow-ups about it.
    pub request: Option<String>,
    /// The pseudonym of a person: their records, and follow-ups about their requests.
    pub person: Option<Digest>,
    /// The model or agent, as the group calls it.
    pub subject: Option<Subject>,
    /// The model or agent, as its log calls it.
    pub model: Option<String>,
    /// The grant that allowed it.
    pub grant: Option<GrantId>,
    /// The earliest time at which it happened.
    pub since: Option<Timestamp>,
    /// The time before which it happened.
    pub until: Option<Timestamp>,
}

impl RecordQuery {
    /// Shows each record beside a ledger that meets the conditions, once and in order.
    ///
    /// # Errors
    /// [`RecordsError`] where they can't be read or one that is found was changed, or the first error of `see`.
    pub fn search<E: From<RecordsError>>(
        &self,
        ledger: &Path,
        mut see: impl FnMut(&StoredRecord<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let files = match reader(ledger) {
            Err(RecordsError::None(_)) => return Ok(()),
            files => files?,
        };
        let wanted = WantedMembers::of(self, &files)?;
        scan(&files, &wanted.needles(), |record| {
            let is_in_time = self.since.is_none_or(|it| it <= record.happened_at)
                && self.until.is_none_or(|it| record.happened_at < it);
            if is_in_time && wanted.are_in(record) {
                see(record)?;
            }
            Ok(())
        })
    }
}

/// The values of a query as they stand in lines.
struct WantedMembers {
    request: Option<String>,
    person: Option<String>,
    subject: Option<String>,
    model: Option<String>,
    grant: Option<String>,
    /// The person's requests. A follow-up names only these, and may be recorded before them.
    requests: BTreeSet<String>,
}

impl WantedMembers {
    fn of(query: &RecordQuery, files: &LedgerReader) -> Result<Self, RecordsError> {
        let name = |it: &String| json!(short(it.into())).to_string();
        let person = query.person.map(|it| json!(it).to_string());
        let mut requests = BTreeSet::new();
        if let Some(person) = &person {
            scan::<RecordsError>(files, &[person], |record| {
                let own = record.request.filter(|_| record.person == Some(person));
                requests.extend(own.map(str::to_owned));
                Ok(())
            })?;
        }
        Ok(Self {
            request: query.request.as_ref().map(name),
            person,
            subject: query.subject.as_ref().map(|it| json!(it).to_string()),
            model: query.model.as_ref().map(name),
            grant: query.grant.map(|it| json!(it).to_string()),
            requests,
        })
    }

    /// Texts of which every wanted line has one.
    fn needles(&self) -> Vec<&str> {
        if let (Some(person), None) = (&self.person, &self.request) {
            return vec![person, RecordKind::FollowUp.name()];
        }
        let rarest_first = [&self.request, &self.grant, &self.model, &self.subject];
        let rarest = rarest_first.into_iter().find_map(Option::as_deref);
        vec![rarest.unwrap_or_default()]
    }

    fn are_in(&self, record: &StoredRecord<'_>) -> bool {
        let is = |wanted: &Option<String>, found| wanted.is_none() || wanted.as_deref() == found;
        let is_granted = record.reason == Some(CheckReason::Granted);
        // A follow-up that names another person is never shown to this one.
        let follows_person = record.kind == RecordKind::FollowUp
            && record.person.is_none()
            && record.about.is_some_and(|it| self.requests.contains(it));
        (is(&self.request, record.request) || is(&self.request, record.about))
            && (is(&self.person, record.person) || follows_person)
            && is(&self.subject, record.subject)
            && is(&self.model, record.model)
            && is(&self.grant, record.grant.filter(|_| is_granted))
    }
}

/// Opens the records beside a ledger for reading.
pub(super) fn reader(ledger: &Path) -> Result<LedgerReader, RecordsError> {
    let dir = records_dir(ledger);
    match LedgerReader::open_last_file(&dir) {
        Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => {
            Err(RecordsError::None(dir))
        }
        opened => Ok(opened?),
    }
}

/// Shows each record in whose line one of the needles occurs, wherever that is.
pub(super) fn scan<E: From<RecordsError>>(
    files: &LedgerReader,
    needles: &[&str],
    mut see: impl FnMut(&StoredRecord<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let finders: Vec<_> = needles.iter().map(Finder::new).collect();
    let mut lines = LineReader::new(files.reader());
    while let Some(raw) = lines.next_line().map_err(RecordsError::from)? {
        if finders.iter().any(|it| it.find(raw.bytes).is_some()) {
            see(&StoredRecord::read(raw.bytes)?)?;
        }
    }
    Ok(())
}
