//! The report's swimlane diagrams, with one lane per member: an overview of the run, and the messages of single heights
//! of consensus.
//!
//! Horizontal positions are percentages, so a diagram fits any screen while its text keeps its size. The members' names
//! hang in the diagram's left margin.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use althing::Timestamp;
use althing::internal::format::abbreviated_micros;
use althing::rules::consensus::ConsensusStep;
use althing_views::text::shortened;
use maud::{Markup, html};

use super::Report;
use super::heights::Height;
use crate::founding::START;
use crate::trace::{Arrow, ArrowKind, Fault, Mark};
use crate::world::{DAY, SECOND, day_of};

/// The length of a lane, in tenths of a percent.
const LENGTH: u64 = 1_000;
/// How much of that length a letter takes at most, on a wide screen and on a phone.
const WIDE_LETTER: u64 = 9;
const NARROW_LETTER: u64 = 32;

/// In pixels.
const TOP: u64 = 44;
const LANE: u64 = 38;

const RED: &str = "#d9503c";
const GREY: &str = "#8b9098";
const PURPLE: &str = "#9a6fc4";

/// With more messages than this, each is drawn fainter.
const MANY_ARROWS: usize = 300;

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

fn percent(x: u64) -> String {
    format!("{}.{}%", x / 10, x % 10)
}

/// Successive values get different colours, so that the two sides of a split stand apart.
pub(super) fn value_class(letter: &str) -> &'static str {
    match letter.bytes().next() {
        Some(code) if code % 2 == 0 => "value open",
        _ => "value allows",
    }
}

/// Cuts the middle out of a long name, because numbered members differ at the end. Names are ASCII.
fn short_name(name: &str, most: usize) -> String {
    if name.len() <= most {
        return name.to_owned();
    }
    format!("{}…{}", &name[..most - 4], &name[name.len() - 3..])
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
            .map(|(time, at)| (time, at * LENGTH / position.max(1)));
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
            (Some(_), None) => LENGTH,
            (None, _) => 0,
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
        html! { rect x=(percent(left)) y=(middle(member) - height / 2) width=(percent((right - left).max(3))) height=(height) fill=(fill) opacity=(opacity) {} }
    }

    fn faults(&self, report: &Report) -> Markup {
        let (first, last) = (self.0.keys().next(), self.0.keys().next_back());
        let shown = report.trace.faults.iter().filter(|(_, period, _)| {
            Some(&period.end.as_micros()) > first && Some(&period.start.as_micros()) < last
        });
        html! {
            @for (member, period, fault) in shown {
                @let fill = match fault { Fault::Crash => GREY, Fault::Partition => PURPLE };
                (self.band(*member, period, LANE - 4, fill, "0.3"))
                @let left = self.x(period.start.as_micros());
                @if self.x(period.end.as_micros()) > left + 80 {
                    text x=(percent(left)) dx="5" y=(middle(*member) - 7) font-size="11" { (fault.label()) }
                }
            }
        }
    }

    fn arrow(&self, arrow: &Arrow) -> Markup {
        let (sent, stroke) = (arrow.sent.as_micros(), colour(arrow.kind));
        let (x, y, to) = (self.x(sent), middle(arrow.from), middle(arrow.to));
        html! {
            @if let Some(delay) = arrow.delay {
                @let end = percent(self.x(sent + delay));
                line x1=(percent(x)) y1=(y) x2=(end) y2=(to) stroke=(stroke) {}
                circle cx=(end) cy=(to) r="2.5" fill=(stroke) {}
            } @else {
                line x1=(percent(x)) y1=(y) x2=(percent(x + 6)) y2=((y + to) / 2) stroke=(stroke) stroke-dasharray="2 3" {}
            }
        }
    }

    fn mark(&self, member: usize, at: Timestamp, mark: Mark) -> Markup {
        let x = self.x(at.as_micros());
        let y = middle(member);
        let label = |words: &str| {
            let (anchor, shift, text) = match x > LENGTH / 2 {
                true => ("end", 5, format!("{words} ▲")),
                false => ("start", -5, format!("▲ {words}")),
            };
            html! { text x=(percent(x)) dx=(shift) y=(y + 17) text-anchor=(anchor) font-size="11" font-weight="bold" { (text) } }
        };
        match mark {
            Mark::Timeout => {
                html! { circle cx=(percent(x)) cy=(y) r="5" fill="none" stroke="currentColor" stroke-width="1.5" {} }
            }
            Mark::Failover => label("becomes host"),
            Mark::Restore => label("restored"),
        }
    }

    /// Draws the lanes with the faults, messages and marks of a height, and an overlay on top of them.
    fn draw(&self, report: &Report, height: u64, label: &str, overlay: &Markup) -> Markup {
        let trace = &report.trace;
        let arrows = trace.arrows.get(&height).into_iter().flatten();
        let (lies, others): (Vec<_>, Vec<_>) =
            arrows.partition(|arrow| arrow.kind == ArrowKind::Lie);
        let is_crowded = others.len() > MANY_ARROWS;

        html! {
            svg.lanes height=(bottom(report)) role="img" aria-label=(label) fill="currentColor" font-size="13" {
                @for (member, (name, faults)) in trace.lanes.iter().enumerate() {
                    (lane(middle(member), name.as_str(), faults))
                }
                (self.faults(report))
                g stroke-opacity=(if is_crowded { "0.2" } else { "0.6" }) { @for arrow in others { (self.arrow(arrow)) } }
                g stroke-width=(if is_crowded { "0.8" } else { "2" }) { @for arrow in lies { (self.arrow(arrow)) } }
                @for (member, at, mark) in trace.marks.get(&height).into_iter().flatten() { (self.mark(*member, *at, *mark)) }
                (overlay)
            }
            @if trace.truncated.contains(&height) {
                p.quiet { "There were too many messages to draw; the later ones are left out." }
            }
        }
    }
}

