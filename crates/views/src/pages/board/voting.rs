//! Voting on one proposal, or on several in one step.

use maud::{Markup, html};

use super::stop;
use crate::SettledState;
use crate::authorizations::FreezeView;
use crate::forms::{ProposalForm, review};
use crate::model::timeline::system_of;
use crate::pages::ballot::{self};
use crate::pages::card::Card;
use crate::pages::decision::{self};
use crate::pages::signing::Signing;
use crate::pages::{LinkStyle, model_files, parts};
use crate::text::escaped;
use crate::wording::answers::frozen_until;
use crate::wording::names::Names;
use crate::wording::progress;
use crate::wording::vocabulary::Vocabulary;
use crate::wording::warnings;
use althing::Timestamp;
use althing::plan::outgrown;
use althing::rules::state::ProposalState;
use althing::{Action, GrantKind};

/// Who had the server sign for its member.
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
    let has_failed = match proposal.ended {
        Some(_) => !card.consequences.is_empty(),
        None => althing::guards::is_defeated(state, proposal),
    };
    let revocation = review::revocation_after(state, names, proposal, state.at);
    let revocation = revocation.filter(|_| {
        has_failed && (proposal.ended.is_some() || proposal.content.action.grants().is_some())
    });
    html! {
        @if has_failed && proposal.ended.is_none() && revocation.is_some() {
            p.notice.open { "Too many have rejected this for it to pass. That stops nothing: the system stays approved." }
        }
        @if let Some(form) = revocation { p.propose { a.stop href=(form.link()) { "Propose to revoke it" } } }
        @if let Some(form) = ProposalForm::after_failure(state, proposal) {
            p.propose { a href=(form.link()) { "Change it and propose it again" } }
        }
    }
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

/// What this installation knows about a vote, and the ledger does not.
pub struct LocalFacts {
    pub unrecorded: Option<String>,
    pub cluster_warning: Option<String>,
    pub is_blocked: bool,
}

/// What to know before voting. A card has the status itself.
pub fn notices(
    state: &SettledState<'_>,
    names: &Names<'_>,
    proposal: &ProposalState,
    local: LocalFacts,
    with_status: bool,
) -> Markup {
    let action = &proposal.content.action;
    let warnings = match proposal.ended {
        None => warnings::of_terms(state, names, action, proposal.opened_at),
        Some(_) => Vec::new(),
    };

    html! {
        @if let Some(status) = local.unrecorded.as_ref().filter(|_| with_status) { p.notice.bad.lead { strong { (escaped(status)) } } }
        @if let Action::EmergencyFreeze { target, .. } = action {
            @if let Some(freeze) = FreezeView::all(state, None).iter().find(|freeze| freeze.target == *target) {
                p.notice.lead { strong { (escaped(&frozen_until(Vocabulary::Board(names), &freeze.target, freeze.until))) } }
            } @else if let Some(status) = progress::freeze_status(state, proposal, state.at, names).filter(|_| with_status && local.unrecorded.is_none()) {
                p.notice.bad.lead { strong { (status) } }
            }
            @if local.is_blocked { (stop::block_notice()) }
        }
        @if with_status {
            @if proposal.ended.is_none() && names.is_cancelled(action) { p.notice.bad { (progress::CANCELLED) } }
            @if outgrown::is_outgrown(state, proposal) { p.notice.bad { (progress::OUTGROWN) } }
            @if let Some(refusal) = progress::refusal(state, proposal) { p.notice.bad { (escaped(&refusal)) } }
        }
        @for warning in warnings.into_iter().chain(local.cluster_warning) { p.notice.open { (escaped(&warning)) } }
    }
}

pub fn review_card(card: &Card, notices: &Markup) -> Markup {
    let view = &card.view;

    html! {
        article.card.waiting data-heading=(escaped(&card.outline.label.name)) data-bulk[card.allows_bulk_approval()] {
            (card.to_sign())
            (notices)
            (parts::changes(&view.summary.preview))
            (decision::grounds(card))
            (model_files::brief(card))
            (ballot::choice(view, card.if_rejected.as_deref().unwrap_or_default(), true))
        }
    }
}

/// One page of the `waiting` votes. The following page starts at `next`.
pub fn review(
    signing: &Signing,
    cards: &[Markup],
    has_bulk: bool,
    next: usize,
    waiting: usize,
) -> Markup {
    let fields = html! {
        @for card in cards { (card) }
        @if has_bulk && cards.len() > 1 {
            p.needs-script hidden {
                button.second #approve-all type="button" { "Mark the rest as approved" } br;
                small { "This leaves out members, the policy, and anything with a question, an objection or a warning." }
            }
        }
    };

    html! {
        @if cards.is_empty() {
            p.card #nothing-waiting data-waiting="proposals" { "Nothing is waiting for your vote. New proposals appear here by themselves." }
        } @else {
            div.wide { (signing.form("/review", &fields, "vote")) }
            @if next < waiting { p { a href={ "/review?from=" (next) } { (waiting - next) " more" } } }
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
