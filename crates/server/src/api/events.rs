//! Entries as they are recorded (server-sent events).

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream::unfold;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::error::HttpError;
use crate::http::parameters::Parameters;
use crate::http::shares::ShareGuard;
use crate::service::Asker;
use althing::chain::line::Line;
use althing::storage::LedgerFiles;
use althing::{Digest, Head};
use althing_hosting::Node;
use althing_hosting::internal::Replication;

/// A chunk of events ends with the entry that takes it to this size.
const CHUNK_BYTES: usize = 256 << 10;

/// How often an idle stream sends a keep-alive comment and checks the client's token again.
const SIGN_OF_LIFE: Duration = Duration::from_secs(2);

/// How long to wait for this server to catch up with a client, before checking whether its last entry was replaced.
const CATCH_UP: Duration = Duration::from_secs(3);

/// A stream of entries to one client.
struct EntryStream {
    asker: Asker,
    after: u64,
    /// The hash of entry `after`; `None` if only its number is known.
    hash: Option<Digest>,
    head: watch::Receiver<u64>,
    ending: watch::Receiver<bool>,
    _place: ShareGuard,
}

/// Streams the entries after the given one, or by default only new entries, for as long as the client has access.
pub(crate) async fn follow(
    asker: Asker,
    headers: HeaderMap,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let after = parameters.number("after")?;
    parameters.end()?;
    let last = headers.get("last-event-id").map(|id| {
        let message = "Last-Event-ID: expected the id of an event";
        let cursor = id.to_str().ok().and_then(parse_id);
        cursor.ok_or_else(|| HttpError::bad_request("request.last-event-id", message))
    });

    let head = asker.service.view().await?.head;
    let (after, hash) = last
        .transpose()?
        .or(after.map(|seq| (seq, None)))
        .unwrap_or((head.seq, Some(head.hash)));

    if let Some(hash) = hash {
        let cursor = Head { seq: after, hash };
        // The client may come from a server that was a moment ahead of this one.
        let mut heads = asker.service.news.head.subscribe();
        let _ = timeout(CATCH_UP, heads.wait_for(|head| *head >= after))
            .await
            .map(drop);
        let shared = asker.service.on_node(move |node| {
            Ok(Replication::of(node)
                .is_replaced(cursor)?
                .then(|| Replication::of(node).last_shared_entry()))
        });
        if let Some(shared) = shared.await? {
            let message = format!("a failover has replaced entry {after}");
            let hint = format!(
                "read again with after={}, without Last-Event-ID",
                shared.filter(|shared| *shared < after).unwrap_or(0)
            );
            return Err(HttpError::conflict("ledger.other-history", message).hint(hint));
        }
    }

    let stream = EntryStream {
        after,
        hash,
        head: asker.service.news.head.subscribe(),
        ending: asker.service.ending.subscribe(),
        _place: asker.stream().await?,
        asker,
    };

    let chunks = unfold(stream, async |mut stream| {
        let chunk = stream.next().await?;
        Some((Ok::<_, Infallible>(chunk), stream))
    });
    let headers = [(header::CONTENT_TYPE, "text/event-stream")];
    Ok((headers, Body::from_stream(chunks)).into_response())
}

/// Reads `SEQ-HASH`, or the number alone.
fn parse_id(id: &str) -> Option<(u64, Option<Digest>)> {
    Some(match id.split_once('-') {
        Some((seq, hash)) => (seq.parse().ok()?, Some(hash.parse().ok()?)),
        None => (id.parse().ok()?, None),
    })
}

impl EntryStream {
    /// Goes back to the last shared entry if a failover has replaced the last one that was sent.
    async fn rewind(&mut self) -> Option<()> {
        let Some(cursor) = self.hash.map(|hash| Head {
            seq: self.after,
            hash,
        }) else {
            return Some(());
        };
        if self.asker.service.ledger.last_view()?.head != cursor {
            let replaced = move |node: &Node| {
                Ok(Replication::of(node)
                    .is_replaced(cursor)?
                    .then(|| Replication::of(node).last_shared_entry()))
            };
            if let Some(shared) = self.asker.service.on_node(replaced).await.ok()? {
                (self.after, self.hash) = (shared.filter(|shared| *shared < cursor.seq)?, None);
            }
        }
        Some(())
    }

    /// The next entries, or a keep-alive comment; `None` ends the stream. The client can then resume from its last
    /// entry.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            let head = *self.head.borrow_and_update();
            // Access is checked after the head is read, so a client never gets an entry that was recorded after it lost
            // access.
            self.asker.client.check_again(&self.asker.service).ok()?;
            if *self.ending.borrow() {
                return None;
            }
            self.rewind().await?;

            if self.after < head {
                let (service, after) = (Arc::clone(&self.asker.service), self.after);
                let read = self
                    .asker
                    .read(move || chunk(&service.files, after, head))
                    .await;
                let (text, last) = read.ok()?;
                (self.after, self.hash) = (last.seq, Some(last.hash));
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

/// The next entries after `after`, and the last of them.
fn chunk(files: &LedgerFiles, after: u64, head: u64) -> Result<(Vec<u8>, Head), HttpError> {
    let (mut text, mut last) = (Vec::new(), None);
    let damaged = || HttpError::internal("ledger.damaged", after + 1);

    for raw in files.range(after + 1, head)? {
        let raw = raw?;
        let line = Line::decode(&raw)
            .ok()
            .filter(Line::hash_matches)
            .ok_or_else(damaged)?;
        let fields = format!("id: {}\nevent: {}\ndata: ", line.seq, line.operation);
        text.extend([fields.as_bytes(), &raw, b"\n\n"].concat());
        last = Some(Head {
            seq: line.seq,
            hash: line.entry_hash,
        });
        if text.len() >= CHUNK_BYTES {
            break;
        }
    }

    let last = last.ok_or_else(damaged)?;
    // Events keep their numeric ids. A block without data is not an event, but sets the id that a client resumes with.
    text.extend(format!("id: {}-{}\n\n", last.seq, last.hash).as_bytes());
    Ok((text, last))
}
