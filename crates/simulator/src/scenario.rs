//! Scenarios: a group, what it votes on, and what goes wrong.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::fmt;

use althing::values::slug::Slug;
use althing::{Policy, Weight};
use serde::{Deserialize, Serialize};

use crate::ballots::PlannedBallot;
use crate::plan::{Opinion, PlannedAction};
use crate::rule_set::RuleSet;

/// A group, its votes and its faults. It is parsed from TOML.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Its name.
    pub name: String,
    /// What the scenario demonstrates.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub lesson: String,
    /// The group's voting rules.
    #[serde(default, skip_serializing_if = "is_default")]
    pub rules: RuleSet,
    /// The network between the members.
    #[serde(default, skip_serializing_if = "is_default")]
    pub network: Network,
    /// The members. The first one is the host.
    pub members: Vec<MemberPlan>,
    /// The votes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub votes: Vec<VotePlan>,
    /// Members that are cut off or down for a while.
    #[serde(default, skip_serializing_if = "is_default")]
    pub outages: Vec<Outage>,
    /// The group's additional requirements for grants.
    #[serde(default, skip_serializing_if = "is_default")]
    pub policy: Policy,
}

/// A member, or several identical ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberPlan {
    /// Its name.
    pub name: Slug,
    /// The number of members like this one, which are called `name-1`, `name-2` and so on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u32>,
    /// Its weight.
    #[serde(default = "one")]
    pub weight: Weight,
    /// Its roles.
    #[serde(default, skip_serializing_if = "is_default")]
    pub roles: BTreeSet<Slug>,
    /// The way it behaves.
    #[serde(default, skip_serializing_if = "is_default")]
    pub behaviour: Behaviour,
    /// Whether it is admitted by a later vote instead of being a founder.
    #[serde(default, skip_serializing_if = "is_default")]
    pub joins_later: bool,
}

const fn one() -> Weight {
    Weight::ONE
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The way a member behaves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Behaviour {
    /// Votes as planned, and reports equivocation by others.
    #[default]
    Honest,
    /// Never sends anything.
    Silent,
    /// Equivocates: signs conflicting ballots or consensus messages, and chooses who gets which, and when.
    Liar,
    /// Keeps changing its vote.
    FlipFlopper,
    /// Votes against what honest members want, and proposes what they don't.
    Opponent,
    /// Sends more statements in a minute than the daily budget allows.
    Spammer,
    /// Replays the statements of others, also out of context.
    Replayer,
    /// Forges the ballots of others, and evidence against them.
    Forger,
    /// Acts as a member without being one.
    Outsider,
    /// As the host, shows each half of the group a different history, and fabricates decisions.
    TwoFaced,
    /// Follows a script: see [`Simulation::with_adversary`](crate::Simulation::with_adversary).
    Custom,
}

/// A network that delays and loses messages. Lost messages are resent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Network {
    /// The maximum delay of a message.
    #[serde(default)]
    pub delay_hours: u32,
    /// The percentage of messages that are lost.
    #[serde(default)]
    pub loss_percent: u32,
}

/// A vote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VotePlan {
    /// The day on which it is proposed.
    pub day: u32,
    /// The proposer; by default, the first honest member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<Slug>,
    /// The opinion of honest members.
    #[serde(default, skip_serializing_if = "is_default")]
    pub honest: Opinion,
    /// The action.
    pub propose: PlannedAction,
    /// The ballots of members who don't follow that opinion.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub ballots: BTreeMap<Slug, PlannedBallot>,
}

/// Members that are cut off or down for a while.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Outage {
    /// The members.
    pub members: Vec<Slug>,
    /// The first day.
    pub from_day: u32,
    /// The day on which it ends.
    pub until_day: u32,
    /// If true, they are down and restart from their stored entries. Otherwise they are partitioned, and reach only
    /// each other.
    #[serde(default, skip_serializing_if = "is_default")]
    pub crash: bool,
}

/// Why a scenario can't be run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ScenarioError {
    /// The text is not a valid scenario.
    #[error("{0}")]
    Syntax(String),
    /// A value is out of range, or inconsistent with another.
    #[error("{place}: expected {expected}, found {found}")]
    Value {
        /// Where the value is in the scenario.
        place: String,
        /// The expected value.
        expected: String,
        /// The actual value.
        found: String,
    },
    /// The rules refuse the group's founding.
    #[error("cannot found the group: {0}")]
    Founding(String),
}

impl ScenarioError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Syntax(_) => "scenario.syntax",
            Self::Value { .. } => "scenario.value",
            Self::Founding(_) => "scenario.founding",
        }
    }
}

