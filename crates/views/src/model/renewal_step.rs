//! The next step that continues a grant without stopping anything.
//!
//! A renewal replaces its grant, and a delegation ends with the grant that it names. So an agent with delegates needs
//! a second grant first, to which its delegations are then renewed.

use super::standing::covers;
use althing::internal::dormant::is_dormant;
use althing::internal::renewal::{delegations, ends_at, last_renewal, longest_parent};
use althing::rules::state::ProposalState;
use althing::{Action, Grant, GrantId, ProposalId, State, Timestamp};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RenewalStep {
    /// Approve the open vote that continues it.
    Vote(ProposalId),
    /// An open vote would replace it with other terms, and comes first.
    OtherVote(ProposalId),
    /// Renew this grant, which may be a delegation of it or its parent.
    Renew(GrantId),
    /// Propose the terms of this grant again, without replacing it.
    SecondGrant(GrantId),
}

impl RenewalStep {
    /// `None` if the group has revoked the grant.
    pub fn of(state: &State, id: GrantId, now: Timestamp) -> Option<Self> {
        let id = last_renewal(state, id);
        let grant = state.grants.get(id)?;
        if state.grants.revoked_by(id).is_some() {
            return None;
        }

        let delegations = delegations(state, id, now);
        let mut votes = open_votes(state, grant, now);
        let continuation = votes.find(|vote| {
            let stops_delegates = replaces(vote, id) && !delegations.is_empty();
            continues(state, vote, id, now) && !stops_delegates
        });
        if let Some(vote) = continuation {
            return Some(Self::Vote(vote.id));
        }

        if let Some(parent) = grant.parent
            && !has_lasting_parent(state, id, now)
        {
            return Self::of(state, parent, now);
        }
        if let Some(movable) = delegations
            .iter()
            .find(|it| has_other_parent(state, **it, now))
        {
            return Self::of(state, *movable, now);
        }
        if !delegations.is_empty() || !state.grants.stands(id) {
            return Some(Self::SecondGrant(id));
        }
        Some(match replacement(state, id, now) {
            Some(vote) => Self::OtherVote(vote),
            None => Self::Renew(id),
        })
    }
}

fn open_votes<'a>(
    state: &'a State,
    grant: &'a Grant,
    now: Timestamp,
) -> impl Iterator<Item = &'a ProposalState> {
    let votes = state.proposals.open_about(grant.terms.subject.as_str());
    votes.filter(move |vote| !is_dormant(state, vote, now))
}

fn replaces(vote: &ProposalState, id: GrantId) -> bool {
    let granted = vote.content.action.grants();
    granted.is_some_and(|(_, terms)| terms.replaces.contains(&id))
}

/// The open vote that would replace a grant.
pub(crate) fn replacement(state: &State, id: GrantId, now: Timestamp) -> Option<ProposalId> {
    let mut votes = open_votes(state, state.grants.get(id)?, now);
    Some(votes.find(|vote| replaces(vote, id))?.id)
}

/// Whether an open vote would go on allowing all that a grant allows, without a gap.
fn continues(state: &State, vote: &ProposalState, id: GrantId, now: Timestamp) -> bool {
    let action = &vote.content.action;
    let (Some((_, terms)), Some(grant)) = (action.grants(), state.grants.get(id)) else {
        return false;
    };
    let end = ends_at(state, id);
    if let Action::Delegation { parent, .. } = action
        && ends_at(state, *parent) <= end
    {
        return false;
    }
    let needed_from = if replaces(vote, id) { now } else { end };
    covers(&terms.scope, &grant.terms.scope)
        && terms.not_before.is_none_or(|start| start <= needed_from)
}

/// Whether renewing a delegation would move it to another grant of its agent.
fn has_other_parent(state: &State, id: GrantId, now: Timestamp) -> bool {
    let Some(Grant {
        parent: Some(parent),
        terms,
        ..
    }) = state.grants.get(id)
    else {
        return false;
    };
    longest_parent(state, *parent, &terms.scope, now).is_some_and(|next| next != *parent)
}

/// Whether renewing a delegation would extend it.
fn has_lasting_parent(state: &State, id: GrantId, now: Timestamp) -> bool {
    let parent = state.grants.get(id).and_then(|grant| grant.parent);
    let outlasts_it = |parent| {
        ends_at(state, parent) > ends_at(state, id).max(now)
            && replacement(state, parent, now).is_none()
    };
    has_other_parent(state, id, now) || parent.is_some_and(outlasts_it)
}
