//! Reports of runs: the outcome of each vote, and each day's events.
//!
//! This file holds the data. `verdict`, `votes`, `outages`, `heights`, `faults` and `story` put it into words, once,
//! and `terminal` and `page` lay those out.

mod ballots;
mod chart;
mod faults;
mod heights;
mod lanes;
mod outages;
mod page;
mod quorum;
mod story;
pub(crate) mod tally;
mod terminal;
mod verdict;
pub(crate) mod votes;
pub(crate) mod warnings;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use althing::internal::quorum::is_quorum;
use althing::rules::state::ProposalState;
use althing::values::slug::Slug;
use althing::{Digest, Entry, ProposalStatus, State, Timestamp};
use althing_views::summary::EventSummary;
use althing_views::wording::words;
use serde::Serialize;

use crate::member::Participant;
use crate::network::MemberSet;
use crate::plan::Planned;
use crate::promise::{Breach, Promise};
use crate::scenario::{Behaviour, Scenario};
use crate::setup::{Mode, Setup};
use crate::timing::{DecisionTime, Exposure, StopReport};
use crate::trace::{RoundReport, Trace};
use crate::world::{World, day_of};

/// The outcome of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The scenario's name.
    pub scenario: String,
    /// What the scenario demonstrates.
    pub lesson: String,
    /// The seed.
    pub seed: u64,
    /// The planned votes, in the order of the scenario.
    pub votes: Vec<VoteReport>,
    /// The members that were caught equivocating.
    pub accused: Vec<Slug>,
    /// The number of commands that the host refused, and of entries that members refused, by code.
    pub refusals: BTreeMap<&'static str, u64>,
    /// The number of entries of the ledger.
    pub entries: u64,
    /// The hash of the final state.
    pub state: Digest,
    /// The events, day by day.
    pub timeline: Vec<ReportRow>,
    /// The first violated invariant, if any.
    pub breach: Option<Breach>,
    /// How long each planned vote took, if it ended.
    pub decision_times: Vec<DecisionTime>,
    /// For each revocation and member, how long the member kept allowing the subject.
    pub exposures: Vec<Exposure>,
    /// What ran the ledger.
    pub mode: Mode,
    /// How soon each planned freeze or revocation reached each member.
    pub stops: Vec<StopReport>,
    /// Every round of consensus, in cluster mode.
    pub rounds: Vec<RoundReport>,
    /// What operators had to do that the scenario did not plan, such as replacing a halted host.
    pub notes: Vec<String>,
    /// A warning if, at any time, members with a third of the weight or more were faulty.
    pub warning: Option<String>,
    /// Why statements were refused, as sentences.
    #[serde(skip)]
    pub(crate) refusal_reasons: Vec<String>,
    /// The ledger.
    #[serde(skip)]
    pub(crate) ledger: PlayedLedger,
    #[serde(skip)]
    pub(crate) trace: Trace,
    #[serde(skip)]
    played: PlayedScenario,
}

/// The scenario of a run, and how far the run got with it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct PlayedScenario {
    scenario: Scenario,
    setup: Setup,
    planned: Vec<Planned>,
    honest_nodes: MemberSet,
    /// The weight of each validator at the end.
    validators: BTreeMap<usize, u64>,
    /// The member whose ledger is reported, if another member's ledger conflicts with it.
    side_of_fork: Option<usize>,
    ended_at: Timestamp,
}

/// The ledger that a run has written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PlayedLedger {
    pub(crate) start: Arc<State>,
    pub(crate) state: State,
    pub(crate) entries: Vec<Arc<Entry>>,
    /// The numbers of the members' keys.
    pub(crate) keys: Vec<usize>,
    /// The lines as a real node has stored them, in host mode.
    pub(crate) signed_lines: Option<Vec<u8>>,
}

impl PlayedLedger {
    /// The state in which a vote was counted. Weights and roles may have changed since.
    fn state_at_count(&self, vote: &ProposalState) -> State {
        let end = vote.ended.as_ref().map_or(u64::MAX, |end| end.entry);
        self.state_before(|entry| entry.seq >= end)
    }

    /// The state before the first entry that `is_end` matches.
    fn state_before(&self, is_end: impl Fn(&Entry) -> bool) -> State {
        let mut state = State::clone(&self.start);
        for entry in self.entries.iter().skip(1).take_while(|it| !is_end(it)) {
            state.apply(entry.timestamp, &entry.event);
        }
        state
    }
}

