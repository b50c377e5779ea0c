//! The ledger's answer about a record (REC-3).

use std::ops::Range;

use serde::Serialize;

use super::RecordKind;
use crate::rules::grants::CheckReason;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// The ledger's answer about a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) struct Judgement {
    /// The last entry that was known.
    entry: u64,
    /// The grant that allowed it, or came closest.
    #[serde(skip_serializing_if = "Option::is_none")]
    grant: Option<GrantId>,
    /// `granted`, or why not.
    pub(super) reason: CheckReason,
}

impl Judgement {
    /// Asks a [settled](State::settled) state whether something was allowed when it was done. Returns the answer, and a
    /// period around `at` in which it is the same. An agent may act by a grant of its own or by a delegation.
    pub(super) fn of(
        state: &State,
        kind: RecordKind,
        subject: Option<&Subject>,
        context: &Context,
        at: Timestamp,
    ) -> (Self, Range<Timestamp>) {
        let kinds: &[GrantKind] = match kind {
            // Of two equal answers the last one counts.
            RecordKind::Action => &[GrantKind::Delegation, GrantKind::Agent],
            _ => &[GrantKind::Model],
        };
        let asked = || kinds.iter().filter_map(|kind| Some((*kind, subject?)));
        let verdicts = asked().map(|(kind, it)| state.grants.check(kind, it, context, at));
        let best = verdicts.max_by_key(|it| it.reason);
        let mut period = Timestamp::EARLIEST..Timestamp::MAX;
        for change in asked().flat_map(|(kind, it)| state.grants.changes(kind, it)) {
            if change <= at {
                period.start = period.start.max(change);
            } else {
                period.end = period.end.min(change);
            }
        }
        let judgement = Self {
            entry: state.entries,
            grant: best.as_ref().and_then(|it| it.grant),
            reason: best.map_or(CheckReason::NoGrant, |it| it.reason),
        };
        (judgement, period)
    }
}

/// The answers to the last few questions, each with the period in which it holds: a log asks the same again and again.
pub(super) struct RecentAnswers<Q, A>(Vec<(Q, A, Range<Timestamp>)>);

impl<Q, A> RecentAnswers<Q, A> {
    /// Few enough that looking through all is quicker than asking.
    const MOST: usize = 32;

    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    /// The answer to a question about the time `at`, from `ask` unless it is known. Only then the question is copied.
    pub(super) fn answer(
        &mut self,
        is_question: impl Fn(&Q) -> bool,
        at: Timestamp,
        ask: impl FnOnce() -> (Q, (A, Range<Timestamp>)),
    ) -> &A {
        let mut known = self.0.iter();
        let known = known.rposition(|(it, _, period)| period.contains(&at) && is_question(it));
        let place = known.unwrap_or_else(|| {
            if self.0.len() == Self::MOST {
                self.0.clear();
            }
            let (question, (answer, period)) = ask();
            self.0.push((question, answer, period));
            self.0.len() - 1
        });
        &self.0[place].1
    }
}
