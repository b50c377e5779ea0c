//! Drafting, previewing and opening a proposal.

use axum::extract::Path;
use axum::response::Response;

use super::{Content, PageContent, PageSource, departures, login};
use crate::api::group::find_proposal;
use crate::api::submit::{self};
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, Posted};
use crate::service::Asker;
use althing::ProposalKind;
use althing::internal::outgrown::again;
use althing::ledger::signing::ProposalDraft;
use althing::plan::Intent;
use althing::rules::action::Matter;
use althing::values::label::Title;
use althing::{Action, GrantId};
use althing_views::SettledState;
use althing_views::forms::ProposalForm;
use althing_views::model::review::{Conclusion, current_approval};
use althing_views::pages::NavItem;
use althing_views::pages::propose::{self, ProposalDesk};
use althing_views::pages::review;
use althing_views::wording::words::{self, shortened};

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    if let Some(grant) = parameters.take("facts")? {
        return change_facts(source, grant);
    }
    if let Some(grant) = parameters.take("review")? {
        return review(source, grant, parameters.take("conclusion")?);
    }
    let kind: Option<ProposalKind> = parameters.take("kind")?;
    let is_stop = kind.is_some_and(|kind| {
        kind != ProposalKind::LiftFreeze && matches!(kind.matter(), Matter::Brake | Matter::Recall)
    });
    let source = &if is_stop { source.for_stop() } else { *source };
    Ok(match kind {
        Some(kind) => desk(
            source,
            &with_plain_title(source, ProposalForm::from_pairs(kind, parameters.rest())),
        ),
        None => PageContent::titled("Propose", NavItem::Proposals, propose::kinds()),
    })
}

/// Replaces a system's identifier in the title with its display name. Links that prefill a form use the identifier.
fn with_plain_title(source: &PageSource<'_>, form: ProposalForm) -> ProposalForm {
    let title = form.title();
    match words::title(&source.names, form.subject(), title).parse::<Title>() {
        Ok(plain) if plain.as_str() != title => form.with_title(plain),
        _ => form,
    }
}

fn grant_has_ended() -> HttpError {
    HttpError::not_found("grant.unknown", "this approval has ended or was replaced")
}

/// The form with a system's approved facts.
fn change_facts(source: &PageSource<'_>, grant: GrantId) -> Content {
    let state = &source.state;
    let form = ProposalForm::change_facts(state, grant).filter(|_| state.grants.stands(grant));
    let form = form.ok_or_else(grant_has_ended)?;

    let name = shortened(&source.names.grant(grant), 50);
    Ok(desk(
        source,
        &form.with_title(format!("Change the facts of {name}")),
    ))
}

/// The three ways to end a review, or the form for one of them.
fn review(source: &PageSource<'_>, id: GrantId, conclusion: Option<Conclusion>) -> Content {
    let state = &source.state;
    if let Some(conclusion) = conclusion {
        let form = conclusion
            .form(state, &source.names, id, state.at)
            .ok_or_else(grant_has_ended)?;
        return Ok(PageContent {
            title: form.title().to_owned(),
            ..desk(source, &form)
        });
    }

    let reviewed = source.names.use_of_grant(id).ok_or_else(grant_has_ended)?;
    let id = current_approval(state, &reviewed, id, state.at).ok_or_else(grant_has_ended)?;
    let body = review::page(state, &reviewed, id);
    let title = format!("Review of {}", source.names.grant(id));
    Ok(PageContent::titled(title, NavItem::Proposals, body))
}

pub(super) fn desk(source: &PageSource<'_>, form: &ProposalForm) -> PageContent {
    let mut removed = None;
    let plan = |draft: &ProposalDraft| {
        if let Action::RemoveNode { node } = draft.action {
            removed = Some(node);
        }
        source.plan_draft(draft)
    };
    let mut desk = ProposalDesk::planned(
        &source.state,
        &source.names,
        form,
        source.signing(),
        plan,
        &source.visible_work(),
    );
    if let Some(member) = removed {
        desk.warn(&departures::warnings(source, member));
    }
    PageContent::titled(form.heading(), NavItem::Proposals, propose::page(&desk))
}

/// Has the server sign the previewed form.
pub(super) async fn sign(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let approves = parameters.flag("approve");
    let form = ProposalForm::from_pairs(parameters.require("kind")?, parameters.rest());

    let view = asker.service.view().await?;
    let drafts = form.drafts_at(&view.state, asker.service.ledger.now());
    let drafts = drafts.map_err(|problem| HttpError::bad_request(codes::REQUEST_QUERY, problem))?;

    let mut paths = Vec::new();
    for draft in drafts {
        paths.push(open(&asker, draft, approves).await?);
    }
    Ok(login::see(match &paths[..] {
        [only] => only,
        _ => "/proposals",
    }))
}

/// Has the server repeat a proposal that can't pass because more members were admitted after it opened.
pub(super) async fn sign_again(
    asker: Asker,
    Path(id): Path<String>,
) -> Result<Response, HttpError> {
    let view = asker.service.view().await?;
    let draft = again(find_proposal(
        &SettledState::new(&view.state, view.time()),
        &id,
    )?);
    Ok(login::see(&open(&asker, draft, true).await?))
}

/// Opens a proposal for the server's member, and returns the path of its page.
pub(super) async fn open(
    asker: &Asker,
    draft: ProposalDraft,
    approves: bool,
) -> Result<String, HttpError> {
    let intent = match approves {
        true => Intent::propose_and_approve(draft, Default::default()),
        false => Intent::propose(draft),
    };
    let intent = super::planning::confirmed(intent);
    Ok(submit::sign(asker, intent).await?.path())
}
