//! Voting on one proposal, or on several in one step.

use maud::{Markup, html};

use super::stop;
use crate::SettledState;
use crate::authorizations::FreezeView;
use crate::forms::{ProposalForm, review};
use crate::model::defeat::deciding_attempt;
use crate::model::timeline::system_of;
use crate::model::vote_state::VoteState;
use crate::pages::ballot::{self};
use crate::pages::card::Card;
use crate::pages::decision::{self};
use crate::pages::signing::Signing;
use crate::pages::{LinkStyle, model_files, parts};
use crate::text::escaped;
use crate::wording::answers::frozen_until;
use crate::wording::names::Names;
use crate::wording::vocabulary::Vocabulary;
use crate::wording::warnings::{Concern, Warnings};
use althing::internal::outgrown;
use althing::rules::state::ProposalState;
use althing::{Action, GrantKind, ProposalStatus, Timestamp};

/// Says who asked the server to sign on behalf of its member, and when.
pub fn server_signature(person: &str, action: &str, member: &str, at: Timestamp) -> Markup {
    html! {
        p.quiet {
            (parts::said(person)) " had this server sign “" (action) "” for "
            (parts::said(member)) " on " (parts::utc(at)) "."
        }
    }
}

/// How to stop a system that a failed vote leaves running.
pub fn after_failure(
    state: &SettledState<'_>,
    names: &Names<'_>,
    proposal: &ProposalState,
    card: &Card,
) -> Markup {
    let revocation = match proposal.ended {
        None => revocation_after_defeat(state, names, proposal),
        Some(_) if card.aftermath.is_none() => None,
        Some(_) => review::revocation_after(state, names, proposal, state.at),
    };
    let is_settled = deciding_attempt(state, names, proposal).status == ProposalStatus::Passed;

    html! {
        @if let Some(form) = revocation { p.propose { a.stop href=(form.link()) { "Propose to revoke it" } } }
        @if !is_settled && let Some(form) = ProposalForm::after_failure(state, proposal) {
            p.propose { a href=(form.link()) { "Change it and propose it again" } }
        }
    }
}

/// The form to revoke an approved system, if an open vote to approve it again has too many rejections to pass.
fn revocation_after_defeat(
    state: &SettledState<'_>,
    names: &Names<'_>,
    proposal: &ProposalState,
) -> Option<ProposalForm> {
    proposal.content.action.grants()?;
    if !VoteState::of(state, proposal).is_rejected() {
        return None;
    }
    review::revocation_after(state, names, proposal, state.at)
}

/// The link to the system that a proposal is about, if that has a page.
pub fn system_link(state: &SettledState<'_>, action: &Action) -> Markup {
    let Some(subject) = system_of(action) else {
        return html! {};
    };
    let is_approved = |kind: &GrantKind| !state.grants.of(*kind, subject).is_empty();
    let link = match action.grants() {
        Some((kind, _)) => LinkStyle::Paths.uses(kind, subject.as_str()),
        None if GrantKind::ALL.iter().any(is_approved) => stop::link("/authorizations", subject),
        None => return html! {},
    };
    html! { a.link href=(link) { "The system's page" } }
}

pub fn propose_again(mut signing: Signing, proposal: &ProposalState) -> Markup {
    signing.propose(&outgrown::again(proposal));
    let fields = html! { input type="hidden" name="approve" value="on"; };
    html! {
        div.ballot {
            @if signing.is_for_secretary() { p { "Any member can propose it again to all of today's members." } }
            @else { p { "Propose it again to all of today's members, and approve it." } }
            @if outgrown::offered_key(&proposal.content.action).is_some() { p { "The same key is used, so no new invitation is needed." } }
            (signing.form(&format!("/proposals/{}/again", proposal.id), &fields, "propose again"))
        }
    }
}

/// Facts about a vote that this installation knows, but that are not in the ledger.
pub struct LocalFacts {
    pub cluster_warning: Option<String>,
    pub is_blocked: bool,
}

/// What a ballot says of the system's present state, and of this installation.
pub fn local_warnings(
    state: &SettledState<'_>,
    names: &Names<'_>,
    proposal: &ProposalState,
    local: LocalFacts,
) -> Warnings {
    let mut found = Warnings::default();
    found.add(Concern::Consequence, local.cluster_warning);
    if revocation_after_defeat(state, names, proposal).is_some() {
        let text = "Too many have rejected this for it to pass. That stops nothing: the system stays approved.";
        found.add(Concern::NotInEffect, [text.to_owned()]);
    }

    if let Action::EmergencyFreeze { target, .. } = &proposal.content.action {
        let freezes = FreezeView::all(state, None);
        if let Some(freeze) = freezes.iter().find(|freeze| freeze.target == *target) {
            let frozen = frozen_until(Vocabulary::Board(names), target, freeze.until);
            found.add(Concern::AlreadyStopped, [frozen]);
        }
        if local.is_blocked {
            let text = "It is blocked here, by an operator of this server. That does not stop it for other members.";
            found.add(Concern::AlreadyStopped, [text.to_owned()]);
        }
    }
    found
}

/// One ballot on the page for voting on several proposals at once.
pub fn review_card(card: &Card) -> Markup {
    let view = &card.view;

    html! {
        article.card.waiting data-heading=(escaped(&card.outline.label.name)) data-bulk[card.allows_bulk_approval()] {
            (card.to_sign())
            (parts::change_table(&view.summary.preview))
            (decision::grounds(card))
            (model_files::brief(card))
            (ballot::choice(view, card.if_rejected.as_deref().unwrap_or_default(), true))
        }
    }
}

/// The open `stops`, and one page of the `waiting` votes. The following page starts at `next`, and `review.js` adds it to this one's form.
pub fn review(
    signing: &Signing,
    stops: &[Markup],
    cards: &[Markup],
    has_bulk: bool,
    next: usize,
    waiting: usize,
) -> Markup {
    let fields = html! {
        @for card in cards { (card) }
        div #after-cards {
            @if next < waiting {
                p {
                    a #more-votes href={ "/review?from=" (next) } { (waiting - next) " more" }
                    small.without-script { br; "Sign first: the next page does not keep your choices." }
                }
            }
            div role="alert" {}
        }
        @if has_bulk && cards.len() > 1 {
            p.needs-script #bulk hidden {
                button.second #approve-all type="button" { "Mark the rest as approved" } br;
                small { "This marks only approvals of systems that you have not touched, and that have no question, objection or warning." }
            }
        }
    };

    html! {
        @for stop in stops { (stop) }
        @if cards.is_empty() && stops.is_empty() {
            p.card #nothing-waiting data-waiting="proposals" { "Nothing is waiting for your vote. New proposals appear here by themselves." }
        } @else if !cards.is_empty() {
            div.wide { (signing.ballot("/review", &fields)) }
        }
    }
}

/// The form with which a proposer takes a proposal back, or the reason why they can't.
pub fn withdrawal(signing: &Signing, card: &Card, refusal: Option<&str>) -> Markup {
    let path = LinkStyle::Paths.proposal(card.view.summary.proposal_id);
    let fields = html! { p data-withdraw=(card.view.proposal_hash) { "This ends the vote. The proposal stays in the history, marked as withdrawn." } };

    html! {
        div.card.slim {
            (card.to_sign())
            @match refusal {
                Some(refusal) => p.notice.bad { "You can't withdraw it: " (escaped(refusal)) },
                None => (signing.form(&format!("{path}/withdraw"), &fields, "withdraw")),
            }
            p { a href=(path) { "Back to the vote" } }
        }
    }
}
