//! The faults that a scenario configures, in words.

use std::collections::BTreeMap;

use althing::values::slug::Slug;

use super::{Report, listed};
use crate::host_rule::{Attack, HostRule, Statements};
use crate::member::Participant;
use crate::scenario::Behaviour;
use crate::world::World;

/// Lists a member's permanent faults, for the label of its lane.
pub(super) fn label(world: &World<'_>, member: &Participant) -> String {
    let rules = world
        .setup
        .rounds
        .iter()
        .filter(|rule| rule.members.contains(&member.name));
    let mut faults: Vec<String> = rules.map(|rule| rule.fault.label().to_owned()).collect();
    match member.behaviour {
        Behaviour::Honest => {}
        Behaviour::FlipFlopper => faults.push("flip-flopper".to_owned()),
        Behaviour::TwoFaced => faults.push("two-faced".to_owned()),
        Behaviour::Custom => faults.push("custom adversary".to_owned()),
        one_word => faults.push(format!("{one_word:?}").to_lowercase()),
    }
    if world.scenario.votes_both_ways(&member.name) {
        faults.push("votes both ways".to_owned());
    }
    if member.number == 0 && !world.host_attacks.is_empty() {
        faults.push("dishonest host".to_owned());
    }
    faults.join(", ")
}

/// The faulty members, the host's attacks and the network's faults. Outages belong to their days instead.
pub(super) fn configured(report: &Report) -> Vec<String> {
    let mut by_fault: BTreeMap<&str, Vec<&Slug>> = BTreeMap::new();
    for (name, label) in &report.trace.lanes {
        if !label.is_empty() {
            by_fault.entry(label).or_default().push(name);
        }
    }

    let mut sentences = Vec::new();
    if !by_fault.is_empty() {
        let groups = by_fault
            .iter()
            .map(|(label, names)| format!("{} ({label})", listed(names)));
        sentences.push(format!("Faulty: {}.", Vec::from_iter(groups).join(", ")));
    }
    sentences.extend(report.played.setup.host.iter().map(attack));
    sentences.extend(network(report));
    sentences
}

fn attack(rule: &HostRule) -> String {
    let mut what = match rule.statements {
        Statements::All if rule.attack == Attack::HoldUntilDeadline => "ballots",
        Statements::All => "all statements",
        Statements::Proposals => "proposals",
        Statements::Revocations => "revocations",
        Statements::Freezes => "freezes",
        Statements::Ballots => "ballots",
        Statements::Approvals => "approvals",
        Statements::Rejections => "rejections",
    }
    .to_owned();
    if !rule.members.is_empty() {
        what += &format!(" from {}", listed(&rule.members));
    }

    let hours = rule.hours.unwrap_or(0);
    let deed = match rule.attack {
        Attack::Censor => format!("drops {what}"),
        Attack::Delay => format!("delays {what} by {hours} h"),
        Attack::HoldUntilDeadline => format!("holds {what} until the deadline"),
        Attack::Reorder => format!("collects {what} for {hours} h, and adds the newest first"),
        Attack::Hide => format!("hides {what}"),
    };
    match (rule.from_day, rule.until_day) {
        (0, None) => format!("The host {deed}."),
        (0, Some(until)) => format!("Until day {until}, the host {deed}."),
        (from, None) => format!("From day {from}, the host {deed}."),
        (from, Some(until)) => format!("From day {from} until day {until}, the host {deed}."),
    }
}

fn network(report: &Report) -> Option<String> {
    let network = report.played.scenario.network;
    let mut faults = Vec::new();
    if network.loss_percent > 0 {
        faults.push(format!("loses {} % of messages", network.loss_percent));
    }
    if network.delay_hours > 0 {
        faults.push(format!("takes up to {} h", network.delay_hours));
    }
    if let Some(latency) = report.played.setup.latency_ms {
        faults.push(format!("takes up to {latency} ms"));
    }
    (!faults.is_empty()).then(|| format!("The network {}.", listed(faults)))
}
