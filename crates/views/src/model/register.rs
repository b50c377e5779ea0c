//! The facts on record about approved systems, and changing them.

use serde_json::{Map, Value};

use super::defeat::Settlement;
use super::facts::{FactChange, SystemFacts};
use super::system_uses::Uses;
pub use althing::internal::guards::same_again;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantKind, GrantTerms, ProposalId, State};

/// The approved facts of the use that a grant belongs to.
pub fn approved_facts(state: &State, id: GrantId) -> SystemFacts {
    let Some(grant) = state.grants.get(id) else {
        return SystemFacts::default();
    };
    let uses = Uses::of(state, grant.kind, &grant.terms.subject);
    uses.containing(id)
        .map(|found| found.facts.clone())
        .unwrap_or_default()
}

/// The facts that a proposed grant's use had before it. A new use has none.
pub(crate) fn earlier_facts(
    state: &State,
    kind: GrantKind,
    terms: &GrantTerms,
    parameters: &Map<String, Value>,
    vote: Option<&ProposalState>,
) -> SystemFacts {
    let uses = Uses::before(state, kind, &terms.subject, vote.map(|vote| vote.id));
    uses.joined_by(state, terms, parameters, vote)
        .map(|found| found.facts.clone())
        .unwrap_or_default()
}

/// The approved facts that a proposal changes.
pub(crate) fn changed_facts(state: &State, proposal: &ProposalState) -> Vec<FactChange> {
    let Some((kind, terms)) = proposal.content.action.grants() else {
        return Vec::new();
    };
    let facts = SystemFacts::of(&proposal.content.parameters);
    if facts == SystemFacts::default() {
        return Vec::new();
    }
    earlier_facts(
        state,
        kind,
        terms,
        &proposal.content.parameters,
        Some(proposal),
    )
    .replaced_by(&facts)
}

/// Whether a proposal allows exactly what the grant that it replaces allowed. False if another decision ended that
/// grant before the vote was over.
pub(crate) fn keeps_terms(state: &State, action: &Action, proposal: Option<ProposalId>) -> bool {
    let replaced = action
        .grants()
        .and_then(|(_, terms)| terms.replaces.first());
    let is_later = |by| {
        let settled = |id| Settlement::of(state, state.proposals.get(id)?);
        let both = proposal.and_then(settled).zip(settled(by));
        both.is_some_and(|(own, other)| (own.at, own.entry) < (other.at, other.entry))
    };

    replaced.is_some_and(|id| {
        state.grants.get(*id).is_some_and(|grant| {
            grant
                .ended
                .is_none_or(|(by, _)| Some(by) == proposal || is_later(by))
                && same_again(*id, grant) == *action
        })
    })
}
