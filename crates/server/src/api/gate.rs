//! `/v1/gate`: a decision as an HTTP status, for the forward authentication of reverse proxies.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;
use serde_json::{Value, json};

use crate::api::description::{Endpoint, get};
use crate::api::group::CheckRequest;
use crate::api::schemas;
use crate::auth::access::{self, Client, TokenScope};
use crate::error::HttpError;
use crate::http::parameters::Parameters;
use crate::service::Service;
use althing::authorization::Health;
use althing::internal::records::DeniedRequest;
use althing_views::answer::AnswerView;

pub(crate) fn endpoint() -> Endpoint {
    // No scope here: the handler authenticates, from its own header.
    let mut endpoint = get("gate", "/v1/gate", gate, None)
        .says("Forward authentication, for any method: 200 if allowed, 403 if denied, otherwise 503. \
               A token with the scope `check` goes in `X-Althing-Token`. Errors have OpenAI's shape. \
               A 200 from a server that may be missing decisions has its health state in `X-Althing-Warning`")
        .takes("subject! kind delegations context*")
        .gives(schemas::inline::<Permission>)
        .fails_with(errors);
    endpoint.handler = any(gate);
    endpoint
}

fn errors(generator: &mut SchemaGenerator) -> Value {
    let schema = schemas::derive(generator, schemas::inline::<Rejection<'_>>);
    json!({
        "description": "A denial (403) or no decision (503), as an OpenAI error",
        "headers": {"X-Althing-Reason": {"description": "The error's code", "schema": {"type": "string"}}},
        "content": {"application/json": {"schema": schema}},
    })
}

/// The answer that lets a request pass.
#[derive(Serialize, JsonSchema)]
struct Permission {
    /// Always true.
    allowed: bool,
    /// Why the server may be missing recent decisions. Left out if it is healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
}

/// The answer that stops a request.
#[derive(Serialize, JsonSchema)]
struct Rejection<'a> {
    error: OpenAiError<'a>,
}

/// An error as OpenAI's clients expect it.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct OpenAiError<'a> {
    /// The reason of the denial, or the error's stable code.
    code: &'static str,
    /// What went wrong, for people.
    message: &'a str,
    /// Always null.
    param: Option<&'static str>,
    /// `permission_error` or `server_error`.
    #[serde(rename = "type")]
    kind: &'static str,
}

async fn gate(
    State(service): State<Arc<Service>>,
    parameters: Result<Parameters, HttpError>,
    request: Request,
) -> Response {
    let client = authenticate(&service, request);
    let decided = async { decide(&service, &client?, parameters?).await };
    // A wrong token or query is the proxy's fault. A 401 or 400 would make its client blame itself.
    decided.await.unwrap_or_else(|error| {
        refusal(HttpError {
            status: StatusCode::SERVICE_UNAVAILABLE,
            ..error
        })
    })
}

/// Authenticates the proxy by `X-Althing-Token`. The method, `Authorization` and cookies belong to the forwarded
/// request, so they are ignored.
fn authenticate(service: &Service, mut request: Request) -> Result<Client, HttpError> {
    *request.method_mut() = Method::GET;
    let headers = request.headers_mut();
    headers.remove(header::COOKIE);
    headers.remove(header::AUTHORIZATION);
    if let Some(token) = headers.remove("x-althing-token")
        && let Ok(bearer) = HeaderValue::from_bytes(&[b"Bearer ", token.as_bytes()].concat())
    {
        headers.insert(header::AUTHORIZATION, bearer);
    }
    access::client(service, TokenScope::Check, &request).map_err(|error| HttpError {
        detail: format!(
            "Althing rejected the proxy's X-Althing-Token: {}",
            error.detail
        ),
        ..error
    })
}

async fn decide(
    service: &Service,
    client: &Client,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let asked = CheckRequest::take(&mut parameters)?;
    parameters.end()?;

    let authorizer = service.authorizer_or_last().await?;
    let query = asked.resolve(authorizer.state())?;
    let question = query.question();
    let answer = authorizer.authorize(question)?;

    if answer.is_allowed() {
        if client.is_own {
            service.gates.passed(client, question, &answer);
        }
        return Ok(permission(&authorizer.health()));
    }

    // Anonymous clients may query an open server, but must not add to the member's records.
    if client.is_own {
        let request = DeniedRequest::new(query.kind, &query.context);
        let ended = authorizer.ended_grant(query.kind, &query.subject, &query.context);
        service
            .denials
            .count_request(&query.subject, request, ended, answer.reason(), answer.at());
    }

    let view = AnswerView::check(&authorizer, question, &answer);
    Ok(refusal(HttpError::new(
        StatusCode::FORBIDDEN,
        answer.reason(),
        &view.sentence,
    )))
}

fn permission(health: &Health) -> Response {
    let body = Permission {
        allowed: true,
        warning: health.warning(),
    };
    // Proxies discard the body of a 200, but can log its headers or pass them on.
    let warning = health
        .problem()
        .map(|_| [("x-althing-warning", health.state())]);
    (warning, Json(body)).into_response()
}

fn refusal(error: HttpError) -> Response {
    let kind = match error.status {
        StatusCode::FORBIDDEN => "permission_error",
        _ => "server_error",
    };
    let body = Rejection {
        error: OpenAiError {
            code: error.code,
            message: &error.detail,
            param: None,
            kind,
        },
    };
    // nginx discards the body of an `auth_request`, but can read its headers.
    let headers = [("x-althing-reason", error.code)];
    let mut response = (error.status, headers, Json(body)).into_response();
    response.extensions_mut().insert(error);
    response
}
