//! Merges ended leases, so that their number stays bounded while a stop may still arrive for any of them.
//!
//! The merged lease has the first start and the last end, so every stop that applies to a part applies to it. It may
//! have gaps, so it must not claim to have outlasted a stop. Its end is therefore an inferred one, and it is known to
//! have run only for as long as its first part.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::Stop;
use super::lease::{CLEARED, KILLED, Lease, LeaseEnd, PROCESS_ENDED, Stored};

/// Ended leases that one lease can stand for.
pub(crate) struct Merger<'a> {
    pub(crate) parts: Vec<&'a Lease>,
}

impl<'a> Merger<'a> {
    /// Groups the leases by grant and context. No group spans one of `stops`, because its count would then change.
    pub(crate) fn among(leases: &[&'a Stored], stops: &[Stop]) -> Vec<Self> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for Stored { lease, .. } in leases {
            if lease.end.as_ref().is_some_and(is_plain) {
                let earlier_stops = stops.iter().filter(|stop| stop.at <= lease.started_at);
                let question = (lease.kind, &lease.subject, &lease.context);
                let key = (question, lease.grant, earlier_stops.count());
                groups.entry(key).or_default().push(lease);
            }
        }
        groups.retain(|_, parts| parts.len() > 1);
        groups.into_values().map(|parts| Self { parts }).collect()
    }

    /// The lease that spans the parts.
    pub(crate) fn lease(&self, id: Uuid) -> Option<Lease> {
        let first = *self.parts.iter().min_by_key(|part| part.started_at)?;
        let ends = self.parts.iter().filter_map(|part| part.end.as_ref());
        let merged = Lease {
            id,
            entry: self.parts.iter().map(|part| part.entry).min()?,
            // The parts have been recorded already.
            is_recorded: false,
            last_seen: Some(first.known_until()),
            ..first.clone()
        };
        Some(merged.ended(ends.map(|end| end.at).max()?, PROCESS_ENDED, false))
    }
}

/// Returns whether only the time of an end matters. A confirmation has to mention an operator's word, a stop counts the
/// leases that name it, and a renewal can undo an expiry.
fn is_plain(end: &LeaseEnd) -> bool {
    end.decision.is_none() && ![CLEARED, KILLED].contains(&end.cause.as_str())
}
