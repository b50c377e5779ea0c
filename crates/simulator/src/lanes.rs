//! The report's swimlane diagrams, with one lane per member: an overview of the run, and the messages of single heights
//! of consensus.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use althing::Timestamp;
use althing::rules::consensus::ConsensusStep;
use althing::values::slug::Slug;
use maud::{Markup, html};

use crate::founding::START;
use crate::report::Report;
use crate::timing::in_words;
use crate::trace::{Arrow, ArrowKind, Fault, Mark, RoundReport, RoundVote};
use crate::world::{DAY, SECOND, day_of};

const WIDTH: u64 = 1_160;
/// Where the lanes begin, and their length.
const LEFT: u64 = 190;
const LENGTH: u64 = WIDTH - LEFT - 20;
const TOP: u64 = 44;
const LANE: u64 = 38;

const RED: &str = "#d9503c";
const GREY: &str = "#8b9098";

/// The maximum number of heights to draw, and of rounds in one table.
const HEIGHTS: usize = 5;
const ROUNDS: usize = 400;

const fn colour(kind: ArrowKind) -> &'static str {
    match kind {
        ArrowKind::Statement | ArrowKind::Step(ConsensusStep::Propose) => "#4a86b8",
        ArrowKind::Step(ConsensusStep::Prevote) => "#d99a1e",
        ArrowKind::Entries | ArrowKind::Step(ConsensusStep::Precommit) => "#3a9d63",
        ArrowKind::Lie => RED,
        ArrowKind::Resent => GREY,
    }
}

const fn middle(member: usize) -> u64 {
    TOP + LANE * member as u64 + LANE / 2
}

/// Maps times to positions, linearly between the given points.
struct Scale(BTreeMap<u64, u64>);

impl Scale {
    /// Builds a scale through `times`. Gaps longer than `longest` are shortened to it.
    fn through(times: &BTreeSet<u64>, longest: u64) -> Self {
        let (mut position, mut last) = (0, None);
        let points = times.iter().map(|time| {
            position += last
                .replace(*time)
                .map_or(0, |last| (time - last).min(longest));
            (*time, position)
        });
        let points: Vec<(u64, u64)> = points.collect();
        let scaled = points
            .into_iter()
            .map(|(time, at)| (time, LEFT + at * LENGTH / position.max(1)));
        Self(scaled.collect())
    }

    fn x(&self, time: u64) -> u64 {
        match (
            self.0.range(..=time).next_back(),
            self.0.range(time..).next(),
        ) {
            (Some((start, left)), Some((end, right))) => {
                left + (right - left) * (time - start) / (end - start).max(1)
            }
            (Some(_), None) => LEFT + LENGTH,
            (None, _) => LEFT,
        }
    }

    fn band(
        &self,
        member: usize,
        period: &Range<Timestamp>,
        height: u64,
        fill: &str,
        opacity: &str,
    ) -> Markup {
        let (left, right) = (
            self.x(period.start.as_micros()),
            self.x(period.end.as_micros()),
        );
        html! { rect x=(left) y=(middle(member) - height / 2) width=((right - left).max(1)) height=(height) fill=(fill) opacity=(opacity) {} }
    }

    fn faults(&self, report: &Report) -> Markup {
        let (first, last) = (self.0.keys().next(), self.0.keys().next_back());
        let shown = report.trace.faults.iter().filter(|(_, period, _)| {
            Some(&period.end.as_micros()) > first && Some(&period.start.as_micros()) < last
        });
        html! {
            @for (member, period, fault) in shown {
                @let (fill, label) = match fault { Fault::Crash => (GREY, "down"), Fault::Partition => ("#9a6fc4", "partitioned") };
                (self.band(*member, period, LANE - 4, fill, "0.3"))
                @let left = self.x(period.start.as_micros());
                @if self.x(period.end.as_micros()) > left + 80 {
                    text x=(left + 5) y=(middle(*member) - 7) font-size="11" { (label) }
                }
            }
        }
    }

    fn arrow(&self, arrow: &Arrow) -> Markup {
        let (sent, stroke) = (arrow.sent.as_micros(), colour(arrow.kind));
        let (x, y, to) = (self.x(sent), middle(arrow.from), middle(arrow.to));
        html! {
            @if let Some(delay) = arrow.delay {
                @let end = self.x(sent + delay);
                line x1=(x) y1=(y) x2=(end) y2=(to) stroke=(stroke) opacity=(if arrow.kind == ArrowKind::Lie { "1" } else { "0.55" }) {}
                circle cx=(end) cy=(to) r="2.5" fill=(stroke) {}
            } @else {
                line x1=(x) y1=(y) x2=(x + 6) y2=((y + to) / 2) stroke=(stroke) stroke-dasharray="2 3" {}
            }
        }
    }

