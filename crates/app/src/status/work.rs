//! What is in use at this installation, and what is down.
//!
//! The ledger says what ends, but only an installation knows what runs. This file gathers the evidence, and one rule,
//! [`Runs::judge`], judges all of it. Other members, a PostgreSQL client or a bare `check` leave no trace here, so the
//! evidence only decides how loudly an end is announced, and hides none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use super::forecast::{Forecast, Need};
use super::interruption::{Cause, Interruption, is_dismissed};
use super::token::Credentials;
use crate::situation::Situation;
use althing::internal::authorization::kinds_of;
use althing::internal::ended_grant::EndedGrant;
use althing::internal::records::DeniedAttempts;
use althing::internal::renewal::{ends_at, successors};
use althing::rules::grants::CheckReason;
use althing::{Grant, GrantId, Seconds, State, Timestamp};
use althing_hosting::internal::{
    EnforcementPoints, OutageCause, Point, Runs, Seen, Sighting, Usage, WaitingWrapper, Work,
    unwanted_end,
};
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::standing::has_block;
use althing_views::model::timeline::Timeline;

/// Where a sighting comes from.
pub(super) enum Source {
    /// The index of the lease.
    Lease(usize),
    Calls,
    Wait(EndedGrant),
    Refusals(EndedGrant),
}

pub(super) struct Evidence {
    pub(super) sighting: Sighting,
    pub(super) source: Source,
    pub(super) usage: Usage,
}

/// The leases, waiting wrappers and records of an installation. The default is for readers who may not see them.
#[derive(Default)]
pub(crate) struct LocalWork {
    pub(super) leases: Vec<Work>,
    pub(super) waiting: Vec<WaitingWrapper>,
    pub(super) evidence: Vec<Evidence>,
    /// False if any of it can't be read. Nothing is spare then.
    pub(super) is_complete: bool,
}

impl LocalWork {
    /// Read errors are not returned, because `althing leases`, the records' alert and the server's log report them.
    pub(crate) fn read(situation: &Situation<'_>) -> Self {
        let state = &situation.state;
        let points = EnforcementPoints::of(situation.node);
        let waiting = points.waiting().unwrap_or_default();
        let records = situation.records().ok();
        let leases = points.work(situation.authorizer);
        let is_complete = leases.is_ok() && records.is_some();
        let leases = leases.unwrap_or_default();

        let periods = BTreeMap::from_iter(records.iter().flat_map(|it| it.periods_of_use()));
        let mut runs = calls(state, &periods, &leases);
        for (index, work) in leases.iter().enumerate() {
            let Some(mut sighting) = work.sighting.clone() else {
                continue;
            };
            // The records remember a grant's first use even if its leases were once idle, and removed.
            if let (Some(_), Some(period)) = (&work.lease.end, periods.get(&sighting.grant)) {
                sighting.since = sighting.since.min(*period.start());
            }
            runs.push((sighting, Source::Lease(index)));
        }

        let mut failures = Vec::from_iter(waiting.iter().filter_map(|it| wait(situation, it)));
        for attempts in records.iter().flat_map(|it| it.denied_attempts()) {
            failures.extend(refusals(situation, attempts, &runs));
        }

        let judge = Runs::new(runs.iter().map(|(sighting, _)| sighting));
        let all = runs.iter().chain(&failures);
        let usages = Vec::from_iter(all.map(|(sighting, _)| judge.judge(sighting)));
        let mut evidence = Vec::new();
        for ((sighting, source), usage) in runs.into_iter().chain(failures).zip(usages) {
            evidence.push(Evidence {
                sighting,
                source,
                usage,
            });
        }

        Self {
            leases,
            waiting,
            evidence,
            is_complete,
        }
    }