/// The outcome of a planned vote. [`Report::tally`] has its numbers and ballots.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VoteReport {
    /// Its title.
    pub title: String,
    /// Its final status; `None` if it was never opened.
    pub status: Option<ProposalStatus>,
    /// The reason in a few words.
    pub reason: String,
}

/// Something that happened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReportRow {
    /// The day, from 0.
    pub day: u64,
    /// The event, worded as in a ledger's timeline.
    pub what: String,
    /// The number of times on that day.
    pub times: u64,
}

impl Report {
    pub(crate) fn new(scenario: &Scenario, seed: u64, mut world: World<'_>) -> Self {
        // If the host is two-faced, report an honest member's ledger instead of the host's.
        let reader = world.members.iter().position(Participant::is_honest);
        let reader = reader.filter(|_| !world.has_honest_host());
        let reader = reader.unwrap_or_else(|| world.reference());
        let later_keys = world.members.iter().flat_map(|member| &member.later_keys);
        let ledger = PlayedLedger {
            start: Arc::clone(&world.members[reader].replica.start),
            entries: world.members[reader].replica.entries.clone(),
            state: world.members[reader].replica.state.clone(),
            keys: later_keys
                .map(|(number, _)| *number)
                .chain(0..world.members.len())
                .collect(),
            signed_lines: world.stored_lines(reader),
        };

        world.trace.lanes = world
            .members
            .iter()
            .map(|member| (member.name.clone(), faults::label(&world, member)))
            .collect();

        let has_forked = world.members.iter().any(|member| {
            let mut pairs = member.replica.entries.iter().zip(&ledger.entries);
            pairs.any(|(theirs, ours)| theirs.hash != ours.hash)
        });
        let played = PlayedScenario {
            scenario: scenario.clone(),
            setup: world.setup.clone(),
            planned: world.planned.clone(),
            honest_nodes: world.honest_nodes,
            validators: world.validators(&ledger.state),
            side_of_fork: has_forked.then_some(reader),
            ended_at: world.now,
        };

        let state = &ledger.state;
        let votes = scenario.votes.iter().zip(&world.planned);
        let is_accused = |it: &&Participant| {
            let found = state.evidence.iter().any(|found| found.node == it.node);
            let has_proof = |other: &Participant| other.proof.is_some();
            found || (it.behaviour == Behaviour::TwoFaced && world.members.iter().any(has_proof))
        };
        let accused = world.members.iter().filter(is_accused);
        let day = world.day();
        let breach = world.checker.breach.as_ref();
        Self {
            scenario: scenario.name.clone(),
            lesson: scenario.lesson.clone(),
            seed,
            votes: votes
                .map(|(plan, planned)| {
                    VoteReport::new(plan.propose.to_string(), planned, state, &world.members)
                })
                .collect(),
            accused: accused.map(|it| it.name.clone()).collect(),
            refusals: world.refusals.clone(),
            entries: state.entries,
            state: state.hash(),
            timeline: timeline(&ledger),
            breach: breach.map(|(promise, found)| Breach {
                promise: *promise,
                day,
                found: found.clone(),
            }),
            decision_times: world.decision_times(state),
            exposures: world.exposures(&ledger),
            mode: world.mode,
            warning: warning(&world, state),
            refusal_reasons: refusal_reasons(&world),
            stops: world.stop_reports(state),
            rounds: std::mem::take(&mut world.cluster.rounds)
                .into_values()
                .collect(),
            notes: world.hosted.notes,
            trace: world.trace,
            ledger,
            played,
        }
    }
}

/// Returns a warning if a third of the weight or more was faulty in any state of the run.
fn warning(world: &World<'_>, last: &State) -> Option<String> {
    let earlier = world.members.iter().flat_map(|member| &member.states);
    let mut states = earlier.map(|(_, state)| state).chain([last]);
    let third = |(faulty, total): (u64, u64)| {
        (!is_quorum(total - faulty, total)).then(|| format!("{faulty} of {total}"))
    };

    if world.mode == Mode::Cluster
        && let Some(share) = states
            .clone()
            .find_map(|state| third(world.faulty_share(state)))
    {
        return Some(format!(
            "A third or more of the weight is faulty ({share}), so this cluster can fork or halt, whatever one run shows."
        ));
    }

    let honest = world.honest_members().and(world.honest_nodes).iter();
    let honest = honest.filter(|it| !world.scenario.votes_both_ways(&world.members[*it].name));
    let honest = MemberSet::from_iter(honest);
    let share = states.find_map(|state| {
        let total = state.members.total_weight();
        third((total - world.weight(state, honest), total))
    })?;
    Some(format!(
        "A third or more of the weight is faulty ({share}), so votes may not end as the honest members want."
    ))
}

