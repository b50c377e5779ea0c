//! The [`Authorizer`], which answers every authorization question.
//!
//! An answer takes three steps. The ledger's grants give the group's verdict. Local facts, such as a block, may then
//! turn it into a denial. Finally, an answer that still allows becomes unavailable if this installation may be missing
//! a revocation.

pub(super) mod cut_off;
mod denials;
mod doubts;
mod past;

use std::ops::Range;
use std::sync::Arc;

use super::delegations::verdict_unless;
use super::installation::digest_of;
use super::{
    Answer, Block, CLOCK_TOLERANCE, DatabaseProblem, DroppedDecision, Fault, LocalDenial, Question,
    Role, Snapshot, Unavailable, before, elapsed,
};
use crate::rules::State;
use crate::rules::grants::{CheckReason, Grant, Verdict};
use crate::rules::kind::GrantKind;
use crate::rules::revoked_agents::{RevokedAgents, lineage};
use crate::values::codes;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::Context;
use crate::values::time::format::duration;
use crate::values::time::{self, Seconds, Timestamp};
use crate::view::{LedgerError, LedgerView, reading_pages};

pub(super) const ISOLATION_HINT: &str = "check the connections between the host and the members' servers; a member \
    whose server is gone for good runs `althing host withdraw-address`";

/// A ledger and its installation's health at one instant. It doesn't update: take a new one from
/// [`Ledger::authorizer`](crate::Ledger::authorizer) for each request.
#[derive(Debug, Clone)]
pub struct Authorizer {
    view: Arc<LedgerView>,
    state: Arc<State>,
    pub(super) local: Arc<Snapshot>,
    clock: Timestamp,
    /// When the ledger was last known to be up to date; `None` on a host whose files are not a cache of a database.
    pub(super) confirmed: Option<Timestamp>,
    /// Why the ledger can't be read, if the view is only the last readable one.
    pub(super) unreadable: Option<Box<Unavailable>>,
    /// Why the database can't be read, if the files are a cache of one.
    pub(super) database_problem: Option<Box<DatabaseProblem>>,
    ignores_cut_off: bool,
}

// An authorizer is immutable, so a panic can't leave it inconsistent. The compiler can't infer that, because of the
// `LedgerError` that an authorizer may hold.
impl std::panic::UnwindSafe for Authorizer {}
impl std::panic::RefUnwindSafe for Authorizer {}

/// The times that a question may be about. They differ only while the time is in doubt, and then a grant has to hold
/// throughout.
#[derive(Debug, Clone, Copy)]
struct Interval {
    earliest: Timestamp,
    latest: Timestamp,
    /// True if the question is about now. Local denials then apply whatever their start time, so that setting the clock
    /// back can't lift them.
    is_present: bool,
}

impl Interval {
    fn has_reached(self, start: Option<Timestamp>) -> bool {
        self.is_present || start.is_none_or(|start| start <= self.latest)
    }
}

impl Authorizer {
    /// `cached_at` is when the database was last read, if the files are a cache of one. `settle` applies the
    /// deadlines up to a time.
    pub(crate) fn new(
        view: Arc<LedgerView>,
        local: Arc<Snapshot>,
        clock: Timestamp,
        cached_at: Option<Timestamp>,
        settle: impl FnOnce(&LedgerView, Timestamp) -> Arc<State>,
    ) -> Self {
        let last_entry = view.state.now;
        let is_credible = |time: &Timestamp| *time <= clock.saturating_add(CLOCK_TOLERANCE);
        let signed = local.confirmed_at.filter(is_credible);
        let recorded = Some(last_entry).filter(is_credible);
        let confirmed = match local.role {
            Role::Host => cached_at,
            Role::ClusterNode => signed.max(recorded).or(Some(Timestamp::EARLIEST)),
            // The host doesn't sign entries one by one, so their time counts only if there is no checkpoint.
            Role::Replica | Role::Copy => signed.or(recorded).or(Some(Timestamp::EARLIEST)),
        };

        let deadlines_until = match local.role {
            Role::Host | Role::ClusterNode => clock,
            Role::Replica | Role::Copy => signed.map_or(last_entry, |signed| signed.min(clock)),
        };
        let mut state = settle(&view, deadlines_until.max(last_entry));

        // After an outage, the host delays a deadline until the rejections that waited at the replicas have arrived. So
        // a grant that a deadline would create counts only once it is in the ledger.
        let newest = |state: &State| state.grants.iter().next_back().map(|(id, _)| id);
        let may_be_held_back = match local.role {
            Role::Host => local.facts.has_replicas,
            role => role == Role::Replica,
        };
        if may_be_held_back
            && !Arc::ptr_eq(&state, &view.state)
            && newest(&state) != newest(&view.state)
        {
            state = Arc::clone(&view.state);
        }

        Self {
            state,
            unreadable: None,
            database_problem: None,
            ignores_cut_off: false,
            view,
            local,
            clock,
            confirmed,
        }
    }

