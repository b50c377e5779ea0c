//! The messages of the OpenTelemetry protocol (OTLP) for traces, as far as records need them.
//!
//! A request in protobuf is rewritten in the protocol's JSON encoding, so that both take one path.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use prost::encoding::{DecodeContext, WireType, decode_key, skip_field};
use prost::{Message, Oneof};
use schemars::JsonSchema;
use serde::{Serialize, Serializer};

#[derive(Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Request {
    #[prost(message, repeated, tag = "1")]
    resource_spans: Vec<ResourceSpans>,
}

#[derive(Message, Serialize)]
#[serde(rename_all = "camelCase")]
struct ResourceSpans {
    #[prost(message, optional, tag = "1")]
    resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    scope_spans: Vec<ScopeSpans>,
}

#[derive(Message, Serialize)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<KeyValue>,
}

#[derive(Message, Serialize)]
struct ScopeSpans {
    #[prost(message, repeated, tag = "2")]
    spans: Vec<Span>,
}

#[derive(Message, Serialize)]
#[serde(rename_all = "camelCase")]
struct Span {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(serialize_with = "hex")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(serialize_with = "hex")]
    span_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    #[serde(serialize_with = "hex")]
    parent_span_id: Vec<u8>,
    #[prost(string, tag = "5")]
    name: String,
    #[prost(int32, tag = "6")]
    kind: i32,
    #[prost(fixed64, tag = "7")]
    #[serde(skip_serializing_if = "is_unset")]
    start_time_unix_nano: u64,
    #[prost(fixed64, tag = "8")]
    #[serde(skip_serializing_if = "is_unset")]
    end_time_unix_nano: u64,
    #[prost(message, repeated, tag = "9")]
    attributes: Vec<KeyValue>,
    #[prost(message, repeated, tag = "11")]
    events: Vec<Event>,
    #[prost(message, optional, tag = "15")]
    status: Option<SpanStatus>,
}

#[derive(Message, Serialize)]
struct Event {
    #[prost(string, tag = "2")]
    name: String,
    #[prost(message, repeated, tag = "3")]
    attributes: Vec<KeyValue>,
}

#[derive(Message, Serialize)]
struct SpanStatus {
    #[prost(string, tag = "2")]
    message: String,
    #[prost(int32, tag = "3")]
    code: i32,
}

#[derive(Message, Serialize)]
struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<AnyValue>,
}

#[derive(Message, Serialize)]
#[serde(transparent)]
struct AnyValue {
    #[prost(oneof = "Value", tags = "1, 2, 3, 4, 5, 6, 7")]
    value: Option<Value>,
}

#[derive(Oneof, Serialize)]
enum Value {
    #[prost(string, tag = "1")]
    #[serde(rename = "stringValue")]
    Text(String),
    #[prost(bool, tag = "2")]
    #[serde(rename = "boolValue")]
    Bool(bool),
    #[prost(int64, tag = "3")]
    #[serde(rename = "intValue")]
    Int(i64),
    #[prost(double, tag = "4")]
    #[serde(rename = "doubleValue")]
    Double(f64),
    #[prost(message, tag = "5")]
    #[serde(rename = "arrayValue")]
    Array(ArrayValue),
    #[prost(message, tag = "6")]
    #[serde(rename = "kvlistValue")]
    Pairs(KeyValueList),
    #[prost(bytes = "vec", tag = "7")]
    #[serde(rename = "bytesValue", serialize_with = "base64")]
    Bytes(Vec<u8>),
}

#[derive(Message, Serialize)]
struct ArrayValue {
    #[prost(message, repeated, tag = "1")]
    values: Vec<AnyValue>,
}

#[derive(Message, Serialize)]
struct KeyValueList {
    #[prost(message, repeated, tag = "1")]
    values: Vec<KeyValue>,
}

/// The response to an export.
#[derive(Message, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Response {
    /// Left out if there is no warning.
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) partial_success: Option<PartialSuccess>,
}

/// Carries a warning. Its count of rejected spans is always zero, which both encodings leave out.
#[derive(Message, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct PartialSuccess {
    /// The warnings, one on each line.
    #[prost(string, tag = "2")]
    pub(super) error_message: String,
}

/// The body of an error response: `google.rpc.Status`.
#[derive(Message, Serialize, JsonSchema)]
pub(super) struct Status {
    /// What went wrong, followed by the stable code in brackets.
    #[prost(string, tag = "2")]
    pub(super) message: String,
}

/// The kinds of message in a request.
#[derive(Clone, Copy)]
enum Part {
    Request,
    ResourceSpans,
    ScopeSpans,
    Span,
    Event,
    Pairs,
    Pair,
    Values,
    Value,
}

impl Part {
    const fn child(self, tag: u32) -> Option<Self> {
        Some(match (self, tag) {
            (Self::Request, 1) => Self::ResourceSpans,
            (Self::ResourceSpans, 2) => Self::ScopeSpans,
            (Self::ScopeSpans, 2) => Self::Span,
            (Self::Span, 11) => Self::Event,
            (Self::ResourceSpans, 1) | (Self::Value, 6) => Self::Pairs,
            (Self::Pairs, 1) | (Self::Span, 9) | (Self::Event, 3) => Self::Pair,
            (Self::Pair, 2) | (Self::Values, 1) => Self::Value,
            (Self::Value, 5) => Self::Values,
            _ => return None,
        })
    }

    /// Adds to `total` an estimate of the decoded message's memory, excluding its text. It stops where decoding would
    /// fail.
    fn measure(self, mut bytes: &[u8], levels: u32, total: &mut usize) -> Option<()> {
        *total += match self {
            Self::Span => size_of::<Span>(),
            Self::Value => size_of::<AnyValue>(),
            _ => size_of::<KeyValue>(),
        };

        while !bytes.is_empty() {
            let (tag, wire_type) = decode_key(&mut bytes).ok()?;
            match (self.child(tag), wire_type) {
                (Some(child), WireType::LengthDelimited) => {
                    let length = prost::decode_length_delimiter(&mut bytes).ok()?;
                    child.measure(bytes.split_off(..length)?, levels.checked_sub(1)?, total)?;
                }
                _ => skip_field(wire_type, tag, &mut bytes, DecodeContext::default()).ok()?,
            }
        }
        Some(())
    }
}

/// Returns whether decoding a request would take too much memory. An empty span is two bytes on the wire, but about 200
/// in memory.
pub(super) fn is_too_dense(request: &[u8]) -> bool {
    let mut total = 0;
    // The decoder reports a malformed request, and allows fewer levels.
    let _ = Part::Request.measure(request, 128, &mut total);
    total > 320 << 20
}

/// Protobuf does not distinguish a missing number from zero.
const fn is_unset(time: &u64) -> bool {
    *time == 0
}

fn hex<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&base16ct::lower::encode_string(bytes))
}

fn base64<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&BASE64.encode(bytes))
}
