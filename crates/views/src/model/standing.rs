//! The library's standings, in the categories that lists and charts show. Nothing is decided here.

use super::inventory::Status;
use crate::uses::DayStanding;
use althing::authorization::{GrantStanding, LocalDenial, Permission, Standings};
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{Action, Grant, GrantId, GrantKind, Scope, State, Subject, Timestamp};

/// The kinds that a subject can be asked about. Delegations count as an agent's grants.
pub(crate) const KINDS: [GrantKind; 2] = [GrantKind::Model, GrantKind::Agent];

/// The scope key of a model's weights.
pub(crate) const ARTIFACT: &str = "artifact";

/// Whether `wide` allows everything that `narrow` does. A scope without weights denies a check that names any.
pub(crate) fn covers(wide: &Scope, narrow: &Scope) -> bool {
    let names_weights = |scope: &Scope| scope.dimensions().any(|(key, _)| key.as_str() == ARTIFACT);
    narrow.is_within(wide) && names_weights(wide) == names_weights(narrow)
}

/// A subject's grants that have not ended, of any kind, because a freeze or a block names no kind.
pub(crate) fn live_grants(
    standings: &Standings<'_>,
    subject: &Subject,
    at: Timestamp,
) -> Vec<GrantStanding> {
    KINDS
        .into_iter()
        .flat_map(|kind| standings.live_grants(kind, subject, at))
        .collect()
}

/// When a grant expires. A delegation does so with its parent at the latest.
pub fn end_of(state: &State, grant: &Grant) -> Option<Timestamp> {
    let parents = grant.parent.into_iter();
    let parents = parents.flat_map(|parent| state.grants.lineage(parent));
    parents.chain([grant]).filter_map(|it| it.expires_at).min()
}

/// A proposed delegation's parent and its expiry, if that comes before the end in the delegation's own terms.
pub(crate) fn end_through_parent(
    state: &State,
    action: &Action,
    vote: Option<&ProposalState>,
) -> Option<(GrantId, Timestamp)> {
    let Action::Delegation { parent, terms } = action else {
        return None;
    };
    let parent_end = end_of(state, state.grants.get(*parent)?)?;

    let decided_at = vote.and_then(|vote| vote.ended.as_ref());
    let decided_at = decided_at.map_or(state.now, |end| end.at);
    let by_duration = terms
        .duration_seconds
        .map(|it| decided_at.saturating_add(it));
    let own_end = terms.expires_at.or(by_duration);
    own_end
        .is_none_or(|own_end| parent_end < own_end)
        .then_some((*parent, parent_end))
}

impl From<&GrantStanding> for Status {
    fn from(standing: &GrantStanding) -> Self {
        let local = standing.local_denial().and_then(|cause| cause.local);
        match (standing.permission, local, standing.reason()) {
            (Permission::Allowed, ..) => Self::Approved,
            (Permission::Unavailable, ..) => Self::Unknown,
            (_, Some(LocalDenial::Blocked), _) => Self::Blocked,
            (.., CheckReason::Frozen) => Self::Frozen,
            (.., CheckReason::NotYetValid) => Self::Scheduled,
            (.., CheckReason::ParentNotLive) => Self::Suspended,
            (.., CheckReason::Expired) => Self::Expired,
            (.., CheckReason::Revoked) => Self::Revoked,
            _ => Self::Unknown,
        }
    }
}

/// How a chart colours a time at which a subject has these grants.
pub(crate) fn charted(grants: impl IntoIterator<Item = GrantStanding>) -> DayStanding {
    match grants.into_iter().map(|grant| Status::from(&grant)).min() {
        Some(Status::Approved) => DayStanding::Authorized,
        Some(Status::Blocked | Status::Frozen) => DayStanding::Frozen,
        _ => DayStanding::None,
    }
}
