//! Decides what a server proposes when a pipeline asks for a grant. The pipeline has a token, but no vote.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Map;

use super::outcome::ProposalOutcome;
use super::planner::repeats::open_revocations;
use super::renewal::{Renewal, RenewalError, hides_file_names, is_half_over, last_renewal};
use crate::ledger::signing::ProposalDraft;
use crate::model_files::{ModelContents, ModelFiles};
use crate::names::SubjectName;
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::kind::GrantKind;
use crate::rules::state::ProposalState;
use crate::values::id::{GrantId, NodeId, ProposalId, Subject};
use crate::values::label::{Label, Prose, Title};

/// The part of a member's daily budget that requests can't spend, so that it can still propose stops.
const RESERVED_STATEMENTS: u32 = 50;

/// A request to put a grant to the vote.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct GrantRequest {
    /// What to propose.
    pub action: RequestedAction,
    /// A one-line summary. Only a renewal can leave it out.
    pub title: Option<Title>,
    /// The reasons for the proposal.
    #[serde(default)]
    pub description: Prose,
    /// The files behind the scope's digests.
    #[serde(default)]
    pub model_files: Vec<ModelFiles>,
}

/// The grant that a request asks for.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RequestedAction {
    /// A grant for a model.
    AuthorizeModel(GrantTerms),
    /// A grant for an agent.
    AuthorizeAgent(GrantTerms),
    /// The replacement of a grant.
    Renew(Renewal<String>),
}

/// The token that asks, and the member that would sign.
pub struct Requester<'a> {
    pub token_name: &'a Label,
    pub subjects: &'a BTreeSet<Subject>,
    pub member: NodeId,
}

pub enum Resolution {
    Repeats(ProposalId),
    Propose(Box<ProposalDraft>),
}

