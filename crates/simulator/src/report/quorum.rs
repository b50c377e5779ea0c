//! How long outages left a cluster without a quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use althing::Timestamp;
use althing::internal::format::abbreviated_micros;
use althing::internal::quorum::is_quorum;

use super::Report;
use crate::founding::START;
use crate::scenario::Behaviour;
use crate::setup::Mode;
use crate::trace::HeightTrace;
use crate::world::day_of;

/// The time in which no connected group of validators had a quorum.
pub(super) struct QuorumLoss {
    began_at: Timestamp,
    /// The number of separate periods.
    times: usize,
    pub(super) micros: u64,
    /// The weight of the heaviest connected group in that time.
    pub(super) weight: u64,
}

impl QuorumLoss {
    pub(super) fn during(report: &Report, period: Range<Timestamp>) -> Option<Self> {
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

        // The validators, and who reaches whom, are constant between these instants.
        let mut changes = BTreeSet::from([period.start, period.end]);
        let edges = outages
            .chain(faults)
            .flat_map(|fault| [fault.start, fault.end]);
        let decisions = report
            .trace
            .heights
            .values()
            .filter_map(HeightTrace::decided_at);
        changes.extend(edges.chain(decisions).filter(|at| period.contains(at)));

        let mut loss = Self {
            began_at: period.end,
            times: 0,
            micros: 0,
            weight: 0,
        };
        let mut had_quorum = true;
        for (start, end) in changes.iter().zip(changes.iter().skip(1)) {
            let sides = sides(report, *start).into_iter();
            let shares = sides.map(|side| ValidatorShare::of(report, &side, *start));
            let heaviest = shares.max_by_key(|share| share.weight).unwrap_or_default();
            let has_quorum = heaviest.is_quorum();
            if !has_quorum {
                loss.times += usize::from(had_quorum);
                loss.began_at = loss.began_at.min(*start);
                loss.micros += end.as_micros() - start.as_micros();
                loss.weight = loss.weight.max(heaviest.weight);
            }
            had_quorum = has_quorum;
        }
        (loss.micros > 0).then_some(loss)
    }
}

/// Tells for how long a cluster had no quorum, whether or not a vote was waiting.
pub(super) fn warning(report: &Report) -> Option<String> {
    if report.mode != Mode::Cluster {
        return None;
    }
    let loss = QuorumLoss::during(report, START..report.played.ended_at)?;
    let day = day_of(loss.began_at);
    let length = abbreviated_micros(loss.micros);
    Some(match loss.times {
        1 => format!(
            "The cluster lost its quorum on day {day}, and could decide nothing for {length}."
        ),
        times => format!(
            "The cluster lost its quorum {times} times, first on day {day}, and could decide nothing for {length} in all."
        ),
    })
}

/// The validators of the first height that was undecided at that time.
fn validators_at(report: &Report, at: Timestamp) -> &BTreeMap<usize, u64> {
    let mut heights = report.trace.heights.values();
    let next = heights.find(|height| height.decided_at().is_none_or(|end| end > at));
    next.map_or(&report.played.validators, |height| &height.weights)
}

/// The weight that some members bring to consensus.
#[derive(Default)]
pub(super) struct ValidatorShare {
    pub(super) weight: u64,
    pub(super) total: u64,
}

impl ValidatorShare {
    pub(super) fn of(report: &Report, members: &[usize], at: Timestamp) -> Self {
        let validators = validators_at(report, at);
        let plans = report.played.scenario.each_member();
        let active = members
            .iter()
            .filter(|member| plans[**member].behaviour != Behaviour::Silent);
        Self {
            weight: active.filter_map(|member| validators.get(member)).sum(),
            total: validators.values().sum(),
        }
    }

    pub(super) fn is_quorum(&self) -> bool {
        is_quorum(self.weight, self.total)
    }
}

/// The groups of running members that are on the same side of every partition.
pub(super) fn sides(report: &Report, at: Timestamp) -> Vec<Vec<usize>> {
    let Report { played, trace, .. } = report;
    let outages = played.setup.downtimes(&played.scenario);
    let partitions =
        Vec::from_iter(outages.filter(|outage| !outage.crash && outage.period.contains(&at)));

    let mut groups: BTreeMap<Vec<bool>, Vec<usize>> = BTreeMap::new();
    for (member, (name, _)) in trace.lanes.iter().enumerate() {
        if !trace.crashes(member).any(|crash| crash.contains(&at)) {
            let sides = partitions.iter().map(|it| it.members.contains(name));
            groups.entry(sides.collect()).or_default().push(member);
        }
    }
    groups.into_values().collect()
}
