//! Generates random scenarios from a seed, with a mix of behaviours, votes and faults.

use althing::internal::quorum::{MIN_VALIDATORS, VALIDATOR_ROLE, is_quorum};
use althing::rules::policy::Requirement;
use althing::values::scope::Scope;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{Policy, ProposalKind, Weight};

use crate::ballots::Ballots;
use crate::cluster::{RoundFault, RoundRule};
use crate::file::ScenarioFile;
use crate::host_rule::{Attack, HostRule, Statements};
use crate::plan::{Opinion, PlannedAction};
use crate::random::Random;
use crate::rule_set::RuleSet;
use crate::scenario::{Behaviour, MemberPlan, Network, Outage, Scenario, VotePlan};
use crate::setup::{Failover, Mode, Restore, Setup};

/// The dishonest behaviours. About half of the members get one of them.
const TROUBLE: [Behaviour; 8] = [
    Behaviour::Silent,
    Behaviour::Liar,
    Behaviour::FlipFlopper,
    Behaviour::Opponent,
    Behaviour::Spammer,
    Behaviour::Replayer,
    Behaviour::Forger,
    Behaviour::Outsider,
];

impl Scenario {
    /// The random scenario of a seed, with 1 to 7 members.
    #[must_use]
    pub fn generate(seed: u64) -> Self {
        let mut random = Random::new("scenario", seed);
        let count = 1 + random.below(7);
        let members: Vec<MemberPlan> = (1..=count)
            .filter_map(|number| member(&mut random, number))
            .collect();

        let names: Vec<Slug> = members.iter().map(|member| member.name.clone()).collect();
        let votes = (0..1 + random.below(5)).filter_map(|_| vote(&mut random, &names));
        let mut votes: Vec<VotePlan> = votes.collect();
        if members
            .iter()
            .any(|member| member.behaviour == Behaviour::TwoFaced)
        {
            // Without peers, a two-faced host can defeat a wanted stop, but random scenarios must satisfy every
            // invariant.
            let stops = votes
                .iter_mut()
                .filter(|vote| vote.propose.stopped().is_some());
            stops.for_each(|vote| vote.honest = Opinion::Divided);
        }

        let outages = (0..random.below(3)).map(|_| outage(&mut random, &names, 12));
        let outages = outages.collect();
        Self {
            name: format!("Random scenario {seed}"),
            lesson: String::new(),
            rules: RuleSet::Althing,
            network: Network {
                delay_hours: random.below(12) as u32,
                loss_percent: random.below(50) as u32,
            },
            votes,
            outages,
            policy: policy(&mut random),
            members,
        }
    }
}

impl ScenarioFile {
    /// The random scenario of a seed, with the faults of a mode.
    ///
    /// In rules mode this is [`Scenario::generate`]. Otherwise 4 to 10 members grant a model and then stop it, and less
    /// than a third of the weight is dishonest, so every invariant must hold.
    #[must_use]
    pub fn generate(mode: Mode, seed: u64) -> Self {
        let mut file = Self::new(Scenario::generate(seed), mode);
        // Members who change their votes must not be taken for liars.
        file.setup.mistake_percent = Some(10);
        if mode != Mode::Rules {
            let random = &mut Random::new("faults", seed);
            grant_and_stop(random, &mut file.scenario);
            let faulty = faulty_members(random, &file.scenario);
            let faults = if mode == Mode::Host {
                host_faults
            } else {
                round_faults
            };
            faults(random, &mut file.scenario, &mut file.setup, &faulty);
        }
        file
    }
}

fn names(scenario: &Scenario) -> Vec<Slug> {
    scenario
        .members
        .iter()
        .map(|member| member.name.clone())
        .collect()
}

