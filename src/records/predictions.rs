//! Predictions that arrive as values rather than as lines of a log.
//!
//! A prediction gets the verdict that the same call gets as a row of a log (REC-3).

mod batch;
pub(crate) mod log;
mod retries;

use crate::authorization::{Answer, Authorizer};
use crate::records::import::row::Doubt;
use crate::records::store::marks::{self, Marks};
use crate::records::usage::judgement::{Judgement, Ruling};
use crate::records::{RecordKind, RecordMark, is_late};
use crate::values::digest::Digest;
use crate::values::id::{GrantId, Subject};
use crate::values::label::Label;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// The key of a context that holds the model's version.
const VERSION: &str = "version";

/// One answer of a model.
#[derive(Debug, Clone)]
pub struct Prediction {
    subject: Subject,
    version: Label,
    input: Digest,
    output: String,
    context: Context,
    request: Option<Label>,
    person: Option<Label>,
    time: Option<Timestamp>,
    answer: Option<Answer>,
    earlier: Option<(Timestamp, Option<GrantId>)>,
}

/// An answer is about another subject or context than the prediction that it was given to.
#[derive(Debug, Clone, thiserror::Error)]
#[error(
    "the answer is not about the model {subject} in this prediction's context; call with_context first, with the context of the check"
)]
pub struct AnswerMismatch {
    subject: Subject,
}

impl Prediction {
    /// A model's output for the input with this digest.
    #[must_use]
    #[doc(alias = "input_hash")]
    pub fn new(subject: Subject, version: Label, input: Digest, output: String) -> Self {
        Self {
            subject,
            version,
            input,
            output,
            context: Context::default(),
            request: None,
            person: None,
            time: None,
            answer: None,
            earlier: None,
        }
    }

    /// Sets the context that the call was checked with. The prediction's version is added to it. If it names another
    /// `version`, the record is marked as a [conflict](RecordMark::Conflict), and is not granted.
    #[must_use]
    pub fn with_context(self, context: Context) -> Self {
        Self { context, ..self }
    }

    /// Stores the time, the ledger entry and the verdict of the check that the call relied on. Set the context first.
    ///
    /// A stop is dated a little before anyone can see it, so only the answer shows that a call obeyed.
    ///
    /// # Errors
    /// [`AnswerMismatch`] if the check was for another subject or context. It may have stated the version, or not.
    pub fn with_answer(self, answer: &Answer) -> Result<Self, AnswerMismatch> {
        if !self.is_answered_by(answer) {
            return Err(AnswerMismatch {
                subject: self.subject,
            });
        }
        Ok(Self {
            time: Some(answer.at()),
            answer: Some(answer.clone()),
            ..self
        })
    }

    /// Sets when a call was made that has no [answer](Self::with_answer).
    ///
    /// The call is then judged as of that time, and is not linked to a person who has been forgotten since. Without a
    /// time, it counts as made when it is written. The record is never dated later than that.
    #[must_use]
    pub fn with_time(self, time: Timestamp) -> Self {
        Self {
            time: Some(time),
            ..self
        }
    }

    /// Sets the request id.
    #[must_use]
    #[doc(alias = "request_id")]
    pub fn with_request(self, request: Option<Label>) -> Self {
        Self { request, ..self }
    }

    /// Sets the person, who is stored as a pseudonym.
    #[must_use]
    #[doc(alias = "user_id")]
    pub fn with_person(self, person: Option<Label>) -> Self {
        Self { person, ..self }
    }

    /// Sets when it happened and which grant of an earlier ledger allowed it. Only
    /// [`PredictionLog::import`](log::PredictionLog::import) uses this.
    #[must_use]
    pub fn with_earlier_verdict(self, at: Timestamp, grant: Option<GrantId>) -> Self {
        Self {
            earlier: Some((at, grant)),
            ..self
        }
    }

    /// The context that the call is judged by and stored with: the caller's, with the prediction's own version.
    fn judged_context(&self) -> Context {
        let mut context = self.context.without(&[VERSION, marks::KEY]);
        // A version that a context can't hold is left out. A grant for particular versions then denies the call.
        let _ = context.set(VERSION, self.version.as_str());
        context
    }

    fn is_answered_by(&self, answer: &Answer) -> bool {
        answer.is_about_model(&self.subject, &self.context)
            || answer.is_about_model(&self.subject, &self.judged_context())
    }

    /// The answer, unless the context or the time was changed afterwards, or it comes from another ledger.
    fn valid_answer(&self, authorizer: &Authorizer) -> Option<&Answer> {
        let answer = self.answer.as_ref()?;
        let grants = &authorizer.state().grants;
        let is_known = answer.entry() <= authorizer.view().head.seq
            && answer
                .verdict()
                .grant
                .is_none_or(|id| grants.get(id).is_some());
        let is_valid = is_known && self.time == Some(answer.at()) && self.is_answered_by(answer);
        is_valid.then_some(answer)
    }

    fn judge(&self, context: &Context, authorizer: &Authorizer) -> Ruling {
        let stated = self.context.named(VERSION);
        let has_conflict = stated.is_some_and(|stated| stated != self.version.as_str());
        let marks = Marks::default().with(RecordMark::Conflict, has_conflict);
        let conflict = has_conflict.then_some(Doubt::Grant);
        if let Some(answer) = self.valid_answer(authorizer) {
            return Ruling::of_answer(answer, marks, answer.at()..answer.at()).with_doubt(conflict);
        }

        // An answer is never dated before the last entry, which may come from a slightly faster clock. By our own
        // clock, that date would mean "now", and a revocation that followed the answer would count against it.
        let authorizer = if self.time > Some(authorizer.now()) {
            &authorizer.with_time_of_last_entry()
        } else {
            authorizer
        };
        let now = authorizer.now();
        let at = self.time.map_or(now, |time| time.min(now));

        let kind = RecordKind::Prediction;
        let ruling =
            Judgement::authorize(authorizer, kind, Some(&self.subject), context, at, marks);

        // An outage of today says nothing about a call of last week.
        if ruling.unavailable.is_some() && is_late(at, now) {
            return ruling.with_doubt(Some(Doubt::Subject));
        }
        ruling.with_doubt(conflict)
    }
}
