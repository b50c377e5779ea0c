//! Drafting, previewing and opening a proposal.

use axum::Json;
use axum::response::Response;

use super::{Content, PageContent, PageSource, login};
use crate::error::HttpError;
use crate::parameters::{Parameters, Posted};
use crate::service::Asker;
use crate::submit::{self, VoteRequest};
use althing::ledger::signing::ProposalDraft;
use althing_views::forms::{ProposalForm, invitation};
use althing_views::pages::NavItem;
use althing_views::pages::propose::{self, ProposalDesk};

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    Ok(match parameters.take("kind")? {
        Some(kind) => desk(source, &ProposalForm::from_pairs(kind, parameters.rest())),
        None => PageContent::titled("Propose", NavItem::Proposals, propose::kinds()),
    })
}

pub(super) fn desk(source: &PageSource<'_>, form: &ProposalForm) -> PageContent {
    let body = propose::page(&ProposalDesk::of(&source.state, form, source.signer));
    PageContent::titled(invitation(form.kind), NavItem::Proposals, body)
}

/// Has the server sign the previewed form.
pub(super) async fn sign(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let approval = parameters.flag("approve").then(VoteRequest::approval);
    let form = ProposalForm::from_pairs(parameters.require("kind")?, parameters.rest());
    let draft = form.draft_in(&asker.service.view().await?.state);
    let draft = draft.map_err(|problem| HttpError::bad_request("request.query", problem))?;
    Ok(login::see(&open(&asker, draft, approval).await?))
}

/// Opens a proposal for the server's member, and returns the path of its page.
pub(super) async fn open(
    asker: &Asker,
    draft: ProposalDraft,
    vote: Option<VoteRequest>,
) -> Result<String, HttpError> {
    let Json(opened) = submit::open(asker, draft, vote.clone()).await?;
    let id = opened["proposals"][0]["proposal_id"]
        .as_str()
        .unwrap_or_default();
    // The proposal may have been open already, without this vote.
    if let Some(vote) = vote {
        submit::cast(asker, id, vote).await.map(drop)?;
    }
    Ok(format!("/proposals/{id}"))
}
