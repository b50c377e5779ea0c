//! The operator's blocks.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::api::description::{Endpoint, get, post};
use crate::api::schemas;
use crate::api::shown::Shown;
use crate::auth::access::TokenScope::{Check, Read};
use crate::error::HttpError;
use crate::http::parameters::RequestBody;
use crate::service::{Asker, Service};
use althing::authorization::Block;
use althing::ledger::clock::system_time;
use althing::storage::LockTimeout;
use althing::{LedgerError, Subject, SubjectName};
use althing_app::blocks::{self, BlockChange, BlockOrder};
use althing_views::View;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let change = |endpoint: Endpoint| endpoint.accepts(schemas::inline::<BlockRequest>);
    vec![
        get("listBlocks", "/v1/blocks", list, Read)
            .says("The subjects that the operator has blocked on this installation"),
        change(post("blockSubject", "/v1/blocks", block, Check)).says(
            "Denies a subject on this installation, without a vote. Requires an operator token",
        ),
        change(post("unblockSubject", "/v1/blocks/remove", unblock, Check))
            .says("Removes a block. Requires an operator token"),
    ]
}

/// A subject to block or unblock.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct BlockRequest {
    /// The model or agent, by its id or its short name.
    #[schemars(with = "String")]
    subject: SubjectName,
    /// Why, for the records.
    reason: Option<String>,
}

/// The operator's blocks.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct BlockList {
    /// The blocks. Other members see neither who set them nor why.
    blocks: Vec<Block>,
}

impl View for BlockList {
    const SCHEMA: &'static str = "althing.blocks/1";
}

async fn list(asker: Asker) -> Result<Shown<BlockList>, HttpError> {
    let authorizer = asker.service.authorizer_or_last().await?;
    let blocks = blocks::visible(&authorizer, asker.access());
    Ok(Shown::of(&BlockList { blocks }))
}

async fn block(asker: Asker, body: RequestBody) -> Result<Shown<BlockChange>, HttpError> {
    set(&asker, &body, true).await
}

async fn unblock(asker: Asker, body: RequestBody) -> Result<Shown<BlockChange>, HttpError> {
    set(&asker, &body, false).await
}

async fn set(
    asker: &Asker,
    body: &RequestBody,
    blocked: bool,
) -> Result<Shown<BlockChange>, HttpError> {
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
) -> Result<Shown<BlockChange>, HttpError> {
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
    Ok(Shown::of(&change))
}
