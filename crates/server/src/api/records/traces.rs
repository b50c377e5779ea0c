//! Accepts traces from an OpenTelemetry exporter, over OTLP/HTTP.

use std::io::Read as _;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use flate2::read::MultiGzDecoder;
use prost::Message;
use schemars::{Schema, SchemaGenerator, json_schema};
use serde::Serialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::{options, otlp};
use crate::api::description::{Endpoint, post};
use crate::api::schemas;
use crate::auth::access::TokenScope;
use crate::blocking::blocking;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, RawBody, bad};
use crate::service::Asker;
use althing::records::{EventKind, LogWarning, RecordEvent, RecordsError};
use althing_logs::{Format, record_export};

pub(crate) const ROUTE: &str = "/v1/traces";

/// Names the mapping. OTLP allows an exporter to drop the query of its endpoint, but not its headers.
const MAPPING_HEADER: &str = "X-Althing-Mapping";

/// The limit that OTLP recommends, before and after decompression.
const MAX_BYTES: usize = 64 << 20;

/// The server's errors after which an exporter sends its batch again.
const RETRIED: [StatusCode; 2] = [
    StatusCode::TOO_MANY_REQUESTS,
    StatusCode::SERVICE_UNAVAILABLE,
];

pub(crate) fn endpoint() -> Endpoint {
    post("exportTraces", ROUTE, export, TokenScope::Record)
        .says("Records the calls in a trace: OTLP/HTTP in JSON or protobuf, with that protocol's responses and errors. \
               Name the mapping in `X-Althing-Mapping`, because some exporters drop the query")
        .takes("mapping subjects* context* erasable")
        .accepts(request_schema)
        .gives(schemas::inline::<otlp::Response>)
        .fails_with(errors)
}

fn request_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"description": "Free-form here: an `ExportTraceServiceRequest`, as OTLP specifies it."})
}

fn errors(generator: &mut SchemaGenerator) -> Value {
    let schema = schemas::derive(generator, schemas::inline::<otlp::Status>);
    json!({
        "description": "An error, as OTLP's `Status` message in the encoding of the request",
        "content": {"application/json": {"schema": schema}},
    })
}

#[derive(Clone, Copy)]
enum Encoding {
    Protobuf,
    Json,
}

impl Encoding {
    fn of(headers: &HeaderMap) -> Option<Self> {
        let given = headers.get(header::CONTENT_TYPE)?.to_str().ok()?;
        let essence = given.split(';').next()?.trim();
        let mut known = [Self::Protobuf, Self::Json].into_iter();
        known.find(|encoding| encoding.media_type().eq_ignore_ascii_case(essence))
    }

    const fn media_type(self) -> &'static str {
        match self {
            Self::Protobuf => "application/x-protobuf",
            Self::Json => "application/json",
        }
    }

    fn encode(self, message: &(impl Message + Serialize)) -> Vec<u8> {
        match self {
            Self::Protobuf => message.encode_to_vec(),
            Self::Json => json!(message).to_string().into(),
        }
    }

    /// Returns a request as one line of JSON, without any unknown fields beside its spans.
    fn to_json(self, body: &[u8]) -> Result<Vec<u8>, HttpError> {
        #[derive(serde::Deserialize, Serialize)]
        #[serde(rename_all = "camelCase", expecting = "an ExportTraceServiceRequest")]
        struct Export<'a> {
            #[serde(default, borrow)]
            resource_spans: Vec<&'a RawValue>,
        }

        let mut json = match self {
            Self::Protobuf if otlp::is_too_dense(body) => {
                return Err(malformed("the body holds millions of nearly empty spans or values; export smaller batches"));
            }
            Self::Protobuf => serde_json::to_vec(&otlp::Request::decode(body).map_err(malformed)?),
            Self::Json => {
                serde_json::to_vec(&serde_json::from_slice::<Export<'_>>(body).map_err(malformed)?)
            }
        }
        .map_err(malformed)?;
        json.retain(|byte| !matches!(byte, b'\n' | b'\r'));
        Ok(json)
    }
}

fn malformed(error: impl std::fmt::Display) -> HttpError {
    HttpError::bad_request(codes::BODY_MALFORMED, error)
}

fn unsupported(message: &str) -> HttpError {
    HttpError::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        codes::BODY_TYPE,
        message,
    )
}

fn decompress(body: &[u8]) -> Result<Vec<u8>, HttpError> {
    let mut plain = Vec::new();
    let mut limited = MultiGzDecoder::new(body).take(MAX_BYTES as u64 + 1);
    limited.read_to_end(&mut plain).map_err(malformed)?;
    if plain.len() > MAX_BYTES {
        let message = "the body expands to more than 64 MiB; export smaller batches";
        return Err(HttpError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            codes::BODY_TOO_LONG,
            message,
        ));
    }
    Ok(plain)
}

