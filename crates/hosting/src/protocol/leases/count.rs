//! Which leases a stop applies to, and what became of them.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::lease::{Lease, LeaseEnd, Point, Stored};
use crate::protocol::clocks::{HostLead, TOLERANCE, difference};
use althing::authorization::{Authorizer, Role};
use althing::internal::confirmation::{PointCount, last_approval};
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{Action, GrantKind, ProposalId, ProposalStatus, Seconds, State, Subject, Timestamp};

/// How long an installation keeps its confirmation of a stop up to date, and `status` shows it.
const RECENT: Seconds = Seconds::days(30);

/// A freeze or revocation that has enough approvals.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stop {
    pub(crate) proposal: ProposalId,
    pub(crate) target: FreezeTarget,
    pub(crate) reason: CheckReason,
    /// When it was recorded, or else the date of the deciding ballot.
    pub(crate) at: Timestamp,
    /// The entry that decided it; `None` while it is pending.
    pub(crate) entry: Option<u64>,
}

/// When a stop was decided, converted to this installation's clock. It errs on the early side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Start {
    pub(crate) at: Timestamp,
    /// False if the clocks have not been compared, so that the whole permitted difference is assumed.
    pub(crate) is_measured: bool,
    /// True if the stop was dated in this installation's future. `at` then follows from when it was first seen here.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_misdated: bool,
    /// How far this installation's clock was found to be [ahead](HostLead::own_lead), in microseconds.
    #[serde(default)]
    pub(crate) clock_ahead: i64,
}

impl Start {
    /// Corrects the start of a stop that is known at `now`, and so can't have been decided later.
    pub(crate) fn seen_at(self, now: Timestamp) -> Self {
        if self.at <= now {
            return self;
        }
        Self {
            at: now.shifted(-(TOLERANCE as i64) * 1_000_000),
            is_measured: false,
            is_misdated: true,
            clock_ahead: 0,
        }
    }

    /// Returns whether the stop may have been decided before a lease's `end`.
    fn may_precede(self, end: &LeaseEnd, authorizer: &Authorizer) -> bool {
        if end.at >= self.at {
            return true;
        }
        if !self.is_misdated || end.decision.is_some() {
            return false;
        }
        // The stop may be much older than the first sight of it. Only a host that saw the work end by itself would have
        // seen the stop then.
        end.denied || end.is_inferred() || authorizer.health().role() != Role::Host
    }
}

impl Stop {
    fn recorded(vote: &ProposalState) -> Option<Self> {
        let (target, reason) = match &vote.content.action {
            Action::EmergencyFreeze { target, .. } => (target.clone(), CheckReason::Frozen),
            action => (
                FreezeTarget::Subject(action.revokes()?.1.subject.clone()),
                CheckReason::Revoked,
            ),
        };
        let end = vote.ended.as_ref()?;
        (vote.status == ProposalStatus::Passed).then_some(Self {
            proposal: vote.id,
            target,
            reason,
            at: end.at,
            entry: Some(end.entry),
        })
    }

    fn pending(authorizer: &Authorizer) -> impl Iterator<Item = Self> {
        authorizer.pending().into_iter().map(|pending| Self {
            proposal: pending.proposal,
            reason: pending.reason,
            at: pending.since().unwrap_or(Timestamp::EARLIEST),
            target: pending.target,
            entry: None,
        })
    }

    /// The pending stops, then the recorded ones, the last proposed first.
    pub(crate) fn all(authorizer: &Authorizer) -> impl Iterator<Item = Self> {
        let proposals = &authorizer.view().state.proposals;
        let recorded = proposals.passed_stops().filter_map(|id| proposals.get(id));
        Self::pending(authorizer).chain(recorded.filter_map(Self::recorded))
    }

    /// The ids of the stops in [`all`](Self::all), which are much quicker to read than the stops.
    pub(crate) fn ids(authorizer: &Authorizer) -> impl Iterator<Item = ProposalId> {
        let pending = Self::pending(authorizer).map(|stop| stop.proposal);
        pending.chain(authorizer.view().state.proposals.passed_stops())
    }

    /// Returns whether the confirmations of a stop that was decided at `at` are still kept up to date.
    pub(crate) fn is_recent(at: Timestamp, state: &State) -> bool {
        state.now < at.saturating_add(RECENT)
    }

