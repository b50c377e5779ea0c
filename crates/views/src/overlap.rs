//! How a proposed grant relates to those that are in force. Grants add up, which surprises anyone who expects a new
//! one to overwrite the old.

use althing::rules::action::GrantTerms;
use althing::rules::grants::CheckReason;
use althing::{Action, Grant, GrantId, Scope, State, Timestamp};

use crate::SettledState;
use crate::wording::words::ARTIFACT;

/// Returns a warning if the grant narrows nothing, widens an earlier one, revives an ended one, or ends delegations.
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
    // Other weights are another version, not a wider grant.
    let is_wider = |old: &Grant| {
        !terms.scope.is_within(&old.terms.scope)
            && !differs_in_weights_only(&old.terms.scope, &terms.scope)
    };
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
        ends_before_start(terms, at),
        revived(state, terms),
        ended_parent(state, action, at),
        escaped_revocation(state, terms),
        widened.map(|(id, _)| {
            let (short, old) = (id.short(), describe(*id));
            format!("This allows more than the grant {short}, which says: \"{old}\" To keep its limits, renew it instead.")
        }),
        surviving.map(|(id, _)| {
            let (short, old) = (id.short(), describe(*id));
            format!("The grant {short} stays in force unless this one replaces it: \"{old}\"")
        }),
        ended_delegations(state, terms, at),
    ];
    let sentences: Vec<String> = sentences.into_iter().flatten().collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

fn differs_in_weights_only(old: &Scope, new: &Scope) -> bool {
    let mut pairs = old.dimensions().zip(new.dimensions());
    old.dimensions().count() == new.dimensions().count()
        && !old.overlaps(new)
        && pairs.all(|(old, new)| old == new || (old.0 == new.0 && old.0.as_str() == ARTIFACT))
}

fn ends_before_start(terms: &GrantTerms, at: Timestamp) -> Option<String> {
    let end = terms
        .duration_seconds
        .map(|length| at.saturating_add(length));
    (end.or(terms.expires_at)? <= terms.not_before?).then(|| {
        "This would end before it starts, and so allow nothing. A duration runs from the decision.".to_owned()
    })
}

/// A renewal can be open while the grant that it names ends. It then allows again what the group has stopped.
pub(crate) fn revived(state: &State, terms: &GrantTerms) -> Option<String> {
    let is_own = |by| state.grants.get(by).is_some_and(|by| by.terms == *terms);
    let has_ended = |id: &&GrantId| {
        let ended = state.grants.get(**id).and_then(|old| old.ended);
        ended.is_some_and(|(by, _)| !is_own(by))
    };
    let short = terms.replaces.iter().find(has_ended)?.short();
    Some(format!(
        "The grant {short} has already been revoked or replaced. This brings back what it allowed."
    ))
}

fn escaped_revocation(state: &State, terms: &GrantTerms) -> Option<String> {
    let revocation = state.proposals.open().find(|open| {
        let revoked = open
            .content
            .action
            .revokes()
            .and_then(|(_, revoked)| revoked.grant_id);
        revoked.is_some_and(|id| terms.replaces.contains(&id))
    })?;
    let short = revocation.id.short();
    Some(format!(
        "Vote {short} revokes the grant that this replaces. If this passes first, that vote stops nothing."
    ))
}

/// The rules still accept a delegation from one that ended with the revocation of its holder.
fn ended_parent(state: &State, action: &Action, at: Timestamp) -> Option<String> {
    let Action::Delegation { parent, .. } = action else {
        return None;
    };
    SettledState::at_hand(state, state, at).ending(*parent, state.grants.get(*parent)?)?;
    let short = parent.short();
    Some(format!(
        "The grant {short}, which this is delegated from, has ended, so this allows nothing."
    ))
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