fn bottom(report: &Report) -> u64 {
    TOP + LANE * report.trace.lanes.len() as u64
}

fn lane(y: u64, name: &str, faults: &str) -> Markup {
    html! {
        @for (class, letters) in [("on-wide", 18), ("on-narrow", 10)] {
            g class=(class) text-anchor="end" {
                text x="-10" y=(y + 4) font-weight="bold" { (short_name(name, letters)) }
                @if !faults.is_empty() {
                    text.fault x="-10" y=(y + 17) font-size="11" { (shortened(faults, letters * 4 / 3)) }
                }
            }
        }
        rect y=(y) width="100%" height="1" opacity="0.35" {}
    }
}

/// A vertical line, with a label for wide screens and one for phones.
struct Tick {
    x: u64,
    label: String,
    short_label: String,
}

/// Draws ticks, which must be in order. Each label takes the first of `rows` that has room, or is left out.
fn ticks(report: &Report, ticks: &[Tick], rows: &[u64]) -> Markup {
    let labels = |letter: u64, words: fn(&Tick) -> &str| {
        let mut free_from = vec![0; rows.len()];
        let mut labels = Vec::new();
        for tick in ticks {
            let length = letter * (words(tick).len() as u64 + 1);
            let (start, anchor, shift) = match tick.x + length > LENGTH {
                true => (tick.x.checked_sub(length), "end", -4),
                false => (Some(tick.x), "start", 4),
            };
            if let Some(start) = start
                && let Some(row) = free_from.iter().position(|free| *free <= start)
            {
                free_from[row] = start + length;
                labels.push(html! { text x=(percent(tick.x)) dx=(shift) y=(rows[row]) text-anchor=(anchor) { (words(tick)) } });
            }
        }
        html! { @for label in labels { (label) } }
    };

    let top = rows[0] - 10;
    html! {
        @for tick in ticks { rect x=(percent(tick.x)) y=(top) width="1" height=(bottom(report) - top) opacity="0.2" {} }
        g.on-wide font-size="12" { (labels(WIDE_LETTER, |tick| &tick.label)) }
        g.on-narrow font-size="12" { (labels(NARROW_LETTER, |tick| &tick.short_label)) }
    }
}

/// Explains the kinds of message that a height has, and then `more`.
fn legend(report: &Report, height: u64, more: &Markup) -> Markup {
    let kinds = [
        (ArrowKind::Statement, "proposal, ballot or evidence"),
        (ArrowKind::Entries, "entries or pending stops"),
        (ArrowKind::Step(ConsensusStep::Propose), "proposed value"),
        (ArrowKind::Step(ConsensusStep::Prevote), "prevote"),
        (ArrowKind::Step(ConsensusStep::Precommit), "precommit"),
        (ArrowKind::Lie, "conflicting or invalid"),
        (ArrowKind::Resent, "resent or relayed"),
    ];
    let arrows = || report.trace.arrows.get(&height).into_iter().flatten();
    html! {
        ul.legend {
            @for (kind, label) in kinds {
                @if arrows().any(|arrow| arrow.kind == kind) { (swatch(colour(kind), label)) }
            }
            @if arrows().any(|arrow| arrow.delay.is_none()) { li { "dashed: lost or held up" } }
            (more)
        }
    }
}

fn swatch(fill: &str, label: &str) -> Markup {
    html! { li { svg width="14" height="10" aria-hidden="true" { rect width="10" height="10" fill=(fill) {} } (label) } }
}

