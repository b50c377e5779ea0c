//! Holds JSON to the OpenAPI document. The harness does so with every request and answer of every test.
//!
//! This is stricter than JSON Schema: a field that the schema does not name is a mismatch, unless the schema
//! allows further fields explicitly.

use std::sync::LazyLock;

use serde_json::{Map, Value};

use super::harness::{Answer, Group, Server};
use crate::support::http::Request;

/// The OpenAPI document. It comes from a server of its own, so that no test sees the request.
pub static DESCRIPTION: LazyLock<Value> = LazyLock::new(|| {
    let group = Group::new();
    let server = Server::start(&group, "");
    Request::new("GET /openapi.json")
        .send(&server.address)
        .json()
});

/// Panics if the route is described, and its answer or a body that it accepted does not fit.
#[track_caller]
pub fn check(method: &str, path: &str, body: &str, answer: &Answer) {
    let kind = answer.header("content-type").unwrap_or_default();
    if !kind.ends_with("json") {
        return;
    }
    let Some(operation) = operation(method, path) else {
        return;
    };

    let is_accepted = answer.status == 200;
    let response = &operation["responses"][if is_accepted { "200" } else { "default" }];
    let schema = &resolve(response)["content"][kind]["schema"];
    assert!(
        schema.is_object(),
        "{method} {path}: {kind} is not described"
    );
    if let Err(mismatch) = fits(schema, &answer.json()) {
        panic!("the answer to {method} {path}: {mismatch}");
    }

    let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
    if is_accepted
        && let Ok(body) = serde_json::from_str(body)
        && let Err(mismatch) = fits(schema, &body)
    {
        panic!("the body of {method} {path}: {mismatch}");
    }
}

fn operation(method: &str, path: &str) -> Option<&'static Value> {
    let parts = Vec::from_iter(path.split('?').next()?.split('/'));
    let matches = |route: &str| {
        let mut pairs = route.split('/').zip(&parts);
        route.split('/').count() == parts.len()
            && pairs.all(|(expected, found)| expected == *found || expected.starts_with('{'))
    };
    let mut routes = DESCRIPTION["paths"].as_object()?.iter();
    let (_, methods) = routes.find(|(route, _)| matches(route))?;
    methods.get(method.to_lowercase())
}

fn resolve(schema: &Value) -> &Value {
    match schema["$ref"].as_str() {
        Some(path) => resolve(DESCRIPTION.pointer(&path[1..]).unwrap()),
        None => schema,
    }
}

/// The error is the path of the first mismatch, and what is wrong there.
fn fits(schema: &Value, value: &Value) -> Result<(), String> {
    let schema = resolve(schema);
    if let Some(alternatives) = schema["oneOf"].as_array().or(schema["anyOf"].as_array()) {
        let results = Vec::from_iter(alternatives.iter().map(|one| fits(one, value)));
        return match results.iter().filter(|result| result.is_ok()).count() {
            0 => Err(format!(" fits no alternative: {results:?}")),
            2.. if schema["oneOf"].is_array() => Err(" fits several alternatives".to_owned()),
            _ => Ok(()),
        };
    }
    if schema["type"].is_null() {
        return Ok(());
    }

    let is_listed = |list: &Vec<Value>| list.contains(value);
    let has_type = types(schema).contains(&type_of(value));
    let has_value = schema.get("const").is_none_or(|only| only == value)
        && schema["enum"].as_array().is_none_or(is_listed);
    if !has_type || !has_value {
        return Err(format!(": expected {schema}, found {value}"));
    }

    match value {
        Value::Object(fields) => fields_fit(schema, fields),
        Value::Array(items) => items.iter().enumerate().try_for_each(|(index, item)| {
            fits(&schema["items"], item).map_err(|mismatch| format!("[{index}]{mismatch}"))
        }),
        _ => Ok(()),
    }
}

fn fields_fit(schema: &Value, fields: &Map<String, Value>) -> Result<(), String> {
    let required = schema["required"].as_array().into_iter().flatten();
    let mut required = required.filter_map(Value::as_str);
    if let Some(name) = required.find(|name| !fields.contains_key(*name)) {
        return Err(format!(".{name} is missing"));
    }

    let others = other_fields(schema);
    fields.iter().try_for_each(|(name, value)| {
        let field = schema["properties"].get(name).or(others);
        let field = field.ok_or_else(|| format!(".{name} is not described"))?;
        fits(field, value).map_err(|mismatch| format!(".{name}{mismatch}"))
    })
}

/// The schema of a map's values, or `true` if an object may have any further fields.
pub fn other_fields(schema: &Value) -> Option<&Value> {
    let patterns = schema["patternProperties"].as_object();
    let by_pattern = patterns.and_then(|patterns| patterns.values().next());
    by_pattern.or(schema
        .get("additionalProperties")
        .filter(|others| **others != false))
}

/// The types that a schema allows.
pub fn types(schema: &Value) -> Vec<&str> {
    match &schema["type"] {
        Value::Array(types) => types.iter().filter_map(Value::as_str).collect(),
        one => Vec::from_iter(one.as_str()),
    }
}

fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}
