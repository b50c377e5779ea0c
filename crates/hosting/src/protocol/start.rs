//! How long a host that has just started waits for its replicas.
//!
//! It may have been restored from a backup, and its replicas may hold ballots that were signed during its outage.

use std::collections::BTreeSet;

use althing::{Seconds, Timestamp};

/// For how many seconds a starting host writes nothing. Replicas that are ahead retry at least every two seconds.
const GRACE: u64 = 3;

/// For how many seconds at most a starting host waits for ballots before it records a deadline that has passed.
const COLLECTING: u64 = 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Nothing is written.
    Grace,
    /// A deadline has passed. The host keeps what it is sent, and neither writes nor signs a later head.
    Collecting,
    /// The host records what people send it, but no anchors and no deadlines.
    Gathering,
    Running,
}

#[derive(Debug)]
pub(crate) struct Start {
    pub(crate) at: Timestamp,
    /// The known replicas that may be ahead of this host.
    pub(crate) unreported: BTreeSet<String>,
    /// The known members that may hold ballots.
    pub(crate) undelivered: BTreeSet<String>,
}

impl Start {
    pub(crate) fn phase(&self, is_overdue: bool, now: Timestamp) -> Phase {
        // A clock that is set back must not prolong the wait.
        let elapsed = self.at.as_micros().abs_diff(now.as_micros()) / 1_000_000;
        if is_overdue && (elapsed < GRACE || elapsed < COLLECTING && !self.undelivered.is_empty()) {
            Phase::Collecting
        } else if elapsed < GRACE {
            Phase::Grace
        } else if elapsed < Seconds::DAY.get() && !self.unreported.is_empty() {
            Phase::Gathering
        } else {
            Phase::Running
        }
    }

    /// Returns whether the phase is `Running` from now on, even if a deadline passes.
    pub(crate) fn is_over(&self, now: Timestamp) -> bool {
        self.phase(true, now) == Phase::Running
    }
}

#[cfg(test)]
mod tests {
    use super::Phase::{Collecting, Gathering, Grace, Running};
    use super::*;

    #[test]
    fn each_wait_ends_with_the_reports_or_its_limit() {
        let at = Timestamp::from_micros(1 << 50).unwrap();
        let replicas = |count| (0..count).map(|number: u8| number.to_string()).collect();

        // Seconds since the start, unreported and undelivered replicas; the phase without and with a passed deadline.
        for (seconds, unreported, undelivered, expected) in [
            (2, 0, 0, [Grace, Collecting]),
            (3, 0, 0, [Running, Running]),
            (3, 1, 0, [Gathering, Gathering]),
            (59, 0, 1, [Running, Collecting]),
            (60, 1, 1, [Gathering, Gathering]),
            (86_399, 1, 1, [Gathering, Gathering]),
            (86_400, 1, 1, [Running, Running]),
        ] {
            let start = Start {
                at,
                unreported: replicas(unreported),
                undelivered: replicas(undelivered),
            };
            let now = at.saturating_add(Seconds::new(seconds).unwrap());
            assert_eq!(
                [false, true].map(|is_overdue| start.phase(is_overdue, now)),
                expected,
                "{seconds}"
            );
        }
    }
}
