//! The local facts at the time of a recorded call.

use std::ops::RangeInclusive;

use super::{Authorizer, Interval};
use crate::authorization::{Fault, LocalDenial};
use crate::values::id::{GrantId, Subject};
use crate::values::time::Timestamp;

impl Interval {
    /// One instant, at which a local denial counts only if it had begun.
    const fn exactly(at: Timestamp) -> Self {
        Self {
            earliest: at,
            latest: at,
            is_present: false,
        }
    }
}

impl Authorizer {
    /// Returns whether blocks, or stops that the ledger lacked, denied a grant here for the whole of a period.
    pub(crate) fn was_stopped_here_during(
        &self,
        grant: GrantId,
        period: RangeInclusive<Timestamp>,
    ) -> bool {
        // A gap between two denials begins where the first one ends.
        let blocks = self.local.lifted_blocks.values().flatten();
        let stops = self.local.past_stops.iter().map(|stop| stop.until);
        let ends = blocks.map(|block| block.end).chain(stops);
        let mut moments = [*period.start(), *period.end()]
            .into_iter()
            .chain(ends.filter(|end| period.contains(end)));
        moments.all(|at| self.was_stopped_here(grant, at))
    }

    fn was_stopped_here(&self, grant: GrantId, at: Timestamp) -> bool {
        let objection = self.objection(grant, None, Interval::exactly(at));
        objection.is_some_and(|(_, denial)| denial != LocalDenial::Unconfirmed)
    }

    /// Returns whether the operator had blocked a subject at `at`, whether or not it had a grant.
    pub(crate) fn had_block(&self, subject: &Subject, at: Timestamp) -> bool {
        self.is_blocked(subject, Interval::exactly(at)) || self.was_blocked(subject, at)
    }

    /// Returns whether the installation was restored, and does not know yet what it has missed.
    pub(crate) fn is_waiting_after_restore(&self) -> bool {
        self.local.has(Fault::Restored)
    }
}
