//! Guards for proposals that repeat a grant in order to change the facts about its subject.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::Hazard;
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::grants::Grant;
use crate::rules::kind::GrantKind;
use crate::rules::state::ProposalState;
use crate::rules::tally::OtherVotes;
use crate::values::id::GrantId;

/// The action that replaces a grant with one that allows the same until the same day.
#[must_use]
pub fn same_again(id: GrantId, grant: &Grant) -> Action {
    let terms = GrantTerms {
        duration_seconds: None,
        expires_at: grant.expires_at,
        replaces: BTreeSet::from([id]),
        ..grant.terms.clone()
    };
    match (grant.kind, grant.parent) {
        (GrantKind::Model, _) => Action::AuthorizeModel(terms),
        (_, Some(parent)) => Action::Delegation { parent, terms },
        (_, None) => Action::AuthorizeAgent(terms),
    }
}

/// A change of facts makes a new grant. That must not bring back what the group has ended, nor escape an open
/// revocation of the old one.
pub(super) fn keep_replaced(
    state: &State,
    action: &Action,
    parameters: &Map<String, Value>,
) -> Result<(), Hazard> {
    let Some(id) = restated(state, action, parameters) else {
        return Ok(());
    };
    if let Some((by, _)) = state.grants.get(id).and_then(|grant| grant.ended) {
        return Err(Hazard::contested(
            format!(
                "this would bring back an approval that decision {} has ended",
                by.short()
            ),
            "reject it, and change the facts of the current approval or propose a new one",
        ));
    }
    let revokes_it = |open: &&ProposalState| {
        let revoked = open.content.action.revokes();
        revoked.is_some_and(|(_, terms)| terms.grant_id == Some(id)) && !is_outgrown(state, open)
    };
    match state.proposals.open().find(revokes_it) {
        Some(revocation) => Err(Hazard::contested(
            format!(
                "vote {} revokes this approval, and would miss the changed one",
                revocation.id.short()
            ),
            "decide or withdraw that vote first",
        )),
        None => Ok(()),
    }
}

/// Two replacements of one grant would both pass, and a change of facts would keep the old limits in force beside the
/// new ones.
pub(super) fn avoid_rival(
    state: &State,
    action: &Action,
    parameters: &Map<String, Value>,
) -> Result<(), Hazard> {
    let Some((_, terms)) = action.grants() else {
        return Ok(());
    };
    if terms.replaces.is_empty() {
        return Ok(());
    }
    let restates = restated(state, action, parameters).is_some();
    let is_rival = |open: &&ProposalState| {
        let other = &open.content;
        let granted = other.action.grants();
        granted.is_some_and(|(_, other)| !other.replaces.is_disjoint(&terms.replaces))
            && (restates || restated(state, &other.action, &other.parameters).is_some())
            && !is_outgrown(state, open)
    };
    match state.proposals.open().find(is_rival) {
        Some(rival) => Err(Hazard::contested(
            format!(
                "vote {} changes the same approval, and both would stay in force",
                rival.id.short()
            ),
            "decide or withdraw that vote first, then start again from the current approval; a freeze or revocation need not wait",
        )),
        None => Ok(()),
    }
}

/// The grant that a proposal repeats in order to change its facts.
fn restated(state: &State, action: &Action, parameters: &Map<String, Value>) -> Option<GrantId> {
    let id = *action.grants()?.1.replaces.first()?;
    let facts = parameters.get("system")?.as_object()?;
    let is_stated = |fact: &Value| fact.as_str().is_some_and(|text| !text.is_empty());
    let is_same = same_again(id, state.grants.get(id)?) == *action;
    (is_same && facts.values().any(is_stated)).then_some(id)
}

/// Returns whether an open vote can no longer pass, because other members were admitted after it opened.
fn is_outgrown(state: &State, open: &ProposalState) -> bool {
    let electors = open.electorate.values();
    let electorate: u64 = electors.map(|elector| elector.weight.get()).sum();
    state.tally(open).total > electorate && !state.shortfalls(open, OtherVotes::Approve).is_empty()
}
