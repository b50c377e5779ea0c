//! Work after a stop that only an imported log shows (CONF-8).
//!
//! A log can't prove that work has stopped, because it may just have gone quiet. But it can disprove that. So calls
//! that no enforcement point accounts for count as one open lease. That lease is worked out from the others, and never
//! stored. Clearing it stores an ordinary cleared lease, which then accounts for the calls so far, and which a server
//! of any release understands.

use std::collections::BTreeMap;

use super::count::{Start, Stop};
use super::lease::{Lease, Stored, derived_id};
use super::work::LeaseNotes;
use althing::internal::confirmation::TIME_TO_STOP;
use althing::{Seconds, Subject, Timestamp};

/// The silence after which a log no longer shows that its work is running.
const QUIET: Seconds = Seconds::new(60).unwrap();

impl Stop {
    /// One open lease for each subject whose log goes on after this stop, and after its enforcement points have ended.
    /// The caller passes the leases that the stop [applies to](Self::applies_to).
    pub(crate) fn logged_points(
        &self,
        leases: &[&Stored],
        start: Start,
        now: Timestamp,
    ) -> Vec<Stored> {
        let mut logs = BTreeMap::<&Subject, Lease>::new();
        let mut last_ends = BTreeMap::<&Subject, Timestamp>::new();
        for Stored { lease, .. } in leases {
            if lease.is_imported_call() {
                logs.entry(&lease.subject)
                    .and_modify(|calls| calls.add_calls(lease))
                    .or_insert_with(|| lease.clone());
            } else {
                let end = lease.end.as_ref().map_or(Timestamp::MAX, |end| end.at);
                let last = last_ends.entry(&lease.subject).or_insert(end);
                *last = end.max(*last);
            }
        }

        // The log may have the host's time or this installation's, so a call has to be late by both.
        let decided_at = self.at.max(self.at.shifted(start.clock_ahead));
        let mut points = Vec::new();
        for (subject, calls) in logs {
            let last_end = last_ends.get(subject).copied();
            let accounted_until = last_end.map_or(decided_at, |end| end.max(decided_at));
            let Some(last_call) = calls.last_seen else {
                continue;
            };
            let is_late = last_call > accounted_until.saturating_add(TIME_TO_STOP);
            // In the first seconds, a log that goes on looks like one that has just ended.
            let may_go_on = last_end.is_none() && now < last_call.saturating_add(TIME_TO_STOP);
            if !is_late && !may_go_on {
                continue;
            }
            let lease = Lease {
                // Calls after a clearance are a new point, so that clearing it leaves the earlier lease as it is.
                id: derived_id(&serde_json::json!([self.proposal, subject, last_end])),
                end: None,
                ..calls
            };
            points.push(Stored {
                lease,
                is_lost: last_call.saturating_add(QUIET) < now,
                is_expired: false,
                term_end: None,
                notes: LeaseNotes::default(),
            });
        }
        points
    }
}
