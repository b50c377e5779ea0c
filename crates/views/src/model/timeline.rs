//! What has happened, and what will happen unless someone acts.
//!
//! The timeline is a pure function of the state and the time. Its future comes from the rules themselves: every open
//! vote is run to its deadline with the ballots that it has now.
//!
//! **Invariant:** whenever a system's permission changes with time alone, its timeline has an event at that instant,
//! and has had it since the last signed statement. [`notices`](super::notices) decides when to tell people.

use std::collections::{BTreeMap, BTreeSet};

use super::notices::{NEWS, RECENT};
use super::outcome::Outcome;
use super::subjects::system_kind;
use super::system_uses::Uses;
use crate::SettledState;
use crate::input;
use althing::internal::authorization::Standings;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{Action, Grant, GrantId, GrantKind, ProposalId, Seconds, State, Subject, Timestamp};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventKind {
    VoteEnds(Outcome),
    /// A grant with a later start becomes valid.
    GrantStarts,
    GrantExpires,
    /// A freeze runs out, without having been lifted or extended.
    FreezeEnds,
    ReviewDue,
}

#[derive(Debug, Clone, Copy)]
pub struct TimelineEvent<'a> {
    pub at: Timestamp,
    pub kind: EventKind,
    /// The current state of the proposal that causes the event.
    pub proposal: &'a ProposalState,
    /// False for a forecast. Always false for a review, even an overdue one.
    pub is_past: bool,
}

/// The events of a whole group, the earliest first.
pub struct Timeline<'a> {
    /// The state with its deadlines applied up to `now`.
    pub state: &'a SettledState<'a>,
    pub now: Timestamp,
    /// The state once every open vote has ended.
    future: &'a State,
    events: Vec<TimelineEvent<'a>>,
}

/// The model or agent that an action is about, if it is about one.
pub fn system_of(action: &Action) -> Option<&Subject> {
    if let Some((_, terms)) = action.grants() {
        return Some(&terms.subject);
    }
    if let Some((_, terms)) = action.revokes() {
        return Some(&terms.subject);
    }
    match freeze_target(action)? {
        FreezeTarget::Subject(subject) => Some(subject),
        FreezeTarget::Everything => None,
    }
}

const fn freeze_target(action: &Action) -> Option<&FreezeTarget> {
    match action {
        Action::EmergencyFreeze { target, .. } | Action::LiftFreeze { target } => Some(target),
        _ => None,
    }
}

impl<'a> Timeline<'a> {
    pub fn of(state: &'a SettledState<'a>) -> Self {
        Self::of_proposals(state, state.proposals.iter())
    }

    /// The part of the timeline that [`of_system`](Self::of_system) needs: the votes on this system, on the agents that
    /// delegate to it, and on freezing everything. Its size does not depend on the number of other systems.
    pub fn for_system(state: &'a SettledState<'a>, subject: &Subject) -> Self {
        let holders = state.future().state().grants.holders(subject);
        Self::of_proposals(state, state.proposals.bearing_on(&holders).into_iter())
    }

    /// The part of the timeline that [notices](Self::notices) need: open and recently ended votes, current and recent
    /// freezes and grants, and rejected votes on the systems of those grants and open votes. The rest of the history is
    /// skipped.
    pub fn for_notices(state: &'a SettledState<'a>) -> Self {
        let ago = |time: Seconds| {
            let micros = state.at.as_micros().saturating_sub(time.get() * 1_000_000);
            Timestamp::from_micros(micros).unwrap_or(Timestamp::EARLIEST)
        };

        let proposals = &state.proposals;
        let mut chosen = Vec::from_iter(proposals.open());
        let ended = proposals.last_ended();
        let recent = ended.take_while(|(_, end)| end.at >= ago(RECENT));
        chosen.extend(recent.map(|(proposal, _)| proposal));
        let freezes = state.grants.freezes(ago(NEWS));
        chosen.extend(freezes.filter_map(|(_, freeze)| proposals.get(freeze.by)));

        let grants = state.grants.ending_after(ago(NEWS));
        chosen.extend(grants.iter().filter_map(|(id, _)| proposals.get(*id)));
        let mut systems = BTreeSet::from_iter(grants.iter().map(|(_, grant)| &grant.terms.subject));
        systems.extend(
            proposals
                .open()
                .filter_map(|open| system_of(&open.content.action)),
        );
        for system in systems {
            chosen.extend(proposals.rejected_about(system.as_str()));
        }

        let in_order = BTreeMap::from_iter(chosen.into_iter().map(|it| (it.entry, it)));
        Self::of_proposals(state, in_order.into_values())
    }

