//! Counts the enforcement points that each recent stop applies to, for the installation's reports.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use crate::node::NodeError;
use crate::node::confirmations::identity::Original;
use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::StopConfirmer;
use crate::protocol::leases::{ListedReplica, SILENT_REPLICA, Start, Stop, Stored};
use crate::store::leases::MAX_LEASES;
use althing::State;
use althing::authorization::Authorizer;
use althing::internal::confirmation::PointCount;

impl StopConfirmer {
    /// Counts the leases for each stop, and signs the confirmations. Adds the counted leases to `kept`, and
    /// returns whether any of them is still running.
    pub(super) fn confirm_stops(
        &self,
        authorizer: &Authorizer,
        stops: &[Stop],
        leases: &[Stored],
        replicas: &[ListedReplica],
        progress: &mut ConfirmationProgress,
        kept: &mut BTreeSet<Uuid>,
    ) -> Result<bool, NodeError> {
        if progress.is_off {
            return Ok(false);
        }
        if self.directory.is_cache {
            self.enrol_database(&authorizer.view().state, progress)?;
        }

        // If the directory has passed to another member, skip the earlier stops, or one process would count for both
        // members.
        if let Some(former) = progress.member
            && self
                .directory
                .own_member(authorizer.state())
                .is_some_and(|member| member != former)
        {
            progress.since = authorizer.state().entries;
        }

        let stops = progress.confirmable(stops);
        let mut starts = BTreeMap::new();
        let mut offset = None;
        let mut counts = Vec::new();
        let mut is_unfinished = false;
        for stop in &stops {
            let counted = |start| stop.leases_among(leases, start, authorizer);
            let start = progress
                .start_of(stop.proposal, stop.at)
                .unwrap_or_else(|| {
                    // A clock that is slow by minutes puts work after the stop long before it.
                    let assumed = stop.start(None).seen_at(self.directory.now());
                    let may_matter = assumed.is_misdated || !counted(assumed).is_empty();
                    let needs_clock = stop.entry.is_some() && may_matter;
                    let measure = || *offset.get_or_insert_with(|| self.peers.clock_offset());
                    stop.start(needs_clock.then(measure).flatten())
                        .seen_at(self.directory.now())
                });

            if start.is_measured || start.is_misdated {
                starts.insert(stop.proposal, (stop.at, start));
            }
            let counted = counted(start);
            kept.extend(counted.iter().map(|stored| stored.lease.id));
            is_unfinished |= counted.iter().any(|stored| stored.lease.end.is_none());

            let mut count = stop.count(&counted, start, authorizer);
            count_replicas(&mut count, stop, start, replicas, authorizer.state());
            counts.push(count);
        }
        progress.starts = starts;

        // A server may get its first lease while it is cut off from its peers, so it enrols in advance.
        let must_enrol = self.directory.server.get().is_some()
            || leases.iter().any(|stored| stored.lease.end.is_none());
        let has_work = must_enrol
            || progress.key.is_some()
            || progress.original == Original::Gone
            || !stops.is_empty()
            || !leases.is_empty();
        // At the limit, some leases may have been refused, so a count could be too low.
        let signer = (has_work && leases.len() < MAX_LEASES)
            .then(|| self.signer(&authorizer.view().state, progress));
        let Some(mut signer) = signer.flatten() else {
            return Ok(false);
        };
        signer.report_all(&stops, counts, must_enrol, authorizer, progress)?;
        Ok(is_unfinished)
    }
}

/// Adds the replicas that have not reported on a stop to its count. It is unknown what a retired replica was running,
/// so it counts as one point.
fn count_replicas(
    count: &mut PointCount,
    stop: &Stop,
    start: Start,
    replicas: &[ListedReplica],
    state: &State,
) {
    let decided_at = if start.is_misdated { start.at } else { stop.at };
    for replica in replicas
        .iter()
        .filter(|replica| replica.has_missed(stop, decided_at))
    {
        if let Some(at) = replica.retired_at {
            count.running += 1;
            stop.count_retired(count, 1, at, state);
        } else {
            count.others.insert(SILENT_REPLICA);
        }
    }
}
