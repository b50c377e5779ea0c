//! A chart of a system's daily use, above a strip that shows when it was allowed. Both share one time axis.

use maud::{Markup, html};

use crate::SettledState;
use crate::pages::uses::{TABLE, summary};
use crate::uses::{ChartDay, DayStanding, chart_of};
use crate::wording::names::Names;
use crate::wording::words;
use althing::Timestamp;
use althing::records::{UseCounts, UsedName};
use althing::values::time::Seconds;

/// The width of the axis. Positions are drawn as percentages, so that text keeps its size on a phone.
const WIDTH: u64 = 1_000;
/// The width of a label on a phone, in the units of `WIDTH`.
const LABEL_WIDTH: u64 = 300;
/// Where the space reserved for the word "Today" begins, in the units of `WIDTH`.
const TODAY: u64 = 850;

// Heights, in pixels.
const BARS: u64 = 96;
const STRIP: u64 = 8;
const LINE: u64 = 18;
const LABEL: u64 = 2 * LINE + 4;

/// How many of the latest changes are drawn, and how many get a label.
const DRAWN: usize = 200;
const LABELLED: usize = 4;

/// A change of the system's standing, such as from allowed to frozen.
pub(crate) struct Change {
    pub(crate) at: Timestamp,
    pub(crate) standing: DayStanding,
    /// One or two words, such as "revoked".
    pub(crate) label: &'static str,
}

struct Axis {
    start: Timestamp,
    micros: u64,
}

impl Axis {
    fn x(&self, at: Timestamp) -> u64 {
        let passed = at.as_micros().saturating_sub(self.start.as_micros());
        let x = u128::from(passed.min(self.micros)) * u128::from(WIDTH) / u128::from(self.micros);
        u64::try_from(x).unwrap_or(WIDTH)
    }
}

fn percent(x: u64) -> String {
    format!("{}.{}%", x / 10, x % 10)
}

/// The figure; nothing for a system that was never approved or used.
pub(crate) fn figure(
    state: &SettledState<'_>,
    names: &Names<'_>,
    changes: &[Change],
    uses: Option<(&UsedName, &UseCounts)>,
    may_be_running: bool,
) -> Markup {
    let daily = uses.and_then(|(name, uses)| uses.names.get_key_value(name));
    let days = daily.map_or_else(Vec::new, |(name, daily)| chart_of(state, name, daily));
    let (start, end) = match (days.first(), days.last(), changes.first()) {
        (Some(first), Some(last), _) => (first.day, last.day.saturating_add(Seconds::DAY)),
        (_, _, Some(first)) => (first.at, state.at),
        _ => return html! {},
    };

    let length = end.as_micros().saturating_sub(start.as_micros()).max(1);
    // Leave a margin after the last change, so that a system that has just stopped does not look allowed.
    let last_change = changes.last().map_or(0, |last| {
        last.at.as_micros().saturating_sub(start.as_micros())
    });
    let axis = Axis {
        start,
        micros: length.max((last_change / TODAY).saturating_mul(WIDTH)),
    };

    let top = if days.is_empty() { 4 } else { LINE + BARS + 12 };
    let (labels, lines) = labels(&axis, changes, top + STRIP);
    let total = uses.map(|(name, uses)| summary(name, uses, names));

    html! {
        figure.uses {
            // Hidden from screen readers, because the history and the caption give the same information as text.
            svg.strip width="100%" height=(top + STRIP + lines.max(1) * LABEL + 4) aria-hidden="true" {
                (bars(&axis, &days))
                (strip(&axis, changes, top, may_be_running))
                (labels)
                text x="100%" y=(top + STRIP + LINE) text-anchor="end" { "Today" }
            }
            @if let Some(total) = total {
                figcaption {
                    strong { (total) } " " a href=(TABLE) { "Download as CSV" } br;
                    "The bars show its use by day since " (words::day(start)) ". The strip is dark while it was allowed, and red while it was frozen or blocked."
                }
            }
        }
    }
}

