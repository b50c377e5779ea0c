//! How a replica with a token gives its leases to the server that confirms for it.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::{ConfirmationProgress, Identity};
use crate::error::CopyError;
use crate::node::gossip::TIMEOUT;
use crate::node::{Node, NodeError};
use crate::protocol::leases::{ListedReplica, ReplicaReport, Stop, Stored};
use althing::authorization::{Authorizer, Fault};
use althing::side_files::{HOST_TOKEN, LEASES};

/// The maximum number of leases that a server accepts in one request.
const BATCH: usize = 100;

impl Node {
    /// Sends the leases, and a report of the stops that are known here. Returns whether another round should follow
    /// soon.
    pub(super) fn forward_leases(
        &self,
        authorizer: &Authorizer,
        leases: &[Stored],
        replicas: &[ListedReplica],
        progress: &mut ConfirmationProgress,
        kept: &mut BTreeSet<Uuid>,
    ) -> Result<bool, NodeError> {
        // A member's installation that lacks its new key must not have its points counted as the host's.
        let is_fleet = progress.key.is_none() || HOST_TOKEN.exists(self.dir());
        // A replica that has never had a lease may be an auditor's, and the member should not wait for its reports.
        if !is_fleet || !LEASES.exists(self.dir()) || self.local().has(Fault::Moved) {
            return Ok(false);
        }
        let Some((_, server)) = self.upstream(TIMEOUT) else {
            return Ok(false);
        };
        let Some(Identity { id, .. }) = Identity::adopt(self.dir(), progress) else {
            return Ok(false);
        };

        let is_due = |stored: &&Stored| match stored.lease.end {
            Some(_) => !progress.forwarded.contains(&stored.lease.id),
            None => !stored.is_lost || !progress.forwarded_lost.contains(&stored.lease.id),
        };
        let due: Vec<_> = leases
            .iter()
            .filter(is_due)
            .map(|stored| stored.lease.clone())
            .collect();
        kept.extend(due.iter().map(|lease| lease.id));

        let mut stops = Stop::recent(authorizer);
        stops.retain(|stop| !replicas.iter().any(|replica| replica.is_awaited(stop)));
        let report = ReplicaReport {
            id,
            stops: stops
                .iter()
                .map(|stop| (stop.proposal, stop.entry))
                .collect(),
        };

        // The report goes with the last batch, because it says that the server has all leases.
        let mut batches = due.chunks(BATCH);
        let last = (batches.next_back().unwrap_or_default(), Some(&report));
        for (batch, report) in batches.map(|batch| (batch, None)).chain([last]) {
            match server.hold(batch, report, self.ledger.now()) {
                // An earlier release confirms nothing, so it needs no leases.
                Err(error) if !error.is_unknown_route() => {
                    return Err(CopyError::Host(error).into());
                }
                _ => {}
            }
        }

        let ids = |is_meant: fn(&&Stored) -> bool| {
            leases
                .iter()
                .filter(is_meant)
                .map(|stored| stored.lease.id)
                .collect()
        };
        progress.forwarded = ids(|stored| stored.lease.end.is_some());
        progress.forwarded_lost = ids(|stored| stored.is_lost);
        Ok(!due.is_empty())
    }
}
