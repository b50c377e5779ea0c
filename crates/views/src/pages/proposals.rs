//! The list of proposals, and each proposal's effect, votes and outcome.

use maud::{Markup, html};

use super::decision;
use super::links::{LinkStyle, proposal_anchor};

use super::parts;
use crate::model::outcome::Outcome;
use crate::proposals::{ProposalSummary, ProposalView};

use althing::ProposalStatus;

/// With more proposals than this, those that have ended are collapsed.
const UNFOLDED: usize = 12;

/// All proposals.
#[must_use]
pub fn page(proposals: &[ProposalView], links: LinkStyle) -> Markup {
    let folds = proposals.len() > UNFOLDED;
    html! {
        @if proposals.is_empty() { p { "Nothing has been proposed yet." } }
        @else { (list(proposals.iter().map(|it| &it.summary), links)) }
        @for proposal in proposals {
            @let summary = &proposal.summary;
            article.proposal id=(proposal_anchor(summary.proposal_id)) {
                details open[!folds || summary.status == ProposalStatus::Open] {
                    summary { h3 { (summary.preview.sentence) } " " (parts::outcome(Outcome::of_summary(summary))) }
                    (decision::detail(proposal, &html! {}, links))
                }
            }
        }
    }
}

fn list<'a>(summaries: impl Iterator<Item = &'a ProposalSummary>, links: LinkStyle) -> Markup {
    html! {
        div.scroll.card tabindex="0" role="group" aria-label="List of proposals" {
            table {
                thead { tr {
                    th scope="col" { "If it passes" } th scope="col" { "Status" } th scope="col" { "Ends" }
                    th.number scope="col" { "Approve" } th.number scope="col" { "Reject" }
                    th.number scope="col" { "Of" }
                } }
                tbody {
                    @for summary in summaries {
                        tr {
                            th scope="row" {
                                a href=(links.proposal(summary.proposal_id)) { (crate::text::escaped(&summary.preview.sentence)) }
                                br; small { (parts::said(&summary.title)) }
                            }
                            td { (parts::outcome(Outcome::of_summary(summary))) }
                            td { (parts::day(summary.ended_at.unwrap_or(summary.deadline))) }
                            td.number { (summary.approve_weight) } td.number { (summary.reject_weight) }
                            td.number { (summary.total_weight) }
                        }
                    }
                }
            }
        }
    }
}
