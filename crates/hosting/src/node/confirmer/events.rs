//! Puts the starts, sightings and ends of leases, and the signed confirmations, into the records.

use std::io;

use uuid::Uuid;

use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::StopConfirmer;
use crate::node::{EnforcementPoints, NodeError};
use crate::protocol::leases::{Point, Stored};
use crate::store::leases;
use althing::internal::side_files::LEASES;
use althing::{Records, State};

/// Queues the events that are new, and returns the ids of the leases that had not ended before.
pub(super) fn queue_events(
    leases: &[Stored],
    state: &State,
    progress: &mut ConfirmationProgress,
) -> Vec<Uuid> {
    let mut queued = Vec::new();
    for stored in leases.iter().filter(|stored| stored.lease.is_recorded) {
        let lease = &stored.lease;
        // Most calls and streams have no event, and noting them would cost four fsyncs each.
        let has_events = lease.point == Point::Run || lease.notable_end().is_some();
        if !has_events && !progress.recorded.contains_key(&lease.id) {
            continue;
        }
        let had_ended = progress.recorded.insert(lease.id, lease.end.is_some());
        if had_ended.is_none() {
            progress.unrecorded.extend(lease.start_event(state));
        }
        let last_recorded = progress.sighted.get(&lease.id).unwrap_or(&lease.started_at);
        if let Some(sighting) = stored.sighting(*last_recorded, state) {
            progress.sighted.insert(lease.id, sighting.at());
            progress.unrecorded.push(sighting);
        }
        if had_ended != Some(true) {
            progress.unrecorded.extend(lease.stop_event(state));
            queued.push(lease.id);
        }
    }
    queued
}

impl EnforcementPoints<'_> {
    /// Records when each live process was last seen, for an export. Another member's longer ledger may have a stop that
    /// has not arrived here. Call [`confirm`](Self::confirm) first, which records the starts.
    pub fn record_sightings(&self) -> Result<(), NodeError> {
        let node = self.node;
        if node.directory.options.is_offline || !LEASES.exists(node.directory.dir()) {
            return Ok(());
        }
        node.confirmations.change_progress(|progress| {
            let authorizer = node.directory.ledger.authorizer()?;
            for stored in leases::load(
                node.directory.dir(),
                authorizer.now().min(node.directory.now()),
            )? {
                let lease = &stored.lease;
                let last_recorded = progress.sighted.get(&lease.id).unwrap_or(&lease.started_at);
                if progress.recorded.contains_key(&lease.id)
                    && let Some(sighting) =
                        stored.latest_sighting(*last_recorded, authorizer.state())
                {
                    progress.sighted.insert(lease.id, sighting.at());
                    progress.unrecorded.push(sighting);
                }
            }
            node.confirmer.record_events(progress)
        })
    }
}

impl StopConfirmer {
    /// Appends the queued events.
    pub(super) fn record_events(
        &self,
        progress: &mut ConfirmationProgress,
    ) -> Result<(), NodeError> {
        if !progress.unrecorded.is_empty() {
            let failed = |error: &dyn ToString| io::Error::other(error.to_string());
            let records = Records::open(&self.directory.ledger).map_err(|error| failed(&error))?;
            let appended = records.append_events(progress.unrecorded.clone());
            appended.map_err(|error| failed(&error))?;
            progress.unrecorded.clear();
        }
        Ok(())
    }
}