    pub(crate) fn with_database_problem(mut self, problem: Option<DatabaseProblem>) -> Self {
        // After a failover to another member, the directory is a replica, and the database has been left behind.
        if self.local.role != Role::Replica {
            self.database_problem = problem.map(Box::new);
        }
        self
    }

    pub(crate) fn unreadable(mut self, cause: Unavailable) -> Self {
        self.unreadable = Some(Box::new(cause));
        self
    }

    /// The local clock's time, or that of the last entry if it is slightly ahead.
    pub(crate) fn present(&self) -> Timestamp {
        if self.has_future_entries() {
            return self.clock;
        }
        self.clock.max(self.view.state.now)
    }

    /// The same authorizer, with its clock moved on to the [`present`](Self::present).
    pub(crate) fn with_time_of_last_entry(&self) -> Self {
        let mut later = self.clone();
        later.clock = self.present();
        later
    }

    /// Decides whether a subject may act now.
    ///
    /// # Errors
    /// [`Unavailable`] if the subject has a grant here, but this installation can't tell whether it still holds. A
    /// denial is never unavailable.
    pub fn authorize(&self, question: Question<'_>) -> Result<Answer, Unavailable> {
        self.authorize_at(question, self.clock)
    }

    /// Decides whether a subject may act at a given time, using what is known now.
    ///
    /// # Errors
    /// As [`authorize`](Self::authorize).
    pub fn authorize_at(
        &self,
        question: Question<'_>,
        at: Timestamp,
    ) -> Result<Answer, Unavailable> {
        let answer = reading_pages(|| self.best_answer(question, at)).map_err(Arc::new)?;
        let is_stopped_here = |answer: &Answer| {
            matches!(
                answer.local_denial,
                Some(LocalDenial::Blocked | LocalDenial::Pending)
            )
        };
        match &self.unreadable {
            Some(cause) if !answer.as_ref().is_ok_and(is_stopped_here) => {
                Err(Unavailable::clone(cause))
            }
            _ => answer,
        }
    }

    fn best_answer(&self, question: Question<'_>, at: Timestamp) -> Result<Answer, Unavailable> {
        let own = self.answer(question.kind, question, at);
        if !question.includes_delegations || own.as_ref().is_ok_and(Answer::is_allowed) {
            return own;
        }
        // Prefer an answer that allows, then one that is unavailable, and a denial last.
        let delegated = self.answer(GrantKind::Delegation, question, at);
        std::cmp::max_by_key(delegated, own, |answer| match answer {
            Ok(answer) => (answer.is_allowed(), false, answer.verdict.reason),
            Err(_) => (false, true, CheckReason::Frozen),
        })
    }

    fn answer(
        &self,
        kind: GrantKind,
        question: Question<'_>,
        at: Timestamp,
    ) -> Result<Answer, Unavailable> {
        let time = self.interval(at);
        let (verdict, local_denial) = self.verdict(kind, question, time);
        let host_age = self.host_age_at(at);

        let is_overridden = if verdict.is_allowed() {
            self.check_available(&verdict, at)
        } else {
            self.check_renewal(&verdict, local_denial).map(|()| false)
        };
        let is_overridden = is_overridden.map_err(|mut unavailable| {
            unavailable.entry = Some(self.view.head.seq);
            unavailable.host_age = host_age;
            unavailable
        })?;

        Ok(Answer {
            kind,
            verdict,
            local_denial,
            entry: self.view.head.seq,
            at: time.latest,
            host_age,
            is_overridden,
            question: super::answer::QuestionHash::of(question.subject, question.context),
        })
    }

