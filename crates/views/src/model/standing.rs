//! The library's standings, in the categories that lists and charts show. Nothing is decided here.

use super::inventory::Status;
use crate::uses::DayStanding;
use althing::authorization::{GrantStanding, LocalDenial, Permission, Standings};
use althing::rules::grants::CheckReason;
use althing::{GrantKind, Subject, Timestamp};

/// The kinds that a subject can be asked about. Delegations count as an agent's grants.
pub(crate) const KINDS: [GrantKind; 2] = [GrantKind::Model, GrantKind::Agent];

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
