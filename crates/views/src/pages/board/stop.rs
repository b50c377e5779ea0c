//! The Stop button, pending stops and blocks.

use maud::{Markup, html};

use crate::SettledState;
use crate::forms::ProposalForm;
use crate::model::inventory::System;
use crate::model::standing::KINDS;
use crate::model::vote_state::VoteState;
use crate::model::way_back::{NextStep, WayBack};
use crate::pages::card::Card;
use crate::pages::signing::Signing;
use crate::pages::{LinkStyle, links, parts};
use crate::text::{distance, escaped};
use crate::wording::names::Names;
use crate::wording::offers;
use crate::wording::open_stop;
use crate::wording::reasons::REASON_CHARS;
use crate::wording::warnings;
use crate::wording::way_back::HEADING;
use crate::wording::words;
use althing::authorization::Block;
use althing::internal::offers::OpenStop;
use althing::internal::stale::stop_target;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, NodeId, ProposalId, State, Subject};

/// Beyond this many systems, searching is quicker than choosing from a list.
const CHOICES: usize = 100;

const CALL_THE_OTHERS: &str = "Call the other members now, because they may not have been woken.";

/// The field which says that the page showed the system as frozen already.
pub const EXTEND: &str = "extend";

/// The field which says that the page announced no block.
pub const NO_BLOCK: &str = "no_block";

pub fn link(path: &str, subject: &Subject) -> String {
    links::query(path, [("subject", subject.as_str())])
}

/// A freeze or revocation with signed statements that the ledger has not recorded.
pub struct PendingStopCard {
    pub vote: ProposalId,
    /// `None` for a freeze of everything.
    pub subject: Option<Subject>,
    pub is_freeze: bool,
    pub is_collecting: bool,
    pub progress: String,
}