    /// The local fact that keeps a grant from allowing anything now, and the reason that answers then give.
    #[must_use]
    pub fn local_denial(&self, grant: GrantId) -> Option<(CheckReason, LocalDenial)> {
        self.objection(grant, None, self.interval(self.clock))
    }

    /// A pending or dropped stop that denies this grant here, and that the ledger does not show.
    #[doc(hidden)]
    #[must_use]
    pub fn unrecorded_stop(&self, grant: GrantId) -> Option<&DroppedDecision> {
        let time = self.interval(self.clock);
        lineage(&self.state.grants, grant)
            .find_map(|(id, grant)| self.covering_stop(id, grant, time))
    }

    /// The ledger as it is recorded.
    #[must_use]
    pub const fn view(&self) -> &Arc<LedgerView> {
        &self.view
    }

    /// The state with deadlines applied; on a replica only those up to the host's last signature.
    #[must_use]
    pub const fn state(&self) -> &Arc<State> {
        &self.state
    }

    /// The local clock's time when this authorizer was taken.
    #[must_use]
    pub const fn now(&self) -> Timestamp {
        self.clock
    }

    /// The operator's blocks.
    #[must_use]
    pub fn blocks(&self) -> &[Block] {
        &self.local.blocks
    }

    /// The revocations and freezes that a failover dropped and that still deny here.
    #[must_use]
    pub fn dropped(&self) -> Vec<DroppedDecision> {
        self.unrecorded(LocalDenial::Dropped)
    }

    /// The revocations and freezes that enough members have signed, and that deny here although they are not recorded.
    #[must_use]
    pub fn pending(&self) -> Vec<DroppedDecision> {
        self.unrecorded(LocalDenial::Pending)
    }

    fn unrecorded(&self, denial: LocalDenial) -> Vec<DroppedDecision> {
        let all = self.unrecorded_stops_in(self.interval(self.clock));
        all.filter(|decision| decision.denial() == denial)
            .cloned()
            .collect()
    }

    /// A period around `at` in which [`authorize_at`](Self::authorize_at) has the same outcome.
    ///
    /// Callers use it to cache an answer for the many calls of a log.
    pub(crate) fn stable_period(&self, question: Question<'_>, at: Timestamp) -> Range<Timestamp> {
        let (local, time) = (&self.local, self.interval(at));
        let limits = question
            .kinds()
            .map(|kind| self.verdict(kind, question, time).0.fresh_within);
        let stale = (limits.chain([local.max_staleness])).map(|limit| {
            let limit = limit?;
            let oldest = self.confirmed.into_iter().chain(self.informed_at()).min()?;
            Some(oldest.saturating_add(limit).next())
        });

        let delegations = self
            .state
            .grants
            .of(GrantKind::Delegation, question.subject);
        let may_be_delegated = question.kind != GrantKind::Model && !delegations.is_empty();
        let changes = (question.kinds())
            .flat_map(|kind| self.state.grants.changes(kind, question.subject))
            .chain(
                may_be_delegated
                    .then(|| self.revoked_agents().times())
                    .into_iter()
                    .flatten(),
            )
            .chain([self.present_from(), self.clock, self.view.state.now])
            .chain(stale.flatten())
            .chain(self.cut_off_at().map(Timestamp::next))
            .chain(
                local
                    .past_stops
                    .iter()
                    .flat_map(|stop| [stop.from, stop.until]),
            )
            .chain(local.blocks.iter().filter_map(|block| block.since))
            .chain(
                (local.lifted_blocks.values().flatten())
                    .flat_map(|period| [period.start, period.end]),
            )
            .chain(
                local
                    .unrecorded_stops
                    .iter()
                    .flat_map(|stop| [stop.denies_from, stop.until])
                    .flatten(),
            )
            .chain(
                local
                    .override_period
                    .iter()
                    .flat_map(|period| [period.start, period.end]),
            );

        changes.fold(Timestamp::EARLIEST..Timestamp::MAX, |period, change| {
            if change <= at {
                period.start.max(change)..period.end
            } else {
                period.start..period.end.min(change)
            }
        })
    }

