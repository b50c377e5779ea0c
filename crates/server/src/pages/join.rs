//! The invitee's side of an invitation. The link is the only credential.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use maud::{Markup, html};
use serde_json::json;
use tokio::task::block_in_place;

use super::{account, bare, login};
use crate::api::group::Answer;
use crate::auth::access::KeySession;
use crate::auth::passkeys::{Credential, Passkeys};
use crate::board::invitations::{Invitation, InvitationError, Invitations};
use crate::error::HttpError;
use crate::service::Service;
use althing::rules::statements::MemberKeys;
use althing_views::pages;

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
    let body = match invitation.key().zip(invitation.fingerprint(state)) {
        None => offer(invitation, state, &secret),
        Some(_) if invitation.is_secretary() => return Ok(login::see("/")),
        Some(_) if invitation.is_admitted(state) => return Ok(login::see("/review")),
        Some((key, fingerprint))
            if KeySession::read(&service, &headers).is_some_and(|session| session.key == key) =>
        {
            let reading = html! {
                h3 { "Read this to the person who invited you" }
                p.fingerprint { (fingerprint) }
                p {
                    "Do that by phone or in person, so that they know this key is yours. "
                    @if invitation.secretary.is_some() { "This page then continues by itself." }
                    @else { "The group then votes on it, and this page continues by itself." }
                    " You can also come back to this link later."
                }
            };
            // A secretary who loses a passkey is simply invited again.
            let is_voter = invitation.secretary.is_none();
            let is_irreplaceable =
                is_voter && account::is_irreplaceable(state, invitation.replaces);
            html! {
                div.card.slim.account #awaiting-admission data-waiting="admission" data-name=(invitation.name) data-fingerprint=(key) {
                    // Without the fingerprint, nobody can propose the admission.
                    @if is_irreplaceable { (account::recovery_gate(&reading)) } @else { (reading) }
                    div role="alert" {}
                }
                @if is_voter && !is_irreplaceable { (account::recovery(invitation.name.as_str(), key)) }
            }
        }
        // Showing the fingerprint here would have the real invitee vouch for the person who used the link first.
        Some(_) => html! {
            p.notice.open.slim { "This invitation has already been used. If that was you, log in. If not, tell the person who invited you." }
            (pages::login(None, &format!("/join/{secret}")))
        },
    };
    Ok(bare(&format!("Join {}", state.name), &body))
}

fn offer(invitation: &Invitation, state: &althing::State, secret: &str) -> Markup {
    html! {
        div.card.slim.account data-ledger=(state.ledger) data-group=(state.name) data-name=(invitation.name) data-shown=(invitation.shown_name())
            data-node=[invitation.replaces] data-secret=(secret) {
            @let name = html! { strong { (pages::parts::said(invitation.shown_name())) } };
            @if invitation.secretary.is_some() {
                p.lead { (name) ", you are invited as the secretary. You prepare proposals for the members to sign, and have no vote." }
            } @else { p.lead { "You are invited to vote as " (name) "." } }
            (account::key_choice(invitation.secretary.is_none()))
        }
    }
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

/// This logs nobody in: a claim becomes public, so it does not prove who sent it.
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
