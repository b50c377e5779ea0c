//! Requests from replicas of this ledger.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::api::shown::Shown;
use crate::auth::access::MachineSession;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, RequestBody};
use crate::service::{Asker, Service};
use althing::ledger::clock::system_time;
use althing::rules::statement::Signed;
use althing::rules::statements::HostElection;
use althing::values::time::Seconds;
use althing::{Checkpoint, Timestamp};
use althing_hosting::internal::{
    ClusterRole, ClusterStatus, Elections, ISOLATION_HEADER, OUT_OF_TOUCH_HEADER, Replication,
};
use althing_hosting::{HostLogin, RestoredEntries};
use althing_views::View;

/// Returns the lines after an entry, in whole batches. If there are none yet, it waits up to `wait` seconds for some.
pub(crate) async fn entries(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let after = parameters.number("after")?.unwrap_or(0);
    let wait = parameters.wait()?;
    parameters.end()?;

    let head = asker.service.view().await?.head.seq;
    // A client that only downloads the ledger is not tracked as a replica.
    if let Some(replica) = asker.replica().filter(|_| after > 0) {
        let node = Arc::clone(&asker.service.node);
        asker
            .read(move || {
                Replication::of(&node).note_replica(&replica, None, Some(after));
                Ok(())
            })
            .await?;
    }

    if after == head && !wait.is_zero() {
        let _place = asker.stream().await?;
        let mut news = asker.service.news.head.subscribe();
        let mut ending = asker.service.ending.subscribe();
        let more = news.wait_for(|seq| *seq != after);
        let more = async {
            tokio::select! {
                _ = more => {}
                _ = ending.wait_for(|is_ending| *is_ending) => {}
            }
        };
        let _ = timeout(wait, more).await;
        asker.client.check_again(&asker.service)?;
    }

    let node = Arc::clone(&asker.service.node);
    Ok(lines(
        asker
            .read(move || Ok(Replication::of(&node).entries(after)?))
            .await?,
    ))
}

/// Serves the lines up to a member's removal or a key's replacement, so that the machine learns of it.
pub(crate) async fn removal(
    State(service): State<Arc<Service>>,
    mut parameters: Parameters,
    headers: HeaderMap,
    body: String,
) -> Result<Response, HttpError> {
    let after = parameters.number("after")?.unwrap_or(0);
    parameters.end()?;
    let login = login_for(&service, &headers, &body).await?;
    Ok(lines(
        service
            .on_node(move |node| Replication::of(node).entries_until_removal(&login, after))
            .await?,
    ))
}

/// The result of a restore.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Restored {
    /// The number of entries that the ledger has now.
    entries: u64,
}

impl View for Restored {
    const SCHEMA: &'static str = "althing.restore/1";
}

/// Restores entries that this host signed and then lost.
pub(crate) async fn restore(asker: Asker, body: RequestBody) -> Result<Shown<Restored>, HttpError> {
    let (offered, node): (RestoredEntries, _) = (body.parse()?, Arc::clone(&asker.service.node));
    let entries = asker
        .read(move || Ok(Replication::of(&node).restore(&offered)?))
        .await?;
    Ok(Shown::of(&Restored { entries }))
}

/// A server process.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Instance {
    /// Its random id.
    #[schemars(required)]
    instance: Option<String>,
}

impl View for Instance {
    const SCHEMA: &'static str = "althing.instance/1";
}

/// Returns this process's random id, which lets it detect that an address leads back to itself.
pub(crate) async fn instance(asker: Asker) -> Shown<Instance> {
    let instance = Replication::of(&asker.service.node)
        .instance()
        .map(str::to_owned);
    Shown::of(&Instance { instance })
}

/// The status of a cluster node.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct ClusterView {
    #[serde(flatten)]
    status: ClusterStatus,
}

impl View for ClusterView {
    const SCHEMA: &'static str = "althing.cluster/1";
}

/// Answers with the status of this server's cluster node.
pub(crate) async fn cluster(asker: Asker) -> Result<Shown<ClusterView>, HttpError> {
    let status = (asker.service).on_node(|node| ClusterRole::of(node).cluster_status().transpose());
    let none = || HttpError::not_found("cluster.none", "this server has no cluster node");
    let status = status.await?.ok_or_else(none)?;
    Ok(Shown::of(&ClusterView { status }))
}

fn lines(lines: Vec<u8>) -> Response {
    ([(header::CONTENT_TYPE, "application/jsonl")], lines).into_response()
}

fn note(checkpoint: &Checkpoint) -> Response {
    let kind = [(header::CONTENT_TYPE, "text/plain; charset=utf-8")];
    (kind, checkpoint.to_string()).into_response()
}

