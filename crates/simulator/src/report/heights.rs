//! The heights of a cluster's run: which were unusual, and what each member did in their rounds.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use althing::internal::format::abbreviated_micros;
use althing::rules::consensus::ConsensusStep;
use althing::values::slug::Slug;
use althing::{Digest, Timestamp};
use althing_views::text::plural;

use super::quorum::QuorumLoss;
use super::{Report, clause, listed};
use crate::scenario::Behaviour;
use crate::trace::{
    ByzantineMessage, DecisionSource, HeightTrace, NodeDecision, RoundReport, RoundVote,
};

/// The most rounds to show of one height.
const ROUNDS_SHOWN: usize = 3;

/// What is most notable about a height, in rising order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trouble {
    None,
    AbsentMember,
    ExtraRounds,
    Lie,
    QuorumLost { micros: u64 },
    NoDecision,
    Fork,
}

pub(super) struct Height<'r> {
    report: &'r Report,
    pub(super) number: u64,
    /// There is at least one.
    pub(super) rounds: &'r [RoundReport],
    pub(super) trace: &'r HeightTrace,
    /// The values in the order in which they appeared, which gives them their letters.
    values: Vec<Digest>,
}

/// A round as a table, with a cell for each step and member.
#[derive(PartialEq)]
pub(super) struct RoundTable {
    /// "bank proposes both A and B".
    pub(super) headline: String,
    pub(super) has_lie: bool,
    /// A sentence that replaces the cells, if they would tell nothing more.
    pub(super) gist: Option<&'static str>,
    pub(super) steps: Vec<&'static str>,
    pub(super) members: Vec<MemberCells>,
}

#[derive(PartialEq)]
pub(super) struct MemberCells {
    pub(super) name: Slug,
    pub(super) weight: u64,
    pub(super) cells: Vec<Cell>,
}

/// What one member did in one step. Values are named by their letters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cell {
    Value(String),
    CaughtUp(String),
    Nil,
    Conflicting(Vec<String>),
    Nothing,
}

impl Cell {
    pub(super) fn words(&self) -> String {
        match self {
            Self::Value(letter) => letter.clone(),
            Self::CaughtUp(letter) => format!("{letter} (later)"),
            Self::Nil => "nil".to_owned(),
            Self::Conflicting(votes) => listed(votes),
            Self::Nothing => "–".to_owned(),
        }
    }
}

pub(super) fn all(report: &Report) -> Vec<Height<'_>> {
    let heights = report
        .rounds
        .chunk_by(|one, next| one.height == next.height);
    heights
        .filter_map(|rounds| Height::of(report, rounds))
        .collect()
}

/// The first `most` unusual heights, except that graver trouble comes first, so that a fork is never left out.
pub(super) fn notable<'h, 'r>(heights: &'h [Height<'r>], most: usize) -> Vec<&'h Height<'r>> {
    let mut unusual = Vec::from_iter(heights.iter().filter(|height| height.is_unusual()));
    unusual.sort_by_cached_key(|height| Reverse(height.trouble()));
    unusual.truncate(most);
    unusual.sort_by_key(|height| height.number);
    unusual
}

