//! How a proposed grant relates to those that are in force. Grants add up, which surprises anyone who expects a new
//! one to overwrite the old.

use althing::rules::action::GrantTerms;
use althing::rules::grants::CheckReason;
use althing::{Action, Grant, GrantId, State, Timestamp};

/// Returns a warning if the grant narrows nothing, widens an earlier one, or ends delegations.
pub(crate) fn warning(state: &State, action: &Action, at: Timestamp) -> Option<String> {
    let (kind, terms) = action.grants()?;
    let standing = state.grants.standing(kind, &terms.subject);
    let earlier: Vec<(GrantId, &Grant)> = standing
        .filter_map(|id| Some((id, state.grants.get(id)?)))
        // A late vote previews a proposal whose own grant already exists.
        .filter(|(_, grant)| grant.terms != *terms)
        .collect();
    let describe = |id: GrantId| {
        let decision = state.proposals.get(id);
        decision.map_or_else(String::new, |decision| state.preview_of(decision).sentence)
    };
    let is_wider = |old: &Grant| !terms.scope.is_within(&old.terms.scope);
    let widened = earlier.iter().rfind(|(id, old)| {
        is_wider(old) && (terms.replaces.contains(id) || old.terms.scope.is_within(&terms.scope))
    });
    let surviving = earlier.iter().rfind(|(id, old)| {
        !terms.replaces.contains(id)
            && old.state(at) != CheckReason::Expired
            && old.terms.scope.overlaps(&terms.scope)
            && !(is_wider(old) && old.terms.scope.is_within(&terms.scope))
    });
    let sentences = [
        widened.map(|(id, _)| {
            let (short, old) = (id.short(), describe(*id));
            format!("This allows more than grant {short}, which says: \"{old}\" To keep its limits, renew it instead.")
        }),
        surviving.map(|(id, _)| {
            let (short, old) = (id.short(), describe(*id));
            format!("Grant {short} stays in force unless this one replaces it: \"{old}\"")
        }),
        ended_delegations(state, terms, at),
    ];
    let sentences: Vec<String> = sentences.into_iter().flatten().collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

fn ended_delegations(state: &State, terms: &GrantTerms, at: Timestamp) -> Option<String> {
    if terms.replaces.is_empty() {
        return None;
    }
    let is_replaced = |parent| terms.replaces.contains(&parent) && state.grants.stands(parent);
    let grants = state.grants.iter().map(|(_, grant)| grant);
    let delegates: Vec<&str> = grants
        .filter(|grant| grant.parent.is_some_and(is_replaced))
        .filter(|grant| grant.state(at) == CheckReason::Granted)
        .map(|grant| grant.terms.subject.as_str())
        .collect();
    let names = delegates.join(", ");
    (!delegates.is_empty()).then(|| {
        format!("Delegations from the replaced grant stop until they are renewed too: {names}.")
    })
}
