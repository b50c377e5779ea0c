//! The pages of a group that does not exist yet. Each founder's link is their only credential.

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Path, State};
use axum::response::Response;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use tokio::task::block_in_place;

use super::{Board, bare, for_people, key_login, with_assets};
use crate::api::group::Answer;
use crate::auth::passkeys::{Assertion, Credential, Passkeys};
use crate::board::founding::{FoundingDesk, Seat};
use crate::error::HttpError;
use crate::http::methods::{get, post};
use althing::ledger::clock::system_time;
use althing::values::key::Signature;
use althing::{Digest, PublicKey};
use althing_app::invitations::{InvitationError, spoken};
use althing_views::pages::board::founders as markup;

type Desk = State<Arc<FoundingDesk>>;

pub(crate) fn router(desk: &Arc<FoundingDesk>) -> Router {
    let pages = Router::new()
        .route("/join/{secret}", get(page).merge(post(accept)))
        .route("/join/{secret}/passkey", post(register))
        .route("/join/{secret}/signature", post(sign))
        .route("/login/challenge", post(challenge))
        .route("/login/passkey", post(unlock))
        .fallback(async || {
            HttpError::busy("founding.unsigned", "this group is still being founded")
                .hint("founders: open your invitation link")
        })
        .layer(DefaultBodyLimit::max(16 << 10));
    with_assets(for_people(pages, Board::BeingFounded)).with_state(Arc::clone(desk))
}

async fn page(State(desk): Desk, Path(secret): Path<String>) -> Result<Response, HttpError> {
    let group = block_in_place(|| desk.group())?;
    let seat = &group.seats[group.seat(&secret, system_time())?];
    let statement = group.statement();
    let founding = markup::FoundingPage {
        name: group.name.as_str(),
        seats: group.seats.iter().map(founder).collect(),
        statement: statement
            .as_ref()
            .map(|statement| markup::FoundingStatement {
                text: statement.as_str(),
                code: spoken(&Digest::of(statement.as_str().as_bytes())),
            }),
    };

    let body = markup::page(&founding, &founder(seat), &secret);
    Ok(bare(&format!("Found {}", group.name), &body))
}

fn founder(seat: &Seat) -> markup::FounderRow<'_> {
    markup::FounderRow {
        name: seat.name.as_str(),
        display_name: seat.display_name.as_ref().map(|name| name.as_str()),
        key: seat.key.as_ref().map(PublicKey::fingerprint),
        has_signed: seat.signature.is_some(),
    }
}

#[derive(Deserialize)]
struct OfferedKey {
    voting_key: PublicKey,
}

async fn accept(
    State(desk): Desk,
    Path(secret): Path<String>,
    Json(offered): Json<OfferedKey>,
) -> Answer {
    block_in_place(|| {
        desk.change(|group| group.accept(group.seat(&secret, system_time())?, offered.voting_key))
    })?;
    Ok(Json(json!({})))
}

async fn sign(
    State(desk): Desk,
    Path(secret): Path<String>,
    Json(signature): Json<Signature>,
) -> Answer {
    block_in_place(|| {
        desk.change(|group| group.sign(group.seat(&secret, system_time())?, signature))
    })?;
    Ok(Json(json!({})))
}

async fn register(
    State(desk): Desk,
    Path(secret): Path<String>,
    Json(credential): Json<Credential>,
) -> Answer {
    let group = block_in_place(|| desk.group())?;
    if group.seats[group.seat(&secret, system_time())?]
        .key
        .is_some()
    {
        return Err(InvitationError::Used.into());
    }
    block_in_place(|| Passkeys::at(&desk.dir).register(Digest::of(secret.as_bytes()), credential))?;
    Ok(Json(json!({})))
}

async fn challenge(State(desk): Desk) -> Answer {
    let salt = block_in_place(|| desk.group())?.nonce;
    Ok(Json(
        json!({"salt": salt, "challenge": desk.cookies.challenge()}),
    ))
}

async fn unlock(State(desk): Desk, Json(assertion): Json<Assertion>) -> Answer {
    key_login::release(&desk.dir, &desk.url, &desk.cookies, &assertion)
}