    /// The pending stops, and those of the ledger's last 30 days.
    pub(crate) fn recent(authorizer: &Authorizer) -> Vec<Self> {
        let state = &authorizer.view().state;
        let recent = state
            .proposals
            .recent_stops(|at| Self::is_recent(at, state));
        let recorded = Self::recorded_among(recent.collect());
        Self::pending(authorizer).chain(recorded).collect()
    }

    /// Those of the [recent](Self::recent) stops that [cover](Self::covers) a subject.
    pub(crate) fn recent_of(authorizer: &Authorizer, subject: &Subject) -> Vec<Self> {
        let state = &authorizer.view().state;
        let votes = state.proposals.bearing_on(&state.grants.holders(subject));
        let recorded = Self::recorded_among(votes);

        let recent = recorded.filter(|stop| Self::is_recent(stop.at, state));
        let stops = Self::pending(authorizer).chain(recent);
        stops.filter(|stop| stop.covers(subject, state)).collect()
    }

    /// Those of [all](Self::all) stops that have one of these ids. No other vote is read.
    pub(crate) fn with_ids(authorizer: &Authorizer, ids: &BTreeSet<ProposalId>) -> Vec<Self> {
        let pending = Self::pending(authorizer).filter(|stop| ids.contains(&stop.proposal));
        let proposals = &authorizer.view().state.proposals;
        let votes = ids.iter().filter_map(|id| proposals.get(*id));
        pending
            .chain(Self::recorded_among(votes.collect()))
            .collect()
    }

    /// The stops among these votes, the last proposed first.
    fn recorded_among(mut votes: Vec<&ProposalState>) -> impl Iterator<Item = Self> {
        votes.sort_by_key(|vote| Reverse(vote.entry));
        votes.into_iter().filter_map(Self::recorded)
    }

    /// Converts the time of the decision to this installation's clock.
    pub(crate) fn start(&self, offset: Option<HostLead>) -> Start {
        // A pending stop is dated by the clock of its last signer, whose offset can't be measured here.
        let offset = offset.filter(|_| self.entry.is_some());
        let most = offset.map_or(TOLERANCE as i64 * 1_000_000, |lead| lead.at_most);
        Start {
            at: self.at.shifted(-most),
            is_measured: offset.is_some(),
            is_misdated: false,
            clock_ahead: offset.map_or(0, HostLead::own_lead),
        }
    }

    /// Returns whether the stop names a subject, or an agent that delegated to it.
    pub(super) fn covers(&self, subject: &Subject, state: &State) -> bool {
        let mut holders = state.grants.holders(subject).into_iter();
        holders.any(|holder| self.target.covers(holder))
    }

    /// Returns whether the lease's question is denied at `at`, by the host's clock. Another grant may still allow it.
    pub(super) fn is_denied(&self, lease: &Lease, authorizer: &Authorizer, at: Timestamp) -> bool {
        if lease.point == Point::Mcp && self.has_lost_grant(lease, authorizer, at) {
            return true;
        }
        lease.ask(|question| match self.entry {
            Some(_) => !question.in_history(authorizer.state(), at).1.is_allowed(),
            None => !(authorizer.authorize(question)).is_ok_and(|answer| answer.is_allowed()),
        })
    }

    /// The lease of `althing mcp` stands for all calls under its grant, and another grant may allow only some of them.
    fn has_lost_grant(&self, lease: &Lease, authorizer: &Authorizer, at: Timestamp) -> bool {
        let standings = authorizer.standings();
        let reason = lease.grant.and_then(|grant| match self.entry {
            Some(_) => Some(standings.grant(grant, at)?.decision),
            None => Some(standings.grant(grant, authorizer.now())?.reason()),
        });
        reason.is_some_and(|reason| matches!(reason, CheckReason::Revoked | CheckReason::Frozen))
    }

    /// Converts a local time to the host's clock if the offset was measured. The result is never before the decision.
    fn host_time(&self, local: Timestamp, start: Start) -> Timestamp {
        let offset = start.is_measured.then(|| difference(self.at, start.at));
        local.shifted(offset.unwrap_or(0)).max(self.at)
    }

