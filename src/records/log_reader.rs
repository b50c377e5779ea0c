//! Turns rows into drafts of records: map the fields, judge, replace the person, encrypt.

use std::borrow::Cow;
use std::ops::Range;
use std::path::Path;
use std::sync::PoisonError;

use serde::Serialize;

use super::LogMember::{About, Input, Model, Person, Request, Tool, Version};
use super::calls::CallReader;
use super::draft::{RecordDraft, RecordDrafts, SharedMembers};
use super::follow_ups::RequestIndex;
use super::judgement::{Judgement, RecentAnswers};
use super::log_form::short;
use super::log_line::{lines_of, unquoted};
use super::marks::Marks;
use super::persons::{PersonKey, PersonKeys};
use super::repeats::Repeats;
use super::report::Problem;
use super::row::Row;
use super::row_context::ContextReader;
use super::sealing::Sealer;
use super::settings::Settings;
use super::subject_keys::{RowValues, SubjectKeys};
use super::{LogOptions, LogReport, RecordKind, RecordMark, RecordsError, is_late};
use crate::authorization::{Authorizer, Unavailable};
use crate::rules::grants::CheckReason;
use crate::values::digest::Digest;
use crate::values::id::Subject;
use crate::values::time::Timestamp;

/// The most bytes of the records of one submission. With a batch that is nearly full they still fit into one write.
const MAX_SUBMISSION_BYTES: usize = 56 << 20;

/// Everything in a record that follows from its model, version, tool, context and marks.
pub(super) struct Judged {
    fields: SharedMembers,
    hidden_context: Option<String>,
    pub(super) reason: Option<CheckReason>,
    unavailable: Option<Unavailable>,
}

/// Everything that a call's verdict depends on, besides its time.
type CallKey = ([Option<String>; 4], RowValues, Marks, RecordKind);

/// Judges the calls of one submission.
pub(super) struct Judge<'a> {
    options: &'a LogOptions,
    authorizer: &'a Authorizer,
    answers: RecentAnswers<CallKey, Judged>,
}

impl<'a> Judge<'a> {
    pub(super) const fn new(options: &'a LogOptions, authorizer: &'a Authorizer) -> Self {
        Self {
            options,
            authorizer,
            answers: RecentAnswers::new(),
        }
    }

    pub(super) fn judge(
        &mut self,
        row: &Row<'_>,
        keys: &SubjectKeys,
        values: &RowValues,
    ) -> &Judged {
        let subject = keys.subject.as_ref().map(Subject::as_str);
        let actor = [row.get(Model), row.get(Version), row.get(Tool), subject];
        self.answers.answer(
            |known| {
                (known.2, known.3) == (row.marks, row.kind)
                    && known.0.each_ref().map(Option::as_deref) == actor
                    && known.1 == *values
            },
            row.time.unwrap_or(self.authorizer.now()),
            || {
                let actor = actor.map(|name| name.map(str::to_owned));
                let question = (actor, values.clone(), row.marks, row.kind);
                (
                    question,
                    judge(row, keys, values, self.options, self.authorizer),
                )
            },
        )
    }
}

/// The state of one submission.
struct Submission<'a> {
    options: &'a LogOptions,
    now: Timestamp,
    contexts: ContextReader<'a>,
    judge: Judge<'a>,
}

/// Reads logs while the write lock is held.
pub(super) struct LogReader<'a> {
    ledger: &'a Path,
    pub(super) persons: PersonKeys,
    pub(super) drafts: RecordDrafts,
    settings: Settings,
    /// The last record on disk when the lock was taken.
    written: u64,
    requests: &'a mut RequestIndex,
    sealer: Sealer,
    output: String,
}

impl<'a> LogReader<'a> {
    pub(super) fn open(
        ledger: &'a Path,
        written: u64,
        requests: &'a mut RequestIndex,
    ) -> Result<Self, RecordsError> {
        requests.begin_turn(written);
        let settings = Settings::load(ledger)?;
        Ok(Self {
            ledger,
            written,
            persons: super::erasures::keys_for_writing(ledger, &settings)?,
            drafts: RecordDrafts::default(),
            settings,
            requests,
            sealer: Sealer::default(),
            output: String::new(),
        })
    }