/// Counts the heights and rounds, and gives the time against which to read the unusual ones.
pub(super) fn summary(heights: &[Height<'_>]) -> Option<String> {
    if heights.is_empty() {
        return None;
    }
    if heights.iter().all(|height| height.length().is_none()) {
        return Some("The cluster decided nothing.".to_owned());
    }

    let rounds = heights.iter().map(|height| height.rounds.len()).sum();
    let mut summary = format!(
        "{} took {}.",
        plural(heights.len(), "height"),
        plural(rounds, "round")
    );

    let ordinary = heights.iter().filter(|height| !height.is_unusual());
    let mut lengths = Vec::from_iter(ordinary.filter_map(Height::length));
    lengths.sort_unstable();
    if let Some(median) = lengths.get(lengths.len() / 2) {
        let unusual = match heights.len() - lengths.len() {
            0 => "No height was".to_owned(),
            1 => "One height was".to_owned(),
            count => format!("{count} heights were"),
        };
        summary += &format!(
            " {unusual} unusual; an ordinary one took {}.",
            abbreviated_micros(*median)
        );
    }
    Some(summary)
}

/// Lists the unusual heights that are not among those shown.
pub(super) fn others(heights: &[Height<'_>], shown: &[&Height<'_>]) -> Option<String> {
    let unusual = heights.iter().filter(|height| height.is_unusual());
    let mut numbers = Vec::from_iter(unusual.map(|height| height.number));
    numbers.retain(|number| shown.iter().all(|height| height.number != *number));
    let count = plural(numbers.len(), "more unusual height");
    (!numbers.is_empty()).then(|| format!("{count}: {}.", listed(numbers)))
}

pub(super) fn double_voters(round: &RoundReport) -> BTreeSet<&Slug> {
    let votes = round.prevotes.iter().chain(&round.precommits);
    let conflicting = votes.filter(|(_, vote)| **vote == RoundVote::Conflicting);
    conflicting.map(|(name, _)| name).collect()
}

impl<'r> Height<'r> {
    fn of(report: &'r Report, rounds: &'r [RoundReport]) -> Option<Self> {
        let number = rounds.first()?.height;
        let trace = report.trace.heights.get(&number)?;

        // A Byzantine node can vote for a value that it sent to nobody, and a lone node sends nothing at all.
        let mut values = Vec::new();
        for round in rounds {
            values.extend(&round.values);
            let messages = trace.byzantine_messages.iter();
            values.extend(
                messages
                    .filter(|sent| sent.round == round.round)
                    .filter_map(|sent| sent.value),
            );
        }
        values.extend(trace.decisions.values().map(|decision| decision.value));
        let mut seen: BTreeSet<Digest> = BTreeSet::new();
        values.retain(|id| seen.insert(*id));

        Some(Self {
            report,
            number,
            rounds,
            trace,
            values,
        })
    }

    /// A to Z, and then A2 and so on.
    pub(super) fn letter(&self, value: Digest) -> String {
        let index = self.values.iter().take_while(|id| **id != value).count();
        let letter = char::from(b'A' + (index % 26) as u8);
        match index / 26 {
            0 => letter.to_string(),
            lap => format!("{letter}{}", lap + 1),
        }
    }

    pub(super) fn started_at(&self) -> Timestamp {
        self.rounds[0].started_at
    }

    /// Only these count, because a Byzantine node can reach a quorum with votes that it keeps to itself.
    fn honest_decisions(&self) -> impl Iterator<Item = (&usize, &NodeDecision)> {
        let honest = self.report.played.honest_nodes;
        let decisions = self.trace.decisions.iter();
        decisions.filter(move |(member, _)| honest.is_empty() || honest.contains(**member))
    }

    fn first_decision(&self) -> Option<&NodeDecision> {
        let decisions = self.honest_decisions().map(|(_, decision)| decision);
        decisions.min_by_key(|decision| decision.at)
    }

    /// The microseconds until the first decision.
    fn length(&self) -> Option<u64> {
        let end = self.first_decision()?.at.as_micros();
        Some(end.saturating_sub(self.started_at().as_micros()))
    }

    /// The honest members that decided, by their value's letter.
    fn sides(&self) -> BTreeMap<String, Vec<&Slug>> {
        let mut sides: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (member, decision) in self.honest_decisions() {
            let side = sides.entry(self.letter(decision.value)).or_default();
            side.push(self.report.trace.name(*member));
        }
        sides
    }

    /// The wait for a quorum, if one came back and decided.
    fn quorum_loss(&self) -> Option<QuorumLoss> {
        let period = self.started_at()..self.first_decision()?.at;
        QuorumLoss::during(self.report, period)
    }

    pub(super) fn trouble(&self) -> Trouble {
        match (self.sides().len(), self.quorum_loss()) {
            (0, _) => Trouble::NoDecision,
            (2.., _) => Trouble::Fork,
            (_, Some(QuorumLoss { micros, .. })) => Trouble::QuorumLost { micros },
            _ if self.rounds.iter().any(|round| self.has_lie(round)) => Trouble::Lie,
            _ if self.rounds.len() > 1 => Trouble::ExtraRounds,
            _ if !self.absences().is_empty() => Trouble::AbsentMember,
            _ => Trouble::None,
        }
    }

    fn is_unusual(&self) -> bool {
        self.trouble() != Trouble::None
    }

    fn byzantine_messages(&self, round: u32) -> impl Iterator<Item = &ByzantineMessage> {
        let messages = self.trace.byzantine_messages.iter();
        messages.filter(move |sent| sent.round == round)
    }

    /// The invalid values that were proposed or voted for.
    fn invalid_values(&self, round: &RoundReport) -> BTreeSet<Digest> {
        let values = self
            .byzantine_messages(round.round)
            .filter_map(|sent| sent.value);
        values
            .filter(|id| self.report.trace.invalid.contains(id))
            .collect()
    }

    /// Returns whether a node decided on this round's precommits, even if it had moved on to a later round.
    fn has_quorum(&self, round: &RoundReport) -> bool {
        let mut decisions = self.trace.decisions.values();
        decisions.any(|decision| decision.round == round.round)
    }

    fn has_lie(&self, round: &RoundReport) -> bool {
        round.has_equivocation() || !self.invalid_values(round).is_empty()
    }

    /// Says who was silent, down or cut off at some time before the decision.
    pub(super) fn absences(&self) -> Vec<String> {
        let Report { played, trace, .. } = self.report;
        let end = self
            .first_decision()
            .map_or(played.ended_at, |decision| decision.at);

        let mut absent: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
        for (member, plan) in played.scenario.each_member().iter().enumerate() {
            if plan.behaviour == Behaviour::Silent {
                absent.entry("silent").or_default().insert(member);
            }
        }
        for (member, period, fault) in &trace.faults {
            if period.start <= end && period.end > self.started_at() {
                absent.entry(fault.label()).or_default().insert(*member);
            }
        }

        let sentences = absent.into_iter().filter_map(|(how, mut members)| {
            members.retain(|member| self.trace.weights.contains_key(member));
            let names = Vec::from_iter(members.iter().map(|member| trace.name(*member)));
            (!names.is_empty()).then(|| format!("{} {how}.", clause(&names, "was", "were")))
        });
        sentences.collect()
    }

    /// How the height ended, and what it cost.
    pub(super) fn result(&self) -> String {
        let sides = self.sides();
        let result = match self.first_decision().zip(self.length()) {
            None => self.lack_of_decision(),
            Some(_) if sides.len() > 1 => {
                let sides = sides
                    .iter()
                    .map(|(letter, names)| format!("{} decided {letter}", listed(names)));
                format!("Forked: {}.", Vec::from_iter(sides).join(", but "))
            }
            Some((decision, length)) => {
                let letter = self.letter(decision.value);
                format!(
                    "Decided {letter} in round {}, after {}.",
                    decision.round,
                    abbreviated_micros(length)
                )
            }
        };

        let mut sentences = self.absences();
        if let Some(loss) = self.quorum_loss() {
            sentences.push(format!(
                "For {}, the connected validators weighed only {} of {}, and a quorum is {}.",
                abbreviated_micros(loss.micros),
                loss.weight,
                self.trace.total_weight(),
                self.trace.quorum()
            ));
        }
        sentences.push(result);
        sentences.extend(self.catching_up());
        sentences.join(" ")
    }

    fn catching_up(&self) -> Option<String> {
        let mut late = Vec::from_iter(self.honest_decisions());
        late.retain(|(member, decision)| {
            self.trace.weights.contains_key(member) && decision.source == DecisionSource::CatchUp
        });
        let last = late.iter().map(|(_, decision)| decision.at).max()?;
        let after = last
            .as_micros()
            .saturating_sub(self.started_at().as_micros());
        let names = listed(
            late.iter()
                .map(|(member, _)| self.report.trace.name(**member)),
        );
        Some(format!(
            "{names} fell behind, and caught up within {}.",
            abbreviated_micros(after)
        ))
    }

    fn lack_of_decision(&self) -> String {
        let weights = &self.trace.weights;
        let (total, quorum) = (self.trace.total_weight(), self.trace.quorum());

        let last = &self.rounds[self.rounds.len() - 1];
        for (step, votes) in [
            ("prevotes", &last.prevotes),
            ("precommits", &last.precommits),
        ] {
            let voters = weights
                .iter()
                .filter(|(member, _)| votes.contains_key(self.report.trace.name(**member)));
            let weight: u64 = voters.map(|(_, weight)| weight).sum();
            if weight < quorum {
                return format!(
                    "No decision: the {step} weigh {weight} of {total}, and a quorum is {quorum}."
                );
            }
        }
        format!("No decision after {}.", plural(self.rounds.len(), "round"))
    }

    /// The rounds to show: those that decided, those with a lie, the last and the first, in that order of preference.
    pub(super) fn notable_rounds(&self) -> Vec<&'r RoundReport> {
        let last = self.rounds.last().map(|round| round.round);
        let mut rounds = Vec::from_iter(self.rounds);
        rounds.sort_by_cached_key(|round| {
            Reverse((
                self.has_quorum(round),
                self.has_lie(round),
                Some(round.round) == last,
            ))
        });
        rounds.truncate(ROUNDS_SHOWN);
        rounds.sort_by_key(|round| round.round);
        rounds
    }

    /// Returns whether every member did the same in every round of both heights.
    pub(super) fn repeats(&self, other: &Self) -> bool {
        let tables = self.rounds.iter().map(|round| self.table(round));
        tables.eq(other.rounds.iter().map(|round| other.table(round)))
    }

    pub(super) fn omitted_rounds(&self) -> Option<String> {
        let count = self.rounds.len();
        (count > ROUNDS_SHOWN)
            .then(|| format!("Only {ROUNDS_SHOWN} of its {count} rounds are shown."))
    }

    pub(super) fn table(&self, round: &RoundReport) -> RoundTable {
        let mut steps = Vec::new();
        let mut members =
            Vec::from_iter(
                self.trace
                    .weights
                    .iter()
                    .map(|(member, weight)| MemberCells {
                        name: self.report.trace.name(*member).clone(),
                        weight: *weight,
                        cells: Vec::new(),
                    }),
            );
        let mut add_step = |step, cell: &dyn Fn(usize) -> Cell| {
            steps.push(step);
            for (column, member) in members.iter_mut().zip(self.trace.weights.keys()) {
                column.cells.push(cell(*member));
            }
        };

        if round.values.len() > 1 {
            add_step("receives", &|member| self.proposal_to(round, member));
        }
        add_step("prevote", &|member| {
            self.vote(round, ConsensusStep::Prevote, member)
        });
        add_step("precommit", &|member| {
            self.vote(round, ConsensusStep::Precommit, member)
        });
        if self.has_quorum(round) {
            add_step("decides", &|member| self.decision(round, member));
        }

        let cells = BTreeSet::from_iter(members.iter().flat_map(|member| &member.cells));
        let has_lie = self.has_lie(round);
        let is_late = self
            .first_decision()
            .is_some_and(|first| first.round < round.round);
        let gist = match self.has_quorum(round) {
            true if cells.len() == 1 && self.quorum_loss().is_some() => {
                Some("Everyone votes for it, once the quorum is back.")
            }
            true if cells.len() == 1 => Some("Everyone votes for it."),
            false if is_late && !has_lie => {
                Some("This round comes to nothing, because others decide in an earlier one.")
            }
            _ => None,
        };
        RoundTable {
            headline: self.headline(round),
            has_lie,
            gist,
            steps,
            members,
        }
    }

    fn headline(&self, round: &RoundReport) -> String {
        let letters = listed(round.values.iter().map(|id| self.letter(*id)));
        let mut clauses = vec![match round.values.len() {
            0 => format!("{} sends no proposal", round.proposer),
            2 => format!("{} proposes both {letters}", round.proposer),
            _ => format!("{} proposes {letters}", round.proposer),
        }];

        let invalid = Vec::from_iter(
            self.invalid_values(round)
                .into_iter()
                .map(|id| self.letter(id)),
        );
        if !invalid.is_empty() {
            clauses.push(clause(&invalid, "is invalid", "are invalid"));
        }
        let voted = self
            .byzantine_messages(round.round)
            .filter_map(|sent| sent.value);
        let unsent = BTreeSet::from_iter(voted.filter(|id| !round.values.contains(id)));
        if !unsent.is_empty() {
            let letters = listed(unsent.into_iter().map(|id| self.letter(id)));
            clauses.push(format!("nobody receives {letters}"));
        }
        let liars = Vec::from_iter(double_voters(round));
        if !liars.is_empty() {
            clauses.push(clause(&liars, "votes twice", "vote twice"));
        }
        clauses.join("; ")
    }

    fn proposal_to(&self, round: &RoundReport, member: usize) -> Cell {
        let mut messages = self.byzantine_messages(round.round);
        let proposal =
            messages.find(|sent| sent.step == ConsensusStep::Propose && sent.to == member);
        let value = proposal.and_then(|sent| sent.value);
        value.map_or(Cell::Nothing, |id| Cell::Value(self.letter(id)))
    }

    fn vote(&self, round: &RoundReport, step: ConsensusStep, member: usize) -> Cell {
        let votes = match step {
            ConsensusStep::Prevote => &round.prevotes,
            _ => &round.precommits,
        };
        match votes.get(self.report.trace.name(member)) {
            None => Cell::Nothing,
            Some(RoundVote::Nil) => Cell::Nil,
            Some(RoundVote::Value(id)) => Cell::Value(self.letter(*id)),
            Some(RoundVote::Conflicting) => {
                let messages = self.byzantine_messages(round.round);
                let own = messages.filter(|sent| sent.step == step && sent.from == member);
                let votes =
                    own.map(|sent| sent.value.map_or(Cell::Nil.words(), |id| self.letter(id)));
                Cell::Conflicting(Vec::from_iter(BTreeSet::from_iter(votes)))
            }
        }
    }

    fn decision(&self, round: &RoundReport, member: usize) -> Cell {
        let decision = self.trace.decisions.get(&member);
        let Some(decision) = decision.filter(|decision| decision.round == round.round) else {
            return Cell::Nothing;
        };
        match decision.source {
            DecisionSource::Precommits => Cell::Value(self.letter(decision.value)),
            DecisionSource::CatchUp => Cell::CaughtUp(self.letter(decision.value)),
        }
    }
}
