//! Decides what a server proposes when a pipeline asks for a grant. The pipeline has a token, but no vote.

#![allow(missing_docs, reason = "internal")]

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Map;

use super::citations::{self, Citation};
use super::crossing::allows_again;
use super::outcome::ProposalOutcome;
use super::releases::retired_by;
use super::renewal::{Renewal, RenewalError, hides_file_names};
use super::repeat::{due_grant, is_same_grant, revocation_of};
use crate::artifacts::model_files::{ModelContents, ModelFiles};
use crate::ledger::signing::ProposalDraft;
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::kind::GrantKind;
use crate::rules::names::SubjectName;
use crate::rules::state::{Elector, ProposalState, ProposalStatus};
use crate::values::digest::Digest;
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
    /// For `authorize-model`, the digests of the running and previous versions. The new grant replaces the other grants
    /// with its limits that are older than the newest of these.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub keep: BTreeSet<Digest>,
    /// Files that voters should read. They never make a repeated request a new one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub citations: Vec<Citation>,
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

impl RequestedAction {
    fn is_release(&self) -> bool {
        matches!(self, Self::AuthorizeModel(terms)
            if terms.replaces.is_empty() && !terms.scope.artifact_digests().is_empty())
    }
}

/// The token that asks, and the member that would sign.
pub struct Requester<'a> {
    pub token_name: &'a Label,
    pub subjects: &'a BTreeSet<Subject>,
    pub member: NodeId,
}

pub enum Resolution {
    Repeats(ProposalId),
    Propose {
        draft: Box<ProposalDraft>,
        /// A digest in `keep` that never had such a grant, so that the draft replaces nothing.
        unknown_keep: Option<Digest>,
        /// The grants that `keep` would have retired if no member used them.
        spared: BTreeSet<GrantId>,
    },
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
    /// `state` is at the present time, and includes pending stops and kept statements. A release retires no grant that
    /// `is_in_use` accepts, because its voters could otherwise only reject the whole release.
    pub fn resolve(
        &self,
        state: &State,
        requester: &Requester<'_>,
        is_in_use: impl Fn(GrantId) -> bool,
        default_title: fn(&State, &Renewal, GrantId) -> String,
    ) -> Result<Resolution, RequestError> {
        if !self.keep.is_empty() && !self.action.is_release() {
            let problem = "`keep` needs `authorize-model` with an artifact, and without `replaces`";
            return Err(RequestError::Malformed(problem));
        }
        let (terms, action): (_, fn(GrantTerms) -> Action) = match &self.action {
            RequestedAction::AuthorizeModel(terms) => (terms, Action::AuthorizeModel),
            RequestedAction::AuthorizeAgent(terms) => (terms, Action::AuthorizeAgent),
            RequestedAction::Renew(named) => {
                let renewal = named.with_subject(requester.subject(&named.subject)?);
                return self.resolve_renewal(state, requester, &renewal, default_title);
            }
        };
        let asked = action(terms.clone());
        requester.check(state, &asked)?;

        let earlier = self.earlier(state, &terms.subject, |vote, _| {
            is_same_grant(&asked, &vote.content.action)
        });
        let mut terms = terms.clone();
        let mut unknown_keep = None;
        let mut spared = BTreeSet::new();
        if let Some(vote) = earlier.filter(|vote| !is_unanswered(state, vote)) {
            match due_grant(state, vote.id, terms.expires_at, state.now) {
                Some(due) => terms.replaces = BTreeSet::from([due]),
                None => return Ok(Resolution::Repeats(vote.id)),
            }
        } else if !self.keep.is_empty() {
            match retired_by(state, &terms, &self.keep) {
                Ok(retired) => {
                    (spared, terms.replaces) = retired.into_iter().partition(|id| is_in_use(*id));
                }
                Err(digest) => unknown_keep = Some(digest),
            }
        }
        Ok(Resolution::Propose {
            draft: self.draft(state, requester, action(terms), None)?,
            unknown_keep,
            spared,
        })
    }