    /// Adds a draft for each call, or none at all. The drafts will follow the record `tip`.
    pub(super) fn read(
        &mut self,
        options: &LogOptions,
        log: &[u8],
        authorizer: &Authorizer,
        tip: u64,
    ) -> Result<LogReport, RecordsError> {
        let (count, bytes) = (self.drafts.count(), self.drafts.bytes());
        let mut repeats = (options.repeats.as_ref())
            .map(|repeats| repeats.lock().unwrap_or_else(PoisonError::into_inner));
        if let Some(repeats) = &mut repeats {
            repeats.catch_up(tip + count as u64, self.written, &self.persons)?;
        }
        let (state, now, mut report) = (authorizer.state(), authorizer.now(), LogReport::default());
        let mut submission = Submission {
            options,
            now,
            contexts: ContextReader::judging(options, authorizer),
            judge: Judge::new(options, authorizer),
        };
        let calls = CallReader {
            options,
            state: Some(state),
            now,
        };
        let read = lines_of(log).try_for_each(|line| {
            report.counts.latin1 += u64::from(matches!(line, Cow::Owned(_)));
            calls.read(&line, &mut report, |mut row, report| {
                self.add(&mut row, &mut submission, repeats.as_deref_mut(), report)
            })?;
            if self.drafts.bytes() - bytes > MAX_SUBMISSION_BYTES {
                return Err(RecordsError::TooMany(report.rows));
            }
            Ok(())
        });
        read.inspect_err(|_| self.drafts.truncate(count))?;
        if let Some(repeats) = &mut repeats {
            repeats.add_own(report.counts.recorded);
        }
        Ok(report)
    }

    fn add(
        &mut self,
        row: &mut Row<'_>,
        submission: &mut Submission<'_>,
        repeats: Option<&mut Repeats>,
        report: &mut LogReport,
    ) -> Result<(), RecordsError> {
        let (options, now) = (submission.options, submission.now);
        let (keys, values) = submission.contexts.read(row, report);
        let owner = self.request_owner(row)?;
        if let Some(repeats) = repeats
            && repeats.take(
                row,
                keys,
                (&options.form.context, &values),
                &mut self.persons,
            )?
        {
            report.repeated += 1;
            return Ok(());
        }
        row.count(report);
        let (person, key) = self.protect(row, owner, options, now, report)?;
        row.marks = row.marks.with(RecordMark::Erasable, key.is_some());
        let (at, judged) = (
            row.time.unwrap_or(now),
            submission.judge.judge(row, keys, &values),
        );
        let (about, request) = (row.get(About).map(name), row.get(Request).map(name));
        let mut draft = RecordDraft {
            kind: row.kind,
            happened_at: at,
            about: about.as_deref(),
            input: row.get(Input).map(|input| Digest::of(input.as_bytes())),
            person,
            request: request.as_deref(),
            shared: &judged.fields,
            output: row.output(&mut self.output),
        };
        let mut is_kept = true;
        if let Some(key) = &key {
            is_kept = self
                .sealer
                .seal(&mut draft, judged.hidden_context.as_deref(), key)?;
            self.requests.add(draft.request, key.slot);
        }
        is_kept &= self.drafts.push(&draft);

        if let Some(reason) = judged
            .reason
            .filter(|reason| *reason != CheckReason::Granted)
        {
            report.counts.denied += 1;
            *report.counts.reasons.entry(reason).or_default() += 1;
        }
        if let Some(cause) = &judged.unavailable {
            report.note(Problem::Unavailable, "", || {
                format!("authorization was unavailable, which counts as frozen: {cause}")
            });
        }
        report.counts.late += u64::from(is_late(at, now));
        report.counts.cut += u64::from(!is_kept);
        Ok(())
    }

    /// Returns the key slot of the erasable request that a follow-up is about. The follow-up is as
    /// personal as that request, and its `user` is then only its author.
    fn request_owner(&mut self, row: &mut Row<'_>) -> Result<Option<u64>, RecordsError> {
        let request =
            (row.kind == RecordKind::FollowUp).then(|| row.get(About).or(row.get(Request)));
        let owner = match request.flatten() {
            None => return Ok(None),
            Some(request) if self.settings.has_erasable => {
                self.requests.owner_of(self.ledger, &unquoted(request))?
            }
            Some(_) => None,
        };
        match owner {
            Some(owner) if !owner.is_shared && row.is_person_a_user() => row.release_person(),
            _ => row.marks = row.marks.with(RecordMark::Authored, row.is_person_a_user()),
        }
        Ok(owner.map(|owner| owner.slot))
    }