/// Returns a [`ScenarioError::Value`] unless `is_fine`.
pub(crate) fn expect(
    is_fine: bool,
    place: &str,
    expected: &str,
    found: impl fmt::Display,
) -> Checked {
    if is_fine {
        return Ok(());
    }
    Err(ScenarioError::Value {
        place: place.to_owned(),
        expected: expected.to_owned(),
        found: found.to_string(),
    })
}

type Checked = Result<(), ScenarioError>;

impl Scenario {
    /// The maximum size of a scenario's text, in bytes.
    pub const MAX_BYTES: usize = 64 * 1024;

    /// The maximum number of members, including those that join later.
    pub const MAX_MEMBERS: u32 = 24;

    /// The last day on which something can be planned.
    pub const MAX_DAY: u32 = 365;

    /// The members one by one, with each `count` expanded.
    #[must_use]
    pub fn each_member(&self) -> Vec<MemberPlan> {
        let each = |plan: &MemberPlan| -> Vec<MemberPlan> {
            let Some(count) = plan.count else {
                return vec![plan.clone()];
            };
            let names = (1..=count).map(|number| format!("{}-{number}", plan.name).parse());
            let members = names.filter_map(Result::ok).map(|name| MemberPlan {
                name,
                count: None,
                ..plan.clone()
            });
            members.collect()
        };
        self.members.iter().flat_map(each).collect()
    }

    /// Checks the constraints that the types don't express.
    ///
    /// # Errors
    /// [`ScenarioError`] for the first invalid value.
    pub fn validate(&self) -> Checked {
        let total: u64 = (self
            .members
            .iter()
            .map(|it| u64::from(it.count.unwrap_or(1))))
        .sum();
        let most = u64::from(Self::MAX_MEMBERS);
        expect((1..=most).contains(&total), "members", "1 to 24", total)?;
        let members = self.each_member();
        expect(
            members.len() as u64 == total,
            "members",
            "names of at most 64 characters, with their numbers",
            "a longer one",
        )?;

        let plans = self.members.iter().enumerate();
        let indexes =
            plans.flat_map(|(index, plan)| (0..plan.count.unwrap_or(1)).map(move |_| index));
        let mut names = BTreeSet::new();
        for (index, member) in indexes.zip(&members) {
            let (is_host, name, place) =
                (names.is_empty(), &member.name, format!("members[{index}]"));
            expect(
                names.insert(name),
                &format!("{place}.name"),
                "a unique name",
                format!("{name} twice"),
            )?;
            expect(
                !is_host || member.is_founder(),
                &place,
                "a founder as the first member, which is the host",
                name,
            )?;
            let is_fine = is_host || member.behaviour != Behaviour::TwoFaced;
            expect(
                is_fine,
                &format!("{place}.behaviour"),
                "only the host to be two-faced",
                name,
            )?;
        }

        self.validate_network(&names)?;
        self.validate_votes(&names)?;
        let policy = self.policy.validate();
        policy.map_err(|fault| ScenarioError::Founding(fault.to_string()))
    }

    fn validate_network(&self, names: &BTreeSet<&Slug>) -> Checked {
        let Network {
            delay_hours,
            loss_percent,
        } = self.network;
        expect(
            delay_hours <= 72,
            "network.delay_hours",
            "at most 72",
            delay_hours,
        )?;
        expect(
            loss_percent <= 90,
            "network.loss_percent",
            "at most 90",
            loss_percent,
        )?;

        for (index, outage) in self.outages.iter().enumerate() {
            let (from, until) = (outage.from_day, outage.until_day);
            let is_fine = from < until && until <= Self::MAX_DAY;
            let days = format!("{from} to {until}");
            expect(
                is_fine,
                &format!("outages[{index}].until_day"),
                "an end after the start, by day 365",
                days,
            )?;
            for member in &outage.members {
                expect(
                    names.contains(member),
                    &format!("outages[{index}].members"),
                    "a member",
                    member,
                )?;
            }
        }
        Ok(())
    }

    fn validate_votes(&self, names: &BTreeSet<&Slug>) -> Checked {
        let count = self.votes.len();
        expect(count <= 64, "votes", "at most 64", count)?;

        for (index, vote) in self.votes.iter().enumerate() {
            expect(
                vote.day <= Self::MAX_DAY,
                &format!("votes[{index}].day"),
                "at most 365",
                vote.day,
            )?;
            for (field, member) in [("by", vote.by.as_ref()), ("propose", vote.propose.member())] {
                if let Some(member) = member {
                    expect(
                        names.contains(member),
                        &format!("votes[{index}].{field}"),
                        "a member",
                        member,
                    )?;
                }
            }
        }
        Ok(())
    }
}

impl MemberPlan {
    /// Returns whether the member is a founder.
    #[must_use]
    pub fn is_founder(&self) -> bool {
        !self.joins_later && self.behaviour != Behaviour::Outsider
    }
}
