//! Turns the records of calls around a stop into ended leases, which the round then counts like any other.

use std::io;
use std::path::Path;

use crate::node::confirmations::progress::ConfirmationProgress;
use crate::protocol::leases::{CallsAroundStops, Searched, Stop};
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
