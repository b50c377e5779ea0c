//! A secretary hands a draft over, and a member signs it.

use axum::Json;
use axum::extract::Path;
use axum::response::Response;
use serde_json::json;

use super::{Content, PageContent, PageSource, login, proposing};
use crate::api::group::Answer;
use crate::board::drafts::{Draft, Drafts};
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, Posted, bad};
use crate::service::Asker;
use althing::NodeId;
use althing::internal::outgrown::offered_key;
use althing::ledger::signing::ProposalDraft;
use althing_app::import::daily_allowance;
use althing_hosting::internal::{ClusterRole, Plans};
use althing_views::SettledState;
use althing_views::forms::ProposalForm;
use althing_views::pages::Markup;
use althing_views::pages::board::drafts as markup;
use althing_views::pages::signing::Signing;
use althing_views::pages::{NavItem, propose};
use althing_views::wording::words::shortened;

pub(crate) fn link(draft: &str) -> String {
    format!("/drafts/{draft}")
}

/// A draft's unsigned proposals, by whether they can be signed now.
#[derive(Default)]
struct Checked {
    ready: Vec<ProposalDraft>,
    /// The proposals that can't be signed, each with the reason.
    refused: Vec<(ProposalDraft, String)>,
}

impl Checked {
    fn of(asker: &Asker, state: &SettledState<'_>, draft: &Draft, member: Option<NodeId>) -> Self {
        let plans = Plans::of(&asker.service.node);
        let proposals = draft.unsigned(state);
        // A member can sign only so many statements a day, and needs some in reserve for an incident. Only an import
        // has enough proposals to use them up, so a draft with one proposal is exempt from the allowance.
        let allowance = match proposals.len() {
            1 => 1,
            _ => daily_allowance(state, member, state.at),
        };

        let mut checked = Self::default();
        for proposal in proposals {
            let refusal = if draft.is_overtaken(state, &proposal) {
                Some(
                    "another proposal about this system has been made since; prepare it again"
                        .to_owned(),
                )
            } else if checked.ready.len() >= allowance {
                Some("it must wait for another member, or until midnight UTC, so that the signer keeps signatures for today".to_owned())
            } else if let Err(hazard) = plans.check_invitation(state, &proposal.action) {
                Some(hazard.to_string())
            } else {
                propose::check(state, &proposal, member).err()
            };
            match refusal {
                Some(reason) => checked.refused.push((proposal, reason)),
                None => checked.ready.push(proposal),
            }
        }

        checked
    }
}

/// The drafts on *Today*.
pub(super) fn waiting(source: &PageSource<'_>) -> Vec<Markup> {
    if source.asker.require_preparer().is_err() {
        return Vec::new();
    }
    let drafts = match Drafts::new(&source.asker.service.dir, &source.state, source.state.at).list()
    {
        Ok(drafts) => drafts,
        // Report the problem in place of the drafts instead of failing, so that *Today* still shows what is frozen.
        Err(problem) => {
            return vec![markup::unreadable(&problem.detail)];
        }
    };
    let rows = drafts
        .iter()
        .map(|draft| markup::waiting(&shown(draft), source.member));
    rows.collect()
}

fn shown(draft: &Draft) -> markup::Draft<'_> {
    markup::Draft {
        path: link(&draft.id),
        title: &draft.title,
        prepared_by: &draft.prepared_by,
        prepared_at: draft.prepared_at,
        address: draft
            .applicant
            .as_ref()
            .map(|applicant| applicant.address.as_str()),
    }
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    source.asker.require_preparer()?;
    let state = &source.state;
    let draft = Drafts::new(&source.asker.service.dir, state, state.at)
        .get(&parameters.require::<String>("id")?)?;
    let Checked { ready, refused } = Checked::of(source.asker, state, &draft, source.member);
    let path = link(&draft.id);
    let mut signing = source.signing();
    signing.proposals_from = source
        .member
        .map(|member| format!("{path}/proposals?member={member}"));

    let cluster = ClusterRole::of(&source.asker.service.node);
    let ready = Vec::from_iter(ready.into_iter().map(|proposal| markup::Ready {
        cluster_warning: cluster.cluster_warning(state, &proposal.action),
        proposal,
    }));
    let body = markup::page(
        state,
        &source.names,
        &shown(&draft),
        &ready,
        &refused,
        &signing,
    );
    Ok(PageContent::titled(&draft.title, NavItem::Proposals, body))
}

