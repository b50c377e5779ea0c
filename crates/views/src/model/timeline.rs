//! What has happened, and what will happen unless someone acts.
//!
//! The timeline is a pure function of the state and the time. Its future comes from the rules themselves: every open
//! vote is run to its deadline with the ballots that it has now.
//!
//! **Promise:** whenever a system's permission changes with time alone, its timeline has an event at that instant, and
//! has had it since the last signed statement. [`notices`](super::notices) decides when to tell people.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use super::notices::{NEWS, RECENT};
use super::outcome::Outcome;
use super::register::{approved_facts, current_grant};
use crate::input;
use althing::authorization::RevokedAgents;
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
pub struct Event<'a> {
    pub at: Timestamp,
    pub kind: EventKind,
    /// The proposal that it follows from, as it stands now.
    pub proposal: &'a ProposalState,
    /// False for a forecast. A review is never past while its date is on record.
    pub is_past: bool,
}

/// Whether the group lets a system run anywhere.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Allowed,
    Frozen,
    NotAllowed,
}

/// The events of a whole group, the earliest first.
pub struct Timeline<'a> {
    /// The state with its deadlines applied up to `now`.
    pub state: &'a State,
    pub now: Timestamp,
    /// The state once every open vote has ended.
    future: Cow<'a, State>,
    /// Worked out for the first delegation.
    revoked_agents: OnceLock<RevokedAgents>,
    events: Vec<Event<'a>>,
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
    pub fn of(state: &'a State, now: Timestamp) -> Self {
        Self::of_proposals(state, now, state.proposals.iter())
    }

    /// As much of the timeline as its [notices](Self::notices) follow from, which does not grow with the history: the
    /// votes that are open or ended lately, the freezes and grants that may be news, and those systems' rejections.
    pub fn for_notices(state: &'a State, now: Timestamp) -> Self {
        let ago = |time: Seconds| {
            let micros = now.as_micros().saturating_sub(time.get() * 1_000_000);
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
        Self::of_proposals(state, now, in_order.into_values())
    }

    fn of_proposals(
        state: &'a State,
        now: Timestamp,
        proposals: impl Iterator<Item = &'a ProposalState>,
    ) -> Self {
        let future = state.settled(Timestamp::MAX);
        let mut events = Vec::new();
        for proposal in proposals {
            let ended = future.proposals.get(proposal.id).unwrap_or(proposal);
            for (at, kind) in consequences(&future, ended) {
                // A replica leaves a vote open past its deadline until it has heard from the host.
                let is_past = at <= now && proposal.ended.is_some();
                events.push(Event {
                    at,
                    kind,
                    proposal,
                    is_past,
                });
            }
            if let Some(at) = review_date(state, proposal.id, now) {
                events.push(Event {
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
            revoked_agents: OnceLock::new(),
            future,
            events,
        }
    }

    pub fn events(&self) -> &[Event<'a>] {
        &self.events
    }

    /// One system's events, including freezes of everything and what befalls the agents that delegate to it.
    pub fn of_system(&self, subject: &Subject) -> Vec<Event<'a>> {
        let mut decisions = BTreeSet::<ProposalId>::new();
        let mut delegators = BTreeSet::new();
        for (own, _) in self.grants_of(subject) {
            decisions.extend(self.holder_revocation(own).map(|(by, _)| by));
            decisions.insert(own);
            for grant in self.future.grants.lineage(own) {
                decisions.extend(grant.parent);
                decisions.extend(grant.ended.map(|(by, _)| by));
                delegators.insert(&grant.terms.subject);
            }
        }
        let first_grant = self.grants_of(subject).map(|(_, grant)| grant.granted_at);
        let first_grant = first_grant.min().unwrap_or(Timestamp::MAX);
        let concerns_it = |event: &&Event<'a>| {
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

    /// A system's standing at any time, past or future.
    pub fn standing(&self, subject: &Subject, at: Timestamp) -> Standing {
        if self.valid_grants(subject, at).next().is_none() {
            Standing::NotAllowed
        } else if self.future.grants.is_frozen(subject, at) {
            Standing::Frozen
        } else {
            Standing::Allowed
        }
    }

    /// The grants that allow something at `at`, unless their subject is frozen.
    pub(crate) fn valid_grants(
        &self,
        subject: &Subject,
        at: Timestamp,
    ) -> impl Iterator<Item = (GrantId, &Grant)> {
        let grants = &self.future.grants;
        self.grants_of(subject).filter(move |(id, grant)| {
            let is_valid = |grant: &Grant| grant.state(at) == CheckReason::Granted;
            let mut parents = grants.lineage(*id).skip(1);
            grant.granted_at <= at
                && is_valid(grant)
                && parents
                    .all(|parent| is_valid(parent) && !grants.is_frozen(&parent.terms.subject, at))
                && !self.is_holder_revoked(*id, at)
        })
    }

    /// Whether a delegation from this grant stands, or will once its vote has ended.
    pub(crate) fn has_delegations(&self, id: GrantId) -> bool {
        let mut grants = self.future.grants.iter();
        grants.any(|(_, grant)| grant.parent == Some(id) && grant.ended.is_none())
    }

    /// Whether a delegation has ended with the revocation of an agent.
    pub(crate) fn is_holder_revoked(&self, grant: GrantId, at: Timestamp) -> bool {
        let ending = self.holder_revocation(grant);
        ending.is_some_and(|(_, end)| end <= at)
    }

    fn holder_revocation(&self, grant: GrantId) -> Option<(ProposalId, Timestamp)> {
        self.future.grants.get(grant)?.parent?;
        let revoked = self
            .revoked_agents
            .get_or_init(|| RevokedAgents::of(&self.future));
        revoked.ending(grant, &self.future)
    }

    fn grants_of(&self, subject: &Subject) -> impl Iterator<Item = (GrantId, &Grant)> {
        let grants = &self.future.grants;
        let ids = GrantKind::ALL
            .iter()
            .flat_map(|kind| grants.of(*kind, subject));
        ids.filter_map(|id| Some((*id, grants.get(*id)?)))
    }
}

/// The end of a vote, and everything that time will make of its decision.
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

/// A system's review date, if this is its current grant.
fn review_date(state: &State, id: GrantId, now: Timestamp) -> Option<Timestamp> {
    let grant = state.grants.get(id)?;
    let subject = &grant.terms.subject;
    let (current, _) = current_grant(state, grant.kind, subject, now)?;
    if current != id {
        return None;
    }
    input::time(&approved_facts(state, grant.kind, subject, None).review_date).ok()
}
