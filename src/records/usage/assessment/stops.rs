//! When a grant stopped allowing a call: by a freeze, a revocation, or a replacement that does not cover the call.

use super::call::Call;
use crate::authorization::RevokedAgents;
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::values::id::GrantId;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// The date of the earliest stop that is in force for a grant at `at`. Without a context, no replacement is a stop.
pub(super) fn in_force(
    state: &State,
    grant: GrantId,
    context: Option<&Context>,
    at: Timestamp,
) -> Option<Timestamp> {
    if state.grants.get(grant)?.granted_at > at {
        return None;
    }
    let mut dates = Vec::from_iter(end_of(state, grant, context).filter(|end| *end <= at));
    for (target, freeze) in state.grants.freezes(at) {
        let mut holders = state.grants.lineage(grant);
        if holders.any(|holder| target.covers(&holder.terms.subject)) {
            dates.push(freeze.from);
        }
    }
    dates.into_iter().min()
}

/// The date of the first stop after a call that `grant` allowed.
pub(super) fn next(call: &Call<'_>, mut grant: GrantId) -> Option<Timestamp> {
    let mut from = call.at;
    loop {
        let end = end_of(call.state, grant, Some(call.context)).filter(|end| *end > from);
        let stop = end
            .into_iter()
            .chain(next_freeze(call.state, grant, from))
            .min()?;

        // Another grant may go on allowing such calls.
        let verdict = call.verdict_at(stop);
        match verdict.grant {
            Some(other) if verdict.is_allowed() => grant = other,
            _ => return Some(stop),
        }
        from = stop;
    }
}

fn next_freeze(state: &State, grant: GrantId, from: Timestamp) -> Option<Timestamp> {
    let starts = state.grants.lineage(grant).filter_map(|holder| {
        let subject = &holder.terms.subject;
        let mut changes = state.grants.freeze_changes(subject, from);
        changes.sort_unstable();
        let mut later = changes.into_iter().filter(|at| *at > from);
        later.find(|at| state.grants.is_frozen(subject, *at))
    });
    starts.min()
}

/// When a decision ended a grant, or the last of the replacements that carried it on.
fn end_of(state: &State, mut id: GrantId, context: Option<&Context>) -> Option<Timestamp> {
    while let Some(successor) = successor(state, id, context) {
        id = successor;
    }

    let lineage = state.grants.lineage(id);
    let mut ends = Vec::from_iter(lineage.filter_map(|grant| grant.ended));
    if state.grants.get(id)?.parent.is_some() {
        ends.extend(RevokedAgents::of(state).ending(id, state));
    }
    ends.into_iter().map(|(_, at)| at).min()
}

/// The grant that replaced `id`, if it allows the same calls without a gap.
pub(super) fn successor(state: &State, id: GrantId, context: Option<&Context>) -> Option<GrantId> {
    let grant = state.grants.get(id)?;
    let (by, at) = grant.ended?;
    let next = state.grants.get(by)?;
    let carries_on = next.terms.subject == grant.terms.subject
        && next.state(at) != CheckReason::NotYetValid
        && context.is_none_or(|context| next.terms.scope.admits(context));
    carries_on.then_some(by)
}
