//! How a replica with a token gives its leases to the server that confirms for it.
//!
//! The replica's models run on while it is cut off, so its silence must expire nothing at the server. It therefore
//! sends its leases without their terms, expires them itself, and sends that as their end.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::node::NodeError;
use crate::node::confirmations::identity::Identity;
use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::StopConfirmer;
use crate::node::timeouts::PEER_TIMEOUT;
use crate::protocol::leases::{Lease, ListedReplica, ReplicaReport, Stop, Stored};
use althing::authorization::Fault;
use althing::internal::side_files::HOST_TOKEN;

/// The maximum number of leases that a server accepts in one request.
const BATCH: usize = 100;

impl StopConfirmer {
    /// Sends the leases, and a report that it enforces `stops`. Adds the leases that the server lacked to
    /// `unsent`, and returns whether another round should follow soon.
    pub(super) fn forward_leases(
        &self,
        stops: &[Stop],
        leases: &[Stored],
        replicas: &[ListedReplica],
        progress: &mut ConfirmationProgress,
        unsent: &mut BTreeSet<Uuid>,
    ) -> Result<bool, NodeError> {
        // A member's installation that lacks its new key must not have its points counted as the host's.
        let is_fleet = progress.key.is_none() || HOST_TOKEN.exists(self.directory.dir());
        if !is_fleet || self.directory.local().has(Fault::Moved) {
            return Ok(false);
        }
        let Some((_, server)) = self.peers.upstream(PEER_TIMEOUT) else {
            return Ok(false);
        };
        let Some(Identity { id, .. }) = Identity::adopt(self.directory.dir(), progress) else {
            return Ok(false);
        };

        let changed = leases
            .iter()
            .filter(|stored| !progress.has_forwarded(stored));
        let due: Vec<_> = changed.flat_map(as_sent).collect();
        unsent.extend(due.iter().map(|lease| lease.id));

        let mut stops = stops.to_vec();
        stops.retain(|stop| !replicas.iter().any(|replica| replica.is_awaited(stop)));
        let report = ReplicaReport {
            id,
            stops: stops
                .iter()
                .map(|stop| (stop.proposal, stop.entry))
                .collect(),
        };

        let send = |batch, report| server.hold(batch, report, self.directory.ledger.now());
        // A request that fails may still have arrived, so no lease is sent until the server replies again.
        if progress.cut_off_at.is_some() {
            send(&[], None)?;
            progress.cut_off_at = None;
        }

        // The report goes with the last batch, because it says that the server has all leases.
        let mut batches = due.chunks(BATCH);
        let last = (batches.next_back().unwrap_or_default(), Some(&report));
        for (batch, report) in batches.map(|batch| (batch, None)).chain([last]) {
            if let Err(error) = send(batch, report) {
                progress.cut_off_at = Some(self.directory.ledger.now());
                return Err(error.into());
            }
        }

        progress.note_forwarded(leases);
        let may_expire = |stored: &Stored| stored.is_lost && stored.lease.term_ms.is_some();
        Ok(!due.is_empty() || leases.iter().any(may_expire))
    }
}

impl ConfirmationProgress {
    /// Returns whether the server has all that there is to say about a lease. That is never true while it is renewed.
    fn has_forwarded(&self, stored: &Stored) -> bool {
        let id = &stored.lease.id;
        match &stored.lease.end {
            Some(end) if stored.is_expired => self.forwarded_expired.get(id) == Some(&end.at),
            Some(_) => self.forwarded.contains(id),
            None => stored.is_lost && self.forwarded_lost.contains(id),
        }
    }

    /// Returns whether the server can do without an ended lease if it gets one that spans it. It needs the end of a
    /// lease that it may hold as open, and those that go into its records.
    pub(super) fn may_withhold(&self, lease: &Lease) -> bool {
        let is_unknown = self.cut_off_at.is_some_and(|at| at < lease.started_at);
        is_unknown && !(lease.is_recorded && lease.notable_end().is_some())
    }

    fn note_forwarded(&mut self, leases: &[Stored]) {
        self.forwarded.clear();
        self.forwarded_lost.clear();
        self.forwarded_expired.clear();
        for stored in leases {
            let id = stored.lease.id;
            match &stored.lease.end {
                Some(end) if stored.is_expired => _ = self.forwarded_expired.insert(id, end.at),
                Some(_) => _ = self.forwarded.insert(id),
                None if stored.is_lost => _ = self.forwarded_lost.insert(id),
                None => {}
            }
        }
    }
}

/// The messages that bring the server's copy of a lease up to date.
fn as_sent(stored: &Stored) -> Vec<Lease> {
    let lease = Lease {
        term_ms: None,
        ..stored.lease.clone()
    };
    if !stored.is_expired {
        return vec![lease];
    }
    // The lease may have expired before, and a server keeps the first end unless a renewal comes in between.
    let renewal = Lease {
        end: None,
        ..lease.clone()
    };
    vec![renewal, lease]
}
