//! Voting on one proposal, or on several in one step.

use std::collections::BTreeMap;

use axum::extract::Path;
use axum::response::Response;
use axum::{Form, Json};
use maud::{Markup, html};
use serde_json::json;

use super::{Content, PageContent, PageSource, login, stop};
use crate::api::group::{Answer, find_proposal};
use crate::api::submit::{VoteRequest, cast};
use crate::auth::signing_log;
use crate::board::invitations::Invitations;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, Posted};
use crate::service::Asker;
use althing::chain::line::Line;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, Ballot, Entry, Event, ProposalId};
use althing_hosting::internal::ClusterRole;
use althing_views::authorizations::FreezeView;
use althing_views::model::notices::Topic;
use althing_views::model::timeline::{Timeline, system_of};
use althing_views::pages::ballot::{self, BallotForm};
use althing_views::pages::card::{self, Card};
use althing_views::pages::decision::{self, Extras};
use althing_views::pages::review;
use althing_views::pages::signing::Signing;
use althing_views::pages::{LinkStyle, NavItem, links, parts};
use althing_views::text::escaped;
use althing_views::wording::progress;

/// Entries that are searched for replaced ballots. The timeline has any beyond them.
const SEARCHED: u64 = 10_000;
/// Proposals on one review page.
const REVIEWED: usize = 40;
/// The bytes that they may take, which keeps the page under 100 KB.
const REVIEWED_BYTES: usize = 90_000;