fn refusal_reasons(world: &World<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    for (code, reason) in &world.refusal_reasons {
        lines.push(match world.refusals.get(code) {
            Some(times @ 2..) => {
                format!("{times} messages were refused, the first because: {reason} [{code}]")
            }
            _ => format!("One message was refused: {reason} [{code}]"),
        });
    }
    lines
}

impl VoteReport {
    fn new(title: String, planned: &Planned, state: &State, members: &[Participant]) -> Self {
        let vote = planned.vote(state);
        let mut earlier = members.iter().flat_map(|member| &member.states);
        let reason = match (vote, &planned.refusal) {
            (Some(vote), _) => reason(vote),
            (None, Some((code, _))) => (*code).to_owned(),
            _ if earlier.any(|(_, state)| planned.vote(state).is_some()) => {
                "a host added it, but it is missing from the final ledger".to_owned()
            }
            _ => "it never entered the ledger".to_owned(),
        };
        Self {
            title,
            status: vote.map(|vote| vote.status),
            reason: match planned.attempts.len() {
                ..=1 => reason,
                times => format!("{reason}; proposed {times} times"),
            },
        }
    }
}

fn reason(vote: &ProposalState) -> String {
    let end = match &vote.ended {
        None => return "the deadline has not passed".to_owned(),
        Some(_) if vote.status == ProposalStatus::Superseded => {
            return "a later decision ended it".to_owned();
        }
        Some(end) => end,
    };
    let count = end.decision.as_ref().map(|it| {
        let missing = it.shortfalls.iter().map(ToString::to_string);
        let missing: Vec<String> = missing.collect();
        let votes = format!(
            "{} for and {} against, of {}",
            it.approve, it.reject, it.total
        );
        if missing.is_empty() {
            votes
        } else {
            missing.join("; ")
        }
    });

    let parts: Vec<String> = count.into_iter().chain(end.failure.clone()).collect();
    parts.join("; ")
}

fn timeline(ledger: &PlayedLedger) -> Vec<ReportRow> {
    let mut rows: Vec<ReportRow> = Vec::new();
    for entry in &ledger.entries {
        let day = day_of(entry.timestamp);
        let what = EventSummary::of(&entry.event, &ledger.state).to_string();
        match (rows.iter_mut()).rfind(|row| row.day == day && row.what == what) {
            Some(row) => row.times += 1,
            None => rows.push(ReportRow {
                day,
                what,
                times: 1,
            }),
        }
    }
    rows
}

impl fmt::Display for ReportRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)?;
        match self.times {
            1 => Ok(()),
            times => write!(f, " ({times} times)"),
        }
    }
}

impl Report {
    /// The outcome, line by line. The last line is the verdict on the invariants.
    #[must_use]
    pub fn outcome(&self) -> Vec<String> {
        let verdict = verdict::Verdict::of(self);
        let mut lines = verdict.warnings;
        for row in votes::rows(self) {
            lines.push(row.sentence());
            lines.extend(row.notes);
        }
        lines.extend(votes::caveat(self).map(str::to_owned));
        lines.extend(heights::summary(&heights::all(self)));
        lines.extend(verdict.liars);
        lines.extend(self.refusal_reasons.iter().cloned());
        lines.push(
            self.breach
                .as_ref()
                .map_or(verdict.headline, Breach::to_string),
        );
        lines
    }
}

/// "a, b and c".
fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    words::listed(items.into_iter().map(|item| item.to_string())).unwrap_or_default()
}

/// Names with the form of the verb that fits them: "a votes", or "a and b vote".
fn clause(names: &[impl fmt::Display], singular: &str, plural: &str) -> String {
    let verb = if names.len() == 1 { singular } else { plural };
    format!("{} {verb}", listed(names))
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            promise,
            day,
            found,
        } = self;
        match promise {
            Promise::Custom => write!(f, "Custom invariant violated by day {day}: {found}"),
            _ => write!(
                f,
                "Invariant violated by day {day}: {found}. Expected: {promise}"
            ),
        }
    }
}
