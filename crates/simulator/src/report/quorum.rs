//! How long outages left a height without a quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use althing::Timestamp;

use super::Report;
use crate::scenario::Behaviour;
use crate::trace::HeightTrace;

/// The time in which no connected group of members had a quorum.
pub(super) struct QuorumLoss {
    pub(super) began_at: Timestamp,
    pub(super) micros: u64,
    /// The weight of the heaviest connected group in that time.
    pub(super) weight: u64,
}

impl QuorumLoss {
    pub(super) fn during(
        report: &Report,
        height: &HeightTrace,
        period: Range<Timestamp>,
    ) -> Option<Self> {
        let played = &report.played;
        let outages = played
            .setup
            .downtimes(&played.scenario)
            .map(|outage| outage.period);
        let faults = report
            .trace
            .faults
            .iter()
            .map(|(_, fault, _)| fault.clone());

        // Who reaches whom is constant between these instants.
        let mut changes = BTreeSet::from([period.start, period.end]);
        let edges = outages
            .chain(faults)
            .flat_map(|fault| [fault.start, fault.end]);
        changes.extend(edges.filter(|at| period.contains(at)));

        let mut loss = Self {
            began_at: period.end,
            micros: 0,
            weight: 0,
        };
        for (start, end) in changes.iter().zip(changes.iter().skip(1)) {
            let weight = connected_weight(report, height, *start);
            if weight < height.quorum() {
                loss.began_at = loss.began_at.min(*start);
                loss.micros += end.as_micros() - start.as_micros();
                loss.weight = loss.weight.max(weight);
            }
        }
        (loss.micros > 0).then_some(loss)
    }
}

/// The weight of the heaviest group of running members that are on the same side of every partition.
fn connected_weight(report: &Report, height: &HeightTrace, at: Timestamp) -> u64 {
    let Report { played, trace, .. } = report;
    let plans = played.scenario.each_member();
    let outages = played.setup.downtimes(&played.scenario);
    let partitions =
        Vec::from_iter(outages.filter(|outage| !outage.crash && outage.period.contains(&at)));

    let mut groups: BTreeMap<Vec<bool>, u64> = BTreeMap::new();
    for (&member, weight) in &height.weights {
        let plan = &plans[member];
        let is_down = trace.crashes(member).any(|crash| crash.contains(&at));
        if !is_down && plan.behaviour != Behaviour::Silent {
            let sides = partitions
                .iter()
                .map(|partition| partition.members.contains(&plan.name));
            *groups.entry(sides.collect()).or_default() += weight;
        }
    }
    groups.into_values().max().unwrap_or(0)
}
