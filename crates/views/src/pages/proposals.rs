//! The list of proposals, and each proposal's effect, votes and outcome.

use maud::{Markup, html};

use super::decision;
use super::links::{LinkStyle, proposal_anchor};
use super::long_lists::LongList;
use super::parts;
use crate::model::outcome::Outcome;
use crate::proposals::{ProposalSummary, ProposalView};

use althing::{ProposalStatus, State};

/// With more proposals than this, those that have ended are collapsed.
const UNFOLDED: usize = 12;

/// All proposals.
pub(super) fn page(state: &State) -> Markup {
    html! {
        @if state.proposals.ids().next().is_none() { p { "Nothing has been proposed yet." } }
        @else { (table()) }
        (LongList::Proposals)
    }
}

fn table() -> Markup {
    html! {
        div.scroll.card tabindex="0" role="group" aria-label="List of proposals" {
            table {
                thead { tr {
                    th scope="col" { "If it passes" } th scope="col" { "Status" } th scope="col" { "Ends" }
                    th.number scope="col" { "Approve" } th.number scope="col" { "Reject" }
                    th.number scope="col" { "Of" }
                } }
                tbody { (LongList::ProposalRows) }
            }
        }
    }
}

pub(super) fn row(summary: &ProposalSummary, links: LinkStyle) -> Markup {
    html! {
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

/// Returns whether the proposals that have ended are collapsed.
pub(super) fn folds(state: &State) -> bool {
    state.proposals.ids().count() > UNFOLDED
}

pub(super) fn article(proposal: &ProposalView, folds: bool, links: LinkStyle) -> Markup {
    let summary = &proposal.summary;
    html! {
        article.proposal id=(proposal_anchor(summary.proposal_id)) {
            details open[!folds || summary.status == ProposalStatus::Open] {
                summary { h3 { (summary.preview.sentence) } " " (parts::outcome(Outcome::of_summary(summary))) }
                (decision::detail(proposal, &html! {}, links))
            }
        }
    }
}
