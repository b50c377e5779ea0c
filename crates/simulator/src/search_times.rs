//! How long votes and stops took over many seeds.

use std::collections::BTreeMap;

use althing_views::layout::{Column, Table, plural};
use serde::Serialize;

use crate::report::warnings::{self, Concern};
use crate::report::{Report, votes};
use althing::internal::format::abbreviated;

/// Collects the times and the warnings of runs.
#[derive(Debug, Default)]
pub struct SearchTimes {
    /// Keyed by the vote's index and title. The votes of different scenarios are pooled under `None`.
    votes: BTreeMap<Option<(usize, String)>, Samples>,
    warnings: BTreeMap<Concern, RepeatedWarning>,
    /// What the times leave out.
    pub caveat: Option<&'static str>,
}

/// The first run's warning about a concern, and the number of runs that had one.
#[derive(Debug)]
struct RepeatedWarning {
    seed: u64,
    text: String,
    runs: usize,
}

#[derive(Debug, Default)]
struct Samples {
    to_decide: Vec<Sample>,
    to_stop: Vec<Sample>,
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    /// `None` if it never happened.
    seconds: Option<u64>,
    seed: u64,
}

/// The times of one planned vote, or of all votes.
#[derive(Debug, Serialize)]
pub struct VoteTimes {
    vote: Option<usize>,
    title: String,
    to_decide: Option<Spread>,
    to_stop: Option<Spread>,
}

#[derive(Debug, Serialize)]
struct Spread {
    median_seconds: Option<u64>,
    worst_seconds: Option<u64>,
    worst_seed: u64,
    /// The number of samples in which the vote never ended or the stop never took effect. They sort as the longest.
    never: usize,
    count: usize,
}

impl SearchTimes {
    /// Adds a run. Only the runs of one scenario can be compared vote by vote.
    pub fn add(&mut self, report: &Report, is_one_scenario: bool) {
        let seed = report.seed;
        self.caveat = self.caveat.or(votes::caveat(report));
        if is_one_scenario {
            for (concern, text) in warnings::of(report) {
                let first = RepeatedWarning {
                    seed,
                    text,
                    runs: 0,
                };
                self.warnings.entry(concern).or_insert(first).runs += 1;
            }
        }

        for (place, vote) in report.votes.iter().enumerate() {
            // A random scenario also plans votes that the rules refuse to open.
            if !is_one_scenario && vote.status.is_none() {
                continue;
            }
            let key = is_one_scenario.then(|| (place, vote.title.clone()));
            let samples = self.votes.entry(key).or_default();

            let decision = report.decision_times.iter().find(|time| time.vote == place);
            samples.to_decide.push(Sample {
                seconds: decision.map(|time| time.seconds),
                seed,
            });
            if let Some(stop) = report.stops.iter().find(|stop| stop.vote == place) {
                samples.to_stop.push(Sample {
                    seconds: stop.longest(),
                    seed,
                });
            }
        }
    }

    /// Each kind of warning that the runs of one scenario had.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let sentence = |RepeatedWarning { seed, text, runs }: &RepeatedWarning| {
            format!(
                "In {}, first with seed {seed}: {text}",
                plural(*runs, "run")
            )
        };
        self.warnings.values().map(sentence).collect()
    }

    /// The median and the worst times.
    #[must_use]
    pub fn finish(self) -> Vec<VoteTimes> {
        let rows = self.votes.into_iter().map(|(key, samples)| {
            let (vote, title) = key.unzip();
            VoteTimes {
                vote,
                title: title.unwrap_or_else(|| "All votes".to_owned()),
                to_decide: Spread::of(samples.to_decide),
                to_stop: Spread::of(samples.to_stop),
            }
        });
        rows.collect()
    }
}

impl Spread {
    fn of(mut samples: Vec<Sample>) -> Option<Self> {
        samples.sort_by_key(|sample| sample.seconds.unwrap_or(u64::MAX));
        let worst = samples.last()?;
        Some(Self {
            median_seconds: samples[samples.len() / 2].seconds,
            worst_seconds: worst.seconds,
            worst_seed: worst.seed,
            never: samples
                .iter()
                .filter(|sample| sample.seconds.is_none())
                .count(),
            count: samples.len(),
        })
    }
}

impl VoteTimes {
    /// A row for each time that was measured.
    #[must_use]
    pub fn table(votes: &[Self]) -> Table {
        let mut table = Table::new([
            Column::wrapped("vote"),
            Column::fixed("time"),
            Column::fixed("median"),
            Column::fixed("worst"),
            Column::number("worst seed"),
            Column::fixed("never"),
        ]);

        for vote in votes {
            let rows = [
                (
                    vote.title.as_str(),
                    "decided after",
                    "never",
                    &vote.to_decide,
                ),
                ("", "still allowed for", "never stopped", &vote.to_stop),
            ];
            for (title, label, if_never, spread) in rows {
                let Some(spread) = spread else { continue };
                let words =
                    |seconds: Option<u64>| seconds.map_or_else(|| if_never.to_owned(), abbreviated);
                let never = match spread.never {
                    0 => String::new(),
                    never => format!("{never} of {}", spread.count),
                };
                table.row([
                    title.to_owned(),
                    label.to_owned(),
                    words(spread.median_seconds),
                    words(spread.worst_seconds),
                    spread.worst_seed.to_string(),
                    never,
                ]);
            }
        }
        table
    }

    /// The seed of the slowest stop or, without stops, of the slowest decision.
    #[must_use]
    pub fn worst_seed(votes: &[Self]) -> Option<u64> {
        let length = |spread: &&Spread| spread.worst_seconds.unwrap_or(u64::MAX);
        let stop = votes
            .iter()
            .flat_map(|vote| &vote.to_stop)
            .max_by_key(length);
        let decision = votes
            .iter()
            .flat_map(|vote| &vote.to_decide)
            .max_by_key(length);
        Some(stop.or(decision)?.worst_seed)
    }
}