    /// The times from which a recorded stop may have ceased to deny: its own end, and later lifts and grants.
    pub(super) fn possible_ends(&self, state: &State) -> Vec<Timestamp> {
        let passed = state
            .proposals
            .iter()
            .filter(|vote| vote.status == ProposalStatus::Passed);
        let ends = passed.filter_map(|vote| {
            let at = vote.ended.as_ref()?.at;
            match &vote.content.action {
                Action::EmergencyFreeze {
                    duration_seconds, ..
                } => Some(at.saturating_add(*duration_seconds)),
                Action::LiftFreeze { .. } => Some(at),
                action => Some(
                    action
                        .grants()?
                        .1
                        .not_before
                        .map_or(at, |start| start.max(at)),
                ),
            }
        });

        ends.filter(|end| self.entry.is_some() && *end > self.at)
            .collect()
    }

    /// Returns whether the lease's question was allowed again by `until`, even if a later stop denies it then.
    fn has_allowed(&self, lease: &Lease, authorizer: &Authorizer, until: Timestamp) -> bool {
        // Most leases started before the stop, and need no search of the votes.
        until > self.at
            && self.allows_at_any(
                &self.possible_ends(authorizer.state()),
                lease,
                authorizer,
                until,
            )
    }

    /// As [`has_allowed`](Self::has_allowed), given the [possible ends](Self::possible_ends).
    pub(super) fn allows_at_any(
        &self,
        ends: &[Timestamp],
        lease: &Lease,
        authorizer: &Authorizer,
        until: Timestamp,
    ) -> bool {
        let earlier = ends.iter().copied().filter(|end| *end < until);
        earlier
            .chain([until])
            .any(|at| !self.is_denied(lease, authorizer, at))
    }

    /// Returns whether this stop was already in the ledger when the lease was allowed to start.
    fn predates(&self, lease: &Lease) -> bool {
        self.entry.is_some_and(|entry| entry <= lease.entry)
    }

    /// Returns whether this stop explains why the lease ended at `ended_at`. The stop must have denied the lease
    /// continuously until now, or it could be credited with the effect of a later stop.
    pub(crate) fn ends(&self, lease: &Lease, ended_at: Timestamp, authorizer: &Authorizer) -> bool {
        let state = authorizer.state();
        let now = authorizer.now().max(state.now);
        let mut freezes = state.grants.freezes(now);
        let is_in_force = self.entry.is_none()
            || self.reason == CheckReason::Revoked
            || freezes.any(|(target, _)| *target == self.target);
        is_in_force
            && !self.predates(lease)
            && self.covers(&lease.subject, state)
            && self.start(None).seen_at(authorizer.now()).at <= ended_at
            && (self.possible_ends(state).into_iter())
                .filter(|at| *at < now)
                .chain([self.at, now])
                .all(|at| self.is_denied(lease, authorizer, at))
    }

    fn is_named_by(&self, lease: &Lease) -> bool {
        lease.end.as_ref().and_then(|end| end.decision) == Some(self.proposal)
    }

    /// Returns whether this stop required the lease to end.
    pub(crate) fn applies_to(&self, lease: &Lease, start: Start, authorizer: &Authorizer) -> bool {
        if lease.is_recorded_call()
            && let Some(stop) = lease.end.as_ref().and_then(|end| end.decision)
        {
            // The lift may have arrived only after the calls were found.
            return stop == self.proposal
                && !lease.is_retracted()
                && !self.has_allowed(lease, authorizer, lease.started_at);
        }

        // A failover can renumber the entries, so the time counts too.
        let was_running = (!self.predates(lease) || lease.started_at < start.at)
            && lease
                .end
                .as_ref()
                .is_none_or(|end| start.may_precede(end, authorizer));
        self.is_named_by(lease)
            || was_running
                && self.covers(&lease.subject, authorizer.state())
                && self.is_denied(lease, authorizer, self.at)
                // A point whose ledger lagged may have started only after the subject was allowed again.
                && !self.has_allowed(lease, authorizer, self.host_time(lease.started_at, start))
    }