pub fn pending_notices(names: &Names<'_>, stops: &[PendingStopCard]) -> Markup {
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
        let button = html! {
            @if stop.is_collecting { a.button href=(LinkStyle::Paths.proposal(stop.vote)) { "Go to the vote" } }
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

/// Who wants an open stop and why, and what it needs. The headline leads to `page`, unless the reader is there.
pub(crate) fn summary(
    state: &SettledState<'_>,
    names: &Names<'_>,
    stop: &OpenStop,
    page: Option<&str>,
) -> Markup {
    let headline = html! { strong { (parts::said(&open_stop::headline(names, stop))) } };
    html! {
        div data-topic="stop" {
            p { @if let Some(page) = page { a.name href=(page) { (headline) } } @else { (headline) } }
            @for reason in open_stop::reasons(names, stop) {
                p.soft {
                    (parts::said(&reason.speaker(names)))
                    @if !reason.words.is_empty() { ": " q { (parts::prose(&words::shortened(reason.words, REASON_CHARS))) } }
                }
            }
            small { (escaped(&open_stop::progress(state, names, stop))) " Closes " (distance(state.at, stop.deadline)) "." }
        }
    }
}

/// What the page of a vote offers for signing. That is the Stop page's button if the vote is only one part of a stop,
/// or is overtaken, and otherwise just its `ballot`.
pub fn around_ballot(
    state: &SettledState<'_>,
    vote: &ProposalState,
    reader: Option<NodeId>,
    ballot: Markup,
) -> Markup {
    let action = &vote.content.action;
    if let Some(target) = stop_target(action)
        && VoteState::of(state, vote).is_overtaken()
    {
        let is_freeze = action.revokes().is_none();
        return html! {
            p.propose { a.button.stop href=(links::stop(&target, is_freeze)) { @if is_freeze { "Freeze it again" } @else { "Stop it again" } } }
        };
    }

    let Some(stop) = state.open_stop_with(vote.id) else {
        return ballot;
    };
    let is_awaited = reader.is_none_or(|reader| stop.awaited.contains(&reader));
    if !is_awaited && reader.is_some_and(|reader| stop.approvers.contains(&reader)) {
        return html! { p { (CALL_THE_OTHERS) } (ballot) };
    }
    if !is_awaited || stop.target == FreezeTarget::Everything {
        return ballot;
    }
    html! {
        p.propose { a.button.stop href=(links::open_stop(stop)) { @if stop.is_freeze_only() { "Freeze it" } @else { "Stop it" } } }
        @if stop.votes.len() == 1 || ballot.0.is_empty() { div #own-ballot { (ballot) } } @else {
            details.more #part-alone { summary { "Object, or vote on this part alone" } div #own-ballot { (ballot) } }
        }
    }
}

pub struct StopForm<'a> {
    pub subject: &'a Subject,
    pub is_freeze_only: bool,
    /// The freeze and the revocations that the reader would approve, or has.
    pub actions: Vec<Action>,
    /// True if the reader has nothing left to sign.
    pub has_signed: bool,
    pub is_blocked: bool,
    pub can_block: bool,
    /// What the reader's signature would do.
    pub plan: Markup,
    pub signing: Signing,
}

pub fn page(state: &SettledState<'_>, names: &Names<'_>, form: &StopForm<'_>) -> Markup {
    let subject = form.subject;
    if form.actions.is_empty() {
        return html! {
            p.notice { "It is revoked already. " a href=(link("/authorizations", subject)) { "Go to its page" } }
        };
    }

    let target = FreezeTarget::Subject(subject.clone());
    let open = state.open_stops().iter().find(|stop| stop.target == target);
    let freezes = state.grants.freezes(state.at);
    let own = freezes.filter(|(target, _)| target.covers(subject));
    let frozen_until = own.map(|(_, freeze)| freeze.until).max();

    html! {
        @if let Some(open) = open { (parts::alerts(&parts::alert(&summary(state, names, open, None), &Markup::default()))) }
        div.card.slim.stopping {
            @if let Some(end) = frozen_until {
                p.notice {
                    "It is frozen until " (words::moment(end)) ". "
                    @if form.is_freeze_only { "Another freeze would only extend that." } @else { "It may run again then, unless it is revoked." }
                }
            }
            @if form.is_blocked { (block_notice()) }
            @if form.has_signed {
                p #signed role="status" {
                    strong { "You have signed." }
                    @if open.is_some() { " " (CALL_THE_OTHERS) }
                }
            } @else {
                (signature(state, names, form, open.is_some(), frozen_until.is_some()))
            }
            @if let Some(open) = open.filter(|open| form.is_freeze_only && !open.is_freeze_only()) {
                p { "A freeze ends by itself, and others want it revoked." }
                p.propose { a.button.stop #revoke href=(links::open_stop(open)) { "Review the whole stop" } }
            }
            @if form.can_block {
                form method="post" action=(link("/stop/block", subject)) {
                    label.field { "Or give a reason for a block (optional)" input name="reason" maxlength="1000"; }
                    p { button.second { "Only block it on this server" } }
                }
            }
            @if let Some(vote) = open.and_then(OpenStop::main_vote) {
                p.foot { a.link #object href={ (LinkStyle::Paths.proposal(vote)) "#own-ballot" } { @if form.has_signed { "Change your vote" } @else { "Object to it" } } }
            }
        }
    }
}

/// What the reader would sign, and the form for that.
fn signature(
    state: &SettledState<'_>,
    names: &Names<'_>,
    form: &StopForm<'_>,
    is_open: bool,
    is_frozen: bool,
) -> Markup {
    let StopForm {
        plan,
        subject,
        is_freeze_only,
        actions,
        signing,
        ..
    } = form;
    let revokes = actions.iter().any(|action| action.revokes().is_some());
    let path = links::stop(&FreezeTarget::Subject((*subject).clone()), *is_freeze_only);

    let fields = html! {
        div data-stop=(subject) data-freeze-only[*is_freeze_only] {
            @if *is_freeze_only && is_frozen { input type="hidden" name=(EXTEND) value="on"; }
            @if form.can_block && signing.block.is_none() { input type="hidden" name=(NO_BLOCK) value="on"; }
            label.field { "What happened? (optional, can never be erased)" textarea name="rationale" rows="2" maxlength="4000" {} }
        }
    };

    html! {
        @for action in actions {
            @if revokes { h3.label { @if action.revokes().is_some() { "With more than half of the votes" } @else { "With more than a third of the votes" } } }
            p.lead { strong { (escaped(&words::drafted(state, names, action, &serde_json::Map::new()))) } }
        }
        @if KINDS.iter().any(|kind| names.uses(*kind, subject).are_several()) {
            p.notice.open { "This can't single out one use. To end only one, " a href=(link("/authorizations", subject)) { "propose to revoke that use" } "." }
        } @else if KINDS.iter().any(|kind| names.versions(&state.standings(), *kind, subject, state.at).are_several()) {
            p.notice.open {
                "This stops every version. To end only one, "
                a href=(link("/authorizations", subject)) { "propose to revoke that version" } "."
            }
        }

        p {
            @if signing.is_for_secretary() {
                "Call the members" @if is_open { " who have not voted" } ", and ask them to choose Stop next to this system."
            } @else {
                @if revokes {
                    "You vote to stop it. If more than half do so within a day, it is revoked, and stays stopped until the group approves it again."
                } @else {
                    "You vote to freeze it."
                }
                @if signing.block.is_some() { " Because you operate this server, it is also blocked here at once." }
            }
        }
        @if revokes && !signing.is_for_secretary() {
            p {
                "Undoing a revocation takes a new vote on each approval. For a drill or a pause, "
                a #freeze-only href=(links::freeze(subject)) { "only freeze it for 3 days" } "."
            }
        }

        (plan)
        @for action in actions {
            @if let Some(rule) = warnings::freeze_rule(state, names, action, state.at) { p.notice.open { (escaped(&rule)) } }
        }
        (signing.form(&path, &fields, if *is_freeze_only { "freeze it" } else { "stop it" }))
    }
}

/// The approvals that a stop has ended, each with a link to the vote or the form that brings it back.
pub(super) fn way_back(state: &SettledState<'_>, names: &Names<'_>, subject: &Subject) -> Markup {
    let way = WayBack::of(state, subject, state.at);
    if way.grants.is_empty() {
        return Markup::default();
    }

    let rows = html! {
        @for stopped in way.grants.iter().take(CHOICES) {
            @if let Some(grant) = state.grants.get(stopped.id) {
                p {
                    (escaped(&names.label(&grant.terms).after(&names.grant(stopped.id)))) ": "
                    @match stopped.step {
                        NextStep::Propose => a data-restore href=(ProposalForm::restoration(state, stopped.id, grant).link()) { "Propose to restore it" },
                        NextStep::ProposeLater => "first restore the approval that it comes from.",
                        NextStep::Vote(vote) => a href=(LinkStyle::Paths.proposal(vote)) { "Go to the vote" },
                    }
                }
            }
        }
    };
    parts::folded(HEADING, &rows)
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
            p { a href=(links::stop(&FreezeTarget::Everything, true)) { "Freeze everything instead" } }
        }
    }
}

pub(crate) fn block_notice() -> Markup {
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

pub(crate) fn unblock_button(subject: &Subject) -> Markup {
    html! {
        form method="post" action=(link("/stop/unblock", subject)) { p { button.second { "Remove the block" } } }
    }
}
