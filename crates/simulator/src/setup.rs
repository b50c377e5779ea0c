//! The part of a scenario file that selects the mode, and the settings and faults that depend on it.

use althing::values::slug::Slug;
use althing::values::time::Seconds;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use crate::cluster::{RoundFault, RoundRule};
use crate::host_rule::HostRule;
use crate::pace::{MemberDelay, TimedOutage};
use crate::rule_set::RuleSet;
use crate::scenario::{Behaviour, MemberPlan, Scenario, ScenarioError, expect};

/// What orders the members' statements in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Mode {
    /// The rules alone, with one permanent host and no peers. This is the fastest.
    Rules,
    /// Real installations, one of which is the host.
    Host,
    /// Rounds of Byzantine fault-tolerant consensus.
    Cluster,
}

impl std::fmt::Display for Mode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Rules => "rules mode",
            Self::Host => "host mode",
            Self::Cluster => "cluster mode",
        })
    }
}

/// The fields of a scenario file that are not in [`Scenario`], because adding fields to that type would break callers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Setup {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) mode: Option<Mode>,
    /// Whether replicas have an open port, as they do by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) peers: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) latency_ms: Option<u32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) host: Vec<HostRule>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) failovers: Vec<Failover>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) restores: Vec<Restore>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) rounds: Vec<RoundRule>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) timed_outages: Vec<TimedOutage>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) delays: Vec<MemberDelay>,
    /// The freshness limit of every grant, in seconds.
    #[serde(
        default,
        deserialize_with = "seconds",
        skip_serializing_if = "Option::is_none"
    )]
    pub(crate) fresh_within: Option<u32>,
    /// How often an honest member first votes against its opinion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) mistake_percent: Option<u32>,
}

/// From `day` on, a member stands for host until it is elected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Failover {
    pub(crate) day: u32,
    pub(crate) to: Slug,
}

/// On `day`, a member's ledger directory is replaced with its backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Restore {
    pub(crate) member: Slug,
    pub(crate) backup_day: u32,
    pub(crate) day: u32,
}

type Checked = Result<(), ScenarioError>;

/// Reads a number of seconds, or a duration such as `"2m"`.
fn seconds<'de, D: Deserializer<'de>>(input: D) -> Result<Option<u32>, D::Error> {
    let seconds = match toml::Value::deserialize(input)? {
        toml::Value::String(text) => text.parse::<Seconds>().map_err(D::Error::custom)?,
        number => Seconds::deserialize(number).map_err(D::Error::custom)?,
    };
    u32::try_from(seconds.get())
        .map(Some)
        .map_err(D::Error::custom)
}

impl Setup {
    pub(crate) const FIELDS: [&str; 11] = [
        "mode",
        "peers",
        "latency_ms",
        "host",
        "failovers",
        "restores",
        "rounds",
        "timed_outages",
        "delays",
        "fresh_within",
        "mistake_percent",
    ];

    pub(crate) fn of(mode: Mode) -> Self {
        Self {
            mode: Some(mode),
            ..Self::default()
        }
    }

    pub(crate) fn has_peers(&self) -> bool {
        self.peers != Some(false)
    }

    /// The mode that the file names. The default is host mode, or rules mode if real installations can't run the
    /// scenario.
    pub(crate) fn mode(&self, scenario: &Scenario, has_own_engine: bool) -> Mode {
        let needs_rules = has_own_engine || needs_rules(scenario).is_some();
        self.mode
            .unwrap_or(if needs_rules { Mode::Rules } else { Mode::Host })
    }

    /// Returns whether a member's cluster node deviates from the protocol.
    pub(crate) fn is_byzantine(&self, member: &MemberPlan) -> bool {
        let mut lies = self
            .rounds
            .iter()
            .filter(|rule| rule.fault != RoundFault::CrashLoop);
        member.behaviour == Behaviour::Silent
            || lies.any(|rule| rule.members.contains(&member.name))
    }

    /// The last day on which a vote is proposed, or a fault begins or ends.
    pub(crate) fn last_day(&self, scenario: &Scenario) -> u64 {
        let days = (scenario.votes.iter().map(|vote| vote.day))
            .chain(
                self.host
                    .iter()
                    .map(|rule| rule.until_day.unwrap_or(rule.from_day)),
            )
            .chain(self.failovers.iter().map(|failover| failover.day))
            .chain(self.restores.iter().map(|restore| restore.day));
        days.map(u64::from)
            .fold(self.outages_end(scenario), u64::max)
    }

