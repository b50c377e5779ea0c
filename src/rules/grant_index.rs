//! The grants of one subject, indexed by when they end, so that a check skips expired and revoked grants.
//!
//! A *position* is a grant's index among all grants, in the order in which they were issued.

use super::grants::Grant;
use super::paging::shared_map::SharedMap;
use super::paging::stored::stored_fields;
use crate::values::id::GrantId;
use crate::values::time::Timestamp;

/// Later than any timestamp, in microseconds.
const NEVER: u64 = u64::MAX;

/// Maps a grant's end, in microseconds, and its position to the time when it was issued.
type ByEnd = SharedMap<(u64, usize), Timestamp>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct GrantIndex {
    /// Every grant the subject ever had, oldest first.
    pub(super) ids: Vec<GrantId>,
    /// The number of grants that were neither revoked nor replaced.
    pub(super) standing: usize,
    /// By the time of revocation or replacement, which is [`NEVER`] if there was none.
    by_revocation: ByEnd,
    /// By expiry or revocation, whichever comes first.
    by_end: ByEnd,
}

stored_fields! {
    GrantIndex { ids, standing, by_revocation, by_end }
}

pub(super) fn expiry(grant: &Grant) -> u64 {
    grant.expires_at.map_or(NEVER, Timestamp::as_micros)
}

/// The positions of the grants that were issued by `at` and end after it.
fn spanning(grants: &ByEnd, at: Timestamp) -> impl Iterator<Item = usize> {
    grants
        .iter()
        .rev()
        .take_while(move |((end, _), _)| *end > at.as_micros())
        .filter(move |(_, granted_at)| **granted_at <= at)
        .map(|((_, position), _)| *position)
}

impl GrantIndex {
    pub(super) fn add(&mut self, id: GrantId, position: usize, grant: &Grant) {
        self.ids.push(id);
        self.standing += 1;
        self.by_revocation
            .insert((NEVER, position), grant.granted_at);
        self.by_end
            .insert((expiry(grant), position), grant.granted_at);
    }

    pub(super) fn revoke(&mut self, position: usize, grant: &Grant, at: Timestamp) {
        self.standing -= 1;
        for (grants, end) in [
            (&mut self.by_revocation, NEVER),
            (&mut self.by_end, expiry(grant)),
        ] {
            grants.remove(&(end, position));
            grants.insert((end.min(at.as_micros()), position), grant.granted_at);
        }
    }

    /// The positions of the grants that were neither revoked nor replaced, oldest first.
    pub(super) fn standing(&self) -> impl Iterator<Item = usize> {
        let grants = self.by_revocation.after((NEVER - 1, usize::MAX));
        grants.map(|((_, position), _)| *position)
    }

    /// The positions of the grants that are neither expired nor revoked at `at`.
    pub(super) fn live(&self, at: Timestamp) -> impl Iterator<Item = usize> {
        spanning(&self.by_end, at)
    }

    /// The position of the newest grant that is not revoked at `at`.
    pub(super) fn newest_unrevoked(&self, at: Timestamp) -> Option<usize> {
        spanning(&self.by_revocation, at).max()
    }
}
