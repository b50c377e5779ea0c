//! The way back from a revocation: proposing a revoked grant's terms again.
//!
//! The new grant names the revoked one in `replaces`. That ends nothing, but carries over its term and its facts, and
//! tells the planner that an approval would undo a stop.

use super::renewal::{Renewal, RenewalError, longest_parent};
use super::stale::is_for_one_grant;
use crate::authorization::RevokedAgents;
use crate::rules::State;
use crate::rules::action::Action;
use crate::rules::ended_grant::EndedGrant;
use crate::rules::grants::Grant;
use crate::rules::kind::GrantKind;
use crate::rules::state::ProposalState;
use crate::values::id::{GrantId, Subject};
use crate::values::time::{Seconds, Timestamp};

/// The decision that revoked a grant or, for a delegation, a whole agent that it depends on.
#[must_use]
pub(crate) fn revoking_vote(state: &State, id: GrantId) -> Option<&ProposalState> {
    let grant = state.grants.get(id)?;
    if grant.ended.is_some() {
        return state.proposals.get(state.grants.revoked_by(id)?);
    }
    let parent = grant.parent?;
    if let Some((by, _)) = RevokedAgents::of(state).ending(id, state) {
        return state.proposals.get(by);
    }
    let by = EndedGrant::of(&state.grants, parent)?.revoked_by?;
    let vote = state.proposals.get(by)?;
    (!is_for_one_grant(&vote.content.action)).then_some(vote)
}

/// The grant by which the group has approved a revoked grant again. It may have ended since.
#[must_use]
pub fn restored_as(state: &State, id: GrantId) -> Option<GrantId> {
    let old = state.grants.get(id)?;
    let mut later = grants_after(state, old, revoking_vote(state, id)?);
    let (restored, _) = later
        .find(|(_, new)| new.terms.replaces.contains(&id) || new.terms.scope == old.terms.scope)?;
    Some(restored)
}

/// The grants of the same kind and subject as `old` that have passed since `revocation`, newest first.
fn grants_after<'a>(
    state: &'a State,
    old: &Grant,
    revocation: &ProposalState,
) -> impl Iterator<Item = (GrantId, &'a Grant)> + use<'a> {
    let entry_of = |vote: &ProposalState| vote.ended.as_ref().map(|end| end.entry);
    let revoked_in = entry_of(revocation);
    let all = state.grants.of(old.kind, &old.terms.subject).iter().rev();
    let later = all.take_while(move |id| state.proposals.get(**id).and_then(entry_of) > revoked_in);
    later.filter_map(move |id| Some((*id, state.grants.get(*id)?)))
}

/// The grants to approve again in order to undo a stop of `subject`, parents before their delegations.
#[must_use]
pub fn stopped_grants(state: &State, subject: &Subject) -> Vec<GrantId> {
    let grants = &state.grants;
    let mut ids = Vec::new();
    for kind in GrantKind::ALL {
        ids.extend(grants.of(*kind, subject));
    }
    // Only agents delegate.
    if grants.of(GrantKind::Model, subject).len() < ids.len() {
        for delegate in grants.delegates().filter(|it| *it != subject) {
            let delegations = grants.of(GrantKind::Delegation, delegate).iter();
            ids.extend(delegations.filter(|id| {
                let revoked = revoking_vote(state, **id).and_then(|it| it.content.action.revokes());
                revoked.is_some_and(|(_, terms)| terms.subject == *subject)
            }));
        }
    }
    ids.retain(|id| is_still_stopped(state, *id));
    ids.sort_by_key(|id| grants.lineage(*id).count());
    ids
}

/// Returns whether a vote has revoked a whole subject, and some of its [grants](stopped_grants) are not back yet.
#[must_use]
pub fn is_yet_to_undo(state: &State, revocation: &ProposalState) -> bool {
    let Some((_, terms)) = revocation.content.action.revokes() else {
        return false;
    };
    let mut grants = stopped_grants(state, &terms.subject).into_iter();
    grants.any(|id| revoking_vote(state, id).is_some_and(|vote| vote.id == revocation.id))
}

/// Returns whether the revocation of a whole subject ended a grant early, and the group has neither restored that grant
/// nor moved on to a new one.
fn is_still_stopped(state: &State, id: GrantId) -> bool {
    let (Some(old), Some(revocation)) = (state.grants.get(id), revoking_vote(state, id)) else {
        return false;
    };
    let had_ended = EndedGrant::of(&state.grants, id).is_some_and(|end| {
        let revoked_at = revocation.ended.as_ref().map(|end| end.at);
        end.revoked_by != Some(revocation.id) && Some(end.at) < revoked_at
    });
    if had_ended || is_for_one_grant(&revocation.content.action) {
        return false;
    }

    let is_new_start = |new: &Grant| {
        let was_stopped_too = |other: &GrantId| {
            let other = state.grants.get(*other);
            other.is_some_and(|other| other.terms.scope == new.terms.scope)
        };
        !new.terms.replaces.iter().any(was_stopped_too)
    };
    let mut later = grants_after(state, old, revocation);
    !later.any(|(_, new)| is_new_start(new)) && restored_as(state, id).is_none()
}

/// Returns whether a delegation has to wait for a grant of the agent that it comes from.
#[must_use]
pub fn awaits_parent(state: &State, grant: &Grant, now: Timestamp) -> bool {
    let Some(parent) = grant.parent else {
        return false;
    };
    longest_parent(state, parent, &grant.terms.scope, now).is_none()
}

impl Renewal {
    /// As [`resolve`](Self::resolve), but a grant that is named by its id may be a revoked one. Only a member's own
    /// proposal may use this, and never a pipeline's request.
    pub fn resolve_or_restore(&self, state: &State) -> Result<(GrantId, Action), RenewalError> {
        let Some(id) = self.grant.filter(|id| revoking_vote(state, *id).is_some()) else {
            return self.resolve(state);
        };
        let old = state.grants.get(id).ok_or(RenewalError::NoGrant)?;
        if restored_as(state, id).is_some() || !old.terms.scope.lists(&self.selector) {
            return Err(RenewalError::NoGrant);
        }
        if let Some(parent) = old.parent
            && awaits_parent(state, old, state.now)
        {
            return Err(RenewalError::ParentEnded(parent));
        }

        let scope = old.terms.scope.with_changes(&self.changes)?;
        let mut action = self.action(state, id, old, scope);
        if self.duration.is_none() && self.expires.is_none() {
            keep_end(state, old, &mut action);
        }
        Ok((id, action))
    }
}

/// Undoing a stop gains no time, so the old end stays, unless the rules refuse it for preceding the deadline (CON-24).
fn keep_end(state: &State, old: &Grant, action: &mut Action) {
    let rules = state.constitution.rules(&state.policy, action);
    let voting = rules.iter().map(|rule| rule.voting).max();
    let deadline = state.now.saturating_add(voting.unwrap_or(Seconds::ZERO));
    if old.expires_at.is_some_and(|end| end > deadline)
        && let Some(terms) = action.grant_terms_mut()
    {
        terms.duration_seconds = None;
        terms.expires_at = old.expires_at;
    }
}