    fn resolve_renewal(
        &self,
        state: &State,
        requester: &Requester<'_>,
        renewal: &Renewal,
        default_title: fn(&State, &Renewal, GrantId) -> String,
    ) -> Result<Resolution, RequestError> {
        let earlier = |old| {
            self.earlier(state, &renewal.subject, |vote, proposed| {
                renewal.asks_for(state, old, vote.id, proposed)
            })
        };
        let (old, action) = match renewal.resolve(state) {
            Ok(current) => current,
            Err(RenewalError::SeveralGrants(ids))
                if !renewal.changes_one_deployment(state, &ids) =>
            {
                return Err(RenewalError::SeveralGrants(ids).into());
            }
            // A job still gets its answer after a revocation, or after two other releases have both passed.
            Err(error) => return Ok(Resolution::Repeats(earlier(None).ok_or(error)?.id)),
        };
        requester.check(state, &action)?;

        // Only the job's own grant is renewed. If another has followed an expired one, replacing it would be a rollback.
        if let Some(vote) = earlier(Some(old))
            && !is_unanswered(state, vote)
            && due_grant(state, vote.id, renewal.expires, state.now) != Some(old)
        {
            return Ok(Resolution::Repeats(vote.id));
        }

        let title = default_title(state, renewal, old).parse().ok();
        Ok(Resolution::Propose {
            draft: self.draft(state, requester, action, title)?,
            unknown_keep: None,
            spared: BTreeSet::new(),
        })
    }

    /// The proposal that this request repeats: one that is in force, or else one that is open, or else the latest that
    /// was answered, or else the latest.
    fn earlier<'a>(
        &self,
        state: &'a State,
        subject: &Subject,
        has_same_terms: impl Fn(&ProposalState, &GrantTerms) -> bool,
    ) -> Option<&'a ProposalState> {
        let repeats = state.proposals.about(subject.as_str()).filter(|vote| {
            let content = &vote.content;
            let (Action::AuthorizeModel(terms) | Action::AuthorizeAgent(terms)) = &content.action
            else {
                return false;
            };
            self.title.as_ref().is_none_or(|it| *it == content.title) && has_same_terms(vote, terms)
        });
        repeats.max_by_key(|vote| match ProposalOutcome::of(state, vote, state.now) {
            ProposalOutcome::Approved if due_grant(state, vote.id, None, state.now).is_none() => 3,
            ProposalOutcome::Waiting => 2,
            _ if !is_unanswered(state, vote) => 1,
            _ => 0,
        })
    }

    fn draft(
        &self,
        state: &State,
        requester: &Requester<'_>,
        action: Action,
        default_title: Option<Title>,
    ) -> Result<Box<ProposalDraft>, RequestError> {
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

        if !Citation::fit(&self.citations) {
            return Err(RequestError::Malformed(citations::TOO_LONG));
        }
        if self.citations.iter().any(Citation::has_credential) {
            return Err(RequestError::Malformed(citations::CREDENTIAL));
        }
        Citation::add_to_parameters(&self.citations, &mut parameters);

        let title = self.title.clone().or(default_title);
        Ok(Box::new(ProposalDraft {
            action,
            title: title.ok_or(RequestError::Malformed("the proposal needs a title"))?,
            description: self.description.clone(),
            parameters,
        }))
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

/// Whether a vote ended although nobody decided against it, so that a rerun asks again.
fn is_unanswered(state: &State, vote: &ProposalState) -> bool {
    if vote.electorate.values().any(Elector::rejects) {
        return false;
    }
    match (vote.status, vote.content.action.grants()) {
        (ProposalStatus::Rejected, _) => true,
        // Revoking one old version also ends the vote on the release that would have retired it (CON-15).
        (ProposalStatus::Superseded, Some((_, terms))) => terms.replaces.iter().any(|id| {
            let old = state.grants.get(*id);
            old.is_some_and(|old| !allows_again(&terms.scope, &old.terms.scope))
                && revocation_of(state, *id).is_some_and(|revoked| revoked.grant_id.is_some())
        }),
        _ => false,
    }
}