    pub(super) fn with_usage(&self, usage: Usage) -> impl Iterator<Item = &Evidence> {
        self.evidence.iter().filter(move |it| it.usage == usage)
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
        for Evidence {
            sighting, source, ..
        } in self.with_usage(Usage::InUse)
        {
            let work = self.lease_of(source);
            let mut ends = match work {
                Some(Work { lease, .. }) => {
                    let known = by_context.entry((&lease.subject, &lease.context));
                    let ends = || lease.ask(|question| forecast.ends_of(Need::Context(question)));
                    known.or_insert_with(ends).clone()
                }
                None => {
                    let grant = timeline.state.grants.get(sighting.grant);
                    grant.map_or_else(Vec::new, |it| forecast.ends_of(Need::Scope(it)))
                }
            };
            if let Some(token) = work.and_then(|work| work.token.as_ref())
                && let Some(expiring) = credentials.expiring.iter().find(|it| it.id == token.id)
            {
                ends.push((
                    sighting.grant,
                    expiring.expires_at,
                    Cause::Token(token.clone()),
                ));
            }

            for (grant, at, cause) in ends {
                let mut ending = Interruption::new(sighting, grant, at, cause, timeline.now);
                ending.is_last_call |= forecast.last_calls.contains(&ending.ended_grant());
                ending.has_successor = self.has_successor(sighting, work);
                if let Some(work) = work {
                    ending = ending.with_lease(work);
                }
                ending.add_to(&mut endings);
            }
        }
        endings.sort_by_key(|ending| ending.at);
        endings
    }

    /// Whether work has ended beside a process with the same limits, as after a release without downtime.
    fn has_successor(&self, sighting: &Sighting, work: Option<&Work>) -> bool {
        if work.is_none_or(Work::is_running) {
            return false;
        }
        let open = self.leases.iter().filter(|it| it.is_running());
        let mut runs = open.filter_map(|it| it.sighting.as_ref());
        runs.any(|run| run.grant != sighting.grant && sighting.has_limits_of(run))
    }

    /// The work that is down although nobody has stopped, blocked or dismissed it.
    pub(super) fn outages(&self, situation: &Situation<'_>) -> Vec<Interruption> {
        let Situation {
            state, authorizer, ..
        } = situation;
        let mut outages = Vec::new();
        for evidence in self.with_usage(Usage::Down) {
            let subject = &evidence.sighting.subject;
            let is_stopped = state.grants.is_frozen(subject, state.at)
                || has_block(authorizer.blocks(), subject);
            if !is_stopped
                && !is_dismissed(situation, evidence.sighting.grant)
                && let Some(outage) = self.outage(evidence, situation)
            {
                outage.add_to(&mut outages);
            }
        }
        outages
    }

    /// An outage never dates from its last refusal, or every refusal would be mailed as a new one.
    fn outage(&self, evidence: &Evidence, situation: &Situation<'_>) -> Option<Interruption> {
        let sighting = &evidence.sighting;
        let since =
            |at, cause| Interruption::new(sighting, sighting.grant, at, cause, situation.state.at);
        Some(match &evidence.source {
            Source::Refusals(ended) => since(ended.at, Cause::Grant(*ended)),
            Source::Wait(ended) => {
                let mut outage = since(sighting.until, Cause::Grant(*ended));
                outage.has_wrapper = true;
                outage
            }
            source => {
                let work = self.lease_of(source)?;
                let lease = &work.lease;
                let cause = match work.cause.clone()? {
                    OutageCause::Grant(ended) => Cause::Grant(ended),
                    OutageCause::Token(token) => Cause::Token(token),
                };
                let mut outage = since(lease.end.as_ref()?.at, cause).with_lease(work);
                outage.may_start = lease.is_allowed(situation.authorizer);
                outage
            }
        })
    }

    /// Whether work that another version has followed was called in the last day. One test call of that version is
    /// enough to follow it, so voters must not take it for unused. A wrapper's end, by contrast, is a real switch.
    pub(super) fn was_called_lately(&self, evidence: &Evidence, now: Timestamp) -> bool {
        let work = self.lease_of(&evidence.source);
        evidence.usage == Usage::Followed
            && evidence.sighting.seen == Seen::Running
            && work.is_none_or(|it| it.lease.point != Point::Run)
            && now < evidence.sighting.until.saturating_add(Seconds::DAY)
    }

    pub(super) fn lease_of(&self, source: &Source) -> Option<&Work> {
        match source {
            Source::Lease(index) => self.leases.get(*index),
            _ => None,
        }
    }
}

/// Whether the notice asks to renew an ended grant that an operator has said is no longer needed.
pub(super) fn is_unwanted(notice: &Notice, situation: &Situation<'_>) -> bool {
    matches!(notice.topic, Topic::Expired | Topic::Orphaned)
        && is_dismissed(situation, notice.proposal_id)
}