/// Replaces the members, votes and outages: honest founders grant a model and then stop it. Everything happens within a
/// few days, so that the faults overlap.
fn grant_and_stop(random: &mut Random, scenario: &mut Scenario) -> Option<()> {
    let members = (1..=4 + random.below(7)).filter_map(|number| member(random, number));
    let founder = |plan| MemberPlan {
        behaviour: Behaviour::Honest,
        joins_later: false,
        ..plan
    };
    scenario.members = members.map(founder).collect();

    let (names, model): (_, Slug) = (names(scenario), "triage".parse().ok()?);
    let stops = [
        PlannedAction::Revoke(model.clone()),
        PlannedAction::Freeze(model.clone()),
    ];
    let mut votes = vec![
        (0, PlannedAction::Authorize(model)),
        (2 + random.below(3), random.pick(stops)?),
    ];
    if random.percent(20) {
        votes.push((
            random.below(4),
            PlannedAction::ReplaceKey(random.pick(names.clone())?),
        ));
    }
    let votes = votes.into_iter().map(|(day, propose)| VotePlan {
        day: day as u32,
        by: random.pick(names.clone()),
        honest: Opinion::Approve,
        propose,
        ballots: Ballots::new(),
    });
    scenario.votes = votes.collect();

    scenario.outages = (0..random.below(3))
        .map(|_| outage(random, &names, 5))
        .collect();
    scenario.policy = Policy::default();
    Some(())
}

/// Picks random members that together have less than a third of the weight.
fn faulty_members(random: &mut Random, scenario: &Scenario) -> Vec<usize> {
    let weights = scenario.members.iter().map(|member| member.weight.get());
    let mut room = (weights.clone().sum::<u64>() - 1) / 3;
    let faulty = weights.enumerate().filter(|(_, weight)| {
        let is_faulty = *weight <= room && random.percent(35);
        room -= if is_faulty { *weight } else { 0 };
        is_faulty
    });
    faulty.map(|(member, _)| member).collect()
}

fn round_faults(
    random: &mut Random,
    scenario: &mut Scenario,
    setup: &mut Setup,
    faulty: &[usize],
) -> Option<()> {
    let lies = [
        RoundFault::SilentProposer,
        RoundFault::InvalidProposer,
        RoundFault::EquivocatingProposer,
        RoundFault::DoubleVote,
    ];
    scenario.network = Network {
        delay_hours: 0,
        loss_percent: random.pick([0, 0, 5, 20, 50])?,
    };
    setup.latency_ms = random.pick([20, 100, 500, 2_000, 6_000]);

    for (number, member) in scenario.members.iter_mut().enumerate() {
        let fault = match faulty.contains(&number) {
            true if random.percent(20) => {
                member.behaviour = Behaviour::Silent;
                None
            }
            true => random.pick(lies),
            false => random.percent(10).then_some(RoundFault::CrashLoop),
        };
        let members = vec![member.name.clone()];
        setup
            .rounds
            .extend(fault.map(|fault| RoundRule { fault, members }));
    }
    if random.percent(30) {
        name_validators(random, &mut scenario.members, faulty)?;
    }
    Some(())
}

/// Makes the first few members the validators, unless a third of their weight would be faulty.
fn name_validators(
    random: &mut Random,
    members: &mut [MemberPlan],
    faulty: &[usize],
) -> Option<()> {
    let count = random.pick(MIN_VALIDATORS..members.len())?;
    let weight = |member: usize| members[member].weight.get();
    let honest = (0..count).filter(|member| !faulty.contains(member));
    if is_quorum(honest.map(weight).sum(), (0..count).map(weight).sum()) {
        for member in &mut members[..count] {
            member.roles.insert(VALIDATOR_ROLE.parse().ok()?);
        }
    }
    Some(())
}

