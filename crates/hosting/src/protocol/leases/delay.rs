//! When an installation may first report on a stop.
//!
//! The Python package sends a call's lease a quarter of a second after its yes, so that quick calls need none. A report
//! within that time could say that nothing runs while a slow call has just begun.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::count::Stop;
use crate::protocol::clocks::difference;
use althing::{ProposalId, Timestamp};

/// How long the first report waits for the leases of calls that were allowed just before the stop.
const DELAY: Duration = Duration::from_secs(1);

/// For how long after a noted yes the package counts as active. A server notes one far more often.
const ACTIVE: Duration = Duration::from_secs(60);

/// When this installation first saw each recent stop.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FirstSeen(BTreeMap<ProposalId, Timestamp>);

/// The recent stops that may be reported on now.
pub(crate) struct Reportable {
    pub(crate) stops: Vec<Stop>,
    /// The time until the others may be too.
    pub(crate) wait: Option<Duration>,
}

impl FirstSeen {
    /// Notes the stops that are new, forgets those that are gone, and holds back those that a lease may still follow.
    pub(crate) fn sift(
        &mut self,
        recent: Vec<Stop>,
        python_yes_at: Option<Timestamp>,
        now: Timestamp,
    ) -> Reportable {
        let is_active = python_yes_at.is_some_and(|at| distance(at, now) < ACTIVE);
        let known = std::mem::take(&mut self.0);
        let mut reportable = Reportable {
            stops: Vec::new(),
            wait: None,
        };
        for stop in recent {
            let seen_at = known.get(&stop.proposal).copied().unwrap_or(now);
            self.0.insert(stop.proposal, seen_at);

            let wait = DELAY.saturating_sub(distance(seen_at, now));
            if is_active && !wait.is_zero() {
                reportable.wait = reportable.wait.max(Some(wait));
            } else {
                reportable.stops.push(stop);
            }
        }
        reportable
    }
}

/// A clock that was set back must not hold up a report, so its step counts as time that has passed.
fn distance(one: Timestamp, other: Timestamp) -> Duration {
    Duration::from_micros(difference(one, other).unsigned_abs())
}
