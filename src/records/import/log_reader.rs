//! Turns rows into drafts of records: map the fields, judge, replace the person, encrypt.

use std::borrow::Cow;
use std::ops::Range;
use std::path::Path;

use serde::Serialize;

use super::calls::CallReader;
use super::log_line::{lines_of, short, unquoted};
use super::mapping;
use super::repeats::{Match, Repeats, Route};
use super::report::{Problem, excerpt};
use super::row::{Row, UncertainPart};
use super::row_context::{CallQuestion, ContextReader};
use super::subject_keys::RowValues;
use crate::authorization::{Authorizer, Fault, Unavailable};
use crate::records::LogMember::{About, Input, Model, Person, Request, Tool, Version};
use crate::records::log::draft::{RecordDraft, RecordDrafts, SharedFields};
use crate::records::log::marks::Marks;
use crate::records::log::restores::RestoreGap;
use crate::records::log::settings::Settings;
use crate::records::privacy::follow_ups::RequestIndex;
use crate::records::privacy::persons::{PersonKey, PersonKeys};
use crate::records::privacy::sealing::Sealer;
use crate::records::usage::judgement::{
    self, Judgement, RecentAnswers, Ruling, is_beyond_knowledge,
};
use crate::records::usage::obeyed::Disregarded;
use crate::records::{
    CallGroup, LogOptions, LogReport, RecordEvent, RecordKind, RecordMark, RecordsError, is_late,
};
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::ScopeKey;
use crate::values::time::Timestamp;

/// The most bytes of records in one submission. Added to a nearly full batch, they still fit into one write.
const MAX_SUBMISSION_BYTES: usize = 56 << 20;

/// Everything in a record that follows from its model, version, tool, context and marks.
pub(crate) struct Judged {
    fields: SharedFields,
    hidden_context: Option<String>,
    reason: Option<CheckReason>,
    is_unjudged: bool,
    unavailable: Option<Unavailable>,
}

/// Everything that a call's verdict depends on, besides its time.
type CallKey = (
    [Option<String>; 4],
    RowValues,
    (
        Marks,
        RecordKind,
        Option<UncertainPart>,
        Option<(u64, GrantId, bool)>,
        Option<&'static str>,
    ),
);

/// Judges the calls of one submission.
pub(crate) struct Judge<'a> {
    options: &'a LogOptions,
    authorizer: &'a Authorizer,
    /// The id of the mapping that the records name.
    mapping: Option<String>,
    restore: Option<RestoreGap>,
    answers: RecentAnswers<CallKey, Judged>,
}

impl<'a> Judge<'a> {
    pub(crate) const fn new(
        options: &'a LogOptions,
        authorizer: &'a Authorizer,
        mapping: Option<String>,
    ) -> Self {
        Self {
            options,
            authorizer,
            mapping,
            restore: None,
            answers: RecentAnswers::new(),
        }
    }

    fn judge(
        &mut self,
        row: &mut Row<'_>,
        question: &CallQuestion,
        report: &mut LogReport,
    ) -> &Judged {
        self.check_yes(row, question, report);
        let index = self.answer(row, question);
        if row.yes.is_some() {
            return self.answers.get(index);
        }

        let now = self.authorizer.now();
        let unavailable = self.answers.get(index).unavailable.clone();
        let at = row.time.unwrap_or(now);
        if is_beyond_knowledge(at, unavailable.is_some(), self.restore, now) {
            let (why, hint) = match &unavailable {
                Some(cause) => (
                    format!("authorization is unavailable here: {cause}"),
                    cause.hint(),
                ),
                None => (
                    "the call came after the backup that this installation was restored from"
                        .to_owned(),
                    Fault::Restored.hint(),
                ),
            };
            row.doubt(
                UncertainPart::Subject,
                Problem::Unavailable,
                &why,
                hint,
                report,
            );
            let index = self.answer(row, question);
            return self.answers.get(index);
        }

        if let Some(cause) = unavailable {
            report.note(Problem::Unavailable, "", || {
                format!(
                    "authorization was unavailable, which counts as frozen: {cause}; {}",
                    cause.hint()
                )
            });
        }
        self.answers.get(index)
    }