/// Takes the mapping's name from the header, the query or both.
fn mapping_of(
    headers: &HeaderMap,
    parameters: &mut Parameters,
) -> Result<Option<String>, HttpError> {
    let mut names = parameters.all("mapping");
    for value in headers.get_all(MAPPING_HEADER) {
        names.push(String::from_utf8_lossy(value.as_bytes()).into_owned());
    }
    names.dedup();
    if names.len() > 1 {
        let problem = format!("the request names several mappings; name one, in {MAPPING_HEADER}");
        return Err(bad("mapping", problem));
    }
    Ok(names.pop())
}

/// Records a batch. An exporter drops a batch that is refused, so the refusal is recorded for the status.
async fn export(
    asker: Asker,
    parameters: Parameters,
    request: Request,
) -> Result<Response, HttpError> {
    let outcome = record(&asker, parameters, request).await;
    if let Err(error) = &outcome
        && !RETRIED.contains(&error.status)
    {
        // Record only the code: the message may quote personal data from the batch, which could not be erased later.
        let event = RecordEvent::new(EventKind::BatchRefused, asker.service.ledger.now())
            .with_detail(error.code);
        let records = asker.service.records.records.clone();
        if let Ok(Err(error)) = blocking(move || records.append_events(vec![event])).await {
            tracing::warn!(%error, "a refused batch of spans could not be counted");
        }
    }
    outcome
}

/// Records the spans that are calls, and answers once they are durable.
async fn record(
    asker: &Asker,
    mut parameters: Parameters,
    request: Request,
) -> Result<Response, HttpError> {
    let encoding = Encoding::of(request.headers());
    let encoding = encoding.ok_or_else(|| {
        unsupported("expected the content type application/x-protobuf or application/json")
    })?;
    let is_compressed = match request
        .headers()
        .get(header::CONTENT_ENCODING)
        .map(HeaderValue::as_bytes)
    {
        None | Some(b"identity") => false,
        Some(b"gzip") => true,
        Some(_) => return Err(unsupported("expected the content encoding gzip, or none")),
    };

    if parameters.has("subject") {
        return Err(bad(
            "subject",
            "a trace holds calls of models and of agents; set default_model or default_agent in a mapping",
        ));
    }

    if let Some(name) = mapping_of(request.headers(), &mut parameters)? {
        parameters = parameters.with("mapping", name);
    }
    let options = options(asker, "action", Format::JsonLines, &mut parameters).await?;
    let options = Arc::new(options.taking_all_calls());
    parameters.end()?;
    let RawBody { bytes, room } = RawBody::read(request, &asker.service, MAX_BYTES).await?;

    let desk = &asker.service.records;
    let records = desk.records.clone();
    let permit = Arc::clone(&desk.expanding).acquire_owned().await.ok();
    let written = blocking(move || -> Result<_, HttpError> {
        // The body's memory stays reserved until it is written, even if the client has disconnected.
        let _held = (room, permit);
        let body = if is_compressed {
            decompress(&bytes)?
        } else {
            bytes
        };
        let json = encoding.to_json(&body)?;
        drop(body);
        Ok(record_export(&records, &json, &options)?)
    });

    let report = written
        .await
        .map_err(|_| HttpError::from(&RecordsError::Closed))??;
    if report.counts().recorded > 0 {
        desk.log(&asker.client.id);
    }

    let is_shown =
        |warning: &&LogWarning| report.unjudged() > 0 || warning.code() != codes::RECORD_NAME;
    for warning in report.warnings().filter(is_shown) {
        desk.log_warning(warning);
    }

    let warnings: Vec<_> = report
        .warnings()
        .filter(is_shown)
        .take(8)
        .map(ToString::to_string)
        .collect();
    let partial_success = (!warnings.is_empty()).then(|| otlp::PartialSuccess {
        error_message: warnings.join("\n"),
    });
    let body = encoding.encode(&otlp::Response { partial_success });
    Ok(([(header::CONTENT_TYPE, encoding.media_type())], body).into_response())
}

/// Rewrites an error as the `Status` message that exporters expect, in the encoding of the request.
pub(crate) async fn with_status(request: Request, next: Next) -> Response {
    let encoding = Encoding::of(request.headers()).unwrap_or(Encoding::Json);
    let mut response = next.run(request).await;
    if let Some(error) = response.extensions().get::<HttpError>() {
        let hint = error.hint.as_ref().map(|hint| format!("; {hint}"));
        let message = format!(
            "{}{} [{}]",
            error.detail,
            hint.unwrap_or_default(),
            error.code
        );
        *response.body_mut() = Body::from(encoding.encode(&otlp::Status { message }));
        let headers = response.headers_mut();
        headers.remove(header::CONTENT_LENGTH);
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static(encoding.media_type()),
        );
    }
    response
}
