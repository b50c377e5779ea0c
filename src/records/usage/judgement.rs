//! The ledger's verdict on a recorded call (REC-3).

use std::ops::Range;

use serde::Serialize;

use super::obeyed::Yes;
use crate::authorization::{Answer, Authorizer, LocalDenial, Question, Unavailable};
use crate::records::import::row::UncertainPart;
use crate::records::log::marks::Marks;
use crate::records::log::restores::RestoreGap;
use crate::records::{RecordKind, RecordMark, StoredRecord, is_late};
use crate::rules::grants::CheckReason;
use crate::rules::kind::GrantKind;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// The verdict as it is stored in a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) struct Judgement {
    /// The ledger's last entry when the call was judged.
    entry: u64,
    /// The grant that allowed the call, or came closest.
    #[serde(skip_serializing_if = "Option::is_none")]
    grant: Option<GrantId>,
    /// `granted`, or why not.
    pub(crate) reason: CheckReason,
}

/// A judgement, with the marks that the record gets and the period for which it can be reused.
pub(crate) struct Ruling {
    pub(crate) judgement: Judgement,
    pub(crate) marks: Marks,
    pub(crate) unavailable: Option<Unavailable>,
    /// The times for which the same question has the same answer.
    pub(crate) period: Range<Timestamp>,
}

impl Ruling {
    /// The ruling that an answer gives, with the marks that follow from it.
    pub(crate) fn of_answer(answer: &Answer, marks: Marks, period: Range<Timestamp>) -> Self {
        let is_blocked = answer.local_denial() == Some(LocalDenial::Blocked);
        Self {
            judgement: Judgement {
                entry: answer.entry(),
                grant: answer.verdict().grant,
                reason: answer.verdict().reason,
            },
            marks: marks
                .with(RecordMark::Blocked, is_blocked)
                .with(RecordMark::Overridden, answer.is_overridden()),
            unavailable: None,
            period,
        }
    }

    /// The ruling that a caller's yes gives, at any time for which that yes holds.
    pub(crate) const fn of_yes(yes: &Yes, marks: Marks) -> Self {
        Self {
            judgement: Judgement {
                entry: yes.as_of_seq,
                grant: Some(yes.grant),
                reason: CheckReason::Granted,
            },
            marks: marks.with(RecordMark::Overridden, yes.overridden),
            unavailable: None,
            period: Timestamp::EARLIEST..Timestamp::MAX,
        }
    }

    /// Marks the call as unjudged if the doubt could change its verdict. Released readers don't know that mark, so the
    /// stored reason is never `granted`.
    pub(crate) fn with_doubt(mut self, doubt: Option<UncertainPart>) -> Self {
        if doubt.is_some_and(|doubt| doubt.reaches(self.judgement.reason)) {
            self.marks = self.marks.with(RecordMark::Unjudged, true);
            if self.judgement.reason == CheckReason::Granted {
                self.judgement.reason = CheckReason::OutOfScope;
            }
        } else if doubt.is_some() && !self.marks.have_doubt() {
            // An approval that arrives late must not clear the call.
            self.marks = self.marks.with(RecordMark::Doubtful, true);
        }
        self
    }
}

/// Returns whether the installation can't know what a call at `at` would have been told. An outage of today says nothing
/// about a call of last week, and a backup says nothing about the time after it was made.
pub(crate) fn is_beyond_knowledge(
    at: Timestamp,
    is_unavailable: bool,
    restore: Option<RestoreGap>,
    now: Timestamp,
) -> bool {
    let predates_outage = is_late(at, now) || restore.is_some_and(|gap| gap.follows(at));
    is_unavailable && predates_outage || restore.is_some_and(|gap| gap.contains(at))
}

/// Returns the kinds of grant that can allow a record. An agent may also act by delegation.
pub(crate) const fn grant_kinds(kind: RecordKind) -> &'static [GrantKind] {
    match kind {
        RecordKind::Action => &[GrantKind::Delegation, GrantKind::Agent],
        _ => &[GrantKind::Model],
    }
}

