//! Logging in by signing a challenge with a voting key.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::json;
use tokio::task::block_in_place;

use crate::access::KeySession;
use crate::error::HttpError;
use crate::group::Answer;
use crate::invitations::Invitations;
use crate::service::Service;
use althing::ledger::clock::system_time;
use althing::values::key::Signature;
use althing::values::time::Seconds;
use althing::{MlDsaVerifier, PublicKey, SignatureVerifier as _, Timestamp};

const PREFIX: &str = "challenge-";

/// Challenges that were answered and have not expired. Unanswered ones take no memory.
#[derive(Default)]
pub(super) struct UsedChallenges(Mutex<BTreeSet<(Timestamp, String)>>);

impl UsedChallenges {
    fn is_first_use(&self, id: String, end: Timestamp, now: Timestamp) -> bool {
        let mut used = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *used = used.split_off(&(now, String::new()));
        used.insert((end, id))
    }
}

/// The ledger's id salts the passkey. It is public: every checkpoint starts with it.
pub(super) async fn challenge(State(service): State<Arc<Service>>) -> Answer {
    let id = format!("{PREFIX}{}", uuid::Uuid::new_v4().simple());
    let challenge = service
        .cookies
        .sign(&id, system_time().saturating_add(Seconds::FIVE_MINUTES));
    Ok(Json(
        json!({"ledger": service.view().await?.state.ledger, "challenge": challenge}),
    ))
}

#[derive(Deserialize)]
pub(super) struct KeyLogin {
    challenge: String,
    key: PublicKey,
    signature: Signature,
}

/// Invitees can log in too. Their cookie opens nothing but their invitation until they are admitted.
pub(super) async fn enter(
    State(service): State<Arc<Service>>,
    Json(login): Json<KeyLogin>,
) -> Result<Response, HttpError> {
    let refuse = |code, message| HttpError::new(StatusCode::UNAUTHORIZED, code, message);
    let stale = || {
        refuse(
            "session.challenge",
            "this login attempt is invalid or has expired: try again",
        )
    };
    let now = system_time();
    let opened = service.cookies.open(&login.challenge, now);
    let (id, end) = opened
        .filter(|(id, _)| id.starts_with(PREFIX))
        .ok_or_else(stale)?;
    let message = format!("althing/browser-login/v1\n{}", login.challenge);
    if !MlDsaVerifier.verify(&login.key, message.as_bytes(), &login.signature) {
        return Err(stale());
    }

    let (view, key) = (service.view().await?, login.key.fingerprint());
    let state = &view.state;
    let invitations = block_in_place(|| Invitations::new(&service.dir, state, now).list())?;
    let invited = invitations
        .iter()
        .find(|invitation| invitation.key() == Some(key));
    let member = state.members.with_key(&login.key).map(|(node, _)| node);
    if member.is_none() && invited.is_none_or(|invitation| invitation.is_admitted(state)) {
        return Err(refuse(
            "session.no-member",
            "this key belongs to no current member",
        ));
    }
    if !service.cookies.used_challenges.is_first_use(id, end, now) {
        return Err(stale());
    }
    let session = KeySession {
        key,
        is_local: invited.is_some() || member == service.signs_for(state),
    };
    let cookie = [(header::SET_COOKIE, service.cookies.log_in(&session.id()))];
    Ok((cookie, Json(json!({"member": member}))).into_response())
}
