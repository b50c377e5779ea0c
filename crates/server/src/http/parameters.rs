//! Parses request parameters and bodies.

use std::fmt::Display;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody as _, to_bytes};
use axum::extract::{FromRequest, FromRequestParts, Query, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use http_body_util::LengthLimitError;
use serde::de::DeserializeOwned;

use crate::codes;
use crate::error::HttpError;
use crate::http::shares::ShareGuard;
use crate::http::slow_bodies::BodyTimeout;
use crate::service::{Asker, Service};
use althing_views::input;

/// The longest wait of a long poll.
const MAX_WAIT: Duration = Duration::from_secs(30);

/// A request's query parameters. The handler takes those that it knows, and any that remain are an error. A parameter
/// with an empty value counts as absent, like a form field that was left blank.
#[derive(Debug, Default)]
pub(crate) struct Parameters(Vec<(String, String)>);

impl<S: Sync> FromRequestParts<S> for Parameters {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpError> {
        let pairs = Query::<Vec<(String, String)>>::try_from_uri(&parts.uri);
        let Query(mut pairs) = pairs
            .map_err(|error| HttpError::bad_request(codes::REQUEST_QUERY, error.body_text()))?;
        pairs.retain(|(_, value)| !value.is_empty());
        Ok(Self(pairs))
    }
}

/// The error for an invalid parameter.
pub(crate) fn bad(name: &str, problem: impl Display) -> HttpError {
    HttpError::bad_request(codes::REQUEST_QUERY, format!("{name}: {problem}"))
}

impl Parameters {
    /// Adds a parameter that came from elsewhere, such as the path or a header.
    pub(crate) fn with(mut self, name: &str, value: String) -> Self {
        self.0.push((name.to_owned(), value));
        self
    }

    /// Whether a checkbox was ticked.
    pub(crate) fn flag(&mut self, name: &str) -> bool {
        !self.all(name).is_empty()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }

    /// Removes and returns all parameters that have not been taken yet.
    pub(crate) fn rest(&mut self) -> Vec<(String, String)> {
        std::mem::take(&mut self.0)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(it, _)| it == name)
    }

    /// All values of a parameter that may be given several times.
    pub(crate) fn all(&mut self, name: &str) -> Vec<String> {
        let taken = self.0.extract_if(.., |(it, _)| it == name);
        taken.map(|(_, value)| value).collect()
    }

    /// The value of a parameter that may be given once.
    pub(crate) fn take<T: FromStr<Err: Display>>(
        &mut self,
        name: &str,
    ) -> Result<Option<T>, HttpError> {
        let mut values = self.all(name);
        let value = values.pop();
        if !values.is_empty() {
            return Err(bad(name, "must be given only once"));
        }
        let value = value.map(|value| value.parse::<T>());
        value.transpose().map_err(|error| bad(name, error))
    }

    /// As [`take`](Self::take), for a number.
    pub(crate) fn number(&mut self, name: &str) -> Result<Option<u64>, HttpError> {
        let text = self.take::<String>(name)?;
        let number = text.map(|text| text.parse().map_err(|_| bad(name, "expected a number")));
        number.transpose()
    }

    /// How long a long poll may wait for something new.
    pub(crate) fn wait(&mut self) -> Result<Duration, HttpError> {
        let Some(text) = self.take::<String>("wait")? else {
            return Ok(Duration::ZERO);
        };
        let wait = input::timeout(&text).map_err(|problem| bad("wait", problem))?;
        Ok(wait.min(MAX_WAIT))
    }

    /// As [`take`](Self::take), for a required parameter.
    pub(crate) fn require<T: FromStr<Err: Display>>(&mut self, name: &str) -> Result<T, HttpError> {
        self.take(name)?.ok_or_else(|| bad(name, "required"))
    }

    /// Fails if any parameter is left that the handler has not taken.
    pub(crate) fn end(self) -> Result<(), HttpError> {
        match self.0.first() {
            None => Ok(()),
            Some((name, _)) => {
                Err(bad(name, "unknown parameter")
                    .api_hint("GET /openapi.json lists the parameters"))
            }
        }
    }
}

