//! The drafts that a secretary has left for a member to sign.

use maud::{Markup, html};

use crate::SettledState;
use crate::model::facts::SystemFacts;
use crate::pages::icons::Icon;
use crate::pages::signing::Signing;
use crate::pages::{parts, propose};
use crate::text::{escaped, plural};
use crate::wording::names::Names;
use crate::wording::words::{self, shortened};
use althing::internal::outgrown::offered_key;
use althing::ledger::signing::ProposalDraft;
use althing::{NodeId, Timestamp};

/// The most proposals that a draft can have and still be shown in full. More would exceed the page budget.
const IN_FULL: usize = 5;

pub struct Draft<'a> {
    pub path: String,
    pub title: &'a str,
    pub prepared_by: &'a str,
    pub prepared_at: Timestamp,
    /// The owner's mail address, if a team sent it.
    pub address: Option<&'a str>,
}

/// A proposal that can be signed now.
pub struct Ready {
    pub proposal: ProposalDraft,
    pub cluster_warning: Option<String>,
}

/// The row that *Today* shows if the drafts can't be read.
pub fn unreadable(problem: &str) -> Markup {
    html! { li { p.notice.bad { "The drafts can't be read: " (escaped(problem)) } } }
}

/// A draft as a row of *Today*.
pub fn waiting(draft: &Draft<'_>, member: Option<NodeId>) -> Markup {
    html! {
        li.row data-draft {
            span.symbol { (Icon::Document) }
            div {
                p { a.name href=(draft.path) { (parts::said(draft.title)) } }
                small { (origin(draft)) " Nothing is proposed until a member signs it." }
            }
            a.button href=(draft.path) { @if member.is_some() { "Read and sign" } @else { "Open" } }
        }
    }
}

fn origin(draft: &Draft<'_>) -> Markup {
    html! { "Prepared by " (parts::said(draft.prepared_by)) " on " (parts::day(draft.prepared_at)) "." }
}

pub fn page(
    state: &SettledState<'_>,
    names: &Names<'_>,
    draft: &Draft<'_>,
    ready: &[Ready],
    refused: &[(ProposalDraft, String)],
    signing: &Signing,
) -> Markup {
    let fields = html! { p { label { input type="checkbox" name="approve" checked; " Also vote for " (if ready.len() == 1 { "it" } else { "them" }) } } };

    html! {
        p #origin { (origin(draft)) " Nothing is proposed until a member signs it." }
        @if let Some(address) = draft.address {
            p.notice.open {
                "This came through a team's link, and nobody on the board has checked it. Once it is signed, the members' questions and objections, "
                "the decision and any stop go to " strong { (parts::said(address)) } ", if this server sends mail."
            }
        }

        div.wide {
            @if !refused.is_empty() {
                details.more open[refused.len() <= IN_FULL] {
                    summary { (plural(refused.len(), "proposal")) " can't be signed now" }
                    ul.plain { @for (proposal, reason) in refused {
                        li { (parts::said(&words::title(names, proposal.action.subject().as_deref(), proposal.title.as_str()))) ": " (escaped(reason)) }
                    } }
                }
            }
            @if !ready.is_empty() {
                div.cards { @for proposal in ready { (card(state, names, signing, proposal, ready.len() <= IN_FULL)) } }
                section.ballot aria-label="Sign" { (signing.form(&draft.path, &fields, "propose")) }
            }
            form method="post" action={ (draft.path) "/discard" } { p { button.second type="submit" { "Discard this draft" } } }
        }
    }
}

fn card(
    state: &SettledState<'_>,
    names: &Names<'_>,
    signing: &Signing,
    ready: &Ready,
    is_in_full: bool,
) -> Markup {
    let proposal = &ready.proposal;
    let (preview, case) = propose::describe(state, names, proposal);

    html! {
        article {
            p { strong { "If it passes: " } (escaped(&preview.sentence)) }
            (parts::changes(&preview))
            @if let Some(warning) = &ready.cluster_warning { p.notice.open { (escaped(warning)) } }
            @if offered_key(&proposal.action).is_some() {
                p.notice.open {
                    @if signing.is_for_secretary() { "The member who signs this relies on the secretary for whose key this is." }
                    @else { "You rely on the secretary for whose key this is. To check it yourself, type the invitee's fingerprint under Members." }
                }
            }
            @if is_in_full { (case) } @else { p.soft { (escaped(&facts_in_brief(proposal))) } }
        }
    }
}

fn facts_in_brief(proposal: &ProposalDraft) -> String {
    let facts = SystemFacts::of(&proposal.parameters);
    let stated = facts
        .stated()
        .map(|(label, value)| format!("{label}: {}", shortened(&words::stated_day(value), 60)));
    Vec::from_iter(stated).join(" · ")
}
