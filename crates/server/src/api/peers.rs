//! The routes through which other members' installations, and replicas that log in with a token, learn of stops. They
//! work without the host, so a stop spreads even if the host is down or leaves it out.

use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, header};
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::api::description::{Endpoint, get, post};
use crate::api::schemas;
use crate::api::shown::Serialized;
use crate::auth::access::TokenScope::Read;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{MAX_BODY, Parameters, whole_body};
use crate::service::{Asker, Service};
use althing::values::label::Label;
use althing::{Digest, Timestamp};
use althing_hosting::internal::{PeerRequest, PollReply, Replication, StopFeed, SyncMessage};

/// Anyone can send a request, so only a few are verified at a time.
static EXCHANGES: Semaphore = Semaphore::const_new(8);

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        post("exchangeWithPeer", "/v1/peers/exchange", exchange, None)
            .says("Trades pending stops, entries, elections and addresses with a member's installation")
            .accepts(schemas::inline::<PeerRequest>),
        get("awaitPeerNews", "/v1/peers/news", news, None)
            .says("A summary of what this installation has, once it differs from `seen`. With the exchange's `poll_token` as a bearer token, also the pending statements that are new since then")
            .takes("member! ticket! seen wait"),
        get("listPendingStops", "/v1/stops", stops, Read)
            .says("The signed statements of the stops that have enough approving votes and are not in the ledger")
            .takes("version clock seen wait"),
    ]
}

async fn exchange(
    State(service): State<Arc<Service>>,
    request: Request,
) -> Result<Serialized<SyncMessage>, HttpError> {
    let body = whole_body(request.into_body(), MAX_BODY).await?;

    let _turn = EXCHANGES.acquire().await;
    let request: PeerRequest = serde_json::from_slice(&body)
        .map_err(|error| HttpError::bad_request(codes::BODY_MALFORMED, error))?;
    service
        .on_node(move |node| Ok(Serialized::of(&Replication::of(node).exchange(&request)?)))
        .await
}

async fn news(
    State(service): State<Arc<Service>>,
    headers: HeaderMap,
    mut parameters: Parameters,
) -> Result<Json<PollReply>, HttpError> {
    let (member, ticket) = (parameters.require("member")?, parameters.require("ticket")?);
    let poll = Poll::take(&mut parameters)?;
    parameters.end()?;

    let replication = Replication::of(&service.node);
    let news = || replication.news(member, ticket);
    news()?;
    let _open = replication.open_poll(Some(member));
    poll.wait(&service, || news().ok().map(|summary| summary.tag()))
        .await;

    let token = poll_token(&headers);
    Ok(Json(
        replication.answer_poll(member, ticket, token, poll.seen)?,
    ))
}

fn poll_token(headers: &HeaderMap) -> Option<Digest> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
    value.strip_prefix("Bearer ")?.parse().ok()
}

async fn stops(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Serialized<StopFeed>, HttpError> {
    let version = parameters.take::<Label>("version")?;
    let clock = parameters.take::<Timestamp>("clock")?;
    let poll = Poll::take(&mut parameters)?;
    parameters.end()?;

    let (service, replica) = (&asker.service, asker.replica());
    if let Some((replica, version)) = replica.zip(version) {
        service
            .on_node(move |node| {
                Replication::of(node).note_replica(&replica, Some(version.as_str()), None);
                clock
                    .into_iter()
                    .for_each(|at| Replication::of(node).heard_from_fleet(at));
                Ok(())
            })
            .await?;
    }

    let replication = Replication::of(&service.node);
    let open = replication.open_poll(None);
    poll.wait(service, || replication.stop_feed_tag()).await;
    drop(open);

    asker.client.check_again(service)?;
    let node = Arc::clone(&service.node);
    asker
        .read(move || Ok(Serialized::of(&Replication::of(&node).stop_feed()?)))
        .await
}

/// A long poll: the tag that the client last saw, and how long it waits for a change.
struct Poll {
    seen: Option<Digest>,
    wait: Duration,
}

impl Poll {
    fn take(parameters: &mut Parameters) -> Result<Self, HttpError> {
        Ok(Self {
            seen: parameters.take("seen")?,
            wait: parameters.wait()?,
        })
    }

    async fn wait(&self, service: &Service, tag: impl Fn() -> Option<Digest>) {
        let (mut news, mut ending) = (
            service.news.for_peers.subscribe(),
            service.ending.subscribe(),
        );
        let changed = async {
            while self.seen.is_some() && tag() == self.seen && news.changed().await.is_ok() {}
        };
        tokio::select! {
            _ = timeout(self.wait, changed) => {}
            _ = ending.wait_for(|is_ending| *is_ending) => {}
        }
    }
}
