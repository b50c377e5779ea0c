//! Charts of sweeps: the weight at which a group locks up or is taken over.

use althing::rules::action::Matter;
use althing_views::text::{escaped, shortened};
use maud::{Markup, html};

use crate::sweep::{Sweep, SweepRow};

const WIDTH: u64 = 940;
/// The left edges of a row's two bars, and their width, which represents the total weight.
const SILENT: u64 = 220;
const AGAINST: u64 = 580;
const BAR: u64 = 336;
const BAR_HEIGHT: u64 = 26;
const ROW: u64 = 38;
const HEAD: u64 = 132;
const TITLE_LETTERS: usize = 64;

/// The highest total weight for which a bar is divided into one cell per unit.
const MOST_CELLS: u64 = 24;

/// The outcomes for a group, from good to bad. The colours also differ in brightness.
#[derive(Clone, Copy)]
enum Fate {
    Works,
    Blocked,
    Majority,
    Lost,
}

impl Fate {
    const fn colour(self) -> &'static str {
        match self {
            Self::Works => "#8fd3b6",
            Self::Blocked => "#f6d87a",
            Self::Majority => "#d5d9de",
            Self::Lost => "#c8321e",
        }
    }
}

impl Sweep {
    /// An SVG chart with two bars per row. Weights that merely block a proposal are omitted, because minorities are
    /// meant to be able to do that.
    #[must_use]
    pub fn to_svg(&self) -> String {
        let does_more = |row: &&SweepRow| {
            let mut matters = row.matters.iter();
            matters.any(|it| matches!(it, Matter::Grant | Matter::Order))
        };
        let rows: Vec<&SweepRow> = self.rows.iter().filter(does_more).collect();
        let groups: Vec<&[&SweepRow]> =
            rows.chunk_by(|one, next| one.group == next.group).collect();

        let height = |rows: &[&SweepRow]| HEAD + ROW * rows.len() as u64 + 20;
        let total: u64 = groups.iter().map(|rows| height(rows)).sum();
        let mut top = 0;
        let picture = html! {
            // Without a height, a browser would shrink several groups to fit one screen.
            svg xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (WIDTH) " " (total) } width="100%" height=(total)
                preserveAspectRatio="xMidYMin" font-family="system-ui, sans-serif" font-size="14" {
                title { "The weight at which a group is locked up or taken over" }
                rect width=(WIDTH) height=(total) fill="#fff" {}
                @for rows in groups {
                    g transform={ "translate(0 " (top) ")" } { (group(rows)) }
                    ({ top += height(rows); "" })
                }
            }
        };
        picture.into_string()
    }
}

fn group(rows: &[&SweepRow]) -> Markup {
    let Some(first) = rows.first() else {
        return html! {};
    };
    let bottom = HEAD + ROW * rows.len() as u64;

    html! {
        text x="20" y="34" font-size="20" font-weight="bold" { (shortened(&escaped(&first.group), TITLE_LETTERS)) }
        (head(SILENT, "If this many lose their keys …", &[
            (Fate::Works, "the rest decides"), (Fate::Lost, "LOCK-UP"), (Fate::Majority, "too few are left"),
        ]))
        (head(AGAINST, "If this many turn against the rest …", &[
            (Fate::Works, "the rest decides"), (Fate::Blocked, "nobody decides"),
            (Fate::Lost, "TAKE-OVER"), (Fate::Majority, "decides if unopposed"),
        ]))
        @for (place, row) in rows.iter().enumerate() {
            @let y = HEAD + ROW * place as u64;
            text x="20" y=(y + 12) { (row.rules.label()) }
            text x="20" y=(y + 26) font-size="11" fill="#555" { (part_of(row)) }
            (bar(SILENT, y, row.total, silent(row)))
            (bar(AGAINST, y, row.total, against(row)))
        }
        @for left in [SILENT, AGAINST] {
            @let middle = left + BAR / 2;
            line x1=(middle) x2=(middle) y1=(HEAD - 6) y2=(bottom - 6) stroke="#000" stroke-width="2" {}
            g font-size="12" text-anchor="middle" {
                text x=(left + 6) y=(bottom + 8) { "1" }
                text x=(middle) y=(bottom + 8) { "half" }
                text x=(left + BAR - 8) y=(bottom + 8) { (first.total) }
            }
        }
    }
}

/// Labels a row that covers only grants, or only members and keys, because the rule set treats them differently.
fn part_of(row: &SweepRow) -> &'static str {
    match [Matter::Grant, Matter::Order].map(|matter| row.matters.contains(&matter)) {
        [true, false] => "for grants",
        [false, true] => "for members, keys",
        _ => "",
    }
}

fn head(left: u64, title: &str, legend: &[(Fate, &str)]) -> Markup {
    html! {
        text x=(left) y="68" font-weight="bold" { (title) }
        @for (place, (fate, name)) in legend.iter().enumerate() {
            @let (x, y) = (left + 150 * (place as u64 % 2), 80 + 18 * (place as u64 / 2));
            rect x=(x) y=(y) width="12" height="12" fill=(fate.colour()) {}
            text x=(x + 17) y=(y + 10) font-size="12" { (name) }
        }
    }
}

/// Draws a bar of coloured parts. Each part runs from its weight to the next part's. Weight 0 is drawn as 1.
fn bar<const N: usize>(left: u64, y: u64, total: u64, parts: [(Option<u64>, Fate); N]) -> Markup {
    let x = |weight: u64| left + BAR * (weight - 1) / total.max(1);
    let begin = |(from, fate): (Option<u64>, Fate)| Some((from?.max(1), fate));
    let mut parts: Vec<(u64, Fate)> = parts.into_iter().filter_map(begin).collect();
    parts.sort_by_key(|(from, _)| *from);
    let ends: Vec<u64> = parts
        .iter()
        .skip(1)
        .map(|(from, _)| *from)
        .chain([total + 1])
        .collect();

    html! {
        @for ((from, fate), end) in parts.iter().zip(ends) {
            @if end > *from {
                rect x=(x(*from)) y=(y) width=(x(end) - x(*from)) height=(BAR_HEIGHT) fill=(fate.colour()) {}
            }
        }
        @if total <= MOST_CELLS {
            @for weight in 2..=total {
                rect x=(x(weight) - 1) y=(y) width="2" height=(BAR_HEIGHT) fill="#fff" {}
            }
        }
    }
}

fn silent(row: &SweepRow) -> [(Option<u64>, Fate); 4] {
    [
        (Some(1), Fate::Works),
        (row.silence, Fate::Majority),
        (row.lockup, Fate::Lost),
        (Some(row.total.div_ceil(2)), Fate::Majority),
    ]
}

fn against(row: &SweepRow) -> [(Option<u64>, Fate); 5] {
    let majority = row.total / 2 + 1;
    let rightful = row.takeover.map(|weight| majority.max(weight + 1));
    [
        (Some(1), Fate::Works),
        (row.rejection, Fate::Blocked),
        (row.decides, Fate::Majority),
        (row.takeover, Fate::Lost),
        (rightful, Fate::Majority),
    ]
}