    /// Draws the lanes with the faults, messages and marks of a height, on top of a background.
    fn draw(&self, report: &Report, height: u64, label: &str, background: &Markup) -> Markup {
        let trace = &report.trace;
        html! {
            svg viewBox={ "0 0 " (WIDTH) " " (middle(trace.lanes.len())) } width="100%" role="img" aria-label=(label) fill="currentColor" font-size="13" {
                @for (member, (name, faults)) in trace.lanes.iter().enumerate() {
                    text x="0" y=(middle(member) + 1) font-weight="bold" { (format!("{:.22}", name.as_str())) }
                    text x="0" y=(middle(member) + 14) font-size="11" fill=(RED) { (faults) }
                    rect x=(LEFT) y=(middle(member)) width=(LENGTH) height="1" opacity="0.35" {}
                }
                (self.faults(report))
                (background)
                @for arrow in trace.arrows.get(&height).into_iter().flatten() { (self.arrow(arrow)) }
                @for (member, at, mark) in trace.marks.get(&height).into_iter().flatten() {
                    @let (x, y) = (self.x(at.as_micros()), middle(*member));
                    @match mark {
                        Mark::Decision => rect x=(x - 5) y=(y - 5) width="10" height="10" {},
                        Mark::Timeout => circle cx=(x) cy=(y) r="5" fill="none" stroke="currentColor" stroke-width="1.5" {},
                        Mark::Failover => text x=(x - 4) y=(y + 17) font-size="11" font-weight="bold" { "▲ becomes host" },
                        Mark::Restore => text x=(x - 4) y=(y + 17) font-size="11" font-weight="bold" { "▲ restored" },
                    }
                }
            }
            @if trace.truncated.contains(&height) {
                p.quiet { "There were too many messages to draw; the later ones are left out." }
            }
        }
    }
}

/// A vertical line with a label, in the first or second row.
fn tick(report: &Report, x: u64, row: usize, label: &str) -> Markup {
    let y = 14 + 16 * (row as u64 % 2);
    let (at, anchor) = if x + 8 * label.len() as u64 > WIDTH {
        (x - 4, "end")
    } else {
        (x + 4, "start")
    };
    html! {
        rect x=(x) y=(y - 10) width="1" height=(middle(report.trace.lanes.len()) - y - 8) opacity="0.2" {}
        text x=(at) y=(y) font-size="12" text-anchor=(anchor) { (label) }
    }
}

fn legend(items: &[(&str, &str)], rest: &str) -> Markup {
    html! {
        p.quiet {
            @for (fill, label) in items {
                svg width="14" height="10" aria-hidden="true" { rect width="10" height="10" fill=(fill) {} } (label) " · "
            }
            (rest)
        }
    }
}

pub(crate) fn overview(report: &Report) -> Markup {
    let reaches = || report.stops.iter().flat_map(|stop| &stop.members);
    let ends = (reaches()
        .flat_map(|reach| &reach.periods)
        .map(|period| period.end))
    .chain(report.trace.faults.iter().map(|(_, period, _)| period.end))
    .chain(report.rounds.last().map(|round| round.started_at))
    .chain([report.ledger.state.now]);
    let days = ends.map(day_of).max().unwrap_or(0) + 1;
    let midnight = |day| START.as_micros() + day * DAY;
    let scale = Scale::through(&[midnight(0), midnight(days)].into(), u64::MAX);

    let background = html! {
        @for day in (0..days).step_by(days.div_ceil(12) as usize) {
            (tick(report, scale.x(midnight(day)), 1, &format!("day {day}")))
        }
        @for stop in &report.stops {
            (tick(report, scale.x(stop.proposed_at.as_micros()), 0, &report.votes[stop.vote].title))
        }
        @for reach in reaches() {
            @if let Some(member) = report.trace.lanes.iter().position(|(name, _)| *name == reach.member) {
                @for period in &reach.periods { (scale.band(member, period, 9, RED, "0.9")) }
            }
        }
    };

    html! {
        h2 { "The run" }
        (scale.draw(report, 0, "The members over the days of the run", &background))
        (legend(
            &[(RED, "still allows a model after its stop was proposed"), (colour(ArrowKind::Statement), "statement"), (colour(ArrowKind::Entries), "entries or pending stops")],
            "a dashed message was lost or held up",
        ))
    }
}

