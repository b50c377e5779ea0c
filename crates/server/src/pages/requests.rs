//! Teams' requests for approval. The board gives each team a link, which is the only credential for that request's
//! page.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use tokio::sync::Mutex;
use tokio::task::block_in_place;

use super::content::{ROWS, part};
use super::forms::Reply;
use super::{Content, PageContent, PageSource, bare, drafts, login};
use crate::MailAddress;
use crate::board::drafts::Drafts;
use crate::board::drafts::requests::Request;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::whole_body;
use crate::http::parameters::{Parameters, bad};
use crate::service::{Asker, Service};
use althing::values::label::Name;
use althing_app::invitations::Invitations;
use althing_views::SettledState;
use althing_views::forms::FormProblem;
use althing_views::forms::request::RequestForm;
use althing_views::pages::board::requests::{self as markup, ListedRequest, RequestProgress};
use althing_views::pages::{LinkStyle, NavItem, links};
use althing_views::wording::names::Names;
use althing_views::wording::owners::Ownership;

/// Enough for every field at its maximum length in any alphabet, after percent-encoding.
const MAX_BODY: usize = 64 << 10;

/// Requests without a login are served one at a time, so that they can't use up the threads that a freeze or revocation
/// needs.
static STRANGERS: Mutex<()> = Mutex::const_new(());

fn link(secret: &str) -> String {
    format!("/request/{secret}")
}

fn progress<'a>(
    state: &'a SettledState<'a>,
    names: &'a Names<'a>,
    request: &Request,
) -> RequestProgress<'a> {
    match request.vote(state) {
        Some(vote) => RequestProgress::Signed(Box::new(Ownership::of(state, names, vote))),
        None if request.draft.is_some() => match request.early_end(state) {
            Some(early) => RequestProgress::Outdated(early),
            None => RequestProgress::Submitted,
        },
        None if request.was_submitted() => RequestProgress::Discarded,
        None => RequestProgress::Blank,
    }
}

pub(super) fn list(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    source.asker.require_preparer()?;
    listed(source, parameters.take("from")?.unwrap_or(0))
}

pub(super) fn invite(
    source: &PageSource<'_>,
    parameters: &mut Parameters,
) -> Result<Reply, HttpError> {
    source.asker.require_preparer()?;
    let drafts = Drafts::new(&source.asker.service.dir, &source.state, source.state.at);
    let secret = if let Some(grant) = parameters.take("grant")? {
        let form = RequestForm::for_use(&source.state, grant);
        let form = form.ok_or_else(|| bad("grant", "there is no such approval"))?;
        drafts.invite(format!("The team of {}", source.names.grant(grant)), form)?
    } else {
        let team: String = parameters.require("team")?;
        let team: Name = team
            .trim()
            .parse()
            .map_err(|problem| bad("team", problem))?;
        drafts.invite(team.to_string(), RequestForm::default())?
    };
    Ok(Reply::Changed {
        path: "/requests",
        result: markup::new_link(&link(&secret)),
    })
}

fn listed(source: &PageSource<'_>, from: usize) -> Content {
    let state = &source.state;
    let all = Drafts::new(&source.asker.service.dir, state, state.at).requests()?;
    let shown =
        Vec::from_iter(
            all.iter()
                .rev()
                .skip(from)
                .take(ROWS)
                .map(|request| ListedRequest {
                    id: &request.id,
                    team: &request.team,
                    address: request.form.address(),
                    progress: progress(state, &source.names, request),
                    path: match request.deciding_vote(state, &source.names) {
                        Some(vote) => Some(LinkStyle::Paths.proposal(vote.id)),
                        None => request.draft.as_ref().map(|draft| drafts::link(&draft.id)),
                    },
                    has_link: request.link.is_some(),
                }),
        );

    let page = part(&shown, (from, all.len()), |from| {
        links::query("/requests", [("from", from)])
    });
    Ok(PageContent::titled(
        "Requests from teams",
        NavItem::Proposals,
        markup::list(&page),
    ))
}

pub(super) async fn revoke(asker: Asker, Path(id): Path<String>) -> Result<Response, HttpError> {
    change(&asker, |drafts| drafts.revoke_link(&id)).await
}

pub(super) async fn forget(asker: Asker, Path(id): Path<String>) -> Result<Response, HttpError> {
    change(&asker, |drafts| drafts.forget(&id)).await
}

async fn change(
    asker: &Asker,
    change: impl FnOnce(&Drafts<'_>) -> Result<(), HttpError>,
) -> Result<Response, HttpError> {
    asker.require_preparer()?;
    let authorizer = asker.service.authorizer().await?;
    block_in_place(|| {
        change(&Drafts::new(
            &asker.service.dir,
            authorizer.state(),
            authorizer.now(),
        ))
    })?;
    Ok(login::see("/requests"))
}

/// Looks up the request that a link's `secret` belongs to, and runs `work` on it.
async fn with_request<T>(
    service: &Service,
    secret: &str,
    work: impl FnOnce(&SettledState<'_>, Request) -> Result<T, HttpError>,
) -> Result<T, HttpError> {
    let _turn = STRANGERS.lock().await;
    let authorizer = service.authorizer().await?;
    block_in_place(|| {
        let state = SettledState::of(&authorizer);
        work(
            &state,
            Drafts::new(&service.dir, &state, state.at).request(secret)?,
        )
    })
}

fn shown(
    service: &Service,
    state: &SettledState<'_>,
    request: &Request,
    problem: Option<&FormProblem>,
) -> Response {
    let names = Invitations::new(&service.dir, state, state.at)
        .names()
        .for_people();
    let progress = progress(state, &names, request);
    let approval = request
        .form
        .approval(state, state.at)
        .and_then(|id| state.proposals.get(id));
    let version = approval.and_then(|vote| Ownership::of(state, &names, vote).requested_version());
    let body = markup::page(
        &progress,
        &request.form,
        version.as_deref(),
        request.can_be_corrected(state),
        problem,
    );
    bare(&format!("Your request to {}", state.name), &body)
}

pub(super) async fn page(
    State(service): State<Arc<Service>>,
    Path(secret): Path<String>,
) -> Result<Response, HttpError> {
    with_request(&service, &secret, |state, request| {
        Ok(shown(&service, state, &request, None))
    })
    .await
}

pub(super) async fn submit(
    State(service): State<Arc<Service>>,
    Path(secret): Path<String>,
    body: Body,
) -> Result<Response, HttpError> {
    let bytes = whole_body(body, MAX_BODY).await;
    let bytes = bytes.map_err(|error| match error.code {
        codes::BODY_TOO_LONG => {
            HttpError::new(error.status, error.code, "a request can be up to 64 KiB")
                .hint("shorten it, and link to long documents")
        }
        _ => error,
    })?;
    let mut form = RequestForm::from_pairs(form_urlencoded::parse(&bytes).into_owned());

    with_request(&service, &secret, |state, mut request| {
        form.keep_fixed(&request.form);
        let proposal = form
            .draft(state.at)
            .and_then(|_| form.draft_at(state, state.at));
        let problem = match (proposal, form.address().parse::<MailAddress>()) {
            (Ok(proposal), Ok(_)) => {
                Drafts::new(&service.dir, state, state.at).submit(&secret, form, proposal)?;
                return Ok(login::see(&link(&secret)));
            }
            (Err(problem), _) => problem,
            (_, Err(problem)) => RequestForm::address_problem(problem),
        };
        request.form = form;
        Ok(shown(&service, state, &request, Some(&problem)))
    })
    .await
}