    /// Removes the row's yes unless it holds. The row is recorded either way.
    fn check_yes(&self, row: &mut Row<'_>, question: &CallQuestion, report: &mut LogReport) {
        let Some(yes) = row.yes.take() else {
            return;
        };
        if !row.kind.is_judged() {
            return;
        }

        let CallQuestion { keys, values } = question;
        let (context, _) = keys.merge(&self.options.context, values, false);
        let at = row.time.unwrap_or(self.authorizer.now());
        let checked = keys.subject.as_ref().map(|subject| {
            let asked = judgement::question(row.kind, subject, &context);
            yes.check(asked, at, self.authorizer)
        });
        match checked.unwrap_or(Err(Disregarded::NotGiven)) {
            Ok(()) => row.yes = Some(yes),
            Err(why) => report.note_answer(why),
        }
    }

    /// Returns the index of a call's verdict among the recent answers.
    fn answer(&mut self, row: &Row<'_>, question: &CallQuestion) -> usize {
        let subject = question.keys.subject.as_ref().map(Subject::as_str);
        let actor = [row.get(Model), row.get(Version), row.get(Tool), subject];
        let facts = (
            row.marks,
            row.kind,
            row.doubt.as_ref().map(|(doubt, _)| *doubt),
            row.yes
                .map(|yes| (yes.as_of_seq, yes.grant, yes.overridden)),
            row.person_key,
        );

        self.answers.index_of(
            |(known_actor, known_values, known_facts)| {
                *known_facts == facts
                    && known_actor.each_ref().map(Option::as_deref) == actor
                    && *known_values == question.values
            },
            row.time.unwrap_or(self.authorizer.now()),
            || {
                let key = (
                    actor.map(|name| name.map(str::to_owned)),
                    question.values.clone(),
                    facts,
                );
                (
                    key,
                    judge(
                        row,
                        question,
                        self.options,
                        self.authorizer,
                        self.mapping.as_deref(),
                    ),
                )
            },
        )
    }

    /// Returns the verdict that a call would get and the reason for it, for a dry run.
    pub(crate) fn explain(
        &mut self,
        kind: RecordKind,
        row: &mut Row<'_>,
        question: &CallQuestion,
        report: &mut LogReport,
    ) -> CallGroup {
        let (keys, given) = (&question.keys, &self.options.context);
        let at = row.time.unwrap_or(self.authorizer.now());
        let judged = self.judge(row, question, report);

        let (reason, why) = match (judged.reason, &row.doubt) {
            (None, _) => (
                "denied-attempt",
                "the log says that the call was refused".to_owned(),
            ),
            (_, Some((_, why))) if judged.is_unjudged => ("unjudged", why.clone()),
            (Some(reason @ CheckReason::OutOfScope), _) => {
                let (context, _) = keys.merge(given, &question.values, false);
                let outside = keys
                    .keys_outside(&context, at)
                    .min_by_key(Vec::len)
                    .unwrap_or_default();
                let outside =
                    Vec::from_iter(outside.into_iter().map(ScopeKey::as_str)).join(" and ");
                let tool = row
                    .get(Tool)
                    .map(|tool| format!(", in a call of {}", excerpt(&unquoted(tool))));
                (
                    reason.name(),
                    format!("outside the grant's {outside}{}", tool.unwrap_or_default()),
                )
            }
            (Some(reason @ CheckReason::NoGrant), _) => {
                match keys.grants.iter().map(|grant| grant.granted_at).min() {
                    Some(first) => (
                        reason.name(),
                        format!("the call predates the first grant, of {first}"),
                    ),
                    None => (reason.name(), "the group has never approved it".to_owned()),
                }
            }
            (Some(reason), _) => (reason.name(), String::new()),
        };

        let logged = || name(row.get(Model).unwrap_or_default()).into_owned();
        CallGroup {
            kind,
            subject: keys
                .subject
                .as_ref()
                .map_or_else(logged, ToString::to_string),
            reason,
            why,
        }
    }
}

/// The state of one submission.
struct SubmissionState<'a> {
    options: &'a LogOptions,
    now: Timestamp,
    /// The time that a row without one is judged for.
    present: Timestamp,
    contexts: ContextReader<'a>,
    judge: Judge<'a>,
}

/// Reads logs while the write lock is held.
pub(crate) struct LogReader<'a> {
    ledger: &'a Path,
    pub(crate) persons: PersonKeys,
    pub(crate) drafts: RecordDrafts,
    settings: Settings,
    /// The last record on disk when the lock was taken.
    written: u64,
    requests: &'a mut RequestIndex,
    /// The index of recent records for submissions that skip duplicates. It is kept when the write lock is released.
    pub(crate) recent: &'a mut Option<Box<Repeats>>,
    sealer: Sealer,
    output: String,
}