    /// Returns a row's pseudonym and the key that its content is encrypted under, if any.
    fn protect(
        &mut self,
        row: &Row<'_>,
        owner: Option<u64>,
        options: &LogOptions,
        now: Timestamp,
        report: &mut LogReport,
    ) -> Result<(Option<Digest>, Option<PersonKey>), RecordsError> {
        let is_wanted = options.is_erasable || self.settings.erasable;
        let person = row.get(Person).map(unquoted);
        let inherited = owner.map(|slot| self.persons.key_in(slot)).transpose()?;
        let is_about_erased = matches!(inherited, Some(None));
        // A row without a reliable time may be an old one, unless a running program reports it.
        // A time in the future is usually a local one that was taken for UTC.
        let is_doubtful = row.marks.has(RecordMark::DoubtfulTime)
            || row.time.is_some_and(|time| is_late(now, time));
        let time = match row.time {
            _ if is_about_erased || is_doubtful => Some(Timestamp::EARLIEST),
            None => options.is_imported.then_some(Timestamp::EARLIEST),
            time => time,
        };
        let is_erased =
            |person: &str| time.is_some_and(|time| self.persons.is_forgotten_since(person, time));
        let is_forgotten = match (&person, &row.hidden_person) {
            (Some(person), _) => is_erased(person),
            (None, Some(hidden)) => is_about_erased || is_erased(&unquoted(hidden)),
            (None, None) => is_about_erased,
        };
        let (pseudonym, key) = match person {
            _ if is_forgotten => {
                let lost = owner.filter(|_| person.is_none() && is_about_erased);
                let (field, message) = match lost
                    .map(|slot| self.persons.was_destroyed(slot))
                    .transpose()?
                {
                    Some(false) => (
                        "key",
                        "the key of this follow-up's request is missing, so its content is erased at once; restore the latest keys, then record it again, from a file with --again",
                    ),
                    _ => (
                        "",
                        "this row is about a forgotten person and is not known to be newer than the erasure, so its content is erased at once",
                    ),
                };
                report.note(Problem::Forgotten, field, || message.into());
                (None, Some(PersonKey::random(PersonKey::NO_SLOT)?))
            }
            Some(person) => {
                let key = (is_wanted || owner.is_some()).then(|| self.persons.key(&person));
                (Some(self.persons.pseudonym(&person)?), key.transpose()?)
            }
            None => (None, inherited.flatten()),
        };
        if key.is_some() && !self.settings.has_erasable {
            let settings = Settings {
                has_erasable: true,
                ..self.settings.clone()
            };
            settings.save(self.ledger)?;
            self.settings = settings;
        }
        row.check_privacy(is_wanted, key.is_some(), report);
        Ok((pseudonym, key))
    }
}

fn judge(
    row: &Row<'_>,
    keys: &SubjectKeys,
    values: &RowValues,
    options: &LogOptions,
    authorizer: &Authorizer,
) -> (Judged, Range<Timestamp>) {
    let (form, subject) = (&options.form, keys.subject.as_ref());
    let (context, hidden) = keys.merge(&form.context, values, row.marks.has(RecordMark::Erasable));
    let at = row.time.unwrap_or(authorizer.now());
    let asked = subject.filter(|_| row.kind.is_judged());
    let ruling = Judgement::authorize(authorizer, row.kind, asked, &context, at, row.marks);
    let judgement = row.kind.is_judged().then_some(ruling.judgement);
    let judged = Judged {
        fields: SharedMembers {
            context: ruling.marks.encode(&context),
            judgement: json(judgement),
            model: json(row.get(Model).map(name)),
            subject: json(subject),
            tool: json(row.get(Tool).map(name)),
            version: json(row.get(Version).map(name)),
        },
        hidden_context: Marks::default().encode(&hidden),
        reason: judgement.map(|judgement| judgement.reason),
        unavailable: ruling.unavailable,
    };
    (judged, ruling.period)
}

fn json(value: Option<impl Serialize>) -> Option<String> {
    serde_json::to_string(&value?).ok()
}

fn name(value: &str) -> Cow<'_, str> {
    short(unquoted(value))
}