/// Returns a checkpoint that the host signed within the last minute, with any cosignatures.
pub(crate) async fn checkpoint(
    State(service): State<Arc<Service>>,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    // This route has always ignored unknown parameters.
    let (member, seen) = (parameters.take("member")?, parameters.take("seen")?);
    let signed = service.on_node(move |node| {
        let server = Replication::of(node);
        let checkpoint = server.checkpoint_for(member, seen)?;
        let ages = [
            (ISOLATION_HEADER, server.isolation()),
            (OUT_OF_TOUCH_HEADER, server.time_out_of_touch()),
        ];
        Ok((checkpoint, ages))
    });
    let (checkpoint, ages) = signed.await?;

    let mut response = note(&checkpoint);
    for (name, age) in ages {
        if let Some(age) = age {
            let millis = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
            response.headers_mut().insert(name, millis.into());
        }
    }
    Ok(response)
}

/// A checkpoint with signatures of members.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CosignRequest {
    /// The checkpoint, as a signed note.
    checkpoint: String,
}

/// Adds signatures to the head.
pub(crate) async fn cosign(
    asker: Asker,
    mut parameters: Parameters,
    body: RequestBody,
) -> Result<Response, HttpError> {
    // This route has always ignored unknown parameters.
    let member = parameters.take("member")?;
    let CosignRequest { checkpoint } = body.parse()?;
    let given = Checkpoint::parse(checkpoint.as_bytes());
    let given = given.map_err(|error| HttpError::bad_request(error.code(), error))?;
    Ok(note(
        &asker
            .service
            .on_node(move |node| Replication::of(node).cosign(member, given))
            .await?,
    ))
}

/// How long a member's machine stays logged in.
const SESSION: Seconds = Seconds::HOUR;

/// Parses a login that is addressed to this server. A proxy may rewrite the `Host` header, so the public address and
/// the host's address in the ledger count too.
async fn login_for(
    service: &Service,
    headers: &HeaderMap,
    body: &str,
) -> Result<Signed<HostLogin>, HttpError> {
    let signed: Signed<HostLogin> = serde_json::from_str(body)
        .map_err(|error| HttpError::bad_request(codes::BODY_MALFORMED, error))?;
    let audience = signed.content().audience.as_str();
    let header = headers
        .get(header::HOST)
        .and_then(|value| value.to_str().ok());

    let hosted = service
        .view()
        .await?
        .state
        .host
        .url
        .as_ref()
        .map(ToString::to_string);
    let urls = [
        service.url.of(""),
        hosted.filter(|_| service.node.is_host()),
    ];
    let mut urls = urls
        .iter()
        .flatten()
        .filter_map(|url| url.parse::<Uri>().ok());

    if header == Some(audience)
        || urls.any(|url| url.authority().is_some_and(|own| own == audience))
    {
        return Ok(signed);
    }

    let message = format!(
        "the login is for {audience}, but this server is {}",
        header.unwrap_or_default()
    );
    Err(
        HttpError::new(StatusCode::UNAUTHORIZED, "session.audience", message)
            .hint("behind a proxy, start the server with --url and its public address"),
    )
}

/// The session of a member's machine.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Session {
    /// The bearer token for its requests.
    token: String,
    /// When the token expires.
    expires_at: Timestamp,
}

impl View for Session {
    const SCHEMA: &'static str = "althing.session/1";
}

/// Issues a session token to a member's machine that has signed a login with its registered key.
pub(crate) async fn log_in(
    State(service): State<Arc<Service>>,
    headers: HeaderMap,
    body: String,
) -> Result<Shown<Session>, HttpError> {
    let login = login_for(&service, &headers, &body).await?;
    let key = login.content().key.fingerprint();
    let member = service
        .on_node(move |node| Replication::of(node).log_in(&login))
        .await?;

    let end = system_time().saturating_add(SESSION);
    let token = service
        .cookies
        .sign(&MachineSession { member, key }.id(), end);
    Ok(Shown::of(&Session {
        token,
        expires_at: end,
    }))
}

/// Returns the failover that this member is collecting signatures for.
pub(crate) async fn candidacy(asker: Asker) -> Result<Json<HostElection>, HttpError> {
    let election = asker
        .service
        .on_node(|node| Elections::of(node).candidacy())
        .await?;
    let election = election.ok_or_else(|| {
        HttpError::not_found(
            codes::HOST_NO_CANDIDATE,
            "this member is not standing for host",
        )
    })?;
    Ok(Json(election))
}

/// Accepts signatures for a failover. With more than half of the weight, this member becomes the host. A host that
/// receives such a majority for another member stops writing.
pub(crate) async fn elect(
    asker: Asker,
    body: RequestBody,
) -> Result<Json<HostElection>, HttpError> {
    let given: HostElection = body.parse()?;
    let was_host = asker.service.node.is_host();
    let election = asker
        .service
        .on_node(move |node| Elections::of(node).elect(&given))
        .await?;
    match (was_host, asker.service.node.is_host()) {
        (false, true) => tracing::info!("this member is now the host"),
        (true, false) => {
            tracing::warn!("another member was elected host; this server now follows it")
        }
        _ => {}
    }
    Ok(Json(election))
}
