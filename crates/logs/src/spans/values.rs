//! Reads a span's values, however its exporter has encoded them.

use serde_json::{Value, json};

/// Returns the first value at one of the paths. Names may contain dots, and strings may hold JSON.
pub(super) fn first(value: &Value, paths: &[&str]) -> Option<Value> {
    paths.iter().find_map(|path| lookup(value, path))
}

pub(super) fn lookup(value: &Value, path: &str) -> Option<Value> {
    if let Value::String(json) = value {
        return lookup(
            &serde_json::from_str(json).ok().filter(Value::is_object)?,
            path,
        );
    }
    let own = value
        .get(path)
        .filter(|found| !found.is_null() && *found != "");
    own.cloned().or_else(|| {
        let mut dots = path.match_indices('.');
        dots.find_map(|(at, _)| lookup(value.get(&path[..at])?, &path[at + 1..]))
    })
}

/// Like [`first`], but returns a name as a string. MLflow stores names as JSON inside a string.
pub(super) fn text(value: &Value, paths: &[&str]) -> Option<String> {
    paths.iter().find_map(|path| name_in(lookup(value, path)?))
}

pub(super) fn name_in(value: Value) -> Option<String> {
    match value {
        Value::String(name) if name.starts_with('"') => {
            Some(serde_json::from_str(&name).unwrap_or(name))
        }
        Value::String(name) => Some(name),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// Returns attributes as an object, if they are OTLP's or Jaeger's list of pairs or Zipkin's tags.
pub(super) fn attributes_of(span: &Value) -> Option<Value> {
    match (&span["attributes"], &span["tags"]) {
        (pairs @ Value::Array(_), _) | (Value::Null, pairs @ Value::Array(_)) => {
            Some(object(pairs))
        }
        (Value::Null, tags @ Value::Object(_)) => Some(tags.clone()),
        _ => None,
    }
}

pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn object(pairs: &Value) -> Value {
    list(pairs)
        .iter()
        .filter_map(|pair| Some((pair["key"].as_str()?, plain(&pair["value"]))))
        .collect()
}

/// Converts an OTLP `AnyValue` to plain JSON.
fn plain(value: &Value) -> Value {
    let Some(value) = value.as_object() else {
        return value.clone();
    };
    match value
        .iter()
        .next()
        .map(|(kind, inner)| (kind.as_str(), inner))
    {
        Some(("arrayValue" | "array_value", inner)) => {
            list(&inner["values"]).iter().map(plain).collect()
        }
        Some(("kvlistValue" | "kvlist_value", inner)) => object(&inner["values"]),
        Some(("intValue" | "int_value", Value::String(digits))) => {
            json!(digits.parse::<i64>().ok())
        }
        Some((_, inner)) => inner.clone(),
        None => Value::Null,
    }
}
