//! One proposal: what it does, the evidence for it, the votes and the tally.

use maud::{Markup, html};
use serde_json::{Map, Value};

use super::links::{LinkStyle, NavItem, proposal_anchor, query};
use super::markdown::{address, markdown};
use super::{model_files, parts};
use crate::model::facts::{Citation, FactChange, SystemFacts};
use crate::model::outcome::Outcome;
use crate::pages::card::{NOT_ENFORCED, objections_first};
use crate::proposals::{MemberVote, ProposalEnd, ProposalSummary, ProposalView};
use crate::text::escaped_lines;
use crate::wording::words;
use althing::Ballot;
use althing::model_files::{ModelFiles, ProposedFiles};

/// What a server knows about a proposal beyond its view.
#[derive(Default)]
pub struct Extras {
    /// Shown above everything else.
    pub notices: Markup,
    /// The approved facts that it changes.
    pub changes: Vec<FactChange>,
    /// The form to vote.
    pub ballot: Markup,
    /// What it does, in everyday words.
    pub effect: Markup,
    /// The approving weight that it needs.
    pub needed: Option<u64>,
    /// See [`outlook`](crate::wording::progress::outlook).
    pub outlook: Option<String>,
    /// Every ballot on the proposal, including replaced ones, the oldest first.
    pub ballots: Vec<Ballot>,
    /// Its files, also where only an earlier proposal lists them.
    pub model_files: Option<Vec<ModelFiles>>,
}

/// The page of one proposal, below the sentence that says what it does.
pub fn page(view: &ProposalView, extras: &Extras, links: LinkStyle) -> Markup {
    let id = view.summary.proposal_id;
    let entries = query(
        &links.place(NavItem::Timeline),
        [("proposal", id.to_string())],
    );
    html! {
        article.decision id=(proposal_anchor(id)) { (detail(view, extras, links)) }
        p { a href=(entries) { "Every entry about it" } " · " a href=(links.place(NavItem::Proposals)) { "All decisions" } }
    }
}

pub(super) fn detail(view: &ProposalView, extras: &Extras, links: LinkStyle) -> Markup {
    let summary = &view.summary;
    let terms = serde_json::json!({"action": view.action, "parameters": model_files::abridged(&view.parameters)});
    let files = match &extras.model_files {
        Some(known) => model_files::all(known),
        None => model_files::stated(&ProposedFiles::stated(&view.action, &view.parameters)),
    };
    let case = html! { (extras.effect) (parts::changes(&summary.preview)) (fact_changes(&extras.changes)) (case(&view.description, &view.parameters, links)) (files) };
    html! {
        p {
            "Proposed by " (parts::node(&summary.proposer, links))
            // A server's page has the title as its heading.
            @if extras.effect.0.is_empty() { " as “" (parts::said(&summary.title)) "” " } @else { " on " (words::day(summary.opened_at)) " · " }
            (parts::outcome(Outcome::of_summary(summary)))
        }
        (extras.notices)
        div.columns {
            div {
                @if !case.0.is_empty() { div.card { h3.label { "The proposal" } (case) } }
                @if view.votes.iter().any(|vote| has_row(vote, links)) { div.card { (votes(view, &extras.ballots, links)) } }
            }
            div.card.verdict {
                h3.label { "Where it stands" }
                (tally(view, extras.needed))
                (extras.ballot)
                @match &view.ended {
                    Some(end) => (ended(end, links)),
                    None => (open(view, extras.outlook.as_deref())),
                }
                (absent(view, links))
            }
        }
        details.more {
            summary { "The signed terms" }
            p { (summary.preview.sentence) }
            dl.facts {
                dt { "Opened" } dd { (parts::utc(summary.opened_at)) ", " (parts::entry(view.seq, links)) }
                dt { "Deadline" } dd { (parts::utc(summary.deadline)) }
                dt { "Proposal" } dd { code.hash { (summary.proposal_id) } }
                dt { "Hash" } dd { (parts::hash(&view.proposal_hash)) }
            }
            pre tabindex="0" { (escaped_lines(&format!("{terms:#}")).join("\n")) }
        }
    }
}

/// The proposer's facts, arguments and cited files.
pub fn case(description: &str, parameters: &Map<String, Value>, links: LinkStyle) -> Markup {
    html! {
        (facts(&SystemFacts::of(parameters)))
        @if !description.is_empty() { div.prose { (markdown(description)) } }
        @for citation in Citation::all(parameters) {
            div.notice data-sha256=(citation.sha256) {
                p {
                    "Cited file: " strong { (parts::said(citation.name.as_str())) }
                    @if !citation.link.is_empty() { br; span.hash { (address(&citation.link)) } }
                    br; small { "SHA-256 " (parts::hash(&citation.sha256)) }
                }
                @if links == LinkStyle::Paths {
                    label.field.needs-script hidden { "Check your copy (it stays on your device)" input type="file"; }
                    div role="alert" {}
                }
            }
        }
    }
}

/// A system's facts as a list.
pub fn facts(facts: &SystemFacts) -> Markup {
    html! {
        @if facts.stated().next().is_some() {
            dl.facts { @for (label, value) in facts.stated() { dt { (label) } dd { (parts::prose(value)) } } }
        }
    }
}

/// Facts before and after.
pub fn fact_changes(changes: &[FactChange]) -> Markup {
    let rows = html! {
        @for change in changes {
            tr { th scope="row" { (change.label) } td { (parts::prose(&change.old)) } td { strong { (parts::prose(&change.new)) } } }
        }
    };
    html! { @if !changes.is_empty() { (parts::table("Changed facts", &["Fact", "Before", "After"], &rows)) } }
}