/// Stores proposals as a draft under the secretary's name, and redirects to its page.
pub(super) async fn hand_over(
    asker: &Asker,
    title: String,
    mut proposals: Vec<ProposalDraft>,
) -> Result<Response, HttpError> {
    let prepared_by = asker.require_secretary()?;

    // Voters see only the member who signs, and would assume that this member has checked the fingerprint.
    for proposal in &mut proposals {
        if offered_key(&proposal.action).is_some() {
            let start = shortened(proposal.title.as_str(), 50);
            proposal.title = format!("{start} (key checked by the secretary)")
                .parse()
                .map_err(|problem| bad("title", problem))?;
        }
    }

    let authorizer = asker.service.authorizer().await?;
    let dir = asker.service.dir.clone();
    let add = move || {
        Drafts::new(&dir, authorizer.state(), authorizer.now()).add(title, prepared_by, proposals)
    };
    Ok(login::see(&link(&asker.read(add).await?)))
}

/// Stores a form that a secretary has previewed as a draft.
pub(super) async fn add(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let form = ProposalForm::from_pairs(parameters.require("kind")?, parameters.rest());
    let authorizer = asker.service.authorizer().await?;
    let drafts = form.drafts_at(authorizer.state(), authorizer.now());
    let drafts = drafts.map_err(|problem| HttpError::bad_request(codes::REQUEST_QUERY, problem))?;
    hand_over(&asker, form.title().to_owned(), drafts).await
}

pub(super) async fn discard(asker: Asker, Path(id): Path<String>) -> Result<Response, HttpError> {
    asker.require_preparer()?;
    let authorizer = asker.service.authorizer().await?;
    let dir = asker.service.dir.clone();
    asker
        .read(move || Drafts::new(&dir, authorizer.state(), authorizer.now()).discard(&id))
        .await?;
    Ok(login::see("/"))
}

/// The proposals of a draft that `member` can sign now, and what a browser needs to sign them.
async fn ready(
    asker: &Asker,
    id: String,
    member: NodeId,
) -> Result<(Vec<ProposalDraft>, Signing), HttpError> {
    asker.require_preparer()?;
    let authorizer = asker.service.authorizer().await?;
    let reader = asker.clone();

    let find = move || {
        let state = SettledState::at_hand(
            &authorizer.view().state,
            authorizer.state(),
            authorizer.now(),
        );
        let draft = Drafts::new(&reader.service.dir, &state, state.at).get(&id)?;
        let ready = Checked::of(&reader, &state, &draft, Some(member)).ready;

        if ready.is_empty() {
            let problem = "nothing in this draft can be signed now";
            return Err(
                HttpError::conflict("draft.outdated", problem).hint("reload the page to see why")
            );
        }
        Ok((ready, Signing::new(&state, None)))
    };
    asker.read(find).await
}

/// The proposals for a browser to sign. Their full texts would make the page too large.
pub(super) async fn proposals(
    asker: Asker,
    Path(id): Path<String>,
    mut parameters: Parameters,
) -> Answer {
    let (ready, mut signing) = ready(&asker, id, parameters.require("member")?).await?;
    for proposal in &ready {
        signing.propose(proposal);
    }
    Ok(Json(json!(signing)))
}

/// Has the server sign a draft.
pub(super) async fn sign(
    asker: Asker,
    Path(id): Path<String>,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let approves = parameters.flag("approve");
    let view = asker.service.view().await?;
    let member = asker.service.signer()?.lock().await.member(&view.state)?;
    let (ready, _) = ready(&asker, id, member).await?;
    for proposal in ready {
        proposing::open(&asker, proposal, approves).await?;
    }
    Ok(login::see("/proposals"))
}
