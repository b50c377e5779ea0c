//! The Stop button: propose and approve a freeze, and block the subject here if an operator asks.

use axum::Json;
use axum::http::HeaderMap;
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use serde_json::json;
use tokio::task::block_in_place;

use super::{Content, PageContent, PageSource, login, wants_html};
use crate::blocks;
use crate::error::HttpError;
use crate::parameters::{Parameters, Posted, bad};
use crate::service::Asker;
use crate::submit::{self, VoteRequest};
use althing::ledger::signing::ProposalDraft;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, Decision, NodeId, State, Subject};
use althing_hosting::internal::open_stop;
use althing_views::SettledState;
use althing_views::board::card::Card;
use althing_views::board::inventory::systems;
use althing_views::board::progress;
use althing_views::forms::ProposalForm;
use althing_views::pages::signing::Signing;
use althing_views::pages::{NavItem, ballot, links, parts};
use althing_views::proposals::ProposalView;
use althing_views::text::escaped;

pub(super) fn link(path: &str, subject: &Subject) -> String {
    links::query(path, [("subject", subject.as_str())])
}

fn draft(state: &State, subject: &Subject) -> Result<ProposalDraft, HttpError> {
    ProposalForm::freeze(subject)
        .draft_in(state)
        .map_err(|error| bad("subject", error.problem))
}

/// A second Stop joins the open vote. Two proposals would split the approvals.
pub(super) fn open_freeze<'a>(
    state: &'a State,
    subject: &Subject,
    voter: Option<NodeId>,
) -> Option<&'a ProposalState> {
    state.proposals.open().find(|proposal| {
        matches!(&proposal.content.action, Action::EmergencyFreeze { target: FreezeTarget::Subject(target), .. } if target == subject)
            && voter.is_none_or(|voter| proposal.electorate.contains_key(&voter))
    })
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let Some(subject) = parameters.take::<Subject>("subject")? else {
        return Ok(PageContent::titled(
            "Stop a model or agent",
            NavItem::Authorizations,
            chooser(source),
        ));
    };
    // While the host is down, the open vote may be one that only the peers know.
    let node = &source.asker.service.node;
    let with_pending = node.signing_state(source.state.at)?;
    let state = &SettledState::at_hand(source.state.recorded, &with_pending, source.state.at);
    let draft = draft(state, &subject)?;
    let open = open_stop(state, &draft.action, source.member);
    let mut pending = node.report()?.pending_stops;
    pending.retain(|stop| stop.subject == subject.as_str());
    let action = open.map_or(&draft.action, |open| &open.content.action);
    let can_block = source.asker.operator().is_ok() && !is_blocked(source, &subject);
    let mut signing = Signing::new(state, source.signer);
    signing.block = can_block.then(|| subject.clone());
    if open.is_none() {
        signing.propose(&draft);
    }
    let fields = html! {
        div data-ballot=[open.map(|open| ballot::data(&ProposalView::of(state, open)))] {
            input type="hidden" name=(if open.is_some() { "decision" } else { "approve" }) value="approve";
            label.field { "What happened? (optional, stays on the record)" textarea name="rationale" rows="2" maxlength="4000" {} }
        }
    };
    let body = html! {
        div.card.slim.stopping {
            @match open {
                Some(open) => { h3.label { "Already proposed" } (Card::of(state, &source.names, open).brief(&html! {})) },
                None => p.lead { strong { (escaped(&source.names.plain(&state.preview(action).sentence))) } },
            }
            @if state.grants.is_frozen(&subject, state.at) { p.notice { "It is frozen already. Another freeze would only extend that." } }
            @for stop in &pending { p.notice { (escaped(&stop.to_string())) } }
            (block_notice(source, &subject))
            p {
                @if open.is_some() { "You approve the freeze that is already proposed." } @else { "You propose this freeze and approve it." }
                @if can_block { " Because you operate this server, it is also blocked here at once." }
            }
            @if let Some(rule) = progress::warning(state, action, state.at) { p.notice.open { (rule) } }
            (signing.form(&link("/stop", &subject), &fields, "stop it"))
            @if can_block {
                form method="post" action=(link("/stop/block", &subject)) { p { button.second { "Only block it on this server" } } }
            }
        }
    };
    Ok(PageContent::titled(
        format!("Stop {}", source.names.system(subject.as_str())),
        NavItem::Authorizations,
        body,
    ))
}

