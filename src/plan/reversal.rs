//! Votes that undo a decision which was taken while they were open.
//!
//! A decision supersedes only older votes on the very same thing. A newer vote on the policy survives it, and so does a
//! renewal of the version that it replaces. The test here ignores ballots, so it also finds a vote that is one short.

use std::collections::BTreeMap;

use super::crossing::{allows_again, restores};
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms, Matter};
use crate::rules::kind::GrantKind;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::time::Timestamp;

/// Whether `vote` undoes `decision` if both pass. At least one of them is still open.
pub(super) fn undoes(state: &State, vote: &ProposalState, decision: &ProposalState) -> bool {
    if !are_concurrent(vote, decision) {
        return false;
    }
    let action = &vote.content.action;
    let decided = &decision.content.action;
    let is_open = vote.ended.is_none();

    if decided.matter() == Matter::Order {
        // The decision supersedes an older vote.
        let is_newer = vote.entry > decision.entry;
        return is_open && is_newer && action != decided && action.overtakes(decided);
    }
    if decided.revokes().is_some() {
        let is_superseded = vote.entry < decision.entry && decided.overtakes(action);
        return is_open && !is_superseded && restores(state, action, decision);
    }

    // A vote that has passed still counts, because the replacement does not end the grant that it issued.
    (is_open || state.grants.stands(vote.id)) && allows_replaced(state, action, decided)
}

/// Whether `action` allows something that `decided` replaces.
fn allows_replaced(state: &State, action: &Action, decided: &Action) -> bool {
    let (Some((_, terms)), Some((_, replacement))) = (action.grants(), decided.grants()) else {
        return false;
    };
    !covers(replacement, terms)
        && given_up(state, decided)
            .any(|old| old.subject == terms.subject && allows_again(&terms.scope, &old.scope))
}

/// Each vote that undoes a decision, with that decision.
#[must_use]
pub fn reversals(state: &State) -> Vec<(&ProposalState, &ProposalState)> {
    let Some(oldest) = state.proposals.open().next() else {
        return Vec::new();
    };

    // A thousand votes can be open, so only those on one subject are compared. Votes on the group have none.
    let mut by_subject = BTreeMap::<Option<&Subject>, Vec<&ProposalState>>::new();
    for vote in contemporaries(state, oldest) {
        let subject = vote.content.action.grants().map(|(_, it)| &it.subject);
        by_subject.entry(subject).or_default().push(vote);
    }

    let mut found = Vec::new();
    for decision in contemporaries(state, oldest) {
        let decided = &decision.content.action;
        let mut subjects = Vec::from_iter(given_up(state, decided).map(|old| Some(&old.subject)));
        subjects.extend(decided.revokes().map(|(_, terms)| Some(&terms.subject)));
        if decided.matter() == Matter::Order {
            subjects.push(None);
        }
        subjects.dedup();

        let votes = subjects.iter().filter_map(|it| by_subject.get(it));
        for vote in votes.flatten() {
            if undoes(state, vote, decision) {
                found.push((*vote, decision));
            }
        }
    }
    found
}

/// What such votes leave behind once both have passed: each grant of a subject that allows what a replacement was meant
/// to end, with that replacement. It counts while the replacement, or a successor that does not go back to the old
/// terms, is in force.
#[must_use]
pub fn outlasting_grants(
    state: &State,
    kind: GrantKind,
    subject: &Subject,
    now: Timestamp,
) -> BTreeMap<GrantId, ProposalId> {
    let mut found = BTreeMap::new();
    for id in state.grants.live(kind, subject, now) {
        let Some(current) = state.grants.get(id).filter(|grant| grant.ended.is_none()) else {
            continue;
        };
        // Hundreds of releases can be live side by side, and none of them has given anything up.
        if current.terms.replaces.is_empty() {
            continue;
        }

        let others = state.grants.standing(kind, subject);
        let mut unwanted = Vec::from_iter(others.filter_map(|other| state.proposals.get(other)));
        unwanted.retain(|other| {
            let granted = other.content.action.grants();
            !granted.is_some_and(|(_, terms)| covers(&current.terms, terms))
        });
        let Some(earliest) = unwanted.iter().map(|other| other.entry).min() else {
            continue;
        };

        for decision in with_predecessors(state, id, earliest) {
            let decided = &decision.content.action;
            if given_up(state, decided).next().is_none() {
                continue;
            }
            for other in &unwanted {
                let action = &other.content.action;
                if overlapped(other, decision) && allows_replaced(state, action, decided) {
                    found.insert(other.id, decision.id);
                }
            }
        }
    }
    found
}

/// The vote on a grant, and those on the grants that it has replaced, directly or not. A grant can have thousands of
/// predecessors, so this stops at the votes that had ended by the entry `since`.
fn with_predecessors(state: &State, grant: GrantId, since: u64) -> Vec<&ProposalState> {
    let mut found = BTreeMap::new();
    let mut next = vec![grant];
    while let Some(id) = next.pop() {
        if let Some(vote) = state.proposals.get(id)
            && vote.ended.as_ref().is_some_and(|end| end.entry > since)
            && found.insert(id, vote).is_none()
            && let Some((_, terms)) = vote.content.action.grants()
        {
            next.extend(&terms.replaces);
        }
    }
    found.into_values().collect()
}

/// Whether two votes that have ended were open at the same time.
fn overlapped(one: &ProposalState, other: &ProposalState) -> bool {
    let ends = one.ended.as_ref().zip(other.ended.as_ref());
    ends.is_some_and(|(end, other_end)| one.entry < other_end.entry && other.entry < end.entry)
}

/// The open votes, and those that have ended since `vote` opened.
pub(super) fn contemporaries<'a>(
    state: &'a State,
    vote: &ProposalState,
) -> impl Iterator<Item = &'a ProposalState> + use<'a> {
    let opening = vote.entry;
    let ended = state.proposals.last_ended();
    let ended = ended.take_while(move |(_, end)| end.entry > opening);
    state.proposals.open().chain(ended.map(|(other, _)| other))
}

/// Whether two votes were open at the same time, one still is, and the other is open or has passed.
fn are_concurrent(one: &ProposalState, other: &ProposalState) -> bool {
    match (&one.ended, &other.ended) {
        (None, None) => one.id != other.id,
        (None, Some(end)) => other.status == ProposalStatus::Passed && one.entry < end.entry,
        (Some(_), None) => are_concurrent(other, one),
        (Some(_), Some(_)) => false,
    }
}

/// The grants that an action replaces without allowing all that they did. A plain renewal has none.
fn given_up<'a>(state: &'a State, action: &'a Action) -> impl Iterator<Item = &'a GrantTerms> {
    action.grants().into_iter().flat_map(move |(_, terms)| {
        let replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
        replaced
            .map(|old| &old.terms)
            .filter(move |old| !covers(terms, old))
    })
}

fn covers(wider: &GrantTerms, terms: &GrantTerms) -> bool {
    wider.subject == terms.subject && terms.scope.is_within(&wider.scope)
}
