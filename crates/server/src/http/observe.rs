//! Logs and counts every request, under an id that the client may choose.

use std::convert::Infallible;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderName, HeaderValue};
use axum::response::Response;
use axum::routing::Route;
use futures_util::TryFutureExt as _;
use parking_lot::Mutex;
use tower::Service as _;
use tracing::{Instrument as _, field};
use uuid::Uuid;

use crate::api::metrics::RequestLabels;
use crate::api::records;
use crate::auth::access::PeerAddress;
use crate::codes;
use crate::error::HttpError;
use crate::http::routes::guarded;
use crate::service::LedgerNews;

/// The header with the id of a request.
const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The longest id that is taken from a client.
const MAX_ID_BYTES: usize = 64;

/// Routes that wrappers, gateways and replicas post to.
const REPEATED: [&str; 5] = [
    records::ROUTE,
    records::traces::ROUTE,
    crate::api::leases::ROUTE,
    "/v1/gate",
    "/v1/checkpoint",
];

/// The codes that ask a caller to wait for the host. Nothing has failed at this server.
const WAITING: [&str; 3] = [
    codes::HOST_STARTING,
    codes::HOST_KEPT,
    codes::RESTORE_WAITING,
];

/// How often a full disk is logged. The log may be on that disk, and must not use up the space reserved for stops.
const FULL_DISK_INTERVAL: Duration = Duration::from_secs(3_600);

/// Middleware that assigns an id to a request, and times, logs and counts it.
pub(crate) fn observe(
    news: Arc<LedgerNews>,
    request: Request,
    next: &mut Route,
) -> impl Future<Output = Result<Response, Infallible>> + use<> {
    let begun = Instant::now();
    let id = id_of(&request);

    let method = match request.method().as_str() {
        "GET" => "GET",
        "HEAD" => "HEAD",
        "POST" => "POST",
        // Clients can invent methods, which would each become a metric label.
        _ => "other",
    };
    let route = request.extensions().get::<MatchedPath>();
    let route = route.map_or("unknown", MatchedPath::as_str).to_owned();
    let address = request.extensions().get::<PeerAddress>();
    let address = address.map(|it| field::display(it.0));

    // The span has the error level so that it is enabled at every log level, and each line identifies its request.
    let span = tracing::error_span!(
        "request",
        id = id.to_str().unwrap_or_default(),
        address,
        client = field::Empty,
        token = field::Empty,
    );

    let path = request.uri().path();
    // Feed readers and calendars prompt for a password on a Basic challenge. Browsers would too, so only these paths
    // send one.
    let asks_for_password = ["/feed.atom", "/calendar.ics"].contains(&path);
    let answered = next.call(request).map_ok(move |response| {
        let mut response = guarded(response, asks_for_password);
        let (problem, took) = (response.extensions().get::<HttpError>(), begun.elapsed());
        let labels = RequestLabels {
            method,
            route,
            status: response.status().as_u16(),
            code: problem.map_or("", |problem| problem.code),
        };
        log(&labels, problem, took);
        news.metrics.answered(labels, took);
        response.headers_mut().insert(REQUEST_ID, id);
        response
    });
    answered.instrument(span)
}

fn log(request: &RequestLabels, problem: Option<&HttpError>, took: Duration) {
    if request.code == codes::LEDGER_FULL && !claim_full_disk_line() {
        return;
    }

    let (method, route, status) = (request.method, request.route.as_str(), request.status);
    let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
    let code = problem.map(|it| it.code);
    // The detail is logged as a string, so that it is escaped.
    match problem
        .filter(|_| status >= 500 && !WAITING.contains(&request.code))
        .map(|it| it.detail.as_str())
    {
        Some(detail) => tracing::error!(method, route, status, micros, code, detail, "failed"),
        None if is_routine(request) => {
            tracing::debug!(method, route, status, micros, "answered");
        }
        None => tracing::info!(method, route, status, micros, code, "answered"),
    }
}

/// Returns true at most once in [`FULL_DISK_INTERVAL`].
fn claim_full_disk_line() -> bool {
    static LOGGED_AT: Mutex<Option<Instant>> = Mutex::new(None);
    let mut logged_at = LOGGED_AT.lock();
    let is_due = logged_at.is_none_or(|at| at.elapsed() >= FULL_DISK_INTERVAL);
    if is_due {
        *logged_at = Some(Instant::now());
    }
    is_due
}

/// Returns whether a request only read something, or is one of the many that programs repeat all day.
fn is_routine(request: &RequestLabels) -> bool {
    let route = request.route.as_str();
    let is_repeated = REPEATED.contains(&route) || route.starts_with("/v1/peers/");
    request.status < 400 && (request.method != "POST" || is_repeated)
}

/// The request id that the client sent, if it is short and has only safe characters; otherwise a new id.
fn id_of(request: &Request) -> HeaderValue {
    let given = request.headers().get(&REQUEST_ID).filter(|id| {
        let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.:".contains(byte);
        !id.is_empty() && id.len() <= MAX_ID_BYTES && id.as_bytes().iter().all(is_plain)
    });
    let new = || HeaderValue::try_from(new_id());
    let id = given.cloned().or_else(|| new().ok());
    id.unwrap_or(HeaderValue::from_static("-"))
}

/// A request id that is unique across servers.
fn new_id() -> String {
    static SERVICE: LazyLock<Uuid> = LazyLock::new(Uuid::new_v4);
    static REQUESTS: AtomicU64 = AtomicU64::new(1);
    let number = REQUESTS.fetch_add(1, Ordering::Relaxed);
    format!("{}-{number}", SERVICE.simple())
}
