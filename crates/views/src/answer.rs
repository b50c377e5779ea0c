//! An authorization answer, formatted. Nothing is decided here.

use std::ops::Deref;

use serde::Serialize;

use crate::authorizations::CheckView;
use crate::why::WhyView;
use crate::wording::answers;
use crate::wording::vocabulary::Vocabulary;
use crate::{SettledState, View};
use althing::authorization::{Answer, Authorizer, LocalDenial, Question};
use althing::internal::ended_grant::EndedGrant;
use althing::rules::grants::CheckReason;
use althing::rules::names::is_stopped_without_grant;
use althing::values::time::{Seconds, Timestamp};
use althing::{Digest, GrantKind};

/// A [`CheckView`] or [`WhyView`], with what the installation adds to the group's verdict.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
#[schemars(rename = "{V}")]
#[non_exhaustive]
pub struct AnswerView<V = CheckView> {
    /// The verdict.
    #[serde(flatten)]
    pub view: V,
    /// The age of the host's last signature; `None` on the host and for questions about the history.
    pub host_age_seconds: Option<Seconds>,
    /// The local fact that caused a denial.
    #[schemars(with = "Option<String>", extend("examples" = LocalDenial::ALL))]
    pub local_denial: Option<LocalDenial>,
    /// True if the answer would be unavailable without the operator's override.
    pub overridden: bool,
    /// True if the reason is `no-grant`, and this model's name is also revoked, frozen or blocked. Left out if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(default)]
    pub name_stopped: bool,
    /// The grant that covered a denied request and has ended. Left out unless `grant` is for another scope.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended_grant: Option<EndedGrant>,
    /// The age that freshness limits are compared with. Left out if the installation can't have missed a decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub staleness_seconds: Option<Seconds>,
    /// When the operator's override ends. Left out if none is in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_until: Option<Timestamp>,
    /// Why the installation may be missing recent decisions, in full sentences. Left out if it is healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

impl<V: View> View for AnswerView<V> {
    const SCHEMA: &'static str = V::SCHEMA;
}

impl<V> Deref for AnswerView<V> {
    type Target = V;

    fn deref(&self) -> &V {
        &self.view
    }
}

impl AnswerView {
    /// Formats the answer that `authorizer` gave to `question`.
    #[must_use]
    pub fn check(authorizer: &Authorizer, question: Question<'_>, answer: &Answer) -> Self {
        let (
            kind,
            Question {
                subject, context, ..
            },
        ) = (answer.kind(), question);

        let state =
            SettledState::at_hand(&authorizer.view().state, authorizer.state(), answer.at());
        let mut view =
            CheckView::of_verdict(&state, kind, subject, context, answer.verdict().clone());
        if answer.local_denial().is_some() || answer.is_overridden() {
            view.sentence = answers::answer(&state, Vocabulary::Ledger, question, answer);
        }

        let mut blocks = authorizer.blocks().iter();
        let name_stopped = (kind, view.reason) == (GrantKind::Model, CheckReason::NoGrant)
            && (is_stopped_without_grant(authorizer.state(), subject)
                || blocks.any(|block| block.digest == Digest::of(subject.as_str().as_bytes())));
        let answered = Question::new(kind, subject, context);
        let health = authorizer.health();
        Self {
            view,
            name_stopped,
            ended_grant: answers::ended_grant(&state, answered, answer.verdict()),
            staleness_seconds: authorizer.staleness_at(answer.at()),
            override_until: health.override_until(),
            warning: health.warning(),
            host_age_seconds: answer.host_age(),
            local_denial: answer.local_denial(),
            overridden: answer.is_overridden(),
        }
    }

    /// What the group's history says about a point in the past. It authorizes nothing now.
    #[must_use]
    pub(crate) fn historical(state: &SettledState<'_>, question: Question<'_>) -> Self {
        let (kind, verdict) = question.in_history(state, state.at);
        let answered = Question::new(kind, question.subject, question.context);
        Self {
            ended_grant: answers::ended_grant(state, answered, &verdict),
            view: CheckView::of_verdict(state, kind, question.subject, question.context, verdict),
            host_age_seconds: None,
            local_denial: None,
            overridden: false,
            name_stopped: false,
            staleness_seconds: None,
            override_until: None,
            warning: None,
        }
    }

    /// Adds the grants, decisions and votes behind the answer.
    #[must_use]
    pub fn why(self, state: &SettledState<'_>) -> AnswerView<WhyView> {
        AnswerView {
            view: WhyView::explaining(state, self.view),
            host_age_seconds: self.host_age_seconds,
            local_denial: self.local_denial,
            overridden: self.overridden,
            name_stopped: self.name_stopped,
            ended_grant: self.ended_grant,
            staleness_seconds: self.staleness_seconds,
            override_until: self.override_until,
            warning: self.warning,
        }
    }
}
