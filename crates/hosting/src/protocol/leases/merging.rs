//! Merges ended leases, so that their number stays bounded while a stop may still arrive for any of them.
//!
//! The merged lease has the first start and the last end, so every stop that applies to a part applies to it. It may
//! have gaps, so it must not claim to have outlasted a stop. Its end is therefore an inferred one, and it is known to
//! have run only for as long as its first part.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::Stop;
use super::lease::{CLEARED, KILLED, Lease, LeaseEnd, PROCESS_ENDED};

/// Ended leases, and the one that can take their place.
pub(crate) struct Merger<'a> {
    pub(crate) parts: Vec<&'a Lease>,
    pub(crate) merged: Lease,
}

impl<'a> Merger<'a> {
    /// Merges the leases by grant and context. No result spans one of `stops`, because its count would then change.
    /// Each gets a new id, so that no late message about a part can overwrite it.
    pub(crate) fn among(leases: &[&'a Lease], stops: &[Stop], new_id: fn() -> Uuid) -> Vec<Self> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for &lease in leases {
            if lease.end.as_ref().is_some_and(is_plain) {
                let earlier_stops = stops.iter().filter(|stop| stop.at <= lease.started_at);
                let question = (lease.kind, &lease.subject, &lease.context);
                let key = (question, lease.grant, earlier_stops.count());
                groups.entry(key).or_default().push(lease);
            }
        }
        let groups = groups.into_values().filter(|parts| parts.len() > 1);
        groups
            .filter_map(|parts| Self::of(parts, new_id()))
            .collect()
    }

    fn of(parts: Vec<&'a Lease>, id: Uuid) -> Option<Self> {
        let first = *parts.iter().min_by_key(|part| part.started_at)?;
        let ends = parts.iter().filter_map(|part| part.end.as_ref());
        let last_end = ends.map(|end| end.at).max()?;
        let span = Lease {
            id,
            entry: parts.iter().map(|part| part.entry).min()?,
            // The parts have been recorded already.
            is_recorded: false,
            last_seen: Some(first.known_until()),
            ..first.clone()
        };
        let merged = span.ended(last_end, PROCESS_ENDED, false);
        Some(Self { parts, merged })
    }
}

/// Returns whether only the time of an end matters. A confirmation has to mention an operator's word, a stop counts the
/// leases that name it, and a renewal can undo an expiry.
fn is_plain(end: &LeaseEnd) -> bool {
    end.decision.is_none() && ![CLEARED, KILLED].contains(&end.cause.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use althing::rules::action::FreezeTarget;
    use althing::rules::grants::CheckReason;
    use althing::testing::actions::model;
    use althing::{Seconds, Timestamp};

    #[test]
    fn only_plain_ends_in_one_context_and_on_one_side_of_a_stop_are_merged() {
        let day = |count| Timestamp::EARLIEST.saturating_add(Seconds::days(count));
        let lease = |start, env: &str, cause: &str| -> Lease {
            let lease = json!({
                "id": Uuid::new_v4(), "point": "litellm", "kind": "model", "subject": model("chat"),
                "context": {"env": env}, "entry": 1, "machine": "proxy", "started_at": day(start),
                "end": {"at": day(start + 1), "cause": cause, "denied": false},
            });
            serde_json::from_value(lease).unwrap()
        };
        let leases = [
            lease(1, "prod", "finished"),
            lease(3, "prod", "finished"),
            lease(5, "test", "finished"),
            lease(5, "prod", CLEARED),
            lease(5, "prod", KILLED),
            lease(11, "prod", "finished"),
            lease(13, "prod", "finished"),
        ];
        let freeze = Stop {
            proposal: "00000000-0000-8000-8000-000000000007".parse().unwrap(),
            target: FreezeTarget::Subject(model("chat")),
            reason: CheckReason::Frozen,
            at: day(8),
            entry: Some(2),
        };

        let mut spans = Vec::new();
        for Merger { merged, .. } in Merger::among(&leases.each_ref(), &[freeze], Uuid::new_v4) {
            spans.push((merged.started_at, merged.end.unwrap().at));
        }
        assert_eq!(spans, [(day(1), day(4)), (day(11), day(14))]);
    }
}