/// Draws the last height, those with equivocation or the most rounds, and lists every round.
pub(crate) fn rounds(report: &Report) -> Markup {
    let mut heights: Vec<&[RoundReport]> = report
        .rounds
        .chunk_by(|one, next| one.height == next.height)
        .collect();
    let Some(last) = heights.pop() else {
        return html! {};
    };

    heights.sort_by_key(|rounds| {
        std::cmp::Reverse((
            rounds.iter().any(RoundReport::has_equivocation),
            rounds.len(),
        ))
    });
    heights.truncate(HEIGHTS - 1);
    heights.sort_by_key(|rounds| rounds[0].height);
    // The last height is where a cluster forks or halts.
    heights.insert(
        if report.breach.is_some() {
            0
        } else {
            heights.len()
        },
        last,
    );

    let steps = [
        ConsensusStep::Propose,
        ConsensusStep::Prevote,
        ConsensusStep::Precommit,
    ];
    let mut colours = steps
        .map(|step| (colour(ArrowKind::Step(step)), step.name()))
        .to_vec();
    colours.extend([(RED, "conflicting or invalid"), (GREY, "resent")]);

    html! {
        h2 { "Rounds" }
        (legend(&colours, "○ timeout · ■ decision · long waits are shortened"))
        @for rounds in heights { (height(report, rounds)) }
        details {
            summary { "The first " (report.rounds.len().min(ROUNDS)) " of " (report.rounds.len()) " rounds" }
            (table(&report.rounds[..report.rounds.len().min(ROUNDS)]))
        }
    }
}

fn height(report: &Report, rounds: &[RoundReport]) -> Markup {
    let (height, start) = (rounds[0].height, rounds[0].started_at.as_micros());
    let arrows = report.trace.arrows.get(&height).into_iter().flatten();
    let ends = arrows.flat_map(|arrow| {
        [0, arrow.delay.unwrap_or(0)].map(|delay| arrow.sent.as_micros() + delay)
    });
    let marks = report.trace.marks.get(&height).into_iter().flatten();
    let times = ends
        .chain(marks.map(|(_, at, _)| at.as_micros()))
        .chain([start]);

    let (scale, shown) = (
        Scale::through(&times.collect(), SECOND / 25),
        &rounds[..rounds.len().min(6)],
    );
    let background = html! {
        @for (row, round) in shown.iter().enumerate() {
            @let after = in_words((round.started_at.as_micros() - start) / SECOND);
            (tick(report, scale.x(round.started_at.as_micros()), row, &format!("round {}, +{after}: {}", round.round, round.proposer)))
        }
    };

    html! {
        h3 { "Height " (height) ", day " (day_of(rounds[0].started_at)) }
        (scale.draw(report, height, &format!("The messages of height {height}"), &background))
        (table(shown))
    }
}

fn table(rounds: &[RoundReport]) -> Markup {
    html! {
        table {
            thead { tr { @for title in ["Height", "Round", "Proposer", "Prevotes", "Precommits", "Result"] { th { (title) } } } }
            tbody {
                @for round in rounds {
                    tr {
                        td { (round.height) }
                        td { (round.round) }
                        td { (round.proposer) (match round.values.len() { 0 => " (no value)", 1 => "", _ => " (two values)" }) }
                        td { (tally(round, &round.prevotes)) }
                        td { (tally(round, &round.precommits)) }
                        td { @if round.decided { "decided" } @else { "no decision" } }
                    }
                }
            }
        }
    }
}

fn tally(round: &RoundReport, votes: &BTreeMap<Slug, RoundVote>) -> Markup {
    let mut voters: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (member, vote) in votes {
        let label = match vote {
            RoundVote::Value(id) if round.values.first() == Some(id) => "for",
            RoundVote::Value(_) => "for another value",
            RoundVote::Nil => "nil",
            RoundVote::Conflicting => "voted twice",
        };
        voters.entry(label).or_default().push(member.as_str());
    }
    html! { @for (label, names) in voters { div { b { (label) ": " } (names.join(", ")) } } }
}
