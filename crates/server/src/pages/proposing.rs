//! Drafting, previewing and opening a proposal.

use axum::Json;
use axum::extract::Path;
use axum::response::Response;

use super::{Content, PageContent, PageSource, login};
use crate::error::HttpError;
use crate::group::find_proposal;
use crate::parameters::{Parameters, Posted};
use crate::service::Asker;
use crate::submit::{self, VoteRequest};
use althing::GrantId;
use althing::ledger::signing::ProposalDraft;
use althing::values::time::Seconds;
use althing_views::SettledState;
use althing_views::board::progress::again;
use althing_views::board::words::shortened;
use althing_views::forms::{ProposalForm, invitation};
use althing_views::pages::NavItem;
use althing_views::pages::propose::{self, ProposalDesk};
use althing_views::uses::date;

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    for (name, is_review) in [("facts", false), ("review", true)] {
        if let Some(grant) = parameters.take(name)? {
            return change_facts(source, grant, is_review);
        }
    }
    Ok(match parameters.take("kind")? {
        Some(kind) => desk(source, &ProposalForm::from_pairs(kind, parameters.rest())),
        None => PageContent::titled("Propose", NavItem::Proposals, propose::kinds()),
    })
}

/// The form with a system's approved facts. A review also moves the review date to a year from now.
fn change_facts(source: &PageSource<'_>, grant: GrantId, is_review: bool) -> Content {
    let state = &source.state;
    let form = ProposalForm::change_facts(state, grant).filter(|_| state.grants.stands(grant));
    let form = form.ok_or_else(|| {
        HttpError::not_found("grant.unknown", "this approval has ended or was replaced")
    })?;
    let name = shortened(&source.names.system(form.value("subject")), 50);
    let (title, form) = match is_review {
        true => (
            format!("Review of {name}"),
            form.and(
                "review_date",
                date(state.at.saturating_add(Seconds::days(365))),
            ),
        ),
        false => (format!("Change the facts of {name}"), form),
    };
    Ok(desk(source, &form.and("title", title)))
}

pub(super) fn desk(source: &PageSource<'_>, form: &ProposalForm) -> PageContent {
    let (state, node) = (&source.state, &source.asker.service.node);
    let warning =
        (form.draft_in(state).ok()).and_then(|draft| node.cluster_warning(state, &draft.action));
    let body = propose::page(&ProposalDesk::of(state, form, source.signer).with_warning(warning));
    let title = if form.value("replaces").is_empty() {
        invitation(form.kind)
    } else {
        "Change an approval"
    };
    PageContent::titled(title, NavItem::Proposals, body)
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

/// Has the server propose an outgrown vote again.
pub(super) async fn sign_again(
    asker: Asker,
    Path(id): Path<String>,
) -> Result<Response, HttpError> {
    let view = asker.service.view().await?;
    let draft = again(find_proposal(
        &SettledState::new(&view.state, view.time()),
        &id,
    )?);
    Ok(login::see(
        &open(&asker, draft, Some(VoteRequest::approval())).await?,
    ))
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
