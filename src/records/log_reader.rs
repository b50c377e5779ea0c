//! Turns rows into drafts of records: map the fields, judge, replace the person, encrypt.

use std::borrow::Cow;
use std::ops::Range;
use std::path::Path;

use serde::Serialize;

use super::LogMember::{About, Input, Model, Person, Request, Tool, Version};
use super::draft::{RecordDraft, RecordDrafts, SharedMembers};
use super::follow_ups::RequestIndex;
use super::judgement::{Judgement, RecentAnswers};
use super::log_form::short;
use super::log_line::{lines_of, unquoted};
use super::marks::Marks;
use super::persons::{PersonKey, PersonKeys};
use super::report::Problem;
use super::row::Row;
use super::row_context::{ContextReader, RowValues, SubjectKeys};
use super::sealing::Sealer;
use super::settings::Settings;
use super::{LogOptions, LogReport, RecordKind, RecordMark, RecordsError, is_late};
use crate::authorization::{Authorizer, Unavailable};
use crate::rules::grants::CheckReason;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The most bytes of the records of one submission. With a batch that is nearly full they still fit into one write.
const MAX_SUBMISSION_BYTES: usize = 56 << 20;

/// Everything in a record that follows from its model, version, tool, context and marks.
struct Judged {
    fields: SharedMembers,
    hidden_context: Option<String>,
    denial: Option<CheckReason>,
    unavailable: Option<Unavailable>,
}

/// The state of one submission.
struct Submission<'a> {
    options: &'a LogOptions,
    authorizer: &'a Authorizer,
    contexts: ContextReader<'a>,
    answers: RecentAnswers<([Option<String>; 3], RowValues, Marks), Judged>,
    report: LogReport,
}

/// Reads logs while the write lock is held.
pub(super) struct LogReader<'a> {
    ledger: &'a Path,
    pub(super) persons: PersonKeys,
    pub(super) drafts: RecordDrafts,
    settings: Settings,
    requests: &'a mut RequestIndex,
    sealer: Sealer,
    output: String,
}

impl<'a> LogReader<'a> {
    pub(super) fn open(
        ledger: &'a Path,
        requests: &'a mut RequestIndex,
    ) -> Result<Self, RecordsError> {
        Ok(Self {
            ledger,
            persons: PersonKeys::open(ledger, true)?,
            drafts: RecordDrafts::default(),
            settings: Settings::load(ledger)?,
            requests,
            sealer: Sealer::default(),
            output: String::new(),
        })
    }

    /// Adds a draft for each line that is not empty, or none at all.
    pub(super) fn read(
        &mut self,
        options: &LogOptions,
        log: &[u8],
        authorizer: &Authorizer,
    ) -> Result<LogReport, RecordsError> {
        let (count, bytes) = (self.drafts.count(), self.drafts.bytes());
        let mut submission = Submission {
            options,
            authorizer,
            contexts: ContextReader::new(options, authorizer.state()),
            answers: RecentAnswers::new(),
            report: LogReport::default(),
        };
        let read = lines_of(log).try_for_each(|line| {
            submission.report.counts.latin1 += u64::from(matches!(line, Cow::Owned(_)));
            self.add(&line, &mut submission)?;
            if self.drafts.bytes() - bytes > MAX_SUBMISSION_BYTES {
                return Err(RecordsError::TooMany(submission.report.counts.recorded));
            }
            Ok(())
        });
        read.inspect_err(|_| self.drafts.truncate(count))?;
        Ok(submission.report)
    }

    fn add(&mut self, line: &str, submission: &mut Submission<'_>) -> Result<(), RecordsError> {
        let Submission {
            options,
            authorizer,
            contexts,
            answers,
            report,
        } = submission;
        let now = authorizer.now();
        let mut row = Row::read(options, line, now, report);
        let (keys, values) = contexts.read(&mut row, report);
        let person = row
            .get(Person)
            .map(|name| self.persons.pseudonym(&unquoted(name)))
            .transpose()?;
        let key = self.key_for(&row, options, report)?;
        row.marks = row.marks.with(RecordMark::Erasable, key.is_some());

        let (at, actor) = (
            row.time.unwrap_or(now),
            [row.get(Model), row.get(Version), row.get(Tool)],
        );
        let judged = answers.answer(
            |known| {
                known.2 == row.marks
                    && known.0.each_ref().map(Option::as_deref) == actor
                    && known.1 == values
            },
            at,
            || {
                let question = (
                    actor.map(|name| name.map(str::to_owned)),
                    values.clone(),
                    row.marks,
                );
                (question, judge(&row, keys, &values, options, authorizer))
            },
        );
        let (about, request) = (row.get(About).map(name), row.get(Request).map(name));
        let mut draft = RecordDraft {
            kind: options.form.kind,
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

        if let Some(reason) = judged.denial {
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

    /// Returns the key that a row's content is encrypted under, if any.
    fn key_for(
        &mut self,
        row: &Row<'_>,
        options: &LogOptions,
        report: &mut LogReport,
    ) -> Result<Option<PersonKey>, RecordsError> {
        let is_wanted = options.is_erasable || self.settings.erasable;
        // A follow-up is as personal as the record it is about, with or without the option.
        let is_follow_up = options.form.kind == RecordKind::FollowUp && self.settings.has_erasable;
        let inherited = match row.get(About).or(row.get(Request)).filter(|_| is_follow_up) {
            Some(request) => self.requests.slot_of(self.ledger, &unquoted(request))?,
            None => None,
        };
        let key = match (row.get(Person), inherited) {
            (Some(person), _) if is_wanted || inherited.is_some() => {
                Some(self.persons.key(&unquoted(person))?)
            }
            (None, Some(slot)) => Some(match self.persons.key_in(slot)? {
                Some(key) => key,
                None => {
                    report.note(Problem::Forgotten, "", || "this follow-up is about a forgotten person, so its content is erased at once".into());
                    PersonKey::random(slot)?
                }
            }),
            _ => None,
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
        Ok(key)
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
    let asked = subject.filter(|_| form.kind.is_judged());
    let ruling = Judgement::authorize(authorizer, form.kind, asked, &context, at, row.marks);
    let judgement = form.kind.is_judged().then_some(ruling.judgement);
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
        denial: judgement
            .map(|judgement| judgement.reason)
            .filter(|reason| *reason != CheckReason::Granted),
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
