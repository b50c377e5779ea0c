//! What is in use at this installation, and so which ends matter here.
//!
//! The ledger says what ends, but only an installation knows what runs. Other members, a PostgreSQL client or a bare
//! `check` leave no trace here, so this evidence only decides how loudly an end is announced, and hides none.

use std::collections::{BTreeMap, BTreeSet};

use super::forecast::{Forecast, admitting};
use super::interruption::{Cause, Interruption};
use super::token::Credentials;
use crate::situation::Situation;
use althing::authorization::{Question, kinds_of};
use althing::plan::renewal::ends_at;
use althing::records::DeniedAttempts;
use althing::rules::ended_grant::EndedGrant;
use althing::rules::grants::CheckReason;
use althing::{GrantId, State, Timestamp};
use althing_hosting::internal::{EnforcementPoints, IN_USE, OutageCause, WaitingWrapper, Work};
use althing_views::SettledState;
use althing_views::model::notices::Notice;
use althing_views::model::standing::has_block;
use althing_views::model::timeline::Timeline;

/// The leases, waiting wrappers and records of an installation. The default is for readers who may not see them.
#[derive(Default)]
pub(super) struct LocalWork {
    pub(super) leases: Vec<Work>,
    pub(super) waiting: Vec<WaitingWrapper>,
    /// The ended grants that those wrappers wait for.
    awaited: BTreeSet<GrantId>,
    last_uses: BTreeMap<GrantId, Timestamp>,
    /// False if any of it can't be read. Nothing is spare then.
    is_complete: bool,
}

impl LocalWork {
    /// Read errors are not returned, because `althing leases`, the records' alert and the server's log report them.
    pub(super) fn read(situation: &Situation<'_>) -> Self {
        let points = EnforcementPoints::of(situation.node);
        let leases = points.work(situation.authorizer);
        let records = situation.records();
        let waiting = points.waiting().unwrap_or_default();
        let awaited = waiting
            .iter()
            .filter_map(|it| awaited_grant(&situation.state, it))
            .collect();
        let mut work = Self {
            is_complete: leases.is_ok() && records.is_ok(),
            leases: leases.unwrap_or_default(),
            waiting,
            awaited,
            last_uses: records.map(|it| it.last_uses().clone()).unwrap_or_default(),
        };

        for Work {
            lease, last_seen, ..
        } in &work.leases
        {
            let seen = lease
                .end
                .as_ref()
                .map_or(situation.state.at, |_| *last_seen);
            if let Some(grant) = lease.grant {
                let last = work.last_uses.entry(grant).or_insert(seen);
                *last = seen.max(*last);
            }
        }
        work
    }

    fn is_in_use(&self, grant: GrantId, at: Timestamp) -> bool {
        let last = self.last_uses.get(&grant);
        last.is_some_and(|last| at < last.saturating_add(IN_USE))
    }

    /// Demotes the notices of versions that nothing here uses, if a later one or one that is in use stays allowed.
    pub(super) fn mark_spare(&self, notices: &mut [Notice], now: Timestamp) {
        let is_needed =
            |grant: &GrantId| self.is_in_use(*grant, now) || self.awaited.contains(grant);
        for notice in notices {
            let has_other = notice.is_older_version || notice.other_versions.iter().any(is_needed);
            if self.is_complete && has_other && !is_needed(&notice.proposal_id) {
                notice.make_spare();
            }
        }
    }

    /// The work in use that will stop unless somebody acts.
    pub(super) fn endings(
        &self,
        timeline: &Timeline<'_>,
        notices: &[Notice],
        credentials: &Credentials,
    ) -> Vec<Interruption> {
        let forecast = Forecast::new(timeline, notices);
        let mut by_context = BTreeMap::new();
        let mut endings = Vec::new();
        for work in &self.leases {
            let lease = &work.lease;
            let is_recent = timeline.now < work.last_seen.saturating_add(IN_USE);
            if work.is_resolved || work.outage.is_some() || (lease.end.is_some() && !is_recent) {
                continue;
            }

            let known = by_context.entry((&lease.subject, &lease.context));
            let mut ends = known.or_insert_with(|| forecast.ends_of(work)).clone();
            if let (Some(token), Some(grant)) = (&work.token, lease.grant) {
                let expiring = credentials.expiring.iter().find(|it| it.id == token.id);
                ends.extend(expiring.map(|it| (grant, it.expires_at, Cause::Token(token.clone()))));
            }
            for (grant, at, cause) in ends {
                let mut ending = Interruption::new(&lease.subject, grant, at, cause, timeline.now);
                ending.is_last_call |= forecast.last_calls.contains(&ending.ended_grant());
                ending.with_lease(lease).add_to(&mut endings);
            }
        }
        endings.sort_by_key(|ending| ending.at);
        endings
    }

