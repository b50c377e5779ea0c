//! When an installation may first report on a stop.
//!
//! A Python call takes its lease only after it has begun: a quarter of a second later, or after an outage, in which it
//! may have begun unchecked. So the lack of a lease shows nothing until the package has had its chance to send one.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Stop;
use crate::protocol::clocks::difference;
use althing::{ProposalId, Subject, Timestamp};

/// How long the first report waits for a lease that is on its way.
const DELAY: Duration = Duration::from_secs(1);

/// For how long after a noted yes the package counts as active. A server notes one far more often.
const ACTIVE: Duration = Duration::from_secs(60);

/// A stop that is first seen this long after its date shows that the installation was hung or cut off.
const LATE: Duration = Duration::from_secs(2);

/// How long the first report waits after an outage. The package tries again every five seconds.
const DELAY_AFTER_OUTAGE: Duration = Duration::from_secs(7);

/// For how long before a stop a yes counts if there was an outage, during which none is noted. A service may be quiet.
const ACTIVE_BEFORE_OUTAGE: Duration = Duration::from_secs(7 * 86_400);

/// What an installation knows of the Python package's calls.
pub(crate) struct PythonClients {
    pub(crate) yes_at: Option<Timestamp>,
    pub(crate) server_started_at: Option<Timestamp>,
    /// True if the group expects a server here, and none runs.
    pub(crate) is_server_down: bool,
    /// The subjects of the leases that wait in the package's spool, and that this installation has never had.
    pub(crate) unsent: Vec<Subject>,
}

impl PythonClients {
    /// How much longer a report has to wait. If nobody can tell, that is the time until the next look.
    fn wait(&self, stop: &Stop, seen_at: Timestamp, now: Timestamp) -> Duration {
        if self.unsent.iter().any(|it| stop.target.covers(it)) {
            return DELAY;
        }
        let Some(yes_at) = self.yes_at else {
            return Duration::ZERO;
        };
        let left_of = |delay: Duration, start| delay.saturating_sub(distance(start, now));

        let mut wait = Duration::ZERO;
        if distance(yes_at, seen_at) < ACTIVE {
            wait = left_of(DELAY, seen_at);
        }
        if yes_at > stop.at || distance(yes_at, stop.at) < ACTIVE_BEFORE_OUTAGE {
            if self.is_server_down {
                return DELAY;
            }
            let is_late = seen_at > stop.at && distance(stop.at, seen_at) > LATE;
            for back_at in self
                .server_started_at
                .into_iter()
                .chain(is_late.then_some(seen_at))
            {
                wait = wait.max(left_of(DELAY_AFTER_OUTAGE, back_at));
            }
        }
        wait
    }
}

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
    pub(crate) fn holds_back_any(&self) -> bool {
        self.0.values().any(Option::is_some)
    }

    /// Notes the stops that are new, forgets those that are gone, and holds back those that a lease may still follow.
    /// It asks for `clients` only if a stop has no report yet.
    pub(crate) fn sift(
        &mut self,
        recent: Vec<Stop>,
        clients: impl FnOnce() -> PythonClients,
        now: Timestamp,
    ) -> Reportable {
        let clients = LazyCell::new(clients);
        let known = std::mem::take(&mut self.0);
        let mut reportable = Reportable {
            stops: Vec::new(),
            wait: None,
        };
        for stop in recent {
            let seen_at = known.get(&stop.proposal).copied().unwrap_or(Some(now));
            let wait = seen_at.map(|seen_at| clients.wait(&stop, seen_at, now));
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

/// A clock that was set back must not hold up a report, so its step counts as time that has passed.
fn distance(one: Timestamp, other: Timestamp) -> Duration {
    Duration::from_micros(difference(one, other).unsigned_abs())
}
