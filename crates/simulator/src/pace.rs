//! The settings of a scenario that are given in seconds: outages, voting delays and the freshness limit of grants.
//!
//! Everything else moves in hours and days. Ticking every second would make a run of weeks far too slow, so these are
//! scheduled only for the instants at which they matter.

use std::ops::Range;

use althing::values::slug::Slug;
use althing::{ProposalStatus, Timestamp};
use althing_hosting::internal::Replication;
use serde::{Deserialize, Serialize};

use crate::founding::START;
use crate::member::Participant;
use crate::plan::Planned;
use crate::scenario::{Outage, Scenario, ScenarioError, VotePlan, expect};
use crate::setup::{Mode, Setup};
use crate::world::{DAY, Happening, SECOND, World};

const DAY_SECONDS: u64 = DAY / SECOND;

/// An outage whose seconds count from the start of `day`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TimedOutage {
    pub(crate) members: Vec<Slug>,
    day: u32,
    from_second: u32,
    until_second: u32,
    #[serde(default)]
    crash: bool,
}

/// Members who vote a fixed time after they hear of a proposal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MemberDelay {
    /// Everyone, if it is left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) members: Option<Vec<Slug>>,
    seconds: u32,
}

/// An [`Outage`] or a [`TimedOutage`], with its period as timestamps.
pub(crate) struct Downtime<'a> {
    pub(crate) members: &'a [Slug],
    pub(crate) period: Range<Timestamp>,
    pub(crate) crash: bool,
}

fn time_of(day: u32, second: u32) -> Timestamp {
    let offset = (u64::from(day) * DAY_SECONDS + u64::from(second)).saturating_mul(SECOND);
    Timestamp::from_micros(START.as_micros().saturating_add(offset)).unwrap_or(Timestamp::MAX)
}

impl Setup {
    pub(crate) fn downtimes<'a>(
        &'a self,
        scenario: &'a Scenario,
    ) -> impl Iterator<Item = Downtime<'a>> {
        let in_days = scenario.outages.iter().map(|outage: &Outage| Downtime {
            members: &outage.members,
            period: time_of(outage.from_day, 0)..time_of(outage.until_day, 0),
            crash: outage.crash,
        });
        in_days.chain(self.timed_outages.iter().map(|outage| Downtime {
            members: &outage.members,
            period: time_of(outage.day, outage.from_second)
                ..time_of(outage.day, outage.until_second),
            crash: outage.crash,
        }))
    }

    /// The first day on which no outage is left.
    pub(crate) fn outages_end(&self, scenario: &Scenario) -> u64 {
        let end = self
            .downtimes(scenario)
            .map(|outage| outage.period.end)
            .max();
        (end.unwrap_or(START).as_micros() - START.as_micros()).div_ceil(DAY)
    }

    /// A member's delay in microseconds. A rule that names the member takes precedence over a rule for everyone.
    pub(crate) fn delay_of(&self, member: &Slug) -> Option<u64> {
        let named = self.delays.iter().find(|rule| {
            rule.members
                .as_ref()
                .is_some_and(|names| names.contains(member))
        });
        let rule = named.or_else(|| self.delays.iter().find(|rule| rule.members.is_none()))?;
        Some(u64::from(rule.seconds) * SECOND)
    }

    pub(crate) fn validate_pace(&self, scenario: &Scenario) -> Result<(), ScenarioError> {
        let members = scenario.each_member();
        let check_names = |names: &[Slug], place: String| {
            names.iter().try_for_each(|name| {
                expect(
                    members.iter().any(|member| member.name == *name),
                    &place,
                    "a member",
                    name,
                )
            })
        };

        for (index, outage) in self.timed_outages.iter().enumerate() {
            check_names(&outage.members, format!("timed_outages[{index}].members"))?;
            let is_in_order = outage.from_second < outage.until_second
                && time_of(outage.day, outage.until_second) <= time_of(Scenario::MAX_DAY, 0);
            expect(
                is_in_order,
                &format!("timed_outages[{index}].until_second"),
                "an end after the start, by day 365",
                outage.until_second,
            )?;
        }
        for (index, delay) in self.delays.iter().enumerate() {
            check_names(
                delay.members.as_deref().unwrap_or_default(),
                format!("delays[{index}].members"),
            )?;
            expect(
                u64::from(delay.seconds) <= 7 * DAY_SECONDS,
                &format!("delays[{index}].seconds"),
                "at most 604800, which is a week",
                delay.seconds,
            )?;
        }

        if let Some(limit) = self.fresh_within {
            expect(
                limit >= 4,
                "fresh_within",
                "at least 4 seconds, because simulated clocks count whole ones",
                limit,
            )?;
            let hours = scenario.network.delay_hours;
            expect(
                hours == 0,
                "network.delay_hours",
                "no delay together with fresh_within; use an outage instead",
                hours,
            )?;
        }
        Ok(())
    }
}

