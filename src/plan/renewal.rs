//! Chooses one of a subject's grants, and builds the action that renews or changes it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::ADDED_TERM;
use super::repeat::{due_grant, still_allows};
use super::restoration::{restored_as, revoking_vote};
use crate::artifacts::model_files::{ModelContents, ProposedFiles};
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::ended_grant::EndedGrant;
use crate::rules::grants::{CheckReason, Grant};
use crate::rules::kind::GrantKind;
use crate::rules::state::ProposalState;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::scope::{ParseScopeError, Scope};
use crate::values::time::{Seconds, Timestamp};

/// A request to replace a grant. Whatever it leaves out stays as it is.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Renewal<S = Subject> {
    /// The model or agent.
    pub subject: S,
    /// The grant to replace.
    pub grant: Option<GrantId>,
    /// Values that the old grant must list. They are separate from `changes`, so that a request for production can't
    /// take over staging's grant once production's is revoked.
    #[serde(default, rename = "where")]
    pub selector: Scope,
    /// The keys that get new values.
    #[serde(default, rename = "scope")]
    pub changes: Scope,
    /// How long the new grant lasts.
    #[serde(rename = "duration_seconds")]
    pub duration: Option<Seconds>,
    /// When the new grant ends.
    #[serde(rename = "expires_at")]
    pub expires: Option<Timestamp>,
}

#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "internal")]
pub enum RenewalError {
    #[error("no such grant, or it was revoked or replaced")]
    NoGrant,
    #[error("several grants match")]
    SeveralGrants(Vec<GrantId>),
    #[error("a delegation that can't be renewed before its parent")]
    ParentEnded(GrantId),
    #[error(transparent)]
    Scope(#[from] ParseScopeError),
}

impl Renewal<String> {
    /// Replaces the name with the subject that it stands for.
    #[must_use]
    pub fn with_subject(&self, subject: Subject) -> Renewal {
        Renewal {
            subject,
            grant: self.grant,
            selector: self.selector.clone(),
            changes: self.changes.clone(),
            duration: self.duration,
            expires: self.expires,
        }
    }
}

impl Renewal {
    /// Returns the grant that is replaced, and the action that replaces it.
    pub fn resolve(&self, state: &State) -> Result<(GrantId, Action), RenewalError> {
        let (id, old) = self.old_grant(state)?;
        let scope = old.terms.scope.with_changes(&self.changes)?;
        Ok((id, self.action(state, id, old, scope)))
    }

