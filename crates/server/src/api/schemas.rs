//! The schemas of the OpenAPI document, derived from the types that are sent and received.
//!
//! Client generators name a class after a schema's name, or after its route if it is inline. So a released type keeps
//! its name, and stays inline or named as it is.

use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};

use althing_views::View;

/// Returns a schema, and adds the named schemas that it refers to to the generator.
pub(crate) type Derive = fn(&mut SchemaGenerator) -> Schema;

pub(crate) fn generator() -> SchemaGenerator {
    let settings = SchemaSettings::draft2020_12()
        .with(|settings| settings.definitions_path = "/components/schemas".into());
    settings.with_transform(for_clients()).into_generator()
}

/// Derives a schema that stands in a route. The generator itself transforms only the named ones.
pub(crate) fn derive(generator: &mut SchemaGenerator, derive: Derive) -> Schema {
    let mut schema = derive(generator);
    for_clients().transform(&mut schema);
    schema
}

/// Rewrites the forms that client generators get wrong.
fn for_clients() -> impl Transform + Clone + Send + 'static {
    RecursiveTransform(|schema: &mut Schema| {
        // Some make a field with a default mandatory.
        schema.remove("default");
        move_fields_into_variants(schema);
        merge_names(schema);
    })
}

/// An enum with documented variants is derived as one constant for each, of which some client generators accept only
/// the first. This makes it a string with examples, which also admits the variants of later releases.
fn merge_names(schema: &mut Schema) {
    let Some(Value::Array(variants)) = schema.get("oneOf") else {
        return;
    };
    let names = variants.iter().map(|variant| variant["const"].as_str());
    let Some(names) = names.collect::<Option<Vec<_>>>() else {
        return;
    };

    let summary = schema.get("description").and_then(Value::as_str);
    let mut description = format!("{}\n", summary.unwrap_or_default());
    for (name, variant) in names.iter().zip(variants) {
        let meaning = variant["description"].as_str().unwrap_or_default();
        description += &format!("\n- `{name}`: {meaning}");
    }
    *schema = json_schema!({"type": "string", "description": description, "examples": names});
}

/// A struct with a flattened enum has fields beside its variants, which some client generators drop.
fn move_fields_into_variants(schema: &mut Schema) {
    let (Some(fields), Some(Value::Array(variants))) =
        (schema.get("properties"), schema.get("oneOf"))
    else {
        return;
    };

    let mut variants = variants.clone();
    for variant in &mut variants {
        for (name, field) in fields.as_object().into_iter().flatten() {
            variant["properties"][name] = field.clone();
        }
        let required = [schema.get("required"), variant.get("required")].into_iter();
        let required = required.flatten().filter_map(Value::as_array).flatten();
        variant["required"] = required.cloned().collect();
    }

    for keyword in ["type", "properties", "required"] {
        schema.remove(keyword);
    }
    schema.insert("oneOf".to_owned(), variants.into());
}

/// A reference to a type's schema, or the schema itself if the type is marked `inline`.
pub(crate) fn of<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    generator.subschema_for::<T>()
}

/// A type's schema itself, even if the type has a name.
pub(crate) fn inline<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    T::json_schema(generator)
}

pub(crate) fn one_or_list<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [of::<T>(generator), of::<Vec<T>>(generator)]})
}

/// A view as a whole response. It has its own name, because nested views lack the field `schema`.
pub(crate) fn response<V: View + JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    let mut schema = V::json_schema(generator);
    if let Some(fields) = schema.get_mut("properties") {
        fields["schema"] = json!({"type": "string", "const": V::SCHEMA});
    }
    if V::inline_schema() {
        return schema;
    }

    let name = format!("{}Response", V::schema_name().trim_end_matches("View"));
    let reference = Schema::new_ref(format!("#/components/schemas/{name}"));
    generator.definitions_mut().insert(name, schema.to_value());
    reference
}

/// The body of a `POST` that needs none.
pub(crate) fn ignored(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"description": "Free-form: the body is ignored, so send `{}`."})
}
