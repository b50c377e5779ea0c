//! The operator's blocks.

use std::sync::Arc;

use axum::Json;
use serde::Deserialize;
use serde_json::json;

use crate::api::description::{Endpoint, get, post};
use crate::api::group::Answer;
use crate::auth::access::TokenScope::{Check, Read};
use crate::error::HttpError;
use crate::http::parameters::RequestBody;
use crate::service::{Asker, Service};
use althing::ledger::clock::system_time;
use althing::storage::LockTimeout;
use althing::{LedgerError, Subject, SubjectName};
use althing_app::blocks::{self, BlockChange, BlockOrder};

const LIST: &str = "althing.blocks/1";

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let change = |endpoint: Endpoint| {
        endpoint.reads("subject:string reason:string?").gives(
            BlockChange::SCHEMA,
            "subject:string blocked:boolean changed:boolean recorded:boolean warnings:array",
        )
    };
    vec![
        get("listBlocks", "/v1/blocks", list, Read)
            .says("The subjects that the operator has blocked on this installation")
            .gives(LIST, "blocks:array"),
        change(post("blockSubject", "/v1/blocks", block, Check)).says(
            "Denies a subject on this installation, without a vote. Requires an operator token",
        ),
        change(post("unblockSubject", "/v1/blocks/remove", unblock, Check))
            .says("Removes a block. Requires an operator token"),
    ]
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BlockRequest {
    subject: SubjectName,
    reason: Option<String>,
}

async fn list(asker: Asker) -> Answer {
    let authorizer = asker.service.authorizer_or_last().await?;
    Ok(Json(
        json!({"schema": LIST, "blocks": blocks::visible(&authorizer, asker.access())}),
    ))
}

async fn block(asker: Asker, body: RequestBody) -> Answer {
    set(&asker, &body, true).await
}

async fn unblock(asker: Asker, body: RequestBody) -> Answer {
    set(&asker, &body, false).await
}

async fn set(asker: &Asker, body: &RequestBody, blocked: bool) -> Answer {
    let by = format!("token {}", asker.require_operator()?.name);
    let BlockRequest { subject, reason } = body.parse()?;
    let service = Arc::clone(&asker.service);

    // A block has to work while the ledger can't be read.
    let view = service
        .view()
        .await
        .ok()
        .or_else(|| service.ledger.last_view());
    let view = view.ok_or_else(|| HttpError::from(&LedgerError::Starting))?;

    let in_ledger = subject.resolve(&view.state).map(|(_, subject)| subject);

    let reason = reason.unwrap_or_default();
    let work = move || {
        let resolved = match in_ledger {
            Err(error) if !blocked => {
                blocks::subject_named(&service.dir, &subject).and_then(|found| found.ok_or(error))
            }
            in_ledger => in_ledger,
        };
        let subject = resolved.map_err(|error| HttpError::bad_request(error.code(), error))?;
        change(&service, &subject, blocked, &by, &reason)
    };
    asker.read(work).await
}

/// Sets or removes a block, and records the change. Blocks on disk I/O.
pub(crate) fn change(
    service: &Service,
    subject: &Subject,
    blocked: bool,
    by: &str,
    reason: &str,
) -> Answer {
    let order = BlockOrder {
        subject,
        blocked,
        by,
        reason,
        at: system_time(),
    };
    let mut change = order.carry_out(&service.dir, LockTimeout::default())?;

    if let Some(view) = service.ledger.last_view() {
        change.check_name(&view.state);
    }
    tracing::warn!(%subject, blocked, changed = change.changed, by, "an operator set or removed a block");
    Ok(Json(althing_views::json(BlockChange::SCHEMA, &change)))
}