/// The fields of a posted form, together with the parameters in its URL.
pub(crate) struct Posted(pub(crate) Parameters);

impl FromRequest<Arc<Service>> for Posted {
    type Rejection = HttpError;

    async fn from_request(request: Request, service: &Arc<Service>) -> Result<Self, HttpError> {
        let (mut parts, body) = request.into_parts();
        let mut parameters = Parameters::from_request_parts(&mut parts, service).await?;
        let body = RequestBody::from_request(Request::from_parts(parts, body), service).await?;
        let fields = form_urlencoded::parse(body.as_bytes()).into_owned();
        parameters
            .0
            .extend(fields.filter(|(_, value)| !value.is_empty()));
        Ok(Self(parameters))
    }
}

/// The default size limit for a request body.
pub(crate) const MAX_BODY: usize = 1 << 20;

/// A body as text, with its reservation in the server's memory budget.
pub(crate) struct RequestBody {
    text: String,
    _room: ShareGuard,
}

impl FromRequest<Arc<Service>> for RequestBody {
    type Rejection = HttpError;

    async fn from_request(request: Request, service: &Arc<Service>) -> Result<Self, HttpError> {
        let RawBody { bytes, room } = RawBody::from_request(request, service).await?;
        let text = String::from_utf8(bytes)
            .map_err(|error| HttpError::bad_request(codes::BODY_MALFORMED, error))?;
        Ok(Self { text, _room: room })
    }
}

/// A body as bytes, with its reservation in the server's memory budget.
pub(crate) struct RawBody {
    pub(crate) bytes: Vec<u8>,
    pub(crate) room: ShareGuard,
}

impl FromRequest<Arc<Service>> for RawBody {
    type Rejection = HttpError;

    async fn from_request(request: Request, service: &Arc<Service>) -> Result<Self, HttpError> {
        Self::read(request, service, MAX_BODY).await
    }
}

impl RawBody {
    pub(crate) async fn read(
        request: Request,
        service: &Arc<Service>,
        max_bytes: usize,
    ) -> Result<Self, HttpError> {
        let (mut parts, body) = request.into_parts();
        let asker = Asker::from_request_parts(&mut parts, service).await?;

        let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
        if announced > max_bytes {
            return Err(too_long(max_bytes));
        }

        let length = if body.size_hint().exact().is_some() {
            announced
        } else {
            max_bytes
        };
        let room = asker.room(length).await?;

        let bytes = whole_body(body, max_bytes).await?;
        Ok(Self {
            bytes: bytes.into(),
            room,
        })
    }
}

/// Reads a body of at most `max_bytes`.
pub(crate) async fn whole_body(body: Body, max_bytes: usize) -> Result<Bytes, HttpError> {
    to_bytes(body, max_bytes).await.map_err(|error| {
        let error = error.into_inner();
        if error.is::<LengthLimitError>() {
            return too_long(max_bytes);
        }
        match error
            .source()
            .and_then(|cause| cause.downcast_ref::<BodyTimeout>())
        {
            Some(timeout) => too_slow(*timeout),
            None => HttpError::bad_request(codes::BODY_INCOMPLETE, "the body was cut off"),
        }
    })
}

pub(super) fn too_slow(timeout: BodyTimeout) -> HttpError {
    HttpError::new(StatusCode::REQUEST_TIMEOUT, codes::BODY_SLOW, timeout)
}

fn too_long(max_bytes: usize) -> HttpError {
    let message = format!("expected a whole body of at most {max_bytes} bytes");
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, codes::BODY_TOO_LONG, message)
}

impl RequestBody {
    /// Returns whether the body starts like a JSON array.
    pub(crate) fn is_list(&self) -> bool {
        self.text.trim_start().starts_with('[')
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }

    /// Reads the body as JSON.
    pub(crate) fn parse<T: DeserializeOwned>(&self) -> Result<T, HttpError> {
        let value = serde_json::from_str(&self.text);
        value.map_err(|error| HttpError::bad_request(codes::BODY_MALFORMED, error))
    }
}