    /// Returns whether entries that the group had at `time` may not have been replicated here yet.
    pub(crate) fn may_lack_entries_of(&self, time: Timestamp) -> bool {
        let is_older = |confirmed| confirmed <= time.saturating_add(CLOCK_TOLERANCE);
        self.confirmed.is_some_and(is_older) || self.local.has(Fault::HostBehind)
    }

    pub(super) fn has_future_entries(&self) -> bool {
        self.view.state.now > self.clock.saturating_add(CLOCK_TOLERANCE)
    }

    /// The earliest time that counts as the present. Earlier times are judged by the dates in the ledger. While those
    /// dates are in doubt, the present includes the last minute, so that the record of a call agrees with the check
    /// before it.
    fn present_from(&self) -> Timestamp {
        if self.has_future_entries() || self.local.has(Fault::ClockSkew) {
            before(self.clock, CLOCK_TOLERANCE.get() * 1_000_000)
        } else {
            self.clock
        }
    }

    fn interval(&self, at: Timestamp) -> Interval {
        let last_entry = self.view.state.now;
        let is_present = at >= self.present_from();
        let latest = if is_present { at.max(last_entry) } else { at };
        let earliest = if self.has_future_entries() {
            at
        } else if self.local.has(Fault::ClockSkew) {
            let signed = self.confirmed.filter(|_| self.local.role != Role::Host);
            latest.min(signed.map_or(last_entry, |signed| signed.max(last_entry)))
        } else {
            latest
        };
        Interval {
            earliest,
            latest,
            is_present,
        }
    }

    /// The group's verdict, ignoring the grants that local facts rule out.
    fn verdict(
        &self,
        kind: GrantKind,
        question: Question<'_>,
        time: Interval,
    ) -> (Verdict, Option<LocalDenial>) {
        let is_delegated = kind == GrantKind::Delegation;
        verdict_unless(&self.state.grants, kind, question, time.latest, |id| {
            if is_delegated && self.revoked_agents().ends(id, &self.state, time.latest) {
                return Some((CheckReason::Revoked, None));
            }
            let (reason, denial) = self.objection(id, Some(question.context), time)?;
            Some((reason, Some(denial)))
        })
    }

    /// A revocation is decided by a ballot and never by a deadline, so the state needs no deadlines applied for this.
    fn revoked_agents(&self) -> &RevokedAgents {
        self.local
            .revoked_agents
            .get_or_init(|| RevokedAgents::of(&self.view.state))
    }

    /// The local fact that rules out a grant, or any grant that it was delegated from.
    fn objection(
        &self,
        id: GrantId,
        context: Option<&Context>,
        time: Interval,
    ) -> Option<(CheckReason, LocalDenial)> {
        let objections = lineage(&self.state.grants, id).filter_map(|(id, grant)| {
            let subject = &grant.terms.subject;
            if self.is_blocked(subject, time) || self.was_blocked(subject, time.latest) {
                return Some((CheckReason::Frozen, LocalDenial::Blocked));
            }
            if let Some(stop) = self.covering_stop(id, grant, time) {
                return Some((stop.reason, stop.denial()));
            }
            if let Some(reason) = self.past_stop(id, grant, time.latest) {
                return Some((reason, LocalDenial::Pending));
            }
            Some((
                self.doubt(id, grant, context, time)?,
                LocalDenial::Unconfirmed,
            ))
        });
        objections.min_by_key(|(_, denial)| (*denial == LocalDenial::Unconfirmed, *denial))
    }

    fn covering_stop(
        &self,
        id: GrantId,
        grant: &Grant,
        time: Interval,
    ) -> Option<&DroppedDecision> {
        self.unrecorded_stops_in(time)
            .find(|stop| stop.covers(id, grant, &self.state))
    }