fn chooser(source: &PageSource<'_>) -> Markup {
    let systems = systems(source.authorizer, None, source.state.at, None);
    html! {
        form.card.slim method="get" action="/stop" {
            label.field {
                "Which one?"
                select name="subject" required {
                    option value="" { "Choose…" }
                    @for system in systems.iter().filter(|system| system.status.can_be_stopped()) {
                        option value=(system.id) { (escaped(&source.names.system(system.id))) }
                    }
                }
            }
            p { button type="submit" { "Continue" } }
            p { a href="/propose?kind=emergency-freeze&target=*&title=Freeze+everything" { "Freeze everything instead" } }
        }
    }
}

fn is_blocked(source: &PageSource<'_>, subject: &Subject) -> bool {
    source
        .authorizer
        .blocks()
        .iter()
        .any(|block| block.subject.as_ref() == Some(subject))
}

pub(super) fn block_notice(source: &PageSource<'_>, subject: &Subject) -> Markup {
    html! {
        @if is_blocked(source, subject) {
            p.notice { (parts::badge("bad", "blocked here")) " An operator has blocked it on this server. That does not stop it for other members." }
        }
    }
}

pub(super) fn block_list(source: &PageSource<'_>) -> Markup {
    let blocks = source.asker.visible_blocks(source.authorizer);
    html! {
        @if !blocks.is_empty() {
            h3.label { "Blocked on this server" }
            ul.due.urgent {
                @for block in &blocks {
                    li {
                        @if let Some(subject) = &block.subject {
                            a href=(link("/authorizations", subject)) { (escaped(&source.names.system(subject.as_str()))) }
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

pub(super) fn unblock_button(source: &PageSource<'_>, subject: &Subject) -> Markup {
    html! {
        @if is_blocked(source, subject) && source.asker.operator().is_ok() {
            form method="post" action=(link("/stop/unblock", subject)) { p { button.second { "Remove the block" } } }
        }
    }
}

/// Has the server sign. The block comes first, because it works even if the host is down.
pub(super) async fn sign(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let subject: Subject = parameters.require("subject")?;
    let rationale = parameters.take("rationale")?.unwrap_or_default();
    let vote = VoteRequest {
        decision: Decision::Approve,
        rationale,
    }
    .with_plain_lines();
    let authorizer = asker.service.authorizer().await?;
    let state = authorizer.state();
    let draft = draft(state, &subject)?;
    let blocked = block_in_place(|| {
        asker
            .operator()
            .ok()
            .map(|operator| blocks::change(&asker.service, &subject, true, &operator, REASON))
    });
    let path = match submit::stop(&asker, draft, vote.rationale).await {
        Ok(Json(done)) => Ok(match done["proposals"][0]["proposal_id"].as_str() {
            Some(id) if !done["recorded"].as_array().is_some_and(Vec::is_empty) => {
                format!("/proposals/{id}")
            }
            _ => link("/stop", &subject),
        }),
        // The page says how far the stop has come.
        Err(error) if error.code == "host.kept" => Ok(link("/stop", &subject)),
        Err(error) => Err(error),
    };
    match (path, blocked) {
        (Err(error), Some(Ok(_))) => Err(error
            .hint("it is blocked on this server, but your approval of the freeze is not recorded")),
        (Ok(_), Some(Err(error))) => Err(error
            .hint("your approval of the freeze is recorded, but it is not blocked on this server")),
        (path, _) => Ok(login::see(&path?)),
    }
}

const REASON: &str = "Stop button";

pub(super) async fn block(
    asker: Asker,
    headers: HeaderMap,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let subject: Subject = parameters.require("subject")?;
    block_in_place(|| blocks::change(&asker.service, &subject, true, &asker.operator()?, REASON))
        .map(drop)?;
    Ok(match wants_html(&headers) {
        true => login::see(&link("/authorizations", &subject)),
        false => Json(json!({})).into_response(),
    })
}

pub(super) async fn unblock(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let subject: Subject = parameters.require("subject")?;
    block_in_place(|| blocks::change(&asker.service, &subject, false, &asker.operator()?, ""))
        .map(drop)?;
    Ok(login::see(&link("/authorizations", &subject)))
}