    fn of_proposals(
        state: &'a SettledState<'a>,
        proposals: impl Iterator<Item = &'a ProposalState>,
    ) -> Self {
        let now = state.at;
        let standings = state.standings();
        let future = state.future().state();
        let mut events = Vec::new();
        let mut reviews = ReviewDates::default();

        for proposal in proposals {
            let ended = future.proposals.get(proposal.id).unwrap_or(proposal);
            for (at, kind) in consequences(future, ended) {
                // A replica leaves a vote open past its deadline until it has heard from the host.
                let is_past = at <= now && proposal.ended.is_some();
                events.push(TimelineEvent {
                    at,
                    kind,
                    proposal,
                    is_past,
                });
            }

            if let Some(at) = reviews.of(state, &standings, proposal.id) {
                events.push(TimelineEvent {
                    at,
                    kind: EventKind::ReviewDue,
                    proposal,
                    is_past: false,
                });
            }
        }

        events.sort_by_key(|event| event.at);
        Self {
            state,
            now,
            future,
            events,
        }
    }

    pub fn events(&self) -> &[TimelineEvent<'a>] {
        &self.events
    }

    /// The votes that ended in the last 30 days, the latest first.
    pub(crate) fn recent_decisions(&self) -> impl Iterator<Item = &TimelineEvent<'a>> {
        self.events().iter().rev().filter(|event| {
            matches!(event.kind, EventKind::VoteEnds(_))
                && event.is_past
                && self.now < event.at.saturating_add(RECENT)
        })
    }

    /// Whether a review is overdue. A review date covers a whole day, so that day must have ended.
    pub fn is_overdue(&self, review: &TimelineEvent<'_>) -> bool {
        review.at.saturating_add(Seconds::DAY) <= self.now
    }

    /// One system's events, including freezes of everything and events that affect the agents that delegate to it.
    pub(crate) fn of_system(&self, subject: &Subject) -> Vec<TimelineEvent<'a>> {
        let standings = self.standings();
        let mut decisions = BTreeSet::<ProposalId>::new();
        let mut delegators = BTreeSet::new();

        for (own, _) in self.grants_of(subject) {
            decisions.extend(
                standings
                    .grant(own, Timestamp::MAX)
                    .and_then(|grant| grant.ended_by),
            );
            decisions.insert(own);
            for grant in self.future.grants.lineage(own) {
                decisions.extend(grant.parent);
                decisions.extend(grant.ended.map(|(by, _)| by));
                delegators.insert(&grant.terms.subject);
            }
        }

        let first_grant = self.grants_of(subject).map(|(_, grant)| grant.granted_at);
        let first_grant = first_grant.min().unwrap_or(Timestamp::MAX);

        let concerns_it = |event: &&TimelineEvent<'a>| {
            let action = &event.proposal.content.action;
            if system_of(action) == Some(subject) {
                return true;
            }
            if let Some(target) = freeze_target(action) {
                return event.at >= first_grant
                    && delegators.iter().any(|holder| target.covers(holder));
            }
            event.kind != EventKind::ReviewDue && decisions.contains(&event.proposal.id)
        };

        self.events.iter().filter(concerns_it).copied().collect()
    }

    /// The standing of each grant at this installation, at any past or future time.
    pub fn standings(&self) -> Standings<'_> {
        Standings::of(self.future).with_denials(self.state.denials.as_ref())
    }

    /// The state once every open vote has ended.
    pub const fn future(&self) -> &'a State {
        self.future
    }

    /// A grant, including one that an open vote will issue.
    pub(crate) fn grant(&self, id: GrantId) -> Option<&Grant> {
        self.future.grants.get(id)
    }

    /// Whether this grant has a delegation that has not been ended, including one that an open vote will issue.
    pub(crate) fn has_delegations(&self, id: GrantId) -> bool {
        // Skip the scan for models: only agents delegate, and a thousand models can be up for renewal.
        if self
            .grant(id)
            .is_some_and(|grant| grant.kind == GrantKind::Model)
        {
            return false;
        }
        let mut grants = self.future.grants.iter();
        grants.any(|(_, grant)| grant.parent == Some(id) && grant.ended.is_none())
    }

    fn grants_of(&self, subject: &Subject) -> impl Iterator<Item = (GrantId, &Grant)> {
        let grants = &self.future.grants;
        let ids = GrantKind::ALL
            .iter()
            .flat_map(|kind| grants.of(*kind, subject));
        ids.filter_map(|id| Some((*id, grants.get(*id)?)))
    }
}

