//! The Stop button, pending stops and blocks.

use maud::{Markup, html};

use crate::SettledState;
use crate::model::inventory::System;
use crate::model::standing::KINDS;
use crate::pages::card::Card;
use crate::pages::signing::Signing;
use crate::pages::{LinkStyle, links, parts};
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::offers;
use crate::wording::progress;
use crate::wording::warnings;
use crate::wording::words;
use althing::ProposalId;
use althing::authorization::Block;
use althing::rules::state::ProposalState;
use althing::{Action, State, Subject};

/// Beyond this many systems, searching is quicker than choosing from a list.
const CHOICES: usize = 100;

pub fn link(path: &str, subject: &Subject) -> String {
    links::query(path, [("subject", subject.as_str())])
}

/// A freeze or revocation with signed statements that the ledger has not recorded.
pub struct PendingStop {
    pub vote: ProposalId,
    /// `None` for a freeze of everything.
    pub subject: Option<Subject>,
    pub is_freeze: bool,
    pub is_collecting: bool,
    pub progress: String,
}

pub fn pending_notices(names: &Names<'_>, stops: &[PendingStop]) -> Markup {
    let rows = stops.iter().map(|stop| {
        let text = html! {
            p.pending {
                strong {
                    (if stop.is_freeze { "Freeze of " } else { "Revocation of " })
                    @if let Some(subject) = &stop.subject { (parts::said(&names.system(subject.as_str()))) } @else { "everything" }
                    "."
                }
                " " (escaped(&stop.progress))
            }
        };
        let button = match &stop.subject {
            Some(subject) if stop.is_freeze && stop.is_collecting => html! { a.button href=(link("/stop", subject)) { "Open" } },
            _ if stop.is_collecting => html! { a.button href=(LinkStyle::Paths.proposal(stop.vote)) { "Go to the vote" } },
            _ => html! {},
        };
        parts::alert(&text, &button)
    });
    parts::alerts(&parts::join(rows))
}

/// An alert that links to another member's vote, for a reader whose own stop is incomplete.
pub fn offer(state: &State, names: &Names<'_>, vote: &ProposalState, decides: bool) -> Markup {
    let verb = if vote.content.action.revokes().is_some() {
        "revoke"
    } else {
        "freeze"
    };
    let text = html! {
        p { strong { "Not stopped yet." } " " (escaped(&offers::introduction(state, names, vote, decides))) }
        p { strong { a data-offer=(vote.id) href=(LinkStyle::Paths.proposal(vote.id)) { "Review the vote to " (verb) " it" } } }
    };
    parts::alert(&text, &Markup::default())
}

pub fn pending_vote(card: &Card, ballot: &Markup) -> Markup {
    html! { div.card.slim.stopping { (card.to_sign()) (ballot) } }
}

pub fn open_freeze(
    state: &SettledState<'_>,
    names: &Names<'_>,
    open: Option<&ProposalState>,
) -> Markup {
    html! {
        @if let Some(open) = open {
            p.notice.bad {
                a href=(LinkStyle::Paths.proposal(open.id)) {
                    (progress::needs(state, names, open))
                }
            }
        }
    }
}

pub struct StopForm<'a> {
    pub subject: &'a Subject,
    pub action: &'a Action,
    /// The open freeze that the reader would approve.
    pub open: Option<&'a ProposalState>,
    pub card: Option<Card>,
    pub is_blocked: bool,
    /// What the reader's signature would do.
    pub plan: Markup,
    pub signing: Signing,
}

