//! Votes that can't pass because other members were admitted after they opened, and proposing them again.

use std::collections::BTreeSet;

use super::dormant::is_lost;
use crate::ledger::signing::ProposalDraft;
use crate::plan::guards;
use crate::rules::State;
use crate::rules::action::Action;
use crate::rules::kind::ProposalKind;
use crate::rules::state::{Elector, ProposalState, ProposalStatus};
use crate::values::id::ProposalId;
use crate::values::key::PublicKey;
use crate::values::time::Timestamp;

/// Whether those who may vote on a proposal are too few to pass it, or were at its end.
pub fn lacks_voters(state: &State, proposal: &ProposalState) -> bool {
    // A freeze has a status of its own, and a stop opens a new one.
    if proposal.is_brake() {
        return false;
    }
    let Some(end) = &proposal.ended else {
        return guards::is_outgrown(state, proposal);
    };

    let electorate = proposal
        .electorate
        .values()
        .map(|elector| elector.weight.get())
        .sum();
    let mut shares = proposal.rules.iter().filter_map(|rule| rule.weight);
    end.decision.as_ref().is_some_and(|count| {
        proposal.status == ProposalStatus::Rejected
            && shares.any(|share| !share.is_met(electorate, count.total))
    })
}

/// Whether a vote can't pass because others were admitted first, or could not although nobody objected.
pub fn is_outgrown(state: &State, proposal: &ProposalState) -> bool {
    let count = proposal
        .ended
        .as_ref()
        .and_then(|end| end.decision.as_ref());
    count.is_none_or(|count| count.reject == 0) && lacks_voters(state, proposal)
}

/// Whether an [outgrown](is_outgrown) vote still has to be proposed again. An admission's key claim stays valid.
pub fn can_be_proposed_again(state: &State, proposal: &ProposalState) -> bool {
    let action = &proposal.content.action;
    let takes_its_place = |later: &ProposalState| {
        let other = &later.content.action;
        let is_alike = || other.kind() == action.kind() && other.subject() == action.subject();
        match later.status {
            ProposalStatus::Passed => is_alike() || other.overtakes(action),
            _ => other == action || action.kind() == ProposalKind::AddNode && is_alike(),
        }
    };
    let newest_first = state.proposals.iter().rev();
    let mut later = newest_first.take_while(|later| later.entry > proposal.entry);
    is_outgrown(state, proposal)
        && offered_key(action).is_none_or(|key| !state.members.knows_key(key))
        && !later.any(takes_its_place)
}

/// Whether the members, their weights or their roles have changed since a vote opened.
#[must_use]
pub fn has_other_members(state: &State, vote: &ProposalState) -> bool {
    let today = state.members.iter();
    let electors = vote.electorate.iter();
    let today = BTreeSet::from_iter(today.map(|(id, it)| (id, it.weight, &it.roles)));
    today != BTreeSet::from_iter(electors.map(|(id, it)| (*id, it.weight, &it.roles)))
}

/// The same proposal under a title of its own, so that it does not count as the one that is still open.
#[must_use]
pub fn again(proposal: &ProposalState) -> ProposalDraft {
    let mut draft = ProposalDraft::of(&proposal.content);
    if let Ok(title) = format!("{}, again", draft.title).parse() {
        draft.title = title;
    }
    draft
}

/// The voting key that a proposal would admit.
pub fn offered_key(action: &Action) -> Option<&PublicKey> {
    match action {
        Action::AddNode(new) => Some(&new.keys.voting_key),
        Action::ReplaceKey { keys } => Some(&keys.voting_key),
        _ => None,
    }
}

/// Whether an admission has to be proposed again, and no vote on the same member has a rejection.
pub(super) fn is_stranded_admission(state: &State, proposal: &ProposalState) -> bool {
    let Action::AddNode(new) = &proposal.content.action else {
        return false;
    };
    let votes = state.proposals.about(&new.keys.node.to_string());
    let admissions = votes.filter(|vote| vote.content.action.kind() == ProposalKind::AddNode);
    let mut electors = admissions.flat_map(|vote| vote.electorate.values());
    !electors.any(Elector::rejects) && can_be_proposed_again(state, proposal)
}

/// An open admission that can still pass.
pub(super) fn admission_under_way(state: &State, now: Timestamp) -> Option<ProposalId> {
    let found = state.proposals.open().find(|vote| {
        vote.content.action.kind() == ProposalKind::AddNode && !is_lost(state, vote, now)
    });
    found.map(|vote| vote.id)
}
