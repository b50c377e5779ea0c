//! One proposal: its effect, the ballot, the case for it and the votes.

use maud::{Markup, html};
use serde_json::{Map, Value};

use super::card::{Card, Emphasis, NOT_ENFORCED};
use super::links::{LinkStyle, NavItem, proposal_anchor, query};
use super::markdown::{address, markdown};
use super::tally::Tally;
use super::votes::Votes;
use super::{effect, model_files, parts};
use crate::model::facts::{Citation, FactChange, SystemFacts};
use crate::model::outcome::Outcome;
use crate::proposals::{ProposalEnd, ProposalView};
use crate::text::{escaped, escaped_lines};
use crate::wording::names::with_token;
use crate::wording::words;
use althing::internal::artifacts::ProposedFiles;
use althing::rules::action::Matter;
use althing::{Ballot, NodeId};

/// What a server knows about a proposal beyond its card.
pub struct Extras {
    /// Whether the system that the proposal stops is running.
    pub running: Markup,
    /// What follows the warnings, such as the way to revoke a system that has failed its review.
    pub notices: Markup,
    /// The form to vote.
    pub ballot: Markup,
    /// The download of a stop's proof.
    pub proof: Markup,
    /// Further [folded](parts::folded) rows.
    pub details: Markup,
    /// The link to its system.
    pub system_link: Markup,
    /// Notes on who asked this server to sign on behalf of its member, and when.
    pub signatures: Markup,
    /// Every ballot on the proposal, including replaced ones, the oldest first.
    pub ballots: Vec<Ballot>,
    /// The member that the reader votes as.
    pub reader: Option<NodeId>,
}

