//! The work here that a revocation has ended. It is no outage, because the group meant it, but the operator still has to
//! run something in its place, or say that nothing is needed.

use super::forecast::Need;
use super::interruption::{Cause, Interruption};
use super::work::{Evidence, LocalWork, Source};
use crate::situation::Situation;
use althing::internal::ended_grant::EndedGrant;
use althing::internal::renewal::{ends_at, successors};
use althing::{GrantId, Seconds, State, Timestamp};
use althing_hosting::internal::{Seen, Usage};
use althing_views::model::standing::has_block;

/// Long enough for a monthly job to run again. Revoking a grant that was unused for longer only retires it.
const UNUSED_AFTER: Seconds = Seconds::days(35);

impl LocalWork {
    /// The work that was in use until the group revoked it, and that has neither run again nor been dismissed.
    pub(super) fn revoked(&self, situation: &Situation<'_>) -> Vec<Interruption> {
        let mut all = Vec::new();
        for evidence in self.with_usage(Usage::InUse) {
            if let Some(work) = self.revoked_work(evidence, situation) {
                work.add_to(&mut all);
            }
        }
        // An auditor runs nothing, and can't dismiss anything.
        if !all.is_empty() && situation.is_copy() {
            all.clear();
        }
        all
    }

    fn revoked_work(&self, evidence: &Evidence, situation: &Situation<'_>) -> Option<Interruption> {
        let state = &situation.state;
        let sighting = &evidence.sighting;
        let ended = revocation(state, sighting.grant).filter(|end| end.at <= state.at)?;
        let work = self.lease_of(&evidence.source);
        // A process that is still running or has gone silent has an alert of its own.
        if work.is_some_and(|it| it.lease.end.is_none())
            || sighting.until.saturating_add(UNUSED_AFTER) < ended.at
            || self.is_allowed(evidence, state, ended.at)
            || self.has_run_since(evidence, state, ended.at)
            || is_switched_off(situation, sighting.grant, ended.at)
        {
            return None;
        }

        let cause = Cause::Grant(ended);
        let mut found = Interruption::new(sighting, sighting.grant, ended.at, cause, state.at);
        found.may_start = self.is_allowed(evidence, state, state.at)
            && !state.grants.is_frozen(&sighting.subject, state.at)
            && !has_block(situation.authorizer.blocks(), &sighting.subject);
        Some(found)
    }

    /// Whether a grant that was in force at `at` covers the work.
    fn is_allowed(&self, evidence: &Evidence, state: &State, at: Timestamp) -> bool {
        let grants = match self.lease_of(&evidence.source) {
            Some(work) => work.lease.ask(|it| Need::Context(it).grants(state, at)),
            None => match state.grants.get(evidence.sighting.grant) {
                Some(grant) => Need::Scope(grant).grants(state, at),
                None => Vec::new(),
            },
        };
        let mut grants = grants.into_iter().filter_map(|id| state.grants.get(id));
        grants.any(|it| it.granted_at <= at && it.terms.not_before.is_none_or(|start| start <= at))
    }

    /// Whether any version has run with the same limits after a revocation, under a grant that outlived it.
    fn has_run_since(&self, evidence: &Evidence, state: &State, revoked_at: Timestamp) -> bool {
        self.evidence.iter().any(|other| {
            let run = &other.sighting;
            matches!(other.source, Source::Lease(_) | Source::Calls)
                && run.seen == Seen::Running
                && run.until > revoked_at
                && evidence.sighting.has_limits_of(run)
                && ends_at(state, run.grant) > revoked_at
        })
    }
}

/// The revocation of a grant, of a parent, or of the renewal that carried it on. Revoking a grant that has already
/// expired stops nothing.
fn revocation(state: &State, grant: GrantId) -> Option<EndedGrant> {
    let latest = successors(state, grant).last()?;
    let ended = EndedGrant::of(&state.grants, latest)?;
    let scope = |id| state.grants.get(id).map(|it| &it.terms.scope);
    (ended.revoked_by.is_some() && scope(grant)?.overlaps(scope(latest)?)).then_some(ended)
}

/// Whether an operator has dismissed the grant, or somebody has switched its use off since `revoked_at`.
fn is_switched_off(situation: &Situation<'_>, grant: GrantId, revoked_at: Timestamp) -> bool {
    let Ok(records) = situation.records() else {
        return false;
    };
    let mut dismissals = records.switch_offs(grant).iter();
    if dismissals.any(|event| event.decision().is_none()) {
        return true;
    }
    situation.names.use_of_grant(grant).is_some_and(|own| {
        let mut events = records.switch_offs(own.id).iter();
        events.any(|event| event.decision().is_some() && event.at() >= revoked_at)
    })
}
