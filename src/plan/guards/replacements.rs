//! Guards for proposals that repeat a grant in order to change the facts about its subject.
//!
//! The *facts* are the description in a proposal's `system` parameter. A signed proposal can't be edited, so changing
//! them takes a new grant with the same terms, which replaces the old one.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{Hazard, gives_way};
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::grants::Grant;
use crate::rules::kind::GrantKind;
use crate::rules::state::ProposalState;
use crate::rules::tally::OtherVotes;
use crate::values::id::GrantId;

/// Returns the action that replaces a grant with one that has the same terms and expiry.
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

/// Refuses a change of facts if the old grant has ended, or an open vote would revoke it. The change issues a new
/// grant, which would undo that decision or escape that vote.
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

/// Refuses a proposal if an open vote that can still pass replaces the same grant, and either is a change of facts.
/// Both could pass, and the change of facts would keep the old limits in force alongside the new ones.
pub(super) fn avoid_rival(
    state: &State,
    action: &Action,
    parameters: &Map<String, Value>,
) -> Result<(), Hazard> {
    let mut rivals = rivals(state, action, parameters);
    match rivals.find(|rival| !gives_way(state, rival)) {
        Some(rival) => Err(Hazard::contested(
            format!(
                "vote {} changes the same approval, and both would stay in force",
                rival.id.short()
            ),
            "approve or reject that vote first, then start again from the current approval; a freeze or revocation need not wait",
        )),
        None => Ok(()),
    }
}

/// Refuses an approval of a defeated vote once a rival has opened in its place. Otherwise members who changed their
/// minds could put both grants in force.
pub(super) fn stay_defeated(state: &State, vote: &ProposalState) -> Result<(), Hazard> {
    // Listings call this for every open renewal, and the search for rivals reads every open vote.
    if !replaces_any(&vote.content.action) || !gives_way(state, vote) {
        return Ok(());
    }
    let mut rivals = rivals(state, &vote.content.action, &vote.content.parameters);
    match rivals.find(|rival| rival.opened_at > vote.opened_at) {
        Some(rival) => Err(Hazard::contested(
            format!(
                "this was rejected, and vote {} has taken its place",
                rival.id.short()
            ),
            "vote on that one; if it is rejected too, this can be proposed again",
        )),
        None => Ok(()),
    }
}

/// The open votes that replace a grant that `action` replaces too, where one of the two only changes its facts.
fn rivals<'a>(
    state: &'a State,
    action: &'a Action,
    parameters: &Map<String, Value>,
) -> impl Iterator<Item = &'a ProposalState> {
    let restates = restated(state, action, parameters).is_some();
    // Listings call this for every open vote, and most replace nothing, so skip the search for those.
    let candidates = replaces_any(action)
        .then(|| state.proposals.open())
        .into_iter()
        .flatten();
    candidates.filter(move |open| {
        let other = &open.content;
        let both = action.grants().zip(other.action.grants());
        both.is_some_and(|((_, one), (_, other))| !one.replaces.is_disjoint(&other.replaces))
            && (restates || restated(state, &other.action, &other.parameters).is_some())
            && !is_outgrown(state, open)
    })
}

fn replaces_any(action: &Action) -> bool {
    action
        .grants()
        .is_some_and(|(_, terms)| !terms.replaces.is_empty())
}

/// Returns whether an open vote can pass only if a member takes back a rejection.
#[must_use]
pub fn is_defeated(state: &State, open: &ProposalState) -> bool {
    let tally = state.tally(open);
    let at_best = tally.total.saturating_sub(tally.reject);
    let today = state
        .constitution
        .rules(&state.policy, &open.content.action);
    let rules = open.rules.iter().chain(&today);
    let mut shares = rules.flat_map(|rule| [rule.weight, rule.assent]).flatten();
    tally.reject > 0 && shares.any(|share| !share.is_met(at_best, tally.total))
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
pub(crate) fn is_outgrown(state: &State, open: &ProposalState) -> bool {
    let electors = open.electorate.values();
    let electorate: u64 = electors.map(|elector| elector.weight.get()).sum();
    state.tally(open).total > electorate && !state.shortfalls(open, OtherVotes::Approve).is_empty()
}
