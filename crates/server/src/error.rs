//! Error responses: problem documents (RFC 9457) with the library's stable codes.

use std::fmt::Display;
use std::io;
use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::Serialize;

use crate::codes;
use althing::ledger::past::{NoSuchPoint, TwoEntries};
use althing::ledger::signing::SignError;
use althing::replay::ReplayError;
use althing::{LedgerError, Timestamp};

/// Why a request failed.
#[derive(Debug, Clone)]
pub(crate) struct HttpError {
    pub(crate) status: StatusCode,
    /// The stable code.
    pub(crate) code: &'static str,
    /// What went wrong, usually as what was expected and what was found.
    pub(crate) detail: String,
    /// Advice for the client.
    pub(crate) hint: Option<String>,
    /// Whether the hint is only for programmers, so that pages leave it out.
    pub(crate) is_hint_about_api: bool,
    /// The server's time, if a login was refused for its date.
    pub(crate) server_time: Option<Timestamp>,
}

/// The length limit for a detail, in characters, since it may quote the client's input.
const MAX_DETAIL: usize = 1_000;

impl HttpError {
    pub(crate) fn new(status: StatusCode, code: &'static str, detail: impl Display) -> Self {
        Self {
            status,
            code,
            detail: detail.to_string().chars().take(MAX_DETAIL).collect(),
            hint: None,
            is_hint_about_api: false,
            server_time: None,
        }
    }

    /// 400: the request is malformed.
    pub(crate) fn bad_request(code: &'static str, detail: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code, detail)
    }

    /// 404: the requested item does not exist.
    pub(crate) fn not_found(code: &'static str, detail: impl Display) -> Self {
        Self::new(StatusCode::NOT_FOUND, code, detail)
    }

    /// 409: the ledger's state does not allow the request.
    pub(crate) fn conflict(code: &'static str, detail: impl Display) -> Self {
        Self::new(StatusCode::CONFLICT, code, detail)
    }

    /// 503: a temporary failure, so the client may retry.
    pub(crate) fn busy(code: &'static str, detail: impl Display) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, code, detail)
    }

    /// 500: a failure that is not the client's fault.
    pub(crate) fn internal(code: &'static str, detail: impl Display) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, code, detail)
    }

    pub(crate) fn hint(mut self, hint: impl Display) -> Self {
        self.hint = Some(hint.to_string());
        self.is_hint_about_api = false;
        self
    }

    /// A hint that names a route.
    pub(crate) fn api_hint(self, hint: impl Display) -> Self {
        Self {
            is_hint_about_api: true,
            ..self.hint(hint)
        }
    }

    pub(crate) fn hint_for_people(&self) -> Option<&str> {
        if self.is_hint_about_api {
            return None;
        }
        self.hint.as_deref()
    }

    /// The error that a response reports. Axum's own rejections carry none, so they get a generic error.
    pub(crate) fn of(response: &Response) -> Option<Self> {
        if let Some(error) = response.extensions().get::<Self>() {
            return Some(error.clone());
        }
        let status = response.status();
        status.is_client_error().then(|| {
            Self::new(
                status,
                codes::REQUEST_MALFORMED,
                "the request can't be read",
            )
        })
    }

    fn document(&self) -> Problem<'_> {
        Problem {
            code: self.code,
            detail: &self.detail,
            hint: self.hint.as_deref(),
            server_time: self.server_time,
            status: self.status.as_u16(),
            title: self.status.canonical_reason(),
            kind: format!("urn:althing:problem:{}", self.code),
        }
    }
}

/// A problem document (RFC 9457).
#[derive(Serialize, JsonSchema)]
pub(crate) struct Problem<'a> {
    /// The stable code.
    code: &'static str,
    /// What went wrong, for people.
    detail: &'a str,
    /// What to do about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    hint: Option<&'a str>,
    /// The server's time, if it refused a login for its date.
    #[serde(skip_serializing_if = "Option::is_none")]
    server_time: Option<Timestamp>,
    /// The HTTP status.
    status: u16,
    /// The name of the HTTP status.
    title: Option<&'static str>,
    /// The code as a URN.
    #[serde(rename = "type")]
    kind: String,
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let kind = [(header::CONTENT_TYPE, "application/problem+json")];
        let mut response = (self.status, kind, Json(self.document())).into_response();
        let again = [
            StatusCode::SERVICE_UNAVAILABLE,
            StatusCode::INSUFFICIENT_STORAGE,
        ];
        if again.contains(&self.status) {
            response.headers_mut().insert(header::RETRY_AFTER, 1.into());
        }
        // The request log and the HTML error pages read the error from here.
        response.extensions_mut().insert(self);
        response
    }
}

impl From<&LedgerError> for HttpError {
    fn from(error: &LedgerError) -> Self {
        let status = match error {
            LedgerError::Refused(_) => StatusCode::CONFLICT,
            LedgerError::Open(_)
            | LedgerError::Clock(_)
            | LedgerError::Starting
            | LedgerError::Behind
            | LedgerError::Closed => StatusCode::SERVICE_UNAVAILABLE,
            _ if error.code() == codes::LEDGER_FULL => StatusCode::INSUFFICIENT_STORAGE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        let problem = Self::new(status, error.code(), error);
        match error {
            LedgerError::Clock(clock) => problem.hint(clock.hint()),
            _ => problem,
        }
    }
}

impl From<Arc<LedgerError>> for HttpError {
    fn from(error: Arc<LedgerError>) -> Self {
        error.as_ref().into()
    }
}

impl From<SignError> for HttpError {
    fn from(error: SignError) -> Self {
        let (code, detail) = (error.code(), error.to_string());
        match error {
            SignError::Refused(_) | SignError::Statement(_) => Self::conflict(code, detail),
            SignError::NoMember { .. } | SignError::HasLeft { .. } => {
                Self::conflict(code, detail).hint("start the server with the member's current key")
            }
            SignError::Journal(_) if code == codes::KEY_SIGNER => Self::busy(code, detail)
                .hint("send the request again once the signer program works; if its path has changed, restart the server"),
            SignError::Journal(_) | SignError::Key(_) | SignError::Checkpoint(_) => {
                Self::internal(code, detail)
            }
        }
    }
}

/// Files of the ledger that can't be read.
impl From<io::Error> for HttpError {
    fn from(error: io::Error) -> Self {
        Self::internal("ledger.io", error)
    }
}

impl From<ReplayError> for HttpError {
    fn from(error: ReplayError) -> Self {
        Self::internal(error.code(), error)
    }
}

impl From<NoSuchPoint> for HttpError {
    fn from(error: NoSuchPoint) -> Self {
        Self::not_found(error.code(), error)
            .api_hint("GET /v1/ledger says how many entries there are")
    }
}

impl From<TwoEntries> for HttpError {
    fn from(error: TwoEntries) -> Self {
        Self::bad_request(error.code(), error)
    }
}