/// Returns the question that a record of this kind is judged by.
pub(crate) const fn question<'a>(
    kind: RecordKind,
    subject: &'a Subject,
    context: &'a Context,
) -> Question<'a> {
    let kind = match kind {
        RecordKind::Action => GrantKind::Agent,
        _ => GrantKind::Model,
    };
    Question::new(kind, subject, context).with_delegations()
}

/// Returns whether a record was imported with a grant of an earlier ledger, which this ledger does not know. Only such
/// records name a grant as of entry 1, the founding.
pub(crate) fn has_earlier_grant(record: &StoredRecord<'_>) -> bool {
    record.entry() == Some(1) && record.grant.is_some()
}

impl Judgement {
    /// The verdict of the ledger that this one was migrated from. Entry 1, the founding, names that ledger's head.
    pub(crate) const fn of_earlier_ledger(grant: Option<GrantId>) -> Self {
        let reason = match grant {
            Some(_) => CheckReason::Granted,
            None => CheckReason::NoGrant,
        };
        Self {
            entry: 1,
            grant,
            reason,
        }
    }

    pub(crate) const fn allowing_grant(self) -> Option<GrantId> {
        match self.reason {
            CheckReason::Granted => self.grant,
            _ => None,
        }
    }

    /// Judges a call as of the time `at`, and adds any marks that follow from the answer to `marks`.
    pub(crate) fn authorize(
        authorizer: &Authorizer,
        kind: RecordKind,
        subject: Option<&Subject>,
        context: &Context,
        at: Timestamp,
        marks: Marks,
    ) -> Ruling {
        let question = subject.map(|subject| question(kind, subject, context));
        let mut ruling = Ruling {
            judgement: Self {
                entry: authorizer.view().head.seq,
                grant: None,
                reason: CheckReason::NoGrant,
            },
            marks,
            unavailable: None,
            period: question.map_or(Timestamp::EARLIEST..Timestamp::MAX, |question| {
                authorizer.stable_period(question, at)
            }),
        };

        match question.map(|question| authorizer.authorize_at(question, at)) {
            Some(Ok(answer)) => {
                // A denial by the ledger hides a block, which must still count if an approval arrives late.
                let is_blocked = !answer.is_allowed()
                    && subject.is_some_and(|subject| authorizer.had_block(subject, at));
                let marks = marks.with(RecordMark::Blocked, is_blocked);
                return Ruling::of_answer(&answer, marks, ruling.period);
            }
            Some(Err(cause)) => {
                ruling.judgement.reason = CheckReason::Frozen;
                ruling.marks = marks.with(RecordMark::Unavailable, true);
                ruling.unavailable = Some(cause);
            }
            None => {}
        }
        ruling
    }
}

/// A cache of recent answers, each with the period in which it is valid. The calls in a log repeat the same few
/// questions.
pub(crate) struct RecentAnswers<Q, A>(Vec<(Q, A, Range<Timestamp>)>);

impl<Q, A> RecentAnswers<Q, A> {
    /// Small enough that a linear search is faster than asking the authorizer.
    const MOST: usize = 32;

    pub(crate) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Returns the cached answer for the time `at`, or calls `ask` on a miss. The question is passed as a predicate, so
    /// that a hit copies nothing.
    pub(crate) fn answer(
        &mut self,
        is_question: impl Fn(&Q) -> bool,
        at: Timestamp,
        ask: impl FnOnce() -> (Q, (A, Range<Timestamp>)),
    ) -> &A {
        let index = self.index_of(is_question, at, ask);
        self.get(index)
    }

    /// As [`answer`](Self::answer), but returns an index that is valid until the next question.
    pub(crate) fn index_of(
        &mut self,
        is_question: impl Fn(&Q) -> bool,
        at: Timestamp,
        ask: impl FnOnce() -> (Q, (A, Range<Timestamp>)),
    ) -> usize {
        let mut known = self.0.iter();
        let known = known.rposition(|(it, _, period)| period.contains(&at) && is_question(it));
        known.unwrap_or_else(|| {
            if self.0.len() == Self::MOST {
                self.0.clear();
            }
            let (question, (answer, period)) = ask();
            self.0.push((question, answer, period));
            self.0.len() - 1
        })
    }

    pub(crate) fn get(&self, index: usize) -> &A {
        &self.0[index].1
    }
}
