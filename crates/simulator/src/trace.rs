//! What a run did besides writing its ledger: rounds, messages and faults, for the report.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use althing::rules::consensus::ConsensusStep;
use althing::values::slug::Slug;
use althing::{Digest, Timestamp};
use serde::Serialize;

use crate::world::HOUR;

/// The maximum number of messages to keep for one height, for the overview, and for the whole run.
const ARROWS_PER_HEIGHT: usize = 2_400;
const ARROWS_IN_OVERVIEW: usize = 3_000;
const ARROWS: usize = 200_000;

/// One round of consensus.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RoundReport {
    /// The height, from 1.
    pub height: u64,
    /// The round, from 0.
    pub round: u32,
    /// The member whose turn it was.
    pub proposer: Slug,
    /// When the first node entered it.
    pub started_at: Timestamp,
    /// The ids of the values that the proposer sent: none if it was silent, two if it equivocated.
    pub values: Vec<Digest>,
    /// The prevotes that were sent.
    pub prevotes: BTreeMap<Slug, RoundVote>,
    /// The precommits that were sent.
    pub precommits: BTreeMap<Slug, RoundVote>,
    /// Whether a node decided on this round's precommits.
    pub decided: bool,
}

/// What a member sent in one step of a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RoundVote {
    /// A vote for the value with this id.
    Value(Digest),
    /// A vote for no value.
    Nil,
    /// Different votes to different peers.
    Conflicting,
}

impl RoundReport {
    pub(crate) const fn new(
        height: u64,
        round: u32,
        proposer: Slug,
        started_at: Timestamp,
    ) -> Self {
        Self {
            height,
            round,
            proposer,
            started_at,
            values: Vec::new(),
            prevotes: BTreeMap::new(),
            precommits: BTreeMap::new(),
            decided: false,
        }
    }

    pub(crate) fn note(&mut self, member: &Slug, step: ConsensusStep, vote: RoundVote) {
        let votes = match (step, vote) {
            (ConsensusStep::Prevote, _) => &mut self.prevotes,
            (ConsensusStep::Precommit, _) => &mut self.precommits,
            (_, RoundVote::Value(id)) if !self.values.contains(&id) => return self.values.push(id),
            _ => return,
        };
        match votes.get_mut(member) {
            None => drop(votes.insert(member.clone(), vote)),
            Some(known) if *known != vote => *known = RoundVote::Conflicting,
            Some(_) => {}
        }
    }

    pub(crate) fn has_equivocation(&self) -> bool {
        let mut votes = self.prevotes.values().chain(self.precommits.values());
        self.values.len() > 1 || votes.any(|vote| *vote == RoundVote::Conflicting)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ArrowKind {
    Statement,
    Entries,
    Step(ConsensusStep),
    Lie,
    Resent,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Arrow {
    pub(crate) kind: ArrowKind,
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) sent: Timestamp,
    /// In microseconds; `None` if it was lost.
    pub(crate) delay: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mark {
    Timeout,
    Failover,
    Restore,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    Crash,
    Partition,
}

impl Fault {
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Crash => "down",
            Self::Partition => "cut off",
        }
    }
}

/// The value that one node decided at a height.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodeDecision {
    pub(crate) round: u32,
    pub(crate) value: Digest,
    pub(crate) at: Timestamp,
    pub(crate) source: DecisionSource,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DecisionSource {
    /// The node counted a quorum itself.
    Precommits,
    /// The node fell behind, and a peer sent it the decision.
    CatchUp,
}

/// A message from a Byzantine node to one peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ByzantineMessage {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) round: u32,
    pub(crate) step: ConsensusStep,
    pub(crate) value: Option<Digest>,
}

/// What a height's [`RoundReport`]s leave out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct HeightTrace {
    /// The weight of each validator.
    pub(crate) weights: BTreeMap<usize, u64>,
    pub(crate) decisions: BTreeMap<usize, NodeDecision>,
    pub(crate) byzantine_messages: Vec<ByzantineMessage>,
}

