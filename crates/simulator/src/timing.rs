//! How long decisions took, and how long each member kept allowing what the group had revoked.

use std::collections::BTreeSet;
use std::ops::Range;

use althing::rules::grants::CheckReason;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{Event, GrantId, State, Subject, Timestamp};
use serde::Serialize;

use crate::founding::START;
use crate::member::Participant;
use crate::report::PlayedLedger;
use crate::world::World;

/// The time from signing a planned proposal to the end of its vote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct DecisionTime {
    /// The index into [`Report::votes`](crate::Report::votes).
    pub vote: usize,
    /// When the proposer signed.
    pub proposed_at: Timestamp,
    /// When the vote ended.
    pub decided_at: Timestamp,
    /// The time in between.
    pub seconds: u64,
}

/// How long one member kept allowing a subject after its revocation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Exposure {
    /// The member.
    pub member: Slug,
    /// The revoked model or agent.
    pub subject: Subject,
    /// When the revocation passed.
    pub revoked_at: Timestamp,
    /// When the member allowed it. A freeze or a crash interrupts a period.
    pub periods: Vec<Range<Timestamp>>,
    /// The total length of the periods.
    pub seconds: u64,
    /// Whether the member still allowed it when the run ended.
    pub ongoing: bool,
}

pub(crate) const fn seconds(period: &Range<Timestamp>) -> u64 {
    period
        .end
        .as_micros()
        .saturating_sub(period.start.as_micros())
        / 1_000_000
}

pub(crate) fn in_words(seconds: u64) -> String {
    match (seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60) {
        (0, 0, 0) => format!("{seconds} s"),
        (0, 0, minutes) => format!("{minutes} min"),
        (0, hours, minutes) => format!("{hours} h {minutes} min"),
        (days, hours, _) => format!("{days} d {hours} h"),
    }
}

impl Exposure {
    pub(crate) fn length(&self) -> String {
        let ongoing = if self.ongoing { " (never stopped)" } else { "" };
        format!("{}{ongoing}", in_words(self.seconds))
    }

    pub(crate) fn has_same_revocation(&self, other: &Self) -> bool {
        self.revoked_at == other.revoked_at && self.subject == other.subject
    }
}

fn allows(state: &State, grants: &BTreeSet<GrantId>, at: Timestamp) -> bool {
    let state = state.settled(at);
    let mut known = grants.iter().filter_map(|id| state.grants.get(*id));
    known.any(|grant| {
        grant.state(at) == CheckReason::Granted && !state.grants.is_frozen(&grant.terms.subject, at)
    })
}

impl World<'_> {
    /// Remembers what a member's replica holds from now on.
    pub(crate) fn observe(&mut self, member: usize) {
        let Participant {
            replica, states, ..
        } = &mut self.members[member];
        if states
            .last()
            .is_none_or(|(_, last)| last.entries != replica.state.entries)
        {
            states.push((self.now, replica.state.clone()));
        }
    }

    pub(crate) fn decision_times(&self, state: &State) -> Vec<DecisionTime> {
        let times = self
            .planned
            .iter()
            .enumerate()
            .filter_map(|(vote, planned)| {
                let proposal = state.proposals.get(planned.id?)?;
                let (proposed_at, decided_at) =
                    (proposal.content.created_at, proposal.ended.as_ref()?.at);
                Some(DecisionTime {
                    vote,
                    proposed_at,
                    decided_at,
                    seconds: seconds(&(proposed_at..decided_at)),
                })
            });
        times.collect()
    }

    pub(crate) fn exposures(&self, ledger: &PlayedLedger) -> Vec<Exposure> {
        let mut exposures = Vec::new();
        for entry in &ledger.entries {
            if let Event::AuthorizationRevoked {
                grant_ids, subject, ..
            } = &entry.event
                && !grant_ids.is_empty()
                && entry.timestamp < self.observed_until
            {
                let members = self
                    .members
                    .iter()
                    .filter(|member| ledger.state.members.get(member.node).is_some());
                exposures.extend(members.map(|member| {
                    let periods = self.allowing(member, grant_ids, entry.timestamp);
                    Exposure {
                        member: member.name.clone(),
                        subject: subject.clone(),
                        revoked_at: entry.timestamp,
                        seconds: periods.iter().map(seconds).sum(),
                        ongoing: periods
                            .last()
                            .is_some_and(|last| last.end == self.observed_until),
                        periods,
                    }
                }));
            }
        }
        exposures
    }

    /// The periods after `since` in which a member's replica honoured one of these grants.
    fn allowing(
        &self,
        member: &Participant,
        grants: &BTreeSet<GrantId>,
        since: Timestamp,
    ) -> Vec<Range<Timestamp>> {
        let midnight = |day| START.saturating_add(Seconds::days(day));
        let crashes = self
            .scenario
            .outages
            .iter()
            .filter(|outage| outage.crash && outage.members.contains(&member.name));
        let crashes: Vec<_> = crashes
            .map(|outage| midnight(outage.from_day)..midnight(outage.until_day))
            .collect();
        // The answer is constant between these instants.
        let mut changes = BTreeSet::from([since, self.observed_until]);
        changes.extend(crashes.iter().flat_map(|crash| [crash.start, crash.end]));
        for (at, state) in &member.states {
            changes.insert(*at);
            changes.extend(state.proposals.open().map(|proposal| proposal.deadline));
            changes.extend(state.grants.freezes(*at).map(|(_, freeze)| freeze.until));
            let known = grants.iter().filter_map(|id| state.grants.get(*id));
            changes.extend(
                known
                    .flat_map(|grant| [grant.terms.not_before, grant.expires_at])
                    .flatten(),
            );
        }
        let changes = changes.range(since..=self.observed_until).copied();
        let mut periods: Vec<Range<Timestamp>> = Vec::new();
        for (start, end) in changes.clone().zip(changes.skip(1)) {
            let known = member.states.iter().rfind(|(at, _)| *at <= start);
            if known.is_some_and(|(_, state)| allows(state, grants, start))
                && !crashes.iter().any(|crash| crash.contains(&start))
            {
                match periods.last_mut() {
                    Some(last) if last.end == start => last.end = end,
                    _ => periods.push(start..end),
                }
            }
        }
        periods
    }
}
