//! All routes, and the middleware that applies to every response.

use std::sync::{Arc, LazyLock};

use axum::Json;
use axum::Router;
use axum::body::{Body, Bytes, HttpBody as _, to_bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, Route};
use schemars::JsonSchema;
use serde::Serialize;
use tower::layer::layer_fn;
use tower::service_fn;

use crate::api::description::{ApiDescription, Endpoint, describe};
use crate::api::endpoints::endpoints;
use crate::api::metrics;
use crate::api::records::traces;
use crate::auth::access::{self, TokenScope};
use crate::codes;
use crate::error::HttpError;
use crate::http::observe::observe;
use crate::http::shares::ShareGuard;
use crate::http::slow_bodies;
use crate::pages;
use crate::service::{Asker, Service};
use crate::tasks::resources::Resources;
use crate::tasks::waking;
use althing::LedgerId;
use althing::ledger::clock::system_time;
use althing_app::status::Status;
use althing_hosting::internal::{ClusterRole, WRITER_BUSY_HEADER};
use althing_views::wording::vocabulary::Vocabulary;

/// The answer of a running process.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Liveness {
    /// Always `alive`.
    status: &'static str,
}

/// The liveness probe: succeeds while the process is running.
pub(crate) async fn alive() -> Json<Liveness> {
    Json(Liveness { status: "alive" })
}

/// The answer of a server that should receive traffic.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Readiness {
    /// The number of entries.
    entries: u64,
    /// The ledger.
    ledger: LedgerId,
    /// Always `ready`.
    status: &'static str,
}

/// The readiness probe: whether this server should receive traffic.
pub(crate) async fn ready(State(service): State<Arc<Service>>) -> Result<Response, HttpError> {
    let found = service.ready().await?;
    let readiness = Readiness {
        entries: found.view.head.seq,
        ledger: found.view.state.ledger,
        status: "ready",
    };
    let mut response = Json(readiness).into_response();
    if found.is_writer_busy {
        response.headers_mut().insert(WRITER_BUSY_HEADER, 1.into());
    }
    Ok(response)
}

/// Returns the OpenAPI document.
pub(crate) async fn openapi() -> Json<&'static ApiDescription> {
    static DESCRIPTION: LazyLock<ApiDescription> = LazyLock::new(|| describe(&endpoints()));
    Json(&DESCRIPTION)
}

/// The media type of the Prometheus text format.
pub(crate) const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Returns the metrics in the Prometheus text format.
pub(crate) async fn metrics(asker: Asker) -> Result<Response, HttpError> {
    let service = Arc::clone(&asker.service);
    let text = service.news.metrics.text(*service.news.head.borrow());
    let mut text = text.map_err(|error| HttpError::internal("server.metrics", error))?;

    let measured = Arc::clone(&service);
    let resources = move || {
        waking::note_scrape(&measured, system_time());
        let failing = measured.outbox.failing_addresses();
        Ok(metrics::resources(&Resources::of(&measured)) + &metrics::mail(failing))
    };
    text += &asker.read(resources).await?;

    if let Ok(authorizer) = service.authorizer_or_last().await {
        let reader = asker.clone();
        let waiting = move || {
            let situation = service.situation(&authorizer);
            let inquiry = service.inquiry(reader.access(), None, Vocabulary::Ledger);
            let status = Status::of(&situation, inquiry)?;
            let cluster = ClusterRole::of(&service.node).cluster_status();
            Ok(metrics::attention(&status)
                + &metrics::waiting_stops(&service, &situation.state)
                + &metrics::waiting(&status.view(Some(u64::MAX)))
                + &metrics::unjudged(&status.own.unjudged)
                + &metrics::after_stop(status.own.around_stops.as_deref())
                + &metrics::health(&authorizer, &status.node)
                + &cluster.map_or_else(String::new, |status| metrics::cluster(status.ok()))
                + &metrics::stops(&status.confirmations, &reader.leases()?))
        };
        text += &asker.read(waiting).await?;
    }

    Ok(([(header::CONTENT_TYPE, METRICS)], text).into_response())
}