pub(super) fn overview(report: &Report) -> Markup {
    let trace = &report.trace;
    let reaches = || report.stops.iter().flat_map(|stop| &stop.members);
    let plans = report.played.planned.iter().zip(&report.votes);
    let proposals = BTreeSet::from_iter(
        plans.filter_map(|(planned, vote)| Some((planned.proposed_at()?, &vote.title))),
    );

    let mut ends = vec![report.ledger.state.now];
    ends.extend(
        reaches()
            .flat_map(|reach| &reach.periods)
            .map(|period| period.end),
    );
    ends.extend(trace.faults.iter().map(|(_, period, _)| period.end));
    ends.extend(
        trace
            .marks
            .get(&0)
            .into_iter()
            .flatten()
            .map(|(_, at, _)| *at),
    );
    ends.extend(
        trace
            .arrows
            .get(&0)
            .into_iter()
            .flatten()
            .map(|arrow| arrow.sent),
    );
    ends.extend(report.rounds.last().map(|round| round.started_at));
    ends.extend(proposals.last().map(|(at, _)| *at));
    let days = ends.into_iter().map(day_of).max().unwrap_or(0) + 1;
    let midnight = |day| START.as_micros() + day * DAY;
    let scale = Scale::through(&[midnight(0), midnight(days)].into(), u64::MAX);

    let tick = |time, label: String| Tick {
        x: scale.x(time),
        short_label: label.clone(),
        label,
    };
    let days = (0..days).step_by(days.div_ceil(12) as usize);
    let days = Vec::from_iter(days.map(|day| tick(midnight(day), format!("day {day}"))));
    let proposals = Vec::from_iter(
        proposals
            .into_iter()
            .map(|(at, title)| tick(at.as_micros(), title.clone())),
    );
    let overlay = html! {
        g font-weight="600" { (ticks(report, &proposals, &[11, 25])) }
        g.quiet fill="currentColor" { (ticks(report, &days, &[40])) }
        @for reach in reaches() {
            @if let Some(member) = trace.lanes.iter().position(|(name, _)| *name == reach.member) {
                @for period in &reach.periods { (scale.band(member, period, 9, RED, "0.9")) }
            }
        }
    };

    let more = html! {
        @if !report.stops.is_empty() { (swatch(RED, "still allows a model after its stop was proposed")) }
        @for (fault, fill) in [(Fault::Crash, GREY), (Fault::Partition, PURPLE)] {
            @if trace.faults.iter().any(|(.., other)| *other == fault) { (swatch(fill, fault.label())) }
        }
    };
    html! {
        (scale.draw(report, 0, "The members over the days of the run", &overlay))
        (legend(report, 0, &more))
    }
}

/// Draws the messages of a height, and the value that each member decided.
pub(super) fn height(report: &Report, height: &Height<'_>) -> Markup {
    let number = height.number;
    let timeouts = report.trace.marks.get(&number);
    let mut times = BTreeSet::from_iter(
        height
            .rounds
            .iter()
            .map(|round| round.started_at.as_micros()),
    );
    for arrow in report.trace.arrows.get(&number).into_iter().flatten() {
        let sent = arrow.sent.as_micros();
        times.extend([sent, sent + arrow.delay.unwrap_or(0)]);
    }
    times.extend(
        timeouts
            .into_iter()
            .flatten()
            .map(|(_, at, _)| at.as_micros()),
    );
    times.extend(
        height
            .trace
            .decisions
            .values()
            .map(|decision| decision.at.as_micros()),
    );
    let scale = Scale::through(&times, SECOND / 25);

    let rounds = height.rounds.iter().map(|round| {
        let start = round.started_at.as_micros();
        let short_label = format!("round {}", round.round);
        let label = match start.saturating_sub(height.started_at().as_micros()) {
            0 => short_label.clone(),
            after => format!("{short_label}, after {}", abbreviated_micros(after)),
        };
        Tick {
            x: scale.x(start),
            label,
            short_label,
        }
    });
    let overlay = html! {
        (ticks(report, &Vec::from_iter(rounds), &[22, 37]))
        @for (member, decision) in &height.trace.decisions {
            @let x = percent(scale.x(decision.at.as_micros()));
            @let letter = height.letter(decision.value);
            g class=(value_class(&letter)) {
                rect x=(x) y=(middle(*member)) width="20" height="20" rx="5" transform="translate(-10 -10)" {}
                text x=(x) y=(middle(*member) + 5) text-anchor="middle" { (letter) }
            }
        }
    };

    let more = html! {
        @if timeouts.is_some() { li { "○ timeout" } }
        @if !height.trace.decisions.is_empty() { li { "letter: the decided value" } }
        li { "long waits are shortened" }
    };
    html! {
        (scale.draw(report, number, &format!("The messages of height {number}"), &overlay))
        (legend(report, number, &more))
    }
}
