//! The invitee's side of an invitation. The link is the only credential.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use maud::{Markup, html};
use serde_json::json;
use tokio::task::block_in_place;

use super::{bare, login};
use crate::access::KeySession;
use crate::error::HttpError;
use crate::group::Answer;
use crate::invitations::{Invitation, InvitationError, Invitations};
use crate::service::Service;
use althing::rules::statements::MemberKeys;
use althing::{Digest, LedgerId};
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
        Some(_) if invitation.is_admitted(state) => return Ok(login::see("/review")),
        Some((key, fingerprint))
            if KeySession::read(&service, &headers).is_some_and(|session| session.key == key) =>
        {
            html! {
                div.card.slim #awaiting-admission {
                    h3 { "Read this to the person who invited you" }
                    p.fingerprint { (fingerprint) }
                    p { "Do that by phone or in person, so that they know this key is yours. The group then votes on it, and this page continues by itself. You can also come back to this link later." }
                }
                (recovery(state.ledger, invitation.name.as_str(), key))
            }
        }
        // Showing the fingerprint here would have the real invitee vouch for whoever came first.
        Some(_) => html! {
            p.notice.open.slim { "This invitation has already been used. If that was you, log in. If not, tell the person who invited you." }
            (pages::login(None, &format!("/join/{secret}")))
        },
    };
    Ok(bare(&format!("Join {}", state.name), &body))
}

fn offer(invitation: &Invitation, state: &althing::State, secret: &str) -> Markup {
    html! {
        div.card.slim.account data-ledger=(state.ledger) data-group=(state.name) data-name=(invitation.name)
            data-node=[invitation.replaces] data-secret=(secret) {
            p.lead { "You are invited to vote as " strong { (invitation.name) } "." }
            p { "A passkey logs you in and signs your votes. You confirm it the way you unlock your device." }
            p.without-script { "This needs JavaScript." }
            p { button #join-passkey type="button" { "Create my passkey" } }
            div role="alert" {}
            p.quiet { "Your voting key is made on this device and is never sent. You do trust this server to deliver an honest page: a dishonest one could take the key." }
            details.more {
                summary { "Use a key file instead" }
                p { "Anyone who has the file can vote as you, so keep it private." }
                p { button.second #join-download type="button" { "Save a new key file" } }
                label.field { "Then choose the saved file" input #join-file type="file"; }
            }
        }
    }
}

pub(super) fn recovery(ledger: LedgerId, name: &str, key: Digest) -> Markup {
    html! {
        div.card.slim.account data-ledger=(ledger) data-name=(name) data-fingerprint=(key) {
            h3 { "If you use a passkey, save a recovery key" }
            p { "A passkey works only at this web address. The file also works at another address, in any browser and on the command line. Anyone who has it can vote as you." }
            p { button.second #save-recovery type="button" { "Save recovery key file" } }
            div role="alert" {}
        }
    }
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