#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error("this token may not propose {0}")]
    Forbidden(String),
    #[error("this server's member has made 50 statements today, and keeps the rest for people")]
    Budget,
    #[error("{0}")]
    Malformed(&'static str),
    #[error(transparent)]
    Renewal(#[from] RenewalError),
}

impl GrantRequest {
    /// `state` is at the present time, and includes pending stops and kept statements.
    pub fn resolve(
        &self,
        state: &State,
        requester: &Requester<'_>,
        default_title: fn(&State, &Renewal, GrantId) -> String,
    ) -> Result<Resolution, RequestError> {
        let (terms, action): (_, fn(GrantTerms) -> Action) = match &self.action {
            RequestedAction::AuthorizeModel(terms) => (terms, Action::AuthorizeModel),
            RequestedAction::AuthorizeAgent(terms) => (terms, Action::AuthorizeAgent),
            RequestedAction::Renew(named) => {
                let renewal = named.with_subject(requester.subject(&named.subject)?);
                return self.resolve_renewal(state, requester, &renewal, default_title);
            }
        };
        requester.check(state, &action(terms.clone()))?;

        let replacing = |replaces| {
            action(GrantTerms {
                replaces,
                ..terms.clone()
            })
        };
        let earlier = self.earlier(state, &terms.subject, |vote, proposed| {
            vote.content.action == replacing(proposed.replaces.clone())
        });
        let replaces = match earlier.map(|id| (id, due_grant(state, id))) {
            None => terms.replaces.clone(),
            // Renewing until the same date would gain nothing.
            Some((_, Some(due))) if terms.expires_at.is_none() => BTreeSet::from([due]),
            Some((id, _)) => return Ok(Resolution::Repeats(id)),
        };
        self.propose(state, requester, replacing(replaces), None)
    }

    fn resolve_renewal(
        &self,
        state: &State,
        requester: &Requester<'_>,
        renewal: &Renewal,
        default_title: fn(&State, &Renewal, GrantId) -> String,
    ) -> Result<Resolution, RequestError> {
        let current = match renewal.resolve(state) {
            Ok((id, action)) => {
                requester.check(state, &action)?;
                Some((id, action))
            }
            // An old job still gets its answer after a revocation.
            Err(RenewalError::NoGrant) => None,
            Err(error) => return Err(error.into()),
        };

        let old = current.as_ref().map(|(id, _)| *id);
        let earlier = self.earlier(state, &renewal.subject, |vote, proposed| {
            renewal.asks_for(state, old, vote.id, proposed)
        });
        if let Some(id) = earlier {
            // If another grant has followed an expired one, replacing it would be a rollback.
            let is_due = old.is_some() && due_grant(state, id) == old;
            if !is_due || renewal.expires.is_some() {
                return Ok(Resolution::Repeats(id));
            }
        }

        let (old, action) = current.ok_or(RenewalError::NoGrant)?;
        let title = default_title(state, renewal, old).parse().ok();
        self.propose(state, requester, action, title)
    }

    /// The proposal that this request repeats: one that is in force, or else one that is open, or else the latest.
    fn earlier(
        &self,
        state: &State,
        subject: &Subject,
        has_same_terms: impl Fn(&ProposalState, &GrantTerms) -> bool,
    ) -> Option<ProposalId> {
        let repeats = state.proposals.about(subject.as_str()).filter(|vote| {
            let content = &vote.content;
            let (Action::AuthorizeModel(terms) | Action::AuthorizeAgent(terms)) = &content.action
            else {
                return false;
            };
            self.title.as_ref().is_none_or(|it| *it == content.title) && has_same_terms(vote, terms)
        });
        let best = repeats.max_by_key(|vote| match ProposalOutcome::of(state, vote, state.now) {
            ProposalOutcome::Approved if due_grant(state, vote.id).is_none() => 2,
            ProposalOutcome::Waiting => 1,
            _ => 0,
        });
        best.map(|vote| vote.id)
    }

    fn propose(
        &self,
        state: &State,
        requester: &Requester<'_>,
        action: Action,
        default_title: Option<Title>,
    ) -> Result<Resolution, RequestError> {
        let member = state.members.get(requester.member);
        if member.is_none_or(|member| member.statements_left(state.now) <= RESERVED_STATEMENTS) {
            return Err(RequestError::Budget);
        }

        let terms = requester.check(state, &action)?;
        let hides_names = terms.replaces.iter().any(|id| hides_file_names(state, *id));
        let token_name = requester.token_name.as_str();
        let mut parameters = Map::from_iter([(super::TOKEN_NAME.to_owned(), token_name.into())]);
        for files in &self.model_files {
            if hides_names && matches!(files.contents, ModelContents::Folder { .. }) {
                continue;
            }
            if !files.is_proven_by(&terms.scope) || !files.add_to_parameters(&mut parameters) {
                let problem = "`model_files` is too long, or does not match the scope's digests";
                return Err(RequestError::Malformed(problem));
            }
        }

        let title = self.title.clone().or(default_title);
        Ok(Resolution::Propose(Box::new(ProposalDraft {
            action,
            title: title.ok_or(RequestError::Malformed("the proposal needs a title"))?,
            description: self.description.clone(),
            parameters,
        })))
    }
}

impl Requester<'_> {
    /// Looks a name up among the token's subjects only, so that no error reveals another subject.
    fn subject(&self, text: &str) -> Result<Subject, RequestError> {
        let forbidden = || RequestError::Forbidden(text.to_owned());
        let name: SubjectName = text.parse().map_err(|_| forbidden())?;
        let found = name.resolve_among(|subject| self.subjects.contains(subject));
        let ambiguous = "a model and an agent have this name: write the whole URN";
        let found = found.map_err(|_| RequestError::Malformed(ambiguous))?;
        found.map(|(_, subject)| subject).ok_or_else(forbidden)
    }

    /// Returns the terms of an action that the token may ask for.
    fn check<'a>(&self, state: &State, action: &'a Action) -> Result<&'a GrantTerms, RequestError> {
        let (Action::AuthorizeModel(terms) | Action::AuthorizeAgent(terms)) = action else {
            return Err(RequestError::Forbidden("a delegation".to_owned()));
        };
        if !self.subjects.contains(&terms.subject) {
            return Err(RequestError::Forbidden(terms.subject.to_string()));
        }
        for id in &terms.replaces {
            let is_own = state.grants.get(*id).is_some_and(|old| {
                old.kind != GrantKind::Delegation && self.subjects.contains(&old.terms.subject)
            });
            if !is_own {
                return Err(RequestError::Forbidden(format!("replacing {}", id.short())));
            }
        }
        Ok(terms)
    }
}

/// A proposal's grant or latest renewal, if half of its term is over and nobody has ended it or proposed to revoke it.
fn due_grant(state: &State, proposal: ProposalId) -> Option<GrantId> {
    let id = last_renewal(state, proposal);
    let is_due = state.grants.get(id)?.ended.is_none()
        && is_half_over(state, id, state.now)
        && open_revocations(state, id).next().is_none();
    is_due.then_some(id)
}
