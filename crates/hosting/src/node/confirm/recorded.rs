//! Turns the records of calls after a stop into ended leases, which the round then counts like any other.

use std::io;
use std::path::Path;

use super::ConfirmationProgress;
use crate::protocol::leases::{CallsAfterStops, Searched, Stop};
use crate::store::{leases, record_tail};
use althing::authorization::Authorizer;

/// Searches the new records, and for a new stop those since its date. Returns whether it has stored a lease.
pub(super) fn add_recorded_calls(
    dir: &Path,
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

    let mut calls = CallsAfterStops::new(&stops, authorizer);
    searched.until = record_tail::read_after(dir, searched.until, |record| calls.add(record));
    let found = calls.into_leases();
    for lease in &found {
        leases::store(dir, lease, None, lease.known_until())?;
        // It may have taken the place of one that a server already has.
        progress.forwarded.remove(&lease.id);
    }
    progress.searched = Some(searched);
    Ok(!found.is_empty())
}
