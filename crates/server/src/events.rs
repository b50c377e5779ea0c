//! Entries as they are recorded (server-sent events).

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream::unfold;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::error::HttpError;
use crate::parameters::Parameters;
use crate::service::Asker;
use crate::shares::ShareGuard;
use althing::chain::line::Line;
use althing::storage::LedgerFiles;

/// Bytes that are sent at once, unless a single entry is longer.
const CHUNK_BYTES: usize = 256 << 10;

/// Interval at which a comment shows that the connection is there, and the client's token is looked at again, while
/// nothing happens.
const SIGN_OF_LIFE: Duration = Duration::from_secs(2);

/// A stream of entries to one client.
struct EntryStream {
    asker: Asker,
    after: u64,
    head: watch::Receiver<u64>,
    ending: watch::Receiver<bool>,
    _place: ShareGuard,
}

/// Answers with entries from behind the one that is named, or else with the next ones, for as long as the client may
/// read.
pub(crate) async fn follow(
    asker: Asker,
    headers: HeaderMap,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let after = parameters.number("after")?;
    parameters.end()?;
    let last = headers.get("last-event-id").map(|id| {
        let number = id.to_str().ok().and_then(|id| id.parse().ok());
        let message = "Last-Event-ID: expected the number of an entry";
        number.ok_or_else(|| HttpError::bad_request("request.last-event-id", message))
    });
    let head = asker.service.view().await?.head.seq;
    let stream = EntryStream {
        after: last.transpose()?.or(after).unwrap_or(head),
        head: asker.service.news.head.subscribe(),
        ending: asker.service.ending.subscribe(),
        _place: asker.stream().await?,
        asker,
    };
    let chunks = unfold(stream, async |mut stream| {
        let chunk = stream.next().await?;
        Some((Ok::<_, Infallible>(chunk), stream))
    });
    let headers = [
        (header::CONTENT_TYPE, "text/event-stream"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, Body::from_stream(chunks)).into_response())
}

impl EntryStream {
    /// The next entries, or a sign of life; nothing where the stream ends. The client goes on with the last entry that
    /// it has.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            let head = *self.head.borrow_and_update();
            // Nothing is sent that was recorded after this look.
            self.asker.client.check_again(&self.asker.service).ok()?;
            if *self.ending.borrow() {
                return None;
            }
            if self.after < head {
                let (service, after) = (Arc::clone(&self.asker.service), self.after);
                let read = self
                    .asker
                    .read(move || chunk(&service.files, after, head))
                    .await;
                let (text, last) = read.ok()?;
                self.after = last;
                return Some(text.into());
            }
            tokio::select! {
                changed = self.head.changed() => changed.ok()?,
                _ = self.ending.changed() => return None,
                () = sleep(SIGN_OF_LIFE) => return Some(Bytes::from_static(b":\n\n")),
            }
        }
    }
}

/// The next entries behind `after`, and the number of the last of them.
fn chunk(files: &LedgerFiles, after: u64, head: u64) -> Result<(Vec<u8>, u64), HttpError> {
    let (mut text, mut sent) = (Vec::new(), after);
    for raw in files.range(after + 1, head)? {
        let raw = raw?;
        let line = Line::decode(&raw).ok().filter(Line::hash_matches);
        let line = line.ok_or_else(|| HttpError::internal("ledger.damaged", sent + 1))?;
        let head = format!("id: {}\nevent: {}\ndata: ", line.seq, line.operation);
        text.extend([head.as_bytes(), &raw, b"\n\n"].concat());
        sent = line.seq;
        if text.len() >= CHUNK_BYTES {
            break;
        }
    }
    Ok((text, sent))
}
