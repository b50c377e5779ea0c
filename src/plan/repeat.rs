//! What counts as asking for the same grant again, both for a member's proposal and for a pipeline's request.

use super::Intent;
use super::renewal::{is_half_over, last_renewal};
use crate::authorization::Standings;
use crate::ledger::signing::ProposalDraft;
use crate::rules::State;
use crate::rules::action::{Action, RevocationTerms};
use crate::rules::state::ProposalState;
use crate::values::id::{GrantId, ProposalId};
use crate::values::time::Timestamp;

/// Whether two actions ask for the same grant. What they replace is ignored, because that changes between reruns.
pub(super) fn is_same_grant(one: &Action, other: &Action) -> bool {
    let mut one = one.clone();
    let (Some(terms), Some((_, others))) = (one.grant_terms_mut(), other.grants()) else {
        return false;
    };
    terms.replaces.clone_from(&others.replaces);
    one == *other
}

/// `draft`, followed by the drafts that the same request would have made in other months.
pub(super) fn in_any_month(intent: &Intent, draft: &ProposalDraft) -> Vec<ProposalDraft> {
    let mut drafts = vec![draft.clone()];
    for duration in &intent.same_durations {
        let mut other = draft.clone();
        if let Some(terms) = other.action.grant_terms_mut()
            && terms.duration_seconds != Some(*duration)
        {
            terms.duration_seconds = Some(*duration);
            drafts.push(other);
        }
    }
    drafts
}

/// The grant that a rerun of `proposal` renews instead of repeating it: its own or its latest renewal, once half of the
/// term is over and unless somebody has ended it or proposed to revoke it. A rerun with a `fixed_end` would gain no time.
pub(super) fn due_grant(
    state: &State,
    proposal: ProposalId,
    fixed_end: Option<Timestamp>,
    now: Timestamp,
) -> Option<GrantId> {
    let id = last_renewal(state, proposal);
    let is_due = fixed_end.is_none()
        && state.grants.stands(id)
        && is_half_over(state, id, now)
        && open_revocations(state, id).next().is_none();
    is_due.then_some(id)
}

/// Whether a grant, or its latest renewal, allows now or later, and nobody has proposed to revoke it.
pub(super) fn still_allows(state: &State, id: GrantId, now: Timestamp) -> bool {
    let id = last_renewal(state, id);
    open_revocations(state, id).next().is_none()
        && !Standings::of(state).periods(id, now).is_empty()
}

/// The revocation that ended a grant; `None` if the grant stands or was replaced.
pub(super) fn revocation_of(state: &State, id: GrantId) -> Option<&RevocationTerms> {
    let (by, _) = state.grants.get(id)?.ended?;
    let (_, terms) = state.proposals.get(by)?.content.action.revokes()?;
    Some(terms)
}

/// The open votes that would revoke a grant.
pub(super) fn open_revocations(state: &State, id: GrantId) -> impl Iterator<Item = &ProposalState> {
    let grant = state.grants.get(id).into_iter();
    let open = grant.flat_map(|it| state.proposals.open_about(it.terms.subject.as_str()));
    open.filter(move |vote| {
        let revoked = vote.content.action.revokes();
        revoked.is_some_and(|(_, terms)| terms.grant_id.is_none_or(|only| only == id))
    })
}
