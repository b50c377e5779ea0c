//! How long decisions took, and how long each member kept allowing a model after a stop.

use std::collections::BTreeSet;
use std::ops::Range;

use althing::internal::format::abbreviated;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::values::slug::Slug;
use althing::{
    Action, Event, GrantId, GrantKind, ProposalStatus, Seconds, State, Subject, Timestamp,
};
use serde::Serialize;

use crate::member::Participant;
use crate::plan::{FREEZE, Opinion, PlannedAction};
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

/// How soon a planned freeze or revocation that honest members approve of reached each member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct StopReport {
    /// The index into [`Report::votes`](crate::Report::votes).
    pub vote: usize,
    /// The day for which it was planned.
    pub planned_day: u32,
    /// When the proposer first signed. That is on a later day if the proposer was down.
    pub proposed_at: Timestamp,
    /// Those who were members when it was decided, and later ones that still allowed the model.
    pub members: Vec<StopReach>,
}

impl StopReport {
    /// How long the slowest member went on allowing the model, in total; `None` if one never stopped.
    pub(crate) fn longest(&self) -> Option<u64> {
        self.members
            .iter()
            .try_fold(0, |longest, member| Some(member.seconds?.max(longest)))
    }
}

/// How long one member kept allowing a model after its stop was proposed. A pending stop ends this too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct StopReach {
    /// The member.
    pub member: Slug,
    /// When the member allowed the model. A member that is down allows nothing.
    pub periods: Vec<Range<Timestamp>>,
    /// The total length of the periods; `None` if the member never stopped.
    pub seconds: Option<u64>,
}

pub(crate) const fn seconds(period: &Range<Timestamp>) -> u64 {
    period
        .end
        .as_micros()
        .saturating_sub(period.start.as_micros())
        / 1_000_000
}

impl Exposure {
    pub(crate) fn length(&self) -> String {
        let ongoing = if self.ongoing { " (never stopped)" } else { "" };
        format!("{}{ongoing}", abbreviated(self.seconds))
    }

    pub(crate) fn has_same_revocation(&self, other: &Self) -> bool {
        self.revoked_at == other.revoked_at && self.subject == other.subject
    }
}

/// When a freeze that passed ran out or was lifted.
fn freeze_end(vote: &ProposalState, state: &State) -> Option<Timestamp> {
    let passed_at = |vote: &ProposalState| {
        let end = vote
            .ended
            .as_ref()
            .filter(|_| vote.status == ProposalStatus::Passed);
        Some(end?.at)
    };
    let Action::EmergencyFreeze {
        target,
        duration_seconds,
    } = &vote.content.action
    else {
        return None;
    };

    let (start, lift) = (
        passed_at(vote)?,
        Action::LiftFreeze {
            target: target.clone(),
        },
    );
    let lifts = state
        .proposals
        .iter()
        .filter(|other| other.content.action == lift);
    let lifted = lifts.filter_map(passed_at).filter(|at| *at > start);
    lifted
        .chain([start.saturating_add(*duration_seconds)])
        .min()
}

fn allows(state: &State, grants: &BTreeSet<GrantId>, at: Timestamp) -> bool {
    let state = state.settled(at);
    let mut known = grants.iter().filter_map(|id| state.grants.get(*id));
    known.any(|grant| {
        grant.state(at) == CheckReason::Granted && !state.grants.is_frozen(&grant.terms.subject, at)
    })
}