    /// The reason with which a pending stop denied a grant at `at`. Like a lifted block, it never denies the present.
    fn past_stop(&self, id: GrantId, grant: &Grant, at: Timestamp) -> Option<CheckReason> {
        if at >= self.clock {
            return None;
        }
        let stop = self.local.past_stops.iter().find(|stop| {
            (stop.from..stop.until).contains(&at)
                && stop.is_about(&grant.terms.subject)
                && stop.reaches(id, grant.kind, &self.state)
        })?;
        Some(stop.reason())
    }

    fn is_blocked(&self, subject: &Subject, time: Interval) -> bool {
        let blocks = &self.local.blocks;
        !blocks.is_empty()
            && (blocks.binary_search_by_key(&digest_of(subject), |block| block.digest))
                .is_ok_and(|index| time.has_reached(blocks[index].since))
    }

    /// A lifted block never denies the present, even if the clock has been set back into it.
    fn was_blocked(&self, subject: &Subject, at: Timestamp) -> bool {
        let lifted = &self.local.lifted_blocks;
        at < self.clock
            && !lifted.is_empty()
            && (lifted.get(&digest_of(subject)))
                .is_some_and(|periods| periods.iter().any(|period| period.contains(&at)))
    }

    fn unrecorded_stops_in(&self, time: Interval) -> impl Iterator<Item = &DroppedDecision> {
        self.local.unrecorded_stops.iter().filter(move |stop| {
            time.has_reached(stop.denies_from)
                && stop.until.is_none_or(|until| time.earliest < until)
        })
    }

    /// Fails if the subject is denied only because the host has not yet signed the deadline that renews its grant. The
    /// renewal has ended the old grant, so a denial would stop a subject that nobody voted to stop.
    fn check_renewal(
        &self,
        verdict: &Verdict,
        denial: Option<LocalDenial>,
    ) -> Result<(), Unavailable> {
        let is_unsigned =
            (verdict.reason, denial) == (CheckReason::NoGrant, Some(LocalDenial::Unconfirmed));
        let grant = verdict
            .grant
            .filter(|_| is_unsigned)
            .and_then(|id| self.state.grants.get(id));

        if grant.is_some_and(|grant| !grant.terms.replaces.is_empty()) {
            let message = "the renewal of this grant has not been confirmed yet".to_owned();
            return Err(Unavailable::new(
                codes::HOST_SILENT,
                message,
                Fault::Unreachable.hint(),
            ));
        }
        Ok(())
    }

    /// Checks that this installation is current enough to rely on a grant. Returns true if only the operator's override
    /// makes it so.
    fn check_available(&self, verdict: &Verdict, at: Timestamp) -> Result<bool, Unavailable> {
        self.check_complete()?;
        let is_overridden = match self.check_following(at) {
            Ok(()) => false,
            Err(_) if self.override_until(at).is_some() => true,
            Err(unavailable) => return Err(unavailable),
        };
        // This limit is the group's, so no operator can override it.
        self.check_age(at, verdict.fresh_within, "the grant")?;
        Ok(is_overridden)
    }

    /// Fails if the ledger lacks entries that are still being copied here, or that this machine has seen.
    pub(super) fn check_complete(&self) -> Result<(), Unavailable> {
        if self.local.is_unfinished {
            return Err(Unavailable::unfinished());
        }
        let Some((error, head)) = &self.local.rollback else {
            return Ok(());
        };
        // If a restore caused the rollback, report the restore, because its hint describes the right recovery.
        let mut faults = self.local.faults.iter();
        if let Some(restored) = faults.find(|reported| reported.fault == Fault::Restored) {
            return Err(restored.to_error());
        }
        let hint = "fetch the missing entries from another member; after a deliberate rollback, run `althing verify --forget`";
        let mut unavailable = Unavailable::new(error.code(), error.to_string(), hint);
        unavailable.cause = head.map(|head| LedgerError::OtherHistory(head).into());
        Err(unavailable)
    }

