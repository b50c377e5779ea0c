//! Turns the records of calls around a stop into ended leases, which the round then counts like any other.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::{EnforcementPoints, NodeError};
use crate::protocol::leases::{CallsAroundStops, Searched, Stop, Stored};
use crate::store::{leases, record_tail};
use althing::authorization::Authorizer;
use althing::internal::records::spooled_requests;
use althing::records::RecordLog;

/// Searches the new records, for a new stop those since its date, and the spool in this user's state directory. Returns
/// whether it has found new calls after a stop.
pub(super) fn add_recorded_calls(
    dir: &Path,
    state_directory: Option<&Path>,
    authorizer: &Authorizer,
    stops: &[Stop],
    progress: &mut ConfirmationProgress,
) -> io::Result<bool> {
    let stops = progress.confirmable(stops);
    if stops.is_empty() {
        progress.searched = None;
        return Ok(false);
    }
    let first = || Searched::first(&stops, &progress.reported, authorizer.now());
    let mut searched = progress
        .searched
        .clone()
        .unwrap_or_else(first)
        .resumed(&stops);

    // `status` reports damaged records, which must not keep a stop from being confirmed.
    let retractions = RecordLog::at(dir).retractions().unwrap_or_default();
    for id in searched.follow_retractions(&retractions) {
        leases::retract_calls(dir, id)?;
        progress.forwarded.remove(&id);
    }

    let mut calls = CallsAroundStops::new(&stops, authorizer, &retractions);
    searched.until = record_tail::read_after(dir, searched.until, |record| calls.add(record));
    if let (Some(spool), Some(since)) = (state_directory, stops.iter().map(|it| it.at).min()) {
        for (at, target) in spooled_requests(spool, dir, since) {
            calls.add_spooled(at.min(authorizer.now()), &target);
        }
    }

    let mut has_later_calls = false;
    for lease in calls.into_leases(progress.seed, &searched) {
        searched.note(&lease);
        if leases::store_calls(dir, &lease)? {
            has_later_calls |= !lease.is_earlier_call();
            // It may have taken the place of one that a server already has.
            progress.forwarded.remove(&lease.id);
        }
    }
    progress.searched = Some(searched);
    Ok(has_later_calls)
}

impl EnforcementPoints<'_> {
    /// The work that only a log shows after a recent stop, given all stored leases.
    pub(super) fn logged_points(&self, leases: &[Stored]) -> Result<Vec<Stored>, NodeError> {
        if !leases.iter().any(|stored| stored.lease.is_imported_call()) {
            return Ok(Vec::new());
        }
        let authorizer = self.node.directory.ledger.authorizer()?;
        let progress = self.node.confirmations.progress()?;

        // A freeze and the revocation after it count the same work, and one clearance serves both.
        let mut points = BTreeMap::new();
        for stop in progress.confirmable(&Stop::recent(&authorizer)) {
            let start = progress.start_of(stop.proposal, stop.at);
            let start = start.unwrap_or_else(|| stop.start(None));
            let mut counted = stop.leases_among(leases, start, &authorizer);
            counted.retain(|stored| !stored.notes.is_past);
            for point in stop.logged_points(&counted, start, authorizer.now()) {
                let work = (point.lease.subject.clone(), point.lease.context.clone());
                points.entry(work).or_insert(point);
            }
        }
        Ok(points.into_values().collect())
    }
}