impl World<'_> {
    /// The time until an outage begins or ends, or else until the next day.
    pub(crate) fn until_next_change(&self) -> u64 {
        let edges = self
            .setup
            .downtimes(self.scenario)
            .flat_map(|outage| [outage.period.start, outage.period.end]);
        let now = self.now.as_micros();
        let waits = edges
            .filter(|edge| *edge > self.now)
            .map(|edge| edge.as_micros() - now);
        waits.fold(DAY - (now - START.as_micros()) % DAY, u64::min)
    }

    /// Wakes the honest members that have a delay, because a new day or the end of an outage may let them act.
    pub(crate) fn prompt_members(&mut self) {
        for member in self.honest_members().iter() {
            if self.members[member].delay.is_some() {
                self.schedule(0, member, Happening::Acts);
            }
        }
    }

    /// After an event at `affected`, schedules the ballots of members with a delay on proposals that are new to them.
    pub(crate) fn plan_ballots(&mut self, affected: usize) {
        for member in 0..self.members.len() {
            // Only real nodes learn something during another member's turn.
            let may_have_news = member == affected || self.mode == Mode::Host;
            let Some(delay) = self.members[member].delay else {
                continue;
            };
            if !may_have_news || !self.members[member].is_honest() {
                continue;
            }

            for vote in self.signing_state(member).proposals.open() {
                if self.members[member].votes_at.contains_key(&vote.id) {
                    continue;
                }
                let wait = if vote.content.proposer == self.members[member].node {
                    0
                } else {
                    delay
                };
                let at = self.after(wait);
                self.members[member].votes_at.insert(vote.id, at);
                self.schedule(wait, member, Happening::Acts);
            }
        }
    }

    /// Returns whether there is a freshness limit, and a stop is due that has not passed in every member's ledger. Only
    /// then do the nodes' answers affect the measured times.
    pub(crate) fn does_freshness_matter(&self) -> bool {
        let is_under_way = |(plan, planned): (&VotePlan, &Planned)| {
            let has_it = |member: &Participant| {
                planned
                    .vote(&member.replica.state)
                    .is_some_and(|vote| vote.status == ProposalStatus::Passed)
            };
            plan.propose.stopped().is_some()
                && u64::from(plan.day) <= self.day()
                && !self.members.iter().all(has_it)
        };
        self.setup.fresh_within.is_some()
            && self
                .scenario
                .votes
                .iter()
                .zip(&self.planned)
                .any(is_under_way)
    }

    /// Syncs all nodes, at most four times per freshness limit, as real nodes do. Only the last sync before an event
    /// can affect that event, so the earlier ones are skipped.
    pub(crate) fn keep_fresh(&mut self) {
        let Some(limit) = self.setup.fresh_within else {
            return;
        };
        if self.now < self.next_heartbeat {
            return;
        }
        self.next_heartbeat = self.after(u64::from(limit) * SECOND / 4);

        if let Some(host) = self.node(self.reference()) {
            Replication::of(&host).gossip(true);
        }
        for member in self.everyone().iter() {
            self.sync(member);
        }
    }

    /// Schedules a sync on every node for the time at which an outage that begins now makes it stale.
    pub(crate) fn await_staleness(&mut self) {
        if let Some(limit) = self.setup.fresh_within {
            for member in self.everyone().iter() {
                self.schedule(u64::from(limit) * SECOND, member, Happening::Polls);
            }
        }
    }
}