impl<'a> LogReader<'a> {
    pub(crate) fn open(
        ledger: &'a Path,
        written: u64,
        requests: &'a mut RequestIndex,
        recent: &'a mut Option<Box<Repeats>>,
    ) -> Result<Self, RecordsError> {
        requests.begin_turn(written);
        let settings = Settings::load_for_writing(ledger)?;
        Ok(Self {
            ledger,
            written,
            persons: crate::records::privacy::erasures::keys_for_writing(ledger, &settings)?,
            drafts: RecordDrafts::default(),
            settings,
            requests,
            recent,
            sealer: Sealer::default(),
            output: String::new(),
        })
    }

    /// Returns whether a follow-up can be read without a long search for its request.
    pub(crate) const fn is_ready_for_follow_ups(&self) -> bool {
        !self.settings.has_erasable || !self.requests.is_far_behind(self.written)
    }

    /// Adds a draft for an event. `state` is `None` if the ledger can't be read.
    pub(crate) fn add_event(&mut self, event: &RecordEvent, state: Option<&State>) {
        let event = event
            .clone()
            .without_private_context(state, self.settings.erasable);
        event.draft(&mut self.drafts);
    }

    /// Adds a draft for each call in `log`, or no drafts if it fails. The drafts will follow the record `tip`.
    pub(crate) fn read(
        &mut self,
        options: &LogOptions,
        log: &[u8],
        authorizer: &Authorizer,
        tip: u64,
    ) -> Result<LogReport, RecordsError> {
        if let Some(repeats) = &options.repeats {
            let mut repeats = repeats.lock();
            return self.read_new(options, log, authorizer, tip, Some(&mut repeats));
        }
        if !options.skips_duplicates {
            return self.read_new(options, log, authorizer, tip, None);
        }

        let mut recent = self
            .recent
            .take()
            .unwrap_or_else(|| Box::new(Repeats::new(self.ledger, Route::Requests, self.written)));
        let report = self.read_new(options, log, authorizer, tip, Some(&mut recent));
        *self.recent = Some(recent);
        report
    }