    /// Checks that this installation is following the group: no serious fault, and not stale. The operator's override
    /// can lift these failures, and no others.
    pub(super) fn check_following(&self, at: Timestamp) -> Result<(), Unavailable> {
        // Missing entries can't change a verdict for a time before the last known entry, but a fork can.
        let is_history = at < self.present_from().min(self.view.state.now);
        let matters =
            |fault: Fault| fault.makes_unavailable() && (!is_history || fault == Fault::Fork);
        if let Some(problem) = &self.database_problem
            && problem.makes_unavailable
            && (!is_history || problem.fault == Fault::Fork)
        {
            return Err(problem.error.clone());
        }
        match self
            .local
            .faults
            .iter()
            .find(|reported| matters(reported.fault))
        {
            Some(reported) => Err(reported.to_error()),
            None => {
                self.check_in_touch(at)?;
                self.check_age(at, self.local.max_staleness, "--max-staleness")
            }
        }
    }

    fn check_age(
        &self,
        at: Timestamp,
        limit: Option<Seconds>,
        source: &str,
    ) -> Result<(), Unavailable> {
        let Some(limit) = limit else {
            return Ok(());
        };
        let is_too_old = |time: &Timestamp| at > time.saturating_add(limit);
        let Some(confirmed) = self.confirmed.filter(is_too_old) else {
            return match self.informed_at().filter(is_too_old) {
                Some(since) => {
                    let demand =
                        format!("{source} requires a ledger at most {} old", duration(limit));
                    let message = format!("{demand}, and {}", self.isolation(since, at));
                    Err(Unavailable::new(
                        codes::HOST_SILENT,
                        message,
                        ISOLATION_HINT,
                    ))
                }
                None => Ok(()),
            };
        };

        let (found, hint) = if confirmed == Timestamp::EARLIEST {
            ("is dated in the future".to_owned(), Fault::ClockSkew.hint())
        } else {
            let age = time::format::elapsed(elapsed(confirmed, at).get());
            (
                format!("was last confirmed {age} ago"),
                self.staleness_hint(),
            )
        };
        let message = format!(
            "{source} requires a ledger at most {} old, and this one {found}",
            duration(limit)
        );
        Err(Unavailable::new(codes::HOST_SILENT, message, hint))
    }

    /// The time since which a revocation could have passed without the host hearing of it.
    pub(super) fn informed_at(&self) -> Option<Timestamp> {
        let contacts = &self.local.facts.contacts;
        contacts.informed_at(self.local.role, &self.view.state, self.clock)
    }

    /// Describes which members' servers the host has not heard from. A replica knows only for how long, and neither
    /// the names nor which link is down.
    pub(super) fn isolation(&self, since: Timestamp, at: Timestamp) -> String {
        let length = time::format::elapsed(elapsed(since, at).get());
        let servers = self.local.facts.contacts.servers.iter();
        let unheard = servers.filter(|(_, heard)| **heard <= since);
        let names: Vec<_> = unheard
            .map(|(member, _)| self.state.members.name_of(*member))
            .collect();
        if names.is_empty() {
            return format!(
                "for {length} the server that this replica follows has been cut off from members who could revoke without it"
            );
        }
        format!(
            "for {length} the host has not heard from the servers of {}, who could revoke without it",
            names.join(", ")
        )
    }

    pub(super) fn staleness_hint(&self) -> &'static str {
        match self.local.role {
            Role::Replica => Fault::Unreachable.hint(),
            Role::Copy => {
                "this copy follows no host; `althing join URL` makes it a replica, which does"
            }
            Role::ClusterNode => {
                "see which nodes are missing with `althing cluster status`, and compare their clocks"
            }
            Role::Host => "check the connection to the database",
        }
    }

    pub(super) fn override_until(&self, at: Timestamp) -> Option<Timestamp> {
        let period = self.local.override_period.as_ref()?;
        period.contains(&at).then_some(period.end)
    }

    pub(super) fn host_age_at(&self, at: Timestamp) -> Option<Seconds> {
        let confirmed = self.confirmed.filter(|_| self.local.role != Role::Host)?;
        Some(elapsed(confirmed, at))
    }
}