/// A proposal's page on a server, with its own title. On a phone, only the effect, the reason, one coloured box and the
/// objections come before the choices.
pub fn page(card: &Card, extras: &Extras) -> Markup {
    let links = LinkStyle::Paths;
    let view = &card.view;
    let label = &card.outline.label;
    let heading = html! { h2 #title { (parts::said(&label.name)) (effect::tag(label)) } };
    let votes = Votes {
        view,
        ballots: &extras.ballots,
        reader: extras.reader,
        links,
    };
    let entries = query(
        &links.place(NavItem::Timeline),
        [("proposal", view.summary.proposal_id.to_string())],
    );

    // Once a stop has passed, its outcome matters more than why it was proposed.
    let is_stopped = view.action.is_stop() && card.outcome() == Outcome::Passed;
    let changes =
        html! { (parts::change_table(&view.summary.preview)) (fact_changes(&card.changes)) };
    let is_only_changes = card.outline.verb.keeps_terms() || view.action.matter() == Matter::Order;
    let long_description = card.long_description();
    let use_facts = use_facts(card);
    let can_withdraw = view.ended.is_none() && extras.reader == Some(view.summary.proposer.id);
    // For a stop, whether the system is running matters more than any warning, so that gets the only coloured box.
    let emphasis = if extras.running.0.is_empty() {
        Emphasis::Box
    } else {
        Emphasis::Plain
    };
    let leading_changes = if is_only_changes {
        &changes
    } else {
        &Markup::default()
    };

    html! {
        article.columns.vote id=(proposal_anchor(view.summary.proposal_id)) {
            div.case {
                div #effect { (card.head(&heading)) }
                @if !is_stopped { (card.reason()) }
                (extras.running)
                (card.cautions(emphasis, leading_changes))
                (extras.notices)
            }

            aside aria-label="The vote" {
                (extras.proof)
                div.card.verdict {
                    (card.standing())
                    @if let Some(end) = &view.ended { (ended(end, links)) }
                    @if let Some(why) = card.why_still_open() { p.outlook { (escaped(why)) } }
                    (extras.ballot)
                    @if view.ended.is_none() { p.deadline { "Voting closes on " (parts::utc(view.summary.deadline)) "." } }
                }
            }

            div {
                @if is_stopped { h3.label { "Why" } (card.reason()) }
                @if !long_description.0.is_empty() { h3.label { "The proposer’s case" } div.card { (long_description) } }
                @if !is_only_changes && !view.action.is_stop() && !changes.0.is_empty() { h3.label { "What changes" } div.card { (changes) } }
                @if !use_facts.0.is_empty() { h3.label { "About this use" } (use_facts) }
                h3.label { "What members said" }
                (votes.list())
                @for changes in card.file_changes.values() { p.soft.hash { (parts::said(changes)) } }
                (model_files::all(&card.model_files))

                div.cards.folded {
                    (extras.details)
                    (citations(&view.parameters, links))
                    @if view.ended.is_none() { (everyday_rules(card)) } @else { (rules(view)) }
                    (signed_terms(view, links))
                }

                p.foot {
                    @if can_withdraw { a.link href={ (links.proposal(view.summary.proposal_id)) "/withdraw" } { "Withdraw your proposal" } }
                    (extras.system_link)
                    a.link href=(entries) { "Every entry about it" }
                    a.link href=(links.place(NavItem::Proposals)) { "All decisions" }
                }
                (extras.signatures)
            }
        }
    }
}

/// The facts, the long description and the cited files, for a card that has no room for their headings.
pub(super) fn grounds(card: &Card) -> Markup {
    let cited = citations(&card.view.parameters, LinkStyle::Paths);
    html! {
        (use_facts(card))
        (card.long_description())
        @if !cited.0.is_empty() { div.cards { (cited) } }
    }
}

/// The use's facts that the card's header does not show.
fn use_facts(card: &Card) -> Markup {
    let facts = &card.outline.facts;
    let review = words::stated_day(&facts.review_date);
    let rows = html! {
        @for (label, value) in [("Purpose", &facts.purpose), ("Review", &review)] {
            @if !value.is_empty() { div { dt { (label) } dd { (parts::prose(value)) } } }
        }
        @if !facts.conditions.is_empty() && !card.shows_all_conditions() {
            div { dt { "Conditions" } dd { (parts::prose(&facts.conditions)) small { "Not enforced by software" } } }
        }
    };
    html! { @if !rows.0.is_empty() { dl.cards.facts { (rows) } } }
}

/// The details below a proposal's signed sentence, for pages that have only its view, such as an exported file.
pub(super) fn detail(view: &ProposalView, ballot: &Markup, links: LinkStyle) -> Markup {
    let summary = &view.summary;
    let tally = Tally::of(summary);
    let votes = Votes {
        view,
        ballots: &[],
        reader: None,
        links,
    };

    let mut proposer = summary.proposer.clone();
    proposer.name = with_token(&proposer.name, &view.parameters);

    html! {
        p.words { (parts::node(&proposer, links)) ": " q { (parts::said(&summary.title)) } }
        (parts::changes(&summary.preview))
        (case(&view.description, &view.parameters, links))
        (model_files::stated(&ProposedFiles::stated(&view.action, &view.parameters)))
        p { strong { (tally.count()) } ", of " (tally.total) (tally.bar(None)) }

        @match &view.ended {
            Some(end) => (ended(end, links)),
            None => p.outlook {
                "Voting closes on " (parts::utc(summary.deadline)) ". As it stands, it "
                @if view.shortfalls.is_empty() { "passes then." } @else { "does not pass." }
            },
        }

        (ballot)
        (votes.list())
        div.cards { (rules(view)) (signed_terms(view, links)) }
    }
}

/// A vote's count, its ballots and the reasons for its result, for the report of a simulation.
pub fn count(view: &ProposalView) -> Markup {
    let tally = Tally::of(&view.summary);
    let votes = Votes {
        view,
        ballots: &[],
        reader: None,
        links: LinkStyle::Anchors,
    };
    html! {
        p { strong { (tally.count()) } ", of " (tally.total) (tally.bar(None)) }
        (votes.list())
        @if let Some(end) = &view.ended { ul.plain { @for reason in &end.reasons { li { (reason) } } } }
    }
}

/// The proposer's facts, arguments and cited files.
pub fn case(description: &str, parameters: &Map<String, Value>, links: LinkStyle) -> Markup {
    let cited = citations(parameters, links);
    html! {
        (facts(&SystemFacts::of(parameters)))
        @if !description.is_empty() { div.prose { (markdown(description)) } }
        @if !cited.0.is_empty() { div.cards { (cited) } }
    }
}

fn citations(parameters: &Map<String, Value>, links: LinkStyle) -> Markup {
    html! {
        @for citation in Citation::all(parameters) {
            (parts::folded(&format!("Cited file: {}", citation.name), &html! {
                div data-sha256=(citation.sha256) {
                    @if !citation.link.is_empty() { p.hash { (address(&citation.link)) } }
                    p { small { "SHA-256 " } (parts::hash(&citation.sha256)) }
                    @if links == LinkStyle::Paths {
                        label.field.needs-script hidden { "Check your copy (it stays on your device)" input type="file"; }
                        div role="alert" {}
                    }
                }
            }))
        }
    }
}

/// A system's facts as a list.
pub fn facts(facts: &SystemFacts) -> Markup {
    html! {
        @if facts.stated().next().is_some() {
            dl.facts { @for (label, value) in facts.stated() { dt { (label) } dd { (fact(value)) } } }
        }
    }
}

fn fact(value: &str) -> Markup {
    parts::prose(&words::stated_day(value))
}

/// Facts before and after.
pub(crate) fn fact_changes(changes: &[FactChange]) -> Markup {
    let rows = html! {
        @for change in changes {
            tr { th scope="row" { (change.label) } td { (fact(&change.old)) } td { strong { (fact(&change.new)) } } }
        }
    };
    html! { @if !changes.is_empty() { (parts::table("Changed facts", &["Fact", "Before", "After"], &rows)) } }
}

fn ended(end: &ProposalEnd, links: LinkStyle) -> Markup {
    html! {
        p.outlook { "The vote ended on " (parts::utc(end.at)) @if let Some(seq) = end.seq { ", in " (parts::entry(seq, links)) } "." }
        @if let Some(later) = end.superseded_by { p { a href=(links.proposal(later)) { "The later decision" } } }
    }
}

/// What an open vote needs, and what becomes of it if nobody else votes.
fn everyday_rules(card: &Card) -> Markup {
    let rules = html! {
        ul.plain { @for rule in &card.rules { li { (escaped(rule)) } } }
        @if let (Some(progress), None) = (&card.progress, card.why_still_open()) { p { (escaped(progress)) } }
    };
    parts::folded("Rules of this vote", &rules)
}

fn rules(view: &ProposalView) -> Markup {
    if let Some(end) = &view.ended {
        let reasons = html! { ul.plain { @for reason in &end.reasons { li { (reason) } } } };
        return parts::folded("How it was counted", &reasons);
    }

    let proposer = &view.summary.proposer;
    let mut votes = view.votes.iter();
    let can_withdraw = votes.all(|vote| vote.decision.is_none() || vote.voter.id == proposer.id);
    let rules = html! {
        ul.plain {
            @for need in &view.needs { li { (need) } }
            @for missing in &view.shortfalls { li { "Not met: " (missing) } }
        }
        @if can_withdraw {
            p {
                "Until someone else votes, its proposer can withdraw it: "
                code { "althing withdraw " (view.summary.proposal_id.short()) }
            }
        }
    };
    parts::folded("Rules of this vote", &rules)
}

fn signed_terms(view: &ProposalView, links: LinkStyle) -> Markup {
    let summary = &view.summary;
    let terms = serde_json::json!({"action": view.action, "parameters": model_files::abridged(&view.parameters)});
    let details = html! {
        p { (summary.preview.sentence) " " (NOT_ENFORCED) }
        dl.facts {
            dt { "Opened" } dd { (parts::utc(summary.opened_at)) ", " (parts::entry(view.seq, links)) }
            dt { "Deadline" } dd { (parts::utc(summary.deadline)) }
            dt { "Proposal" } dd { code.hash { (summary.proposal_id) } }
            dt { "Hash" } dd { (parts::hash(&view.proposal_hash)) }
        }
        pre tabindex="0" { (escaped_lines(&format!("{terms:#}")).join("\n")) }
    };
    parts::folded("Signed terms", &details)
}