impl HeightTrace {
    pub(crate) fn decided_at(&self) -> Option<Timestamp> {
        self.decisions.values().map(|it| it.at).min()
    }

    pub(crate) fn total_weight(&self) -> u64 {
        self.weights.values().sum()
    }

    pub(crate) fn quorum(&self) -> u64 {
        2 * self.total_weight() / 3 + 1
    }
}

/// A violation that a third of the weight can cause in a cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ClusterFailure {
    #[error("the cluster forked: {one} and {other} decided different values at height {height}")]
    Fork { one: Slug, other: Slug, height: u64 },
    #[error("{member} refuses the value decided at height {height}")]
    RefusedValue { member: Slug, height: u64 },
    #[error("the cluster halted at height {height}, round {round}")]
    Halt { height: u64, round: i64 },
}

/// The data for the report's diagrams. Arrows and marks are keyed by height, and height 0 is the overview.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Trace {
    /// Each member's name, and a label with its permanent faults.
    pub(crate) lanes: Vec<(Slug, String)>,
    pub(crate) faults: Vec<(usize, Range<Timestamp>, Fault)>,
    pub(crate) arrows: BTreeMap<u64, Vec<Arrow>>,
    pub(crate) marks: BTreeMap<u64, Vec<(usize, Timestamp, Mark)>>,
    /// The heights that had more arrows than were kept.
    pub(crate) truncated: BTreeSet<u64>,
    pub(crate) heights: BTreeMap<u64, HeightTrace>,
    /// The values that Byzantine nodes have made invalid on purpose.
    pub(crate) invalid: BTreeSet<Digest>,
    /// Set if this was the run's first violation.
    pub(crate) failure: Option<ClusterFailure>,
    arrow_count: usize,
}

impl Trace {
    pub(crate) fn name(&self, member: usize) -> &Slug {
        &self.lanes[member].0
    }

    pub(crate) fn crashes(&self, member: usize) -> impl Iterator<Item = &Range<Timestamp>> {
        let faults = self.faults.iter();
        let crashes =
            faults.filter(move |(number, _, fault)| (*number, *fault) == (member, Fault::Crash));
        crashes.map(|(_, period, _)| period)
    }

    pub(crate) fn height(&mut self, height: u64) -> &mut HeightTrace {
        self.heights.entry(height).or_default()
    }

    pub(crate) fn arrow(
        &mut self,
        (height, kind): (u64, ArrowKind),
        (from, to): (usize, usize),
        sent: Timestamp,
        delay: Option<u64>,
    ) {
        let arrows = self.arrows.entry(height).or_default();
        // The overview spans days, so it can't show a repetition within the hour.
        let is_repeated = || {
            let is_recent = |other: &&Arrow| other.sent.as_micros() + HOUR > sent.as_micros();
            let mut recent = arrows.iter().rev().take_while(is_recent);
            recent.any(|other| {
                (other.kind, other.from, other.to) == (kind, from, to)
                    && other.delay.is_some() == delay.is_some()
            })
        };
        if from == to || height == 0 && is_repeated() {
            return;
        }

        let most = if height == 0 {
            ARROWS_IN_OVERVIEW
        } else {
            ARROWS_PER_HEIGHT
        };
        if arrows.len() >= most || self.arrow_count >= ARROWS {
            self.truncated.insert(height);
            return;
        }

        self.arrow_count += 1;
        arrows.push(Arrow {
            kind,
            from,
            to,
            sent,
            delay,
        });
    }

    pub(crate) fn mark(&mut self, height: u64, member: usize, at: Timestamp, mark: Mark) {
        self.marks
            .entry(height)
            .or_default()
            .push((member, at, mark));
    }

    /// Notes a fault, or extends the one that it continues.
    pub(crate) fn fault(&mut self, member: usize, period: Range<Timestamp>, fault: Fault) {
        let mut known = self.faults.iter_mut().rev();
        match known.find(|known| (known.0, known.1.end, known.2) == (member, period.start, fault)) {
            Some((_, known, _)) => known.end = period.end,
            None => self.faults.push((member, period, fault)),
        }
    }
}
