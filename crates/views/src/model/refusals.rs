//! What this installation has refused lately and would still refuse.
//!
//! Callers choose what they ask for, and grants add up. A grant drafted from a refused call could therefore lift the
//! group's limits, so a proposal is suggested only for a model that has never had a grant.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::Serialize;

use super::subjects::system_kind;
use crate::input;
use althing::authorization::{Authorizer, Question, Standing};
use althing::internal::dormant::is_dormant;
use althing::internal::records::DeniedAttempts;
use althing::records::UseCounts;
use althing::rules::grants::CheckReason;
use althing::values::scope::ScopeKey;
use althing::{Context, Digest, GrantKind, ProposalId, Scope, State, Subject, Timestamp};

/// The most refusals that are listed.
const MOST: usize = 20;

/// The denied requests of one subject in one context.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
#[schemars(rename = "Refusal")]
pub struct RefusedRequests {
    /// The model or agent.
    pub subject: Subject,
    /// The kind of grant that was asked for.
    pub kind: GrantKind,
    /// The context keys that the subject's grants named at the time. `None` if the records have no context.
    pub context: Option<Context>,
    /// The number of denied requests.
    pub count: u64,
    /// The time of the last one.
    pub last_at: Timestamp,
    /// The revocation that ended its grant.
    pub revoked_by: Option<ProposalId>,
    #[serde(skip)]
    pub remedy: Remedy,
    /// The keys that a live grant limits and the caller left out, if nothing else is outside that grant.
    #[serde(skip)]
    pub unstated: Vec<String>,
}

/// What would allow a request, or why no new grant would.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// A first grant for a model, with these `KEY=VALUE` limits.
    Propose(Vec<String>),
    /// This open vote.
    Vote(ProposalId),
    /// The only open votes that would allow it are not going to pass.
    Rejected,
    Blocked,
    Frozen,
    /// The request is denied by a pending freeze or revocation, which the ledger has not recorded yet.
    Stopped,
    NotYetValid,
    /// No suggestion: the subject is an agent or has had a grant, the context can't be written as a scope, or the
    /// installation can't answer checks.
    Unknown,
}

impl RefusedRequests {
    /// The refusals, most frequent first. `only` restricts them to one subject.
    pub fn all(authorizer: &Authorizer, records: &UseCounts, only: Option<&Subject>) -> Vec<Self> {
        let now = authorizer.now();
        let mut recent = Vec::from_iter(records.denied_attempts());
        recent.retain(|attempts| {
            attempts.count(now) > 0 && only.is_none_or(|only| attempts.subject == *only)
        });
        recent.sort_by_cached_key(|attempts| Reverse((attempts.count(now), attempts.last_at)));

        let refusals = recent.into_iter().filter_map(|it| Self::of(authorizer, it));
        refusals.take(MOST).collect()
    }

    /// `None` if the request is allowed by now, or may be.
    fn of(authorizer: &Authorizer, attempts: &DeniedAttempts) -> Option<Self> {
        let state = authorizer.state();
        let subject = &attempts.subject;
        let request = attempts.request.as_ref();
        let kind = request.map_or_else(|| likely_kind(state, subject), |it| system_kind(it.kind));
        let context = request.map(|it| it.context.clone());

        let asked = context.clone().unwrap_or_default();
        let mut question = Question::new(kind, subject, &asked);
        if kind == GrantKind::Agent {
            question = question.with_delegations();
        }
        let answer = authorizer.authorize(question).ok();
        if answer.as_ref().is_some_and(|answer| answer.is_allowed()) {
            return None;
        }

        let standing = authorizer.standing(kind, subject);
        let unstated = context
            .as_ref()
            .and_then(|context| unstated_keys(state, &standing, context))
            .unwrap_or_default();
        let remedy = match (obstacle(authorizer, &standing), answer) {
            (Some(obstacle), _) => obstacle,
            (None, None) => Remedy::Unknown,
            (None, Some(answer)) if answer.reason() == CheckReason::NotYetValid.name() => {
                Remedy::NotYetValid
            }
            // If the caller is still refused, its next attempt is recorded with the keys of the new grant.
            _ if live_scopes(state, &standing).any(|scope| may_admit(scope, state, attempts)) => {
                return None;
            }
            // No new grant is needed: the caller only has to supply the missing keys.
            _ if !unstated.is_empty() => Remedy::Unknown,
            _ => new_grant(state, kind, attempts, &asked),
        };

        Some(Self {
            subject: subject.clone(),
            kind,
            count: attempts.count(authorizer.now()),
            last_at: attempts.last_at,
            revoked_by: revocation(state, &standing, &asked),
            unstated,
            context,
            remedy,
        })
    }
}

fn likely_kind(state: &State, subject: &Subject) -> GrantKind {
    let has_grant = |kind| !state.grants.of(kind, subject).is_empty();
    if has_grant(GrantKind::Agent)
        || has_grant(GrantKind::Delegation)
        || subject.as_str().starts_with("urn:agent:")
    {
        GrantKind::Agent
    } else {
        GrantKind::Model
    }
}

