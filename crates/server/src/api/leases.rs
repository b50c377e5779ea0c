//! Leases of enforcement points on other machines and of gates, and the members' confirmations of stops.

mod gates;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use axum::Json;
use axum::http::{HeaderMap, StatusCode, header};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use uuid::Uuid;

use crate::api::description::{Endpoint, post};
use crate::api::schemas;
use crate::api::shown::Shown;
use crate::auth::access::{self, TokenScope};
use crate::auth::expiring::imminent_expiry;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, RequestBody};
use crate::service::{Asker, Service};
use althing::authorization::{Authorizer, Unavailable};
use althing::internal::confirmation::Confirmation;
use althing::ledger::clock::system_time;
use althing::{Signed, Timestamp};
use althing_hosting::internal::{
    BackgroundWorker, EnforcementPoints, Holdings, Lease, LeaseToken, ReplicaReport, Replication,
    WaitingWrapper,
};
use althing_views::View;
pub(crate) use gates::{Gates, keep_gates};

pub(crate) const ROUTE: &str = "/v1/leases";

/// Expiry and staleness change no file, so answers are recomputed at this interval.
const TICK: Duration = Duration::from_secs(1);

/// The most leases in one request.
const MAX_BATCH: usize = 100;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        post("holdLeases", ROUTE, hold, TokenScope::Check)
            .says("Starts, renews or ends leases. With `wait`, it answers as soon as one is no longer allowed")
            .takes("clock wait")
            .accepts(schemas::inline::<Leases>),
        post("fetchConfirmations", "/v1/confirmations", confirmations, TokenScope::Read)
            .says("The members' signed confirmations of the stops in `has`, except those that it lists")
            .accepts(schemas::inline::<Wanted>),
    ]
}

/// The leases that a client starts, renews or ends.
#[derive(Deserialize, JsonSchema)]
struct Leases {
    /// At most 100 leases.
    leases: Vec<Lease>,
    /// From a replica: the stops that it enforces.
    replica: Option<ReplicaReport>,
    /// The wrappers that wait to start, by id.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, WaitingWrapper>")]
    waiting: BTreeMap<Uuid, WaitingWrapper>,
}

/// Whether the work under the leases may go on.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct HeldLeases {
    /// Whether every lease is still allowed.
    allowed: bool,
    /// Whether every lease is still allowed by the grant that it names.
    unchanged: bool,
    /// When the client's token expires, if that is soon.
    token_expires_at: Option<Timestamp>,
    /// Why the server may be missing recent decisions.
    warning: Option<String>,
}

impl View for HeldLeases {
    const SCHEMA: &'static str = "althing.leases/1";
}

/// The version of an Althing program. Other clients state none.
fn client_version(headers: &HeaderMap) -> Option<String> {
    let agent = headers.get(header::USER_AGENT)?.to_str().ok()?;
    agent.strip_prefix("althing/").map(str::to_owned)
}