    /// Those of `leases` that this stop [applies to](Self::applies_to).
    pub(crate) fn leases_among<'a>(
        &self,
        leases: &'a [Stored],
        start: Start,
        authorizer: &Authorizer,
    ) -> Vec<&'a Stored> {
        let applies = |stored: &&Stored| self.applies_to(&stored.lease, start, authorizer);
        leases.iter().filter(applies).collect()
    }

    /// Adds to `count` that a machine was declared gone at `at`, with `points` that it had not reported as ended.
    pub(crate) fn count_retired(
        &self,
        count: &mut PointCount,
        points: u32,
        at: Timestamp,
        state: &State,
    ) {
        if self.has_ended_by(at, state) {
            count.lost += points;
        } else {
            count.stopped += points;
            count.mark_declared();
        }
    }

    /// Returns whether the stop's subject may have been allowed again by `until`, in any context.
    fn has_ended_by(&self, until: Timestamp, state: &State) -> bool {
        if let (CheckReason::Revoked, FreezeTarget::Subject(subject)) = (self.reason, &self.target)
        {
            let ids = GrantKind::ALL
                .iter()
                .flat_map(|kind| state.grants.of(*kind, subject));
            let mut grants = ids.filter_map(|id| state.grants.get(*id));
            return grants.any(|grant| self.at < grant.granted_at && grant.granted_at <= until);
        }
        let is_frozen = |at| {
            state
                .grants
                .freezes(at)
                .any(|(target, _)| *target == self.target)
        };
        let mut ends = self.possible_ends(state).into_iter();
        ends.any(|at| at <= until && !is_frozen(at))
    }

    /// The date of the stop's deciding ballot.
    pub(crate) fn signed_at(&self, state: &State) -> Option<Timestamp> {
        if self.entry.is_none() {
            return Some(self.at);
        }
        let electors = state.proposals.get(self.proposal)?.electorate.values();
        last_approval(electors.filter_map(|elector| Some(elector.last_vote()?.ballot.content())))
    }

    /// Counts how the leases ended. The caller passes those that the stop [applies to](Self::applies_to).
    pub(crate) fn count(
        &self,
        leases: &[&Stored],
        start: Start,
        authorizer: &Authorizer,
    ) -> PointCount {
        let mut count = PointCount {
            decided_at: self.at,
            last_stopped_at: None,
            lost: 0,
            others: BTreeSet::new(),
            outlasted: 0,
            proposal: self.proposal,
            running: 0,
            stopped: 0,
            within_ms: None,
        };

        let ends = match leases {
            [] => Vec::new(),
            _ => self.possible_ends(authorizer.state()),
        };

        let mut is_declared = false;
        let others = leases
            .iter()
            .map(|it| &it.lease)
            .filter(|it| !it.is_earlier_call());
        let known_subjects = BTreeSet::from_iter(others.map(|lease| &lease.subject));
        let seen = leases
            .iter()
            .filter(|it| !it.lease.is_imported_call() && !it.lease.is_cleared());
        let mut seen_subjects = BTreeSet::from_iter(seen.map(|it| &it.lease.subject));
        let logged = self.logged_points(leases, start, authorizer.now());
        for point in &logged {
            // The point stands for all of its subject's imported calls.
            seen_subjects.remove(&point.lease.subject);
        }

        for Stored { lease, is_lost, .. } in leases.iter().copied().chain(&logged) {
            // A log can show that work went on, but not that it has stopped. Counted alone, it would make a system
            // that nothing here enforces look switched off.
            if lease.is_imported_call() && !seen_subjects.contains(&lease.subject) {
                continue;
            }
            // These calls may be those of a point that is counted anyway, unless they only look early by a slow clock.
            let only_looks_early = start.clock_ahead < 0 && lease.known_until() > start.at;
            if lease.is_earlier_call()
                && known_subjects.contains(&lease.subject)
                && !only_looks_early
            {
                continue;
            }
            // If the subject was allowed again in between, a later stop may have ended the lease.
            let was_allowed_by = |local: Timestamp| {
                // A record's time is not converted, so that the count agrees with its assessment.
                if lease.is_recorded_call() {
                    return self.allows_at_any(&ends, lease, authorizer, local.max(self.at));
                }
                let until = self.host_time(local, start);
                !self.is_named_by(lease) && self.allows_at_any(&ends, lease, authorizer, until)
            };

            count.running += 1;
            match &lease.end {
                _ if was_allowed_by(lease.known_until()) => count.outlasted += 1,
                // The end was only inferred, so it is unknown whether it came before the subject was allowed again.
                Some(end) if was_allowed_by(end.at) => count.lost += 1,
                Some(end) => {
                    count.stopped += 1;
                    is_declared |= lease.is_cleared();
                    count.last_stopped_at = count.last_stopped_at.max(Some(end.at));
                }
                None => count.lost += u32::from(*is_lost),
            }
        }

        count.within_ms = count
            .last_stopped_at
            .filter(|_| start.is_measured)
            .map(|last| last.as_micros().saturating_sub(start.at.as_micros()))
            .map(|micros| micros.div_ceil(1_000));
        if is_declared {
            count.mark_declared();
        }
        count
    }
}
