//! Logging in by signing a challenge with a voting key, and unlocking passkeys.

use std::path::Path;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::json;
use tokio::task::block_in_place;

use super::LoginCookies;
use crate::PublicUrl;
use crate::api::group::Answer;
use crate::auth::access::KeySession;
use crate::auth::passkeys::{Assertion, Passkeys, SALT_PREFIX};
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::RequestBody;
use crate::service::{Asker, Service};
use althing::chain::line::Line;
use althing::ledger::clock::system_time;
use althing::values::key::Signature;
use althing::values::time::Seconds;
use althing::{Entry, Event, MlDsaVerifier, NodeId, PublicKey, SignatureVerifier as _};
use althing_app::invitations::{Invitation, Invitations};

pub(super) const CHALLENGE_PREFIX: &str = "challenge-";

fn stale() -> HttpError {
    let message = "this login attempt is invalid or has expired: try again";
    HttpError::new(StatusCode::UNAUTHORIZED, "session.challenge", message)
}

impl LoginCookies {
    pub(super) fn challenge(&self) -> String {
        let id = format!("{CHALLENGE_PREFIX}{}", uuid::Uuid::new_v4().simple());
        self.sign(&id, system_time().saturating_add(Seconds::FIVE_MINUTES))
    }

    /// Marks a challenge as used. Call this after every other check, so that unauthenticated clients can't fill the set
    /// of used challenges.
    fn redeem(&self, challenge: &str) -> Result<(), HttpError> {
        let now = system_time();
        let (id, end) = self
            .open(challenge, now)
            .filter(|(id, _)| id.starts_with(CHALLENGE_PREFIX))
            .ok_or_else(stale)?;
        self.spent
            .spend(id, end, now)
            .then_some(())
            .ok_or_else(stale)
    }
}

/// Issues a login challenge. The response needs no login: every checkpoint starts with the ledger's id, and the passkey
/// salt is not a secret.
pub(super) async fn challenge(State(service): State<Arc<Service>>) -> Answer {
    let ledger = service.view().await?.state.ledger;

    let salt = match service.cookies.passkey_salt.get() {
        Some(salt) => salt,
        None => {
            let salt =
                block_in_place(|| founders_salt(&service))?.unwrap_or_else(|| ledger.to_string());
            service.cookies.passkey_salt.get_or_init(|| salt)
        }
    };

    let (challenge, now) = (service.cookies.challenge(), system_time());
    Ok(Json(
        json!({"ledger": ledger, "salt": salt, "challenge": challenge, "now": now}),
    ))
}

fn founders_salt(service: &Service) -> Result<Option<String>, HttpError> {
    let raw = service
        .files
        .range(1, 1)?
        .next()
        .transpose()?
        .unwrap_or_default();

    let entry = Line::decode(&raw)
        .ok()
        .and_then(|line| Entry::read(&line).ok());
    let Some(Event::LedgerCreated(genesis)) = entry.map(|entry| entry.event) else {
        return Err(HttpError::internal(
            "ledger.damaged",
            "the first entry can't be read",
        ));
    };

    Ok(Some(genesis.statement.content().nonce.to_string())
        .filter(|nonce| nonce.starts_with(SALT_PREFIX)))
}

/// Verifies a passkey's assertion, and returns the secret that the server stores for that passkey. The member's voting
/// key is derived from both the passkey and this secret.
pub(super) fn release(
    dir: &Path,
    url: &PublicUrl,
    cookies: &LoginCookies,
    assertion: &Assertion,
) -> Answer {
    let (challenge, secret) = block_in_place(|| Passkeys::at(dir).unlock(assertion, url))?;
    cookies.redeem(&challenge)?;
    Ok(Json(json!({"secret": *secret})))
}

pub(super) async fn unlock(
    State(service): State<Arc<Service>>,
    Json(assertion): Json<Assertion>,
) -> Answer {
    release(&service.dir, &service.url, &service.cookies, &assertion)
}

/// The member who has logged in with their own key.
pub(super) fn member(asker: &Asker) -> Result<NodeId, HttpError> {
    let message = "This page is for voting members. Log in with your passkey or key file.";
    asker
        .client
        .person
        .member
        .ok_or_else(|| HttpError::new(StatusCode::UNAUTHORIZED, "access.member", message))
}

/// Registers the passkey that a member is about to switch to.
pub(super) async fn register(asker: Asker, body: RequestBody) -> Answer {
    let (node, view) = (member(&asker)?, asker.service.view().await?);
    let key = view
        .state
        .members
        .present(node)
        .and_then(|member| member.voting_key())
        .ok_or_else(stale)?;

    block_in_place(|| Passkeys::at(&asker.service.dir).register(key.fingerprint(), body.parse()?))?;
    Ok(Json(json!({})))
}

#[derive(Deserialize)]
pub(super) struct KeyLogin {
    challenge: String,
    key: PublicKey,
    signature: Signature,
}

/// Logs in with a signed challenge. Invitees can log in too, but until they are admitted, their cookie gives access
/// only to their invitation.
pub(super) async fn enter(
    State(service): State<Arc<Service>>,
    headers: HeaderMap,
    Json(login): Json<KeyLogin>,
) -> Result<Response, HttpError> {
    let message = format!("althing/browser-login/v1\n{}", login.challenge);
    if !MlDsaVerifier.verify(&login.key, message.as_bytes(), &login.signature) {
        return Err(stale());
    }

    let (view, key) = (service.view().await?, login.key.fingerprint());
    let state = &view.state;
    let invitations =
        block_in_place(|| Invitations::new(&service.dir, state, system_time()).list())?;
    let invited = invitations
        .iter()
        .find(|invitation| invitation.key() == Some(key));
    let member = state.members.with_key(&login.key).map(|(node, _)| node);
    let is_secretary = invited.is_some_and(Invitation::is_secretary);
    if member.is_none()
        && !is_secretary
        && invited.is_none_or(|invitation| invitation.is_admitted(state))
    {
        return Err(HttpError::new(
            StatusCode::UNAUTHORIZED,
            codes::SESSION_NO_MEMBER,
            "this key belongs to no current member",
        ));
    }

    service.cookies.redeem(&login.challenge)?;

    let was_invited = member.is_some_and(|node| {
        invitations
            .iter()
            .any(|invitation| invitation.brought(node, state))
    });
    let own_member = block_in_place(|| service.node.own_member(state));
    let runs_server = member.is_some() && [own_member, service.signs_for(state)].contains(&member);
    let session = KeySession {
        key,
        is_local: invited.is_some() || was_invited || runs_server,
    };
    service.cookies.end_login(&headers);
    let cookie = [(header::SET_COOKIE, service.cookies.log_in(&session.id()))];
    Ok((
        cookie,
        Json(json!({"member": member, "is_secretary": is_secretary})),
    )
        .into_response())
}
