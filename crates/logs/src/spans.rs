//! OpenTelemetry exports, in which one value holds many spans.

use serde_json::{Map, Value, json};

/// Returns the spans in a row, with their attributes as objects; `None` for any other row.
pub(crate) fn spans_of(row: &str) -> Option<Vec<Value>> {
    // The Python SDK's console exporter prints single spans.
    let is_console = row.starts_with("{\"name\"") && row.contains("\"parent_id\"");
    if !is_console && !row.contains("\"resourceSpans\"") {
        return None;
    }
    let export: Value = serde_json::from_str(row).ok()?;
    if export["context"]["span_id"].is_string() && export["attributes"].is_object() {
        return Some(vec![export]);
    }
    let scopes = export["resourceSpans"]
        .as_array()?
        .iter()
        .flat_map(|resource| list(&resource["scopeSpans"]));
    let spans = scopes
        .flat_map(|scope| list(&scope["spans"]))
        .filter_map(Value::as_object)
        .map(|span| {
            let mut span = span.clone();
            let attributes = object(span.get("attributes").unwrap_or(&Value::Null));
            span.insert("attributes".to_owned(), attributes);
            // Protocol buffers omit a zero, and the preset recognizes spans by this field.
            span.entry("startTimeUnixNano").or_insert(Value::Null);
            Value::Object(span)
        });
    Some(spans.collect())
}

/// Returns whether a span is a call to a model or a tool, rather than HTTP or a database.
pub(crate) fn is_generative(span: &Value) -> bool {
    let mut names = span["attributes"]
        .as_object()
        .into_iter()
        .flat_map(Map::keys);
    names.any(|name| name.starts_with("gen_ai."))
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn object(pairs: &Value) -> Value {
    list(pairs)
        .iter()
        .filter_map(|pair| Some((pair["key"].as_str()?, plain(&pair["value"]))))
        .collect()
}

/// Converts an `AnyValue`.
fn plain(value: &Value) -> Value {
    match value
        .as_object()
        .and_then(|value| value.iter().next())
        .map(|(kind, inner)| (kind.as_str(), inner))
    {
        Some(("arrayValue", inner)) => list(&inner["values"]).iter().map(plain).collect(),
        Some(("kvlistValue", inner)) => object(&inner["values"]),
        Some(("intValue", Value::String(digits))) => json!(digits.parse::<i64>().ok()),
        Some((_, inner)) => inner.clone(),
        None => Value::Null,
    }
}
