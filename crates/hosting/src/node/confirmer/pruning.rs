//! Removes the ended leases that no stop can apply to any more, and merges those that have to wait for the host.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use crate::node::NodeError;
use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::StopConfirmer;
use crate::protocol::leases::{Lease, LeaseEnd, Merger, Stop, Stored, Work};
use crate::store::leases;
use althing::Seconds;
use althing::authorization::Authorizer;

/// How long an ended lease is kept as it is, in case a stop for it is still on its way, in seconds. It exceeds the clock
/// tolerance.
const RETENTION: u64 = 120;

impl StopConfirmer {
    /// Removes the leases that ended well before the ledger was last known to be complete, except those that say what
    /// has run here recently, or what is down. Those in `kept` stay as they are, and a server lacks those in `unsent`.
    pub(super) fn prune(
        &self,
        authorizer: &Authorizer,
        leases: &[Stored],
        kept: &BTreeSet<Uuid>,
        unsent: &BTreeSet<Uuid>,
        progress: &mut ConfirmationProgress,
    ) -> Result<(), NodeError> {
        if leases.iter().all(|stored| stored.lease.end.is_none()) {
            return Ok(());
        }
        let lag = authorizer.health().host_age().map_or(0, Seconds::get);
        let has_ended_for = |lease: &Lease, seconds| {
            let time = Seconds::new(seconds).unwrap_or(Seconds::DAY);
            let is_old = |end: &LeaseEnd| end.at.saturating_add(time) < authorizer.now();
            lease.end.as_ref().is_some_and(is_old)
        };

        let evidence = Work::to_keep(leases, authorizer).into_iter();
        let evidence = BTreeMap::from_iter(evidence.map(|found| (found.0.lease.id, found)));
        let mut removed = Vec::new();
        let mut waiting_for_host = Vec::new();
        let mut waiting_for_server = Vec::new();
        for Stored { lease, notes, .. } in leases {
            let is_kept = kept.contains(&lease.id);
            let is_unsent = unsent.contains(&lease.id);
            let is_past =
                has_ended_for(lease, lag.saturating_add(RETENTION)) && !is_kept && !is_unsent;
            match evidence.get(&lease.id) {
                Some((work, true)) if !is_past => {
                    leases::resolve(self.directory.dir(), work.lease.id)?
                }
                Some((work, is_followed)) if is_past && (!notes.is_past || *is_followed) => {
                    leases::keep_as_past(self.directory.dir(), &work.lease, *is_followed)?;
                }
                Some(_) => {}
                None if is_past => removed.push(lease),
                None if is_kept || notes.is_past || !has_ended_for(lease, RETENTION) => {}
                None if !is_unsent => waiting_for_host.push(lease),
                None if progress.may_withhold(lease) => waiting_for_server.push(lease),
                None => {}
            }

            let is_lasting = is_kept || evidence.contains_key(&lease.id);
            if is_lasting && has_ended_for(lease, RETENTION) {
                let named = lease.with_named_context(authorizer.state());
                if named.context != lease.context {
                    leases::replace_context(self.directory.dir(), &named)?;
                }
            }
        }

        let stops = Stop::recent(authorizer);
        // The two are merged separately, so that a server is not sent what it already has.
        for waiting in [waiting_for_host, waiting_for_server] {
            for Merger { parts, merged } in Merger::among(&waiting, &stops, Uuid::new_v4) {
                leases::store_merged(self.directory.dir(), &merged)?;
                if parts.iter().all(|it| progress.forwarded.contains(&it.id)) {
                    progress.forwarded.insert(merged.id);
                }
                removed.extend(parts);
            }
        }

        // The lease that stays has to know the first use before the earlier ones go.
        let grants = BTreeSet::from_iter(removed.iter().map(|lease| lease.grant));
        for (work, _) in evidence
            .values()
            .filter(|(it, _)| grants.contains(&it.lease.grant))
        {
            if let Some(sighting) = &work.sighting {
                leases::note_first_use(self.directory.dir(), work.lease.id, sighting.since)?;
            }
        }
        for lease in removed {
            leases::remove(self.directory.dir(), lease.id)?;
            progress.forwarded.remove(&lease.id);
        }
        Ok(())
    }
}
