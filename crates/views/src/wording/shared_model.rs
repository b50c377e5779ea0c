//! What a decision about one use means for the other uses of the same model or agent.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::names::Names;
use super::words::{listed, shortened};
use crate::model::facts::system_name;
use crate::model::inventory::system_kind;
use crate::model::standing::{KINDS, stood};
use crate::model::system_uses::{Use, is_same_name};
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantTerms, State, Subject};

fn names_of<'a>(uses: impl Iterator<Item = &'a Use>) -> Option<String> {
    listed(uses.map(|found| shortened(found.name(), 60)))
}

/// The sentence that follows a freeze or revocation of a whole subject, if that has several uses.
pub(crate) fn every_use(
    state: &State,
    names: &Names<'_>,
    subject: &Subject,
    vote: Option<&ProposalState>,
) -> String {
    names_of(shared_uses(state, names, subject, vote).iter())
        .map(|uses| format!(" This applies to every use of it: {uses}."))
        .unwrap_or_default()
}

/// A sentence that names the owners of the uses that a stop affects. Empty if each use's name already includes its
/// owner.
pub(crate) fn owners(
    state: &State,
    names: &Names<'_>,
    subject: &Subject,
    vote: &ProposalState,
) -> String {
    let uses = shared_uses(state, names, subject, Some(vote));
    if uses.iter().all(|it| it.name().contains(&it.facts.owner)) {
        return String::new();
    }
    let owners = BTreeSet::from_iter(uses.iter().map(|it| shortened(&it.facts.owner, 60)));
    listed(owners.into_iter().filter(|owner| !owner.is_empty()))
        .map(|owners| format!("It affects {owners}."))
        .unwrap_or_default()
}

/// The subject's uses that had a live grant just before `vote` ended, or that have one now if it has not ended. Empty
/// unless the subject has several uses.
fn shared_uses(
    state: &State,
    names: &Names<'_>,
    subject: &Subject,
    vote: Option<&ProposalState>,
) -> Vec<Use> {
    let all = KINDS.map(|kind| names.uses(kind, subject));
    let shared = all
        .iter()
        .filter(|uses| uses.are_several())
        .flat_map(|uses| uses.all());
    let live = shared.filter(|found| found.grants.iter().any(|id| stood(state, *id, vote)));
    let then = live.map(|found| match vote {
        Some(vote) => found.clone().at_vote(state, vote),
        None => found.clone(),
    });
    then.collect()
}

/// Warns about other uses with overlapping limits. Checks see only limits, so one use's grant also allows the others.
pub(super) fn overlap(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    vote: Option<&ProposalState>,
) -> Option<String> {
    if !names.may_have_software() {
        return None;
    }
    let (kind, terms) = action.grants().or_else(|| {
        let revoked = state.grants.get(action.revokes()?.1.grant_id?)?;
        Some((revoked.kind, &revoked.terms))
    })?;
    state
        .proposals
        .described_about(terms.subject.as_str())
        .next()?;
    let own = names.use_of(action, parameters, vote).map(|own| own.id);
    let is_overlapping = |id: &GrantId| overlaps(state, terms, *id, vote);

    let uses = names.uses(kind, &terms.subject);
    let others = uses
        .all()
        .iter()
        .filter(|other| Some(other.id) != own && other.grants.iter().any(is_overlapping));
    Some(format!(
        "Software can't tell this use from {}, because their limits overlap: it allows both while either is approved.",
        names_of(others)?
    ))
}

/// As [`overlap`], for the uses that other open votes would approve.
pub(super) fn overlap_with_open_votes(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    vote: Option<&ProposalState>,
) -> Option<String> {
    let (kind, terms) = action.grants()?;
    if !names.may_have_software() || vote.is_some_and(|vote| vote.ended.is_some()) {
        return None;
    }
    let own = names.use_of(action, parameters, vote);
    let own_name = system_name(parameters).or(own.as_ref().map(|own| own.facts.name.as_str()))?;

    let mut others = BTreeSet::new();
    for other in state.proposals.described_about(terms.subject.as_str()) {
        let (Some((other_kind, other_terms)), None) = (other.content.action.grants(), &other.ended)
        else {
            continue;
        };
        let Some(name) = system_name(&other.content.parameters) else {
            continue;
        };
        if system_kind(other_kind) != system_kind(kind)
            || is_same_name(name, own_name)
            || !other_terms.scope.overlaps(&terms.scope)
        {
            continue;
        }

        // Skip a vote that only renames this same use, and a vote on a use that `overlap` already warns about.
        let is_told = names.use_of_vote(other).is_some_and(|found| {
            let is_own = own.as_ref().is_some_and(|own| own.id == found.id);
            is_own && !other_terms.replaces.is_empty()
                || !is_own
                    && found
                        .grants
                        .iter()
                        .any(|id| overlaps(state, terms, *id, vote))
        });
        if !is_told {
            others.insert(shortened(name, 60));
        }
    }
    Some(format!(
        "The group is also voting on {}, whose limits overlap these. If both pass, software can't tell the uses apart.",
        listed(others.into_iter())?
    ))
}

/// Whether a grant that these terms leave in place allows some of the same checks.
fn overlaps(state: &State, terms: &GrantTerms, id: GrantId, vote: Option<&ProposalState>) -> bool {
    let other = state.grants.get(id);
    other.is_some_and(|other| other.terms.scope.overlaps(&terms.scope))
        && !terms.replaces.contains(&id)
        && stood(state, id, vote)
}
