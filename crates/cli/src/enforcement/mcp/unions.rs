//! Arguments that only some variants of a union declare.
//!
//! This validates nothing. It rules a variant out only by a required field or a constant, such as `"kind": "deploy"`,
//! and assumes that the server may choose any other.

use std::ops::Range;

use serde_json::Value;

use super::message::Object;

/// The variants of one `anyOf` or `oneOf` that are objects.
#[derive(Clone)]
pub struct Union(pub Vec<Variant>);

#[derive(Clone)]
pub struct Variant {
    /// The numbers of the schema nodes in its branch.
    pub nodes: Range<usize>,
    required: Vec<String>,
    /// The fields that can have only the listed values.
    constants: Vec<(String, Vec<Value>)>,
    ignores_other_fields: bool,
}

/// Whether the server reads an argument.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IsRead {
    No,
    Maybe,
    Yes,
}

impl Union {
    /// Returns whether the server reads an argument in `object`. `declared_by` are the nodes that declare the argument.
    pub fn reads(&self, object: &Object<'_>, declared_by: &[usize]) -> IsRead {
        let is_inside = |node| self.0.iter().any(|variant| variant.nodes.contains(node));
        if !declared_by.iter().all(is_inside) {
            return IsRead::Yes;
        }

        let mut may_read = false;
        let mut may_ignore = false;
        for variant in self.0.iter().filter(|variant| variant.may_match(object)) {
            if declared_by.iter().any(|node| variant.nodes.contains(node)) {
                may_read = true;
            } else {
                may_ignore |= variant.ignores_other_fields;
            }
        }
        match (may_read, may_ignore) {
            (true, false) => IsRead::Yes,
            (false, true) => IsRead::No,
            _ => IsRead::Maybe,
        }
    }
}

impl Variant {
    pub fn new(schema: &Value, nodes: Range<usize>, ignores_other_fields: bool) -> Self {
        let mut constants = Vec::new();
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            if let Some(value) = field.get("const") {
                constants.push((name.clone(), vec![value.clone()]));
            } else if let Some(values) = field["enum"].as_array() {
                constants.push((name.clone(), values.clone()));
            }
        }

        let required = schema["required"].as_array().into_iter().flatten();
        Self {
            nodes,
            required: required
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .collect(),
            constants,
            ignores_other_fields,
        }
    }

    fn may_match(&self, object: &Object<'_>) -> bool {
        for (name, allowed) in &self.constants {
            if let Some(field) = object.exact(name)
                && let Ok(given) = serde_json::from_str(field.get())
                && allowed.iter().all(|value| differs(value, &given))
            {
                return false;
            }
        }
        self.required.iter().all(|name| object.has(name))
    }
}

/// Values of different types don't count as different, because a server may convert one into the other.
fn differs(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::String(_), Value::String(_)) | (Value::Bool(_), Value::Bool(_)) => one != other,
        (Value::Number(_), Value::Number(_)) => one.as_f64() != other.as_f64(),
        _ => false,
    }
}