    /// The vote by which an earlier run has replaced the chosen grant, while the new grant is not due for renewal.
    pub fn passed_vote<'a>(&self, state: &'a State) -> Option<&'a ProposalState> {
        let old = self.grant?;
        let replaced_by = || Some(state.grants.get(old)?.ended?.0);
        let by = restored_as(state, old).or_else(replaced_by)?;
        let vote = state.proposals.get(by)?;
        let (_, terms) = vote.content.action.grants()?;
        let is_repeat = self.asks_for(state, self.grant, by, terms)
            && still_allows(state, by, state.now)
            && due_grant(state, by, self.expires, state.now).is_none();
        is_repeat.then_some(vote)
    }

    /// Whether this renewal asks for the scope and term of a proposal. `current` is the grant that it would replace now.
    pub(super) fn asks_for(
        &self,
        state: &State,
        current: Option<GrantId>,
        proposal: ProposalId,
        terms: &GrantTerms,
    ) -> bool {
        let mut bases = Vec::from_iter(current);
        // People may have changed other keys since, so also apply the changes to the grants of that time.
        if current.is_none() || !self.changes.is_unrestricted() {
            bases.push(proposal);
            bases.extend(&terms.replaces);
        }
        bases.retain(|id| self.grant.is_none_or(|chosen| chosen == *id));

        let grants = bases.into_iter().filter_map(|id| state.grants.get(id));
        let has_scope = grants
            .filter(|old| old.terms.scope.lists(&self.selector))
            .filter_map(|old| old.terms.scope.with_changes(&self.changes).ok())
            .any(|scope| scope == terms.scope);
        has_scope
            && (self.duration.is_none() || self.duration == terms.duration_seconds)
            && (self.expires.is_none() || self.expires == terms.expires_at)
    }

    /// Expired grants are considered only if there is no current one, and revoked ones never.
    fn old_grant<'a>(&self, state: &'a State) -> Result<(GrantId, &'a Grant), RenewalError> {
        let (expired, current): (Vec<_>, Vec<_>) = GrantKind::ALL
            .iter()
            .flat_map(|kind| state.grants.standing(*kind, &self.subject))
            .filter(|id| self.grant.is_none_or(|chosen| chosen == *id))
            .filter(|id| revoking_vote(state, *id).is_none())
            .filter_map(|id| Some((id, state.grants.get(id)?)))
            .filter(|(_, grant)| grant.terms.scope.lists(&self.selector))
            .partition(|(_, grant)| grant.state(state.now) == CheckReason::Expired);

        let candidates = if current.is_empty() { expired } else { current };
        let ids = Vec::from_iter(candidates.iter().map(|(id, _)| *id));
        match candidates[..] {
            [only] => Ok(only),
            [] => Err(RenewalError::NoGrant),
            _ => match candidates.iter().rfind(|(_, it)| self.has_issued(it)) {
                Some(own) if self.changes_one_deployment(state, &ids) => Ok(*own),
                _ => Err(RenewalError::SeveralGrants(ids)),
            },
        }
    }

    /// Whether this is an upgrade, and `grant` is what an earlier run of it would have issued.
    fn has_issued(&self, grant: &Grant) -> bool {
        let scope = &grant.terms.scope;
        self.changes != self.changes.without_version()
            && !grant.terms.replaces.is_empty()
            && scope
                .with_changes(&self.changes)
                .is_ok_and(|changed| changed == *scope)
    }

    /// Whether this is a change, and the grants that it matches are for one deployment, as after two releases that
    /// waited at once. A request that matches both staging and production is ambiguous, whatever it changes.
    pub(super) fn changes_one_deployment(&self, state: &State, matching: &[GrantId]) -> bool {
        let grants = matching.iter().filter_map(|id| state.grants.get(*id));
        let limits = Vec::from_iter(grants.map(|grant| grant.terms.scope.without_version()));
        !self.changes.is_unrestricted()
            && limits
                .iter()
                .all(|one| limits.iter().all(|other| one.overlaps(other)))
    }

    pub(super) fn action(&self, state: &State, id: GrantId, old: &Grant, scope: Scope) -> Action {
        let lasted = term(state, id);
        let not_before = old.terms.not_before.filter(|start| *start > state.now);
        let (duration_seconds, expires_at) = match (self.duration, self.expires, not_before) {
            (None, None, None) => (lasted, None),
            // The old grant has not started yet, so keep its end date. A duration counts from the decision, and could
            // run out before the grant starts.
            (None, None, Some(_)) => (None, old.expires_at),
            (duration, end, _) => (duration, end),
        };

        let terms = GrantTerms {
            duration_seconds,
            expires_at,
            not_before,
            replaces: BTreeSet::from([id]),
            scope,
            ..old.terms.clone()
        };
        match (old.kind, old.parent) {
            (_, Some(parent)) => Action::Delegation {
                // If no grant covers it, the rules say what is wrong with the parent's latest.
                parent: longest_parent(state, parent, &terms.scope, state.now)
                    .or_else(|| successors(state, parent).last())
                    .unwrap_or(parent),
                terms,
            },
            (GrantKind::Model, None) => Action::AuthorizeModel(terms),
            (_, None) => Action::AuthorizeAgent(terms),
        }
    }
}

/// A grant, and then each grant of the same subject that replaced the one before.
pub fn successors(state: &State, grant: GrantId) -> impl Iterator<Item = GrantId> {
    std::iter::successors(Some(grant), |id| {
        let old = state.grants.get(*id)?;
        let (by, _) = old.ended?;
        (state.grants.get(by)?.terms.subject == old.terms.subject).then_some(by)
    })
}

/// The grant that has taken the place of one that `vote` replaces, and was proposed after `vote`. Renewing an older
/// version does not make that version the newer one.
#[must_use]
pub fn overtaking_grant(state: &State, vote: &ProposalState) -> Option<GrantId> {
    let (_, terms) = vote.content.action.grants()?;
    let scope = |id| state.grants.get(id).map(|grant| &grant.terms.scope);
    let mut replaced = terms.replaces.iter().flat_map(|id| successors(state, *id));
    replaced.find_map(|old| {
        let (by, _) = state.grants.get(old)?.ended?;
        let new = scope(by)?;
        let renews_other_version = new == scope(old)? && *new != terms.scope;
        (state.proposals.get(by)?.entry > vote.entry && !renews_other_version).then_some(by)
    })
}

/// When a grant ends or has ended, by itself or with its parent. The maximum if it has no end.
#[must_use]
pub fn ends_at(state: &State, id: GrantId) -> Timestamp {
    EndedGrant::of(&state.grants, id).map_or(Timestamp::MAX, |end| end.at)
}