/// The votes as a bar, with a mark at the weight that is needed.
pub(crate) fn bar(summary: &ProposalSummary, needed: Option<u64>) -> Markup {
    let (approve, reject, total) = (
        summary.approve_weight,
        summary.reject_weight,
        summary.total_weight,
    );
    let x = |weight: u64| weight * 300 / total.max(1);
    html! {
        svg.tally viewBox="0 0 300 16" preserveAspectRatio="none" aria-hidden="true" {
            rect.all y="4" width="300" height="8" {}
            rect.approve y="4" width=(x(approve)) height="8" {}
            // From the right, so that rejections never seem to help towards the threshold.
            rect.reject x=(x(total.saturating_sub(reject))) y="4" width=(x(reject)) height="8" {}
            @if let Some(needed) = needed { rect.needed x=(x(needed).saturating_sub(2)) width="2" height="16" {} }
        }
    }
}

fn tally(view: &ProposalView, needed: Option<u64>) -> Markup {
    let (summary, total) = (&view.summary, view.summary.total_weight);
    html! {
        (bar(summary, needed))
        p.spread {
            span { "For " (summary.approve_weight) " · against " (summary.reject_weight) } " "
            strong { @match needed { Some(needed) => { (needed) " of " (total) " needed" }, None => { "of " (total) } } }
        }
    }
}

fn open(view: &ProposalView, outlook: Option<&str>) -> Markup {
    let summary = &view.summary;
    let as_it_stands = if view.shortfalls.is_empty() {
        "As it stands, it passes then."
    } else {
        "As it stands, it does not pass."
    };
    html! {
        p.outlook { "Voting closes on " (parts::utc(summary.deadline)) ". " (outlook.unwrap_or(as_it_stands)) }
        details.more {
            summary { "The rules of this vote" }
            ul.plain {
                @for need in &view.needs { li { (need) } }
                @for missing in &view.shortfalls { li { "Not met: " (missing) } }
            }
            @if view.votes.iter().all(|vote| vote.decision.is_none() || vote.voter == summary.proposer) {
                p {
                    "Until someone else votes, " (parts::said(&summary.proposer.name)) " can withdraw it: "
                    code { "althing withdraw " (summary.proposal_id.short()) }
                }
            }
        }
    }
}

fn ended(end: &ProposalEnd, links: LinkStyle) -> Markup {
    html! {
        p { "Ended " (parts::utc(end.at)) @if let Some(seq) = end.seq { ", " (parts::entry(seq, links)) } "." }
        @if let Some(later) = end.superseded_by { p { a href=(links.proposal(later)) { "The later decision" } } }
        details.more {
            summary { "How it was counted" }
            ul.plain { @for reason in &end.reasons { li { (reason) } } }
        }
    }
}

/// A served page names absent voters after the ballot, so that nobody has to scroll past them on a phone.
fn has_row(vote: &MemberVote, links: LinkStyle) -> bool {
    vote.decision.is_some() || vote.remark.is_some() || links == LinkStyle::Anchors
}

fn absent(view: &ProposalView, links: LinkStyle) -> Markup {
    let absent = Vec::from_iter(view.votes.iter().filter(|vote| !has_row(vote, links)));
    html! {
        @if !absent.is_empty() {
            details.more #absent {
                summary { "Not voted: " (absent.len()) }
                ul.plain { @for vote in absent { li { (parts::node(&vote.voter, links)) ", weight " (vote.weight) } } }
            }
        }
    }
}

fn votes(view: &ProposalView, ballots: &[Ballot], links: LinkStyle) -> Markup {
    let mut votes = Vec::from_iter(view.votes.iter().filter(|vote| has_row(vote, links)));
    votes.sort_by_key(|vote| objections_first(vote.decision));
    html! {
        h3.label { "What members said" }
        div.scroll tabindex="0" role="group" aria-label={ "Votes on proposal " (view.summary.proposal_id.short()) } {
            table.votes {
                thead { tr { th scope="col" { "Member" } th.number scope="col" { "Weight" } th scope="col" { "Vote" } th scope="col" { "Reason" } } }
                tbody { @for vote in votes { (row(vote, ballots, links)) } }
            }
        }
        p { small { (NOT_ENFORCED) } }
    }
}

fn row(vote: &MemberVote, ballots: &[Ballot], links: LinkStyle) -> Markup {
    let others = ballots
        .iter()
        .rev()
        .filter(|ballot| ballot.voter == vote.voter.id && Some(ballot.cast_at) != vote.cast_at);
    html! {
        tr {
            th scope="row" { (parts::node(&vote.voter, links)) }
            td.number { (vote.weight) @if vote.weight_now != vote.weight { " (now " (vote.weight_now) ")" } }
            td {
                @match vote.decision.zip(vote.seq) {
                    Some((decision, _)) if vote.is_awaited => s { (decision) },
                    Some((decision, seq)) => a href=(links.entry(seq)) { (parts::decision(decision)) },
                    None => span.quiet { "not voted" },
                }
                @if let Some(remark) = vote.remark { br; small { (remark) } }
            }
            td {
                (parts::prose(vote.rationale.as_deref().unwrap_or_default()))
                @for ballot in others {
                    p.earlier {
                        @if Some(ballot.cast_at) < vote.cast_at { "Earlier" } @else { "After the decision" }
                        " (" (parts::utc(ballot.cast_at)) "): " strong { (ballot.decision) } ". " (parts::prose(ballot.rationale.as_str()))
                    }
                }
            }
        }
    }
}
