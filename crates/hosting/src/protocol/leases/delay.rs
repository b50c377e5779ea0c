//! When an installation may first report on a stop.
//!
//! The Python package sends a call's lease a quarter of a second after its yes, so that quick calls need none. A report
//! within that time could say that nothing runs while a slow call has just begun. After an outage, the package
//! sends the leases of the calls that began unchecked only with its next attempt.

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

/// A stop that is first seen this long after its date shows that the installation was down or cut off.
const LATE: Duration = Duration::from_secs(2);

/// How long the first report then waits. The package tries again every five seconds.
const DELAY_AFTER_OUTAGE: Duration = Duration::from_secs(7);

/// For how long before such a stop a yes counts. No yes is noted during an outage, and a service may be quiet.
const ACTIVE_BEFORE_OUTAGE: Duration = Duration::from_secs(7 * 86_400);

/// When this installation first saw each recent stop; `None` once it no longer holds back its report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FirstSeen(BTreeMap<ProposalId, Option<Timestamp>>);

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
        let known = std::mem::take(&mut self.0);
        let mut reportable = Reportable {
            stops: Vec::new(),
            wait: None,
        };
        for stop in recent {
            let seen_at = known.get(&stop.proposal).copied().unwrap_or(Some(now));
            let wait = seen_at.zip(python_yes_at).map(|(seen_at, yes_at)| {
                delay(stop.at, seen_at, yes_at).saturating_sub(distance(seen_at, now))
            });
            if wait.is_some_and(|wait| !wait.is_zero()) {
                self.0.insert(stop.proposal, seen_at);
                reportable.wait = reportable.wait.max(wait);
            } else {
                self.0.insert(stop.proposal, None);
                reportable.stops.push(stop);
            }
        }
        reportable
    }
}

fn delay(stop_at: Timestamp, seen_at: Timestamp, yes_at: Timestamp) -> Duration {
    let is_late = seen_at > stop_at && distance(stop_at, seen_at) > LATE;
    if is_late && (yes_at > stop_at || distance(yes_at, stop_at) < ACTIVE_BEFORE_OUTAGE) {
        DELAY_AFTER_OUTAGE
    } else if distance(yes_at, seen_at) < ACTIVE {
        DELAY
    } else {
        Duration::ZERO
    }
}

/// A clock that was set back must not hold up a report, so its step counts as time that has passed.
fn distance(one: Timestamp, other: Timestamp) -> Duration {
    Duration::from_micros(difference(one, other).unsigned_abs())
}