pub(super) fn decision(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let state = &source.state;
    let proposal = find_proposal(state, &parameters.require::<String>("id")?)?;
    let card = Card::of(state, &source.names, proposal);
    let view = &card.view;
    let ballot = if progress::can_be_proposed_again(state, proposal)
        && !source.names.is_cancelled(&proposal.content.action)
    {
        propose_again(source, proposal)
    } else if source.is_secretary() {
        html! {}
    } else {
        let form = BallotForm::of(state, view, source.signer);
        form.map(|form| ballot::form(&form.with_voter(source.member)))
            .unwrap_or_default()
    };
    let (needed, _) = progress::thresholds(state, proposal, view.summary.total_weight);
    let extras = Extras {
        notices: html! { (consequences(source, proposal, &card)) (notices(source, proposal, true)) },
        effect: html! { p.lead #effect { (card.verdict()) (escaped(&card.effect)) } },
        changes: card.changes.clone(),
        ballot,
        needed: Some(needed),
        outlook: card.outlook.clone(),
        ballots: ballots(source, proposal)?,
    };
    let body = html! {
        (decision::page(view, &extras, LinkStyle::Paths))
        @if source.asker.client.is_own {
            @for signature in signing_log::about(&source.asker.service.dir, proposal.id)? {
                p.quiet {
                    (parts::said(&signature.person)) " had this server sign “" (signature.action) "” for "
                    (parts::said(&source.names.person(signature.member))) " on " (parts::utc(signature.at)) "."
                }
            }
        }
    };
    Ok(PageContent {
        title: card.heading.clone(),
        ..PageContent::of(
            NavItem::Proposals,
            format!("/v1/proposals/{}", proposal.id),
            body,
        )
    })
}

/// What stops if it passes, or what its failure leaves running and how to stop that.
fn consequences(source: &PageSource<'_>, proposal: &ProposalState, card: &Card) -> Markup {
    let state = &source.state;
    let has_failed = match proposal.ended {
        Some(_) => !card.consequences.is_empty(),
        None => althing::guards::is_defeated(state, proposal),
    };
    let subject = system_of(&proposal.content.action);
    let revocation = subject.and_then(|subject| review::revocation(state, subject, state.at));
    let revocation = revocation.filter(|_| {
        has_failed && (proposal.ended.is_some() || proposal.content.action.grants().is_some())
    });
    html! {
        @for consequence in &card.consequences { p.notice.open.consequence { (escaped(consequence)) } }
        @if has_failed && proposal.ended.is_none() && revocation.is_some() {
            p.notice.open { "Too many have rejected this for it to pass. That stops nothing: the system stays approved." }
        }
        @if let Some(subject) = subject {
            p.propose {
                @if let Some(form) = revocation { a.stop href=(form.link()) { "Propose to revoke it" } }
                @if let Some((kind, _)) = proposal.content.action.grants() { a href=(LinkStyle::Paths.uses(kind, subject.as_str())) { "The system's page" } }
                @else if althing::GrantKind::ALL.iter().any(|kind| !state.grants.of(*kind, subject).is_empty()) {
                    a href=(links::query("/authorizations", [("subject", subject.as_str())])) { "The system's page" }
                }
            }
        }
    }
}

fn propose_again(source: &PageSource<'_>, proposal: &ProposalState) -> Markup {
    let mut signing = source.signing();
    signing.propose(&progress::again(proposal));
    let fields = html! { input type="hidden" name="approve" value="on"; };
    html! {
        section.ballot aria-label="Propose again" {
            @if source.is_secretary() { p { "Any member can propose it again to all of today's members." } }
            @else { p { "Propose it again to all of today's members, and approve it." } }
            @if progress::offered_key(&proposal.content.action).is_some() { p { "The same key is used, so no new invitation is needed." } }
            (signing.form(&format!("/proposals/{}/again", proposal.id), &fields, "propose again"))
        }
    }
}

/// What to know before voting. A card has the status itself.
fn notices(source: &PageSource<'_>, proposal: &ProposalState, with_status: bool) -> Markup {
    let (state, action, names) = (&source.state, &proposal.content.action, &source.names);
    let warning =
        progress::caution(state, action, proposal.opened_at).filter(|_| proposal.ended.is_none());
    let node = &source.asker.service.node;
    let for_cluster =
        (proposal.ended.is_none()).then(|| ClusterRole::of(node).cluster_warning(state, action));
    let unrecorded = source.unrecorded(proposal.id);
    html! {
        @if let Some(status) = unrecorded.as_ref().filter(|_| with_status) { p.notice.bad.lead { strong { (escaped(status)) } } }
        @if let Action::EmergencyFreeze { target, .. } = action {
            @if let Some(freeze) = FreezeView::all(state, None).iter().find(|freeze| freeze.target == *target) {
                p.notice.lead { strong { (escaped(&names.plain(&freeze.sentence))) } }
            } @else if let Some(status) = progress::named_freeze_status(state, proposal, state.at, &|node| names.person(node)).filter(|_| with_status && unrecorded.is_none()) {
                p.notice.bad.lead { strong { (status) } }
            }
            @if let FreezeTarget::Subject(subject) = target { (stop::block_notice(source, subject)) }
        }
        @if with_status {
            @if proposal.ended.is_none() && names.is_cancelled(action) { p.notice.bad { (progress::CANCELLED) } }
            @if progress::is_outgrown(state, proposal) { p.notice.bad { (progress::OUTGROWN) } }
            @if let Some(refusal) = progress::refusal(state, proposal) { p.notice.bad { (escaped(&refusal)) } }
            @for objection in card::earlier_objections(state, names, proposal) { p.notice.bad { (objection) } }
        }
        @for warning in warning.into_iter().chain(for_cluster.flatten()) { p.notice.open { (escaped(&names.explained(&warning))) } }
    }
}

/// The state keeps only each member's last ballot, so earlier ones come from the entries.
fn ballots(source: &PageSource<'_>, proposal: &ProposalState) -> Result<Vec<Ballot>, HttpError> {
    let votes = proposal
        .electorate
        .values()
        .filter_map(|elector| elector.last_vote());
    let Some(last) = votes.map(|vote| vote.entry).max() else {
        return Ok(Vec::new());
    };
    let (hash, mut ballots) = (proposal.hash.to_string(), Vec::new());
    for raw in source
        .files
        .range(proposal.entry, last.min(proposal.entry + SEARCHED))?
    {
        let raw = raw?;
        if str::from_utf8(&raw).is_ok_and(|text| text.contains(&hash[..16]))
            && let Ok(line) = Line::decode(&raw)
            && let Ok(Event::VoteCast(signed)) = Entry::read(&line).map(|entry| entry.event)
            && signed.content().proposal == proposal.hash
        {
            ballots.push(signed.content().clone());
        }
    }
    Ok(ballots)
}

/// Everything that waits for the reader's vote, in the order of *Today*.
pub(super) fn review(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let (state, from) = (
        &source.state,
        parameters.take::<usize>("from")?.unwrap_or(0),
    );
    let member = source.require_member()?;
    let mut notices_for_reader = Timeline::of(state, state.at).notices();
    notices_for_reader.retain(|notice| notice.topic == Topic::Vote && notice.concerns(member));
    let waiting = Vec::from_iter(
        notices_for_reader
            .iter()
            .filter_map(|notice| state.proposals.get(notice.proposal_id)),
    );
    let (mut cards, mut bytes, mut has_bulk) = (Vec::new(), 0, false);
    for proposal in waiting.iter().skip(from).take(REVIEWED) {
        let card = Card::of(state, &source.names, proposal)
            .with_status(source.unrecorded(proposal.id))
            .read_by(Some(member));
        let view = &card.view;
        let markup = html! {
            article.card data-heading=(escaped(&card.heading)) data-bulk[card.allows_bulk_approval()] {
                (card.brief(&html! {}))
                (notices(source, proposal, false))
                (parts::changes(&view.summary.preview))
                (decision::case(&view.description, &view.parameters, LinkStyle::Paths))
                (ballot::choice(view, card.if_rejected.as_deref().unwrap_or_default(), true))
            }
        };
        bytes += markup.0.len();
        if bytes > REVIEWED_BYTES && !cards.is_empty() {
            break;
        }
        has_bulk |= card.allows_bulk_approval();
        cards.push(markup);
    }
    let next = from.saturating_add(cards.len());
    let fields = html! {
        h3.unseen { "Proposals" }
        @for card in &cards { (card) }
        @if has_bulk && cards.len() > 1 {
            p.needs-script hidden {
                button.second #approve-all type="button" { "Mark the rest as approved" } br;
                small { "This leaves out members, the policy, and anything that a colleague has rejected." }
            }
        }
    };
    let body = html! {
        @if waiting.len() <= from {
            p #nothing-waiting data-waiting="proposals" { "Nothing is waiting for your vote. New proposals appear here by themselves." }
        } @else {
            div.wide { (Signing::new(state, source.signer).form("/review", &fields, "vote")) }
            @if next < waiting.len() { p { a href={ "/review?from=" (next) } { (waiting.len() - next) " more" } } }
        }
    };
    Ok(PageContent::titled(
        "Waiting for your vote",
        NavItem::Proposals,
        body,
    ))
}

/// The rejections of open proposals that were recorded after an entry, by the proposals' hashes.
pub(super) async fn objections(asker: Asker, mut parameters: Parameters) -> Answer {
    let after: u64 = parameters.require("after")?;
    let (authorizer, dir) = (asker.service.authorizer().await?, asker.service.dir.clone());
    let found = asker.read(move || {
        let state = authorizer.state();
        let names = Invitations::new(&dir, state, authorizer.now()).names();
        let objections = state.proposals.open().filter_map(|proposal| {
            let found = card::objections_after(&names, proposal, after);
            (!found.is_empty()).then_some((proposal.hash, found))
        });
        let objections = BTreeMap::from_iter(objections);
        Ok(json!({"entries": authorizer.view().head.seq, "objections": objections}))
    });
    Ok(Json(found.await?))
}

/// Has the server sign one vote.
pub(super) async fn sign_one(
    asker: Asker,
    Path(id): Path<String>,
    Form(vote): Form<VoteRequest>,
) -> Result<Response, HttpError> {
    cast(&asker, &id, vote.with_plain_lines()).await.map(drop)?;
    Ok(login::see(&format!("/proposals/{id}")))
}

/// Has the server sign the votes of the review page. One that is refused does not hold up the others.
pub(super) async fn sign_several(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let ids = parameters
        .names()
        .filter_map(|name| name.strip_prefix("decision.")?.parse().ok());
    let ids: Vec<ProposalId> = ids.collect();
    let mut votes = Vec::new();
    for id in ids {
        let decision = parameters.require(&format!("decision.{id}"))?;
        let rationale = parameters
            .take(&format!("rationale.{id}"))?
            .unwrap_or_default();
        votes.push((
            id.to_string(),
            VoteRequest {
                decision,
                rationale,
            }
            .with_plain_lines(),
        ));
    }
    let mut outcome = Ok(());
    for (id, vote) in votes {
        let cast = cast(&asker, &id, vote).await;
        outcome = outcome.and(cast.map(drop));
    }
    outcome
        .map_err(|error| error.hint("the review page lists the votes that are still missing"))?;
    Ok(login::see("/proposals"))
}
