//! Voting on one proposal, or on several in one step.

use axum::Form;
use axum::extract::Path;
use axum::response::Response;
use maud::{Markup, html};

use super::{Content, PageContent, PageSource, login, stop};
use crate::error::HttpError;
use crate::group::find_proposal;
use crate::parameters::{Parameters, Posted};
use crate::service::Asker;
use crate::signing_log;
use crate::submit::{VoteRequest, cast};
use althing::chain::line::Line;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, Ballot, Entry, Event, ProposalId, ProposalStatus};
use althing_views::authorizations::FreezeView;
use althing_views::board::progress;
use althing_views::pages::ballot::{self, BallotForm};
use althing_views::pages::decision::{self, Extras};
use althing_views::pages::signing::Signing;
use althing_views::pages::{LinkStyle, NavItem, parts};
use althing_views::proposals::{ProposalSummary, ProposalView};

/// Entries that are searched for replaced ballots. The timeline has any beyond them.
const SEARCHED: u64 = 10_000;
/// Proposals on one review page.
const REVIEWED: usize = 40;

pub(super) fn decision(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let state = &source.state;
    let proposal = find_proposal(state, &parameters.require::<String>("id")?)?;
    let view = ProposalView::of(state, proposal);
    let form =
        BallotForm::of(state, &view, source.signer).map(|form| form.with_voter(source.member));
    let extras = Extras {
        notices: notices(source, proposal),
        ballot: form.as_ref().map(ballot::form).unwrap_or_default(),
        thresholds: Some(progress::thresholds(
            state,
            proposal,
            view.summary.total_weight,
        )),
        ballots: ballots(source, proposal)?,
    };
    let body = html! {
        (decision::page(&view, &extras, LinkStyle::Paths))
        @if source.asker.client.is_own {
            @for signature in signing_log::about(&source.asker.service.dir, proposal.id)? {
                p.quiet {
                    (parts::said(&signature.person)) " had this server sign “" (signature.action) "” for "
                    (state.members.name_of(signature.member)) " on " (parts::utc(signature.at)) "."
                }
            }
        }
    };
    Ok(PageContent {
        title: heading(&view.summary),
        ..PageContent::of(
            NavItem::Proposals,
            format!("/v1/proposals/{}", proposal.id),
            body,
        )
    })
}

/// On its own, the sentence of a proposal that has not passed would read as a fact.
fn heading(summary: &ProposalSummary) -> String {
    let sentence = summary
        .preview
        .sentence
        .replacen("The model urn:model:", "The model ", 1)
        .replacen("The agent urn:agent:", "The agent ", 1);
    match summary.status {
        ProposalStatus::Open => format!("Proposed: {sentence}"),
        ProposalStatus::Passed => format!("Decided: {sentence}"),
        _ => format!("Not adopted: {sentence}"),
    }
}

fn notices(source: &PageSource<'_>, proposal: &ProposalState) -> Markup {
    let (state, action) = (&source.state, &proposal.content.action);
    let warning =
        progress::warning(state, action, proposal.opened_at).filter(|_| proposal.ended.is_none());
    html! {
        @if let Action::EmergencyFreeze { target, .. } = action {
            @if let Some(freeze) = FreezeView::all(state, None).iter().find(|freeze| freeze.target == *target) {
                p.notice.lead { strong { (freeze.sentence) } }
            } @else if let Some(status) = progress::freeze_status(state, proposal) {
                p.notice.bad.lead { strong { (status) } }
            }
            @if let FreezeTarget::Subject(subject) = target { (stop::block_notice(source, subject)) }
        }
        @if let Some(warning) = warning { p.notice.open { (warning) } }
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

/// Everything that waits for the reader's vote, the earliest deadline first.
pub(super) fn review(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let (state, from) = (
        &source.state,
        parameters.take::<usize>("from")?.unwrap_or(0),
    );
    let member = source.require_member()?;
    let open = state
        .proposals
        .open()
        .map(|proposal| (proposal, ProposalView::of(state, proposal)));
    let mut waiting: Vec<_> = open
        .filter(|(_, view)| {
            view.votes
                .iter()
                .any(|vote| vote.voter.id == member && vote.is_awaited)
        })
        .collect();
    waiting.sort_by_key(|(proposal, _)| proposal.deadline);
    let more = waiting.len().saturating_sub(from).saturating_sub(REVIEWED);
    let fields = html! {
        @for (proposal, view) in waiting.iter().skip(from).take(REVIEWED) {
            @let summary = &view.summary;
            article.card {
                h3 { a href=(LinkStyle::Paths.proposal(proposal.id)) { (summary.preview.sentence) } }
                p.quiet { "“" (parts::said(&summary.title)) "”, proposed by " (summary.proposer.name) ". Open until " (parts::utc(summary.deadline)) "." }
                (notices(source, proposal))
                (parts::changes(&summary.preview))
                (decision::case(&view.description, &view.parameters, LinkStyle::Paths))
                (ballot::choice(view, true))
            }
        }
        @if waiting.len() > 1 { p { button.second.needs-script #approve-all type="button" hidden { "Mark the rest as approved" } } }
    };
    let body = html! {
        @if waiting.len() <= from {
            p #nothing-waiting { "Nothing is waiting for your vote. New proposals appear here by themselves." }
        } @else {
            div.slim { (Signing::new(state, source.signer).form("/review", &fields, "vote")) }
            @if more > 0 { p { a href={ "/review?from=" (from + REVIEWED) } { (more) " more" } } }
        }
    };
    Ok(PageContent::titled(
        "Waiting for your vote",
        NavItem::Proposals,
        body,
    ))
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
