//! The pages of a group that does not exist yet. Each founder's link is their only credential.

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Path, State};
use axum::middleware::from_fn;
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::json;
use tokio::task::block_in_place;

use super::{account, bare, for_people, key_login, with_assets};
use crate::api::group::Answer;
use crate::auth::passkeys::{Assertion, Credential, Passkeys};
use crate::board::founding::{FoundingDesk, PendingGroup, Seat};
use crate::board::invitations::{InvitationError, spoken};
use crate::error::HttpError;
use althing::ledger::clock::system_time;
use althing::values::key::Signature;
use althing::{Digest, PublicKey};
use althing_views::pages::parts;

type Desk = State<Arc<FoundingDesk>>;

pub(crate) fn router(desk: &Arc<FoundingDesk>) -> Router {
    let pages = Router::new()
        .route("/join/{secret}", get(page).post(accept))
        .route("/join/{secret}/passkey", post(register))
        .route("/join/{secret}/signature", post(sign))
        .route("/login/challenge", post(challenge))
        .route("/login/passkey", post(unlock))
        .fallback(async || {
            HttpError::busy("founding.unsigned", "this group is still being founded")
                .hint("founders: open your invitation link")
        })
        .layer(DefaultBodyLimit::max(16 << 10))
        .layer(from_fn(for_people));
    with_assets(pages).with_state(Arc::clone(desk))
}

fn shown(seat: &Seat) -> &str {
    seat.display_name
        .as_ref()
        .map_or(seat.name.as_str(), |name| name.as_str())
}

async fn page(State(desk): Desk, Path(secret): Path<String>) -> Result<Response, HttpError> {
    let group = block_in_place(|| desk.group())?;
    let seat = &group.seats[group.seat(&secret, system_time())?];
    let body = html! {
        div.card.slim.account data-founding data-group=(group.name) data-name=(seat.name) data-shown=[seat.display_name.as_ref()] data-secret=(secret)
            data-fingerprint=[seat.key.as_ref().map(PublicKey::fingerprint)] {
            @if seat.key.is_none() {
                p.lead { "You are invited to found this group, as " strong { (parts::said(shown(seat))) } "." }
                (account::key_choice(true))
            } @else {
                // Showing the code to anyone with the link would have the real founder vouch for the first visitor.
                div.not-mine {
                    p.notice.open { "This invitation has already been used. If that was not you, tell the other founders not to sign." }
                    p { button #founder-passkey type="button" { "Continue with my passkey" } }
                    label.field { "Or with your key file" input #founder-file type="file"; }
                }
                div.mine hidden { (progress(&group, seat)) }
                div role="alert" {}
            }
        }
    };
    Ok(bare(&format!("Found {}", group.name), &body))
}

fn progress(group: &PendingGroup, own: &Seat) -> Markup {
    let steps = group
        .seats
        .iter()
        .map(|seat| usize::from(seat.key.is_some()) + usize::from(seat.signature.is_some()));
    let statement = group.statement();
    // Others' signatures must not reload the page under someone who is about to sign.
    let is_signing = statement.is_some() && own.signature.is_none();
    let signing = html! {
        details.more { summary { "Use a key file instead of a passkey" } label.field { "Your key file" input.current-key type="file"; } }
        p { button #sign-founding type="button" data-statement=[statement.as_ref().map(|statement| statement.as_str())] { "Sign and found the group" } }
    };
    html! {
        h3 data-waiting=[(!is_signing).then(|| steps.sum::<usize>())] { "The founders" }
        ul.plain {
            @for seat in &group.seats {
                li {
                    (parts::said(shown(seat))) " "
                    @match (&seat.key, &seat.signature) {
                        (None, _) => (parts::badge("open", "invited")),
                        (_, None) => (parts::badge("over", "ready")),
                        _ => (parts::badge("good", "signed")),
                    }
                }
            }
        }
        p {
            "Each has one vote, and nobody else has any. "
            @if let Some(host) = group.seats.first() { "This server keeps the group's ledger on behalf of " (parts::said(shown(host))) ". It can't vote." }
        }
        @match &statement {
            None => p role="status" { "You can sign when everyone is ready. This page continues by itself, and you can come back to this link later." },
            Some(statement) => {
                p { "Before you sign, ask each founder, in person or by phone, whether their screen shows this code:" }
                p.fingerprint { (spoken(&Digest::of(statement.as_str().as_bytes()))) }
                @if !is_signing { p role="status" { "You have signed. This page continues when everyone has." } }
                @else if group.seats.len() < 3 { (account::recovery_gate(&signing)) }
                @else { (signing) }
            }
        }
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
