//! The named schemas of the OpenAPI document, derived from the types that are sent and received.

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Value, json};

/// Adds a type's schema to the generator and returns a reference to it. The value is an object schema with
/// the fields that a handler adds to the type's own.
pub(crate) type Derive = fn(&mut SchemaGenerator, &Value) -> Value;

pub(crate) fn generator() -> SchemaGenerator {
    let settings = SchemaSettings::draft2020_12()
        .with(|settings| settings.definitions_path = "/components/schemas".into());
    // Some client generators make a field with a default mandatory.
    let without_defaults = RecursiveTransform(|schema: &mut Schema| drop(schema.remove("default")));
    settings.with_transform(without_defaults).into_generator()
}

/// For the small bodies that have no type.
pub(crate) fn as_listed(_: &mut SchemaGenerator, listed: &Value) -> Value {
    listed.clone()
}

pub(crate) fn plain<T: JsonSchema>(generator: &mut SchemaGenerator, _: &Value) -> Value {
    generator.subschema_for::<T>().to_value()
}

pub(crate) fn one_or_list<T: JsonSchema>(generator: &mut SchemaGenerator, _: &Value) -> Value {
    json!({"anyOf": [generator.subschema_for::<T>(), generator.subschema_for::<Vec<T>>()]})
}

/// A view as a whole response. It has its own name, because nested views lack the added fields.
pub(crate) fn response<T: JsonSchema>(generator: &mut SchemaGenerator, added: &Value) -> Value {
    let mut schema = T::json_schema(generator).to_value();
    for (name, field) in added["properties"].as_object().into_iter().flatten() {
        schema["properties"][name] = field.clone();
    }
    if let Some(required) = schema.get_mut("required").and_then(Value::as_array_mut) {
        required.extend(added["required"].as_array().into_iter().flatten().cloned());
    }

    let name = format!("{}Response", T::schema_name().trim_end_matches("View"));
    let reference = json!({"$ref": format!("#/components/schemas/{name}")});
    generator.definitions_mut().insert(name, schema);
    reference
}
