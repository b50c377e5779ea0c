//! The timeline in the HTML report. It uses SVG attributes because the page's Content Security
//! Policy forbids inline styles.

use std::ops::Range;

use althing::internal::format::abbreviated;
use althing::{ProposalStatus, Timestamp};
use maud::{Markup, html};

use crate::founding::START;
use crate::report::Report;
use crate::setup::Mode;
use crate::timing::{Exposure, seconds};

const DAY: u64 = 86_400;
const VOTING: &str = "#4a86b8";
const ALLOWING: &str = "#d9503c";

struct Axis {
    days: u64,
}

impl Axis {
    fn percent(&self, seconds: u64) -> String {
        let hundredths = seconds * 10_000 / (self.days * DAY);
        format!("{}.{:02}%", hundredths / 100, hundredths % 100)
    }

    fn ticks(&self) -> impl Iterator<Item = u64> {
        (0..self.days).step_by(self.days.div_ceil(6) as usize)
    }

    fn labels(&self) -> Markup {
        html! {
            svg width="100%" height="18" aria-hidden="true" {
                @for day in self.ticks() {
                    text x=(self.percent(day * DAY)) y="14" font-size="12" fill="currentColor" { (day) }
                }
            }
        }
    }

    fn row(&self, label: &str, length: &str, periods: &[Range<Timestamp>], colour: &str) -> Markup {
        html! {
            tr {
                td { (label) }
                td { (length) }
                td {
                    svg width="100%" height="18" aria-hidden="true" {
                        @for day in self.ticks() {
                            rect x=(self.percent(day * DAY)) width="1" height="18" fill="currentColor" opacity="0.2" {}
                        }
                        @for period in periods {
                            rect x=(self.percent(seconds(&(START..period.start)))) y="3"
                                width=(self.percent(seconds(period))) height="12" fill=(colour) stroke=(colour) {}
                        }
                    }
                }
            }
        }
    }
}

pub(super) fn timeline(report: &Report) -> Option<Markup> {
    let decided = report.decision_times.iter().map(|time| time.decided_at);
    let allowed = report
        .exposures
        .iter()
        .flat_map(|exposure| &exposure.periods);
    let reaches = report.stops.iter().flat_map(|stop| &stop.members);
    let allowed = allowed.chain(reaches.flat_map(|reach| &reach.periods));
    let end = decided.chain(allowed.map(|period| period.end)).max()?;

    let axis = Axis {
        days: seconds(&(START..end)) / DAY + 1,
    };
    Some(html! {
        table.durations aria-label="Timeline of the run" {
            thead { tr { th { "Time to decision" } th { "Duration" } th width="50%" { "Day" br; (axis.labels()) } } }
            tbody {
                @for time in &report.decision_times {
                    @if let Some(vote) = report.votes.get(time.vote) {
                        @let label = format!("{} ({})", vote.title, vote.status.map_or("", ProposalStatus::name));
                        @let period = time.proposed_at..time.decided_at;
                        (axis.row(&label, &abbreviated(time.seconds), &[period], VOTING))
                    }
                }
            }
            @for stop in &report.stops {
                tbody {
                    tr { th colspan="3" scope="rowgroup" { "Still allowed after the proposal: " (report.votes[stop.vote].title) } }
                    @for reach in &stop.members {
                        @let length = reach.seconds.map_or("never stopped".to_owned(), abbreviated);
                        (axis.row(reach.member.as_str(), &length, &reach.periods, ALLOWING))
                    }
                }
            }
            @for members in report.exposures.chunk_by(Exposure::has_same_revocation) {
                tbody {
                    tr { th colspan="3" scope="rowgroup" { "Still allowed after revocation: " (members[0].subject) } }
                    @for exposure in members {
                        (axis.row(exposure.member.as_str(), &exposure.length(), &exposure.periods, ALLOWING))
                    }
                }
            }
        }
        p.quiet {
            "Simulated members " @if report.mode == Mode::Rules { "act and replicate" } @else { "propose and vote" }
            " every three to six hours."
        }
    })
}