    pub(crate) fn validate(&self, scenario: &Scenario, mode: Mode) -> Checked {
        self.validate_mode(scenario, mode)?;
        let lists = [
            ("host", self.host.len()),
            ("failovers", self.failovers.len()),
            ("restores", self.restores.len()),
            ("rounds", self.rounds.len()),
            ("timed_outages", self.timed_outages.len()),
        ];
        for (field, count) in lists {
            expect(count <= 64, field, "at most 64", count)?;
        }

        scenario.validate_ballots()?;
        self.validate_pace(scenario)?;
        let mistakes = self.mistake_percent.unwrap_or(0);
        expect(mistakes <= 100, "mistake_percent", "at most 100", mistakes)?;
        let latency = self.latency_ms.unwrap_or(1);
        expect(
            (1..=10_000).contains(&latency),
            "latency_ms",
            "1 to 10000",
            latency,
        )?;
        for (index, rule) in self.host.iter().enumerate() {
            rule.validate(index, scenario)?;
        }

        let members = scenario.each_member();
        self.validate_rounds(&members)?;
        self.validate_failovers(&members)?;
        self.validate_restores(&members)
    }

    fn validate_rounds(&self, members: &[MemberPlan]) -> Checked {
        for (index, rule) in self.rounds.iter().enumerate() {
            let place = format!("rounds[{index}].members");
            expect(!rule.members.is_empty(), &place, "a member", "none")?;
            for name in &rule.members {
                let is_member = members.iter().any(|member| member.name == *name);
                expect(is_member, &place, "a member", name)?;
            }
        }
        Ok(())
    }

    fn validate_failovers(&self, members: &[MemberPlan]) -> Checked {
        let mut last = (None, &members[0].name);
        for (index, Failover { day, to }) in self.failovers.iter().enumerate() {
            let place = |field| format!("failovers[{index}].{field}");
            expect_founder(members, to, &place("to"))?;
            expect(
                to != last.1,
                &place("to"),
                "another member than the host",
                to,
            )?;

            let is_in_order = last.0 < Some(*day) && *day <= Scenario::MAX_DAY;
            expect(
                is_in_order,
                &place("day"),
                "a day after the previous failover, by day 365",
                day,
            )?;
            last = (Some(*day), to);
        }
        Ok(())
    }

    fn validate_restores(&self, members: &[MemberPlan]) -> Checked {
        for (
            index,
            Restore {
                member,
                backup_day,
                day,
            },
        ) in self.restores.iter().enumerate()
        {
            let place = |field| format!("restores[{index}].{field}");
            expect_founder(members, member, &place("member"))?;
            let is_in_order = backup_day < day && *day <= Scenario::MAX_DAY;
            expect(
                is_in_order,
                &place("day"),
                "a day after the backup, by day 365",
                day,
            )?;

            let mut earlier = self.restores[..index].iter();
            let overlaps = earlier.any(|other| other.member == *member && other.day >= *backup_day);
            expect(
                !overlaps,
                &place("backup_day"),
                "a day after the member's previous restore",
                backup_day,
            )?;
        }
        Ok(())
    }

    fn validate_mode(&self, scenario: &Scenario, mode: Mode) -> Checked {
        let (is_host, is_cluster) = (mode == Mode::Host, mode == Mode::Cluster);
        let (host, cluster) = ("mode = \"host\"", "mode = \"cluster\"");
        let has_hours = scenario.network.delay_hours > 0;
        let fields = [
            (
                "fresh_within",
                self.fresh_within.is_some() && !is_host,
                host,
            ),
            ("peers", self.peers.is_some() && !is_host, host),
            ("failovers", !self.failovers.is_empty() && !is_host, host),
            ("restores", !self.restores.is_empty() && !is_host, host),
            ("host", !self.host.is_empty() && is_cluster, host),
            ("rounds", !self.rounds.is_empty() && !is_cluster, cluster),
            (
                "latency_ms",
                self.latency_ms.is_some() && !is_cluster,
                cluster,
            ),
            (
                "network.delay_hours",
                has_hours && is_cluster,
                "latency_ms instead",
            ),
        ];

        let rules =
            needs_rules(scenario).map(|field| (field, mode != Mode::Rules, "mode = \"rules\""));
        for (field, is_misplaced, expected) in fields.into_iter().chain(rules) {
            expect(!is_misplaced, field, expected, mode)?;
        }
        Ok(())
    }
}

fn expect_founder(members: &[MemberPlan], name: &Slug, place: &str) -> Checked {
    let member = members.iter().find(|member| member.name == *name);
    expect(
        member.is_some_and(MemberPlan::is_founder),
        place,
        "a founder",
        name,
    )
}

/// Returns the scenario's field that real nodes can't simulate, if there is one.
fn needs_rules(scenario: &Scenario) -> Option<&'static str> {
    let is_two_faced = |host: &MemberPlan| host.behaviour == Behaviour::TwoFaced;
    if scenario.rules == RuleSet::Althing {
        scenario
            .members
            .iter()
            .any(is_two_faced)
            .then_some("members[0].behaviour")
    } else {
        Some("rules")
    }
}