/// One bar for each day, with denied use stacked on top of allowed use. The highest bar is labelled with its total.
fn bars(axis: &Axis, days: &[ChartDay]) -> Markup {
    let total = |day: &ChartDay| day.allowed.saturating_add(day.denied);
    let Some(busiest) = days.iter().max_by_key(|day| total(day)) else {
        return html! {};
    };
    let height = |count: u64| match count {
        0 => 0,
        _ => (count.saturating_mul(BARS - 2) / total(busiest)).max(2),
    };
    let day_width = axis.x(axis.start.saturating_add(Seconds::DAY));
    let (width, base) = (percent(day_width * 4 / 5), LINE + BARS);

    html! {
        rect.all y=(base) width="100%" height="1" {}
        @for day in days {
            @let x = percent(axis.x(day.day));
            @let allowed = height(day.allowed);
            @let denied = height(day.denied);
            @if allowed > 0 { rect.good x=(x) y=(base - allowed) width=(width) height=(allowed) {} }
            @if denied > 0 { rect.bad x=(x) y=(base - allowed - denied) width=(width) height=(denied) {} }
        }
        text x=(percent(axis.x(busiest.day) + day_width * 2 / 5)) y=(LINE - 4) text-anchor="middle" { (total(busiest)) }
    }
}

fn strip(axis: &Axis, changes: &[Change], top: u64, may_be_running: bool) -> Markup {
    let changes = &changes[changes.len().saturating_sub(DRAWN)..];
    let unknown_from = changes
        .last()
        .filter(|_| may_be_running)
        .map(|last| axis.x(last.at));
    let known = unknown_from.unwrap_or(WIDTH);
    let ends = changes.iter().skip(1).map(|next| axis.x(next.at));

    html! {
        rect.all y=(top) width=(percent(known)) height=(STRIP) rx="2" {}
        @for (change, end) in changes.iter().zip(ends.chain([known])) {
            @let x = axis.x(change.at);
            @if change.standing != DayStanding::None && end > 0 {
                rect.bad[change.standing == DayStanding::Frozen]
                    x=(percent(x)) y=(top) width=(percent(end.saturating_sub(x).max(4))) height=(STRIP) rx="2" {}
            }
        }
        @if let Some(x) = unknown_from {
            line.unknown x1=(percent(x + 5)) x2="100%" y1=(top + STRIP / 2) y2=(top + STRIP / 2) {}
        }
    }
}

/// The labels of the latest changes, each on the first line that has room for it, and the number of lines.
fn labels(axis: &Axis, changes: &[Change], top: u64) -> (Markup, u64) {
    let mut line_ends = [None; LABELLED];
    let mut placed = Vec::new();
    for change in &changes[changes.len().saturating_sub(LABELLED)..] {
        let x = axis.x(change.at);
        let is_leftwards = x + LABEL_WIDTH > TODAY;
        let left = if is_leftwards { x - LABEL_WIDTH } else { x };
        let mut lines = line_ends.iter_mut().zip(1..);
        if change.at >= axis.start
            && let Some((end, line)) = lines.find(|(end, _)| end.is_none_or(|end| end <= left))
        {
            *end = Some(left + LABEL_WIDTH);
            placed.push((change, x, is_leftwards, line));
        }
    }

    let labels = html! {
        @for (change, x, is_leftwards, line) in &placed {
            @let y = top + (line - 1) * LABEL + LINE;
            @let anchor = is_leftwards.then_some("end");
            text.strong x=(percent(*x)) y=(y) text-anchor=[anchor] { (change.label) }
            text x=(percent(*x)) y=(y + LINE) text-anchor=[anchor] { (words::day(change.at)) }
        }
    };

    let lines = placed.iter().map(|(.., line)| *line).max();
    (labels, lines.unwrap_or(0))
}