    /// The work that is down although nobody has stopped or blocked it.
    pub(super) fn outages(&self, situation: &Situation<'_>) -> Vec<Interruption> {
        let Situation {
            state, authorizer, ..
        } = situation;
        let mut outages = Vec::new();
        for Work { lease, outage, .. } in &self.leases {
            let (Some(cause), Some(end), Some(grant)) = (outage, &lease.end, lease.grant) else {
                continue;
            };
            let cause = match cause {
                OutageCause::Grant(ended) => Cause::Grant(*ended),
                OutageCause::Token(token) => Cause::Token(token.clone()),
            };
            let mut outage = Interruption::new(&lease.subject, grant, end.at, cause, state.at);
            outage.may_start = lease.is_allowed(authorizer);
            outage.has_wrapper = self.awaited.contains(&grant);
            outage.with_lease(lease).add_to(&mut outages);
        }

        // Other symptoms have no lease: a wrapper that was started after the end, and callers that are refused.
        let waiting = self.waiting.iter();
        let waiting = waiting.filter_map(|it| Some((awaited_grant(state, it)?, it.since)));
        let records = situation.records().ok();
        let attempts = records.into_iter().flat_map(|it| it.denied_attempts());
        let refused = attempts.filter_map(|it| self.refused_grant(situation, it));
        for (grant, since) in waiting.chain(refused) {
            if let Some(outage) = self.outage_of(state, grant, since) {
                outage.add_to(&mut outages);
            }
        }

        outages.retain(|Interruption { subject, .. }| {
            !state.grants.is_frozen(subject, state.at) && !has_block(authorizer.blocks(), subject)
        });
        outages
    }

    /// The grant that would have allowed recent refusals, with its end, if it expired while it was in use.
    fn refused_grant(
        &self,
        situation: &Situation<'_>,
        attempts: &DeniedAttempts,
    ) -> Option<(GrantId, Timestamp)> {
        let state = &situation.state;
        let request = attempts.request.as_ref()?;
        let question =
            Question::new(request.kind, &attempts.subject, &request.context).with_delegations();
        if attempts.count(state.at) == 0
            || situation.authorizer.authorize(question).ok()?.is_allowed()
        {
            return None;
        }
        let grant = admitting(state, question).last()?;
        let ended = EndedGrant::of(&state.grants, grant)?;
        let is_cause = ended.replaced_by.is_none() && ended.at <= attempts.last_at;
        (is_cause && self.is_in_use(grant, ended.at)).then_some((grant, ended.at))
    }

    /// The outage of a grant that has ended, unless the group has revoked it or another version has run `since`.
    fn outage_of(
        &self,
        state: &SettledState<'_>,
        id: GrantId,
        since: Timestamp,
    ) -> Option<Interruption> {
        let now = state.at;
        let grant = state.grants.get(id)?;
        let ended = EndedGrant::of(&state.grants, id)?;
        // After a rollback, the wrapper begins to wait long after the grant has ended.
        let since = since.max(ended.at);
        let is_revoked = state.grants.revoked_by(id).is_some();
        let limits = grant.terms.scope.without_version();
        let has_taken_over = |other: &GrantId| {
            let scope = state
                .grants
                .get(*other)
                .map(|it| it.terms.scope.without_version());
            *other != id
                && self.last_uses.get(other) > Some(&since)
                && scope.as_ref() == Some(&limits)
        };
        let subject = &grant.terms.subject;
        let others = state.grants.of(grant.kind, subject);
        if is_revoked
            || ended.revoked_by.is_some()
            || ended.at > now
            || others.iter().any(has_taken_over)
        {
            return None;
        }
        Some(Interruption::new(
            subject,
            id,
            since,
            Cause::Grant(ended),
            now,
        ))
    }
}

/// The ended grant that a wrapper waits to get back.
fn awaited_grant(state: &State, wrapper: &WaitingWrapper) -> Option<GrantId> {
    if let Some(ended) = wrapper.ended_grant {
        return Some(ended.grant);
    }
    let causes = [CheckReason::Expired, CheckReason::ParentNotLive];
    if !causes.iter().any(|cause| cause.name() == wrapper.cause) {
        return None;
    }
    let kinds = kinds_of(wrapper.kind).iter();
    let grants = kinds.flat_map(|kind| state.grants.of(*kind, &wrapper.subject));
    grants.copied().max_by_key(|id| ends_at(state, *id))
}
