//! The local denials in a grant's standing. A check reports only the first, whereas a standing lists them all.

use super::Authorizer;
use crate::authorization::installation::digest_of;
use crate::authorization::{DenialCause, GrantStanding, LocalDenial, Permission};
use crate::rules::State;
use crate::rules::grants::{CheckReason, Grant, Verdict};
use crate::rules::revoked_agents::lineage;
use crate::values::id::GrantId;
use crate::values::time::Timestamp;

impl Authorizer {
    /// The time at which a question about `asked` is evaluated. The present is never earlier than the last entry.
    pub(in crate::authorization) fn judged_at(&self, asked: Timestamp) -> Timestamp {
        self.interval(asked).latest
    }

    /// The blocks and unrecorded stops that deny a grant of `state`, which may be a forecast.
    pub(in crate::authorization) fn stops_of(
        &self,
        state: &State,
        id: GrantId,
        at: Timestamp,
    ) -> Vec<DenialCause> {
        let time = self.interval(at);
        let mut causes = Vec::new();
        for (id, grant) in lineage(&state.grants, id) {
            let subject = &grant.terms.subject;
            if self.is_blocked(subject, time) || self.was_blocked(subject, time.latest) {
                let digest = digest_of(subject);
                let block = self.blocks().iter().find(|block| block.digest == digest);
                causes.push(DenialCause {
                    local: Some(LocalDenial::Blocked),
                    since: block.and_then(|block| block.since),
                    ..DenialCause::new(CheckReason::Frozen, subject)
                });
            }

            let stops = self
                .unrecorded_stops_in(time)
                .filter(|stop| stop.covers(id, grant, state));
            causes.extend(stops.map(|stop| DenialCause {
                local: Some(stop.denial()),
                since: stop.since,
                until: stop.until,
                ..DenialCause::new(stop.reason, subject)
            }));
        }
        causes.sort_by_key(|cause| cause.local != Some(LocalDenial::Blocked));
        causes
    }

    /// Downgrades the standing of an otherwise allowed grant, if this installation can't rely on its clock or its
    /// ledger.
    pub(in crate::authorization) fn add_doubts(
        &self,
        standing: &mut GrantStanding,
        grant: &Grant,
        at: Timestamp,
    ) {
        let limits = self
            .state
            .grants
            .lineage(standing.id)
            .filter_map(|grant| grant.terms.fresh_within);
        let mut verdict = Verdict {
            grant: Some(standing.id),
            fresh_within: limits.min(),
            ..Verdict::without_grant(CheckReason::Granted)
        };

        let problem = match self.objection(standing.id, None, self.interval(at)) {
            Some((reason, denial)) => {
                standing.permission = Permission::Denied;
                standing.local_denials.push(DenialCause {
                    local: Some(denial),
                    ..DenialCause::new(reason, &grant.terms.subject)
                });
                verdict.reason = reason;
                self.check_renewal(&verdict, Some(denial)).err()
            }
            None => self.check_available(&verdict, at).err(),
        };
        if let Some(problem) = self.unreadable.as_deref().or(problem.as_ref()) {
            standing.permission = Permission::Unavailable;
            standing.unavailable = Some(problem.code());
        }
    }
}