/// The routes of a service.
pub(crate) fn router(service: &Arc<Service>) -> Router {
    let mut router = Router::new();
    for Endpoint {
        path,
        mut handler,
        scope,
        ..
    } in endpoints()
    {
        if let Some(scope) = scope {
            handler = gated(service, scope, handler);
        }
        if path == traces::ROUTE {
            handler = handler.route_layer(from_fn(traces::with_status));
        }
        if [".csv", ".ics", ".atom"]
            .iter()
            .any(|end| path.ends_with(end))
        {
            let board = pages::Board::Founded(Arc::clone(service));
            handler = handler.route_layer(from_fn_with_state(board, pages::errors::of_downloads));
        }
        router = router.route(path, handler);
    }

    // `from_fn` is avoided here, because it clones all inner layers again for each request.
    let news = Arc::clone(&service.news);
    let observer = layer_fn(move |mut next: Route| {
        let news = Arc::clone(&news);
        service_fn(move |request| observe(Arc::clone(&news), request, &mut next))
    });
    let time_limit = service.patience;
    let body_timeout = layer_fn(move |mut next: Route| {
        service_fn(move |request| slow_bodies::limit(time_limit, request, &mut next))
    });

    router
        .merge(pages::router(service))
        .method_not_allowed_fallback(other_method)
        .layer(body_timeout)
        .layer(observer)
        .with_state(Arc::clone(service))
}

/// Requires `scope` for a route. Large responses to checks and reads also wait for a share of the memory budget.
pub(crate) fn gated(
    service: &Arc<Service>,
    scope: TokenScope,
    handler: MethodRouter<Arc<Service>>,
) -> MethodRouter<Arc<Service>> {
    let keeper = Arc::clone(service);
    let gate = layer_fn(move |mut next: Route| {
        let service = Arc::clone(&keeper);
        service_fn(move |request| access::pass(&service, scope, request, &mut next))
    });
    if matches!(scope, TokenScope::Check | TokenScope::Read) {
        let room = from_fn_with_state(Arc::clone(service), with_room);
        return handler.route_layer(room).route_layer(gate);
    }
    // A write has already happened when its response is ready, so that response must never fail for lack of memory.
    handler.route_layer(gate)
}

/// Responses up to this size don't count against the memory budget.
const SHORT: usize = 16 << 10;

/// Reserves memory for a large response until its last byte is sent.
async fn with_room(asker: Asker, request: Request, next: Next) -> Result<Response, HttpError> {
    let (parts, body) = next.run(request).await.into_parts();
    let length = body
        .size_hint()
        .exact()
        .and_then(|it| usize::try_from(it).ok());
    let Some(length) = length.filter(|length| *length > SHORT) else {
        return Ok(Response::from_parts(parts, body));
    };

    let room = asker.room(length).await?;
    let bytes = to_bytes(body, length).await;
    let bytes = bytes.map_err(|error| HttpError::internal("server.answer", error))?;
    let sent = Bytes::from_owner(SentAnswer { bytes, _room: room });
    Ok(Response::from_parts(parts, Body::from(sent)))
}

/// A response body, with its reservation in the memory budget.
struct SentAnswer {
    bytes: Bytes,
    _room: ShareGuard,
}

impl AsRef<[u8]> for SentAnswer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

pub(crate) async fn other_method() -> HttpError {
    let status = StatusCode::METHOD_NOT_ALLOWED;
    HttpError::new(
        status,
        codes::REQUEST_METHOD,
        "this route does not support the method",
    )
    .api_hint("GET /openapi.json lists the routes and methods")
}

/// Turns every rejection into a problem document, and adds the headers that stop browsers from sniffing the content
/// type or embedding the response in another origin's page. Caching is forbidden unless the route allows it.
pub(crate) fn guarded(mut response: Response, asks_for_password: bool) -> Response {
    const RESOURCES: HeaderName = HeaderName::from_static("cross-origin-resource-policy");
    let is_told = response.extensions().get::<HttpError>().is_some();
    if !is_told && let Some(error) = HttpError::of(&response) {
        response = error.into_response();
    }

    let is_unknown = response.status() == StatusCode::UNAUTHORIZED;
    let headers = response.headers_mut();
    if is_unknown {
        let scheme = if asks_for_password { "Basic" } else { "Bearer" };
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
    }

    // Replicas compare their clocks with this header. The one from hyper stands still after the clock is set back.
    if let Ok(date) = HeaderValue::try_from(althing_hosting::internal::http_date()) {
        headers.insert(header::DATE, date);
    }

    // A proxy may cache an unmarked response, and then serve it without a login or after a revocation.
    headers
        .entry(header::CACHE_CONTROL)
        .or_insert(HeaderValue::from_static("no-store"));
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    headers.insert(RESOURCES, HeaderValue::from_static("same-origin"));
    response
}
