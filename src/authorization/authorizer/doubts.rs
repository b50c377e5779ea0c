//! Grants that the ledger shows, but that this installation can't rely on yet: its clock disagrees with the host's, or
//! the host has not signed the entry that created the grant.

use std::collections::BTreeSet;

use super::{Authorizer, Interval};
use crate::authorization::{Fault, Role};
use crate::rules::grants::{CheckReason, Grant};
use crate::values::id::GrantId;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

impl Authorizer {
    /// Why a grant that holds at the end of the interval may not hold throughout.
    pub(super) fn doubt(
        &self,
        id: GrantId,
        grant: &Grant,
        context: Option<&Context>,
        time: Interval,
    ) -> Option<CheckReason> {
        let Interval {
            earliest, latest, ..
        } = time;
        if earliest != latest {
            if !holds(grant, earliest) && !self.renews(grant, context, earliest) {
                return Some(CheckReason::NotYetValid);
            }
            let grants = &self.state.grants;
            let subject = &grant.terms.subject;
            let changes = grants.changes(grant.kind, subject);
            let mut instants = changes
                .filter(|at| (earliest..latest).contains(at))
                .chain([earliest]);
            if instants.any(|at| grants.is_frozen(subject, at)) {
                return Some(CheckReason::Frozen);
            }
        }

        // If this clock is slow, the host's signature seems to be in the future, and is ignored until the clock catches
        // up. Meanwhile the grant that was renewed is still valid by this clock, so the subject may act.
        let is_bridged =
            || self.local.has(Fault::ClockSkew) && self.renews(grant, context, self.clock);
        (self.follows_unsigned_deadline(id) && !is_bridged()).then_some(CheckReason::NoGrant)
    }

    /// Returns whether `grant` replaces a grant that allows the same context at `at`, directly or through other
    /// renewals. The subject may then act whichever clock is right.
    fn renews(&self, grant: &Grant, context: Option<&Context>, at: Timestamp) -> bool {
        let mut seen = BTreeSet::new();
        let mut unvisited = Vec::from_iter(&grant.terms.replaces);
        while let Some(id) = unvisited.pop() {
            let Some(earlier) = self.state.grants.get(*id) else {
                continue;
            };

            // Only a grant that ended by renewal qualifies. A revoked grant never does, whatever the revocation's date.
            let was_renewed = earlier
                .ended
                .is_some_and(|(by, _)| self.state.grants.get(by).is_some());
            if !was_renewed || !seen.insert(id) || earlier.terms.subject != grant.terms.subject {
                continue;
            }

            if holds(earlier, at)
                && context.is_none_or(|context| earlier.terms.scope.admits(context))
            {
                return true;
            }
            unvisited.extend(&earlier.terms.replaces);
        }
        false
    }

    /// Returns whether the grant's vote ended at a deadline that the host or the cluster has not confirmed yet. The
    /// entries for a deadline need no member's signature, so anyone who withholds the rejections can produce them.
    fn follows_unsigned_deadline(&self, id: GrantId) -> bool {
        let (size, time) = match (self.local.role, self.local.signed_size, self.confirmed) {
            (Role::ClusterNode, ..) => (self.view.head.seq, self.view.state.now),
            (_, Some(size), Some(time)) => (size, time),
            _ => return false,
        };
        self.state.proposals.get(id).is_some_and(|vote| {
            let end = vote.ended.as_ref();
            end.is_some_and(|end| end.entry > size && end.at >= vote.deadline && end.at > time)
        })
    }
}

fn holds(grant: &Grant, at: Timestamp) -> bool {
    grant.granted_at <= at && grant.state(at) == CheckReason::Granted
}