fn host_faults(
    random: &mut Random,
    scenario: &mut Scenario,
    setup: &mut Setup,
    faulty: &[usize],
) -> Option<()> {
    let (names, day) = (names(scenario), 1 + random.below(3) as u32);
    scenario.network = Network {
        delay_hours: random.pick([0, 0, 0, 2])?,
        loss_percent: random.pick([0, 0, 30])?,
    };
    for member in faulty {
        scenario.members[*member].behaviour =
            random.pick([Behaviour::Silent, Behaviour::Opponent])?;
    }

    let until_day = day + 2 + random.below(5) as u32;
    match random.below(4) {
        0 => setup.host.push(HostRule {
            attack: random.pick([Attack::Censor, Attack::Hide])?,
            statements: random.pick([Statements::Revocations, Statements::Freezes])?,
            members: names
                .iter()
                .filter(|_| random.percent(30))
                .cloned()
                .collect(),
            hours: None,
            from_day: 0,
            until_day: Some(until_day),
        }),
        1 => setup.peers = random.percent(50).then_some(false),
        _ => scenario.outages.push(Outage {
            members: names[..1].to_vec(),
            from_day: day,
            until_day,
            crash: random.percent(50),
        }),
    }

    if setup.has_peers() && random.percent(50) {
        let to = random.pick(names[1..].to_vec())?;
        setup.failovers.push(Failover {
            day: day + random.below(3) as u32,
            to,
        });
    }

    if random.percent(25) {
        let member = if random.percent(50) {
            names.first().cloned()
        } else {
            random.pick(names)
        };
        setup.restores.push(Restore {
            member: member?,
            backup_day: day,
            day: day + 1 + random.below(4) as u32,
        });
    }
    Some(())
}

fn member(random: &mut Random, number: u64) -> Option<MemberPlan> {
    let is_host = number == 1;
    let trouble = random.pick(TROUBLE).filter(|_| random.percent(45));
    let behaviour = match trouble.unwrap_or_default() {
        Behaviour::Outsider if is_host => Behaviour::TwoFaced,
        behaviour => behaviour,
    };
    let has_role = random.percent(40);
    Some(MemberPlan {
        name: format!("member-{number}").parse().ok()?,
        count: None,
        weight: Weight::new(1 + random.below(3))?,
        roles: has_role
            .then(|| "safety".parse().ok())
            .flatten()
            .into_iter()
            .collect(),
        behaviour,
        joins_later: !is_host && random.percent(15),
    })
}

fn vote(random: &mut Random, names: &[Slug]) -> Option<VotePlan> {
    // There are only two models, so that grants, revocations and freezes often affect the same one.
    let model: Slug = random.pick(["triage", "billing"])?.parse().ok()?;
    let member = random.pick(names.iter().cloned())?;
    let propose = match random.below(12) {
        0..=3 => PlannedAction::Authorize(model),
        4 | 5 => PlannedAction::Revoke(model),
        6 => PlannedAction::Freeze(model),
        7 => PlannedAction::Lift(model),
        8 => PlannedAction::Admit(member),
        9 => PlannedAction::Remove(member),
        10 => PlannedAction::ReplaceKey(member),
        _ if random.percent(50) => PlannedAction::Policy(policy(random)),
        _ => PlannedAction::Weigh {
            member,
            weight: Weight::new(1 + random.below(9))?,
        },
    };

    let opinions = [
        Opinion::Approve,
        Opinion::Approve,
        Opinion::Approve,
        Opinion::Reject,
        Opinion::Divided,
        Opinion::Abstain,
    ];
    Some(VotePlan {
        day: random.below(12) as u32,
        by: random
            .pick(names.iter().cloned())
            .filter(|_| random.percent(30)),
        honest: random.pick(opinions)?,
        propose,
        ballots: Ballots::new(),
    })
}

fn outage(random: &mut Random, names: &[Slug], days: u64) -> Outage {
    let from_day = random.below(days) as u32;
    Outage {
        members: names
            .iter()
            .filter(|_| random.percent(40))
            .cloned()
            .collect(),
        from_day,
        until_day: from_day + 1 + random.below(5) as u32,
        crash: random.percent(50),
    }
}

/// A random policy: no requirement, three approvers for each grant, or approval by a member with the role `safety`.
fn policy(random: &mut Random) -> Policy {
    let choice = random.below(4);
    let role = "safety".parse().ok().filter(|_| choice == 3);
    let requirement = "own"
        .parse()
        .ok()
        .filter(|_| choice > 1)
        .map(|name| Requirement {
            approvers: if choice == 2 { 3 } else { 0 },
            early: true,
            kinds: [ProposalKind::AuthorizeModel].into(),
            name,
            roles: role.map(|role| (role, 1)).into_iter().collect(),
            scope: Scope::unrestricted(),
            voting_seconds: Seconds::ZERO,
            weight: None,
        });
    Policy {
        requirements: requirement.into_iter().collect(),
    }
}
