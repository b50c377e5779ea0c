//! The list of proposals, and each proposal's effect, votes and outcome.

use maud::{Markup, html};

use super::ballot::{self, BallotForm};
use super::decision;
use super::links::{LinkStyle, NavItem, proposal_anchor};
use super::lists::ListPage;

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

/// One page of a server's list of proposals, newest first, with a status filter and links to other pages.
#[must_use]
pub fn cut(
    cut: &ListPage<'_, ProposalSummary>,
    wanted: Option<ProposalStatus>,
    links: LinkStyle,
) -> Markup {
    let page = links.place(NavItem::Proposals);

    html! {
        p.propose { a href="/propose" { "Propose something" } }
        form.filters method="get" action=(page) aria-label="Filters" {
            label { "Status " select name="status" {
                option value="" { "any" }
                @for status in ProposalStatus::ALL {
                    option value=(status) selected[wanted == Some(*status)] { (status) @if *status == ProposalStatus::Rejected { " or lapsed" } }
                }
            } }
            span.do { button type="submit" { "Show" } " "
                @if wanted.is_some() { a href=(page) { "Everything" } } }
        }

        @match (cut.shown.is_empty(), wanted) {
            (true, None) => p { "Nothing has been proposed yet." },
            (true, Some(status)) => p { "No proposal is " (status) "." },
            (false, _) => (list(cut.shown.iter(), links)),
        }
        (cut.steps("Other proposals"))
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

/// The page of one proposal, with a form to vote where there is one.
#[must_use]
pub fn single(proposal: &ProposalView, vote: Option<&BallotForm<'_>>, links: LinkStyle) -> Markup {
    let ballot = vote.map(ballot::form).unwrap_or_default();
    html! {
        article id=(proposal_anchor(proposal.summary.proposal_id)) {
            h3 { (proposal.summary.preview.sentence) " " (parts::outcome(Outcome::of_summary(&proposal.summary))) }
            (decision::detail(proposal, &ballot, links))
        }
    }
}
