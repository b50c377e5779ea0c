//! Predictions that arrive as values rather than as lines of a log.
//!
//! A prediction gets the verdict that the same call gets as a row of a log (REC-3).

mod batch;
pub(crate) mod log;
mod retries;

use crate::authorization::{Answer, Authorizer};
use crate::records::import::row::UncertainPart;
use crate::records::log::marks::{self, Marks};
use crate::records::log::restores::RestoreGap;
use crate::records::usage::judgement::{Judgement, Ruling, is_beyond_knowledge, question};
use crate::records::usage::obeyed::{self, Yes};
use crate::records::{RecordKind, RecordMark};
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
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

    /// Stores the ledger entry and the verdict of the check that the call relied on. Set the context first. The call is
    /// dated by the answer, unless [`with_time`](Self::with_time) is called, before or after this.
    ///
    /// A stop is dated a little before anyone can see it, so only the answer shows that a call obeyed. It is disregarded
    /// if it is more than a minute from the call's time.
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
            answer: Some(answer.clone()),
            ..self
        })
    }

    /// Sets when the call was made.
    ///
    /// Without an [answer](Self::with_answer), the call is then judged as of that time. It is not linked to a person who
    /// has been forgotten since. A call with neither counts as made when it is written, and is unjudged if its model has
    /// lost its permission by then. The record is never dated later than its writing, unless its answer or the ledger's
    /// last entry is, and never before a decision that its answer knew.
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

    /// Sets the person, who is stored as a pseudonym. Their key encrypts the output, the input's hash and the context
    /// that no grant names, so that [forgetting](crate::records::RecordLog::forget) them erases these.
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

    /// When the call was made, if the caller has said so.
    fn time(&self, authorizer: &Authorizer) -> Option<Timestamp> {
        let answer = self.answer.as_ref();
        let time = self.time.or(answer.map(Answer::at))?;
        let is_usable =
            |it: &&Answer| obeyed::check_usable(it.entry(), it.at(), time, authorizer).is_ok();
        let Some(answer) = answer.filter(is_usable) else {
            return Some(time.min(authorizer.present()));
        };

        // The answer's entry may come from a slightly faster clock. By our own, the call would precede the approval
        // that allowed it.
        let proposals = &authorizer.state().proposals;
        let earliest = proposals.last_decision_by(answer.entry()).min(answer.at());
        let latest = authorizer.present().max(answer.at());
        Some(time.clamp(earliest, latest))
    }

    /// The answer, unless the context was changed afterwards, or a call at `at` can't have obeyed it.
    fn valid_answer(&self, at: Timestamp, authorizer: &Authorizer) -> Option<&Answer> {
        let answer = self.answer.as_ref().filter(|it| self.is_answered_by(it))?;
        let holds = match answer.verdict().grant {
            Some(grant) if answer.is_allowed() => {
                let yes = Yes {
                    as_of_seq: answer.entry(),
                    at: answer.at(),
                    grant,
                    overridden: answer.is_overridden(),
                };
                let context = self.judged_context();
                let asked = question(RecordKind::Prediction, &self.subject, &context);
                yes.check(asked, at, authorizer).is_ok()
            }
            // A grant that this ledger lacks shows that the denial comes from another ledger.
            grant => {
                obeyed::check_usable(answer.entry(), answer.at(), at, authorizer).is_ok()
                    && grant.is_none_or(|id| authorizer.state().grants.get(id).is_some())
            }
        };
        holds.then_some(answer)
    }

    fn judge(
        &self,
        context: &Context,
        authorizer: &Authorizer,
        restore: Option<RestoreGap>,
    ) -> Ruling {
        let stated = self.context.named(VERSION);
        let has_conflict = stated.is_some_and(|stated| stated != self.version.as_str());
        let marks = Marks::default().with(RecordMark::Conflict, has_conflict);
        let conflict = has_conflict.then_some(UncertainPart::Grant);

        let time = self.time(authorizer);
        let at = time.unwrap_or(authorizer.present());
        if let Some(answer) = self.valid_answer(at, authorizer) {
            return Ruling::of_answer(answer, marks, at..at).with_doubt(conflict);
        }

        // By a slow clock, the call's date would mean "now", and a revocation that followed would count against it.
        let authorizer = if time > Some(authorizer.now()) {
            &authorizer.with_time_of_last_entry()
        } else {
            authorizer
        };
        let kind = RecordKind::Prediction;
        let mut ruling =
            Judgement::authorize(authorizer, kind, Some(&self.subject), context, at, marks);

        if is_beyond_knowledge(at, ruling.unavailable.is_some(), restore, authorizer.now()) {
            return ruling.with_doubt(Some(UncertainPart::Subject));
        }
        // A batch may be written long after its calls, so a stop that is in force now says nothing about them.
        if time.is_none()
            && ruling.judgement.allowing_grant().is_none()
            && was_ever_covered(&self.subject, context, authorizer.state(), at)
        {
            ruling.marks = ruling.marks.with(RecordMark::Undated, true);
            return ruling.with_doubt(Some(UncertainPart::Subject));
        }
        ruling.with_doubt(conflict)
    }
}

/// Whether a grant that had begun by `at` admits a call of the model, even if it has ended since.
fn was_ever_covered(model: &Subject, context: &Context, state: &State, at: Timestamp) -> bool {
    let ids = state.grants.of(GrantKind::Model, model).iter();
    let mut grants = ids.filter_map(|id| state.grants.get(*id));
    grants.any(|grant| {
        grant.terms.not_before.is_none_or(|start| start <= at) && grant.terms.scope.admits(context)
    })
}
