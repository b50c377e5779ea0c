//! Evidence: two statements that a member signed, side by side.

use maud::{Markup, html};

use super::links::{LinkStyle, evidence_anchor};
use super::parts;
use crate::evidence::{ComparedValue, EvidenceView};

/// All evidence, or a part of it.
#[must_use]
pub fn page(evidence: &[EvidenceView], links: LinkStyle) -> Markup {
    html! {
        p.soft {
            "A key that signs two things that contradict each other may have been copied or misused. "
            "The history keeps both signatures as proof."
        }
        @if evidence.is_empty() { p.card { "No case is on record." } }
        @for evidence in evidence { (detail(evidence, links)) }
    }
}

fn detail(evidence: &EvidenceView, links: LinkStyle) -> Markup {
    let summary = &evidence.summary;

    html! {
        article.evidence id=(evidence_anchor(summary.seq)) {
            h3 { (parts::said(&summary.sentence)) }
            p {
                "Recorded as " (parts::entry(summary.seq, links)) ", " (parts::utc(summary.at)) ", about "
                (parts::node(&summary.node, links))
                @if let Some(proposal) = summary.proposal_id {
                    ", on " a href=(links.proposal(proposal)) { "this proposal" }
                }
                ". "
                @if summary.is_judged { "The group has since decided about this member, or the member has left." }
                @else { "Nobody has acted on this yet. You can propose to remove the member or to replace their key." }
            }

            details.more {
                summary { "Compare the two statements" }
                div.scroll tabindex="0" role="group" aria-label={ "Evidence of entry " (summary.seq) } {
                    table.compared {
                        thead { tr {
                            th scope="col" { "Value" } th scope="col" { "One statement" } th scope="col" { "The other" }
                        } }
                        tbody { @for pair in &evidence.compared() { (row(pair)) } }
                    }
                }
                p.quiet { "Both signatures were checked when this was recorded." }
            }
        }
    }
}

fn row(pair: &ComparedValue) -> Markup {
    let differs = pair.one != pair.other;
    html! {
        tr.differs[differs] {
            th scope="row" { (pair.name) @if differs { " (differs)" } }
            @for side in [&pair.one, &pair.other] {
                td { @if differs { mark { (parts::prose(side)) } } @else { (parts::prose(side)) } }
            }
        }
    }
}