/// The grant that a delegation from `parent` is renewed under: the longest of that agent's grants that cover `scope`.
#[must_use]
pub fn longest_parent(
    state: &State,
    parent: GrantId,
    scope: &Scope,
    now: Timestamp,
) -> Option<GrantId> {
    let old = state.grants.get(parent)?;
    let current = successors(state, parent).last();
    let is_usable = |id: &GrantId| {
        let covers = |grant: &Grant| {
            grant.state(now) == CheckReason::Granted && scope.is_within(&grant.terms.scope)
        };
        state.grants.get(*id).is_some_and(covers) && ends_at(state, *id) > now
    };
    let grants = state.grants.live(old.kind, &old.terms.subject, now);
    let usable = grants.into_iter().filter(is_usable);
    usable.max_by_key(|id| (ends_at(state, *id), Some(*id) == current))
}

/// The delegations from a grant that have not ended.
#[must_use]
pub fn delegations(state: &State, parent: GrantId, now: Timestamp) -> Vec<GrantId> {
    // Only agents delegate, and a thousand models can be up for renewal.
    let grants = &state.grants;
    if grants
        .get(parent)
        .is_none_or(|grant| grant.kind == GrantKind::Model)
    {
        return Vec::new();
    }
    let all = grants.delegates();
    all.flat_map(|delegate| grants.live(GrantKind::Delegation, delegate, now))
        .filter(|id| grants.get(*id).is_some_and(|it| it.parent == Some(parent)))
        .filter(|id| ends_at(state, *id) > now)
        .collect()
}

/// The last of a grant's renewals with the same scope, or the grant itself.
#[must_use]
pub fn last_renewal(state: &State, id: GrantId) -> GrantId {
    let scope = |id| state.grants.get(id).map(|grant| &grant.terms.scope);
    let renewals = successors(state, id).take_while(|next| scope(*next) == scope(id));
    renewals.last().unwrap_or(id)
}

/// The renewal that now stands in place of a grant, if there is one.
#[must_use]
pub fn standing_renewal(state: &State, id: GrantId) -> Option<GrantId> {
    let last = last_renewal(state, id);
    (last != id && state.grants.stands(last)).then_some(last)
}

/// Whether half of a grant's term has passed.
#[must_use]
pub fn is_half_over(state: &State, id: GrantId, now: Timestamp) -> bool {
    let end = state.grants.get(id).and_then(|grant| grant.expires_at);
    let half = term(state, id).and_then(|term| Seconds::new(term.get() / 2));
    end.zip(half)
        .is_some_and(|(end, half)| end <= now.saturating_add(half))
}

/// Returns whether a grant's folder was proposed without its file list. An upgrade then omits the list too, because
/// names can't be removed from the ledger later.
#[must_use]
pub fn hides_file_names(state: &State, grant: GrantId) -> bool {
    state.proposals.get(grant).is_some_and(|vote| {
        let known = ProposedFiles::of(state, &vote.content.action, &vote.content.parameters);
        let mut models = known.files.iter();
        models.any(|model| model.contents == ModelContents::UnlistedFolder)
    })
}

/// The term that a proposal adds, if it is a renewal that extends an approval.
#[must_use]
pub fn added_term(parameters: &Map<String, Value>) -> Option<Seconds> {
    Seconds::deserialize(parameters.get(ADDED_TERM)?).ok()
}

/// How long a grant was approved or last renewed for; `None` if it has no end.
#[must_use]
pub fn term(state: &State, mut id: GrantId) -> Option<Seconds> {
    loop {
        let grant = state.grants.get(id)?;
        let end = grant.expires_at?;
        if let Some(term) = added_term(&state.proposals.get(id)?.content.parameters) {
            return Some(term);
        }

        // A change of facts or a review replaces a grant but keeps its expiry, so use the replaced grant's term. The
        // loop ends, because a grant can replace only earlier grants.
        let has_same_end = |old: &&GrantId| {
            state
                .grants
                .get(**old)
                .is_some_and(|old| old.expires_at == Some(end))
        };
        match grant.terms.replaces.iter().find(has_same_end) {
            Some(old) => id = *old,
            None => return own_term(&grant.terms, grant.granted_at, grant.expires_at),
        }
    }
}

/// How long a grant lasts from its start. A term that follows from dates is rounded to whole days, or to minutes if it
/// is shorter than a day.
#[must_use]
pub fn own_term(
    terms: &GrantTerms,
    granted_at: Timestamp,
    expires_at: Option<Timestamp>,
) -> Option<Seconds> {
    let later_start = terms.not_before.filter(|start| *start > granted_at);
    if later_start.is_none() && terms.duration_seconds.is_some() {
        return terms.duration_seconds;
    }

    let start = later_start.unwrap_or(granted_at).as_micros();
    let micros = expires_at?.as_micros().saturating_sub(start);
    let seconds = micros / 1_000_000;
    let day = Seconds::DAY.get();
    if seconds < day {
        return Seconds::new((seconds / 60).max(1) * 60);
    }
    Seconds::new((seconds + day / 2) / day * day)
}