impl World<'_> {
    /// Adds the current state of a member's replica to its history, if the state has changed.
    pub(crate) fn observe(&mut self, member: usize) {
        let Participant {
            replica, states, ..
        } = &mut self.members[member];
        if states.last().is_none_or(|(_, last)| {
            (last.term, last.entries) != (replica.state.term, replica.state.entries)
        }) {
            states.push((self.now, replica.state.clone()));
        }
    }

    pub(crate) fn decision_times(&self, state: &State) -> Vec<DecisionTime> {
        let times = self
            .planned
            .iter()
            .enumerate()
            .filter_map(|(vote, planned)| {
                let proposed_at = planned.proposed_at()?;
                let decided_at = planned.vote(state)?.ended.as_ref()?.at;
                Some(DecisionTime {
                    vote,
                    proposed_at,
                    decided_at,
                    seconds: seconds(&(proposed_at..decided_at)),
                })
            });
        times.collect()
    }

    fn observed_until(&self) -> Timestamp {
        self.observed_until.unwrap_or(self.now)
    }

    pub(crate) fn stop_reports(&self, state: &State) -> Vec<StopReport> {
        let plans = self.scenario.votes.iter().zip(&self.planned).enumerate();
        let stops = plans.filter_map(|(vote, (plan, planned))| {
            let model = plan.propose.stopped()?;
            let is_expected = if !plan.ballots.is_empty() {
                let status = planned.vote(state).map(|it| it.status);
                status == Some(ProposalStatus::Passed) || self.has_honest_majority(vote)
            } else {
                plan.honest == Opinion::Approve
            };
            if !is_expected {
                return None;
            }
            let (proposed_at, (_, signed_last)) =
                (planned.proposed_at()?, planned.attempts.last()?);

            let older = state
                .grants
                .of(GrantKind::Model, &model)
                .iter()
                .filter(|grant| {
                    let vote = state.proposals.get(**grant);
                    vote.is_some_and(|vote| vote.content.created_at <= *signed_last)
                });
            let grants: BTreeSet<GrantId> = older.copied().collect();
            if grants.is_empty() {
                return None;
            }

            let is_freeze = matches!(plan.propose, PlannedAction::Freeze(_));
            let end = planned.vote(state).and_then(|vote| vote.ended.as_ref());
            let decided_at = end.map_or(*signed_last, |end| end.at);
            let members = self.members.iter().filter_map(|member| {
                let seat = state.members.get(member.node)?;
                let is_member = seat.left_at.is_none_or(|at| at > decided_at);
                is_member.then_some((member, seat.joined_at))
            });

            // Stop measuring when a freeze ends, because a later denial has another cause.
            let over = planned.vote(state).and_then(|vote| freeze_end(vote, state));
            let is_unrecorded = is_freeze && over.is_none();
            let earliest_end = is_unrecorded.then(|| signed_last.saturating_add(FREEZE));
            let unrecorded = || {
                is_unrecorded.then(|| self.pending_freeze_end(&model, proposed_at..*signed_last))
            };
            let over = over
                .or_else(unrecorded)
                .map_or(self.observed_until(), |over| {
                    over.min(self.observed_until())
                });

            let members = members.filter_map(|(member, joined_at)| {
                let since = joined_at.clamp(proposed_at, self.observed_until().max(proposed_at));
                let mut periods = self.allowing(member, (&model, &grants), since, earliest_end);
                periods.retain(|period| period.start < over);
                periods
                    .iter_mut()
                    .for_each(|period| period.end = period.end.min(over));

                let end = periods.last().map_or(proposed_at, |last| last.end);
                let mut crashes = self.trace.crashes(member.number);
                let is_missed =
                    end >= over || crashes.any(|crash| crash.contains(&end) && crash.end >= over);
                (joined_at <= decided_at || !periods.is_empty()).then(|| StopReach {
                    member: member.name.clone(),
                    seconds: (!is_missed).then(|| periods.iter().map(seconds).sum()),
                    periods,
                })
            });
            Some(StopReport {
                vote,
                planned_day: plan.day,
                proposed_at,
                members: members.collect(),
            })
        });
        stops.collect()
    }

    /// The latest time at which a freeze that was never recorded has ended. `signed` runs from its first signing to its
    /// last.
    fn pending_freeze_end(&self, model: &Subject, signed: Range<Timestamp>) -> Timestamp {
        let denials = self.members.iter().flat_map(|member| &member.denials);
        let denials = denials.filter(|(at, denied)| *at >= signed.start && denied.contains(model));
        let deadline = signed.end.saturating_add(Seconds::DAY);
        let start = denials.fold(deadline, |first, (at, _)| first.min(*at));
        start.saturating_add(FREEZE)
    }

    pub(crate) fn exposures(&self, ledger: &PlayedLedger) -> Vec<Exposure> {
        let mut exposures = Vec::new();
        for entry in &ledger.entries {
            if let Event::AuthorizationRevoked {
                grant_ids, subject, ..
            } = &entry.event
                && !grant_ids.is_empty()
                && entry.timestamp < self.observed_until()
            {
                let members = self.members.iter().filter_map(|member| {
                    Some((member, ledger.state.members.get(member.node)?.joined_at))
                });
                exposures.extend(members.map(|(member, joined_at)| {
                    let since = joined_at.clamp(entry.timestamp, self.observed_until());
                    let periods = self.allowing(member, (subject, grant_ids), since, None);
                    Exposure {
                        member: member.name.clone(),
                        subject: subject.clone(),
                        revoked_at: entry.timestamp,
                        seconds: periods.iter().map(seconds).sum(),
                        ongoing: periods
                            .last()
                            .is_some_and(|last| last.end == self.observed_until()),
                        periods,
                    }
                }));
            }
        }

        exposures
    }

    /// The periods after `since` in which a member allowed the subject under one of `grants`. A freeze that was never
    /// recorded has no exact end, so once a member has obeyed it, periods that begin after `earliest_end` don't count.
    fn allowing(
        &self,
        member: &Participant,
        (subject, grants): (&Subject, &BTreeSet<GrantId>),
        since: Timestamp,
        earliest_end: Option<Timestamp>,
    ) -> Vec<Range<Timestamp>> {
        let crashes: Vec<_> = self.trace.crashes(member.number).collect();
        // The answer is constant between these instants.
        let mut changes = BTreeSet::from([since, self.observed_until()]);
        changes.extend(member.denials.iter().map(|(at, _)| *at));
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

        let changes = changes.range(since..=self.observed_until()).copied();
        let mut periods: Vec<Range<Timestamp>> = Vec::new();
        let mut has_denied = false;
        for (start, end) in changes.clone().zip(changes.skip(1)) {
            let known = member.states.iter().rfind(|(at, _)| *at <= start);
            let denials = member.denials.iter().rfind(|(at, _)| *at <= start);
            let is_denied = denials.is_some_and(|(_, denied)| denied.contains(subject));
            let is_frozen = || {
                known
                    .is_some_and(|(_, state)| state.settled(start).grants.is_frozen(subject, start))
            };
            has_denied = has_denied || earliest_end.is_some() && (is_denied || is_frozen());

            if known.is_some_and(|(_, state)| allows(state, grants, start))
                && !is_denied
                && !crashes.iter().any(|crash| crash.contains(&start))
            {
                match periods.last_mut() {
                    Some(last) if last.end == start => last.end = end,
                    _ if has_denied && Some(start) >= earliest_end => break,
                    _ => periods.push(start..end),
                }
            }
        }
        periods
    }
}
