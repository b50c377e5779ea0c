//! The first thing that a report says: whether the group stayed safe, and who lied.

use std::collections::{BTreeMap, BTreeSet};

use althing::Event;
use althing::internal::quorum::validators;
use althing::rules::evidence::Evidence;
use althing::values::slug::Slug;

use super::heights::{self, Height};
use super::{Report, clause, listed, warnings};
use crate::promise::{Breach, Promise};
use crate::rule_set::RuleSet;
use crate::setup::Mode;
use crate::trace::ClusterFailure;
use crate::world::day_of;

const TWO_HISTORIES: &str = "two histories";

pub(super) struct Verdict {
    pub(super) headline: String,
    /// For a violation, the rest of the headline's sentence.
    pub(super) found: Option<String>,
    /// The invariant that was violated.
    pub(super) expected: Option<String>,
    pub(super) liars: Vec<String>,
    pub(super) warnings: Vec<String>,
}

impl Verdict {
    pub(super) fn of(report: &Report) -> Self {
        let mut verdict = Self {
            headline: "All invariants held.".to_owned(),
            found: None,
            expected: None,
            liars: caught(report).into_iter().chain(uncaught(report)).collect(),
            warnings: warnings::of(report).into_values().collect(),
        };

        if let Some(breach) = &report.breach {
            verdict.found = Some(format!("{}.", breach.found));
            if breach.promise == Promise::Custom {
                verdict.headline = format!("Custom invariant violated by day {}:", breach.day);
            } else {
                verdict.headline = format!("Invariant violated by day {}:", breach.day);
                verdict.expected = Some(format!("Expected: {}", breach.promise));
            }
            if let Some(failure) = &report.trace.failure {
                verdict.explain(failure, breach, &heights::all(report));
            }
        }
        verdict
    }

    /// Words a cluster's failure more exactly than its breach does.
    fn explain(&mut self, failure: &ClusterFailure, breach: &Breach, heights: &[Height<'_>]) {
        let mut day = breach.day;
        let mut sentences = vec![format!("{failure}.")];
        match failure {
            ClusterFailure::Halt { height, .. } => {
                // A halt is found only at the end of the run.
                if let Some(halted) = heights.iter().find(|it| it.number == *height) {
                    day = day_of(halted.started_at());
                    sentences.extend(halted.absences());
                }
            }
            ClusterFailure::Fork { .. } | ClusterFailure::RefusedValue { .. } => {
                self.expected = Some(
                    "Expected: All honest members decide the same valid value at each height."
                        .to_owned(),
                );
            }
        }
        self.headline = format!("Invariant violated on day {day}:");
        self.found = Some(sentences.join(" "));
    }
}

/// The command that tries more seeds. Real installations are far slower to run than the other modes.
pub(super) fn search_command(report: &Report, file: &str) -> String {
    let runs = match report.mode {
        Mode::Host => 20,
        Mode::Cluster | Mode::Rules => 200,
    };
    format!("althing simulate search {file} --runs {runs}")
}

/// What was run: "cluster of 4, seed 0".
pub(super) fn setting(report: &Report) -> String {
    let scenario = &report.played.scenario;
    let members = scenario.each_member();
    let size = members.iter().filter(|member| member.is_founder()).count();
    let validators = validators(&report.ledger.start).len();
    let group = match (report.mode, scenario.rules) {
        (Mode::Cluster, _) if validators < size => {
            format!("group of {size} with {validators} validators")
        }
        (Mode::Cluster, _) => format!("cluster of {size}"),
        (Mode::Host, _) => format!("group of {size} with a host"),
        (Mode::Rules, RuleSet::Althing) => format!("group of {size}, rules only"),
        (Mode::Rules, rules) => format!("group of {size} whose votes need {}", rules.label()),
    };
    format!("{group}, seed {}", report.seed)
}

/// What the evidence shows that a member signed.
pub(super) fn signed(evidence: &Evidence, mode: Mode) -> &'static str {
    match evidence {
        Evidence::Ballots(_) => "two conflicting ballots",
        Evidence::Consensus(_) if mode != Mode::Cluster => "two conflicting messages",
        Evidence::Consensus(found)
            if found.first.value.is_some() && found.second.value.is_some() =>
        {
            "two values in one round"
        }
        Evidence::Consensus(_) => "two votes in one round",
        Evidence::Heads(_) => TWO_HISTORIES,
    }
}

/// Names each accused member once, with the first evidence against it.
fn caught(report: &Report) -> Vec<String> {
    let ledger = &report.ledger;
    let mut by_lie: BTreeMap<&str, Vec<&Slug>> = BTreeMap::new();
    for name in &report.accused {
        let is_against =
            |found: &Evidence| ledger.state.members.name_of(found.node()) == name.as_str();
        let lie = ledger.entries.iter().find_map(|entry| match &entry.event {
            Event::ByzantineDetected(found) if is_against(found) => {
                Some(signed(found, report.mode))
            }
            _ => None,
        });
        // Only a host can keep the proof against itself out of the ledger.
        by_lie
            .entry(lie.unwrap_or(TWO_HISTORIES))
            .or_default()
            .push(name);
    }

    let sentences = by_lie
        .iter()
        .map(|(lie, names)| format!("{} caught signing {lie}.", clause(names, "was", "were")));
    sentences.collect()
}

/// The simulator also sees the lies that no member has proved.
fn uncaught(report: &Report) -> Option<String> {
    let mut liars = BTreeSet::new();
    for round in &report.rounds {
        liars.extend(heights::double_voters(round));
        if round.values.len() > 1 {
            liars.insert(&round.proposer);
        }
    }
    liars.retain(|name| !report.accused.contains(name));
    if liars.is_empty() {
        return None;
    }
    Some(format!(
        "{} signed conflicting messages, but the run ended without evidence of that.",
        listed(liars)
    ))
}