/// Each grant's allowed calls. The records count a lease's start and end as uses too, and there the lease says more.
fn calls(
    state: &State,
    periods: &BTreeMap<GrantId, RangeInclusive<Timestamp>>,
    leases: &[Work],
) -> Vec<(Sighting, Source)> {
    let mut leased_until = BTreeMap::new();
    for work in leases {
        let lease = &work.lease;
        let end = match (&lease.end, &work.sighting) {
            (Some(end), _) => end.at,
            // A lost lease must not hide the calls that came after it.
            (None, Some(sighting)) if work.needs_operator => sighting.until,
            (None, _) => Timestamp::MAX,
        };
        let latest = leased_until.entry(lease.grant).or_insert(end);
        *latest = end.max(*latest);
    }

    let mut found = Vec::new();
    for (&grant, period) in periods {
        let last = *period.end();
        if leased_until.get(&Some(grant)).is_none_or(|end| *end < last)
            && let Some(mut sighting) = Sighting::new(state, grant, last, Seen::Running)
        {
            sighting.since = *period.start();
            found.push((sighting, Source::Calls));
        }
    }
    found
}

/// A wrapper that waits for a grant which has expired or was replaced.
fn wait(situation: &Situation<'_>, wrapper: &WaitingWrapper) -> Option<(Sighting, Source)> {
    let state = &situation.state;
    let grant = awaited_grant(state, wrapper)?;
    let ended = unwanted_end(state, grant).filter(|end| end.at <= state.at)?;
    // After a rollback, the wrapper begins to wait long after the grant has ended.
    let sighting = Sighting::new(state, grant, wrapper.since.max(ended.at), Seen::CutOff)?;
    Some((sighting, Source::Wait(ended)))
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

/// The last week's refusals of a request that an expired or replaced grant would have allowed, and none allows now.
fn refusals(
    situation: &Situation<'_>,
    attempts: &DeniedAttempts,
    runs: &[(Sighting, Source)],
) -> Vec<(Sighting, Source)> {
    let Situation {
        state, authorizer, ..
    } = situation;
    let subject = &attempts.subject;

    // With `--erasable`, the records have only the grant. Those of earlier releases have only the request.
    let mut denials = attempts.ended_grants.clone();
    let mut context = Vec::new();
    if let Some(request) = &attempts.request {
        let grant = authorizer.ended_grant(request.kind, subject, &request.context);
        denials = BTreeMap::from_iter(grant.map(|id| (id, attempts.last_at)));
        for key in request.context.keys() {
            context.extend(
                request
                    .context
                    .get(key)
                    .map(|value| (key.to_string(), value.to_owned())),
            );
        }
    }

    let mut found = Vec::new();
    for (id, at) in denials {
        if DeniedAttempts::is_recent(at, state.at)
            && let Some(grant) = state
                .grants
                .get(id)
                .filter(|it| it.terms.subject == *subject)
            && let Some(ended) = unwanted_end(state, id).filter(|end| end.at <= at)
            && !is_allowed_again(state, grant, state.at)
            && !has_run_with_other_limits(state, id, runs)
            && let Some(sighting) = Sighting::new(state, id, at, Seen::Refused)
        {
            found.push((
                sighting.in_context(context.clone()),
                Source::Refusals(ended),
            ));
        }
    }
    found
}

/// Whether all that an ended grant allowed is allowed again, by a grant that has begun.
pub(super) fn is_allowed_again(state: &State, ended: &Grant, now: Timestamp) -> bool {
    let others = Need::Scope(ended).grants(state, now).into_iter();
    let mut others = others.filter_map(|id| state.grants.get(id));
    others.any(|other| other.terms.not_before.is_none_or(|start| start <= now))
}

/// Whether a grant was replaced by one with other limits, which has been used here. The group meant its refusals.
fn has_run_with_other_limits(state: &State, old: GrantId, runs: &[(Sighting, Source)]) -> bool {
    let limits = |id| {
        state
            .grants
            .get(id)
            .map(|it| it.terms.scope.without_version())
    };
    let changed =
        BTreeSet::from_iter(successors(state, old).filter(|id| limits(*id) != limits(old)));
    runs.iter().any(|(run, _)| changed.contains(&run.grant))
}