/// The end of a vote, and the timed events that follow from it: a grant's start and expiry, or the end of a freeze.
fn consequences(future: &State, proposal: &ProposalState) -> Vec<(Timestamp, EventKind)> {
    let Some(end) = &proposal.ended else {
        return Vec::new();
    };
    let mut found = vec![(end.at, EventKind::VoteEnds(Outcome::of(proposal)))];

    if let Some(grant) = future.grants.get(proposal.id) {
        let limits = [
            (
                grant.terms.not_before,
                EventKind::GrantStarts,
                CheckReason::Granted,
            ),
            (
                grant.expires_at,
                EventKind::GrantExpires,
                CheckReason::Expired,
            ),
        ];
        for (at, kind, expected) in limits {
            if let Some(at) = at
                && at > grant.granted_at
                && grant.state(at) == expected
            {
                found.push((at, kind));
            }
        }
    }

    if let Action::EmergencyFreeze {
        duration_seconds, ..
    } = proposal.content.action
    {
        // A freeze that is lifted or extended ends sooner than it was meant to.
        let until = end.at.saturating_add(duration_seconds);
        let mut imposed = future.grants.freezes(end.at);
        if imposed.any(|(_, freeze)| freeze.by == proposal.id && freeze.until == until) {
            found.push((until, EventKind::FreezeEnds));
        }
    }

    found
}

/// Each use's review date, keyed by its newest live grant. A subject's dates are computed on first access.
#[derive(Default)]
struct ReviewDates<'a> {
    read: BTreeSet<(GrantKind, &'a Subject)>,
    dates: BTreeMap<GrantId, Timestamp>,
}

impl<'a> ReviewDates<'a> {
    fn of(
        &mut self,
        state: &'a SettledState<'_>,
        standings: &Standings<'_>,
        id: GrantId,
    ) -> Option<Timestamp> {
        let grant = state.grants.get(id)?;
        if grant.ended.is_some_and(|(_, end)| end <= state.at) {
            return None;
        }

        let kind = system_kind(grant.kind);
        let subject = &grant.terms.subject;
        if self.read.insert((kind, subject)) {
            state.proposals.described_about(subject.as_str()).next()?;
            let live = BTreeSet::from_iter(
                standings
                    .live_grants(kind, subject, state.at)
                    .filter(|live| !live.is_over())
                    .map(|live| live.id),
            );

            for found in Uses::of(state, kind, subject).all() {
                // An agent is reviewed under its own grant rather than under a delegation.
                let is_own = |id: &GrantId| {
                    state
                        .grants
                        .get(*id)
                        .is_some_and(|grant| grant.kind == kind)
                };
                let newest = found
                    .grants
                    .iter()
                    .copied()
                    .filter(|id| live.contains(id))
                    .max_by_key(is_own);
                self.dates
                    .extend(newest.zip(input::time(&found.facts.review_date).ok()));
            }
        }
        self.dates.get(&id).copied()
    }
}
