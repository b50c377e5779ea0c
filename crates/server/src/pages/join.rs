//! The invitee's side of an invitation. The link is the only credential.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde_json::json;
use tokio::task::block_in_place;

use super::{bare, login};
use crate::api::group::Answer;
use crate::auth::access::KeySession;
use crate::auth::passkeys::{Credential, Passkeys};
use crate::error::HttpError;
use crate::service::Service;
use althing::rules::statements::MemberKeys;
use althing_app::invitations::{InvitationError, Invitations};
use althing_views::SettledState;
use althing_views::pages::board::join as markup;

impl From<InvitationError> for HttpError {
    fn from(error: InvitationError) -> Self {
        let status = match error {
            InvitationError::Io(_) => StatusCode::INTERNAL_SERVER_ERROR,
            InvitationError::Unknown => StatusCode::NOT_FOUND,
            _ => StatusCode::CONFLICT,
        };
        Self::new(status, error.code(), error)
    }
}

/// Opening the link does not use it up, because mail scanners open links too.
pub(super) async fn page(
    State(service): State<Arc<Service>>,
    Path(secret): Path<String>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let view = service.view().await?;
    let state = &view.state;
    let all = block_in_place(|| Invitations::new(&service.dir, state, view.time()).list())?;
    let invitation = all
        .iter()
        .find(|invitation| invitation.has_secret(&secret))
        .ok_or(InvitationError::Unknown)?;
    let invitee = markup::Invitee {
        name: invitation.name.as_str(),
        shown_name: invitation.shown_name(),
        replaces: invitation.replaces,
        is_secretary: invitation.secretary.is_some(),
    };

    let body = match invitation.key().zip(invitation.fingerprint(state)) {
        None => markup::offer(&invitee, state, &secret),
        Some(_) if invitation.is_secretary() => return Ok(login::see("/")),
        Some(_) if invitation.is_admitted(state) => return Ok(login::see("/review")),
        Some((key, fingerprint))
            if KeySession::read(&service, &headers).is_some_and(|session| session.key == key) =>
        {
            let settled = SettledState::new(state, view.time());
            let vote = invitation.vote(&settled);
            vote.and_then(|vote| markup::not_admitted(&settled, vote, &fingerprint))
                .unwrap_or_else(|| markup::awaiting_admission(&invitee, state, key, &fingerprint))
        }
        // Someone else may have used the link first. If the page showed that person's fingerprint, the real invitee
        // might vouch for it.
        Some(_) => markup::already_used(&secret),
    };
    Ok(bare(&format!("Join {}", state.name), &body))
}

/// Registers a passkey for an invitation that is not used yet.
pub(super) async fn register(
    State(service): State<Arc<Service>>,
    Path(secret): Path<String>,
    Json(credential): Json<Credential>,
) -> Answer {
    let view = service.view().await?;
    let all = block_in_place(|| Invitations::new(&service.dir, &view.state, view.time()).list())?;
    let invitation = all
        .iter()
        .find(|invitation| invitation.has_secret(&secret))
        .ok_or(InvitationError::Unknown)?;
    if invitation.keys.is_some() {
        return Err(InvitationError::Used.into());
    }

    block_in_place(|| Passkeys::at(&service.dir).register(invitation.sha256, credential))?;
    Ok(Json(json!({})))
}

/// Stores the invitee's keys. It starts no session, because a key claim becomes public and so does not prove who sent
/// it.
pub(super) async fn accept(
    State(service): State<Arc<Service>>,
    Path(secret): Path<String>,
    Json(keys): Json<MemberKeys>,
) -> Answer {
    let view = service.view().await?;
    block_in_place(|| {
        Invitations::new(&service.dir, &view.state, view.time()).accept(&secret, keys)
    })?;
    Ok(Json(json!({})))
}