    /// As [`read`](Self::read), for the calls that are not among `repeats`.
    fn read_new(
        &mut self,
        options: &LogOptions,
        log: &[u8],
        authorizer: &Authorizer,
        tip: u64,
        mut repeats: Option<&mut Repeats>,
    ) -> Result<LogReport, RecordsError> {
        let (count, bytes) = (self.drafts.count(), self.drafts.bytes());
        if let Some(repeats) = &mut repeats {
            repeats.catch_up(tip + count as u64, self.written, &self.persons)?;
        }

        let (now, mut report) = (authorizer.now(), LogReport::default());
        let text = options.mapping_text();
        report.mapping = text
            .map(|text| mapping::save(self.ledger, &text))
            .transpose()?;
        let mut submission = SubmissionState {
            options,
            now,
            present: authorizer.present(),
            contexts: ContextReader::judging(options, authorizer),
            judge: Judge {
                restore: RestoreGap::of(self.ledger, authorizer),
                ..Judge::new(options, authorizer, report.mapping.clone())
            },
        };

        let calls = CallReader::new(options, now);
        let read = lines_of(log).try_for_each(|line| {
            calls.read(line, &mut report, |row, report| {
                self.add(row, &mut submission, repeats.as_deref_mut(), report)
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

    /// Returns whether the call belongs to this import, even if it is a repeat.
    fn add(
        &mut self,
        row: &mut Row<'_>,
        submission: &mut SubmissionState<'_>,
        mut repeats: Option<&mut Repeats>,
        report: &mut LogReport,
    ) -> Result<bool, RecordsError> {
        let (options, now) = (submission.options, submission.now);
        let Some(question) = submission.contexts.read(row, report) else {
            return Ok(false);
        };
        if self.settings.erasable {
            row.withhold_if_malformed();
        }
        let owner = self.request_owner(row)?;
        if let Some(repeats) = &mut repeats {
            match repeats.take(row, &question, &options.context, &mut self.persons, now)? {
                Match::Same => {
                    report.repeated += 1;
                    return Ok(true);
                }
                Match::Lookalike => {
                    report.possible_duplicates += 1;
                    report.note(Problem::Lookalike, "", || {
                        "an equal row is already recorded, but without a request id or a time in microseconds this may be another call, so it counts too; \
                         if the logs overlap, retract this import and remove the shared rows".to_owned()
                    });
                }
                Match::None => {}
            }
        }

        row.count(report);
        let (person, key) = self.protect(row, owner, options, now, report)?;
        let is_wanted = self.wants_erasable(options);
        row.check_privacy(is_wanted, key.is_some(), &question.values, report);
        row.marks = row.marks.with(RecordMark::Erasable, key.is_some());
        let (at, judged) = (
            row.time.unwrap_or(submission.present),
            submission.judge.judge(row, &question, report),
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
        if let Some(repeats) = repeats {
            let slot = key.map(|key| key.slot);
            repeats.note_draft(
                &draft,
                judged.hidden_context.as_deref(),
                report.counts.recorded,
                slot,
                now,
            );
        }

        if judged.is_unjudged {
            report.unjudged += 1;
        } else if let Some(reason) = judged
            .reason
            .filter(|reason| *reason != CheckReason::Granted)
        {
            report.counts.denied += 1;
            *report.counts.reasons.entry(reason).or_default() += 1;
        }
        report.counts.late += u64::from(is_late(at, now));
        report.counts.cut += u64::from(!is_kept);
        Ok(true)
    }

    /// Returns the key slot of the erasable request that a follow-up is about. The follow-up is as
    /// personal as that request, and its `user` is then only its author.
    fn request_owner(&mut self, row: &mut Row<'_>) -> Result<Option<u64>, RecordsError> {
        let request = (row.kind == RecordKind::FollowUp && !row.is_event())
            .then(|| row.get(About).or(row.get(Request)));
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

    fn wants_erasable(&self, options: &LogOptions) -> bool {
        options.is_erasable() || self.settings.erasable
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
        let person = row.get(Person).map(unquoted);
        let inherited = owner.map(|slot| self.persons.key_in(slot)).transpose()?;
        let is_about_erased = matches!(inherited, Some(None));

        // Decide whether an erasure covers this row. A row without a reliable time may be old, unless a running program
        // reports it. A time in the future is usually a local time that was read as UTC.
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
                let (pseudonym, key) = self.persons.get_or_add(&person)?;
                (Some(pseudonym), Some(key))
            }
            // The span that names the person may arrive later, when this record can no longer be linked to them.
            None if self.wants_erasable(options) && row.is_span() => {
                (None, Some(PersonKey::random(PersonKey::NO_SLOT)?))
            }
            None => (None, inherited.flatten()),
        };

        if key.is_some() {
            self.settings.note_erasable(self.ledger)?;
        }
        Ok((pseudonym, key))
    }
}

fn judge(
    row: &Row<'_>,
    CallQuestion { keys, values }: &CallQuestion,
    options: &LogOptions,
    authorizer: &Authorizer,
    mapping: Option<&str>,
) -> (Judged, Range<Timestamp>) {
    let subject = keys.subject.as_ref();
    let (context, hidden) = match row.is_event() {
        true => Default::default(),
        false => keys.merge(
            &options.context,
            values,
            row.marks.has(RecordMark::Erasable),
        ),
    };

    let at = row.time.unwrap_or(authorizer.now());
    let asked = subject.filter(|_| row.kind.is_judged());
    let ruling = match &row.yes {
        Some(yes) => Ruling::of_yes(yes, row.marks),
        None => Judgement::authorize(authorizer, row.kind, asked, &context, at, row.marks),
    };
    let doubt = row.doubt.as_ref().filter(|_| row.kind.is_judged());
    let ruling = ruling.with_doubt(doubt.map(|(doubt, _)| *doubt));
    let judgement = row.kind.is_judged().then_some(ruling.judgement);

    let judged = Judged {
        fields: SharedFields {
            context: ruling.marks.encode_with(&context, mapping),
            judgement: json(judgement),
            model: json(row.get(Model).map(name)),
            subject: json(subject),
            tool: json(row.get(Tool).map(name)),
            version: json(row.get(Version).map(name)),
        },
        hidden_context: Marks::default().encode(&hidden.without(row.person_key.as_slice())),
        reason: judgement.map(|judgement| judgement.reason),
        is_unjudged: ruling.marks.has(RecordMark::Unjudged),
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
