//! Checks that a call's verdict holds at every moment that its time may stand for (REC-3).
//!
//! A record has one instant, the start of its interval. The authorizer says how long each of its answers holds, so
//! walking from one answer to the next also finds a freeze that began and ended within the interval.

use std::ops::{Range, RangeInclusive};
use std::rc::Rc;

use super::report::Problem;
use super::row::{Row, UncertainPart};
use super::row_context::CallQuestion;
use super::times::{HOUR, MINUTE};
use crate::authorization::Authorizer;
use crate::records::usage::judgement::{self, RecentAnswers};
use crate::records::{LogReport, RecordKind, RecordMark};
use crate::rules::grants::CheckReason;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// The largest time zone offsets east and west of UTC.
const MAX_AHEAD: u64 = 14 * HOUR;
const MAX_BEHIND: u64 = 12 * HOUR;

/// A verdict without its reason. A call that is denied throughout is a violation even if the reason changes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CoarseVerdict {
    Allowed,
    /// The verdict depends on a value that the call lacks.
    Open,
    Denied,
}

#[derive(Clone)]
struct Stretch {
    /// `None` while authorization is unavailable, which does not count as a change of verdict.
    permission: Option<CoarseVerdict>,
    period: Range<Timestamp>,
}

pub(crate) struct Intervals<'a> {
    authorizer: &'a Authorizer,
    given: &'a Context,
    stretches: RecentAnswers<CallQuestion, Stretch>,
}

/// Returns the interval in which a call may have happened, cut off at `now` unless it starts later.
pub(crate) fn interval_of(row: &Row<'_>, now: Timestamp) -> RangeInclusive<Timestamp> {
    let start = row.time.unwrap_or(now);
    start..=later(start, row.precision.width - 1, now)
}

fn later(time: Timestamp, micros: u64, now: Timestamp) -> Timestamp {
    let end = Timestamp::from_micros(time.as_micros() + micros).unwrap_or(Timestamp::MAX);
    end.min(now).max(time)
}

/// Whether two times are too close to be in different zones.
const fn is_near(one: Timestamp, other: Timestamp) -> bool {
    one.as_micros().abs_diff(other.as_micros()) <= MINUTE
}

impl<'a> Intervals<'a> {
    pub(crate) const fn new(authorizer: &'a Authorizer, given: &'a Context) -> Self {
        Self {
            authorizer,
            given,
            stretches: RecentAnswers::new(),
        }
    }

    /// Leaves a call unjudged if its verdict changes within its interval, or would in another zone than the assumed one.
    pub(crate) fn check(
        &mut self,
        row: &mut Row<'_>,
        question: &CallQuestion,
        report: &mut LogReport,
    ) {
        let now = self.authorizer.now();
        let (start, end) = interval_of(row, now).into_inner();
        let is_coarse = self.changes(row.kind, question, start, end);
        if is_coarse {
            let why = "the time is too coarse: the call was allowed for only a part of the day, minute or second that it names";
            let advice = "such calls are unjudged; if the log has a more precise time, name it with --time, or with `time` in a mapping";
            row.marks = row.marks.with(RecordMark::CoarseTime, true);
            row.doubt(
                UncertainPart::Subject,
                Problem::CoarseTime,
                why,
                advice,
                report,
            );
        }

        // The time of the call's answer shows that UTC is right.
        let is_utc = row.yes.is_some_and(|yes| is_near(yes.at, start));
        if !row.precision.is_zone_assumed || is_utc {
            return;
        }
        let earliest = Timestamp::from_micros(start.as_micros().saturating_sub(MAX_AHEAD));
        let latest = later(end, MAX_BEHIND, now);
        if self.changes(row.kind, question, earliest.unwrap_or(start), latest) {
            row.depends_on_zone = true;
            if !is_coarse {
                let why = "the time has no offset, and the verdict depends on its zone";
                let advice = "name the log's zone, such as UTC or Europe/Berlin, with --timezone, or with `timezone` in a mapping";
                row.doubt(
                    UncertainPart::Subject,
                    Problem::DecisiveZone,
                    why,
                    advice,
                    report,
                );
            }
        }
    }

    /// Leaves a call without a time unjudged if its verdict has changed since a grant first covered it.
    pub(crate) fn check_undated(
        &mut self,
        row: &mut Row<'_>,
        question: &CallQuestion,
        report: &mut LogReport,
    ) {
        let CallQuestion { keys, values } = question;
        let (context, _) = keys.merge(self.given, values, false);
        let covering = keys.grants.iter();
        let covering = covering.filter(|grant| grant.terms.scope.admits(&context));
        let starts =
            covering.filter_map(|grant| grant.terms.not_before.max(Some(grant.granted_at)));
        let now = self.authorizer.now();
        if let Some(first) = starts.min()
            && self.changes(row.kind, question, first.min(now), now)
        {
            let why = "the row has no time, and such calls have been both allowed and denied";
            let advice = "add a field `time`, or name the row's own with --time; for calls that are happening now, use --follow or a pipe";
            row.doubt(UncertainPart::Subject, Problem::Time, why, advice, report);
        }
    }

    fn changes(
        &mut self,
        kind: RecordKind,
        question: &CallQuestion,
        start: Timestamp,
        end: Timestamp,
    ) -> bool {
        // Most calls are far from any decision about their subject.
        let mut quiet = question.keys.quiet_period.borrow_mut();
        if start == end || quiet.contains(&start) && quiet.contains(&end) {
            return false;
        }

        let mut first = None;
        let mut at = start;
        loop {
            let Stretch { permission, period } = self.stretch(kind, question, at);
            if permission.is_some_and(|permission| *first.get_or_insert(permission) != permission) {
                return true;
            }

            if period.end > end || period.end == Timestamp::MAX {
                *quiet = period;
                return false;
            }
            at = period.end;
        }
    }

    fn stretch(&mut self, kind: RecordKind, question: &CallQuestion, at: Timestamp) -> Stretch {
        let CallQuestion { keys, values } = question;
        let Some(subject) = &keys.subject else {
            return Stretch {
                permission: Some(CoarseVerdict::Denied),
                period: Timestamp::EARLIEST..Timestamp::MAX,
            };
        };

        let is_same =
            |known: &CallQuestion| Rc::ptr_eq(&known.keys, keys) && known.values == *values;
        let ask = || {
            let (context, _) = keys.merge(self.given, values, false);
            let asked = judgement::question(kind, subject, &context);
            let answer = self.authorizer.authorize_at(asked, at).ok();
            let permission = answer.map(|answer| match answer.verdict().reason {
                CheckReason::Granted => CoarseVerdict::Allowed,
                CheckReason::OutOfScope if keys.open_keys(&context, at).is_some() => {
                    CoarseVerdict::Open
                }
                _ => CoarseVerdict::Denied,
            });
            let period = self.authorizer.stable_period(asked, at);
            let stretch = Stretch {
                permission,
                period: period.clone(),
            };
            (question.clone(), (stretch, period))
        };
        self.stretches.answer(is_same, at, ask).clone()
    }
}
