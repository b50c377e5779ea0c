//! The facts on record about approved systems, and changing them.

use std::collections::BTreeMap;

use super::facts::{FactChange, SystemFacts};
pub use althing::guards::same_again;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantKind, ProposalId, State, Subject};

/// The facts that the group has approved, in the decisions before `before` if that is one of them.
pub fn approved_facts(
    state: &State,
    kind: GrantKind,
    subject: &Subject,
    before: Option<GrantId>,
) -> SystemFacts {
    let mut facts = SystemFacts::default();
    let earlier = state
        .grants
        .of(kind, subject)
        .iter()
        .take_while(|id| Some(**id) != before);
    let described = state.proposals.described_about(subject.as_str());
    let described = BTreeMap::from_iter(described.map(|proposal| (proposal.id, proposal)));
    for proposal in earlier.filter_map(|id| described.get(id)) {
        facts.update(SystemFacts::of(&proposal.content.parameters));
    }
    facts
}

/// The approved facts that a proposal changes.
pub(crate) fn changed_facts(state: &State, proposal: &ProposalState) -> Vec<FactChange> {
    let Some((kind, terms)) = proposal.content.action.grants() else {
        return Vec::new();
    };
    let before = approved_facts(state, kind, &terms.subject, Some(proposal.id));
    before.replaced_by(&SystemFacts::of(&proposal.content.parameters))
}

/// Whether a proposal allows exactly what was allowed before. Not if another decision has ended that grant.
pub fn keeps_terms(state: &State, action: &Action, proposal: Option<ProposalId>) -> bool {
    let replaced = action
        .grants()
        .and_then(|(_, terms)| terms.replaces.first());
    replaced.is_some_and(|id| {
        state.grants.get(*id).is_some_and(|grant| {
            grant.ended.is_none_or(|(by, _)| Some(by) == proposal)
                && same_again(*id, grant) == *action
        })
    })
}