async fn hold(
    asker: Asker,
    headers: HeaderMap,
    mut parameters: Parameters,
    body: RequestBody,
) -> Result<Shown<HeldLeases>, HttpError> {
    let arrived_at = system_time();
    let clocks = parameters.take::<Timestamp>("clock")?;
    let wait = parameters.wait()?;
    parameters.end()?;

    // The member signs confirmations based on its leases, so anonymous clients and other members must not add any.
    if !asker.client.is_own {
        let (status, message) = (StatusCode::UNAUTHORIZED, "a lease needs a token");
        return Err(HttpError::new(status, codes::ACCESS_TOKEN_MISSING, message)
            .hint("the operator can create one with `althing token create NAME --scope record`"));
    }

    let Leases {
        mut leases,
        replica,
        waiting,
    } = body.parse()?;
    drop(body);
    let is_long = |lease: &Lease| lease.machine.len() > 255 || lease.context.len() > 128;
    if leases.len() > MAX_BATCH || leases.iter().any(is_long) {
        let message = "expected at most 100 leases, each with up to 128 context keys and a machine name of 255 bytes";
        return Err(HttpError::bad_request(codes::BODY_MALFORMED, message));
    }
    if waiting.len() > 1 || !waiting.values().all(WaitingWrapper::is_valid) {
        let message = "expected at most one waiting wrapper, in at most 1 KiB";
        return Err(HttpError::bad_request(codes::BODY_MALFORMED, message));
    }

    let token = asker.token()?;
    let token_expires_at = token
        .as_ref()
        .and_then(|token| imminent_expiry(token, arrived_at));
    let lease_token = token.as_ref().map(|token| LeaseToken {
        id: token.id.clone(),
        name: token.name.to_string(),
        scopes: token.scopes.iter().map(ToString::to_string).collect(),
        expires_at: token.expires_at,
        revoked_at: None,
    });
    let may_record = token.is_none_or(|token| access::require(&token, TokenScope::Record).is_ok());
    for lease in &mut leases {
        lease.is_recorded &= may_record;
    }

    // Storing the leases would hang, and each renewal would use up another thread.
    if let Some(stalled) = Unavailable::of_stalled_disk() {
        return Err(stalled.into());
    }

    let (service, stored) = (&asker.service, leases.clone());
    let clocks = clocks.map(|theirs| (theirs, arrived_at));
    let client = asker.replica();
    let version = client_version(&headers);
    service
        .on_node(move |node| {
            let points = EnforcementPoints::of(node);
            if let Some(version) = version {
                points.check_version(&version, client.as_ref(), &stored, replica.as_ref())?;
            }
            for (id, wrapper) in waiting {
                points.note_waiting(id, wrapper)?;
            }
            let token = lease_token.as_ref();
            points.receive(client.as_ref(), token, &stored, replica.as_ref(), clocks)
        })
        .await?;

    leases.retain(|lease| lease.end.is_none());
    let holds = |now: &Authorizer| leases.iter().all(|lease| lease.is_allowed(now));
    // Long polls are limited so that they leave connections for other requests. A client over the limit gets its answer
    // at once, and asks again after a pause.
    if let Ok(_place) = service.waiting_leases.try_acquire() {
        let (mut answers, mut ending) = (service.answers.subscribe(), service.ending.subscribe());
        let denied = answers.wait_for(|now| now.as_ref().is_some_and(|now| !holds(now)));
        tokio::select! {
            _ = timeout(wait, denied) => {}
            _ = ending.wait_for(|is_ending| *is_ending) => {}
        }
    }

    let now = service.authorizer_or_last().await.ok();
    let keeps_grants = |now: &Authorizer| leases.iter().all(|lease| lease.is_unchanged(now));
    let is_unchanged = now.as_ref().is_some_and(keeps_grants);
    Ok(Shown::of(&HeldLeases {
        allowed: is_unchanged || now.as_ref().is_some_and(holds),
        unchanged: is_unchanged,
        token_expires_at,
        warning: now.and_then(|now| now.health().warning()),
    }))
}

/// A request for confirmations.
#[derive(Deserialize, JsonSchema)]
struct Wanted {
    /// For each stop, the short ids of the confirmations that the client has.
    has: Holdings,
}

/// The confirmations that the client lacks.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Missing {
    /// The confirmations, as the members signed them.
    confirmations: Vec<Signed<Confirmation>>,
}

async fn confirmations(asker: Asker, body: RequestBody) -> Result<Json<Missing>, HttpError> {
    let (Wanted { has }, node) = (body.parse()?, Arc::clone(&asker.service.node));
    let confirmations = asker
        .read(move || Ok(Replication::of(&node).confirmations_for(&has)))
        .await?;
    Ok(Json(Missing { confirmations }))
}

/// Tells waiting requests of every change in the directory, and keeps the stops recorded and confirmed, until the
/// service ends.
pub(crate) fn watch(service: Arc<Service>) -> std::io::Result<thread::JoinHandle<()>> {
    let mut worker = BackgroundWorker::start(&service.node, |error| {
        tracing::warn!(%error, "stops could not be recorded or confirmed");
    });
    let run = move || {
        let mut changes = EnforcementPoints::of(&service.node).changes();
        while !*service.ending.borrow() {
            // Reading the entries of other processes also wakes the replicas' polls.
            service.answers.send_replace(service.node.authorizer().ok());
            worker.tick();
            changes.wait(TICK);
        }
    };
    let thread = thread::Builder::new().name("changes".into());
    thread.spawn(run)
}