/// The block, freeze or pending stop that would also deny the request under a new grant.
fn obstacle(authorizer: &Authorizer, standing: &Standing) -> Option<Remedy> {
    let digest = Digest::of(standing.subject.as_str().as_bytes());
    if authorizer.blocks().iter().any(|it| it.digest == digest) {
        Some(Remedy::Blocked)
    } else if !standing.freezes.is_empty() {
        Some(Remedy::Frozen)
    } else if !standing.unrecorded_stops.is_empty() {
        Some(Remedy::Stopped)
    } else {
        None
    }
}

/// Whether a scope depends on keys that the record could not keep, because no grant named them yet, and admits the rest.
fn may_admit(scope: &Scope, state: &State, attempts: &DeniedAttempts) -> bool {
    let Some(request) = &attempts.request else {
        return false;
    };
    let mut kept = BTreeSet::from(["artifact"]);
    for kind in GrantKind::ALL {
        for id in state.grants.of(*kind, &attempts.subject) {
            if let Some(grant) = state.grants.get(*id)
                && grant.granted_at <= attempts.last_at
            {
                kept.extend(grant.terms.scope.dimensions().map(|(key, _)| key.as_str()));
            }
        }
    }

    let outside = Vec::from_iter(scope.keys_outside(&request.context));
    let was_dropped =
        |key: &&ScopeKey| request.context.about(key).is_none() && !kept.contains(key.as_str());
    !outside.is_empty() && outside.iter().all(was_dropped)
}

fn new_grant(
    state: &State,
    kind: GrantKind,
    attempts: &DeniedAttempts,
    context: &Context,
) -> Remedy {
    let subject = &attempts.subject;
    let admits = |scope: &Scope| scope.admits(context) || may_admit(scope, state, attempts);
    let admitting = Vec::from_iter(state.proposals.open().filter(|vote| {
        let granted = vote.content.action.grants();
        granted.is_some_and(|(_, it)| it.subject == *subject && admits(&it.scope))
    }));
    let mut kinds = GrantKind::ALL.iter();
    let is_new_model = kind == GrantKind::Model
        // A model that a caller named `urn:agent:...` is left out, because its short name would resolve to
        // `urn:model:...`.
        && !subject.as_str().starts_with("urn:agent:")
        && kinds.all(|kind| state.grants.of(*kind, subject).is_empty());

    match admitting
        .iter()
        .find(|vote| !is_dormant(state, vote, state.now))
    {
        Some(vote) => Remedy::Vote(vote.id),
        None if !admitting.is_empty() => Remedy::Rejected,
        None if is_new_model => limits_for(context).map_or(Remedy::Unknown, Remedy::Propose),
        None => Remedy::Unknown,
    }
}

/// The narrowest limits that admit `context`, as `--scope` takes them.
fn limits_for(context: &Context) -> Option<Vec<String>> {
    let mut scope = Scope::unrestricted();
    let mut limits = Vec::new();
    for key in context.keys() {
        // These only describe the files whose digest is under `artifact`.
        if matches!(key.as_str(), "artifact.layout" | "artifact.with-cache") {
            continue;
        }
        let value = context.get(key)?;
        let key = key.as_str();

        // `--scope` reads `a=1, b=2` as two limits, so a caller could smuggle one in.
        let limit = format!("{key}={value}");
        if input::pairs(&limit).ok()? != [(key.to_owned(), value)] {
            return None;
        }
        scope.allow(key, value).ok()?;
        limits.push(limit);
    }
    scope.admits(context).then_some(limits)
}

fn live_scopes<'a>(state: &'a State, standing: &Standing) -> impl Iterator<Item = &'a Scope> {
    let live = standing.grants.iter().filter(|it| !it.standing.is_over());
    live.filter_map(|it| Some(&state.grants.get(it.standing.id)?.terms.scope))
}

fn unstated_keys(state: &State, standing: &Standing, context: &Context) -> Option<Vec<String>> {
    live_scopes(state, standing).find_map(|scope| {
        let outside = Vec::from_iter(scope.keys_outside(context));
        let are_unstated = outside.iter().all(|key| context.about(key).is_none());
        are_unstated.then(|| outside.iter().map(ToString::to_string).collect())
    })
}

/// The revocation of the latest grant that covered the request or, if no grant is left, of any grant.
fn revocation(state: &State, standing: &Standing, context: &Context) -> Option<ProposalId> {
    let has_live_grant = live_scopes(state, standing).next().is_some();
    standing.grants.iter().rev().find_map(|outlook| {
        let grant = state.grants.get(outlook.standing.id)?;
        let decision = state.proposals.get(outlook.standing.ended_by?)?;
        let is_relevant = !has_live_grant || grant.terms.scope.admits(context);
        (is_relevant && decision.content.action.revokes().is_some()).then_some(decision.id)
    })
}
