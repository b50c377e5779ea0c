//! Gives MLflow's spans one shape, whether they come in a saved trace or over OTLP.
//!
//! A saved trace has its spans under `data.spans`, beside an `info` that OTLP lacks. Mappings have paths into either
//! form, so the row of a call offers both.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::values::{first, list, name_in, text};
use super::{OPERATIONS, Operation, Span, TRACES};

/// Returns the id that MLflow gives a span's trace, or `None` for the span of another tracer.
pub(super) fn trace_of(span: &Span) -> Option<String> {
    if let Some(id) = text(&span.row, &["attributes.mlflow.traceRequestId"]) {
        return Some(id);
    }
    // A collector may have dropped the attribute, which MLflow derives from OpenTelemetry's id.
    first(&span.row, &["attributes.mlflow.spanType"])?;
    Some(format!("tr-{}", text(&span.row, TRACES)?))
}

/// Returns the spans of a saved trace, or `None` if it has no call inside: it is then one prediction as a whole.
pub(super) fn spans_of(trace: &Value) -> Option<Vec<Span>> {
    let listed = list(&trace["data"]["spans"])
        .iter()
        .filter(|span| span.is_object());
    let mut spans: Vec<_> = listed.cloned().map(Span::read).collect();
    leave_out_wrappers(&mut spans);
    for span in &mut spans {
        complete(span, &trace["info"]);
    }
    spans.iter().any(Span::is_call).then_some(spans)
}

/// Gives spans exported over OTLP the shape of those in a saved trace. Of the trace's `info`, only the id and the time
/// can be rebuilt from them.
pub(super) fn complete_exported(spans: &mut [Span]) {
    leave_out_wrappers(spans);
    for span in spans {
        // A trace's time is that of its root, in milliseconds.
        let nanos = span
            .start
            .clone()
            .and_then(name_in)
            .and_then(|start| start.parse::<u64>().ok());
        let millis = nanos
            .map(|nanos| nanos / 1_000_000)
            .filter(|millis| *millis >= 10_u64.pow(12));
        let info = json!({"trace_id": trace_of(span), "timestamp_ms": millis});
        complete(span, &info);
    }
}

/// A plain function that passes its `model` on to a traced client is not a second call.
fn leave_out_wrappers(spans: &mut [Span]) {
    let is_typed =
        |span: &Span| text(&span.row, OPERATIONS).is_some_and(|stated| stated != "UNKNOWN");
    let call_of = |span: &Span| (text(&span.row, TRACES), span.model.clone());
    let typed = spans
        .iter()
        .filter(|span| span.operation == Operation::Model && is_typed(span));
    let typed: BTreeSet<_> = typed.map(call_of).collect();

    for span in spans {
        if span.operation == Operation::Model && !is_typed(span) && typed.contains(&call_of(span)) {
            span.operation = Operation::Other;
        }
    }
}

fn complete(span: &mut Span, info: &Value) {
    if span.parent.is_none() || span.start.is_none() {
        span.start = first(info, &["request_time", "timestamp_ms"]).or(span.start.take());
    }
    if span.operation == Operation::Model && span.model.is_none() {
        span.model = text(info, &["trace_metadata.mlflow.modelId"]);
    }
    span.request = first(info, &["client_request_id", "trace_id", "request_id"]);

    // MLflow stores each attribute as JSON. Unquote the name, or a later erasure of that person would miss it.
    let own = span
        .person
        .take()
        .map(|person| name_in(person.clone()).map_or(person, Value::from));
    span.person = first(info, &["trace_metadata.mlflow.trace.user"]).or(own);

    if span.is_call()
        && let Value::Object(row) = &mut span.row
    {
        let data = json!({"spans": [row]});
        for (saved, exported) in [("trace_id", "traceId"), ("span_id", "spanId")] {
            if let Some(id) = row.remove(saved) {
                row.insert(
                    exported.to_owned(),
                    hexadecimal(&id).map_or(id, Value::from),
                );
            }
        }
        row.insert("data".to_owned(), data);
        row.insert("info".to_owned(), info.clone());
    }
}

/// Converts an id from base64 to the form that OTLP has.
fn hexadecimal(id: &Value) -> Option<String> {
    let bytes = STANDARD
        .decode(id.as_str().filter(|id| id.ends_with('='))?)
        .ok()?;
    Some(base16ct::lower::encode_string(&bytes))
}
