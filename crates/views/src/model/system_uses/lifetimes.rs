//! Finds the grants that may have been live at a time, without reading all that a subject has ever had.

use althing::{GrantId, State, Timestamp};

/// Grants in the order in which they were issued.
#[derive(Debug)]
pub(super) struct Lifetimes(Vec<Lifetime>);

#[derive(Debug)]
struct Lifetime {
    grant: GrantId,
    start: Timestamp,
    end: Timestamp,
    /// The latest end of this grant and of all earlier ones.
    latest_end: Timestamp,
}

impl Lifetimes {
    pub(super) fn of(state: &State, grants: impl Iterator<Item = GrantId>) -> Self {
        let mut lifetimes = Vec::new();
        for (id, grant) in grants.filter_map(|id| Some((id, state.grants.get(id)?))) {
            let ended_at = grant.ended.map_or(Timestamp::MAX, |(_, at)| at);
            let end = ended_at.min(grant.expires_at.unwrap_or(Timestamp::MAX));
            lifetimes.push(Lifetime {
                grant: id,
                start: grant.granted_at,
                end,
                latest_end: end,
            });
        }
        lifetimes.sort_by_key(|lifetime| lifetime.start);

        let mut latest_end = Timestamp::EARLIEST;
        for lifetime in &mut lifetimes {
            latest_end = latest_end.max(lifetime.end);
            lifetime.latest_end = latest_end;
        }
        Self(lifetimes)
    }

    /// The grants that were issued by `at`, and had not ended before it.
    pub(super) fn around(&self, at: Timestamp) -> impl Iterator<Item = GrantId> {
        let issued = self.0.partition_point(|lifetime| lifetime.start <= at);
        self.0[..issued]
            .iter()
            .rev()
            .take_while(move |lifetime| lifetime.latest_end >= at)
            .filter(move |lifetime| lifetime.end >= at)
            .map(|lifetime| lifetime.grant)
    }
}
