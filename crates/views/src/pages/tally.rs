//! Votes as a bar and as a count.

use maud::{Markup, html};

use crate::proposals::ProposalSummary;

/// Up to this many votes, each vote gets its own segment of the bar.
const SEGMENTS: u64 = 9;

/// The width of the bar, and of the gap between two segments, in thousandths.
const WIDTH: u64 = 1_000;
const GAP: u64 = 25;

#[derive(Debug, Clone, Copy)]
pub(super) struct Tally {
    pub(super) approve: u64,
    pub(super) reject: u64,
    pub(super) total: u64,
}

impl Tally {
    pub(super) const fn of(summary: &ProposalSummary) -> Self {
        Self {
            approve: summary.approve_weight,
            reject: summary.reject_weight,
            total: summary.total_weight,
        }
    }

    /// "2 for, 1 against".
    pub(super) fn count(self) -> String {
        match self.reject {
            0 => format!("{} for", self.approve),
            reject => format!("{} for, {reject} against", self.approve),
        }
    }

    /// The bar, with a mark at the votes that are `needed`. Rejections fill it from the right, so that they never seem
    /// to help towards the mark.
    pub(super) fn bar(self, needed: Option<u64>) -> Markup {
        let total = self.total.max(1);
        let first_rejection = total.saturating_sub(self.reject);
        let gap = if total <= SEGMENTS { GAP } else { 0 };
        let start = |vote: u64| vote * (WIDTH + gap) / total;

        let mut edges = vec![0, self.approve.min(first_rejection), first_rejection, total];
        if total <= SEGMENTS {
            edges = Vec::from_iter(0..=total);
        }
        edges.dedup();

        html! {
            svg.tally aria-hidden="true" {
                @for (from, to) in edges.iter().zip(&edges[1..]) {
                    @let class = if *from >= first_rejection { Some("reject") } else { (*from < self.approve).then_some("approve") };
                    rect class=[class] x=(percent(start(*from))) y="4" width=(percent(start(*to) - start(*from) - gap)) height="6" rx="2" {}
                }
                @if let Some(needed) = needed {
                    rect.needed x=(percent(start(needed).saturating_sub(gap / 2 + 3).min(WIDTH - 15))) width="1.5" height="14" {}
                }
            }
        }
    }
}

fn percent(thousandths: u64) -> String {
    format!("{}.{}%", thousandths / 10, thousandths % 10)
}
