//! Spreadsheets between their upload and their import. They are kept in memory only.
//!
//! Browsers send them in pieces, because proxies commonly refuse bodies of more than 1 MiB.

use std::collections::VecDeque;

use axum::Json;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;

use crate::api::group::Answer;
use crate::error::HttpError;
use crate::http::parameters::{RequestBody, bad};
use crate::service::Asker;
use althing_logs::Workbook;

const KEPT: usize = 4;

struct Upload {
    id: String,
    client: String,
    bytes: Vec<u8>,
}

/// The pending uploads, oldest first. Each client has at most one.
static UPLOADS: Mutex<VecDeque<Upload>> = Mutex::new(VecDeque::new());

#[derive(Deserialize)]
struct Piece {
    /// The upload to continue.
    file: Option<String>,
    content: String,
}

fn gone() -> HttpError {
    HttpError::not_found("inventory.upload", "the server no longer has this file")
        .hint("choose it again under Import a spreadsheet")
}

pub(super) async fn receive(asker: Asker, body: RequestBody) -> Answer {
    asker.require_preparer()?;
    let Piece { file, content } = body.parse()?;
    let bytes = BASE64
        .decode(content)
        .map_err(|error| bad("content", error))?;

    let mut uploads = UPLOADS.lock();
    let own = uploads
        .iter()
        .position(|upload| upload.client == *asker.client.id);
    let earlier = own.and_then(|index| uploads.remove(index));
    let mut upload = match file {
        Some(id) => earlier.filter(|upload| upload.id == id).ok_or_else(gone)?,
        None => Upload {
            id: String::new(),
            client: asker.client.id.to_string(),
            bytes: Vec::new(),
        },
    };

    if upload.bytes.len() + bytes.len() > Workbook::MAX_BYTES {
        return Err(HttpError::bad_request(
            "inventory.too-long",
            "the file is larger than 16 MiB: split it",
        ));
    }

    upload.bytes.extend(bytes);
    // The id changes with every piece, so the content that gets signed is the content that was previewed.
    upload.id = uuid::Uuid::new_v4().simple().to_string();
    let answer = json!({"file": upload.id});
    uploads.push_back(upload);
    if uploads.len() > KEPT {
        uploads.pop_front();
    }
    Ok(Json(answer))
}

/// Parses an upload. Uploads are parsed one at a time, so that the parser's memory limit holds for the whole server.
pub(super) fn read(id: &str) -> Result<Workbook, HttpError> {
    static PARSING: Mutex<()> = Mutex::new(());
    let _parsing = PARSING.lock();
    let bytes = {
        let uploads = UPLOADS.lock();
        let upload = uploads.iter().find(|upload| upload.id == id);
        upload.ok_or_else(gone)?.bytes.clone()
    };
    Workbook::read(&bytes).map_err(|error| HttpError::bad_request("inventory.rows", error))
}
