//! The ledger's segment files, for mirrors. Concatenated, they are the whole ledger.

use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream::try_unfold;
use schemars::JsonSchema;
use serde::Serialize;

use crate::api::shown::Shown;
use crate::error::HttpError;
use crate::http::parameters::Parameters;
use crate::service::Asker;
use althing::Digest;
use althing::storage::{LedgerFiles, SegmentInfo};
use althing_views::View;

/// Bytes that are read at once.
const CHUNK: u64 = 256 << 10;

/// The segments that hold the entries up to `head`, each with the number of bytes that those entries take.
pub(crate) fn segments(
    files: &LedgerFiles,
    head: u64,
) -> Result<Vec<(SegmentInfo, u64)>, HttpError> {
    let listed = files.segments()?.into_iter();
    let counted = listed
        .filter(|segment| segment.first_seq <= head)
        .map(|segment| {
            let bytes = files.bytes_of(&segment, head)?;
            Ok((segment, bytes))
        });
    counted.collect()
}

/// The ledger's files.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct SegmentList {
    /// The number of the last entry.
    head: u64,
    /// The files, in order.
    segments: Vec<Segment>,
}

impl View for SegmentList {
    const SCHEMA: &'static str = "althing.segments/1";
}

/// One of the ledger's files.
#[derive(Serialize, JsonSchema)]
struct Segment {
    /// Its name.
    name: String,
    /// The number of its first entry.
    first_seq: u64,
    /// Its length up to the last entry.
    bytes: u64,
    /// Its SHA-256, once it is sealed.
    sha256: Option<Digest>,
}

/// Lists the segment files.
pub(crate) async fn list(
    asker: Asker,
    parameters: Parameters,
) -> Result<Shown<SegmentList>, HttpError> {
    parameters.end()?;
    let head = asker.service.view().await?.head.seq;
    let service = Arc::clone(&asker.service);
    let segments = asker.read(move || segments(&service.files, head)).await?;

    let segments = segments.into_iter().map(|(segment, bytes)| Segment {
        name: segment.name,
        first_seq: segment.first_seq,
        bytes,
        sha256: segment.sha256,
    });
    let segments = segments.collect();
    Ok(Shown::of(&SegmentList { head, segments }))
}

/// Returns a segment file. The last segment keeps growing, so `Range: bytes=N-` lets a mirror fetch only the new part.
pub(crate) async fn bytes(
    asker: Asker,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let head = asker.service.view().await?.head.seq;
    let service = Arc::clone(&asker.service);
    let found = asker.read(move || {
        let mut segments = segments(&service.files, head)?.into_iter();
        let found = segments.find(|(segment, _)| segment.name == name);
        found.ok_or_else(|| HttpError::not_found("segment.unknown", "there is no such file"))
    });
    let (segment, length) = found.await?;

    let from = from_of(&headers).filter(|from| *from < length);
    let start = from.unwrap_or(0);
    let place = asker.stream().await?;
    let chunks = try_unfold((start, place), move |(offset, place)| {
        let (asker, segment) = (asker.clone(), segment.clone());
        async move {
            if offset >= length {
                return Ok(None);
            }
            let chunk = next(&asker, segment, offset, length).await;
            // The client sees that the body ends too early.
            let chunk = chunk.map_err(|problem| std::io::Error::other(problem.detail))?;
            let end = offset + chunk.len() as u64;
            Ok::<_, std::io::Error>(Some((chunk, (end, place))))
        }
    });

    let headers = [
        (header::CONTENT_TYPE, "application/jsonl".to_owned()),
        (header::ACCEPT_RANGES, "bytes".to_owned()),
        (header::CONTENT_LENGTH, (length - start).to_string()),
    ];
    let body = Body::from_stream(chunks);
    if from.is_none() {
        return Ok((headers, body).into_response());
    }
    let range = format!("bytes {start}-{}/{length}", length - 1);
    let range = [(header::CONTENT_RANGE, range)];
    Ok((StatusCode::PARTIAL_CONTENT, headers, range, body).into_response())
}

/// The start of an open-ended range. Other kinds of range are ignored, as HTTP allows.
fn from_of(headers: &HeaderMap) -> Option<u64> {
    let range = headers.get(header::RANGE)?.to_str().ok()?;
    range
        .strip_prefix("bytes=")?
        .strip_suffix('-')?
        .parse()
        .ok()
}

async fn next(
    asker: &Asker,
    segment: SegmentInfo,
    offset: u64,
    length: u64,
) -> Result<Bytes, HttpError> {
    asker.client.check_again(&asker.service)?;
    let service = Arc::clone(&asker.service);
    let read = asker.read(move || {
        let most = CHUNK.min(length - offset);
        let bytes = service.files.read_segment(&segment, offset, most)?;
        // Without this check, a truncated file would be read forever.
        let is_there = !bytes.is_empty();
        is_there
            .then_some(bytes)
            .ok_or_else(|| HttpError::internal("ledger.damaged", "cut off"))
    });
    read.await.map(Bytes::from)
}
