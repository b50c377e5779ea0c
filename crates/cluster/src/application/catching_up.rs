//! Decides when a node that has just started may propose and vote. The node can't tell whether it was restored from a
//! snapshot, so it waits at every start.

use std::time::{Duration, Instant};

/// How long to wait for a decision that a peer claims to have. Claims are unverified, and anyone who can reach the port
/// can make one.
const TIMEOUT: Duration = Duration::from_secs(10);

/// What a node has heard since it started.
#[derive(Debug, Clone, Copy)]
pub(super) struct PeerProgress {
    /// The nodes that sent signed heartbeats, including this one, form a quorum.
    pub(super) has_quorum: bool,
    /// The number of other nodes that are running, and so should claim a height.
    pub(super) expected: usize,
    /// The number of peers that have claimed a height.
    pub(super) reporting: usize,
    /// The number of reporting peers that substitutes for a quorum of heartbeats. Nodes of 0.1.0 send no heartbeats,
    /// and a node with a wrong clock refuses them.
    pub(super) enough_reporting: usize,
    /// A peer claims to have decided this node's next height.
    pub(super) is_behind: bool,
}

#[derive(Debug, Default)]
pub(super) struct CatchingUp {
    /// Since when the node has been in touch with enough peers, and has had nothing to fetch from them.
    quiet_since: Option<Instant>,
}

impl CatchingUp {
    /// Restarts the timeout, because the node has just fetched a decision from its peers.
    pub(super) const fn note_progress(&mut self) {
        self.quiet_since = None;
    }

    pub(super) fn is_over(&mut self, heard: PeerProgress, now: Instant) -> bool {
        if heard.has_quorum && heard.reporting >= heard.expected && !heard.is_behind {
            return true;
        }
        if !heard.has_quorum && heard.reporting < heard.enough_reporting {
            self.quiet_since = None;
            return false;
        }
        now - *self.quiet_since.get_or_insert(now) >= TIMEOUT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn heard(has_quorum: bool, reporting: usize, is_behind: bool) -> PeerProgress {
        PeerProgress {
            has_quorum,
            expected: 2,
            reporting,
            enough_reporting: 2,
            is_behind,
        }
    }

    #[test]
    fn a_node_waits_for_a_quorum_and_an_unproven_height_times_out() {
        let start = Instant::now();
        // Whether the wait is over at once, and after the timeout.
        for (heard, expected) in [
            (heard(true, 2, false), [true, true]),
            (heard(true, 1, false), [false, true]),
            (heard(true, 2, true), [false, true]),
            (heard(false, 2, false), [false, true]),
            (heard(false, 1, false), [false, false]),
        ] {
            let mut wait = CatchingUp::default();
            let found = [start, start + TIMEOUT].map(|now| wait.is_over(heard, now));
            assert_eq!(found, expected, "{heard:?}");
        }
    }

    #[test]
    fn a_node_waits_as_long_as_it_fetches_decisions() {
        let (mut wait, start) = (CatchingUp::default(), Instant::now());
        for step in 0..5 {
            assert!(!wait.is_over(heard(true, 2, true), start + TIMEOUT * step));
            wait.note_progress();
        }
    }
}