pub fn page(state: &SettledState<'_>, names: &Names<'_>, form: &StopForm<'_>) -> Markup {
    let StopForm {
        plan,
        subject,
        action,
        open,
        card,
        is_blocked,
        signing,
    } = form;
    let can_block = signing.block.is_some();

    let fields = html! {
        div data-stop=(subject) {
            label.field { "What happened? (optional, can never be erased)" textarea name="rationale" rows="2" maxlength="4000" {} }
        }
    };

    html! {
        div.card.slim.stopping {
            @match card {
                Some(card) => { h3.label { "Already proposed" } (card.to_sign()) },
                None => p.lead { strong { (escaped(&words::drafted(state, names, action, &serde_json::Map::new()))) } },
            }
            @if state.grants.is_frozen(subject, state.at) { p.notice { "It is frozen already. Another freeze would only extend that." } }
            @if *is_blocked { (block_notice()) }
            @if KINDS.iter().any(|kind| names.uses(*kind, subject).are_several()) {
                p.notice.open { "A freeze can't single out one use. To end only one, " a href=(link("/authorizations", subject)) { "propose to revoke that use" } "." }
            } @else if KINDS.iter().any(|kind| names.versions(&state.standings(), *kind, subject, state.at).are_several()) {
                p.notice.open {
                    "A freeze stops every version. To end only one, "
                    a href=(link("/authorizations", subject)) { "propose to revoke that version" } "."
                }
            }

            p {
                @if signing.is_for_secretary() {
                    "Call the members" @if open.is_some() { " who have not voted" } ", and ask them to choose Stop next to this system."
                } @else {
                    @if open.is_some() { "You approve the freeze that is already proposed." } @else { "You propose this freeze and approve it." }
                    @if can_block { " Because you operate this server, it is also blocked here at once." }
                }
            }

            (plan)
            @if let Some(rule) = warnings::freeze_rule(state, names, action, state.at) { p.notice.open { (escaped(&rule)) } }
            (signing.form(&link("/stop", subject), &fields, "stop it"))
            @if can_block {
                form method="post" action=(link("/stop/block", subject)) {
                    label.field { "Or give a reason for a block (optional)" input name="reason" maxlength="1000"; }
                    p { button.second { "Only block it on this server" } }
                }
            }
        }
    }
}

pub fn chooser(names: &Names<'_>, systems: &[System<'_>]) -> Markup {
    let is_searched = systems.len() > CHOICES;

    html! {
        form.card.slim method="get" action=(if is_searched { "/authorizations" } else { "/stop" }) {
            label.field {
                "Which one?"
                @if is_searched {
                    input type="search" name="words" required maxlength="200";
                    small { "Part of its name or owner. Then choose Stop next to it." }
                } @else {
                    select name="subject" required {
                        option value="" { "Choose…" }
                        @for system in systems { option value=(system.id) { (escaped(&system.decision.map(|vote| names.vote(vote)).unwrap_or_default())) } }
                    }
                }
            }
            p { button type="submit" { "Continue" } }
            p { a href="/propose?kind=emergency-freeze&target=*&title=Freeze+everything" { "Freeze everything instead" } }
        }
    }
}

pub fn block_notice() -> Markup {
    html! {
        p.notice { (parts::badge("bad", "blocked here")) " An operator has blocked it on this server. That does not stop it for other members." }
    }
}

pub fn block_list(names: &Names<'_>, blocks: &[Block]) -> Markup {
    html! {
        @if !blocks.is_empty() {
            h3.label { "Blocked on this server" }
            ul.due.urgent {
                @for block in blocks {
                    li {
                        @if let Some(subject) = &block.subject {
                            a href=(link("/authorizations", subject)) { (escaped(&names.system(subject.as_str()))) }
                        } @else {
                            "The subject with the SHA-256 " code { (block.digest.to_string()) }
                        }
                        p {
                            "Blocked"
                            @if !block.by.is_empty() { " by " (escaped(&block.by)) }
                            @if let Some(at) = block.since { " since " (parts::utc(at)) }
                            ". That does not stop it for other members. " (escaped(&block.reason))
                        }
                    }
                }
            }
        }
    }
}

pub fn unblock_button(subject: &Subject) -> Markup {
    html! {
        form method="post" action=(link("/stop/unblock", subject)) { p { button.second { "Remove the block" } } }
    }
}
