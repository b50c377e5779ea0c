//! Sentences about what a stop leaves of a system's versions.

use super::names::Names;
use super::words::listed;
use crate::SettledState;
use crate::model::switch_off::leaves_only_other_uses;
use crate::model::system_uses::Use;
use crate::model::versions::{Row, Version, Versions};
use althing::{Action, Grant, GrantId, ProposalId, State};

/// The one grant that an action revokes.
pub fn revoked_grant<'a>(state: &'a State, action: &Action) -> Option<(GrantId, &'a Grant)> {
    let id = action.revokes()?.1.grant_id?;
    Some((id, state.grants.get(id)?))
}

/// As [`revoked_grant`], if that grant is for a version.
pub fn revoked_version<'a>(state: &'a State, action: &Action) -> Option<(GrantId, &'a Grant)> {
    revoked_grant(state, action).filter(|(_, grant)| Version::of(&grant.terms.scope).is_stated())
}

/// Says which live rows still allow a version that has ended, or a grant that was revoked.
pub fn still_allowed(names: &Names<'_>, versions: &Versions<'_>, row: &Row<'_>) -> Option<String> {
    let is_revoked = names.state().grants.revoked_by(row.id).is_some();
    if row.is_live() || !(is_revoked || row.version.is_stated()) {
        return None;
    }
    overlaps(names, row.grant, versions.live().map(|other| other.id))
}

/// Says which of `others` still allow what an ended grant did. `None` if none overlaps it.
fn overlaps(
    names: &Names<'_>,
    ended: &Grant,
    others: impl IntoIterator<Item = GrantId>,
) -> Option<String> {
    let scope = &ended.terms.scope;
    let mut ways = Vec::new();
    for id in others {
        let other = &names.state().grants.get(id)?.terms.scope;
        // A grant for files allows no program that a grant without files did, because that states none.
        let needs_files = Version::of(other).has_files() && !Version::of(scope).has_files();
        if needs_files || !other.overlaps(scope) {
            continue;
        }
        let mut way = format!("under {}", names.the_grant(id));
        if Version::of(scope).has_files() && !Version::of(other).has_files() {
            way += ", if its program states no files";
        }
        ways.push(way);
    }
    Some(format!("It can still run {}.", listed(ways.into_iter())?))
}

/// What the `allowed` grants mean for something that was stopped. `only` is the use that the reader is looking at.
pub fn after_stop(
    state: &SettledState<'_>,
    names: &Names<'_>,
    stop: ProposalId,
    allowed: &[GrantId],
    only: Option<&Use>,
) -> Option<String> {
    if allowed.is_empty() {
        return None;
    }
    let are_other_uses = match only {
        Some(own) => !allowed.iter().any(|id| own.grants.contains(id)),
        None => leaves_only_other_uses(state, names, stop, allowed),
    };
    if are_other_uses {
        return Some("The group now allows another use of it.".to_owned());
    }

    let action = state.proposals.get(stop).map(|vote| &vote.content.action);
    if let Some((_, revoked)) = action.and_then(|action| revoked_grant(state, action)) {
        return overlaps(names, revoked, allowed.iter().copied());
    }
    if matches!(action, Some(Action::EmergencyFreeze { .. })) {
        return Some("That freeze has ended.".to_owned());
    }
    let extents = allowed
        .iter()
        .filter_map(|id| Some(names.extent(*id, &state.grants.get(*id)?.terms.scope)));
    Some(format!("The group now allows it {}.", listed(extents)?))
}
